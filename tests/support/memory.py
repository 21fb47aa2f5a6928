"""Measures the memory of some work, independently of the tests that ran before it."""

from __future__ import annotations

import gc
import tracemalloc
from collections.abc import Callable


def measure_peak_bytes(work: Callable[[], object]) -> int:
    """Run ``work`` twice, and return the lower peak of the memory that Python allocated.

    Either run may include a cost of the whole process, such as an import, or the 8 MB with which
    the interpreter occasionally rebuilds its table of interned strings.
    """
    return min(_trace(work), _trace(work))


def _trace(work: Callable[[], object]) -> int:
    # This finalizes earlier garbage, restarts the collector's schedule, and empties the free lists,
    # whose objects would be reused without being counted.
    gc.collect()
    tracemalloc.start()
    try:
        work()
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
