"""Collect metrics from the database, RabbitMQ and the disks for Prometheus."""

from __future__ import annotations

import threading
import time
from collections import Counter
from collections.abc import Callable, Iterator
from datetime import datetime
from pathlib import Path

import sqlalchemy as sa
from prometheus_client.core import GaugeMetricFamily
from prometheus_client.registry import Collector

from axis.delivery.states import State
from axis.errors import AxisError
from axis.metrics import SHOWN
from axis.operations.doctor.broker import Broker, look
from axis.operations.doctor.disks import free_space
from axis.operations.doctor.values import ORDER, Verdict
from axis.services.systems.reachability import silent_systems
from axis.settings import Settings
from axis.store.alarms import alarms, check_results, waiting_messages
from axis.store.checks import failing, oldest_untold, parked, server_of, unsigned
from axis.store.engine import transaction
from axis.store.systems import queued_systems

#: One sample: name of the metric, values of its labels, value.
Figure = tuple[str, tuple[str, ...], float]


class Figures(Collector):
    """A Prometheus collector that caches its samples for ``records_s`` seconds."""

    def __init__(self, settings: Settings, engine: sa.Engine, now: Callable[[], datetime]) -> None:
        self._settings = settings
        self._engine = engine
        self._now = now
        self._lock = threading.Lock()
        self._read_at = float("-inf")
        self._figures: list[Figure] = []

    def collect(self) -> Iterator[GaugeMetricFamily]:
        """Return all metrics with their samples."""
        with self._lock:
            if time.monotonic() - self._read_at >= self._settings.metrics.records_s:
                self._figures = [*self._of_records(), *self._of_broker(), *self._of_disks()]
                self._read_at = time.monotonic()
            samples = list(self._figures)
        for metric in SHOWN:
            family = GaugeMetricFamily(metric.name, metric.en, labels=metric.labels)
            for name, labels, value in samples:
                if name == metric.name:
                    family.add_metric(list(labels), value)
            yield family

    def describe(self) -> list[GaugeMetricFamily]:
        """Return the metric descriptions without querying any samples."""
        return [GaugeMetricFamily(metric.name, metric.en, labels=metric.labels) for metric in SHOWN]

    def _of_records(self) -> list[Figure]:
        found: list[Figure] = []
        now = self._now()
        try:
            with transaction(self._engine) as connection:
                for name, state in (("parked", State.PARKED), ("held", State.HELD)):
                    found += [
                        (f"axis_deliveries_{name}", (group.reason,), group.deliveries)
                        for group in parked(connection, state)
                    ]
                systems = sorted(queued_systems(connection))
                for lane, oldest in oldest_untold(connection, systems).items():
                    waited = (now - oldest).total_seconds()
                    found.append(("axis_delivery_untold_seconds", (lane.value,), waited))
                ways = Counter(system.way for system in failing(connection))
                found += [("axis_systems_failing", (way,), ways[way]) for way in sorted(ways)]
                silent = silent_systems(connection, self._settings.clock, now=now)
                offices = sum(system.offices for system in silent)
                found.append(("axis_offices_silent", (), offices))
                behind = unsigned(connection)
                late = (now - behind.oldest).total_seconds() if behind.oldest else 0.0
                found.append(("axis_ledger_unsigned_entries", (), behind.entries))
                found.append(("axis_ledger_unsigned_seconds", (), late))
                codes = Counter(alarm.code for alarm in alarms(connection))
                found += [("axis_alarms", (code,), codes[code]) for code in sorted(codes)]
                results = check_results(connection)
                for result in results:
                    index = ORDER.index(Verdict(result.verdict))
                    found.append(("axis_check_verdict", (result.name,), index))
                if results:
                    age = (now - max(result.at for result in results)).total_seconds()
                    found.append(("axis_check_age_seconds", (), age))
                waiting = waiting_messages(connection)
                found.append(("axis_alert_messages_waiting", (), waiting))
                server = server_of(connection)
                if server is not None:
                    found.append(("axis_database_connections", (), server.connections))
                    found.append(("axis_database_connections_most", (), server.most))
        except AxisError:
            return [("axis_database_up", (), 0)]
        return [("axis_database_up", (), 1), *found]

    def _of_broker(self) -> list[Figure]:
        try:
            broker: Broker = look(self._settings, self._engine, self._now)
        except AxisError:
            return [("axis_broker_up", (), 0)]
        found: list[Figure] = [("axis_broker_up", (), 1 if broker.takes else 0)]
        for queue, seen in broker.queues.items():
            found.append(("axis_queue_messages", (queue,), seen.messages))
            found.append(("axis_queue_consumers", (queue,), seen.consumers))
        return found

    def _of_disks(self) -> list[Figure]:
        settings = self._settings
        places = {
            "bodies": settings.path(settings.bodies.path),
            "ledger": settings.path(settings.notary.tiles),
            "home": Path(settings.home).absolute(),
        }
        return [
            ("axis_disk_free_bytes", (name,), free_space(path).free_bytes)
            for name, path in places.items()
        ]
