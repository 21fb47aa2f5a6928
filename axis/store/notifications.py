"""Find the deliveries that systems must be notified of through their queues."""

from __future__ import annotations

import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.values import Delivery, ListedDelivery, Package
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.directory.values import ReceiveMethod, SystemState
from axis.store.deliveries import OPEN_STATE_VALUES, row_to_delivery
from axis.store.mailbox import IS_SERVED, MAILBOX_COLUMNS, row_to_listed_delivery
from axis.store.packages import row_to_package
from axis.store.scheduler import build_elapsed_filter
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.directory import SYSTEM

_OPEN_STATE_VALUES = (DeliveryState.ROUTED.value, DeliveryState.FETCHED.value)


@dataclass(frozen=True, slots=True, kw_only=True)
class PendingNotification:
    """A delivery that still has to be announced to the receiving system.

    It includes the package data needed for the notification.
    """

    delivery: Delivery
    digest: bytes
    size_bytes: int
    sender: str


def list_pending_notifications(
    connection: sa.Connection,
    *,
    packages: Collection[UUID] = (),
    deliveries: Collection[UUID] = (),
) -> list[PendingNotification]:
    """Return the open deliveries that match the given package IDs or delivery IDs."""
    query = _select_open_deliveries().where(
        sa.or_(DELIVERY.c.package_id.in_(packages), DELIVERY.c.id.in_(deliveries))
    )
    query = query.order_by(DELIVERY.c.package_id, DELIVERY.c.position)
    return [_row_to_notification(row) for row in connection.execute(query)]


def list_unnotified_deliveries(
    connection: sa.Connection,
    system_id: str,
    *,
    before: datetime,
    limit: int,
    now: datetime | None = None,
) -> list[PendingNotification]:
    """Return the deliveries that a system has not been notified of yet.

    Only deliveries routed earlier than ``before``, or long after ``now``, are included. Express
    deliveries come first, and each lane is sorted oldest first.
    """
    query = (
        _select_open_deliveries()
        .where(DELIVERY.c.system_id == system_id, DELIVERY.c.offered_at.is_(None))
        .where(DELIVERY.c.state == DeliveryState.ROUTED.value)
        .where(build_elapsed_filter(DELIVERY.c.routed_at, before, now))
        .order_by(DELIVERY.c.lane, DELIVERY.c.routed_at, DELIVERY.c.id)
        .limit(limit)
    )
    return [_row_to_notification(row) for row in connection.execute(query)]


def list_unconfirmed_deliveries(
    connection: sa.Connection,
    system_id: str,
    *,
    before: datetime,
    limit: int,
    now: datetime | None = None,
) -> list[PendingNotification]:
    """Return the deliveries that a system was notified of but has not confirmed.

    Only deliveries whose last notification was earlier than ``before``, or long after ``now``, are
    included.
    """
    query = (
        _select_open_deliveries()
        .where(DELIVERY.c.system_id == system_id)
        .where(build_elapsed_filter(DELIVERY.c.offered_at, before, now))
        .order_by(DELIVERY.c.lane, DELIVERY.c.routed_at, DELIVERY.c.id)
        .limit(limit)
    )
    return [_row_to_notification(row) for row in connection.execute(query)]


def list_open_deliveries_after(
    connection: sa.Connection, system_id: str, last: Delivery | None, *, limit: int
) -> list[PendingNotification]:
    """Return the next page of a system's open deliveries, in mailbox order.

    The page starts after ``last``.
    """
    order = (DELIVERY.c.lane, DELIVERY.c.routed_at, DELIVERY.c.id)
    query = (
        _select_open_deliveries()
        .where(DELIVERY.c.system_id == system_id)
        .order_by(*order)
        .limit(limit)
    )
    if last is not None:
        values = (last.lane.value, last.routed_at, last.id)
        bounds = [
            sa.bindparam(None, value, column.type)
            for value, column in zip(values, order, strict=True)
        ]
        query = query.where(sa.tuple_(*order) > sa.tuple_(*bounds))
    return [_row_to_notification(row) for row in connection.execute(query)]


def count_open_deliveries(
    connection: sa.Connection, system_ids: Collection[str]
) -> Mapping[str, int]:
    """Return the number of open deliveries for each system."""
    query = (
        sa.select(DELIVERY.c.system_id, sa.func.count())
        .where(DELIVERY.c.state.in_(_OPEN_STATE_VALUES), DELIVERY.c.system_id.in_(system_ids))
        .group_by(DELIVERY.c.system_id)
    )
    return {row[0]: row[1] for row in connection.execute(query)}


def _select_open_deliveries() -> sa.Select[Any]:
    return (
        sa.select(DELIVERY, PACKAGE.c.digest, PACKAGE.c.size_bytes, PACKAGE.c.sender)
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(DELIVERY.c.state.in_(_OPEN_STATE_VALUES))
    )


def _row_to_notification(row: sa.Row[Any]) -> PendingNotification:
    return PendingNotification(
        delivery=row_to_delivery(row),
        digest=row.digest,
        size_bytes=row.size_bytes,
        sender=row.sender or "",
    )


def filter_open_deliveries(
    connection: sa.Connection, system_id: str, delivery_ids: Collection[UUID]
) -> Mapping[UUID, ListedDelivery]:
    """Return those of the given deliveries that are still open for a system.

    The results include package data.
    """
    query = (
        sa.select(*MAILBOX_COLUMNS)
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(DELIVERY.c.id.in_(delivery_ids), DELIVERY.c.system_id == system_id)
        .where(DELIVERY.c.state.in_(OPEN_STATE_VALUES), IS_SERVED)
    )
    return {row.id: row_to_listed_delivery(row) for row in connection.execute(query)}


def select_systems_by_method(
    connection: sa.Connection, receives_by: ReceiveMethod
) -> frozenset[str]:
    """Return the systems that use a given delivery method, excluding closed systems."""
    query = sa.select(SYSTEM.c.system_id).where(
        SYSTEM.c.until_version.is_(None),
        SYSTEM.c.receives_by == receives_by.value,
        SYSTEM.c.state != SystemState.CLOSED.value,
    )
    return frozenset(connection.scalars(query))


def find_delivery_method(connection: sa.Connection, system_id: str) -> ReceiveMethod | None:
    """Return the delivery method of a system, or None if there is no such system."""
    query = sa.select(SYSTEM.c.receives_by).where(
        SYSTEM.c.until_version.is_(None), SYSTEM.c.system_id == system_id
    )
    found = connection.scalar(query)
    return None if found is None else ReceiveMethod(found)


def count_open_by_type(connection: sa.Connection, system_id: str) -> Mapping[str, int]:
    """Count a system's open deliveries by message type."""
    query = (
        sa.select(PACKAGE.c.kind, sa.func.count())
        .join(DELIVERY, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(DELIVERY.c.system_id == system_id, DELIVERY.c.state.in_(OPEN_STATE_VALUES))
        .group_by(PACKAGE.c.kind)
    )
    return {row[0]: row[1] for row in connection.execute(query)}


def select_delivery_ids_in_range(
    connection: sa.Connection, system_id: str, first: UUID, last: UUID
) -> list[UUID]:
    """Return up to two of a system's delivery IDs that fall within an ID range.

    Two results are enough to tell whether a match is unique.
    """
    query = sa.select(DELIVERY.c.id).where(
        DELIVERY.c.id.between(first, last), DELIVERY.c.system_id == system_id
    )
    return list(connection.scalars(query.limit(2)))


def select_package_ids_in_range(
    connection: sa.Connection, system_id: str, first: UUID, last: UUID
) -> list[UUID]:
    """Return up to two of a system's package IDs that fall within an ID range.

    Two results are enough to tell whether a match is unique.
    """
    query = sa.select(PACKAGE.c.id).where(
        PACKAGE.c.id.between(first, last), PACKAGE.c.system_id == system_id
    )
    return list(connection.scalars(query.limit(2)))


#: Finds the newest open delivery of each lane by one index lookup for each system.
_NEWEST_OPEN_TEMPLATE: Final = """
select wanted.system_id, {lanes} from {wanted}
"""
_NEWEST_IN_LANE_TEMPLATE: Final = """(
  select routed_at from delivery d where d.system_id = wanted.system_id and d.lane = '{lane}'
  and d.state in ('routed', 'fetched') order by d.routed_at desc limit 1
)"""
_NEWEST_PER_LANE_SQL: Final = ", ".join(
    _NEWEST_IN_LANE_TEMPLATE.format(lane=lane.value) for lane in PriorityLane
)
_NEWEST_OPEN_POSTGRESQL_SQL: Final = _NEWEST_OPEN_TEMPLATE.format(
    lanes=_NEWEST_PER_LANE_SQL, wanted="unnest(%s::text[]) as wanted(system_id)"
)
_NEWEST_OPEN_SQLITE_SQL: Final = _NEWEST_OPEN_TEMPLATE.format(
    lanes=_NEWEST_PER_LANE_SQL, wanted="(select value as system_id from json_each(?)) as wanted"
)

#: Open states as stored; offered is stored as routed. They are literals, as in the condition of the
#: mailbox's partial index: with parameters the planner could not use that index.
_OPEN_STATE_LITERALS: Final[list[sa.ColumnElement[str]]] = [
    sa.literal_column(f"'{state.value}'") for state in (DeliveryState.ROUTED, DeliveryState.FETCHED)
]
_IDS_PARAMETER: Final[sa.BindParameter[Any]] = sa.bindparam("ids", expanding=True)

_SELECT_PACKAGES: Final = sa.select(PACKAGE).where(PACKAGE.c.id.in_(_IDS_PARAMETER))
_SELECT_DELIVERIES: Final = (
    sa.select(DELIVERY)
    .where(DELIVERY.c.package_id.in_(_IDS_PARAMETER))
    .order_by(DELIVERY.c.package_id, DELIVERY.c.position)
)


def _build_mailbox_query(system: sa.ColumnElement[str]) -> sa.Select[Any]:
    return (
        sa.select(*MAILBOX_COLUMNS)
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(
            DELIVERY.c.system_id == system, DELIVERY.c.state.in_(_OPEN_STATE_LITERALS), IS_SERVED
        )
        .order_by(DELIVERY.c.lane, DELIVERY.c.routed_at, DELIVERY.c.id)  # "express" < "normal"
        .limit(sa.bindparam("limit", type_=sa.Integer))
    )


_SYSTEMS_PARAMETER: Final = sa.func.unnest(
    sa.bindparam("systems", type_=sa.ARRAY(sa.String))
).table_valued("name", name="systems")
_SELECT_MAILBOX: Final = _build_mailbox_query(sa.bindparam("system", type_=sa.String))
_MAILBOX_SUBQUERY: Final = _build_mailbox_query(_SYSTEMS_PARAMETER.c.name).lateral("waiting")
_SELECT_MAILBOXES: Final = sa.select(_MAILBOX_SUBQUERY).select_from(
    _SYSTEMS_PARAMETER.join(_MAILBOX_SUBQUERY, sa.true())
)


_SELECT_RECENT: Final = (
    sa.select(
        *(DELIVERY.c.system_id, DELIVERY.c.lane),
        sa.func.max(DELIVERY.c.routed_at, type_=sa.types.NullType()),
    )
    .where(DELIVERY.c.state.in_(_OPEN_STATE_LITERALS), DELIVERY.c.routed_at > sa.bindparam("since"))
    .group_by(DELIVERY.c.system_id, DELIVERY.c.lane)
)


def find_packages_with_deliveries(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> dict[UUID, tuple[Package, list[Delivery]]]:
    """Return the packages with the given IDs, together with their deliveries.

    Packages that have no verdict yet are omitted.
    """
    found: dict[UUID, tuple[Package, list[Delivery]]] = {
        row.id: (row_to_package(row), [])
        for row in connection.execute(_SELECT_PACKAGES, {"ids": list(package_ids)})
    }
    accepted = [package.id for package, _ in found.values() if package.accepted]
    if accepted:
        for row in connection.execute(_SELECT_DELIVERIES, {"ids": accepted}):
            found[row.package_id][1].append(row_to_delivery(row))
    return found


def select_mailboxes(
    connection: sa.Connection, system_ids: Sequence[str], *, limit: int
) -> dict[str, list[ListedDelivery]]:
    """Return up to ``limit`` pending deliveries for each system, express lane first."""
    found: dict[str, list[ListedDelivery]] = {system_id: [] for system_id in system_ids}
    if connection.dialect.name == "postgresql":
        rows = connection.execute(_SELECT_MAILBOXES, {"systems": list(found), "limit": limit})
        for row in rows:
            found[row.system_id].append(row_to_listed_delivery(row))
        return found
    for system_id, waiting in found.items():
        rows = connection.execute(_SELECT_MAILBOX, {"system": system_id, "limit": limit})
        waiting += [row_to_listed_delivery(row) for row in rows]
    return found


def find_newest_open_times(
    connection: sa.Connection, system_ids: Collection[str]
) -> dict[str, tuple[object, ...]]:
    """Return when the newest open delivery was routed, per system and priority lane.

    The times are raw database values, and only good for comparison with each other.
    """
    names = sorted(system_ids)
    if connection.dialect.name == "postgresql":
        rows = connection.exec_driver_sql(_NEWEST_OPEN_POSTGRESQL_SQL, (names,))
    else:
        rows = connection.exec_driver_sql(_NEWEST_OPEN_SQLITE_SQL, (json.dumps(names),))
    return {row[0]: tuple(row[1:]) for row in rows}


def find_recent_open_times(
    connection: sa.Connection, since: datetime
) -> dict[str, dict[PriorityLane, object]]:
    """Return the same times by lane, for all systems with a delivery since the given time."""
    found: dict[str, dict[PriorityLane, object]] = {}
    for system_id, lane, at in connection.execute(_SELECT_RECENT, {"since": since}):
        found.setdefault(system_id, {})[PriorityLane(lane)] = at
    return found
