"""Assign deliveries to the express or the normal priority lane.

Urgent documents therefore never wait behind others (QCVN 102, OtherInfo/Priority).
"""

from __future__ import annotations

from enum import StrEnum


class PriorityLane(StrEnum):
    """The priority class of a delivery: express or normal."""

    EXPRESS = "express"  #: Priority 1 khẩn … 4 hỏa tốc hẹn giờ
    NORMAL = "normal"  #: Priority 0 thường


def get_priority_lane(priority: int) -> PriorityLane:
    """Return the delivery lane for an edXML Priority value (0 to 4)."""
    return PriorityLane.EXPRESS if priority >= 1 else PriorityLane.NORMAL
