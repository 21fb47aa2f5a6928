"""Bounds the processor time of some work, relative to a reference task on the same machine."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable
from functools import cache
from typing import Final

from lxml import etree

#: Other work on the machine disturbs single measurements, so the lowest ratio counts.
TRIES: Final = 4
#: The reference task takes about 10 ms on a slow machine, where this ratio means one second.
QUICK: Final = 100

_REFERENCE_XML: Final = b"<list>" + b"<item code='1'>text</item>" * 5_000 + b"</list>"


def assert_bounded_cost(work: Callable[[], object], *, max_ratio: int = QUICK) -> None:
    """Assert that ``work`` takes less CPU time than ``max_ratio`` runs of the reference task."""
    if "coverage" in sys.modules and sys.modules["coverage"].Coverage.current():
        work()  # measuring the coverage slows down the work, but not the reference task
        return
    ratios = []
    for _ in range(TRIES):
        work_s = _measure_cpu_s(work)
        if work_s < _get_first_reference_s():
            return  # This is so far below any limit that a paired measurement would add nothing.
        ratios.append(work_s / _measure_cpu_s(_run_reference_task))
        if ratios[-1] < max_ratio:
            return
    raise AssertionError(f"the work costs {min(ratios):.0f} reference tasks; limit: {max_ratio}")


@cache
def _get_first_reference_s() -> float:
    return _measure_cpu_s(_run_reference_task)


def _run_reference_task() -> None:
    for item in etree.fromstring(_REFERENCE_XML):
        item.get("code")


def _measure_cpu_s(work: Callable[[], object]) -> float:
    started = time.process_time()
    work()
    return time.process_time() - started
