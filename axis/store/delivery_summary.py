"""Count pending deliveries by state and deadline, and recent failures."""

from __future__ import annotations

from dataclasses import dataclass
from datetime import datetime

import sqlalchemy as sa

from axis.delivery.transport.deadlines import LateThresholds
from axis.delivery.transport.states import DeliveryState
from axis.store.delivery_filter import (
    DeliveryFilter,
    FailureScope,
    build_delivery_conditions,
    build_open_failure_conditions,
)
from axis.store.selection import build_overdue_filter
from axis.store.tables.delivery import DELIVERY


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliverySummary:
    """The numbers of deliveries that have not reached their recipients."""

    pending: int  #: neither confirmed nor ended; the sum of the next three figures
    in_transit: int
    held: int
    parked: int
    overdue: int  #: the pending deliveries that are past their deadline
    failed: int  #: recently refused or expired, and neither resent nor withdrawn


def count_delivery_summary(
    connection: sa.Connection,
    late: LateThresholds,
    *,
    failed_after: datetime,
    within: frozenset[str] | None,
) -> DeliverySummary:
    """Count the deliveries, or only those to the offices in ``within``."""
    chosen = DeliveryFilter(within=within, failures=FailureScope(ended_after=failed_after))
    (failures,) = build_open_failure_conditions(connection, chosen)
    failed = connection.scalar(sa.select(sa.func.count()).select_from(DELIVERY).where(*failures))
    query = sa.select(
        sa.func.count(),
        sa.func.count().filter(DELIVERY.c.state == DeliveryState.HELD.value),
        sa.func.count().filter(DELIVERY.c.state == DeliveryState.PARKED.value),
        sa.func.count().filter(build_overdue_filter(late)),
    ).where(*build_delivery_conditions(chosen))
    pending, held, parked, overdue = connection.execute(query).one()
    return DeliverySummary(
        pending=pending,
        in_transit=pending - held - parked,
        held=held,
        parked=parked,
        overdue=overdue,
        failed=failed or 0,
    )
