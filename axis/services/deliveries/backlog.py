"""Count the deliveries that are unfinished at this moment."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

import sqlalchemy as sa

from axis.store.delivery_search import DeliveryFilter, count_by_office
from axis.store.engine import transaction


@dataclass(frozen=True, slots=True, kw_only=True)
class LiveBacklog:
    """The deliveries that are in transit, held or parked."""

    deliveries: int
    urgent: int
    offices: Sequence[tuple[str, int]]  #: id and count of each recipient, the largest first


def count_live_backlog(engine: sa.Engine, chosen: DeliveryFilter) -> LiveBacklog:
    """Count the unfinished deliveries that match a filter.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        counts = count_by_office(connection, chosen)
    offices = [(count.key or "", count.deliveries) for count in counts]
    return LiveBacklog(
        deliveries=sum(count.deliveries for count in counts),
        urgent=sum(count.urgent for count in counts),
        offices=sorted(offices, key=lambda office: (-office[1], office[0])),
    )
