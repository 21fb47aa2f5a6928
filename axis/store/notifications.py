"""Find the deliveries that systems must be notified of through their queues."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa
from sqlalchemy.dialects import postgresql

from axis.delivery.lanes import Lane
from axis.delivery.states import State
from axis.delivery.values import Delivery, ListedDelivery, Package
from axis.directory.values import ReceivesBy, SystemState
from axis.store.deliveries import OPEN_VALUES, WAITING_COLUMNS, record_of, waiting_of
from axis.store.packages import package_of
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.directory import SYSTEM

_OPEN = (State.ROUTED.value, State.FETCHED.value)


@dataclass(frozen=True, slots=True, kw_only=True)
class PendingNotification:
    """A delivery whose system must be notified, with the package data for the notice."""

    delivery: Delivery
    digest: bytes
    size_bytes: int
    sender: str


def pending_notifications(
    connection: sa.Connection,
    *,
    packages: Collection[UUID] = (),
    deliveries: Collection[UUID] = (),
) -> list[PendingNotification]:
    """Return the open deliveries that match the given package IDs or delivery IDs."""
    query = _query().where(
        sa.or_(DELIVERY.c.package_id.in_(packages), DELIVERY.c.id.in_(deliveries))
    )
    query = query.order_by(DELIVERY.c.package_id, DELIVERY.c.position)
    return [_pending(row) for row in connection.execute(query)]


def never_notified(
    connection: sa.Connection, system_id: str, *, before: datetime, limit: int
) -> list[PendingNotification]:
    """Return a system's deliveries routed before a given time that have no notice yet.

    Express deliveries come first, and each lane is sorted oldest first.
    """
    query = (
        _query()
        .where(DELIVERY.c.system_id == system_id, DELIVERY.c.offered_at.is_(None))
        .where(DELIVERY.c.state == State.ROUTED.value, DELIVERY.c.routed_at < before)
        .order_by(DELIVERY.c.lane, DELIVERY.c.routed_at, DELIVERY.c.id)
        .limit(limit)
    )
    return [_pending(row) for row in connection.execute(query)]


def unconfirmed(
    connection: sa.Connection, system_id: str, *, before: datetime, limit: int
) -> list[PendingNotification]:
    """Return a system's unconfirmed deliveries that were last notified before a given time."""
    query = (
        _query()
        .where(DELIVERY.c.system_id == system_id, DELIVERY.c.offered_at < before)
        .order_by(DELIVERY.c.lane, DELIVERY.c.routed_at, DELIVERY.c.id)
        .limit(limit)
    )
    return [_pending(row) for row in connection.execute(query)]


def open_after(
    connection: sa.Connection, system_id: str, last: Delivery | None, *, limit: int
) -> list[PendingNotification]:
    """Return the next open deliveries of a system after ``last``, in the order of its mailbox."""
    order = (DELIVERY.c.lane, DELIVERY.c.routed_at, DELIVERY.c.id)
    query = _query().where(DELIVERY.c.system_id == system_id).order_by(*order).limit(limit)
    if last is not None:
        values = (last.lane.value, last.routed_at, last.id)
        bounds = [
            sa.bindparam(None, value, column.type)
            for value, column in zip(values, order, strict=True)
        ]
        query = query.where(sa.tuple_(*order) > sa.tuple_(*bounds))
    return [_pending(row) for row in connection.execute(query)]


def count_open(connection: sa.Connection, system_ids: Collection[str]) -> Mapping[str, int]:
    """Return the number of open deliveries for each system."""
    query = (
        sa.select(DELIVERY.c.system_id, sa.func.count())
        .where(DELIVERY.c.state.in_(_OPEN), DELIVERY.c.system_id.in_(system_ids))
        .group_by(DELIVERY.c.system_id)
    )
    return {row[0]: row[1] for row in connection.execute(query)}


def _query() -> sa.Select[Any]:
    return (
        sa.select(DELIVERY, PACKAGE.c.digest, PACKAGE.c.size_bytes, PACKAGE.c.sender)
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(DELIVERY.c.state.in_(_OPEN))
    )


def _pending(row: sa.Row[Any]) -> PendingNotification:
    return PendingNotification(
        delivery=record_of(row),
        digest=row.digest,
        size_bytes=row.size_bytes,
        sender=row.sender or "",
    )


def still_waiting(
    connection: sa.Connection, system_id: str, delivery_ids: Collection[UUID]
) -> Mapping[UUID, ListedDelivery]:
    """Return the given deliveries that are still open for a system, with package data."""
    query = (
        sa.select(*WAITING_COLUMNS)
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(DELIVERY.c.id.in_(delivery_ids), DELIVERY.c.system_id == system_id)
        .where(DELIVERY.c.state.in_(OPEN_VALUES))
    )
    return {row.id: waiting_of(row) for row in connection.execute(query)}


def systems_receiving_by(connection: sa.Connection, receives_by: ReceivesBy) -> frozenset[str]:
    """Return the systems that use a given delivery method and are not closed."""
    query = sa.select(SYSTEM.c.system_id).where(
        SYSTEM.c.until_version.is_(None),
        SYSTEM.c.receives_by == receives_by.value,
        SYSTEM.c.state != SystemState.CLOSED.value,
    )
    return frozenset(connection.scalars(query))


def way_of_system(connection: sa.Connection, system_id: str) -> ReceivesBy | None:
    """Return the delivery method of a system, or None if there is no such system."""
    query = sa.select(SYSTEM.c.receives_by).where(
        SYSTEM.c.until_version.is_(None), SYSTEM.c.system_id == system_id
    )
    found = connection.scalar(query)
    return None if found is None else ReceivesBy(found)


def count_waiting(connection: sa.Connection, system_id: str) -> Mapping[str, int]:
    """Return the number of open deliveries of a system, by message type."""
    query = (
        sa.select(PACKAGE.c.kind, sa.func.count())
        .join(DELIVERY, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(DELIVERY.c.system_id == system_id, DELIVERY.c.state.in_(OPEN_VALUES))
        .group_by(PACKAGE.c.kind)
    )
    return {row[0]: row[1] for row in connection.execute(query)}


def deliveries_between(
    connection: sa.Connection, system_id: str, first: UUID, last: UUID
) -> list[UUID]:
    """Return at most two of a system's delivery IDs in a range, to test for uniqueness."""
    query = sa.select(DELIVERY.c.id).where(
        DELIVERY.c.id.between(first, last), DELIVERY.c.system_id == system_id
    )
    return list(connection.scalars(query.limit(2)))


def packages_between(
    connection: sa.Connection, system_id: str, first: UUID, last: UUID
) -> list[UUID]:
    """Return at most two of a system's package IDs in a range, to test for uniqueness."""
    query = sa.select(PACKAGE.c.id).where(
        PACKAGE.c.id.between(first, last), PACKAGE.c.system_id == system_id
    )
    return list(connection.scalars(query.limit(2)))


#: Finds the newest open delivery of each lane by one index lookup for each system.
_NEWEST: Final = """
select wanted.system_id, {lanes} from {wanted}
"""
_NEWEST_OF_LANE: Final = """(
  select routed_at from delivery d where d.system_id = wanted.system_id and d.lane = '{lane}'
  and d.state in ('routed', 'fetched') order by d.routed_at desc limit 1
)"""
_LANES_OF_NEWEST: Final = ", ".join(_NEWEST_OF_LANE.format(lane=lane.value) for lane in Lane)
_NEWEST_ON_POSTGRESQL: Final = _NEWEST.format(
    lanes=_LANES_OF_NEWEST, wanted="unnest(%s::text[]) as wanted(system_id)"
)
_NEWEST_ON_SQLITE: Final = _NEWEST.format(
    lanes=_LANES_OF_NEWEST, wanted="(select value as system_id from json_each(?)) as wanted"
)

#: Open states as stored; offered is stored as routed. They are literals, as in the condition of the
#: mailbox's partial index: with parameters the planner could not use that index.
_OPEN_STATES: Final[list[sa.ColumnElement[str]]] = [
    sa.literal_column(f"'{state.value}'") for state in (State.ROUTED, State.FETCHED)
]
_IDS: Final[sa.BindParameter[Any]] = sa.bindparam("ids", expanding=True)

_PACKAGES: Final = sa.select(PACKAGE).where(PACKAGE.c.id.in_(_IDS))
_DELIVERIES: Final = (
    sa.select(DELIVERY)
    .where(DELIVERY.c.package_id.in_(_IDS))
    .order_by(DELIVERY.c.package_id, DELIVERY.c.position)
)


def _mailbox_of(system: sa.ColumnElement[str]) -> sa.Select[Any]:
    return (
        sa.select(*WAITING_COLUMNS)
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(DELIVERY.c.system_id == system, DELIVERY.c.state.in_(_OPEN_STATES))
        .order_by(DELIVERY.c.lane, DELIVERY.c.routed_at, DELIVERY.c.id)  # "express" < "normal"
        .limit(sa.bindparam("limit", type_=sa.Integer))
    )


_SYSTEMS: Final = sa.func.unnest(
    sa.bindparam("systems", type_=postgresql.ARRAY(sa.String))
).table_valued("name", name="systems")
_MAILBOX: Final = _mailbox_of(sa.bindparam("system", type_=sa.String))
_WAITING: Final = _mailbox_of(_SYSTEMS.c.name).lateral("waiting")
_MAILBOXES: Final = sa.select(_WAITING).select_from(_SYSTEMS.join(_WAITING, sa.true()))


def judged_packages(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> dict[UUID, tuple[Package, list[Delivery]]]:
    """Return the given packages that have a verdict, each with its deliveries."""
    found: dict[UUID, tuple[Package, list[Delivery]]] = {
        row.id: (package_of(row), [])
        for row in connection.execute(_PACKAGES, {"ids": list(package_ids)})
    }
    accepted = [package.id for package, _ in found.values() if package.accepted]
    if accepted:
        for row in connection.execute(_DELIVERIES, {"ids": accepted}):
            found[row.package_id][1].append(record_of(row))
    return found


def mailboxes(
    connection: sa.Connection, system_ids: Sequence[str], *, limit: int
) -> dict[str, list[ListedDelivery]]:
    """Return up to ``limit`` pending deliveries for each system, express lane first."""
    found: dict[str, list[ListedDelivery]] = {system_id: [] for system_id in system_ids}
    if connection.dialect.name == "postgresql":
        rows = connection.execute(_MAILBOXES, {"systems": list(found), "limit": limit})
        for row in rows:
            found[row.system_id].append(waiting_of(row))
        return found
    for system_id, waiting in found.items():
        rows = connection.execute(_MAILBOX, {"system": system_id, "limit": limit})
        waiting += [waiting_of(row) for row in rows]
    return found


def newest_open(
    connection: sa.Connection, system_ids: Collection[str]
) -> dict[str, tuple[object, ...]]:
    """Return, for each system, the routing time of the newest open delivery in each lane.

    The times are raw database values, and only good for comparison with each other.
    """
    names = sorted(system_ids)
    if connection.dialect.name == "postgresql":
        rows = connection.exec_driver_sql(_NEWEST_ON_POSTGRESQL, (names,))
    else:
        rows = connection.exec_driver_sql(_NEWEST_ON_SQLITE, (json.dumps(names),))
    return {row[0]: tuple(row[1:]) for row in rows}
