"""Systems that authenticate by certificate (TLS, SASL EXTERNAL), with a real RabbitMQ."""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from urllib.parse import quote
from uuid import uuid4

import aio_pika
import aiormq
import pytest
import sqlalchemy as sa
from msgspec import structs

from adapters.amqp.management import RabbitManagementClient
from adapters.amqp.names import build_vhost_url
from adapters.amqp.provision import BrokerAccountSpec, apply_steps, plan_account
from adapters.amqp.topology import declare_account_topology
from axis.broker.connection import open_channel, open_connection
from axis.directory.systems import plan_system_update
from axis.directory.values import ReceiveMethod
from axis.operations.embedded.errors import NoRabbitMQError
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ, TlsFiles
from axis.settings import HubSettings
from axis.store.directory_changes import update_directory
from tests.adapters.amqp.authority import Authority
from tests.support.amqp import Door, System
from tests.support.documents import G22, document, package
from tests.support.installation import build

pytestmark = pytest.mark.system

GONE = (aiormq.exceptions.AMQPError, ConnectionError, ssl.SSLError, OSError)


@pytest.fixture(scope="module")
def authority(tmp_path_factory: pytest.TempPathFactory) -> Authority:
    return Authority(tmp_path_factory.mktemp("authority") / "ca", "Test authority")


@pytest.fixture(scope="module")
def broker(
    tmp_path_factory: pytest.TempPathFactory, authority: Authority
) -> Iterator[PrivateRabbitMQ]:
    certificate, key = authority.issue("127.0.0.1", server=True)
    tls = TlsFiles(authority=authority.certificate, certificate=certificate, key=key)
    try:
        with PrivateRabbitMQ(
            tmp_path_factory.mktemp("broker") / "rabbitmq",
            disposable=True,
            management=True,
            tls=tls,
        ) as server:
            yield server
    except NoRabbitMQError as error:
        pytest.skip(str(error))


@pytest.fixture
def door(tmp_path: Path, sqlite_engine: sa.Engine, broker: PrivateRabbitMQ) -> Iterator[Door]:
    now = datetime.now(UTC).replace(microsecond=0)
    name = f"test-{uuid4().hex[:12]}"
    axis = build(tmp_path, sqlite_engine, broker.add_vhost(name), now=now)
    hub = HubSettings(receipt_s=0.1, refresh_s=0.1, prefix=f"{name}.")
    axis.settings = structs.replace(axis.settings, hub=hub)
    with RabbitManagementClient(broker.management_url) as management:
        door = Door(axis=axis, management=management)
        for system_id in ("vpcp", "khac"):
            update_directory(
                axis.engine,
                lambda d, name=system_id: plan_system_update(
                    d, name, receives_by=ReceiveMethod.AMQP
                ),
                kind="system",
                by="test",
                at=now,
            )
            account = BrokerAccountSpec(
                name=door.account(system_id), axis_user=management.user, external=True
            )
            apply_steps(management, plan_account(management, account))
            asyncio.run(_declare(door, account.name))
        yield door


async def test_a_certificate_opens_its_own_virtual_host_and_no_other(
    door: Door, broker: PrivateRabbitMQ, authority: Authority
):
    own_name, other = door.account("vpcp"), door.account("khac")
    files = authority.issue(own_name)
    async with open_connection(url(broker, own_name, authority, files), name="test"):
        pass
    for vhost in (other, "/"):
        with pytest.raises(GONE):
            await aiormq.connect(url(broker, vhost, authority, files))
    # No user has this name: the authority may issue certificates that the axis does not accept.
    with pytest.raises(GONE):
        await aiormq.connect(url(broker, own_name, authority, authority.issue("system.nobody")))


async def test_who_has_no_certificate_of_the_authority_does_not_come_in(
    door: Door, broker: PrivateRabbitMQ, authority: Authority, tmp_path: Path
):
    account = door.account("vpcp")
    stranger = Authority(tmp_path / "stranger", "Test authority")
    with pytest.raises(GONE):
        await aiormq.connect(url(broker, account, authority, stranger.issue(account)))
    with pytest.raises(GONE):
        await aiormq.connect(url(broker, account, authority, None))
    for port, scheme in ((broker.tls_port, "amqps"),):
        for password in ("", "x"):
            plain = f"{scheme}://{account}:{password}@127.0.0.1:{port}/{quote(account)}"
            with pytest.raises(GONE):
                await aiormq.connect(f"{plain}?cafile={authority.certificate}")


async def test_a_package_goes_in_over_tls_in_the_name_of_the_certificate(
    door: Door, broker: PrivateRabbitMQ, authority: Authority
):
    account = door.account("vpcp")
    signed = door.axis.sign(G22, package(document()))
    context = ssl.create_default_context(cafile=str(authority.certificate))
    certificate, key = authority.issue(account)
    context.load_cert_chain(certificate, key)
    async with door.serving():
        connection = await aio_pika.connect(
            f"amqps://127.0.0.1:{broker.tls_port}/{quote(account)}?auth=EXTERNAL",
            ssl_context=context,
        )
        async with connection:
            system = System(account, await connection.channel())
            await system.open()
            await system.submit(signed)
            event, _ = await system.event()
            assert event["type"] == "accepted"
            with pytest.raises(GONE):
                await system.submit(signed, user_id=door.account("khac"))


def url(
    broker: PrivateRabbitMQ, vhost: str, authority: Authority, files: tuple[Path, Path] | None
) -> str:
    where = f"amqps://127.0.0.1:{broker.tls_port}/{quote(vhost, safe='')}?auth=EXTERNAL"
    where += f"&cafile={authority.certificate}"
    return where + (f"&certfile={files[0]}&keyfile={files[1]}" if files else "")


async def _declare(door: Door, vhost: str) -> None:
    async with open_connection(
        build_vhost_url(door.axis.settings.amqp.url, vhost), name="test"
    ) as connection:
        await declare_account_topology(await open_channel(connection, confirms=False))
