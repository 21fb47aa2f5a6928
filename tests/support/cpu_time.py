"""Measures processor time on a machine that is also used by others."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Final

#: Other work on the machine can only increase a measurement, so the lowest of some tries counts.
TRIES: Final = 4


def least_cpu_s(work: Callable[[], object], *, enough_s: float) -> float:
    """Return the lowest CPU seconds of some tries; stop at the first one below ``enough_s``."""
    least = float("inf")
    for _ in range(TRIES):
        started = time.process_time()
        work()
        least = min(least, time.process_time() - started)
        if least < enough_s:
            break
    return least
