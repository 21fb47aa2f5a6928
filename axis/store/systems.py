"""Store systems, the offices that they act for, their last requests and queue health."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, fields
from datetime import UTC, datetime
from typing import Final

import sqlalchemy as sa

from axis.delivery.model.values import Delivery
from axis.delivery.transport.backoff import NotificationHealth
from axis.delivery.transport.states import DeliveryState
from axis.directory.reach import LastSystemActivity
from axis.directory.records import build_system_from_fact
from axis.directory.values import (
    QUEUED_RECEIVE_METHODS,
    OfficeState,
    System,
    SystemFact,
    SystemState,
)
from axis.store.bulk import build_upsert
from axis.store.deliveries import row_to_delivery
from axis.store.directory import build_valid_at_filter, select_facts
from axis.store.scheduler import build_elapsed_filter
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
_ACTIVITY_COLUMNS: Final = ("fetched_at", "confirmed_at", "answered_at")


def has_system(connection: sa.Connection, system_id: str) -> bool:
    """Return whether a system with the given ID currently exists."""
    row = connection.execute(
        sa.select(SYSTEM.c.system_id).where(
            SYSTEM.c.system_id == system_id, SYSTEM.c.until_version.is_(None)
        )
    ).first()
    return row is not None


def find_systems(connection: sa.Connection, names: Collection[str]) -> Mapping[str, System]:
    """Return the current systems with the given IDs, omitting unknown IDs."""
    chosen = sa.and_(SYSTEM.c.system_id.in_(names), SYSTEM.c.until_version.is_(None))
    return {
        fact.system_id: build_system_from_fact(fact)
        for fact in select_facts(connection, SystemFact, chosen)
    }


def list_system_states(connection: sa.Connection) -> dict[str, str]:
    """Return the state of every system: active, suspended or closed."""
    rows = connection.execute(
        sa.select(SYSTEM.c.system_id, SYSTEM.c.state).where(SYSTEM.c.until_version.is_(None))
    )
    return {row.system_id: row.state for row in rows}


def list_queued_systems(connection: sa.Connection) -> frozenset[str]:
    """Return the systems that receive delivery notifications through a queue.

    Systems are included regardless of their state.
    """
    rows = connection.execute(
        sa.select(SYSTEM.c.system_id).where(
            SYSTEM.c.until_version.is_(None),
            SYSTEM.c.receives_by.in_(sorted(QUEUED_RECEIVE_METHODS)),
        )
    )
    return frozenset(row.system_id for row in rows)


def save_last_requests(connection: sa.Connection, calls: Mapping[str, LastSystemActivity]) -> None:
    """Record the latest API request from each of the given systems.

    An older time never replaces a newer one.
    """
    if not calls:
        return
    new = build_upsert(connection, SYSTEM_CALL)
    stored, incoming = SYSTEM_CALL.c, new.excluded
    is_newer = incoming.at > stored.at
    times = {
        name: sa.case(
            (sa.or_(stored[name].is_(None), incoming[name] > stored[name]), incoming[name])
        )
        for name in _ACTIVITY_COLUMNS
    }
    # Always in the same order, so that two processes do not deadlock.
    rows = [
        {"system_id": key, "at": call.at, "door": call.door, "answers_checks": call.answers_checks}
        | {name: getattr(call, name) for name in _ACTIVITY_COLUMNS}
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
            | {name: sa.func.coalesce(times[name], stored[name]) for name in _ACTIVITY_COLUMNS},
        ),
        rows,
    )


def list_last_requests(
    connection: sa.Connection, system_ids: Collection[str] | None = None
) -> Mapping[str, LastSystemActivity]:
    """Return the last API request of each system (by default, of all) that has made one."""
    names = [field.name for field in fields(LastSystemActivity)]
    query = sa.select(SYSTEM_CALL.c.system_id, *(SYSTEM_CALL.c[name] for name in names))
    if system_ids is not None:
        query = query.where(SYSTEM_CALL.c.system_id.in_(system_ids))
    return {
        system_id: LastSystemActivity(**dict(zip(names, values, strict=True)))
        for system_id, *values in connection.execute(query)
    }


def mark_connection_checks_sent(
    connection: sa.Connection, *, quiet_since: datetime, limit: int | None, at: datetime
) -> int:
    """Record that a connection check was sent to each idle system.

    Only systems that support connection checks are marked, and their number is returned. A system
    is idle if it has not fetched, confirmed or responded since ``quiet_since``. A system that has
    not responded to its last check gets no new check.
    """
    call = SYSTEM_CALL.c
    chosen = (
        sa.select(call.system_id)
        .where(call.answers_checks, sa.not_(_build_unanswered_filter()))
        .where(
            *(sa.or_(call[name].is_(None), call[name] < quiet_since) for name in _ACTIVITY_COLUMNS)
        )
        .order_by(call.system_id)
        .limit(limit)
    )
    sent = connection.execute(
        sa.update(SYSTEM_CALL).where(call.system_id.in_(chosen)).values(checked_at=at)
    )
    return sent.rowcount


def mark_checks_missed(connection: sa.Connection, *, sent_until: datetime, at: datetime) -> None:
    """Record that the unanswered connection checks sent until a given time have timed out."""
    call = SYSTEM_CALL.c
    connection.execute(
        sa.update(SYSTEM_CALL)
        .where(call.answers_checks, _build_unanswered_filter(), call.checked_at <= sent_until)
        .values(missed_at=at)
    )


def list_unanswered_checks(connection: sa.Connection) -> Mapping[str, datetime]:
    """Return when each unanswered connection check was sent, by system ID."""
    call = SYSTEM_CALL.c
    query = sa.select(call.system_id, call.checked_at).where(
        call.answers_checks, _build_unanswered_filter()
    )
    return {row.system_id: row.checked_at for row in connection.execute(query)}


def _build_unanswered_filter() -> sa.ColumnElement[bool]:
    """Build an SQL condition that matches systems with an unanswered connection check.

    This is the equivalent of :attr:`LastSystemActivity.is_unanswered`.
    """
    call = SYSTEM_CALL.c
    return sa.and_(
        call.checked_at.is_not(None),
        *(sa.or_(call[name].is_(None), call[name] < call.checked_at) for name in _ACTIVITY_COLUMNS),
    )


def count_system_offices(
    connection: sa.Connection, at: datetime, system_ids: Collection[str] | None = None
) -> Mapping[str, int]:
    """Count the active offices of the active, connected systems (by default, of all)."""
    standing = OFFICE_STANDING.c
    query = (
        sa.select(SYSTEM_OFFICE.c.system_id, sa.func.count().label("offices"))
        .join(SYSTEM, SYSTEM.c.system_id == SYSTEM_OFFICE.c.system_id)
        .where(SYSTEM.c.until_version.is_(None), SYSTEM.c.connected)
        .where(SYSTEM.c.state == SystemState.ACTIVE.value, build_valid_at_filter(SYSTEM_OFFICE, at))
        .join(OFFICE_STANDING, standing.office_id == SYSTEM_OFFICE.c.office_id)
        .where(build_valid_at_filter(OFFICE_STANDING, at))
        .where(standing.state == OfficeState.ACTIVE.value)
        .group_by(SYSTEM_OFFICE.c.system_id)
    )
    if system_ids is not None:
        query = query.where(SYSTEM_OFFICE.c.system_id.in_(system_ids))
    return {row.system_id: row.offices for row in connection.execute(query)}


#: The reason that axis.delivery.admission gives to deliveries held for lack of a system.
_NO_SYSTEM_REASON: Final = "no-system"
_OPEN_STATE_VALUES = (DeliveryState.ROUTED.value, DeliveryState.FETCHED.value)


def list_queue_health(connection: sa.Connection) -> Mapping[str, NotificationHealth]:
    """Return the health record of every system whose queue is failing."""
    return {
        row.system_id: NotificationHealth(
            failures=row.failures, next_try_at=row.next_try_at, opened_at=row.opened_at
        )
        for row in connection.execute(sa.select(SYSTEM_HEALTH))
    }


def save_queue_health(
    connection: sa.Connection, system_id: str, health: NotificationHealth, reason: str
) -> None:
    """Record that publishing notifications to a system's queue failed."""
    delete_queue_health(connection, system_id)
    connection.execute(
        sa.insert(SYSTEM_HEALTH).values(
            system_id=system_id,
            failures=health.failures,
            next_try_at=health.next_try_at,
            opened_at=health.opened_at,
            reason=reason,
        )
    )


def delete_queue_health(connection: sa.Connection, system_id: str) -> None:
    """Clear the failure record for a system's queue."""
    connection.execute(sa.delete(SYSTEM_HEALTH).where(SYSTEM_HEALTH.c.system_id == system_id))


def select_systems_to_notify(
    connection: sa.Connection,
    system_ids: Collection[str],
    *,
    untold: datetime,
    unanswered: datetime,
    now: datetime | None = None,
) -> list[str]:
    """Return the systems that are due to be notified of open deliveries.

    A notification is due if none has been sent for a delivery yet, or if the delivery has remained
    unconfirmed for too long.
    """
    query = (
        sa.select(DELIVERY.c.system_id)
        .distinct()
        .where(DELIVERY.c.state.in_(_OPEN_STATE_VALUES), DELIVERY.c.system_id.in_(system_ids))
        .where(
            sa.or_(
                sa.and_(
                    DELIVERY.c.state == DeliveryState.ROUTED.value,
                    DELIVERY.c.offered_at.is_(None),
                    build_elapsed_filter(DELIVERY.c.routed_at, untold, now),
                ),
                build_elapsed_filter(DELIVERY.c.offered_at, unanswered, now),
            )
        )
        .order_by(DELIVERY.c.system_id)
    )
    return list(connection.scalars(query))


def count_unconfirmed_by_system(
    connection: sa.Connection, office_ids: Collection[str] | None = None
) -> Mapping[str, tuple[int, datetime]]:
    """Count each system's unconfirmed deliveries, optionally only those to the given offices.

    Each count is paired with the routing time of the oldest delivery. For a system that is not
    connected, the deliveries held for its offices are included.
    """
    oldest = sa.func.min(DELIVERY.c.routed_at, type_=DELIVERY.c.routed_at.type)
    query = (
        sa.select(DELIVERY.c.system_id, sa.func.count(), oldest)
        .where(DELIVERY.c.state.in_(_OPEN_STATE_VALUES), DELIVERY.c.system_id.is_not(None))
        .group_by(DELIVERY.c.system_id)
    )
    held = (
        sa.select(SYSTEM_OFFICE.c.system_id, sa.func.count(), oldest)
        .join(SYSTEM_OFFICE, SYSTEM_OFFICE.c.office_id == DELIVERY.c.office_id)
        .where(build_unconnected_filter(), build_valid_at_filter(SYSTEM_OFFICE, datetime.now(UTC)))
        .group_by(SYSTEM_OFFICE.c.system_id)
    )
    if office_ids is not None:
        is_chosen = DELIVERY.c.office_id.in_(office_ids)
        query, held = query.where(is_chosen), held.where(is_chosen)
    found: dict[str, tuple[int, datetime]] = {}
    for system_id, count, at in (*connection.execute(query), *connection.execute(held)):
        before, since = found.get(system_id, (0, at))
        found[system_id] = (before + count, min(since, at))
    return found


@dataclass(frozen=True, slots=True, kw_only=True)
class UnconnectedOffice:
    """An active office that is not served by any connected system."""

    code: str
    name: str
    held: int  #: deliveries that are held until a system connects


def find_unconnected_offices(
    connection: sa.Connection, at: datetime, *, limit: int
) -> tuple[int, list[UnconnectedOffice]]:
    """Find the offices that have no connected system.

    The result is their total number and a list of those with the most held deliveries.
    """
    served = (
        sa.select(SYSTEM_OFFICE.c.office_id)
        .join(SYSTEM, SYSTEM.c.system_id == SYSTEM_OFFICE.c.system_id)
        .where(
            SYSTEM.c.until_version.is_(None),
            SYSTEM.c.connected,
            build_valid_at_filter(SYSTEM_OFFICE, at),
        )
    )
    held = (
        sa.select(DELIVERY.c.office_id, sa.func.count().label("held"))
        .where(build_unconnected_filter())
        .group_by(DELIVERY.c.office_id)
        .subquery("held")
    )
    status = OFFICE_STANDING.c
    unconnected = (
        sa.select(status.office_id, sa.func.coalesce(held.c.held, 0).label("held"))
        .select_from(OFFICE_STANDING)
        .outerjoin(held, held.c.office_id == status.office_id)
        .where(build_valid_at_filter(OFFICE_STANDING, at), status.state == OfficeState.ACTIVE.value)
        .where(status.office_id.not_in(served))
    )
    count = connection.scalar(sa.select(sa.func.count()).select_from(unconnected.subquery())) or 0
    first = unconnected.order_by(sa.desc("held"), status.id).limit(limit).subquery("first")
    code = (
        sa.select(OFFICE_CODE.c.code)
        .where(OFFICE_CODE.c.office_id == first.c.office_id, build_valid_at_filter(OFFICE_CODE, at))
        .order_by(OFFICE_CODE.c.id)
        .limit(1)
        .scalar_subquery()
    )
    name = (
        sa.select(OFFICE_NAME.c.name)
        .where(OFFICE_NAME.c.office_id == first.c.office_id, build_valid_at_filter(OFFICE_NAME, at))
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


def build_unconnected_filter() -> sa.ColumnElement[bool]:
    """Build an SQL condition for deliveries held because no system is connected."""
    return sa.and_(
        DELIVERY.c.state == DeliveryState.HELD.value,
        DELIVERY.c.system_id.is_(None),
        DELIVERY.c.held_reason == _NO_SYSTEM_REASON,
    )


def lock_parked_for_system(
    connection: sa.Connection, system_id: str, reasons: Collection[str], *, limit: int
) -> list[Delivery]:
    """Lock and return a system's parked deliveries, oldest first.

    Only deliveries that were parked for one of the given reasons are included.
    """
    query = (
        sa.select(DELIVERY)
        .where(
            DELIVERY.c.system_id == system_id,
            DELIVERY.c.state == DeliveryState.PARKED.value,
            DELIVERY.c.held_reason.in_(reasons),
        )
        .order_by(DELIVERY.c.routed_at, DELIVERY.c.id)
        .limit(limit)
        .with_for_update()
    )
    return [row_to_delivery(row) for row in connection.execute(query)]


def list_systems_with_parked(connection: sa.Connection, reasons: Collection[str]) -> list[str]:
    """Return the systems that have deliveries parked for one of the given reasons."""
    query = (
        sa.select(DELIVERY.c.system_id)
        .distinct()
        .where(DELIVERY.c.state == DeliveryState.PARKED.value, DELIVERY.c.held_reason.in_(reasons))
        .where(DELIVERY.c.system_id.is_not(None))
    )
    return sorted(connection.scalars(query))
