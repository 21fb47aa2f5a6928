"""Place and lift legal holds, which keep the body of a document regardless of its age."""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime
from uuid import UUID, uuid4

import sqlalchemy as sa

from axis.delivery.values import Package
from axis.errors import AxisError
from axis.ledger.entry import Entry, Sealer
from axis.ledger.events import Event
from axis.store.engine import transaction
from axis.store.ledger import append
from axis.store.packages import package_by_id, packages_named
from axis.store.retention import holds_on, lift_hold, set_hold


def hold(
    engine: sa.Engine, sealer: Sealer, name: str, *, who: str, why: str, now: datetime
) -> list[UUID]:
    """Place a legal hold on all packages that match a name; return the newly held ids.

    Args:
        name: a package id, a DocumentId, or a number/notation.

    Raises:
        AxisError: ``document.unknown``: there is no such package.
    """
    with transaction(engine) as connection:
        packages = _named(connection, name)
        held = holds_on(connection, [package.id for package in packages])
        fresh = [package.id for package in packages if package.id not in held]
        for package_id in fresh:
            set_hold(connection, hold_id=uuid4(), package_id=package_id, at=now, by=who, why=why)
        _record_holds(connection, sealer, Event.LEGAL_HOLD, fresh, who=who, why=why, now=now)
    return fresh


def lift(
    engine: sa.Engine, sealer: Sealer, name: str, *, who: str, why: str, now: datetime
) -> list[UUID]:
    """Lift the legal holds on all packages that match a name; return the released ids.

    Raises:
        AxisError: ``document.unknown``: there is no such package.
    """
    with transaction(engine) as connection:
        held = holds_on(connection, [package.id for package in _named(connection, name)])
        for hold_id in held.values():
            lift_hold(connection, hold_id, at=now, by=who)
        _record_holds(
            connection, sealer, Event.LEGAL_HOLD_LIFTED, list(held), who=who, why=why, now=now
        )
    return list(held)


def _record_holds(
    connection: sa.Connection,
    sealer: Sealer,
    event: Event,
    packages: Sequence[UUID],
    *,
    who: str,
    why: str,
    now: datetime,
) -> None:
    """Add a ledger entry about a hold for each package."""
    append(
        connection,
        [
            sealer.seal(
                Entry(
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


def _named(connection: sa.Connection, name: str) -> list[Package]:
    try:
        package = package_by_id(connection, UUID(name))
    except ValueError:
        package = None
    packages = [package] if package else packages_named(connection, name)
    if not packages:
        raise AxisError("document.unknown", name=name)
    return packages
