"""Look up the detached attachments that packages refer to and their systems uploaded."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from datetime import datetime

import sqlalchemy as sa

from axis.delivery.admission.admit import Brought, Parts
from axis.store.detached_attachments import parts_brought
from axis.store.engine import transaction
from axis.trust.inspection.inspect import Inspection
from axis.trust.values import VerifiedSignature


def parts_for(
    engine: sa.Engine, inspections: Iterable[tuple[str, object]], *, now: datetime
) -> Mapping[str, Parts]:
    """Return the uploaded detached attachments that packages refer to, by system.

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
        for named_digest in wanted_by(inspection):
            wanted.setdefault(system_id, set()).add(named_digest)
    if not wanted:
        return {}
    parts_by_system: dict[str, Parts] = {}
    with transaction(engine) as connection:
        for system_id, digests in wanted.items():
            uploaded = parts_brought(connection, system_id, digests, now=now)
            parts_by_system[system_id] = {
                digest: Brought(sha256=part.digest, size_bytes=part.size_bytes)
                for digest, part in uploaded.items()
            }
    return parts_by_system


def wanted_by(inspection: object) -> list[tuple[str, bytes]]:
    """Return the digest algorithm and digest of each detached attachment of a package.

    These are the attachments that the package signs but does not contain.
    """
    if not isinstance(inspection, Inspection) or not isinstance(
        inspection.signature, VerifiedSignature
    ):
        return []
    return [(part.digest_name, part.digest) for part in inspection.signature.apart]
