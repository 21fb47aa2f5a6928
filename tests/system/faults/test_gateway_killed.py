"""After a gateway is killed at any named point, the client retries, with effect exactly once."""

from __future__ import annotations

import asyncio
import re
import signal
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import httpx
import msgspec
import pytest
from msgspec import structs

from axis.services.audit.consistency import check_consistency
from axis.settings import GatewaySettings, Settings
from tests.support.documents import G22, H14, document, package
from tests.support.forks import Fork
from tests.support.gateway import issue_token
from tests.support.http import PLAIN
from tests.support.installation import Installation
from tests.system.faults.crashing import POINTS

SENDING = [
    "gateway: read, not stored",
    "gateway: stored, not announced",
    "gateway: announced, not answered",
    "gateway: judged, not answered",
]
RECEIVING = ["gateway: step written, not committed", "gateway: step committed, not answered"]


@asynccontextmanager
async def serving(axis: Installation, point: str) -> AsyncIterator[tuple[str, asyncio.Task[int]]]:
    """Run a gateway in a process that is killed at a point; yield its URL and exit code."""
    config = Path(axis.settings.home) / "axis.toml"
    settings: Settings = structs.replace(axis.settings, gateway=GatewaySettings(port=0))
    config.write_bytes(msgspec.toml.encode(settings))
    log = config.with_suffix(".log")
    with log.open("wb") as output:
        gateway = Fork(
            "tests.system.faults.crashing", point, output=output.fileno(), AXIS_CONFIG=str(config)
        )
    ended = asyncio.create_task(asyncio.to_thread(gateway.wait, 280))
    async with asyncio.timeout(120):
        while not (found := re.search(r"listens on (\S+)\n", said := log.read_text("utf-8"))):
            assert not ended.done(), said
            await asyncio.sleep(0.05)
    try:
        yield found[1], ended
    finally:
        if not ended.done():
            gateway.stop()
        await ended


@asynccontextmanager
async def caller(token: str, url: str) -> AsyncIterator[httpx.AsyncClient]:
    headers = {"authorization": f"Bearer {token}"}
    async with httpx.AsyncClient(
        base_url=f"{url}/v1", headers=headers, timeout=120, trust_env=False, verify=PLAIN
    ) as client:
        yield client


async def submit(token: str, url: str, signed: bytes) -> httpx.Response:
    """Submit a package as a client does, retrying after 503, which a starting gateway answers."""
    headers = {"content-type": "application/xml"}
    async with caller(token, url) as client, asyncio.timeout(120):
        while True:
            answer = await client.post("/packages", content=signed, headers=headers)
            if answer.status_code != httpx.codes.SERVICE_UNAVAILABLE:
                return answer
            await asyncio.sleep(0.1)


def sound(axis: Installation) -> None:
    assert list(check_consistency(axis.engine, axis.bodies, axis.sealer, deep=True)) == []


# The gateway does not store a package that travels in its intake message.
@pytest.mark.parametrize(
    ("point", "inline_bytes"),
    [*((point, 0) for point in SENDING), *((point, 48 * 1024) for point in SENDING[1:])],
)
async def test_a_sender_whose_gateway_died_sends_again_and_has_one_verdict(
    axis_on_postgresql: Installation, point: str, inline_bytes: int
) -> None:
    axis, token = axis_on_postgresql, issue_token(axis_on_postgresql, "vpcp")
    intake = structs.replace(axis.settings.intake, inline_bytes=inline_bytes)
    axis.settings = structs.replace(axis.settings, intake=intake)
    signed = axis.sign(G22, package(document(to=(H14,))))
    async with axis.running():
        async with serving(axis, point) as (url, ended):
            with pytest.raises(httpx.TransportError):
                await submit(token, url, signed)
            assert await ended == -signal.SIGKILL
        sound(axis)
        async with serving(axis, "-") as (url, _):
            answers = [await submit(token, url, signed) for _ in range(2)]
    assert [answer.status_code for answer in answers] == [201, 201]
    assert answers[0].json()["package_id"] == answers[1].json()["package_id"]
    assert axis.count("package") == axis.count("delivery") == 1
    sound(axis)


@pytest.mark.parametrize("step", ["fetch", "confirm"])
@pytest.mark.parametrize("point", RECEIVING)
async def test_a_receiver_whose_gateway_died_asks_again_and_it_counts_once(
    axis_on_postgresql: Installation, point: str, step: str
) -> None:
    axis, token = axis_on_postgresql, issue_token(axis_on_postgresql, "khac")
    signed = axis.sign(G22, package(document(to=(H14,))))
    async with axis.running():
        ticket = await axis.submit(signed, system="vpcp")
        await axis.verdict(ticket.package_id)

    async def do(client: httpx.AsyncClient, *steps: str) -> None:
        (item,) = (await client.get("/mailbox")).json()["items"]
        where = f"/deliveries/{item['delivery_id']}"
        if "fetch" in steps:
            assert (await client.get(f"{where}/body")).content == signed
        if "confirm" in steps:
            assert (await client.post(f"{where}/confirm")).status_code == 200

    if step == "confirm":  # fetch before, so that only the confirmation reaches the point
        async with serving(axis, "-") as (url, _), caller(token, url) as client:
            await do(client, "fetch")
    async with serving(axis, point) as (url, ended), caller(token, url) as client:
        with pytest.raises(httpx.TransportError):
            await do(client, step)
        assert await ended == -signal.SIGKILL
    sound(axis)
    async with serving(axis, "-") as (url, _), caller(token, url) as client:
        if (await client.get("/mailbox")).json()["items"]:
            await do(client, "fetch", "confirm")
    assert axis.count("delivery", "state = 'confirmed'") == 1
    assert axis.count("ledger_inbox", "delivery_id is not null") == 3
    sound(axis)


def test_all_crash_points_of_the_gateway_are_covered() -> None:
    assert {*SENDING, *RECEIVING} == {point for point in POINTS if POINTS[point][0] == "gateway"}
