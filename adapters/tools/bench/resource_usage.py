"""Sample the CPU time, memory and disk writes of the processes in a benchmark.

A thread takes a sample twice a second. A process is counted with all its child processes. Values
between two samples are interpolated.
"""

from __future__ import annotations

import os
import threading
import time
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from itertools import pairwise
from pathlib import Path
from statistics import median
from types import TracebackType
from typing import Any, Final, Self

SAMPLE_INTERVAL_S: Final = 0.5
MAX_SERIES_POINTS: Final = 600  #: maximum length of a curve
_TICKS_PER_SECOND: Final = os.sysconf("SC_CLK_TCK")
_PAGE_BYTES: Final = os.sysconf("SC_PAGE_SIZE")


@dataclass(frozen=True, slots=True, kw_only=True)
class _ResourceSample:
    """One sample of the CPU, memory and disk counters."""

    at: float  #: monotonic clock, in seconds
    busy_s: float  #: sum over all cores since the machine was started
    idle_s: float
    written_kib: int
    cpu_s: dict[str, float]
    mib: dict[str, float]


@dataclass(slots=True)
class ResourceMonitor:
    """A context manager that samples the resource usage of the given processes.

    :meth:`add` adds more processes.
    """

    pids: dict[str, int] = field(default_factory=dict)
    alone: frozenset[int] = frozenset(
        {os.getpid()}
    )  #: process ids that are counted without their child processes
    _looks: list[_ResourceSample] = field(default_factory=list)
    _end: threading.Event = field(default_factory=threading.Event)
    _thread: threading.Thread | None = None

    def __enter__(self) -> Self:
        self.take_sample()
        self._thread = threading.Thread(target=self._run_sampler, name="watches", daemon=True)
        self._thread.start()
        return self

    def __exit__(
        self,
        _kind: type[BaseException] | None,
        _error: BaseException | None,
        _trace: TracebackType | None,
    ) -> None:
        self._end.set()
        if self._thread is not None:
            self._thread.join()

    def add(self, pids: Mapping[str, int]) -> None:
        """Start monitoring additional processes."""
        self.pids = {**self.pids, **pids}

    def take_sample(self) -> None:
        """Take a sample of the resource counters now."""
        busy, idle = _read_machine_cpu_seconds()
        children = _map_child_processes()
        cpu, mib = {}, {}
        for name, pid in self.pids.items():
            members = [pid] if pid in self.alone else list(_walk_process_tree(pid, children))
            cpu[name] = sum(
                _read_cpu_seconds(member, with_ended=pid not in self.alone) for member in members
            )
            if not cpu[name] and self._looks:  # a process that has ended keeps its last value
                cpu[name] = self._looks[-1].cpu_s.get(name, 0.0)
            mib[name] = sum(_read_private_mib(member) for member in members)
        self._looks.append(
            _ResourceSample(
                at=time.perf_counter(),
                busy_s=busy,
                idle_s=idle,
                written_kib=_read_written_kib(),
                cpu_s=cpu,
                mib=mib,
            )
        )

    def summarise_usage(
        self, *, units: int, since: float | None = None, until: float | None = None
    ) -> dict[str, Any]:
        """Summarise the resource usage between two points in time.

        The CPU time of all processes that are not monitored is reported as ``others``.

        Args:
            units: number of packages or deliveries by which processor time is divided.
            since: a monotonic clock value, or None for the first sample.
            until: a monotonic clock value, or None for now.
        """
        if until is None:
            self.take_sample()
        first = self._interpolate_sample(since) if since is not None else self._looks[0]
        last = self._interpolate_sample(until) if until is not None else self._looks[-1]
        busy, idle = last.busy_s - first.busy_s, last.idle_s - first.idle_s
        used = {
            name: max(0.0, seconds - first.cpu_s.get(name, 0.0))
            for name, seconds in last.cpu_s.items()
        }
        used["others"] = max(0.0, busy - sum(used.values()))
        names = list(self.pids)
        return {
            "busy_share": round(busy / (busy + idle), 3) if busy + idle else 0.0,
            "cpu_ms": {name: round(s * 1000 / max(units, 1), 3) for name, s in used.items()},
            "peak_mib": {
                name: round(max(sample.mib.get(name, 0.0) for sample in self._looks), 1)
                for name in names
            },
            "written_mib": round((last.written_kib - first.written_kib) / 1024, 1),
        }

    def compute_growth_mib(self) -> dict[str, float]:
        """Return each process's memory growth in MiB, to help detect leaks.

        It is the median of the last quarter of the run minus that of the second quarter. The first
        quarter is left out because caches fill then.
        """
        quarter = len(self._looks) // 4
        if not quarter:
            return {}
        early, late = self._looks[quarter : 2 * quarter], self._looks[-quarter:]

        def middle(looks: list[_ResourceSample], name: str) -> float:
            return median(sample.mib.get(name, 0.0) for sample in looks)

        return {name: round(middle(late, name) - middle(early, name), 1) for name in self.pids}

    def build_series(self) -> list[dict[str, Any]]:
        """Return each process's CPU and memory use as time series for line charts."""
        samples = self._looks[:: max(1, -(-len(self._looks) // MAX_SERIES_POINTS))]
        if len(samples) < 2:
            return []
        began = samples[0].at
        pairs = list(pairwise(samples))
        cores = {
            name: [
                round((b.cpu_s.get(name, 0) - a.cpu_s.get(name, 0)) / (b.at - a.at), 3)
                for a, b in pairs
            ]
            for name in self.pids
        }
        cores["all"] = [round((b.busy_s - a.busy_s) / (b.at - a.at), 3) for a, b in pairs]
        at = [round(sample.at - began, 2) for sample in samples]
        memory = {
            name: [round(sample.mib.get(name, 0.0), 1) for sample in samples] for name in self.pids
        }
        return [
            {"name": "cores in use", "unit": "cores", "at": at[1:], "lines": cores},
            {"name": "memory", "unit": "MiB", "at": at, "lines": memory},
        ]

    def _run_sampler(self) -> None:
        while not self._end.wait(SAMPLE_INTERVAL_S):
            self.take_sample()

    def _interpolate_sample(self, timestamp: float) -> _ResourceSample:
        """Return the counters at a given time, interpolated between two samples."""
        place = bisect_left([sample.at for sample in self._looks], timestamp)
        if place == 0:
            return self._looks[0]
        if place == len(self._looks):
            return self._looks[-1]
        a, b = self._looks[place - 1], self._looks[place]
        share = (timestamp - a.at) / (b.at - a.at)

        def between(start: float, end: float) -> float:
            return start + (end - start) * share

        return _ResourceSample(
            at=timestamp,
            busy_s=between(a.busy_s, b.busy_s),
            idle_s=between(a.idle_s, b.idle_s),
            written_kib=round(between(a.written_kib, b.written_kib)),
            cpu_s={
                name: between(a.cpu_s.get(name, 0.0), seconds) for name, seconds in b.cpu_s.items()
            },
            mib=b.mib,
        )


def get_cpu_seconds(pid: int) -> float:
    """Return the CPU seconds used by a process, or 0 if the process has exited."""
    return _read_cpu_seconds(pid, with_ended=False)


def find_server_pids(folders: Mapping[str, Path]) -> dict[str, int]:
    """Return the process id of each named server.

    A server is recognised by its folder, which appears in its command line.
    """
    pids: dict[str, int] = {}
    for place in Path("/proc").glob("[0-9]*"):
        try:
            words = (place / "cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace")
        except OSError:
            continue
        for name, folder in folders.items():
            if str(folder) in words and int(place.name) != os.getpid():
                pids[name] = min(int(place.name), pids.get(name, int(place.name)))
    return pids


def _read_cpu_seconds(pid: int, *, with_ended: bool) -> float:
    try:
        words = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return 0.0
    return sum(map(int, words[11 : 15 if with_ended else 13])) / _TICKS_PER_SECOND


def _read_private_mib(pid: int) -> float:
    """Return the resident memory of a process in MiB, excluding file mappings.

    The result is 0 if the process has ended.
    """
    try:
        words = Path(f"/proc/{pid}/statm").read_text().split()
    except OSError:
        return 0.0
    return (int(words[1]) - int(words[2])) * _PAGE_BYTES / 2**20


def _map_child_processes() -> dict[int, list[int]]:
    children: dict[int, list[int]] = defaultdict(list)
    for place in Path("/proc").glob("[0-9]*"):
        try:
            words = (place / "stat").read_text().rpartition(")")[2].split()
        except OSError:
            continue
        children[int(words[1])].append(int(place.name))
    return children


def _walk_process_tree(pid: int, children: Mapping[int, list[int]]) -> Iterator[int]:
    yield pid
    for child in children.get(pid, ()):
        yield from _walk_process_tree(child, children)


def _read_machine_cpu_seconds() -> tuple[float, float]:
    """Return the busy and idle CPU seconds, summed over all cores."""
    user, nice, system, idle, wait, *rest = map(
        int, Path("/proc/stat").read_text().split("\n", 1)[0].split()[1:]
    )
    return (user + nice + system + sum(rest[:2])) / _TICKS_PER_SECOND, (
        idle + wait
    ) / _TICKS_PER_SECOND


def _read_written_kib() -> int:
    """Return how much the machine has written to disk, in KiB."""
    for line in Path("/proc/vmstat").read_text().splitlines():
        name, _, value = line.partition(" ")
        if name == "pgpgout":
            return int(value)
    return 0
