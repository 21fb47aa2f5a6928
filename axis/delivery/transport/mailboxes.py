"""Define which deliveries a system sees, and in which order.

The store applies the same rule in SQL, and the tests compare the two.
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import datetime

from axis.delivery.model.values import Delivery
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import OPEN_STATES
from axis.directory.snapshot import Directory


def list_mailbox(
    deliveries: Iterable[Delivery], system_id: str, directory: Directory, now: datetime
) -> list[Delivery]:
    """Return a system's open deliveries, the urgent ones first, and then the oldest first.

    A system that no longer serves an office may only finish what it has fetched.
    """

    def is_visible(delivery: Delivery) -> bool:
        system = directory.get_office_system(delivery.office_id, now)
        return delivery.fetched_at is not None or (
            system is not None and system.system_id == system_id
        )

    own = (d for d in deliveries if d.system_id == system_id and d.state in OPEN_STATES)
    return sorted(
        filter(is_visible, own),
        key=lambda d: (d.lane is not PriorityLane.EXPRESS, d.routed_at, d.id),
    )
