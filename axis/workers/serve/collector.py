"""Collect metrics from the database, RabbitMQ and the disks for Prometheus."""

from __future__ import annotations

import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from datetime import datetime
from pathlib import Path
from typing import Final

import sqlalchemy as sa
from prometheus_client.core import GaugeMetricFamily
from prometheus_client.registry import Collector

from axis.background import BackgroundCall
from axis.delivery.transport.states import DeliveryState
from axis.errors import AxisError
from axis.metrics import SCRAPE_TIME_METRICS
from axis.operations.doctor.broker import BrokerState, read_broker_state
from axis.operations.doctor.disks import get_free_space
from axis.operations.doctor.values import STATUS_ORDER, CheckStatus
from axis.services.systems.reachability import list_silent_systems
from axis.settings import Settings
from axis.store.alarms import count_pending_alerts, list_check_results, select_alarms
from axis.store.checks import (
    count_parked_by_reason,
    find_oldest_unnotified,
    list_failing_systems,
    select_notary_backlog,
    select_server_info,
)
from axis.store.engine import transaction
from axis.store.packages import count_signxml_outcomes
from axis.store.systems import list_queued_systems

#: One sample: name of the metric, values of its labels, value.
MetricSample = tuple[str, tuple[str, ...], float]

#: Prometheus gives up a scrape after 10 s by default.
READ_TIMEOUT_S: Final = 8.0
_DATABASE_DOWN: Final[MetricSample] = ("axis_database_up", (), 0)
_BROKER_DOWN: Final[MetricSample] = ("axis_broker_up", (), 0)


class AxisMetricsCollector(Collector):
    """A Prometheus collector for the server's metrics.

    Samples are cached for ``[metrics] records_s`` seconds. If a server does not answer in time,
    a scrape reports it as down and omits the samples that have not been read yet.
    """

    def __init__(self, settings: Settings, engine: sa.Engine, now: Callable[[], datetime]) -> None:
        self._settings = settings
        self._engine = engine
        self._now = now
        self._reading: BackgroundCall[list[MetricSample]] = BackgroundCall("metrics")
        self._read_at = float("-inf")
        self._samples = [_DATABASE_DOWN]
        self._turn = threading.Lock()
        self._answer: list[MetricSample] = []

    def collect(self) -> Iterator[GaugeMetricFamily]:
        """Return all metrics with their samples."""
        # Each scrape has a thread and a socket, so only one waits. The others get the last answer.
        if self._turn.acquire(blocking=False):
            try:
                self._answer = self._reading.run(self._read_samples, timeout_s=READ_TIMEOUT_S)
            except TimeoutError:
                self._answer = self._samples
            finally:
                self._turn.release()
        samples = self._answer
        for metric in SCRAPE_TIME_METRICS:
            family = GaugeMetricFamily(metric.name, metric.en, labels=metric.labels)
            for name, labels, value in samples:
                if name == metric.name:
                    family.add_metric(list(labels), value)
            yield family

    def describe(self) -> list[GaugeMetricFamily]:
        """Return the metric descriptions without querying any samples."""
        return [
            GaugeMetricFamily(metric.name, metric.en, labels=metric.labels)
            for metric in SCRAPE_TIME_METRICS
        ]

    def _read_samples(self) -> list[MetricSample]:
        """Refresh old samples. While a step runs, ``_samples`` is the answer if that step hangs."""
        if time.monotonic() - self._read_at >= self._settings.metrics.records_s:
            self._samples = [_DATABASE_DOWN]
            database = self._read_database_metrics()
            self._samples = [*database, _BROKER_DOWN]
            # Waiting for the database again would make RabbitMQ seem to be down.
            engine = None if _DATABASE_DOWN in database else self._engine
            self._samples = [*database, *self._read_broker_metrics(engine)]
            self._samples = [*self._samples, *self._read_disk_metrics()]
            self._read_at = time.monotonic()
        return self._samples

    def _read_database_metrics(self) -> list[MetricSample]:
        found: list[MetricSample] = []
        now = self._now()
        try:
            with transaction(self._engine) as connection:
                for name, state in (("parked", DeliveryState.PARKED), ("held", DeliveryState.HELD)):
                    found += [
                        (f"axis_deliveries_{name}", (group.reason,), group.deliveries)
                        for group in count_parked_by_reason(connection, state)
                    ]
                systems = sorted(list_queued_systems(connection))
                for lane, oldest in find_oldest_unnotified(connection, systems).items():
                    waited = (now - oldest).total_seconds()
                    found.append(("axis_delivery_untold_seconds", (lane.value,), waited))
                ways = Counter(system.way for system in list_failing_systems(connection))
                found += [("axis_systems_failing", (way,), ways[way]) for way in sorted(ways)]
                silent = list_silent_systems(connection, self._settings.clock, now=now)
                offices = sum(system.offices for system in silent)
                found.append(("axis_offices_silent", (), offices))
                behind = select_notary_backlog(connection)
                late = (now - behind.oldest).total_seconds() if behind.oldest else 0.0
                found.append(("axis_ledger_unsigned_entries", (), behind.entries))
                found.append(("axis_ledger_unsigned_seconds", (), late))
                for outcome, count in count_signxml_outcomes(connection, now).items():
                    found.append(("axis_signxml_packages", (outcome,), count))
                found.append(("axis_signxml_backlog_seconds", (), 0))  # for existing alert rules
                codes = Counter(alarm.code for alarm in select_alarms(connection))
                found += [("axis_alarms", (code,), codes[code]) for code in sorted(codes)]
                results = list_check_results(connection)
                for result in results:
                    index = STATUS_ORDER.index(CheckStatus(result.verdict))
                    found.append(("axis_check_verdict", (result.name,), index))
                if results:
                    age = (now - max(result.at for result in results)).total_seconds()
                    found.append(("axis_check_age_seconds", (), age))
                waiting = count_pending_alerts(connection)
                found.append(("axis_alert_messages_waiting", (), waiting))
                server = select_server_info(connection)
                if server is not None:
                    found.append(("axis_database_connections", (), server.connections))
                    found.append(("axis_database_connections_most", (), server.most))
        except AxisError:
            return [_DATABASE_DOWN]
        return [("axis_database_up", (), 1), *found]

    def _read_broker_metrics(self, engine: sa.Engine | None) -> list[MetricSample]:
        try:
            broker: BrokerState = read_broker_state(self._settings, engine, self._now)
        except AxisError:
            return [_BROKER_DOWN]
        found: list[MetricSample] = [("axis_broker_up", (), 1 if broker.takes else 0)]
        for queue, seen in broker.queues.items():
            found.append(("axis_queue_messages", (queue,), seen.messages))
            found.append(("axis_queue_consumers", (queue,), seen.consumers))
        return found

    def _read_disk_metrics(self) -> list[MetricSample]:
        settings = self._settings
        places = {
            "bodies": settings.path(settings.bodies.path),
            "ledger": settings.path(settings.notary.tiles),
            "home": Path(settings.home).absolute(),
        }
        return [
            ("axis_disk_free_bytes", (name,), get_free_space(path).free_bytes)
            for name, path in places.items()
        ]
