"""Measure the CPU time of a batch by processing stage, across threads."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field


@dataclass(slots=True)
class StageTimer:
    """A timer that accumulates the CPU time spent in each processing stage.

    Times are in seconds and exclude time spent waiting.
    """

    cpu_s: dict[str, float] = field(default_factory=dict)
    _lock: threading.Lock = field(default_factory=threading.Lock)
    _nested: threading.local = field(default_factory=threading.local)

    @contextmanager
    def stage(self, name: str) -> Iterator[None]:
        """Measure the CPU time of a ``with`` block and add it to the named stage.

        The time of a nested stage is not counted in the outer one.
        """
        began, outer = time.thread_time(), getattr(self._nested, "cpu_s", 0.0)
        self._nested.cpu_s = 0.0
        try:
            yield
        finally:
            used = time.thread_time() - began
            self.add({name: used - self._nested.cpu_s})
            self._nested.cpu_s = outer + used

    def add(self, cpu_s: Mapping[str, float]) -> None:
        """Add externally measured CPU times to the stage totals."""
        with self._lock:
            for name, used in cpu_s.items():
                self.cpu_s[name] = self.cpu_s.get(name, 0.0) + used
