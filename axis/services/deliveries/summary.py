"""Count the pending, held, parked, overdue and failed deliveries.

``axis doctor``, ``axis stuck --summary`` and the console all show these figures.
"""

from __future__ import annotations

from datetime import datetime

import sqlalchemy as sa

from axis.delivery.transport.deadlines import DeliveryDeadlines
from axis.services.deliveries.stuck import FAILURE_REPORT_PERIOD
from axis.settings import Settings
from axis.store.delivery_summary import DeliverySummary, count_delivery_summary
from axis.store.engine import transaction

__all__ = ["DeliverySummary", "summarize_all_deliveries"]


def summarize_all_deliveries(
    engine: sa.Engine, settings: Settings, *, now: datetime, within: frozenset[str] | None = None
) -> DeliverySummary:
    """Count the deliveries of all message types, or only those to the offices in ``within``.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    late = DeliveryDeadlines.from_settings(settings).compute_thresholds(now)
    with transaction(engine) as connection:
        return count_delivery_summary(
            connection, late, failed_after=now - FAILURE_REPORT_PERIOD, within=within
        )
