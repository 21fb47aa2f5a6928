"""Store and query deliveries, with one row for each package and addressed office."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from datetime import UTC, datetime
from operator import attrgetter
from typing import Any, Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.backoff import LONGEST_WAIT
from axis.delivery.lanes import Lane
from axis.delivery.states import OPEN, State
from axis.delivery.status_rules import REGISTERED
from axis.delivery.values import Delivery, DeliveryWithBody, ListedDelivery
from axis.store.bulk import (
    MARK_OFFERED,
    NewRows,
    among,
    change,
    insert_together,
    is_postgresql,
    rows_among,
)
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import BODY_PURGE, SCHEDULER_ROUND
from axis.store.types import roles

#: Open states as stored: OFFERED is stored as routed with ``offered_at``, which is in no index.
OPEN_VALUES = sorted({state.value for state in OPEN} - {State.OFFERED.value})
#: Unfinished states as stored; offered is stored as routed.
UNFINISHED = (
    State.HELD.value,
    State.ROUTED.value,
    State.FETCHED.value,
    State.PARKED.value,
)

#: The fields of a record, which are columns of the table.
_FIELDS: Final = tuple(Delivery.__slots__)

_INSTANTS: Final = ("routed_at", "offered_at", "fetched_at", "confirmed_at", "ended_at")

#: The columns that :func:`waiting_of` reads.
WAITING_COLUMNS = (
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

#: The query whose rows :func:`held_of` reads; built once, because building it is slow.
WITH_BODIES = (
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
_WITH_BODIES: Final = f"""
select {", ".join(f"d.{name}" for name in _FIELDS)}, p.digest, p.size_bytes, gone.package_id
from delivery d
cross join lateral (select digest, size_bytes from package where id = d.package_id limit 1) p
left join body_purge gone on gone.package_id = d.package_id
where d.id = any(%b::uuid[])
"""  # noqa: S608  constants only
#: Rows are always locked in the same order, so that processes do not deadlock.
_WITH_BODIES_LOCKED: Final = _WITH_BODIES + " order by d.id for update of d"
_LOCKED: Final = among(DELIVERY, _FIELDS, locked=True)

#: The maximum number of IDs in one statement.
_CHUNK = 5000

#: The columns of a new row, with their PostgreSQL types; the others have defaults.
_NEW = {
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
_NEW_VALUES = attrgetter(*list(_NEW)[:-2])

#: The columns that a state transition may change, with their PostgreSQL types.
_CHANGING: Final = {
    "office_id": "text",
    "system_id": "text",
    "state": "text",
    "held_reason": "text",
    "routed_at": "timestamptz",
    "offered_at": "timestamptz",
    "fetched_at": "timestamptz",
    "confirmed_at": "timestamptz",
    "ended_at": "timestamptz",
    "status_code": "text",
    "tries": "int2",
    "last_entry": "uuid",
}
_SAVE_ALL: Final = change(DELIVERY, _CHANGING)

_SAVE = (
    sa.update(DELIVERY)
    .where(DELIVERY.c.id == sa.bindparam("key"))
    .values({name: sa.bindparam(name) for name in _CHANGING})
)


def add_deliveries(connection: sa.Connection, deliveries: Sequence[Delivery]) -> None:
    """Insert new deliveries."""
    if is_postgresql(connection):
        insert_together(connection, [new_deliveries(deliveries)])
    elif deliveries:
        rows = [dict(zip(_NEW, _new_values(delivery), strict=True)) for delivery in deliveries]
        connection.execute(sa.insert(DELIVERY), rows)


def new_deliveries(deliveries: Sequence[Delivery]) -> NewRows:
    """Build the rows for a bulk insert of new deliveries on PostgreSQL."""
    return NewRows(DELIVERY.name, _NEW, [_new_values(delivery) for delivery in deliveries])


def deliveries_of(
    connection: sa.Connection, package_ids: Collection[UUID], *, only_open: bool = False
) -> list[Delivery]:
    """Return the deliveries of packages, in the order of the addressees."""
    query = sa.select(DELIVERY).where(DELIVERY.c.package_id.in_(package_ids))
    if only_open:
        query = query.where(DELIVERY.c.state.in_(OPEN_VALUES))
    query = query.order_by(DELIVERY.c.package_id, DELIVERY.c.position)
    return [record_of(row) for row in connection.execute(query)]


def mailbox(
    connection: sa.Connection, system_id: str, *, office_id: str | None = None, limit: int = 100
) -> list[ListedDelivery]:
    """Return the pending deliveries of a system, express lane first and then oldest first."""
    query = _waiting_for(system_id, office_id, limit)
    return [waiting_of(row) for row in connection.execute(query)]


def mailbox_after(
    connection: sa.Connection,
    system_id: str,
    after: Mapping[Lane, tuple[datetime, UUID]],
    *,
    office_id: str | None = None,
    limit: int = 100,
) -> list[ListedDelivery]:
    """Return the next page of a system's pending deliveries, given a cursor for each lane."""
    waiting: list[ListedDelivery] = []
    for lane in Lane:
        query = _waiting_for(system_id, office_id, limit - len(waiting)).where(
            DELIVERY.c.lane == lane.value
        )
        if lane in after:
            at, delivery_id = after[lane]
            bounds = (
                sa.literal(at, DELIVERY.c.routed_at.type),
                sa.literal(delivery_id, DELIVERY.c.id.type),
            )
            query = query.where(sa.tuple_(DELIVERY.c.routed_at, DELIVERY.c.id) > sa.tuple_(*bounds))
        waiting += [waiting_of(row) for row in connection.execute(query)]
        if len(waiting) >= limit:
            break
    return waiting


def _waiting_for(system_id: str, office_id: str | None, limit: int) -> sa.Select[Any]:
    query = (
        sa.select(*WAITING_COLUMNS)
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(DELIVERY.c.system_id == system_id)
        .where(DELIVERY.c.state.in_(OPEN_VALUES))
        .order_by(DELIVERY.c.lane, DELIVERY.c.routed_at, DELIVERY.c.id)  # "express" < "normal"
        .limit(limit)
    )
    return query if office_id is None else query.where(DELIVERY.c.office_id == office_id)


def waiting_of(row: sa.Row[Any]) -> ListedDelivery:
    """Convert a row of a mailbox query to a listed delivery."""
    return ListedDelivery(
        delivery=record_of(row),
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


def delivery_for(
    connection: sa.Connection, delivery_id: UUID, system_id: str
) -> tuple[Delivery, bytes] | None:
    """Lock and return a delivery of a system, with the digest of its body."""
    query = (
        sa.select(DELIVERY, PACKAGE.c.digest)
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(DELIVERY.c.id == delivery_id, DELIVERY.c.system_id == system_id)
        .with_for_update(of=DELIVERY)
    )
    row = connection.execute(query).first()
    return (record_of(row), row.digest) if row else None


def deliveries_with_bodies(
    connection: sa.Connection, delivery_ids: Collection[UUID]
) -> dict[UUID, DeliveryWithBody]:
    """Return deliveries with the digests of their bodies, without locking."""
    if is_postgresql(connection):
        return _held(rows_among(connection, _WITH_BODIES, delivery_ids))
    rows = connection.execute(WITH_BODIES, {"ids": list(delivery_ids)})
    return {row.id: held_of(row) for row in rows}


def lock_with_bodies(
    connection: sa.Connection, delivery_ids: Collection[UUID]
) -> dict[UUID, DeliveryWithBody]:
    """Return deliveries with the digests of their bodies, locked until the transaction ends."""
    if is_postgresql(connection):
        return _held(rows_among(connection, _WITH_BODIES_LOCKED, delivery_ids))
    return deliveries_with_bodies(connection, delivery_ids)  # SQLite allows one writer at a time


def _held(rows: Iterable[Sequence[Any]]) -> dict[UUID, DeliveryWithBody]:
    found = {}
    for row in rows:
        *values, digest, size_bytes, gone = row
        delivery = _record(values)
        found[delivery.id] = DeliveryWithBody(
            delivery=delivery, digest=digest, size_bytes=size_bytes, purged=gone is not None
        )
    return found


def held_of(row: sa.Row[Any]) -> DeliveryWithBody:
    """Convert a query row to a delivery with the digest and size of its body."""
    return DeliveryWithBody(
        delivery=record_of(row),
        digest=row.digest,
        size_bytes=row.size_bytes,
        purged=row.gone is not None,
    )


def lock_deliveries(
    connection: sa.Connection, delivery_ids: Collection[UUID]
) -> dict[UUID, Delivery]:
    """Return deliveries by id, locked until the transaction ends."""
    found: dict[UUID, Delivery] = {}
    ids = sorted(set(delivery_ids))  # always the same order, so that processes do not deadlock
    if is_postgresql(connection):
        return {row[0]: _record(row) for row in rows_among(connection, _LOCKED, ids)} if ids else {}
    for start in range(0, len(ids), _CHUNK):
        query = (
            sa.select(DELIVERY)
            .where(DELIVERY.c.id.in_(ids[start : start + _CHUNK]))
            .order_by(DELIVERY.c.id)
        )
        found |= {row.id: record_of(row) for row in connection.execute(query)}
    return found


def save_deliveries(connection: sa.Connection, deliveries: Sequence[Delivery]) -> None:
    """Update deliveries that the caller has locked."""
    if not deliveries:
        return
    if is_postgresql(connection):
        columns: list[list[Any]] = [[delivery.id for delivery in deliveries]]
        columns += [[getattr(delivery, name) for delivery in deliveries] for name in _CHANGING]
        columns[1 + list(_CHANGING).index("state")] = [
            _state_value(delivery.state) for delivery in deliveries
        ]
        connection.exec_driver_sql(_SAVE_ALL, tuple(columns))
        return
    rows = []
    for delivery in deliveries:
        row = _row(delivery)
        rows.append({"key": delivery.id} | {name: row[name] for name in _CHANGING})
    connection.execute(_SAVE, rows if len(rows) > 1 else rows[0])


def mark_offered(connection: sa.Connection, delivery_ids: Sequence[UUID], *, at: datetime) -> None:
    """Record that the notices of the given deliveries were published to RabbitMQ.

    A locked delivery is skipped, because it is being fetched or confirmed, and neither should wait
    for the other. The scheduler publishes the notice of an unmarked delivery once more.
    """
    if is_postgresql(connection):
        connection.exec_driver_sql(MARK_OFFERED, (at, list(delivery_ids)))
        return
    for start in range(0, len(delivery_ids), _CHUNK):
        ids = DELIVERY.c.id.in_(delivery_ids[start : start + _CHUNK])
        fresh = sa.and_(DELIVERY.c.state == State.ROUTED.value, DELIVERY.c.offered_at.is_(None))
        connection.execute(sa.update(DELIVERY).where(ids, fresh).values(offered_at=at))


def _new_values(delivery: Delivery) -> tuple[Any, ...]:
    return *_NEW_VALUES(delivery), delivery.lane.value, _state_value(delivery.state)


def _state_value(state: State) -> str:
    """Return the stored value of a state; OFFERED is stored as routed with ``offered_at``."""
    return State.ROUTED.value if state is State.OFFERED else state.value


def _row(delivery: Delivery) -> dict[str, Any]:
    row = {name: getattr(delivery, name) for name in Delivery.__slots__}
    row["lane"] = delivery.lane.value
    row["state"] = _state_value(delivery.state)
    return row


def record_of(row: sa.Row[Any]) -> Delivery:
    """Convert a row of the delivery table to a delivery."""
    return _record([getattr(row, name) for name in _FIELDS])


def _record(row: Sequence[Any]) -> Delivery:
    """Build a delivery from column values in the order of :data:`_FIELDS`."""
    values = dict(zip(_FIELDS, row, strict=True))
    for name in _INSTANTS:
        if values[name] is not None:
            values[name] = values[name].astimezone(UTC)  # the driver uses the session's time zone
    values["lane"] = Lane(values["lane"])
    values["state"] = State(values["state"])
    if values["state"] is State.ROUTED and values["offered_at"] is not None:
        values["state"] = State.OFFERED
    return Delivery(**values)


def given_to(
    connection: sa.Connection, system_id: str, *, since: datetime | None, until: datetime | None
) -> list[sa.Row[Any]]:
    """Return the deliveries of document packages to a system, routed in a period, oldest first."""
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
        .where(DELIVERY.c.system_id == system_id, PACKAGE.c.kind.in_(roles(connection).letters))
        .order_by(DELIVERY.c.routed_at, DELIVERY.c.id)
    )
    if since is not None:
        query = query.where(DELIVERY.c.routed_at >= since)
    if until is not None:
        query = query.where(DELIVERY.c.routed_at < until)
    return list(connection.execute(query))


class Round(NamedTuple):
    """The time of one scheduler run, and any pause in expiry after a time gap."""

    at: datetime
    resumes_at: datetime | None = None  #: after a gap in time: nothing expires before this
    is_unsure: bool = False  #: the gap is so recent that the clock itself may be wrong


class Address(NamedTuple):
    """The destination of open deliveries, as address, office and system."""

    address: str
    office_id: str
    system_id: str


def has_come(at: sa.Column[datetime], now: datetime) -> sa.ColumnElement[bool]:
    """Build an SQL condition that a scheduled time is due.

    A time impossibly far in the future was written by a wrong clock, and counts as due, too.
    """
    ahead = sa.literal(now + LONGEST_WAIT, at.type)
    return sa.or_(at <= sa.literal(now, at.type), at > ahead)


def held_deliveries(
    connection: sa.Connection, *, after: Delivery | None, limit: int
) -> list[Delivery]:
    """Lock and return a page of held deliveries, oldest first."""
    query = sa.select(DELIVERY).where(DELIVERY.c.state == State.HELD.value)
    return _oldest(connection, query, after, limit)


def _oldest(
    connection: sa.Connection, query: sa.Select[Any], after: Delivery | None, limit: int
) -> list[Delivery]:
    order = (DELIVERY.c.routed_at, DELIVERY.c.id)
    if after is not None:
        bounds = (
            sa.literal(after.routed_at, order[0].type),
            sa.literal(after.id, order[1].type),
        )
        query = query.where(sa.tuple_(*order) > sa.tuple_(*bounds))
    query = query.order_by(*order).limit(limit).with_for_update(skip_locked=True)
    return [record_of(row) for row in connection.execute(query)]


def parked_deliveries(
    connection: sa.Connection, reasons: Collection[str], *, after: Delivery | None, limit: int
) -> list[Delivery]:
    """Lock and return a page of the deliveries parked for given reasons, oldest first."""
    c = DELIVERY.c
    query = sa.select(DELIVERY).where(
        c.state == State.PARKED.value, c.held_reason.in_(list(reasons))
    )
    return _oldest(connection, query, after, limit)


def is_registered() -> sa.ColumnElement[bool]:
    """Build an SQL condition that a delivery was fetched and registered by its office."""
    status = sa.func.coalesce(DELIVERY.c.status_code, "")
    return sa.and_(DELIVERY.c.fetched_at.is_not(None), status.in_(sorted(REGISTERED)))


def overdue(
    connection: sa.Connection, lane: Lane, *, before: datetime, limit: int
) -> list[Delivery]:
    """Lock and return the unfinished deliveries of a lane routed before a given time."""
    query = (
        sa.select(DELIVERY)
        .where(
            DELIVERY.c.state.in_(UNFINISHED),
            DELIVERY.c.routed_at < before,
            DELIVERY.c.lane == lane.value,
        )
        .order_by(DELIVERY.c.routed_at, DELIVERY.c.id)
        .limit(limit)
        .with_for_update(skip_locked=True)
    )
    return [record_of(row) for row in connection.execute(query)]


def open_addresses(connection: sa.Connection) -> Sequence[Address]:
    """Return the distinct destinations of all open deliveries."""
    c = DELIVERY.c
    query = sa.select(c.address, c.office_id, c.system_id).distinct()
    waiting = c.state.in_((State.ROUTED.value, State.FETCHED.value))
    return [Address(*row) for row in connection.execute(query.where(waiting))]


def open_deliveries_to(
    connection: sa.Connection, to: Address, *, after: Delivery | None, limit: int
) -> list[Delivery]:
    """Lock and return a page of the open deliveries to a destination, oldest first."""
    c = DELIVERY.c
    query = sa.select(DELIVERY).where(
        c.system_id == to.system_id,
        c.address == to.address,
        c.office_id == to.office_id,
        c.state.in_((State.ROUTED.value, State.FETCHED.value)),
    )
    return _oldest(connection, query, after, limit)


def last_round(connection: sa.Connection) -> Round | None:
    """Return the scheduler's last run, falling back to the time of the last verdict."""
    row = connection.execute(sa.select(SCHEDULER_ROUND)).first()
    if row is not None:
        return Round(row.at, row.resumes_at)
    at = connection.scalar(
        sa.select(PACKAGE.c.decided_at).order_by(PACKAGE.c.decided_at.desc()).limit(1)
    )
    return None if at is None else Round(at)


def save_round(connection: sa.Connection, run: Round) -> None:
    """Record the current run of the scheduler."""
    values = {"at": run.at, "resumes_at": run.resumes_at}
    if not connection.execute(sa.update(SCHEDULER_ROUND).values(values)).rowcount:
        connection.execute(sa.insert(SCHEDULER_ROUND).values(id=1, **values))
