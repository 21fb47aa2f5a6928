"""Set up the servers, offices and processes of a private installation for a soak test."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime
from pathlib import Path
from typing import Final
from urllib.parse import urlsplit, urlunsplit

import sqlalchemy as sa

from adapters import processes as adapter_processes
from adapters.tools.chaos.endpoint import Endpoint
from adapters.tools.chaos.proxy import Proxy
from adapters.tools.chaos.reform import COMMUNES, Reform
from adapters.tools.country import (
    ConnectedSystem,
    build_country,
    issue_certificates,
    issue_tokens,
    read_signer,
)
from adapters.tools.servers.postgresql import PrivatePostgreSQL
from axis.directory.values import ReceivesBy
from axis.operations.embedded.ports import free_ports
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.sections import MetricSettings
from axis.services.systems.webhooks.endpoints import set_webhook
from axis.settings import (
    AmqpSettings,
    ClockSettings,
    CourierSettings,
    DatabaseSettings,
    GatewaySettings,
    RelaySettings,
    Settings,
)
from axis.store.engine import open_engine
from axis.trust.pki import KeyKind
from axis.trust.sign import Signer
from axis.workers.serve.prepare import prepare
from axis.workers.serve.processes import processes_of
from axis.workers.serve.supervise import Supervisor

SENDER: Final = "H57.01"
SENDER_SYSTEM: Final = "soak-sender"
_WAYS: Final = (ReceivesBy.POLL, ReceivesBy.AMQP, ReceivesBy.WEBHOOK, ReceivesBy.AMQP)
#: Receiving systems → (office, how it receives).
SYSTEMS: Final = {
    f"soak-{number}": (f"G{number + 30:02d}.01", _WAYS[number % len(_WAYS)]) for number in range(6)
}


#: Commune → the system that serves it at the start.
SERVED: Final = {code: f"soak-{number % len(SYSTEMS)}" for number, code in enumerate(COMMUNES)}


@dataclass(slots=True, kw_only=True)
class Installation:
    """The addresses and credentials that the simulated offices use in a fault test."""

    settings: Settings  #: with the addresses by which the offices reach the servers
    signer: Signer
    engine: sa.Engine
    gateways: tuple[str, ...]  #: URLs of the gateways
    tokens: Mapping[str, str]  #: system → its token for the HTTP API
    reform: Reform
    endpoint: Endpoint  #: webhook endpoint of the simulated systems


@dataclass(slots=True, kw_only=True)
class SoakInstallation(Installation):
    """An installation on one machine, with proxies in front of RabbitMQ and PostgreSQL."""

    rabbitmq: PrivateRabbitMQ
    postgresql: PrivatePostgreSQL
    amqp: Proxy
    database: Proxy
    supervisor: Supervisor


@contextmanager
def running_installation(home: Path) -> Iterator[SoakInstallation]:
    """Create the installation and run its processes for the duration of the block.

    Raises:
        NoRabbitMQError, NoPostgreSQLError: the server is not installed.
    """
    with (
        PrivateRabbitMQ(home / "rabbitmq") as rabbitmq,
        PrivatePostgreSQL(home / "postgresql") as postgresql,
        Proxy(lambda: _port(rabbitmq.url)) as amqp,
        Proxy(lambda: _port(postgresql.url)) as database,
    ):
        listening, pushed = free_ports(2)
        endpoint = Endpoint(home / "endpoint", pushed)
        settings = Settings(
            home=str(home),
            database=DatabaseSettings(url=_through(database, postgresql.create_database("soak"))),
            amqp=AmqpSettings(url=_through(amqp, rabbitmq.url), publish_timeout_s=5),
            relay=RelaySettings(workers=2, batch=50),
            gateway=GatewaySettings(port=listening, rate="1000000/minute"),
            metrics=MetricSettings(port=0),
            courier=CourierSettings(
                allow=("127.0.0.0/8",),
                ca=str(endpoint.certificate),
                lease_s=5,
                retry_first_s=1,
                retry_most_s=5,
            ),
            clock=ClockSettings(
                interval_s=1,
                untold_after_s=4,
                unanswered_after_s=20,
                retry_first_s=1,
                retry_most_s=5,
                tries=1000,
            ),
        )
        prepare(settings)
        engine = open_engine(settings.database_url, pool_size=10)
        signer, tokens = prepare_offices(engine, settings, endpoint)
        # Without the hub: it would consume the queues that the simulated systems read themselves.
        targets = {
            name: run
            for name, run in processes_of(settings, adapter_processes).items()
            if name != "hub"
        }
        supervisor = Supervisor(settings, targets)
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
                reform=Reform(SERVED),
                endpoint=endpoint,
            )
        finally:
            supervisor.stop()
            engine.dispose()


def _port(url: str) -> int:
    return urlsplit(url).port or 0


def _through(proxy: Proxy, url: str) -> str:
    """Return the URL with the port of the proxy."""
    parts = urlsplit(url)
    location = f"{parts.username}:{parts.password}@127.0.0.1:{proxy.port}"
    return urlunsplit(parts._replace(netloc=location))


def prepare_offices(
    engine: sa.Engine, settings: Settings, endpoint: Endpoint
) -> tuple[Signer, Mapping[str, str]]:
    """Record the test offices and systems, and return the sender's signer and all tokens."""
    now = datetime.now(UTC).replace(microsecond=0)
    lines = ["code,name,level,parent_code", f"{SENDER},Soak sender,provincial,"]
    lines += [f"{code},Soak receiver,central," for code, _ in SYSTEMS.values()]
    lines += [f"{code},Soak commune,commune,{SENDER}" for code in COMMUNES]
    systems = [
        ConnectedSystem(
            system_id=system_id,
            offices=[code, *(commune for commune, name in SERVED.items() if name == system_id)],
            receives_by=receives_by,
        )
        for system_id, (code, receives_by) in SYSTEMS.items()
    ]
    systems.append(ConnectedSystem(system_id=SENDER_SYSTEM, offices=[SENDER]))
    build_country(engine, "\n".join(lines), systems, now=now)
    for system_id, (_, way) in SYSTEMS.items():
        if way is ReceivesBy.WEBHOOK:
            set_webhook(engine, system_id, endpoint.url, by="soak", now=now)
    files = issue_certificates(
        engine, settings.path("certs"), {SENDER: [SENDER]}, name="Soak", now=now, kind=KeyKind.P256
    )
    return read_signer(*files[SENDER]), issue_tokens(engine, settings, [SENDER_SYSTEM, *SYSTEMS])
