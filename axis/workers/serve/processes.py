"""Map the names of the axis's processes to their entry points."""

from __future__ import annotations

import signal
import threading
from collections.abc import Callable
from functools import partial
from multiprocessing.synchronize import Event
from typing import Protocol

from sqlalchemy import Engine

from axis.errors import AxisError
from axis.settings import Settings


class AdapterProcesses(Protocol):
    """An interface to the entry points of the protocol adapters.

    It exists because the ``axis`` package must not import the adapters.
    """

    def serve_gateway(self, settings: Settings, listening: Event | None = None) -> None:
        """Run the HTTP APIs."""

    def check_gateway_address(self, settings: Settings) -> None:
        """Check that the HTTP APIs can listen on their configured address.

        The error code on failure is ``gateway.address``.
        """

    def check_gateway_settings(self, settings: Settings) -> None:
        """Raise an ``AxisError`` if a rate limit or a TLS file cannot be used."""

    def serve_hub(self, settings: Settings) -> None:
        """Run the AMQP API."""

    def serve_peers(self, settings: Settings) -> None:
        """Run the process that exchanges packages with peer servers."""

    def serve_portal(self, settings: Settings) -> None:
        """Run the process that forwards calls to the National Public Service Portal."""


def serve_notary(settings: Settings) -> None:
    """Run the notary in this process until SIGTERM or SIGINT."""
    from axis.store.engine import open_engine
    from axis.workers.notary.process import run_notary

    stop = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stop.set())
    run_notary(open_engine(settings.database_url), settings, stop)


def serve_webhook_sender(settings: Settings) -> None:
    """Run the webhook sender in this process until SIGTERM or SIGINT."""
    from axis.workers.webhooks.process import run_webhook_sender

    run_webhook_sender(settings)


def serve_metrics(settings: Settings) -> None:
    """Serve metrics to Prometheus in this process until SIGTERM or SIGINT."""
    from axis.workers.serve.metrics import run_metrics_server

    run_metrics_server(settings)


def get_process_targets(
    settings: Settings, adapters: AdapterProcesses, *, listening: Event | None = None
) -> dict[str, Callable[[Settings], None]]:
    """Return the entry points of the server processes, keyed by process name.

    The gateway sets ``listening`` when it is ready.
    """
    from axis.workers.relay.run import run_relay_worker
    from axis.workers.scheduler.process import run_scheduler

    targets: dict[str, Callable[[Settings], None]] = {
        "notary": serve_notary,
        "clock": run_scheduler,
        "gateway": partial(adapters.serve_gateway, listening=listening),
        "hub": adapters.serve_hub,
    }
    if settings.metrics.port:
        targets["metrics"] = serve_metrics
    if settings.portal.forward_url:
        targets["portal"] = adapters.serve_portal
    targets |= get_on_demand_targets(settings, adapters)
    for number in range(settings.relay.workers):
        targets[f"relay-{number}"] = run_relay_worker
    return targets


def get_on_demand_targets(
    settings: Settings, adapters: AdapterProcesses, engine: Engine | None = None
) -> dict[str, Callable[[Settings], None]]:
    """Return the entry points of the optional processes that are currently needed.

    The result is empty if the database cannot be reached. A frequent caller should pass an
    ``engine``, which keeps its connection open.
    """
    from axis.store.engine import open_engine, transaction
    from axis.store.peers import select_peers
    from axis.store.webhooks import list_webhooks

    database = engine or open_engine(settings.database_url)
    targets: dict[str, Callable[[Settings], None]] = {}
    try:
        with transaction(database) as connection:
            if select_peers(connection):
                targets["peers"] = adapters.serve_peers
            if list_webhooks(connection):
                targets["courier"] = serve_webhook_sender
    except AxisError:
        return {}  # tried again at the next call
    finally:
        if engine is None:
            database.dispose()
    return targets
