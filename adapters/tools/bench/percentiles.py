"""Compute percentiles of measured durations."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence
from statistics import quantiles


def compute_percentiles_ms(seconds: Sequence[float]) -> dict[str, float]:
    """Return the median and 99th percentile of the given durations, in milliseconds.

    The result is empty for fewer than two values.
    """
    if len(seconds) < 2:
        return {}
    cuts = quantiles(seconds, n=100, method="inclusive")
    return {"p50_ms": round(cuts[49] * 1000, 2), "p99_ms": round(cuts[98] * 1000, 2)}


def time_calls_ms(ask: Callable[[int], object], times: int) -> dict[str, float]:
    """Time repeated calls of a function and return percentiles in milliseconds.

    The first call is a warm-up and is not counted.
    """
    durations = []
    for number in range(times + 1):
        started = time.perf_counter()
        ask(number)
        durations.append((time.perf_counter() - started) * 1000)
    durations = sorted(durations[1:])
    return {
        "p50_ms": round(durations[len(durations) // 2], 2),
        "p99_ms": round(durations[min(len(durations) - 1, len(durations) * 99 // 100)], 2),
        "max_ms": round(durations[-1], 2),
    }
