"""Define and record Prometheus metrics, which each process stores in local files.

The files belong to the client library (mmap, one per process and metric type). Recording needs no
system call, and the values survive a crash. ``axis metrics`` aggregates them.
"""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from typing import Any, Final

#: The environment variable from which the library reads the folder.
MULTIPROCESS_DIR_VARIABLE: Final = "PROMETHEUS_MULTIPROC_DIR"
_MAX_SERIES_BYTES: Final = 1 << 15

_counters: dict[str, Any] = {}
_series: dict[tuple[str, ...], Any] = {}
_creation_lock: Final = threading.Lock()


def start_metrics(folder: Path, process: str) -> None:
    """Start recording metrics in files under ``folder``.

    A second call in the same process has no effect.
    """
    if _counters:
        return
    os.environ[MULTIPROCESS_DIR_VARIABLE] = str(folder)
    from prometheus_client import values

    # The library chooses between files and memory when it is imported, which may have been earlier.
    values.ValueClass = values.get_value_class()  # type: ignore[no-untyped-call]
    _counters.update(dict.fromkeys(metric.name for metric in PROCESS_METRICS))
    for metric in PROCESS_METRICS:
        if not metric.labels:
            _get_collector(metric.name, {})
    increment_counter("axis_process_starts", process=process)


def increment_counter(name: str, by: float = 1, /, **labels: str) -> None:
    """Increment a counter metric."""
    if _counters and (series := _get_collector(name, labels)):
        series.inc(by)


def observe_histogram(name: str, value: float, /, **labels: str) -> None:
    """Record a value in a histogram metric."""
    if _counters and (series := _get_collector(name, labels)):
        series.observe(value)


def _get_collector(name: str, labels: dict[str, str]) -> Any:
    """Return a time series, or None while the disk has no space for it."""
    metric, key = METRICS[name], (name, *labels.values())
    if tuple(labels) != metric.labels:
        raise ValueError(f"metric {name} requires the labels {metric.labels}")
    if key not in _series:
        from prometheus_client import Counter, Histogram

        with _creation_lock, suppress(OSError):
            _reserve_space(metric.kind)
            arguments = (name, metric.en, metric.labels)
            found = _counters[name] = _counters[name] or (
                Counter(*arguments, registry=None)
                if metric.kind is MetricType.COUNTER
                else Histogram(*arguments, registry=None, buckets=metric.buckets)
            )
            _series[key] = found.labels(**labels) if labels else found
    return _series.get(key)


def _reserve_space(kind: MetricType) -> None:
    """Allocate the blocks for another series. A write to a hole on a full disk causes SIGBUS."""
    path = Path(os.environ[MULTIPROCESS_DIR_VARIABLE], f"{kind}_{os.getpid()}.db")
    path.parent.mkdir(parents=True, exist_ok=True)
    with os.fdopen(os.open(path, os.O_RDWR | os.O_CREAT, 0o666), "r+b") as file:
        used = int.from_bytes(os.pread(file.fileno(), 4, 0), sys.byteorder)
        try:
            if sys.platform == "linux":
                os.posix_fallocate(file.fileno(), 0, used + _MAX_SERIES_BYTES)
        except OSError:
            if not used:
                path.unlink()  # the library cannot read an empty file
            raise


def stop_metrics() -> None:
    """Stop recording metrics.

    This is intended for tests that share a process.
    """
    _counters.clear()
    _series.clear()
    os.environ.pop(MULTIPROCESS_DIR_VARIABLE, None)


class MetricType(StrEnum):
    """The Prometheus type of a metric."""

    COUNTER = "counter"
    HISTOGRAM = "histogram"
    GAUGE = "gauge"


@dataclass(frozen=True, slots=True, kw_only=True)
class MetricDefinition:
    """The definition of a Prometheus metric."""

    name: str  #: without the suffix ``_total`` of counters
    kind: MetricType
    labels: tuple[str, ...] = ()
    unit: str
    en: str
    buckets: tuple[float, ...] = ()

    @property
    def query_name(self) -> str:
        """The metric name to use in queries.

        The series of a histogram add the suffixes ``_bucket``, ``_sum`` and ``_count``.
        """
        return f"{self.name}_total" if self.kind is MetricType.COUNTER else self.name


_SHORT_BUCKETS: Final = (0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30)
_LONG_BUCKETS: Final = (0.1, 0.5, 1, 5, 15, 60, 300, 900, 3600, 4 * 3600, 24 * 3600, 7 * 24 * 3600)

#: Metrics that processes record as they work, summed over the processes of a machine.
PROCESS_METRICS: Final = (
    MetricDefinition(
        name="axis_packages",
        kind=MetricType.COUNTER,
        labels=("verdict",),
        unit="packages",
        en="packages validated by the relay, by result: accepted, refused, again (to be "
        "retried) or parked",
    ),
    MetricDefinition(
        name="axis_refusals",
        kind=MetricType.COUNTER,
        labels=("code",),
        unit="packages",
        en="refused packages, by error code",
    ),
    MetricDefinition(
        name="axis_batch_seconds",
        kind=MetricType.HISTOGRAM,
        unit="seconds",
        en="time from the start of processing a batch until the batch is acknowledged",
        buckets=_SHORT_BUCKETS,
    ),
    MetricDefinition(
        name="axis_steps",
        kind=MetricType.COUNTER,
        labels=("step",),
        unit="deliveries",
        en="delivery actions performed by recipient systems: fetch, confirm or refuse",
    ),
    MetricDefinition(
        name="axis_delivery_seconds",
        kind=MetricType.HISTOGRAM,
        labels=("lane",),
        unit="seconds",
        en="time from acceptance of a document until the recipient confirms receipt",
        buckets=_LONG_BUCKETS,
    ),
    MetricDefinition(
        name="axis_portal_catalogue_calls",
        kind=MetricType.COUNTER,
        labels=("service",),
        unit="requests",
        en="calls of one-stop systems to the Portal's catalogues, including those from the cache",
    ),
    MetricDefinition(
        name="axis_http_turned_away",
        kind=MetricType.COUNTER,
        labels=("kind",),
        unit="requests",
        en="HTTP requests that an overloaded gateway has asked to retry later, by kind of request",
    ),
    MetricDefinition(
        name="axis_http_requests",
        kind=MetricType.COUNTER,
        labels=("door", "status"),
        unit="requests",
        en="HTTP requests handled by the gateway, by API (label door) and status class",
    ),
    MetricDefinition(
        name="axis_http_seconds",
        kind=MetricType.HISTOGRAM,
        labels=("door",),
        unit="seconds",
        en="time from receiving the request headers until the response starts",
        buckets=_SHORT_BUCKETS,
    ),
    MetricDefinition(
        name="axis_pushes",
        kind=MetricType.COUNTER,
        labels=("outcome",),
        unit="notices",
        en="webhook notifications, by outcome: taken (accepted by the endpoint) or failed",
    ),
    MetricDefinition(
        name="axis_entries_placed",
        kind=MetricType.COUNTER,
        unit="entries",
        en="ledger entries that have been sequenced and signed",
    ),
    MetricDefinition(
        name="axis_alert_messages",
        kind=MetricType.COUNTER,
        labels=("channel", "outcome"),
        unit="messages",
        en="alert notifications by email and webhook, by outcome: sent or failed",
    ),
    MetricDefinition(
        name="axis_process_starts",
        kind=MetricType.COUNTER,
        labels=("process",),
        unit="starts",
        en="process starts; a steadily rising count indicates a crash loop",
    ),
)

#: Metrics that are read from the database, RabbitMQ and the disks on each Prometheus scrape.
SCRAPE_TIME_METRICS: Final = (
    MetricDefinition(
        name="axis_database_up",
        kind=MetricType.GAUGE,
        unit="1 or 0",
        en="whether the database is reachable",
    ),
    MetricDefinition(
        name="axis_broker_up",
        kind=MetricType.GAUGE,
        unit="1 or 0",
        en="whether RabbitMQ is reachable",
    ),
    MetricDefinition(
        name="axis_queue_messages",
        kind=MetricType.GAUGE,
        labels=("queue",),
        unit="notices",
        en="notifications waiting in each queue",
    ),
    MetricDefinition(
        name="axis_queue_consumers",
        kind=MetricType.GAUGE,
        labels=("queue",),
        unit="consumers",
        en="consumers of each queue; for the intake queue, this is the number of relays",
    ),
    MetricDefinition(
        name="axis_deliveries_parked",
        kind=MetricType.GAUGE,
        labels=("reason",),
        unit="deliveries",
        en="parked deliveries that need manual action",
    ),
    MetricDefinition(
        name="axis_deliveries_held",
        kind=MetricType.GAUGE,
        labels=("reason",),
        unit="deliveries",
        en="deliveries held because the recipient office cannot currently receive documents",
    ),
    MetricDefinition(
        name="axis_delivery_untold_seconds",
        kind=MetricType.GAUGE,
        labels=("lane",),
        unit="seconds",
        en="age of the oldest delivery whose recipient has not been notified yet",
    ),
    MetricDefinition(
        name="axis_systems_failing",
        kind=MetricType.GAUGE,
        labels=("way",),
        unit="systems",
        en="systems whose queue or webhook is not accepting notifications",
    ),
    MetricDefinition(
        name="axis_offices_silent",
        kind=MetricType.GAUGE,
        unit="offices",
        en="offices whose system did not respond to the last connection check (axis reach)",
    ),
    MetricDefinition(
        name="axis_ledger_unsigned_entries",
        kind=MetricType.GAUGE,
        unit="entries",
        en="ledger entries waiting to be sequenced or signed",
    ),
    MetricDefinition(
        name="axis_ledger_unsigned_seconds",
        kind=MetricType.GAUGE,
        unit="seconds",
        en="age of the oldest unsigned ledger entry, or 0 if there is none",
    ),
    MetricDefinition(
        name="axis_signxml_packages",
        kind=MetricType.GAUGE,
        labels=("outcome",),
        unit="packages",
        en="packages accepted in the last 24 hours, by the outcome of signxml's verification",
    ),
    MetricDefinition(
        name="axis_signxml_backlog_seconds",
        kind=MetricType.GAUGE,
        unit="seconds",
        en="always 0, because signxml verifies a package before it is accepted",
    ),
    MetricDefinition(
        name="axis_alarms",
        kind=MetricType.GAUGE,
        labels=("code",),
        unit="alarms",
        en="active alerts (axis alert list)",
    ),
    MetricDefinition(
        name="axis_check_verdict",
        kind=MetricType.GAUGE,
        labels=("check",),
        unit="0 … 4",
        en="latest result of each axis doctor check: 0 good, 1 remark, 2 unknown, 3 warning, "
        "4 wrong",
    ),
    MetricDefinition(
        name="axis_check_age_seconds",
        kind=MetricType.GAUGE,
        unit="seconds",
        en="time since the scheduler last ran the health checks",
    ),
    MetricDefinition(
        name="axis_alert_messages_waiting",
        kind=MetricType.GAUGE,
        unit="messages",
        en="alert notifications waiting to be sent",
    ),
    MetricDefinition(
        name="axis_disk_free_bytes",
        kind=MetricType.GAUGE,
        labels=("place",),
        unit="bytes",
        en="free disk space for package content, ledger tiles and the home folder",
    ),
    MetricDefinition(
        name="axis_database_connections",
        kind=MetricType.GAUGE,
        unit="connections",
        en="PostgreSQL connections in use",
    ),
    MetricDefinition(
        name="axis_database_connections_most",
        kind=MetricType.GAUGE,
        unit="connections",
        en="maximum number of PostgreSQL connections",
    ),
)

METRICS: Final[Mapping[str, MetricDefinition]] = {
    metric.name: metric for metric in (*PROCESS_METRICS, *SCRAPE_TIME_METRICS)
}
