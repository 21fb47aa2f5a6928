"""An overloaded gateway finishes the work that it has admitted, and refuses the rest at once."""

from __future__ import annotations

import asyncio
import random

import pytest

from adapters.gateway.admission import (
    PAUSED_PER_PLACE,
    QUEUED_PER_PLACE,
    REQUESTS_PER_WAKE,
    AdmissionTicket,
    WorkKind,
    WorkShare,
    create_shares,
)
from axis.errors import AxisError
from axis.settings import GatewaySettings
from tests.support.documents import G22, H14, document, package
from tests.support.gateway import EDXML, gateway_of


@pytest.mark.parametrize("seed", range(20))
async def test_places_are_never_exceeded_or_lost(seed):
    chance, shares = random.Random(seed), create_shares(GatewaySettings(working=3, downloads=2))
    share, working, outcomes = shares[WorkKind.OTHER], set(), set()

    async def serve(number):
        ticket = AdmissionTicket(shares, lambda: number % 7 == 0)
        ticket.system_id = chance.choice((None, "a", "b"))
        try:
            await ticket.enter(WorkKind.OTHER)
            working.add(number)
            assert len(working) <= 3
            assert number % 7
            if number % 3 == 0:
                ticket.start_transfer()
            for _ in range(chance.randrange(12)):
                await asyncio.sleep(0)
            outcomes.add("served")
        except AxisError as error:
            outcomes.add(error.code)
        finally:
            working.discard(number)
            ticket.end()

    tasks = []
    for number in range(400):
        tasks.append(asyncio.create_task(serve(number)))
        if chance.random() < 0.2:
            await asyncio.sleep(0)
            chance.choice(tasks[-30:]).cancel()
    results = await asyncio.gather(*tasks, return_exceptions=True)
    assert not [result for result in results if isinstance(result, Exception)]
    assert outcomes == {"served", "http.too-many", "http.cut-off"}
    assert (share.free, share.free_transfers) == (3, 2)
    assert {(own.free, own.free_transfers) for own in share.by_system.values()} == {(3, 2)}


async def test_a_full_share_delays_neither_submissions_nor_urgent_deliveries(axis_on_postgresql):
    axis, release = axis_on_postgresql, asyncio.Event()
    async with axis.running(), gateway_of(axis, working=1) as gateway:
        sender, receiver = gateway.of("vpcp"), gateway.of("khac")
        for number, priority in enumerate((0, 3), 1):
            signed = axis.sign(G22, package(document(number, to=(H14,), priority=priority)))
            await sender.post("/v1/packages", content=signed, headers=EDXML)
        urgent, normal = (
            f"/v1/deliveries/{item['delivery_id']}"
            for item in (await receiver.get("/v1/mailbox")).json()["items"]
        )
        reports = gateway.installation.attachment_reports
        submit = reports.submit

        async def submit_slowly(package_id):
            await release.wait()
            return await submit(package_id)

        reports.submit = submit_slowly
        flood = [
            asyncio.create_task(receiver.get(f"{normal}/attachments"))
            for _ in range(QUEUED_PER_PLACE + 2)
        ]
        refused = await next(asyncio.as_completed(flood))
        assert refused.json()["code"] == "http.too-many"
        assert int(refused.headers["retry-after"]) >= 1
        assert (await receiver.get(f"{urgent}/body")).is_success
        assert (await receiver.post(f"{urgent}/confirm")).is_success
        batch = {"delivery_ids": [urgent.rpartition("/")[2]]}
        assert (await receiver.post("/v1/deliveries/confirm", json=batch)).is_success
        assert (await sender.post("/v1/packages", content=signed, headers=EDXML)).is_success
        assert (await gateway.of(None).get("/health")).is_success
        release.set()
        assert any(response.is_success for response in await asyncio.gather(*flood))
        assert (await receiver.get(f"{normal}/attachments")).is_success


async def test_long_polls_get_their_turns_although_the_queue_is_never_empty():
    shares = create_shares(GatewaySettings(working=1))
    share = shares[WorkKind.OTHER]
    await share.take_place()
    polls = [asyncio.create_task(share.wait_until_spare()) for _ in range(50)]
    queued = [asyncio.create_task(share.take_place())]
    for _ in range(50 * REQUESTS_PER_WAKE):
        queued.append(asyncio.create_task(share.take_place()))
        await asyncio.sleep(0)
        share.return_place()
    await asyncio.sleep(0)
    assert all(poll.done() for poll in polls)
    share.return_place()
    await asyncio.gather(*queued)


async def test_long_polls_are_held_back_while_many_systems_wait_for_receipts(monkeypatch):
    monkeypatch.setattr("adapters.gateway.admission._MAX_WAKE_PAUSE_S", float("inf"))
    shares, checkpoint = create_shares(GatewaySettings(working=1)), asyncio.Event()

    def pause(system_id):
        ticket = AdmissionTicket(shares, bool)
        ticket.system_id = system_id
        return asyncio.create_task(ticket.pause(checkpoint.wait()))

    paused = [pause("one") for _ in range(10)]
    await shares[WorkKind.OTHER].wait_until_spare()  # a single system holds nobody back
    paused += [pause(f"system-{number}") for number in range(PAUSED_PER_PLACE)]
    poll = asyncio.create_task(shares[WorkKind.OTHER].wait_until_spare())
    assert not (await asyncio.wait([poll], timeout=0.2))[0]
    checkpoint.set()
    await asyncio.gather(poll, *paused)


async def test_an_urgent_delivery_ends_the_wait_of_a_long_poll(axis_on_postgresql, monkeypatch):
    axis, is_waiting, wait = axis_on_postgresql, asyncio.Event(), WorkShare.wait_until_spare

    async def wait_behind_a_circular(share):
        is_waiting.set()
        await (wait(share) if share.kind is WorkKind.URGENT else asyncio.Future())

    monkeypatch.setattr(WorkShare, "wait_until_spare", wait_behind_a_circular)
    monkeypatch.setattr(WorkShare, "is_busy", True)
    async with axis.running(), gateway_of(axis) as gateway:
        poll = asyncio.create_task(gateway.of("khac").get("/v1/mailbox?wait=60"))
        for number, priority in enumerate((0, 3), 1):
            signed = axis.sign(G22, package(document(number, to=(H14,), priority=priority)))
            await axis.submit(signed, system="vpcp")
            await is_waiting.wait()
        assert len((await poll).json()["items"]) == 2


async def test_a_streamed_response_stops_when_its_client_has_gone():
    produced = []

    async def produce():
        for number in range(100):
            produced.append(number)
            yield b"piece"

    ticket = AdmissionTicket(create_shares(GatewaySettings()), lambda: len(produced) >= 3)
    assert len([piece async for piece in ticket.pace(produce())]) == len(produced) == 3
