"""A worker that is killed between any two steps loses nothing and duplicates nothing."""

from __future__ import annotations

import asyncio
import random
import signal
from pathlib import Path

import msgspec
import pytest
from msgspec import structs

from axis.broker.connection import open_channel, open_connection
from axis.broker.notices import DeliveryNotice, parse_notice
from axis.broker.topology import INTAKE_QUEUE, PARKED_QUEUE, get_system_queue
from axis.delivery.transport.lanes import PriorityLane
from axis.store.deliveries import list_package_deliveries
from axis.store.engine import transaction
from axis.store.packages import find_packages, find_verdicts
from tests.support.documents import G22, H41, document, package
from tests.support.forks import Fork
from tests.support.installation import Installation
from tests.support.queues import until_depth
from tests.workers.relay.crashing import POINTS

pytestmark = pytest.mark.system

DOCS = 60


def start(axis: Installation, *words: str, examiners: int = 0, **relay: int) -> Fork:
    """Start a worker as a separate process, which examines packages itself or in others."""
    config = Path(axis.settings.home) / "axis.toml"
    relay = {"batch": 10, "examiners": examiners, **relay}
    settings = structs.replace(axis.settings, relay=structs.replace(axis.settings.relay, **relay))
    config.write_bytes(msgspec.toml.encode(settings))
    return Fork("tests.workers.relay.crashing", *words, AXIS_CONFIG=str(config))


async def audit(axis: Installation, ids: list) -> None:
    """Check that every package was accepted and recorded once, and its receiver notified."""
    with transaction(axis.engine) as connection:
        accepted = {
            key: verdict.accepted for key, verdict in find_verdicts(connection, ids).items()
        }
        deliveries = {delivery.id for delivery in list_package_deliveries(connection, ids)}
        for recorded in find_packages(connection, ids).values():
            assert axis.bodies.check(recorded.digest) == recorded.size_bytes
    assert accepted == dict.fromkeys(ids, True)
    assert axis.count("package") == axis.count("delivery") == len(ids) == len(deliveries)
    assert axis.count("ledger_inbox") + axis.count("ledger_entry") == 2 * len(ids)
    told = set()
    queue = get_system_queue("nghean", PriorityLane.NORMAL)
    async with open_connection(axis.settings.amqp.url, name="audit") as connection:
        channel = await open_channel(connection, confirms=False)
        parked = await channel.queue_declare(PARKED_QUEUE, passive=True)
        assert parked.message_count == 0
        while True:
            message = await channel.basic_get(queue, no_ack=True)
            if not message.body:
                break
            notice = parse_notice(message.body, queue=queue)
            assert isinstance(notice, DeliveryNotice)
            told.add(notice.delivery_id)
    assert told == deliveries


async def fill(axis: Installation, count: int = DOCS) -> list:
    packages = [axis.sign(G22, package(document(n, to=(H41,)))) for n in range(count)]
    # The kills hit packages that travel in their notices, which only the relay can store.
    carried, stored = packages[: count * 2 // 3], packages[count * 2 // 3 :]
    tickets = await axis.submit_all(carried, system="vpcp", inline_bytes=1 << 16)
    assert not any(axis.bodies.has(ticket.digest) for ticket in tickets)
    tickets += await axis.submit_all(stored, system="vpcp")
    return [ticket.package_id for ticket in tickets]


@pytest.mark.parametrize(
    ("engine", "point"),
    [
        *(("postgresql", point) for point in POINTS),
        ("sqlite", "recorded"),
        ("sqlite", "published"),
    ],
    indirect=["engine"],
)
async def test_a_worker_killed_at_a_step_is_made_up_for(axis: Installation, point: str) -> None:
    ids = await fill(axis)
    worker = start(axis, point, "3")
    assert await asyncio.to_thread(worker.wait, 120) == -signal.SIGKILL
    async with axis.running():
        await until_depth(axis, INTAKE_QUEUE, 0)
        for package_id in ids:
            await axis.verdict(package_id)
    await audit(axis, ids)


@pytest.mark.slow
async def test_workers_killed_at_any_moment_under_load_lose_nothing(
    axis_on_postgresql: Installation,
) -> None:
    axis = axis_on_postgresql
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    chance = random.Random(seed)
    ids = await fill(axis, 300)
    for _ in range(6):
        before = axis.count("package")
        worker = start(axis, "never", "0", examiners=1)
        async with asyncio.timeout(120):
            # The kill comes a chosen number of packages later, so it always hits work under way.
            while axis.count("package") < min(before + chance.randrange(1, 40), 290):
                await asyncio.sleep(0.005)
        worker.kill()
        assert await asyncio.to_thread(worker.wait, 120) == -signal.SIGKILL
    async with axis.running():
        for package_id in ids:
            await axis.verdict(package_id)
        await until_depth(axis, INTAKE_QUEUE, 0)
    await audit(axis, ids)
