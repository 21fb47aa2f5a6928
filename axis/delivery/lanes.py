"""Two lanes, so that urgent documents never wait behind others (QCVN 102, OtherInfo/Priority)."""

from __future__ import annotations

from enum import StrEnum


class Lane(StrEnum):
    """The lane of a delivery to a system."""

    EXPRESS = "express"  #: Priority 1 khẩn … 4 hỏa tốc hẹn giờ
    NORMAL = "normal"  #: Priority 0 thường


def lane_of(priority: int) -> Lane:
    """Return the lane for a Priority (0…4)."""
    return Lane.EXPRESS if priority >= 1 else Lane.NORMAL
