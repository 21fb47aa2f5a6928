"""``/ready`` tells whether a gateway can work, and gives reasons to local callers only."""

from __future__ import annotations

import asyncio
from urllib.parse import urlsplit

import httpx
import pytest
import sqlalchemy as sa
from msgspec import structs

from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.services.packages import ledger_health
from tests.support.gateway import gateway_of
from tests.support.installation import Installation


async def _until(client: httpx.AsyncClient, status: int, **headers: str) -> dict:
    async with asyncio.timeout(120):
        while True:
            answer = await client.get("/ready", headers=headers)
            if answer.status_code == status:
                return dict(answer.json())
            await asyncio.sleep(0.1)


@pytest.mark.fresh_database
@pytest.mark.fresh_vhost
async def test_a_gateway_is_ready_while_its_servers_answer(
    axis_on_postgresql: Installation, rabbitmq: PrivateRabbitMQ
) -> None:
    axis = axis_on_postgresql
    async with gateway_of(axis, proxies=("127.0.0.1",)) as gateway:
        client = gateway.of(None)
        assert (await client.get("/health")).json() == {"ok": True}
        assert await _until(client, 200) == {"ok": True}
        assert (await client.get("/ready/more")).status_code == 404
        assert (await client.post("/health")).status_code == 405

        # 1. The tables, or the whole database, are missing: not ready, but alive.
        with axis.engine.begin() as connection:
            connection.execute(sa.text("alter table alembic_version rename to gone"))
        found = await _until(client, 503, **{"x-forwarded-for": "203.0.113.9"})
        assert found == {"ok": False}  # remote callers get no reason
        assert (await client.get("/health")).status_code == 200
        with axis.engine.begin() as connection:
            connection.execute(sa.text("alter table gone rename to alembic_version"))
        await _until(client, 200)

        # 2. RabbitMQ is unavailable.
        vhost = urlsplit(axis.settings.amqp.url).path[1:]
        rabbitmq.delete_vhost(vhost)
        assert list((await _until(client, 503))["in_the_way"]) == ["broker"]
        rabbitmq.add_vhost(vhost)
        await _until(client, 200)

    # 3. The disk is full; callers on this machine get the reason.
    full = structs.replace(axis.settings.intake, free_bytes=1 << 60)
    axis.settings = structs.replace(axis.settings, intake=full)
    async with gateway_of(axis) as gateway:
        found = await _until(gateway.of(None), 503)
        assert found == {"ok": False, "in_the_way": {"disk": "disk"}}


async def test_the_probe_answers_while_the_ledgers_tables_are_locked(
    axis_on_postgresql: Installation, monkeypatch: pytest.MonkeyPatch
) -> None:
    axis = axis_on_postgresql
    notary = structs.replace(axis.settings.notary, stop_after_s=600)
    axis.settings = structs.replace(axis.settings, notary=notary)
    async with gateway_of(axis) as gateway:
        await _until(client := gateway.of(None), 200)
        with monkeypatch.context() as patch, axis.engine.begin() as connection:
            patch.setattr(ledger_health, "_SIGNING_CHECK_TIMEOUT_S", 0.1)
            connection.execute(sa.text("lock table ledger_inbox"))
            await _until(client, 503)
        await _until(client, 200)
