"""Count the deliveries that match an operator's filter, in total or by group."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import Any

import sqlalchemy as sa

from axis.delivery.transport.deadlines import LateThresholds
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.store.deliveries import UNFINISHED_STATE_VALUES, build_registered_filter
from axis.store.delivery_filter import (
    DeliveryFilter,
    build_cause_expression,
    build_delivery_conditions,
    build_open_failure_conditions,
    build_urgent_filter,
)
from axis.store.directory import build_valid_at_filter
from axis.store.selection import (
    STUCK_STATE_VALUES,
    build_state_filter,
)
from axis.store.systems import build_unconnected_filter
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.directory import SYSTEM_OFFICE

#: Distinguishes a cause from a system id, which cannot contain a colon.
_CAUSE_KEY_PREFIX = "cause:"


def count_unfetched_deliveries(connection: sa.Connection, late: LateThresholds) -> dict[str, int]:
    """Count by system the overdue deliveries that only their receiving system delays."""
    states = DeliveryState.ROUTED, DeliveryState.OFFERED, DeliveryState.FETCHED
    chosen = DeliveryFilter(states=states, overdue=late)
    query = sa.select(DELIVERY.c.system_id, sa.func.count()).group_by(DELIVERY.c.system_id)
    conditions = build_delivery_conditions(chosen)
    conditions += [build_state_filter(UNFINISHED_STATE_VALUES), ~build_registered_filter()]
    return {key: count for key, count in connection.execute(query.where(*conditions)) if key}


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryCount:
    """The totals for one group of deliveries that match a filter."""

    key: str | None  #: the group's value; None for deliveries without a value
    deliveries: int
    documents: int  #: the number of distinct packages
    urgent: int  #: deliveries of urgent documents
    oldest: datetime | None  #: when the oldest was routed
    new: int = 0  #: deliveries that began to match in the last 24 hours
    cause: str | None = None  #: set only for the deliveries without a system, if counted by system


def count_matching_deliveries(connection: sa.Connection, chosen: DeliveryFilter) -> DeliveryCount:
    """Count the deliveries that match a filter."""
    return _count_grouped(connection, chosen, None)[0]


def count_by_cause(connection: sa.Connection, chosen: DeliveryFilter) -> list[DeliveryCount]:
    """Count the deliveries that match a filter, grouped by the reason for their delay."""
    return _count_grouped(connection, chosen, build_cause_expression())


def count_by_office(connection: sa.Connection, chosen: DeliveryFilter) -> list[DeliveryCount]:
    """Count the deliveries that match a filter, grouped by receiving office."""
    return _count_grouped(connection, chosen, DELIVERY.c.office_id)


def count_by_system(connection: sa.Connection, chosen: DeliveryFilter) -> list[DeliveryCount]:
    """Count the matching deliveries by system, including systems not yet connected.

    Deliveries without a system have no key, and are counted separately for each cause.
    """
    acting = (
        sa.select(sa.func.min(SYSTEM_OFFICE.c.system_id))
        .where(SYSTEM_OFFICE.c.office_id == DELIVERY.c.office_id)
        .where(build_valid_at_filter(SYSTEM_OFFICE, datetime.now(UTC)))
        .scalar_subquery()
    )
    awaited = sa.case((build_unconnected_filter(), acting), else_=None)
    cause = sa.literal(_CAUSE_KEY_PREFIX) + build_cause_expression()
    key = sa.func.coalesce(DELIVERY.c.system_id, awaited, cause)
    return [
        replace(count, key=None, cause=count.key.removeprefix(_CAUSE_KEY_PREFIX))
        if count.key and count.key.startswith(_CAUSE_KEY_PREFIX)
        else count
        for count in _count_grouped(connection, chosen, key)
    ]


def count_by_group(
    connection: sa.Connection, chosen: DeliveryFilter, groups: Mapping[str, str]
) -> list[DeliveryCount]:
    """Count the deliveries that match a filter, grouped by office group.

    Args:
        connection: the database connection.
        chosen: the filter.
        groups: office id → group, for every office that receives one of the deliveries.
    """
    text = json.dumps(dict(groups))
    if connection.dialect.name == "postgresql":
        from sqlalchemy.dialects import postgresql  # slow to load, and not needed on SQLite

        listed = sa.func.jsonb_each_text(sa.cast(sa.literal(text), postgresql.JSONB))
    else:
        listed = sa.func.json_each(text)
    pair = listed.table_valued(sa.column("key", sa.Text), sa.column("value", sa.Text)).c
    # Materialised, so that SQLite makes an index instead of reading the text for each delivery.
    pairs = sa.select(pair.key, pair.value).cte("pairs").prefix_with("materialized")
    return _count_grouped(connection, chosen, pairs.c.value, pairs)


def _count_grouped(
    connection: sa.Connection,
    chosen: DeliveryFilter,
    key: sa.ColumnElement[Any] | None,
    pairs: sa.CTE | None = None,
) -> list[DeliveryCount]:
    deliveries = sa.select(
        (sa.null() if key is None else key).label("key"),
        DELIVERY.c.package_id,
        DELIVERY.c.lane,
        DELIVERY.c.routed_at,
    ).select_from(DELIVERY)
    if chosen.document is not None:
        deliveries = deliveries.join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
    if pairs is not None:
        deliveries = deliveries.outerjoin(pairs, pairs.c.key == DELIVERY.c.office_id)
    is_new = _build_recent_filter(chosen).label("is_new")
    has_just_failed = (DELIVERY.c.ended_at > datetime.now(UTC) - timedelta(days=1)).label("is_new")
    parts = [deliveries.add_columns(is_new).where(*build_delivery_conditions(chosen))]
    parts += [
        deliveries.add_columns(has_just_failed).where(*conditions)
        for conditions in build_open_failure_conditions(connection, chosen)
    ]
    c = sa.union_all(*parts).subquery("chosen").c
    query = sa.select(
        sa.func.count().label("deliveries"),
        sa.func.count(c.package_id.distinct()).label("documents"),
        sa.func.count(sa.case((build_urgent_filter(c), 1))).label("urgent"),
        sa.func.min(c.routed_at, type_=DELIVERY.c.routed_at.type).label("oldest"),
        sa.func.count(sa.case((c.is_new, 1))).label("new"),
    )
    query = (
        query.add_columns(sa.null().label("key"))
        if key is None
        else query.add_columns(c.key).group_by(c.key)
    )
    if connection.dialect.name == "postgresql":  # distinct documents are sorted in memory
        connection.execute(sa.text("set local work_mem = '32MB'"))
    return [
        DeliveryCount(
            key=row.key,
            deliveries=row.deliveries,
            documents=row.documents,
            urgent=row.urgent,
            oldest=row.oldest,
            new=row.new,
        )
        for row in connection.execute(query)
    ]


def _build_recent_filter(chosen: DeliveryFilter) -> sa.ColumnElement[bool]:
    """Build an SQL condition for deliveries that began to match a filter in the last 24 hours.

    A late delivery matches from the time it became late, and any other delivery from the time it
    was routed.
    """
    day = timedelta(days=1)
    since = sa.literal(datetime.now(UTC) - day, DELIVERY.c.routed_at.type)
    if chosen.in_need is None:
        return DELIVERY.c.routed_at > since
    late = chosen.in_need
    return DELIVERY.c.routed_at > sa.case(
        (DELIVERY.c.state.in_(STUCK_STATE_VALUES), since),
        (
            DELIVERY.c.lane == PriorityLane.EXPRESS.value,
            sa.literal(late.express - day, DELIVERY.c.routed_at.type),
        ),
        else_=sa.literal(late.normal_day_before, DELIVERY.c.routed_at.type),
    )


def count_unfinished_deliveries(
    connection: sa.Connection, within: frozenset[str] | None = None
) -> tuple[int, datetime | None]:
    """Return the number of unfinished deliveries, and when the oldest was routed."""
    oldest = sa.func.min(DELIVERY.c.routed_at, type_=DELIVERY.c.routed_at.type)
    conditions = build_delivery_conditions(DeliveryFilter(within=within))
    count, since = connection.execute(sa.select(sa.func.count(), oldest).where(*conditions)).one()
    return int(count), since
