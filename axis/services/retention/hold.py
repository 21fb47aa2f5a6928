"""Place and lift legal holds, which keep the body of a document regardless of its age."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime
from uuid import UUID, uuid4

import sqlalchemy as sa

from axis.delivery.values import Package
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer, LedgerEntry
from axis.ledger.events import LedgerEvent
from axis.store.engine import transaction
from axis.store.ledger import append_ledger_entries
from axis.store.packages import find_package, find_packages_by_reference
from axis.store.retention import find_legal_holds, insert_legal_hold, mark_legal_hold_lifted


def place_legal_hold(
    engine: sa.Engine, sealer: EntrySealer, name: str, *, who: str, why: str, now: datetime
) -> list[UUID]:
    """Place a legal hold on the matching packages and return the ids of those newly held.

    Args:
        name: a package id, a DocumentId, or a number/notation.

    Raises:
        AxisError: ``document.unknown``: there is no such package.
    """
    with transaction(engine) as connection:
        packages = _find_packages(connection, name)
        held = find_legal_holds(connection, [package.id for package in packages])
        fresh = [package.id for package in packages if package.id not in held]
        for package_id in fresh:
            insert_legal_hold(
                connection, hold_id=uuid4(), package_id=package_id, at=now, by=who, why=why
            )
        _record_holds(connection, sealer, LedgerEvent.LEGAL_HOLD, fresh, who=who, why=why, now=now)
    return fresh


def lift_legal_hold(
    engine: sa.Engine, sealer: EntrySealer, name: str, *, who: str, why: str, now: datetime
) -> list[UUID]:
    """Lift the legal hold on the matching packages and return the ids of those released.

    Raises:
        AxisError: ``document.unknown``: there is no such package.
    """
    with transaction(engine) as connection:
        held = find_legal_holds(
            connection, [package.id for package in _find_packages(connection, name)]
        )
        for hold_id in held.values():
            mark_legal_hold_lifted(connection, hold_id, at=now, by=who)
        _record_holds(
            connection, sealer, LedgerEvent.LEGAL_HOLD_LIFTED, list(held), who=who, why=why, now=now
        )
    return list(held)


def _record_holds(
    connection: sa.Connection,
    sealer: EntrySealer,
    event: LedgerEvent,
    packages: Sequence[UUID],
    *,
    who: str,
    why: str,
    now: datetime,
) -> None:
    """Record in the ledger that a legal hold was placed on or lifted from each package."""
    append_ledger_entries(
        connection,
        [
            sealer.seal(
                LedgerEntry(
                    event=event,
                    at=now,
                    package_id=package_id,
                    occurrence=now.isoformat(),
                    who=who,
                    why=why,
                )
            )
            for package_id in packages
        ],
    )


def _find_packages(connection: sa.Connection, name: str) -> list[Package]:
    try:
        package = find_package(connection, UUID(name))
    except ValueError:
        package = None
    packages = [package] if package else find_packages_by_reference(connection, name)
    if not packages:
        raise AxisError("document.unknown", name=name)
    return packages
