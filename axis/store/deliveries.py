"""Insert, read, lock and update deliveries, with one row for each package and addressed office."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from datetime import UTC, datetime
from operator import attrgetter, itemgetter
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.status_rules import REGISTERED_STATUSES
from axis.delivery.model.values import Delivery, DeliveryWithBody
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import OPEN_STATES, DeliveryState
from axis.store.bulk import (
    MARK_OFFERED_SQL,
    InsertBatch,
    build_select_by_ids,
    build_update_by_ids,
    insert_into_tables,
    is_postgresql,
    select_rows_by_ids,
)
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import BODY_PURGE
from axis.store.visibility import build_membership_filter

#: Open states as stored: OFFERED is stored as routed with ``offered_at``, which is in no index.
OPEN_STATE_VALUES = sorted({state.value for state in OPEN_STATES} - {DeliveryState.OFFERED.value})
#: Unfinished states as stored; offered is stored as routed.
UNFINISHED_STATE_VALUES = (
    DeliveryState.HELD.value,
    DeliveryState.ROUTED.value,
    DeliveryState.FETCHED.value,
    DeliveryState.PARKED.value,
)

#: The fields of a record, which are columns of the table.
_FIELDS: Final = tuple(Delivery.__slots__)
_FIELDS_GETTER: Final = itemgetter(*_FIELDS)

_TIMESTAMP_FIELDS: Final = ("routed_at", "offered_at", "fetched_at", "confirmed_at", "ended_at")

#: The query whose rows :func:`row_to_delivery_with_body` reads; built once, because building it is
#: slow.
SELECT_WITH_BODIES = (
    sa.select(
        DELIVERY,
        PACKAGE.c.digest,
        PACKAGE.c.size_bytes,
        BODY_PURGE.c.package_id.label("gone"),
        PACKAGE.c.weak,
    )
    .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
    .outerjoin(BODY_PURGE, BODY_PURGE.c.package_id == DELIVERY.c.package_id)
    .where(DELIVERY.c.id.in_(sa.bindparam("ids", expanding=True)))
)
#: Packages are looked up one by one: a join, prepared while the table is small, would read it all.
_SELECT_WITH_BODIES_SQL: Final = f"""
select {", ".join(f"d.{name}" for name in _FIELDS)}, p.digest, p.size_bytes, gone.package_id, p.weak
from delivery d
cross join lateral (select digest, size_bytes, weak from package where id = d.package_id limit 1) p
left join body_purge gone on gone.package_id = d.package_id
where d.id = any(%b::uuid[])
"""  # noqa: S608  constants only
#: Rows are always locked in the same order, so that processes do not deadlock.
_LOCK_WITH_BODIES_SQL: Final = _SELECT_WITH_BODIES_SQL + " order by d.id for update of d"
_LOCK_DELIVERIES_SQL: Final = build_select_by_ids(DELIVERY, _FIELDS, locked=True)

#: The maximum number of IDs in one statement.
_BATCH_SIZE = 5000

#: The columns of a new row, with their PostgreSQL types; the others have defaults.
_INSERT_COLUMNS = {
    "id": "uuid",
    "package_id": "uuid",
    "position": "int2",
    "address": "varchar",
    "office_id": "varchar",
    "system_id": "varchar",
    "held_reason": "varchar",
    "routed_at": "timestamptz",
    "last_entry": "uuid",
    "redirect_of": "uuid",
    "lane": "varchar",
    "state": "varchar",
}
_INSERT_VALUES_GETTER = attrgetter(*list(_INSERT_COLUMNS)[:-2])

#: The columns that a state transition may change, with their PostgreSQL types.
_MUTABLE_COLUMNS: Final = {
    "office_id": "text",
    "system_id": "text",
    "state": "text",
    "lane": "text",
    "held_reason": "text",
    "routed_at": "timestamptz",
    "offered_at": "timestamptz",
    "fetched_at": "timestamptz",
    "confirmed_at": "timestamptz",
    "ended_at": "timestamptz",
    "status_code": "text",
    "tries": "int2",
    "last_entry": "uuid",
    "redirect_of": "uuid",
    "carried_by": "uuid",
    "doubt": "text",
    "downloads": "int2",
}
_BULK_UPDATE_SQL: Final = build_update_by_ids(DELIVERY, _MUTABLE_COLUMNS)

_UPDATE_DELIVERY = (
    sa.update(DELIVERY)
    .where(DELIVERY.c.id == sa.bindparam("key"))
    .values({name: sa.bindparam(name) for name in _MUTABLE_COLUMNS})
)


def insert_deliveries(connection: sa.Connection, deliveries: Sequence[Delivery]) -> None:
    """Insert new deliveries."""
    if is_postgresql(connection):
        insert_into_tables(connection, [build_delivery_rows(deliveries)])
    elif deliveries:
        rows = [
            dict(zip(_INSERT_COLUMNS, _to_insert_values(delivery), strict=True))
            for delivery in deliveries
        ]
        connection.execute(sa.insert(DELIVERY), rows)


def build_delivery_rows(deliveries: Sequence[Delivery]) -> InsertBatch:
    """Build the rows for a bulk insert of new deliveries on PostgreSQL."""
    return InsertBatch(
        DELIVERY.name, _INSERT_COLUMNS, [_to_insert_values(delivery) for delivery in deliveries]
    )


def list_package_deliveries(
    connection: sa.Connection,
    package_ids: Collection[UUID],
    *,
    only_open: bool = False,
    offices: Collection[str] | None = None,
) -> list[Delivery]:
    """Return the deliveries for the given packages, in addressee order."""
    query = sa.select(DELIVERY).where(DELIVERY.c.package_id.in_(package_ids))
    if only_open:
        query = query.where(DELIVERY.c.state.in_(OPEN_STATE_VALUES))
    if offices is not None:
        query = query.where(build_membership_filter(DELIVERY.c.office_id, offices))
    query = query.order_by(DELIVERY.c.package_id, DELIVERY.c.position)
    return [row_to_delivery(row) for row in connection.execute(query)]


def lock_delivery_with_digest(
    connection: sa.Connection, delivery_id: UUID, system_id: str
) -> tuple[Delivery, bytes] | None:
    """Lock one of a system's deliveries and return it with its body digest."""
    query = (
        sa.select(DELIVERY, PACKAGE.c.digest)
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(DELIVERY.c.id == delivery_id, DELIVERY.c.system_id == system_id)
        .with_for_update(of=DELIVERY)
    )
    row = connection.execute(query).first()
    return (row_to_delivery(row), row.digest) if row else None


def find_deliveries_with_bodies(
    connection: sa.Connection, delivery_ids: Collection[UUID]
) -> dict[UUID, DeliveryWithBody]:
    """Return deliveries with their body digests, without locking them."""
    if is_postgresql(connection):
        return _rows_to_deliveries_by_id(
            select_rows_by_ids(connection, _SELECT_WITH_BODIES_SQL, delivery_ids)
        )
    rows = connection.execute(SELECT_WITH_BODIES, {"ids": list(delivery_ids)})
    return {row.id: row_to_delivery_with_body(row) for row in rows}


def lock_deliveries_with_bodies(
    connection: sa.Connection, delivery_ids: Collection[UUID]
) -> dict[UUID, DeliveryWithBody]:
    """Lock deliveries until the transaction ends, and return them with their body digests."""
    if is_postgresql(connection):
        return _rows_to_deliveries_by_id(
            select_rows_by_ids(connection, _LOCK_WITH_BODIES_SQL, delivery_ids)
        )
    return find_deliveries_with_bodies(
        connection, delivery_ids
    )  # SQLite allows one writer at a time


def _rows_to_deliveries_by_id(rows: Iterable[Sequence[Any]]) -> dict[UUID, DeliveryWithBody]:
    found = {}
    for row in rows:
        *values, digest, size_bytes, gone, weak = row
        delivery = _values_to_delivery(values)
        found[delivery.id] = DeliveryWithBody(
            delivery=delivery,
            digest=digest,
            size_bytes=size_bytes,
            purged=gone is not None,
            weak=weak,
        )
    return found


def row_to_delivery_with_body(row: sa.Row[Any]) -> DeliveryWithBody:
    """Convert a query row to a delivery with the digest and size of its body."""
    return DeliveryWithBody(
        delivery=row_to_delivery(row),
        digest=row.digest,
        size_bytes=row.size_bytes,
        purged=row.gone is not None,
        weak=row.weak,
    )


def lock_deliveries(
    connection: sa.Connection, delivery_ids: Collection[UUID]
) -> dict[UUID, Delivery]:
    """Lock the given deliveries until the transaction ends, and return them by id."""
    found: dict[UUID, Delivery] = {}
    ids = sorted(set(delivery_ids))  # always the same order, so that processes do not deadlock
    if is_postgresql(connection):
        return (
            {
                row[0]: _values_to_delivery(row)
                for row in select_rows_by_ids(connection, _LOCK_DELIVERIES_SQL, ids)
            }
            if ids
            else {}
        )
    for start in range(0, len(ids), _BATCH_SIZE):
        query = (
            sa.select(DELIVERY)
            .where(DELIVERY.c.id.in_(ids[start : start + _BATCH_SIZE]))
            .order_by(DELIVERY.c.id)
        )
        found |= {row.id: row_to_delivery(row) for row in connection.execute(query)}
    return found


def save_deliveries(connection: sa.Connection, deliveries: Sequence[Delivery]) -> None:
    """Update deliveries that the caller has locked."""
    if not deliveries:
        return
    if is_postgresql(connection):
        columns: list[list[Any]] = [[delivery.id for delivery in deliveries]]
        columns += [
            [getattr(delivery, name) for delivery in deliveries] for name in _MUTABLE_COLUMNS
        ]
        columns[1 + list(_MUTABLE_COLUMNS).index("state")] = [
            _to_stored_state(delivery.state) for delivery in deliveries
        ]
        columns[1 + list(_MUTABLE_COLUMNS).index("lane")] = [d.lane.value for d in deliveries]
        connection.exec_driver_sql(_BULK_UPDATE_SQL, tuple(columns))
        return
    rows = []
    for delivery in deliveries:
        row = _delivery_to_row(delivery)
        rows.append({"key": delivery.id} | {name: row[name] for name in _MUTABLE_COLUMNS})
    connection.execute(_UPDATE_DELIVERY, rows if len(rows) > 1 else rows[0])


def mark_offered(connection: sa.Connection, delivery_ids: Sequence[UUID], *, at: datetime) -> None:
    """Record that notifications for the given deliveries were published to RabbitMQ.

    A locked delivery is skipped, because it is being fetched or confirmed, and neither should wait
    for the other. The scheduler publishes the notice of an unmarked delivery once more.
    """
    if is_postgresql(connection):
        connection.exec_driver_sql(MARK_OFFERED_SQL, (at, list(delivery_ids)))
        return
    for start in range(0, len(delivery_ids), _BATCH_SIZE):
        ids = DELIVERY.c.id.in_(delivery_ids[start : start + _BATCH_SIZE])
        fresh = sa.and_(
            DELIVERY.c.state == DeliveryState.ROUTED.value, DELIVERY.c.offered_at.is_(None)
        )
        connection.execute(sa.update(DELIVERY).where(ids, fresh).values(offered_at=at))


def _to_insert_values(delivery: Delivery) -> tuple[Any, ...]:
    return *_INSERT_VALUES_GETTER(delivery), delivery.lane.value, _to_stored_state(delivery.state)


def _to_stored_state(state: DeliveryState) -> str:
    """Convert a delivery state to its database value.

    OFFERED is stored as ROUTED with ``offered_at`` set.
    """
    return DeliveryState.ROUTED.value if state is DeliveryState.OFFERED else state.value


def _delivery_to_row(delivery: Delivery) -> dict[str, Any]:
    row = {name: getattr(delivery, name) for name in Delivery.__slots__}
    row["lane"] = delivery.lane.value
    row["state"] = _to_stored_state(delivery.state)
    return row


def row_to_delivery(row: sa.Row[Any]) -> Delivery:
    """Convert a delivery table row to a :class:`Delivery`."""
    return _values_to_delivery(_FIELDS_GETTER(row._mapping))  # noqa: SLF001  public in SQLAlchemy


def _values_to_delivery(row: Sequence[Any]) -> Delivery:
    """Build a delivery from column values in the order of :data:`_FIELDS`."""
    values = dict(zip(_FIELDS, row, strict=True))
    for name in _TIMESTAMP_FIELDS:
        if values[name] is not None:
            values[name] = values[name].astimezone(UTC)  # the driver uses the session's time zone
    values["lane"] = PriorityLane(values["lane"])
    values["state"] = DeliveryState(values["state"])
    if values["state"] is DeliveryState.ROUTED and values["offered_at"] is not None:
        values["state"] = DeliveryState.OFFERED
    return Delivery(**values)


def list_foreign_carriers(
    connection: sa.Connection, deliveries: Sequence[Delivery]
) -> list[Delivery]:
    """Return the deliveries of other packages that carry some of the given ones."""
    ids = {d.carried_by for d in deliveries if d.carried_by} - {d.id for d in deliveries}
    rows = connection.execute(sa.select(DELIVERY).where(DELIVERY.c.id.in_(ids))) if ids else ()
    return [row_to_delivery(row) for row in rows]


def build_registered_filter() -> sa.ColumnElement[bool]:
    """Build an SQL condition for deliveries that the receiver has fetched and registered."""
    status = sa.func.coalesce(DELIVERY.c.status_code, "")
    return sa.and_(DELIVERY.c.fetched_at.is_not(None), status.in_(sorted(REGISTERED_STATUSES)))
