"""Find the deliveries on which the scheduler acts, and record its rounds."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from datetime import datetime, timedelta
from typing import Any, Final, NamedTuple

import sqlalchemy as sa

from axis.delivery.model.values import Delivery
from axis.delivery.transport.backoff import MAX_RETRY_DELAY
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.store.deliveries import UNFINISHED_STATE_VALUES, row_to_delivery
from axis.store.tables.attachments import PACKAGE_ATTACHMENT
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import SCHEDULER_ROUND, SYSTEM_HEALTH
from axis.store.tables.peers import PEER_HELD_ITEM, PEER_REFUSAL, PEER_RELAY
from axis.store.tables.webhooks import WEBHOOK_HEALTH, WEBHOOK_PUSH

#: An event that is further in the future was recorded by a wrong clock.
MAX_CLOCK_LEAD: Final = timedelta(minutes=10)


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
    return is_old if now is None else sa.or_(is_old, column > now + MAX_CLOCK_LEAD)


def advance_future_retries(connection: sa.Connection, now: datetime) -> None:
    """Make all retries and leases due, because a clock that was ahead may have scheduled them."""
    for column in (
        *(SYSTEM_HEALTH.c.next_try_at, WEBHOOK_HEALTH.c.next_try_at, WEBHOOK_PUSH.c.due_at),
        *(PEER_RELAY.c.ask_at, PEER_REFUSAL.c.again_at, PEER_HELD_ITEM.c.again_at),
        PACKAGE_ATTACHMENT.c.check_due_at,
    ):
        connection.execute(sa.update(column.table).where(column > now).values({column: now}))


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
