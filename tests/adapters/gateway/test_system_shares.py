"""The requests of one system queue behind each other, and not before those of another system."""

from __future__ import annotations

import asyncio
import hashlib
import random
import threading
import uuid

import pytest

from adapters.gateway import installation, unpacking
from adapters.gateway.admission import AdmissionTicket, WorkKind, create_shares
from adapters.gateway.batching import BatchExecutor
from adapters.gateway.installation import THREAD_POOL_SIZE
from adapters.rest import composing
from adapters.vxp import axis_backend
from axis.errors import AxisError
from axis.settings import GatewaySettings
from tests.adapters.rest.test_documents import FORM, send, wrap
from tests.support.gateway import EDXML, gateway_of
from tests.support.portal import wait_until
from tests.support.vxp_client import JavaClient
from tests.support.vxp_secrets import give_secret

WORKING = 12
SECRET = b"a secret of both systems"


@pytest.fixture
async def gateway(axis_on_postgresql):
    for system in ("vpcp", "khac"):
        give_secret(axis_on_postgresql, system, SECRET)
    async with (
        axis_on_postgresql.running(),
        gateway_of(axis_on_postgresql, working=WORKING) as gateway,
    ):
        yield gateway


@pytest.mark.parametrize("seed", range(10))
async def test_no_number_of_unfinished_requests_holds_up_another_system(seed):
    chance = random.Random(seed)
    working, transfers = chance.randrange(8, 64), chance.randrange(8, 64)
    shares = create_shares(
        GatewaySettings(working=working, downloads=transfers, submitting=transfers)
    )
    kinds = [kind for kind in WorkKind if kind not in (WorkKind.CONSOLE, WorkKind.SIGNIN)]

    async def produce(is_endless):
        yield await asyncio.Event().wait() if is_endless else b"piece"

    async def serve(system, kind, does):
        ticket = AdmissionTicket(shares, bool)
        ticket.system_id = system
        await ticket.enter(kind)
        if does == "transfer":
            ticket.start_transfer()
            ticket.leave()
        if does == "package":
            async with ticket.take_turn():
                await anext(produce(system == "a"))
        if system == "b":
            ticket.end()

    steps = ("transfer", "transfer", "transfer", "package", "nothing")
    flood = [
        asyncio.create_task(serve("a", chance.choice(kinds), chance.choice(steps)))
        for _ in range(2000)
    ]
    await asyncio.sleep(0)
    for kind in kinds:
        for does in steps:
            with pytest.raises(StopIteration):  # it ends without being suspended even once
                serve("b", kind, does).send(None)
    for task in flood:
        task.cancel()
    results = await asyncio.gather(*flood, return_exceptions=True)
    assert {each.code for each in results if isinstance(each, AxisError)} == {"http.too-many"}


@pytest.mark.slow_after(2)
@pytest.mark.parametrize("route", ["compose", "header", "files/1", "refusal", "vxp", "offices"])
async def test_a_system_that_floods_a_route_delays_only_itself(gateway, monkeypatch, route):
    count, flooder, other = 2 * WORKING, gateway.of("vpcp"), gateway.of("khac")
    forms = [FORM | {"number": f"{number}/BC"} for number in range(1, 4)]
    sent = await asyncio.gather(*(send(gateway, form, a=b"a") for form in forms))
    vxp = {name: JavaClient(f"{gateway.url}/vxp", name, SECRET) for name in ("vpcp", "khac")}
    owner, name, request = {
        "compose": (
            *(composing, "compose_package"),
            lambda _: flooder.post("/v1/compose", json={"form": FORM}),
        ),
        "refusal": (
            *(gateway.installation, "list_all_errors"),
            lambda n: flooder.post("/v1/packages", content=b"<a%d/>" % n, headers=EDXML),
        ),
        "offices": (
            *(gateway.installation.offices, "get_changes_since"),
            lambda _: flooder.get("/v1/offices?since=1"),
        ),
        "vxp": (
            *(axis_backend, "list_pending_page"),
            lambda _: vxp["vpcp"].call("getReceivedEdocList"),
        ),
    }.get(route, (unpacking, "parse_package", lambda n: flooder.get(f"{sent[n % 3][0]}/{route}")))
    work, release, blocked = getattr(owner, name), threading.Event(), []
    expected = THREAD_POOL_SIZE * 3 // 4 if route == "vxp" else 1

    def block_first_calls(*args, **kwargs):
        if "vpcp" in args if route == "vxp" else not blocked:
            blocked.append(1)
            release.wait()
        return work(*args, **kwargs)

    monkeypatch.setattr(owner, name, block_first_calls)
    flood = [asyncio.create_task(request(0))]
    try:
        await wait_until(lambda: blocked)
        flood += [asyncio.create_task(request(number)) for number in range(1, count)]
        await wait_until(lambda: len(blocked) >= expected)
        # The other system also reads a package for which the flooder's requests are queued.
        assert (await other.get(f"{sent[1][1]}/header")).is_success
        assert (await other.get(f"{sent[2][1]}/files/1")).content == b"a"
        assert (await other.post("/v1/compose", json={"form": FORM})).is_success
        assert (await other.get("/v1/offices?since=1")).is_success
        assert len((await other.get("/v1/mailbox")).json()["items"]) == len(sent)
        assert len((await vxp["khac"].ask("getReceivedEdocList"))["data"]) == len(sent)
        if route in ("compose", "refusal", "vxp", "offices"):
            assert not any(task.done() for task in flood)
    finally:
        release.set()
    statuses = {response.status_code for response in await asyncio.gather(*flood)}
    assert statuses == {422 if route == "refusal" else 200}


async def test_a_header_hashes_large_wrapped_files_without_storing_them(gateway, monkeypatch):
    plain = random.Random(1).randbytes(700).ljust(65536, b"\0") * 128
    wrappers = {"a.txt": wrap(plain), "b.txt": wrap(plain)}
    damaged = bytearray(wrappers["b.txt"])
    damaged[damaged.rindex(b"PK\1\2") + 16] ^= 1  # the checksum, which fails after the last byte
    wrappers["b.txt"] = bytes(damaged)
    monkeypatch.setattr(unpacking, "is_attached_unchanged", lambda *_: False)  # as from the SDK
    package, _ = await send(gateway, **wrappers)
    written = []

    class CountedFile(unpacking.SpooledTemporaryFile):
        def write(self, piece):
            written.append(len(piece))
            return super().write(piece)

    monkeypatch.setattr(unpacking, "SpooledTemporaryFile", CountedFile)
    client, expected = gateway.of("vpcp"), (plain, wrappers["b.txt"])
    listed = (await client.get(f"{package}/header")).json()["attachments"]
    assert [(each["sha256"], each["size_bytes"]) for each in listed] == [
        (hashlib.sha256(content).hexdigest(), len(content)) for content in expected
    ]
    assert sum(written) < len(plain) // 10
    for number, content in enumerate(expected, 1):
        assert (await client.get(f"{package}/files/{number}")).content == content


@pytest.mark.parametrize("seed", range(10))
async def test_a_single_request_joins_the_next_batch_whatever_other_systems_have_queued(seed):
    chance, batches = random.Random(seed), []

    async def work(requests):
        batches.append(requests)
        return requests

    sizes = [chance.randrange(1, 400) for _ in range(chance.randrange(1, 12))]
    requests = [(str(system), n) for system, size in enumerate([*sizes, 1]) for n in range(size)]
    executor = BatchExecutor(work)
    assert await asyncio.gather(*(executor.submit(each, each[0]) for each in requests)) == requests
    assert requests[-1] in batches[0]
    assert max(map(len, batches)) <= 200
    done = [each for batch in batches for each in batch]
    assert sorted(done, key=lambda each: int(each[0])) == requests  # once, and in each one's order


async def test_bulk_confirmations_queue_behind_each_other_only(gateway, monkeypatch):
    apply, release, batches = installation.apply_step_requests, threading.Event(), []
    submit, queued = gateway.installation.apply_delivery_step, []

    def hold_batch(engine, sealer, requests, now):
        batches.append([request.system_id for request in requests])
        release.wait(60)
        return apply(engine, sealer, requests, now=now)

    def confirm(system, count):
        ids = {"delivery_ids": [str(uuid.uuid4()) for _ in range(count)]}
        return asyncio.create_task(gateway.of(system).post("/v1/deliveries/confirm", json=ids))

    monkeypatch.setattr(installation, "apply_step_requests", hold_batch)
    monkeypatch.setattr(
        gateway.installation, "apply_delivery_step", lambda *a: queued.append(a[0]) or submit(*a)
    )
    try:
        flood = [confirm("vpcp", 500) for _ in range(4)]
        await wait_until(lambda: batches)
        single = confirm("khac", 1)
        await wait_until(lambda: "khac" in queued)
        assert queued.count("vpcp") == 500
    finally:
        release.set()
    answers = await asyncio.gather(single, *flood)
    assert [len(answer.json()["items"]) for answer in answers] == [1, 500, 500, 500, 500]
    assert "khac" in batches[1]
    assert len(batches[1]) <= 51
