"""Count the unfinished deliveries of systems and offices, using their partial index."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from typing import NamedTuple

import sqlalchemy as sa

from axis.delivery.transport.states import DeliveryState
from axis.store.delivery_filter import (
    DeliveryFilter,
    build_delivery_conditions,
    build_urgent_filter,
)
from axis.store.tables.delivery import DELIVERY


class SystemBacklog(NamedTuple):
    """The unfinished deliveries of a system."""

    deliveries: int = 0
    urgent: int = 0
    oldest: datetime | None = None  #: when the oldest delivery that is not fetched was routed


def count_backlog_by_system(
    connection: sa.Connection, within: frozenset[str] | None = None
) -> Mapping[str, SystemBacklog]:
    """Count each system's unfinished deliveries, optionally only those to the given offices."""
    c = DELIVERY.c
    not_fetched = sa.case((c.state != DeliveryState.FETCHED.value, c.routed_at))
    query = (
        sa.select(
            c.system_id,
            sa.func.count(),
            sa.func.count(sa.case((build_urgent_filter(), 1))),
            sa.func.min(not_fetched, type_=c.routed_at.type),
        )
        .where(*build_delivery_conditions(DeliveryFilter(within=within)), c.system_id.is_not(None))
        .group_by(c.system_id)
    )
    return {row.system_id: SystemBacklog(*row[1:]) for row in connection.execute(query)}


def select_largest_backlogs(
    connection: sa.Connection, within: frozenset[str] | None, *, limit: int | None
) -> list[tuple[str, int]]:
    """Return the offices with the most unfinished deliveries, and their counts."""
    office_id, count = DELIVERY.c.office_id, sa.func.count()
    query = (
        sa.select(office_id, count)
        .where(*build_delivery_conditions(DeliveryFilter(within=within)))
        .group_by(office_id)
        .order_by(count.desc(), office_id)
        .limit(limit)
    )
    return [(key, number) for key, number in connection.execute(query)]
