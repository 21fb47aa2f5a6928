"""Store and query deliveries, with one row for each package and addressed office."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from datetime import UTC, datetime
from operator import attrgetter, itemgetter
from typing import Any, Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.backoff import MAX_RETRY_DELAY
from axis.delivery.lanes import PriorityLane
from axis.delivery.states import OPEN_STATES, DeliveryState
from axis.delivery.status_rules import REGISTERED_STATUSES
from axis.delivery.values import Delivery, DeliveryWithBody, ListedDelivery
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
from axis.store.tables.delivery_tracking import BODY_PURGE, SCHEDULER_ROUND
from axis.store.tables.directory import SYSTEM_OFFICE
from axis.store.types import select_type_roles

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

#: The columns that :func:`row_to_listed_delivery` reads.
MAILBOX_COLUMNS = (
    DELIVERY,
    PACKAGE.c.digest,
    PACKAGE.c.size_bytes,
    PACKAGE.c.kind,
    PACKAGE.c.sender,
    PACKAGE.c.sign,
    PACKAGE.c.subject,
    PACKAGE.c.status_code.label("said_status"),
    PACKAGE.c.document_id,
    PACKAGE.c.earlier_package_id,
    PACKAGE.c.business_type,
)

_IS_ASSIGNMENT: Final = (
    SYSTEM_OFFICE.c.office_id == DELIVERY.c.office_id,
    SYSTEM_OFFICE.c.system_id == DELIVERY.c.system_id,
)
_NOW: Final[sa.BindParameter[datetime]] = sa.bindparam(
    "served_at", callable_=lambda: datetime.now(UTC), type_=SYSTEM_OFFICE.c.valid_to.type
)
#: Whether a delivery's system may see it. The scheduler moves a delivery some seconds after the
#: system has ceased to serve the office; until then, it may only finish what it has fetched.
IS_SERVED: Final = sa.or_(
    sa.and_(DELIVERY.c.fetched_at.is_not(None), DELIVERY.c.confirmed_at.is_(None)),
    sa.select(sa.true())
    .where(*_IS_ASSIGNMENT, SYSTEM_OFFICE.c.until_version.is_(None))
    .where(sa.or_(SYSTEM_OFFICE.c.valid_to.is_(None), SYSTEM_OFFICE.c.valid_to > _NOW))
    .limit(sa.literal_column("1"))
    .scalar_subquery()
    .is_not(None),
    ~sa.exists().where(*_IS_ASSIGNMENT),
)

#: The query whose rows :func:`row_to_delivery_with_body` reads; built once, because building it is
#: slow.
SELECT_WITH_BODIES = (
    sa.select(
        DELIVERY,
        PACKAGE.c.digest,
        PACKAGE.c.size_bytes,
        BODY_PURGE.c.package_id.label("gone"),
    )
    .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
    .outerjoin(BODY_PURGE, BODY_PURGE.c.package_id == DELIVERY.c.package_id)
    .where(DELIVERY.c.id.in_(sa.bindparam("ids", expanding=True)))
)
#: Packages are looked up one by one: a join, prepared while the table is small, would read it all.
_SELECT_WITH_BODIES_SQL: Final = f"""
select {", ".join(f"d.{name}" for name in _FIELDS)}, p.digest, p.size_bytes, gone.package_id
from delivery d
cross join lateral (select digest, size_bytes from package where id = d.package_id limit 1) p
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
    "carried_by": "uuid",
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
    connection: sa.Connection, package_ids: Collection[UUID], *, only_open: bool = False
) -> list[Delivery]:
    """Return the deliveries for the given packages, in addressee order."""
    query = sa.select(DELIVERY).where(DELIVERY.c.package_id.in_(package_ids))
    if only_open:
        query = query.where(DELIVERY.c.state.in_(OPEN_STATE_VALUES))
    query = query.order_by(DELIVERY.c.package_id, DELIVERY.c.position)
    return [row_to_delivery(row) for row in connection.execute(query)]


def has_delivery(
    connection: sa.Connection, package_id: UUID, system_id: str, delivery_id: UUID | None
) -> bool:
    """Return whether a system has a certain delivery of a package, or else any."""
    c = DELIVERY.c
    query = sa.select(c.id).where(c.package_id == package_id, c.system_id == system_id).limit(1)
    return connection.scalar(query.where(c.id == delivery_id) if delivery_id else query) is not None


def select_mailbox(
    connection: sa.Connection, system_id: str, *, office_id: str | None = None, limit: int = 100
) -> list[ListedDelivery]:
    """Return a system's pending deliveries, ordered by priority and then by age."""
    query = _build_mailbox_query(system_id, office_id, limit)
    return [row_to_listed_delivery(row) for row in connection.execute(query)]


def select_mailbox_page(
    connection: sa.Connection,
    system_id: str,
    after: Mapping[PriorityLane, tuple[datetime, UUID]],
    *,
    office_id: str | None = None,
    limit: int = 100,
) -> list[ListedDelivery]:
    """Return the next page of a system's pending deliveries, given a cursor for each lane."""
    waiting: list[ListedDelivery] = []
    for lane in PriorityLane:
        query = _build_mailbox_query(system_id, office_id, limit - len(waiting)).where(
            DELIVERY.c.lane == lane.value
        )
        if lane in after:
            at, delivery_id = after[lane]
            bounds = (
                sa.literal(at, DELIVERY.c.routed_at.type),
                sa.literal(delivery_id, DELIVERY.c.id.type),
            )
            query = query.where(sa.tuple_(DELIVERY.c.routed_at, DELIVERY.c.id) > sa.tuple_(*bounds))
        waiting += [row_to_listed_delivery(row) for row in connection.execute(query)]
        if len(waiting) >= limit:
            break
    return waiting


def _build_mailbox_query(system_id: str, office_id: str | None, limit: int) -> sa.Select[Any]:
    query = (
        sa.select(*MAILBOX_COLUMNS)
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(DELIVERY.c.system_id == system_id)
        .where(DELIVERY.c.state.in_(OPEN_STATE_VALUES), IS_SERVED)
        .order_by(DELIVERY.c.lane, DELIVERY.c.routed_at, DELIVERY.c.id)  # "express" < "normal"
        .limit(limit)
    )
    return query if office_id is None else query.where(DELIVERY.c.office_id == office_id)


def row_to_listed_delivery(row: sa.Row[Any]) -> ListedDelivery:
    """Convert a mailbox query row to a :class:`ListedDelivery`."""
    return ListedDelivery(
        delivery=row_to_delivery(row),
        digest=row.digest,
        size_bytes=row.size_bytes,
        kind=row.kind,
        sender=row.sender,
        sign=row.sign,
        subject=row.subject,
        status_code=row.said_status,
        document_id=row.document_id,
        earlier_package_id=row.earlier_package_id,
        business_type=row.business_type,
    )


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


_SELECT_UNSERVED: Final = sa.select(DELIVERY.c.id).where(
    DELIVERY.c.id.in_(sa.bindparam("ids", expanding=True)), ~IS_SERVED
)


def filter_unserved_deliveries(
    connection: sa.Connection, ids: Collection[UUID], *, now: datetime | None = None
) -> set[UUID]:
    """Return those of the deliveries whose system no longer serves the office."""
    values = {"ids": list(ids), "served_at": now or datetime.now(UTC)}
    return set(connection.scalars(_SELECT_UNSERVED, values)) if ids else set()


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
        *values, digest, size_bytes, gone = row
        delivery = _values_to_delivery(values)
        found[delivery.id] = DeliveryWithBody(
            delivery=delivery, digest=digest, size_bytes=size_bytes, purged=gone is not None
        )
    return found


def row_to_delivery_with_body(row: sa.Row[Any]) -> DeliveryWithBody:
    """Convert a query row to a delivery with the digest and size of its body."""
    return DeliveryWithBody(
        delivery=row_to_delivery(row),
        digest=row.digest,
        size_bytes=row.size_bytes,
        purged=row.gone is not None,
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


def list_system_deliveries(
    connection: sa.Connection, system_id: str, *, since: datetime | None, until: datetime | None
) -> list[sa.Row[Any]]:
    """Return the document deliveries routed to a system during a period, oldest first."""
    query = (
        sa.select(
            DELIVERY.c.id,
            PACKAGE.c.digest,
            PACKAGE.c.document_id,
            PACKAGE.c.sign,
            DELIVERY.c.address,
            DELIVERY.c.state,
        )
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(
            DELIVERY.c.system_id == system_id,
            PACKAGE.c.kind.in_(select_type_roles(connection).letters),
        )
        .order_by(DELIVERY.c.routed_at, DELIVERY.c.id)
    )
    if since is not None:
        query = query.where(DELIVERY.c.routed_at >= since)
    if until is not None:
        query = query.where(DELIVERY.c.routed_at < until)
    return list(connection.execute(query))


class SchedulerRun(NamedTuple):
    """A record of when the scheduler ran and whether delivery expiry is paused."""

    at: datetime
    resumes_at: datetime | None = None  #: after a gap in time: nothing expires before this
    is_unsure: bool = False  #: the gap is so recent that the clock itself may be wrong


class DeliveryDestination(NamedTuple):
    """The address, office and system to which a delivery is routed."""

    address: str
    office_id: str
    system_id: str


def build_due_filter(at: sa.Column[datetime], now: datetime) -> sa.ColumnElement[bool]:
    """Build an SQL condition that matches rows whose scheduled time has arrived.

    A time impossibly far in the future was written by a wrong clock, and counts as due, too.
    """
    ahead = sa.literal(now + MAX_RETRY_DELAY, at.type)
    return sa.or_(at <= sa.literal(now, at.type), at > ahead)


def build_elapsed_filter(
    column: sa.ColumnElement[datetime], before: datetime, now: datetime | None
) -> sa.ColumnElement[bool]:
    """Build an SQL condition for an event that happened before the given time.

    With ``now``, a time far in the future also matches, as in :func:`build_due_filter`.
    """
    is_old = column < before
    return is_old if now is None else sa.or_(is_old, column > now + MAX_RETRY_DELAY)


def list_held_deliveries(
    connection: sa.Connection, *, after: Delivery | None, limit: int
) -> list[Delivery]:
    """Return a page of held deliveries, oldest first."""
    query = sa.select(DELIVERY).where(DELIVERY.c.state == DeliveryState.HELD.value)
    return _list_oldest_deliveries(connection, query, after, limit)


def _list_oldest_deliveries(
    connection: sa.Connection, query: sa.Select[Any], after: Delivery | None, limit: int
) -> list[Delivery]:
    order = (DELIVERY.c.routed_at, DELIVERY.c.id)
    if after is not None:
        bounds = (
            sa.literal(after.routed_at, order[0].type),
            sa.literal(after.id, order[1].type),
        )
        query = query.where(sa.tuple_(*order) > sa.tuple_(*bounds))
    query = query.order_by(*order).limit(limit)
    return [row_to_delivery(row) for row in connection.execute(query)]


def list_parked_deliveries(
    connection: sa.Connection, reasons: Collection[str], *, after: Delivery | None, limit: int
) -> list[Delivery]:
    """Return a page of deliveries parked for the given reasons, oldest first."""
    c = DELIVERY.c
    query = sa.select(DELIVERY).where(
        c.state == DeliveryState.PARKED.value, c.held_reason.in_(list(reasons))
    )
    return _list_oldest_deliveries(connection, query, after, limit)


def list_carried_deliveries(
    connection: sa.Connection, *, since: datetime, after: Delivery | None, limit: int
) -> list[Delivery]:
    """Return a page of the deliveries that others have carried since a time, oldest first."""
    c = DELIVERY.c
    query = sa.select(DELIVERY).where(c.carried_by.is_not(None)).order_by(c.ended_at, c.id)
    query = query.where(c.ended_at >= (after.ended_at if after else since))
    if after is not None:
        query = query.where((c.ended_at > after.ended_at) | (c.id > after.id))
    return [row_to_delivery(row) for row in connection.execute(query.limit(limit))]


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


def lock_overdue_deliveries(
    connection: sa.Connection, lane: PriorityLane, *, before: datetime, limit: int
) -> list[Delivery]:
    """Lock and return a priority lane's unfinished deliveries that were routed before a cutoff."""
    query = (
        sa.select(DELIVERY)
        .where(
            DELIVERY.c.state.in_(UNFINISHED_STATE_VALUES),
            DELIVERY.c.routed_at < before,
            DELIVERY.c.lane == lane.value,
        )
        .order_by(DELIVERY.c.routed_at, DELIVERY.c.id)
        .limit(limit)
        .with_for_update(skip_locked=True)
    )
    return [row_to_delivery(row) for row in connection.execute(query)]


def list_open_destinations(connection: sa.Connection) -> Sequence[DeliveryDestination]:
    """Return the distinct destinations of all open deliveries."""
    c = DELIVERY.c
    query = sa.select(c.address, c.office_id, c.system_id).distinct()
    waiting = c.state.in_((DeliveryState.ROUTED.value, DeliveryState.FETCHED.value))
    return [DeliveryDestination(*row) for row in connection.execute(query.where(waiting))]


def list_deliveries_to(
    connection: sa.Connection, to: DeliveryDestination, *, after: Delivery | None, limit: int
) -> list[Delivery]:
    """Return a page of the open deliveries to a destination, oldest first."""
    c = DELIVERY.c
    query = sa.select(DELIVERY).where(
        c.system_id == to.system_id,
        c.address == to.address,
        c.office_id == to.office_id,
        c.state.in_((DeliveryState.ROUTED.value, DeliveryState.FETCHED.value)),
    )
    return _list_oldest_deliveries(connection, query, after, limit)


def find_last_scheduler_run(connection: sa.Connection) -> SchedulerRun | None:
    """Return the scheduler's last run.

    If none is recorded, the time of the latest package verdict is used instead.
    """
    row = connection.execute(sa.select(SCHEDULER_ROUND)).first()
    if row is not None:
        return SchedulerRun(row.at, row.resumes_at)
    at = connection.scalar(
        sa.select(PACKAGE.c.decided_at).order_by(PACKAGE.c.decided_at.desc()).limit(1)
    )
    return None if at is None else SchedulerRun(at)


def save_scheduler_run(connection: sa.Connection, run: SchedulerRun) -> None:
    """Record the current run of the scheduler."""
    values = {"at": run.at, "resumes_at": run.resumes_at}
    if not connection.execute(sa.update(SCHEDULER_ROUND).values(values)).rowcount:
        connection.execute(sa.insert(SCHEDULER_ROUND).values(id=1, **values))


def find_confirmed_copies(connection: sa.Connection, deliveries: Collection[Delivery]) -> set[UUID]:
    """Return the IDs of the deliveries whose package the receiving system already has.

    This is the case if the system has confirmed the same package for another office.
    """
    packages = {delivery.package_id for delivery in deliveries}
    if not packages:
        return set()
    c = DELIVERY.c
    systems = {delivery.system_id for delivery in deliveries}
    query = sa.select(c.id, c.package_id, c.system_id).where(c.system_id.in_(systems))
    rows = connection.execute(
        query.where(c.package_id.in_(packages), c.state == DeliveryState.CONFIRMED.value)
    )
    kept = [tuple(row) for row in rows]
    return {
        delivery.id
        for delivery in deliveries
        for key, package_id, system_id in kept
        if (package_id, system_id) == (delivery.package_id, delivery.system_id)
        and key != delivery.id
    }
