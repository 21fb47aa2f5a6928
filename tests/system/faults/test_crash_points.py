"""After a process is killed at any named point, the next one finishes its work exactly once."""

from __future__ import annotations

import asyncio
import signal
from datetime import UTC, datetime
from pathlib import Path

import msgspec
import pytest

from axis.delivery.transport.states import DeliveryState
from axis.services.audit.consistency import check_consistency
from axis.services.deliveries.due import DeliveryScheduler
from axis.services.deliveries.mailbox import confirm_delivery, fetch_delivery
from axis.services.installation.key_files import create_notary_key
from axis.store.deliveries import list_package_deliveries
from axis.store.engine import transaction
from axis.workers.notary.process import sequence_pending_entries
from axis.workers.scheduler.process import SchedulerProcess
from tests.support.bulk_deliveries import put
from tests.support.documents import G22, H14, H41, document, package
from tests.support.forks import Fork
from tests.support.installation import Installation
from tests.support.scheduler import told
from tests.system.faults.crashing import POINTS, later, much_later


async def killed(axis: Installation, point: str, delivery_id: object = "") -> None:
    """Run the work of a crash point in a separate process until it is killed there."""
    config = Path(axis.settings.home) / "axis.toml"
    config.write_bytes(msgspec.toml.encode(axis.settings))
    fork = Fork("tests.system.faults.crashing", point, str(delivery_id), AXIS_CONFIG=str(config))
    assert await asyncio.to_thread(fork.wait) == -signal.SIGKILL


def points(job: str) -> list[str]:
    return [point for point, (of, *_) in POINTS.items() if of == job]


async def a_document(axis: Installation):
    async with axis.running():
        ticket = await axis.submit(axis.sign(G22, package(document(to=(H14,)))), system="vpcp")
        await axis.verdict(ticket.package_id)
    with transaction(axis.engine) as connection:
        return list_package_deliveries(connection, [ticket.package_id])[0]


def sound(axis: Installation) -> None:
    assert list(check_consistency(axis.engine, axis.bodies, axis.sealer, deep=True)) == []


@pytest.mark.parametrize("point", points("fetch") + points("confirm"))
async def test_a_mailbox_killed_at_a_point_delivers_exactly_once(
    axis: Installation, point: str
) -> None:
    delivery = await a_document(axis)
    facts = {"delivery_id": delivery.id, "system_id": "khac", "now": datetime.now(UTC)}
    if point.startswith("confirm"):
        fetch_delivery(axis.engine, axis.bodies, axis.sealer, **facts)
    await killed(axis, point, delivery.id)
    sound(axis)
    fetch_delivery(axis.engine, axis.bodies, axis.sealer, **facts)
    assert confirm_delivery(axis.engine, axis.sealer, **facts).state is DeliveryState.CONFIRMED
    assert axis.count("ledger_inbox", f"delivery_id = '{_written(axis, delivery.id)}'") == 3
    sound(axis)


@pytest.mark.parametrize("point", points("tell"))
async def test_a_scheduler_killed_at_a_point_sends_all_notices(
    axis: Installation, point: str
) -> None:
    deliveries = put(axis, 20, at=datetime.now(UTC))
    await killed(axis, point)
    await SchedulerProcess(axis.engine, axis.settings, axis.sealer, clock=later).notify()
    assert set(await told(axis)) == {delivery.id for delivery in deliveries}
    assert axis.count("delivery", "offered_at is not null") == 20


@pytest.mark.parametrize("point", points("expire"))
async def test_a_scheduler_killed_at_a_point_expires_each_delivery_once(
    axis: Installation, point: str
) -> None:
    put(axis, 5, at=datetime.now(UTC))
    await killed(axis, point)
    DeliveryScheduler(
        engine=axis.engine, settings=axis.settings.clock, sealer=axis.sealer, clock=much_later
    ).expire_deliveries()
    assert axis.count("delivery", "state = 'expired'") == axis.count("ledger_inbox") == 5


@pytest.mark.parametrize("point", points("notary"))
async def test_a_notary_killed_at_a_point_leaves_a_valid_ledger(
    axis: Installation, point: str
) -> None:
    create_notary_key(axis.settings.path(axis.settings.notary.key))
    await a_document(axis)
    await killed(axis, point)
    async with axis.running():
        ticket = await axis.submit(axis.sign(G22, package(document(2, to=(H41,)))), system="vpcp")
        await axis.verdict(ticket.package_id)
    sequence_pending_entries(axis.engine, axis.settings)
    assert axis.count("ledger_inbox") == 0
    assert axis.count("ledger_entry") == 4
    assert axis.count("ledger_checkpoint") >= 1
    sound(axis)


def _written(axis: Installation, identifier: object) -> str:
    """Return an id as the database writes it."""
    return (
        str(identifier)
        if axis.engine.dialect.name == "postgresql"
        else str(identifier).replace("-", "")
    )
