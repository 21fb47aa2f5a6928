"""Look up the detached attachments that packages refer to and their systems uploaded."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import datetime

import sqlalchemy as sa

from axis.delivery.admission.context import UploadedAttachmentInfo, UploadIndex
from axis.store.detached_attachments import find_uploaded_attachments
from axis.store.engine import transaction
from axis.trust.inspection.inspect import PackageInspection
from axis.trust.values import VerifiedSignature


def load_detached_attachments(
    engine: sa.Engine, inspections: Iterable[tuple[str, object]], *, now: datetime
) -> Mapping[str, UploadIndex]:
    """Look up the detached attachments that packages refer to, grouped by sending system.

    Most batches refer to none.

    Args:
        engine: the database.
        inspections: pairs of a system id and the inspection result of one of its packages.
        now: attachments that are found are protected from clean-up for a while from this time on.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    wanted: dict[str, set[tuple[str, bytes]]] = {}
    for system_id, inspection in inspections:
        for named_digest in list_detached_digests(inspection):
            wanted.setdefault(system_id, set()).add(named_digest)
    if not wanted:
        return {}
    parts_by_system: dict[str, UploadIndex] = {}
    with transaction(engine) as connection:
        for system_id, digests in wanted.items():
            uploaded = find_uploaded_attachments(connection, system_id, digests, now=now)
            parts_by_system[system_id] = {
                digest: UploadedAttachmentInfo(sha256=part.digest, size_bytes=part.size_bytes)
                for digest, part in uploaded.items()
            }
    return parts_by_system


def list_detached_digests(inspection: object) -> list[tuple[str, bytes]]:
    """Return the algorithm and digest of each detached attachment in a package.

    These are the attachments that the package signs but does not contain.
    """
    if not isinstance(inspection, PackageInspection) or not isinstance(
        inspection.signature, VerifiedSignature
    ):
        return []
    return [(part.digest_name, part.digest) for part in inspection.signature.apart]
