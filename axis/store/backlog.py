"""Count the unfinished deliveries of each system, using only their partial index."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from datetime import datetime
from typing import NamedTuple

import sqlalchemy as sa

from axis.delivery.lanes import PriorityLane
from axis.delivery.states import DeliveryState
from axis.store.deliveries import UNFINISHED_STATE_VALUES
from axis.store.tables.delivery import DELIVERY
from axis.store.visibility import build_membership_filter


class SystemBacklog(NamedTuple):
    """The unfinished deliveries of a system."""

    deliveries: int = 0
    urgent: int = 0
    oldest: datetime | None = None  #: when the oldest delivery that is not fetched was routed


def count_backlog_by_system(
    connection: sa.Connection, office_ids: Collection[str] | None = None
) -> Mapping[str, SystemBacklog]:
    """Count each system's unfinished deliveries, optionally only those to the given offices."""
    c = DELIVERY.c
    # The states are literals, because a partial index cannot match parameters.
    states = [sa.literal_column(f"'{state}'", sa.String) for state in UNFINISHED_STATE_VALUES]
    not_fetched = sa.case((c.state != DeliveryState.FETCHED.value, c.routed_at))
    query = (
        sa.select(
            c.system_id,
            sa.func.count(),
            sa.func.count(sa.case((c.lane == PriorityLane.EXPRESS.value, 1))),
            sa.func.min(not_fetched, type_=c.routed_at.type),
        )
        .where(c.state.in_(states), c.system_id.is_not(None))
        .group_by(c.system_id)
    )
    if office_ids is not None:
        query = query.where(build_membership_filter(c.office_id, office_ids))
    return {system_id: SystemBacklog(*counts) for system_id, *counts in connection.execute(query)}
