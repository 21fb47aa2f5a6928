"""Nothing is lost when the national axis misbehaves and the link is killed at each step."""

from __future__ import annotations

import asyncio
import itertools
import random
import sys
from collections import Counter
from contextlib import suppress
from hashlib import sha256

import msgspec
import pytest

from tests.adapters.peer.national import province
from tests.support.documents import G22, H14, H41, document, package
from tests.support.paths import CHECKOUT

__all__ = ["province"]

STEPS = ("sendEdoc", "getReceivedEdocList", "downloadEdoc", "updateStatus", "getSentEdocList")


async def run_link(province, *, as_process):
    """Run the link until the task is cancelled, which gives it no chance to finish anything."""
    if not as_process:
        await province.links.run(asyncio.Event())
    config = province.axis.settings.path("axis.toml")
    config.write_bytes(msgspec.toml.encode(province.axis.settings))
    words = (sys.executable, str(CHECKOUT / "cli.py"), "--config", str(config), "peer", "run")
    process = await asyncio.create_subprocess_exec(*words)
    try:
        await process.wait()
    finally:
        process.kill()
        await process.wait()


@pytest.mark.slow
@pytest.mark.system
@pytest.mark.parametrize("count", [20, pytest.param(1000, marks=pytest.mark.slow)])
async def test_every_document_arrives_and_no_local_office_gets_one_twice(province, count):
    axis, nation, chance = province.axis, province.nation, random.Random(count)
    incoming = [
        package(document(n, to=(H41, H14) if n % 3 else (H41,))) for n in range(1, count + 1)
    ]
    outgoing = [
        axis.sign(H41, package(document(n, sender=H41, to=(G22,) if n % 3 else (G22, H14))))
        for n in range(1, count + 1)
    ]
    for body in (*incoming, *incoming[::5]):
        nation.post(body)
    for ticket in await axis.submit_all(outgoing, system="nghean"):
        assert (await axis.verdict(ticket.package_id)).accepted
    kills, loop = list(itertools.product(STEPS, ("drop", "lose"))), asyncio.get_running_loop()
    link = asyncio.create_task(asyncio.sleep(0))

    def choose_fault(operation):
        for kill in kills[:]:
            if kill[0] == operation and not link.cancelling():
                with suppress(ValueError):
                    kills.remove(kill)
                    loop.call_soon_threadsafe(link.cancel)
                    return kill[1]
        return chance.choice(("drop", "lose", "page", "empty")) if chance.random() < 0.03 else None

    nation.fault = choose_fault
    try:
        while (
            kills
            or nation.list_unconfirmed()
            or axis.count("delivery", f"address = '{G22}' and state != 'confirmed'")
        ):
            if link.done():
                link = asyncio.create_task(run_link(province, as_process=count > 100))
            await asyncio.sleep(0.2 if count < 100 else 1)
            await asyncio.to_thread(province.skip_delays)
            for copy in nation.select(to=G22):
                copy.status = "done"
    finally:
        link.cancel()
        await asyncio.wait([link])

    def count_digests(bodies):
        return Counter(sha256(body).digest() for body in bodies)

    originals = {sha256(copy.body).digest(): copy.original for copy in nation.select()}
    local = {
        code: count_digests(
            originals.get(key) or axis.bodies.read(key) for key, _ in province.list_deliveries(code)
        )
        for code in (H41, H14)
    }
    assert local[H41] == count_digests(incoming)
    assert local[H14] == count_digests(b for b in (*incoming, *outgoing) if H14.encode() in b)
    assert not nation.select(status="fail")
    copies = count_digests(copy.original for copy in nation.select(to=G22))
    recorded = dict(province.query("select digest, duplicates from peer_send"))
    assert copies.keys() == count_digests(outgoing).keys()
    assert all(number <= 1 + recorded[key] for key, number in copies.items())
    entries = province.query(
        "select address, digest, leaf from ledger_inbox e join delivery d on d.id = e.delivery_id"
        " left join peer_send s on s.package_id = d.package_id"
    )
    noted = Counter((code, key) for code, key, leaf in entries if b"possible-duplicate" in leaf)
    assert all(noted[G22, key] == number for key, number in recorded.items())
    # While the sent list is empty, an unanswered upload may have reached a local office as well.
    assert all(number <= recorded.get(key, 0) for (_, key), number in noted.items())
