"""Small packages travel inside their intake notices, and are as safe as stored ones."""

from __future__ import annotations

import asyncio
import hashlib
import shutil
from datetime import UTC, datetime

import httpx
import pytest
from msgspec import structs

from axis.broker.connection import open_channel, open_connection
from axis.broker.notices import parse_notice
from axis.broker.topology import INTAKE_QUEUE
from axis.services.packages.pending import PackageResubmitter
from tests.support.documents import G22, H41, document, package
from tests.support.installation import build
from tests.support.ports import free_port
from tests.support.running_axis import add_tokens, gateway, prepare_keys

pytestmark = pytest.mark.system


@pytest.fixture
def axis(tmp_path, sqlite_engine, amqp_url):
    built = build(tmp_path, sqlite_engine, amqp_url, now=datetime.now(UTC))
    prepare_keys(built)
    intake = structs.replace(built.settings.intake, inline_bytes=48 * 1024)
    built.settings = structs.replace(built.settings, intake=intake)
    return built


@pytest.fixture
def post(axis):
    """Submit numbered documents to a gateway that has no relay."""
    headers = {
        "authorization": f"Bearer {add_tokens(axis, 'vpcp')['vpcp']}",
        "content-type": "application/xml",
    }

    signed = {}

    def submit(number: int, prefer: str = "wait=1") -> tuple[int, bytes]:
        body = signed.setdefault(number, axis.sign(G22, package(document(number, to=(H41,)))))
        response = http.post("/v1/packages", content=body, headers={"prefer": prefer})
        return response.status_code, hashlib.sha256(body).digest()

    with (
        gateway(axis, free_port(), relay=False) as url,
        httpx.Client(base_url=url, headers=headers, timeout=60) as http,
    ):
        yield submit


async def take_notices(axis) -> list:
    """Empty the intake queue, as the loss of RabbitMQ's data would."""
    notices = []
    async with open_connection(axis.settings.amqp.url, name="test") as connection:
        channel = await open_channel(connection, confirms=False)
        while (message := await channel.basic_get(INTAKE_QUEUE, no_ack=True)).body:
            notices.append(parse_notice(message.body, queue=INTAKE_QUEUE))
    return notices


async def test_a_package_that_got_202_survives_the_loss_of_the_queue(axis, post):
    status, digest = await asyncio.to_thread(post, 1)
    (notice,) = await take_notices(axis)
    assert (status, notice.content) == (202, axis.bodies.read(digest))
    resubmitter = PackageResubmitter(
        engine=axis.engine, amqp=axis.settings.amqp, clock=lambda: datetime.now(UTC)
    )
    assert await resubmitter.resubmit_all(None) == 1
    async with axis.running():
        assert (await axis.verdict(notice.package_id)).accepted


async def test_no_content_piles_up_in_the_queue_without_a_relay(axis, post):
    for number, prefer in enumerate(("respond-async", "wait=1", "wait=1", "respond-async")):
        status, digest = await asyncio.to_thread(post, number, prefer)
        assert (status, axis.bodies.has(digest)) == (202, True)
    carried = [notice.content is not None for notice in await take_notices(axis)]
    assert carried == [False, True, False, False]


async def test_a_resubmission_restores_lost_content_before_it_is_answered(axis, post):
    async with axis.running():
        status, digest = await asyncio.to_thread(post, 1, "wait=30")
    axis.bodies.remove(digest)
    assert (status, await asyncio.to_thread(post, 1, "wait=30")) == (201, (201, digest))
    assert axis.bodies.has(digest)


async def test_a_package_that_cannot_be_stored_gets_no_202_and_no_verdict(axis, post):
    shutil.rmtree(axis.bodies.root / "incoming")
    status, _ = await asyncio.to_thread(post, 1)
    assert status == 503
    async with axis.running(), asyncio.timeout(60):
        while not any(outcome.postponed for outcome in axis.outcomes):
            await asyncio.sleep(0.02)
    assert axis.count("package") == 0
