"""Serve metrics to Prometheus over HTTP (``axis metrics``), with one server per machine."""

from __future__ import annotations

import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

from prometheus_client import CollectorRegistry, start_http_server
from prometheus_client.multiprocess import MultiProcessCollector

from axis.sections import MetricSettings
from axis.settings import Settings
from axis.sockets import disable_nagle, open_listener
from axis.store.engine import open_read_only_engine
from axis.workers.serve.collector import AxisMetricsCollector
from axis.workers.serve.errors import MetricsAddressError


@contextmanager
def start_metrics_server(settings: Settings) -> Iterator[int]:
    """Serve ``/metrics`` for the duration of the block, and yield the port.

    Raises:
        MetricsAddressError: the server cannot listen on the configured address.
    """
    metrics = settings.metrics
    folder = settings.path(metrics.folder)
    folder.mkdir(parents=True, exist_ok=True)
    registry = CollectorRegistry()
    MultiProcessCollector(registry, path=str(folder))  # type: ignore[no-untyped-call]
    engine = open_read_only_engine(settings.database_url)
    if metrics.records:
        registry.register(AxisMetricsCollector(settings, engine, lambda: datetime.now(UTC)))
    try:
        server, thread = start_http_server(metrics.port, metrics.host, registry=registry)
    except OSError as error:
        raise _build_address_error(metrics, error) from error
    disable_nagle(server.socket)
    # Only after listening succeeded, because another process may be serving these files.
    remove_stale_metric_files(folder)
    try:
        yield int(server.server_port)
    finally:
        server.shutdown()
        server.server_close()
        thread.join()
        engine.dispose()


def check_metrics_address(settings: MetricSettings) -> None:
    """Check that the metrics server can listen on its address.

    Raises:
        MetricsAddressError: the address is unusable, for example because the port is in use.
    """
    try:
        open_listener(settings.host, settings.port).close()
    except OSError as error:
        raise _build_address_error(settings, error) from error


def run_metrics_server(settings: Settings, *, told: Callable[[int], None] | None = None) -> None:
    """Serve metrics until SIGTERM or SIGINT.

    ``told`` is called with the port once the server listens.
    """
    stop = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stop.set())
    with start_metrics_server(settings) as port:
        if told is not None:
            told(port)
        stop.wait()


def _build_address_error(settings: MetricSettings, error: OSError) -> MetricsAddressError:
    reason = error.strerror or str(error)
    return MetricsAddressError(host=settings.host, port=settings.port, reason=reason)


def remove_stale_metric_files(folder: Path) -> None:
    """Delete the metric files of processes that have exited.

    This runs when the server starts. Prometheus treats the lower values as a counter reset, as
    after a restart.
    """
    for path in folder.glob("*_*.db"):
        number = path.stem.rpartition("_")[2]
        if number.isdigit() and not _is_process_alive(int(number)):
            path.unlink(missing_ok=True)


def _is_process_alive(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return False
    except PermissionError:
        return True
    return True
