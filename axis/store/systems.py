"""Store systems, the offices that they act for, their last requests and queue health."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, fields
from datetime import UTC, datetime
from typing import Final

import sqlalchemy as sa

from axis.delivery.backoff import Health
from axis.delivery.reach import LastCall
from axis.delivery.states import State
from axis.delivery.values import Delivery
from axis.directory.records import system_of_fact
from axis.directory.systems import plan_add, plan_assign
from axis.directory.values import QUEUED, ReceivesBy, System, SystemFact, SystemState
from axis.directory.values import State as OfficeState
from axis.store.bulk import upsert
from axis.store.deliveries import record_of
from axis.store.directory import holds, rows_of
from axis.store.directory_changes import change_directory
from axis.store.tables.access import SYSTEM_CALL
from axis.store.tables.delivery import DELIVERY
from axis.store.tables.delivery_tracking import SYSTEM_HEALTH
from axis.store.tables.directory import (
    OFFICE_CODE,
    OFFICE_NAME,
    OFFICE_STANDING,
    SYSTEM,
    SYSTEM_OFFICE,
)

#: The timestamps of a system's last request which prove that it receives data from the axis.
_NOTED: Final = ("fetched_at", "confirmed_at", "answered_at")


def connect_system(
    engine: sa.Engine,
    system_id: str,
    codes: Iterable[str],
    *,
    name: str,
    receives_by: ReceivesBy,
    by: str,
    at: datetime,
) -> None:
    """Add a connected system and assign offices to it.

    For offices that had no system before, the assignment has no start date.

    Raises:
        DirectoryRefusedError, OfficeUnknownError, AxisError: the directory rejects the change.
        DatabaseUnavailableError: the database cannot be reached.
    """
    change_directory(
        engine,
        lambda directory: plan_add(
            directory, system_id, name=name, receives_by=receives_by, connected=True
        ),
        kind="system",
        by=by,
        at=at,
    )
    change_directory(
        engine,
        lambda directory: plan_assign(directory, system_id, codes, start=None, now=at),
        kind="system",
        by=by,
        at=at,
    )


def has_system(connection: sa.Connection, system_id: str) -> bool:
    """Return whether a system with the given ID currently exists."""
    row = connection.execute(
        sa.select(SYSTEM.c.system_id).where(
            SYSTEM.c.system_id == system_id, SYSTEM.c.until_version.is_(None)
        )
    ).first()
    return row is not None


def systems_named(connection: sa.Connection, names: Collection[str]) -> Mapping[str, System]:
    """Return the current systems with the given IDs, omitting unknown IDs."""
    chosen = sa.and_(SYSTEM.c.system_id.in_(names), SYSTEM.c.until_version.is_(None))
    return {
        fact.system_id: system_of_fact(fact) for fact in rows_of(connection, SystemFact, chosen)
    }


def system_states(connection: sa.Connection) -> dict[str, str]:
    """Return the state of every system: active, suspended or closed."""
    rows = connection.execute(
        sa.select(SYSTEM.c.system_id, SYSTEM.c.state).where(SYSTEM.c.until_version.is_(None))
    )
    return {row.system_id: row.state for row in rows}


def queued_systems(connection: sa.Connection) -> frozenset[str]:
    """Return the systems that are notified of deliveries through a queue, whatever their state."""
    rows = connection.execute(
        sa.select(SYSTEM.c.system_id).where(
            SYSTEM.c.until_version.is_(None), SYSTEM.c.receives_by.in_(sorted(QUEUED))
        )
    )
    return frozenset(row.system_id for row in rows)


def note_calls(connection: sa.Connection, calls: Mapping[str, LastCall]) -> None:
    """Record the last API requests of systems; an older time never replaces a newer one."""
    if not calls:
        return
    new = upsert(connection, SYSTEM_CALL)
    stored, incoming = SYSTEM_CALL.c, new.excluded
    is_newer = incoming.at > stored.at
    times = {
        name: sa.case((sa.or_(stored[name].is_(None), incoming[name] > stored[name]), incoming[name]))
        for name in _NOTED
    }
    # Always in the same order, so that two processes do not deadlock.
    rows = [
        {"system_id": key, "at": call.at, "door": call.door, "answers_checks": call.answers_checks}
        | {name: getattr(call, name) for name in _NOTED}
        for key, call in sorted(calls.items())
    ]
    connection.execute(
        new.on_conflict_do_update(
            index_elements=["system_id"],
            set_={
                "at": sa.case((is_newer, incoming.at), else_=stored.at),
                "door": sa.case((is_newer, incoming.door), else_=stored.door),
                "answers_checks": sa.func.coalesce(incoming.answers_checks, stored.answers_checks),
            }
            | {name: sa.func.coalesce(times[name], stored[name]) for name in _NOTED},
        ),
        rows,
    )


def last_calls(connection: sa.Connection) -> Mapping[str, LastCall]:
    """Return the last API request of every system that has made one."""
    names = [field.name for field in fields(LastCall)]
    return {
        row.system_id: LastCall(**{name: getattr(row, name) for name in names})
        for row in connection.execute(sa.select(SYSTEM_CALL))
    }


def send_checks(
    connection: sa.Connection, *, quiet_since: datetime, limit: int | None, at: datetime
) -> int:
    """Mark connection checks as sent to idle systems that support them; return the count.

    A system is idle if it has not fetched, confirmed or responded since ``quiet_since``. A system
    that has not responded to its last check gets no new check.
    """
    call = SYSTEM_CALL.c
    chosen = (
        sa.select(call.system_id)
        .where(call.answers_checks, sa.not_(_is_unanswered()))
        .where(*(sa.or_(call[name].is_(None), call[name] < quiet_since) for name in _NOTED))
        .order_by(call.system_id)
        .limit(limit)
    )
    sent = connection.execute(
        sa.update(SYSTEM_CALL).where(call.system_id.in_(chosen)).values(checked_at=at)
    )
    return sent.rowcount


def unanswered_checks(connection: sa.Connection) -> Mapping[str, datetime]:
    """Map each system with an unanswered connection check to the time it was sent."""
    call = SYSTEM_CALL.c
    query = sa.select(call.system_id, call.checked_at).where(call.answers_checks, _is_unanswered())
    return {row.system_id: row.checked_at for row in connection.execute(query)}


def _is_unanswered() -> sa.ColumnElement[bool]:
    """Build an SQL condition that a system has not answered its last connection check.

    This is the equivalent of :attr:`LastCall.is_unanswered`.
    """
    call = SYSTEM_CALL.c
    return sa.and_(
        call.checked_at.is_not(None),
        *(sa.or_(call[name].is_(None), call[name] < call.checked_at) for name in _NOTED),
    )


def count_offices(
    connection: sa.Connection, system_ids: Collection[str], at: datetime
) -> Mapping[str, int]:
    """Return the number of offices that each active, connected system acts for at ``at``."""
    query = (
        sa.select(SYSTEM_OFFICE.c.system_id, sa.func.count().label("offices"))
        .join(SYSTEM, SYSTEM.c.system_id == SYSTEM_OFFICE.c.system_id)
        .where(SYSTEM.c.until_version.is_(None), SYSTEM.c.connected)
        .where(SYSTEM.c.state == SystemState.ACTIVE.value, holds(SYSTEM_OFFICE, at))
        .where(SYSTEM_OFFICE.c.system_id.in_(system_ids))
        .group_by(SYSTEM_OFFICE.c.system_id)
        .order_by(SYSTEM_OFFICE.c.system_id)
    )
    return {row.system_id: row.offices for row in connection.execute(query)}


#: The reason that axis.delivery.admission gives to deliveries held for lack of a system.
_NO_SYSTEM: Final = "no-system"
_OPEN = (State.ROUTED.value, State.FETCHED.value)


def healths(connection: sa.Connection) -> Mapping[str, Health]:
    """Return the health record of every system whose queue is failing."""
    return {
        row.system_id: Health(
            failures=row.failures, next_try_at=row.next_try_at, opened_at=row.opened_at
        )
        for row in connection.execute(sa.select(SYSTEM_HEALTH))
    }


def save_health(connection: sa.Connection, system_id: str, health: Health, reason: str) -> None:
    """Record that the queue of a system rejected notices."""
    recover(connection, system_id)
    connection.execute(
        sa.insert(SYSTEM_HEALTH).values(
            system_id=system_id,
            failures=health.failures,
            next_try_at=health.next_try_at,
            opened_at=health.opened_at,
            reason=reason,
        )
    )


def recover(connection: sa.Connection, system_id: str) -> None:
    """Record that the queue of a system works again."""
    connection.execute(sa.delete(SYSTEM_HEALTH).where(SYSTEM_HEALTH.c.system_id == system_id))


def waiting_systems(
    connection: sa.Connection,
    system_ids: Collection[str],
    *,
    untold: datetime,
    unanswered: datetime,
) -> list[str]:
    """Return the systems with deliveries that lack a notice or are long unconfirmed."""
    query = (
        sa.select(DELIVERY.c.system_id)
        .distinct()
        .where(DELIVERY.c.state.in_(_OPEN), DELIVERY.c.system_id.in_(system_ids))
        .where(
            sa.or_(
                sa.and_(
                    DELIVERY.c.state == State.ROUTED.value,
                    DELIVERY.c.offered_at.is_(None),
                    DELIVERY.c.routed_at < untold,
                ),
                DELIVERY.c.offered_at < unanswered,
            )
        )
        .order_by(DELIVERY.c.system_id)
    )
    return list(connection.scalars(query))


def waiting_counts(connection: sa.Connection) -> Mapping[str, tuple[int, datetime]]:
    """Return each system's number of unconfirmed deliveries and their oldest routing time.

    For a system that is not connected, this includes the deliveries held for its offices.
    """
    oldest = sa.func.min(DELIVERY.c.routed_at, type_=DELIVERY.c.routed_at.type)
    query = (
        sa.select(DELIVERY.c.system_id, sa.func.count(), oldest)
        .where(DELIVERY.c.state.in_(_OPEN), DELIVERY.c.system_id.is_not(None))
        .group_by(DELIVERY.c.system_id)
    )
    held = (
        sa.select(SYSTEM_OFFICE.c.system_id, sa.func.count(), oldest)
        .join(SYSTEM_OFFICE, SYSTEM_OFFICE.c.office_id == DELIVERY.c.office_id)
        .where(awaits_connection(), holds(SYSTEM_OFFICE, datetime.now(UTC)))
        .group_by(SYSTEM_OFFICE.c.system_id)
    )
    found: dict[str, tuple[int, datetime]] = {}
    for system_id, count, at in (*connection.execute(query), *connection.execute(held)):
        before, since = found.get(system_id, (0, at))
        found[system_id] = (before + count, min(since, at))
    return found


@dataclass(frozen=True, slots=True, kw_only=True)
class UnconnectedOffice:
    """An active office that no connected system acts for."""

    code: str
    name: str
    held: int  #: deliveries that are held until a system connects


def unconnected_offices(
    connection: sa.Connection, at: datetime, *, limit: int
) -> tuple[int, list[UnconnectedOffice]]:
    """Count the offices without a connected system and list those with most held deliveries."""
    served = (
        sa.select(SYSTEM_OFFICE.c.office_id)
        .join(SYSTEM, SYSTEM.c.system_id == SYSTEM_OFFICE.c.system_id)
        .where(SYSTEM.c.until_version.is_(None), SYSTEM.c.connected, holds(SYSTEM_OFFICE, at))
    )
    held = (
        sa.select(DELIVERY.c.office_id, sa.func.count().label("held"))
        .where(awaits_connection())
        .group_by(DELIVERY.c.office_id)
        .subquery("held")
    )
    status = OFFICE_STANDING.c
    unconnected = (
        sa.select(status.office_id, sa.func.coalesce(held.c.held, 0).label("held"))
        .select_from(OFFICE_STANDING)
        .outerjoin(held, held.c.office_id == status.office_id)
        .where(holds(OFFICE_STANDING, at), status.state == OfficeState.ACTIVE.value)
        .where(status.office_id.not_in(served))
    )
    count = connection.scalar(sa.select(sa.func.count()).select_from(unconnected.subquery())) or 0
    first = unconnected.order_by(sa.desc("held"), status.id).limit(limit).subquery("first")
    code = (
        sa.select(OFFICE_CODE.c.code)
        .where(OFFICE_CODE.c.office_id == first.c.office_id, holds(OFFICE_CODE, at))
        .order_by(OFFICE_CODE.c.id)
        .limit(1)
        .scalar_subquery()
    )
    name = (
        sa.select(OFFICE_NAME.c.name)
        .where(OFFICE_NAME.c.office_id == first.c.office_id, holds(OFFICE_NAME, at))
        .where(OFFICE_NAME.c.variant.is_(False))
        .limit(1)
        .scalar_subquery()
    )
    rows = connection.execute(
        sa.select(code.label("code"), name.label("name"), first.c.held).order_by(
            first.c.held.desc()
        )
    )
    return count, [
        UnconnectedOffice(code=row.code or "", name=row.name or "", held=row.held) for row in rows
    ]


def awaits_connection() -> sa.ColumnElement[bool]:
    """Build an SQL condition that a delivery is held for lack of a connected system."""
    return sa.and_(
        DELIVERY.c.state == State.HELD.value,
        DELIVERY.c.system_id.is_(None),
        DELIVERY.c.held_reason == _NO_SYSTEM,
    )


def parked_for(
    connection: sa.Connection, system_id: str, reasons: Collection[str], *, limit: int
) -> list[Delivery]:
    """Lock and return a system's deliveries parked for the given reasons, oldest first."""
    query = (
        sa.select(DELIVERY)
        .where(
            DELIVERY.c.system_id == system_id,
            DELIVERY.c.state == State.PARKED.value,
            DELIVERY.c.held_reason.in_(reasons),
        )
        .order_by(DELIVERY.c.routed_at, DELIVERY.c.id)
        .limit(limit)
        .with_for_update()
    )
    return [record_of(row) for row in connection.execute(query)]


def systems_with_parked(connection: sa.Connection, reasons: Collection[str]) -> list[str]:
    """Return the systems that have deliveries parked for one of the given reasons."""
    query = (
        sa.select(DELIVERY.c.system_id)
        .distinct()
        .where(DELIVERY.c.state == State.PARKED.value, DELIVERY.c.held_reason.in_(reasons))
        .where(DELIVERY.c.system_id.is_not(None))
    )
    return sorted(connection.scalars(query))
