"""Looks up attachments that packages refer to and that their systems uploaded separately."""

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
    engine: sa.Engine, asking: Iterable[tuple[str, object]], *, now: datetime
) -> Mapping[str, Parts]:
    """Return by system the uploaded attachments that its packages refer to; mostly there are none.

    Args:
        engine: the database.
        asking: pairs of system id and the result of examining one of its packages.
        now: attachments that are found are protected from clean-up for a while from this time on.

    Raises:
        DatabaseUnavailableError: cannot tell now.
    """
    wanted: dict[str, set[tuple[str, bytes]]] = {}
    for system_id, examined in asking:
        for named_digest in wanted_by(examined):
            wanted.setdefault(system_id, set()).add(named_digest)
    if not wanted:
        return {}
    parts_by_system: dict[str, Parts] = {}
    with transaction(engine) as connection:
        for system_id, digests in wanted.items():
            brought = parts_brought(connection, system_id, digests, now=now)
            parts_by_system[system_id] = {
                digest: Brought(sha256=part.digest, size_bytes=part.size_bytes)
                for digest, part in brought.items()
            }
    return parts_by_system


def wanted_by(examined: object) -> list[tuple[str, bytes]]:
    """Return name and digest of each attachment that a package signs but does not contain."""
    if not isinstance(examined, Inspection) or not isinstance(
        examined.signature, VerifiedSignature
    ):
        return []
    return [(part.digest_name, part.digest) for part in examined.signature.apart]
