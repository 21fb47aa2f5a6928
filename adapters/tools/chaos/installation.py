"""Set up the servers, offices and processes of a private installation for a soak test."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit, urlunsplit

import sqlalchemy as sa

from adapters import processes as adapter_processes
from adapters.tools.chaos.endpoint import SimulatedWebhookEndpoint
from adapters.tools.chaos.reform import COMMUNES, ReorganisationSimulator
from adapters.tools.country import (
    ConnectedSystem,
    issue_certificates,
    issue_tokens,
    populate_directory,
    read_signer,
)
from adapters.tools.proxy import FaultInjectingProxy
from adapters.tools.servers.postgresql import PrivatePostgreSQL
from axis.directory.values import ReceiveMethod
from axis.operations.embedded.ports import find_free_ports
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.sections import MetricSettings
from axis.services.systems.webhooks.endpoints import set_webhook
from axis.settings import (
    AmqpSettings,
    DatabaseSettings,
    GatewaySettings,
    RelaySettings,
    SchedulerSettings,
    Settings,
    WebhookSenderSettings,
)
from axis.store.engine import open_engine
from axis.trust.pki import KeyKind
from axis.trust.sign import Signer
from axis.workers.serve.prepare import prepare_installation
from axis.workers.serve.processes import get_process_targets
from axis.workers.serve.supervise import ProcessSupervisor

SENDER_CODE: Final = "H57.01"
SENDER_SYSTEM: Final = "soak-sender"
#: Retries come within seconds, and outlast any injected fault.
FAST_SCHEDULER: Final = SchedulerSettings(
    interval_s=1,
    untold_after_s=4,
    unanswered_after_s=20,
    retry_first_s=1,
    retry_most_s=5,
    tries=1000,
)
_RECEIVE_METHODS: Final = (
    ReceiveMethod.POLL,
    ReceiveMethod.AMQP,
    ReceiveMethod.WEBHOOK,
    ReceiveMethod.AMQP,
)
#: Receiving systems → (office, how it receives).
RECEIVING_SYSTEMS: Final = {
    f"soak-{number}": (f"G{number + 30:02d}.01", _RECEIVE_METHODS[number % len(_RECEIVE_METHODS)])
    for number in range(6)
}


#: Commune → the system that serves it at the start.
SYSTEM_BY_COMMUNE: Final = {
    code: f"soak-{number % len(RECEIVING_SYSTEMS)}" for number, code in enumerate(COMMUNES)
}


@dataclass(slots=True, kw_only=True)
class ChaosInstallation:
    """The addresses and credentials that the simulated offices use in a fault test."""

    settings: Settings  #: with the addresses by which the offices reach the servers
    signer: Signer
    engine: sa.Engine
    gateways: tuple[str, ...]  #: URLs of the gateways
    tokens: Mapping[str, str]  #: system → its token for the HTTP API
    reform: ReorganisationSimulator
    endpoint: SimulatedWebhookEndpoint  #: webhook endpoint of the simulated systems
    #: system → URL of its RabbitMQ account; a system without one reads the axis's own queues
    hub_urls: Mapping[str, str] = field(default_factory=dict)


@dataclass(slots=True, kw_only=True)
class SoakInstallation(ChaosInstallation):
    """A single-machine installation for the soak test.

    It connects to RabbitMQ and PostgreSQL through fault-injecting proxies.
    """

    rabbitmq: PrivateRabbitMQ
    postgresql: PrivatePostgreSQL
    amqp: FaultInjectingProxy
    database: FaultInjectingProxy
    supervisor: ProcessSupervisor


@contextmanager
def run_soak_installation(home: Path) -> Iterator[SoakInstallation]:
    """Create a soak test installation and run it for the duration of the block.

    Raises:
        NoRabbitMQError, NoPostgreSQLError: the server is not installed.
    """
    with (
        PrivateRabbitMQ(home / "rabbitmq") as rabbitmq,
        PrivatePostgreSQL(home / "postgresql") as postgresql,
        FaultInjectingProxy(lambda: _get_port(rabbitmq.url)) as amqp,
        FaultInjectingProxy(lambda: _get_port(postgresql.url)) as database,
    ):
        listening, pushed = find_free_ports(2)
        endpoint = SimulatedWebhookEndpoint(home / "endpoint", pushed)
        settings = Settings(
            home=str(home),
            database=DatabaseSettings(
                url=_route_through_proxy(database, postgresql.create_database("soak"))
            ),
            amqp=AmqpSettings(url=_route_through_proxy(amqp, rabbitmq.url), publish_timeout_s=5),
            relay=RelaySettings(workers=2, batch=50),
            gateway=GatewaySettings(port=listening, rate="1000000/minute"),
            metrics=MetricSettings(port=0),
            courier=WebhookSenderSettings(
                allow=("127.0.0.0/8",),
                ca=str(endpoint.certificate),
                lease_s=5,
                retry_first_s=1,
                retry_most_s=5,
            ),
            clock=FAST_SCHEDULER,
        )
        prepare_installation(settings)
        engine = open_engine(settings.database_url, pool_size=10)
        signer, tokens = prepare_offices(engine, settings, endpoint)
        # Without the hub: it would consume the queues that the simulated systems read themselves.
        targets = {
            name: run
            for name, run in get_process_targets(settings, adapter_processes).items()
            if name != "hub"
        }
        supervisor = ProcessSupervisor(settings, targets)
        supervisor.start()
        try:
            yield SoakInstallation(
                settings=settings,
                rabbitmq=rabbitmq,
                postgresql=postgresql,
                amqp=amqp,
                database=database,
                supervisor=supervisor,
                signer=signer,
                engine=engine,
                gateways=(f"http://127.0.0.1:{settings.gateway.port}",),
                tokens=tokens,
                reform=ReorganisationSimulator(SYSTEM_BY_COMMUNE),
                endpoint=endpoint,
            )
        finally:
            supervisor.stop()
            engine.dispose()


def _get_port(url: str) -> int:
    return urlsplit(url).port or 0


def _route_through_proxy(proxy: FaultInjectingProxy, url: str) -> str:
    """Rewrite a URL so that it points to the proxy."""
    parts = urlsplit(url)
    location = f"{parts.username}:{parts.password}@127.0.0.1:{proxy.port}"
    return urlunsplit(parts._replace(netloc=location))


def prepare_offices(
    engine: sa.Engine, settings: Settings, endpoint: SimulatedWebhookEndpoint
) -> tuple[Signer, Mapping[str, str]]:
    """Register the test offices and systems.

    Return the sender's signer and the API tokens of all systems.
    """
    now = datetime.now(UTC).replace(microsecond=0)
    lines = ["code,name,level,parent_code", f"{SENDER_CODE},Soak sender,provincial,"]
    lines += [f"{code},Soak receiver,central," for code, _ in RECEIVING_SYSTEMS.values()]
    lines += [f"{code},Soak commune,commune,{SENDER_CODE}" for code in COMMUNES]
    systems = [
        ConnectedSystem(
            system_id=system_id,
            offices=[
                code,
                *(commune for commune, name in SYSTEM_BY_COMMUNE.items() if name == system_id),
            ],
            receives_by=receives_by,
        )
        for system_id, (code, receives_by) in RECEIVING_SYSTEMS.items()
    ]
    systems.append(ConnectedSystem(system_id=SENDER_SYSTEM, offices=[SENDER_CODE]))
    populate_directory(engine, "\n".join(lines), systems, now=now)
    for system_id, (_, way) in RECEIVING_SYSTEMS.items():
        if way is ReceiveMethod.WEBHOOK:
            set_webhook(engine, system_id, endpoint.url, by="soak", now=now)
    files = issue_certificates(
        engine,
        settings.path("certs"),
        {SENDER_CODE: [SENDER_CODE]},
        name="Soak",
        now=now,
        kind=KeyKind.P256,
    )
    return read_signer(*files[SENDER_CODE]), issue_tokens(
        engine, settings, [SENDER_SYSTEM, *RECEIVING_SYSTEMS]
    )
