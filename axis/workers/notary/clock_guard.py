"""Detect clock jumps, so that they affect neither signed times nor the yearly log rollover."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime, timedelta
from typing import Final

from axis.errors import AxisError

CLOCK_JUMP_TOLERANCE: Final = timedelta(seconds=60)


class ClockGuard:
    """A guard that detects jumps in the system clock.

    It compares the clock with a monotonic timer and with the time of the last signature.
    """

    def __init__(self, now: Callable[[], datetime], elapsed: Callable[[], float]) -> None:
        """Record the current clock and timer readings as the baseline.

        Args:
            now: the clock, aware UTC.
            elapsed: a monotonic timer, in seconds.
        """
        self._now = now
        self._elapsed = elapsed
        self._began_at = now()
        self._began = elapsed()

    def check(self, *, signed_at: datetime | None) -> datetime:
        """Check that the clock has not jumped, and return the current time.

        Raises:
            AxisError: ``notary.clock-jumped``: clock and timer have diverged by more than a minute.
            AxisError: ``notary.clock-backwards``: the clock is more than a minute before the last
                signature.
        """
        now = self._now()
        expected = self._began_at + timedelta(seconds=self._elapsed() - self._began)
        if abs(now - expected) > CLOCK_JUMP_TOLERANCE:
            raise AxisError(
                "notary.clock-jumped", expected=expected.isoformat(), got=now.isoformat()
            )
        if signed_at is not None and now < signed_at - CLOCK_JUMP_TOLERANCE:
            raise AxisError(
                "notary.clock-backwards", expected=signed_at.isoformat(), got=now.isoformat()
            )
        return now
