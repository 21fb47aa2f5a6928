"""``axis serve`` and ``axis relay``: run all server processes, or only the relay workers."""

from __future__ import annotations

import signal
import sys
import threading
from contextlib import ExitStack, suppress
from functools import partial
from typing import TYPE_CHECKING, Final

import click

from axis.commands.support.output import print_message, print_refusal
from axis.commands.support.processes import is_unit_process, prevent_restart, run_as_process
from axis.commands.support.session import CommandSession

if TYPE_CHECKING:
    from axis.errors import AxisError, Lang
    from axis.settings import Settings
    from axis.workers.serve.processes import AdapterProcesses

#: Number of consecutive ports to try, starting at the default port.
_MAX_PORT_ATTEMPTS: Final = 20
#: Without RabbitMQ no package is in progress, so a process that hangs while connecting is killed.
_WAITING_STOP_TIMEOUT_S: Final = 3.0


@click.command
@click.option(
    "--private-broker",
    is_flag=True,
    help="Start a private RabbitMQ server in the axis home folder, and stop it on exit.",
)
@click.pass_obj
def serve(session: CommandSession, private_broker: bool) -> None:
    """Run all axis processes until stopped.

    The processes run in a single process tree.

    \b
    Examples:
      axis serve
      AXIS_HOME=var/axis axis serve --private-broker
    """
    import multiprocessing

    from axis.operations.alerts.direct import DirectAlerter
    from axis.services.installation.resources import get_console_url, open_database
    from axis.settings import RUNNING_SETTINGS_FILE
    from axis.workers.process import restrict_file_permissions
    from axis.workers.serve.logs import configure_logging
    from axis.workers.serve.prepare import write_running_settings
    from axis.workers.serve.processes import get_on_demand_targets, get_process_targets
    from axis.workers.serve.startup import ServerWaiter, initialize_process
    from axis.workers.serve.supervise import ProcessSupervisor

    restrict_file_permissions()
    stop = _install_stop_handlers()
    # httpx would import its optional command line, which takes 4 MB.
    sys.modules.setdefault("httpx._main", None)  # type: ignore[arg-type]
    settings = _choose_addresses(session, private_broker)
    with ExitStack() as stack:
        if private_broker:
            settings = _start_private_broker(settings, stack)
        configure_logging(settings.logs, "serve")
        engine = open_database(settings.database_url)
        stack.callback(engine.dispose)
        waiter = ServerWaiter(stop, partial(_print_outage, lang=session.lang))
        if not waiter.wait_for_database(engine, DirectAlerter(settings).report):
            return
        engine.dispose()  # the forks must not inherit its connection
        if not _prepare(settings, stop):
            return
        # The processes start even without RabbitMQ, to answer health checks and send alerts.
        waiter.check_queues_once(settings)
        config = write_running_settings(settings) if private_broker else None
        if config is None:
            settings.path(RUNNING_SETTINGS_FILE).unlink(missing_ok=True)
        listening = multiprocessing.get_context("spawn").Event()
        supervisor = ProcessSupervisor(
            settings,
            get_process_targets(settings, session.adapters, listening=listening),
            before=partial(initialize_process, is_waiting=waiter.is_waiting),
            on_demand=partial(get_on_demand_targets, adapters=session.adapters, engine=engine),
            is_reporting=True,
        )
        supervisor.start(fork=True)  # no thread or connection may be open here
        stack.callback(
            lambda: supervisor.stop(_WAITING_STOP_TIMEOUT_S if waiter.is_waiting else None)
        )
        broker = waiter.repeat_queue_check(settings)
        told = False

        def tell_address() -> None:
            """Announce the axis once RabbitMQ has answered and the gateway is listening.

            Fail if a queue is unsafe or the gateway's port is already in use.
            """
            nonlocal told
            if told:
                return
            if broker.done() and broker.result() and listening.is_set():
                told = True
                print_message(
                    "the axis is running these processes: {names}",
                    names=", ".join(supervisor.process_ids()),
                )
                print_message(
                    "the console is available at {console_url}",
                    console_url=get_console_url(settings),
                )
                if config is not None:
                    print_message(
                        "to run commands against this installation, use: AXIS_CONFIG={config} "
                        "axis …",
                        config=config,
                    )
            elif "gateway" not in supervisor.process_ids():
                session.adapters.check_gateway_address(settings)

        supervisor.watch(stop, also=tell_address)
    print_message("the axis has stopped; no accepted packages were lost")


def _prepare(settings: Settings, stop: threading.Event) -> bool:
    """Prepare the installation, or return False if stopped. Nobody would see a unit's error."""
    from axis.workers.serve.prepare import prepare_installation_in_fork
    from axis.workers.serve.reporting import retry_with_alerts

    if is_unit_process():
        return retry_with_alerts(settings, prepare_installation_in_fork, stop)
    prepare_installation_in_fork(settings)
    return True


def _choose_addresses(session: CommandSession, private_broker: bool) -> Settings:
    """Return the validated settings with addresses on which the processes can listen."""
    from axis.workers.process import call_in_fork
    from axis.workers.serve.validation import validate_settings

    with prevent_restart(session):
        settings = session.load_configured_settings()
        call_in_fork(partial(validate_settings, settings, session.adapters, "serve"))
    if private_broker:
        settings = _avoid_default_port_conflict(settings, session.adapters)
    session.adapters.check_gateway_address(settings)
    return _assign_free_ports(settings, session.lang)


def _print_outage(error: AxisError, lang: Lang) -> None:
    print_refusal(error.refusal, lang)
    print_message("the axis is waiting, and will start as soon as it can connect")


def _install_stop_handlers() -> threading.Event:
    """Install SIGINT and SIGTERM handlers, and return the event that they set."""
    stop = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        signal.signal(number, lambda *_: stop.set())
    return stop


def _start_private_broker(settings: Settings, stack: ExitStack) -> Settings:
    """Start a private RabbitMQ server, and return settings that point to it.

    The server runs until the exit stack is closed.
    """
    import msgspec

    from axis.operations.embedded.rabbitmq import PrivateRabbitMQ

    print_message("starting RabbitMQ …")
    broker = stack.enter_context(PrivateRabbitMQ(settings.path("rabbitmq"), management=True))
    return msgspec.structs.replace(
        settings,
        amqp=msgspec.structs.replace(settings.amqp, url=broker.url),
        hub=msgspec.structs.replace(settings.hub, management=broker.management_url),
    )


def _avoid_default_port_conflict(settings: Settings, adapters: AdapterProcesses) -> Settings:
    """Return settings that move the gateway to a free port if its default port is in use.

    A port that the user configured is never changed, because others may rely on it. It is an error
    if that port is in use.
    """
    import msgspec

    from axis.errors import AxisError
    from axis.settings import GatewaySettings

    default_port = GatewaySettings().port
    if settings.gateway.port != default_port:
        return settings
    for port in range(default_port, default_port + _MAX_PORT_ATTEMPTS):
        gateway = msgspec.structs.replace(settings.gateway, port=port)
        candidate = msgspec.structs.replace(settings, gateway=gateway)
        with suppress(AxisError):
            adapters.check_gateway_address(candidate)
            if port != default_port:
                print_message(
                    "port {usual} is in use; using port {port} instead",
                    usual=default_port,
                    port=port,
                )
            return candidate
    return settings


def _assign_free_ports(settings: Settings, lang: Lang) -> Settings:
    """Return settings in which a gateway port of 0 is replaced by a free port.

    The metrics server also gets a free port if its port is in use, because a port conflict must not
    stop the axis.
    """
    import msgspec

    from axis.operations.embedded.ports import find_free_ports
    from axis.workers.serve.errors import MetricsAddressError
    from axis.workers.serve.metrics import check_metrics_address

    gateway, metrics = settings.gateway, settings.metrics
    if gateway.port == 0:
        gateway = msgspec.structs.replace(gateway, port=find_free_ports(1)[0])
    if metrics.port:
        try:
            check_metrics_address(metrics)
        except MetricsAddressError as error:
            print_refusal(error.refusal, lang)
            metrics = msgspec.structs.replace(metrics, port=find_free_ports(1)[0])
            check_metrics_address(metrics)  # fails again if the host was the problem
            print_message(
                "metrics are available at http://{host}:{port}/metrics",
                host=metrics.host,
                port=metrics.port,
            )
    return msgspec.structs.replace(settings, gateway=gateway, metrics=metrics)


@click.command
@click.option(
    "--workers", type=click.IntRange(min=1), help="Number of relay processes; default: 1."
)
@click.pass_obj
def relay(session: CommandSession, workers: int | None) -> None:
    """Run the relay, which validates and routes packages.

    The relay validates and records each submitted package, publishes its deliveries, acknowledges
    the queue message and sends the result to the sender.

    \b
    Examples:
      axis relay
      axis relay --workers 4
    """
    import msgspec

    from axis.workers.relay.run import run_relay_worker
    from axis.workers.serve.startup import initialize_process
    from axis.workers.serve.supervise import ProcessSupervisor

    with run_as_process(session, "relay"):
        settings = session.settings
        count = workers or settings.relay.workers
        if count == 1:
            run_relay_worker(settings)
            return
        stop = _install_stop_handlers()
        settings = msgspec.structs.replace(
            settings, relay=msgspec.structs.replace(settings.relay, workers=count)
        )
        targets = {f"relay-{number}": run_relay_worker for number in range(count)}
        supervisor = ProcessSupervisor(
            settings, targets, before=initialize_process, is_reporting=True
        )
        supervisor.start()
        try:
            supervisor.watch(stop)
        finally:
            supervisor.stop()
