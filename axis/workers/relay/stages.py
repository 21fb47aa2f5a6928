"""Measure the CPU time of a batch by processing stage, across threads."""

from __future__ import annotations

import threading
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field


@dataclass(slots=True)
class StageTimer:
    """The CPU seconds spent in each processing stage, excluding time spent waiting."""

    cpu_s: dict[str, float] = field(default_factory=dict)
    _lock: threading.Lock = field(default_factory=threading.Lock)

    @contextmanager
    def stage(self, name: str) -> Iterator[None]:
        """Add the CPU time that the current thread spends in a block to a stage.

        Stages must not be nested.
        """
        began = time.thread_time()
        try:
            yield
        finally:
            self.add({name: time.thread_time() - began})

    def add(self, cpu_s: Mapping[str, float]) -> None:
        """Add CPU times by stage that were measured elsewhere."""
        with self._lock:
            for name, used in cpu_s.items():
                self.cpu_s[name] = self.cpu_s.get(name, 0.0) + used
