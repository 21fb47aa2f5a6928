"""Define and record Prometheus metrics, which each process stores in local files.

The files belong to the client library (mmap, one per process and metric type). Recording needs no
system call, and the values survive a crash. ``axis metrics`` aggregates them.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from typing import Any, Final

#: The environment variable from which the library reads the folder.
MULTIPROCESS_DIR_VARIABLE: Final = "PROMETHEUS_MULTIPROC_DIR"

_counters: dict[str, Any] = {}


def start_metrics(folder: Path, process: str) -> None:
    """Start recording metrics in files under ``folder``.

    A second call in the same process has no effect.
    """
    if _counters:
        return
    folder.mkdir(parents=True, exist_ok=True)
    os.environ[MULTIPROCESS_DIR_VARIABLE] = str(folder)  # the library reads it when it is imported
    from prometheus_client import CollectorRegistry, Counter, Histogram

    registry = CollectorRegistry()
    for metric in PROCESS_METRICS:
        arguments = (metric.name, metric.en, metric.labels)
        if metric.kind is MetricType.COUNTER:
            _counters[metric.name] = Counter(*arguments, registry=registry)
        else:
            _counters[metric.name] = Histogram(
                *arguments, registry=registry, buckets=metric.buckets
            )
    increment_counter("axis_process_starts", process=process)


def increment_counter(name: str, by: float = 1, /, **labels: str) -> None:
    """Increment a counter metric."""
    if _counters:
        _get_collector(name, labels).inc(by)


def observe_histogram(name: str, value: float, /, **labels: str) -> None:
    """Record a value in a histogram metric."""
    if _counters:
        _get_collector(name, labels).observe(value)


def _get_collector(name: str, labels: dict[str, str]) -> Any:
    found = _counters[name]
    if tuple(labels) != METRICS[name].labels:
        raise ValueError(f"{name} has the labels {METRICS[name].labels}")
    return found.labels(**labels) if labels else found


def stop_metrics() -> None:
    """Stop recording metrics.

    This is intended for tests that share a process.
    """
    _counters.clear()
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
        en="packages that the relay judged: accepted, refused, again (cannot tell yet), parked",
    ),
    MetricDefinition(
        name="axis_refusals",
        kind=MetricType.COUNTER,
        labels=("code",),
        unit="packages",
        en="packages that were refused, by the code of the refusal",
    ),
    MetricDefinition(
        name="axis_batch_seconds",
        kind=MetricType.HISTOGRAM,
        unit="seconds",
        en="from a batch's first look to its acknowledgement",
        buckets=_SHORT_BUCKETS,
    ),
    MetricDefinition(
        name="axis_steps",
        kind=MetricType.COUNTER,
        labels=("step",),
        unit="deliveries",
        en="steps that systems took with deliveries: fetch, confirm, refuse",
    ),
    MetricDefinition(
        name="axis_delivery_seconds",
        kind=MetricType.HISTOGRAM,
        labels=("lane",),
        unit="seconds",
        en="from the acceptance of a document to its confirmation by the receiver",
        buckets=_LONG_BUCKETS,
    ),
    MetricDefinition(
        name="axis_http_requests",
        kind=MetricType.COUNTER,
        labels=("door", "status"),
        unit="requests",
        en="requests that the HTTP doors answered, by door and first digit of the status",
    ),
    MetricDefinition(
        name="axis_http_seconds",
        kind=MetricType.HISTOGRAM,
        labels=("door",),
        unit="seconds",
        en="from a request's head to the beginning of its answer",
        buckets=_SHORT_BUCKETS,
    ),
    MetricDefinition(
        name="axis_pushes",
        kind=MetricType.COUNTER,
        labels=("outcome",),
        unit="notices",
        en="notices that the courier pushed: taken, failed",
    ),
    MetricDefinition(
        name="axis_entries_placed",
        kind=MetricType.COUNTER,
        unit="entries",
        en="entries of the ledger that got their place and were signed for",
    ),
    MetricDefinition(
        name="axis_alert_messages",
        kind=MetricType.COUNTER,
        labels=("channel", "outcome"),
        unit="messages",
        en="messages of alarms by mail and webhook: sent, failed",
    ),
    MetricDefinition(
        name="axis_process_starts",
        kind=MetricType.COUNTER,
        labels=("process",),
        unit="starts",
        en="starts of processes; one that rises again and again dies again and again",
    ),
)

#: Metrics that are read from the database, RabbitMQ and the disks on each Prometheus scrape.
SCRAPE_TIME_METRICS: Final = (
    MetricDefinition(
        name="axis_database_up",
        kind=MetricType.GAUGE,
        unit="1 or 0",
        en="the database answered",
    ),
    MetricDefinition(
        name="axis_broker_up", kind=MetricType.GAUGE, unit="1 or 0", en="RabbitMQ answered"
    ),
    MetricDefinition(
        name="axis_queue_messages",
        kind=MetricType.GAUGE,
        labels=("queue",),
        unit="notices",
        en="notices that stand in a queue",
    ),
    MetricDefinition(
        name="axis_queue_consumers",
        kind=MetricType.GAUGE,
        labels=("queue",),
        unit="consumers",
        en="who takes from a queue; of the intake, the relays",
    ),
    MetricDefinition(
        name="axis_deliveries_parked",
        kind=MetricType.GAUGE,
        labels=("reason",),
        unit="deliveries",
        en="deliveries that were set aside and wait for a person",
    ),
    MetricDefinition(
        name="axis_deliveries_held",
        kind=MetricType.GAUGE,
        labels=("reason",),
        unit="deliveries",
        en="deliveries of offices that take nothing now",
    ),
    MetricDefinition(
        name="axis_delivery_untold_seconds",
        kind=MetricType.GAUGE,
        labels=("lane",),
        unit="seconds",
        en="how long the oldest delivery waits for its receiver's queue to be told",
    ),
    MetricDefinition(
        name="axis_systems_failing",
        kind=MetricType.GAUGE,
        labels=("way",),
        unit="systems",
        en="systems that do not take what they are told, by queue or webhook",
    ),
    MetricDefinition(
        name="axis_offices_silent",
        kind=MetricType.GAUGE,
        unit="offices",
        en="offices whose system did not answer the last connection check (axis reach)",
    ),
    MetricDefinition(
        name="axis_ledger_unsigned_entries",
        kind=MetricType.GAUGE,
        unit="entries",
        en="entries that wait for their place or for a signature",
    ),
    MetricDefinition(
        name="axis_ledger_unsigned_seconds",
        kind=MetricType.GAUGE,
        unit="seconds",
        en="how long the oldest of them waits; 0 where none does",
    ),
    MetricDefinition(
        name="axis_alarms",
        kind=MetricType.GAUGE,
        labels=("code",),
        unit="alarms",
        en="alarms that go on (axis alert list)",
    ),
    MetricDefinition(
        name="axis_check_verdict",
        kind=MetricType.GAUGE,
        labels=("check",),
        unit="0 … 4",
        en="what axis doctor found last: 0 good, 1 remark, 2 unknown, 3 warning, 4 wrong",
    ),
    MetricDefinition(
        name="axis_check_age_seconds",
        kind=MetricType.GAUGE,
        unit="seconds",
        en="how long ago the clock ran the checks",
    ),
    MetricDefinition(
        name="axis_alert_messages_waiting",
        kind=MetricType.GAUGE,
        unit="messages",
        en="messages of alarms that were not sent yet",
    ),
    MetricDefinition(
        name="axis_disk_free_bytes",
        kind=MetricType.GAUGE,
        labels=("place",),
        unit="bytes",
        en="room on the disk of the bodies, of the ledger's tiles and of home",
    ),
    MetricDefinition(
        name="axis_database_connections",
        kind=MetricType.GAUGE,
        unit="connections",
        en="connections of PostgreSQL that are taken",
    ),
    MetricDefinition(
        name="axis_database_connections_most",
        kind=MetricType.GAUGE,
        unit="connections",
        en="connections that PostgreSQL allows",
    ),
)

METRICS: Final[Mapping[str, MetricDefinition]] = {
    metric.name: metric for metric in (*PROCESS_METRICS, *SCRAPE_TIME_METRICS)
}
