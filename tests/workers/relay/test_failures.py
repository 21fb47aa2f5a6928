"""A package that the axis fails on does not affect others, and an outage is not a failure."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection
from datetime import UTC, datetime
from uuid import UUID

import pytest

from axis.broker.topology import INTAKE_QUEUE, PARKED_QUEUE, get_delay_queue, get_system_queue
from axis.delivery.transport.lanes import PriorityLane
from axis.store.bodies import DiskBodyStore
from axis.store.engine import transaction
from axis.store.pending_packages import PendingPackage, list_pending_packages
from axis.workers.relay import pipeline, worker
from tests.support.documents import G22, H41, document, package
from tests.support.installation import Installation
from tests.support.queues import queue_depth, until_depth

CARRIED = {"inline_bytes": 1 << 16}


async def fill(axis: Installation, count: int, **options: int) -> list[UUID]:
    packages = [axis.sign(G22, package(document(number))) for number in range(count)]
    tickets = await axis.submit_all(packages, system="vpcp", **options)
    return [ticket.package_id for ticket in tickets]


async def set_aside(axis: Installation, package_ids: Collection[UUID]) -> list[PendingPackage]:
    """Wait until the packages are set aside."""
    async with asyncio.timeout(60):
        while True:
            with transaction(axis.engine) as connection:
                failed = [
                    package
                    for package in list_pending_packages(connection, package_ids)
                    if package.cause
                ]
            if len(failed) == len(package_ids):
                return failed
            await asyncio.sleep(0.05)


@pytest.mark.parametrize("step", ["validate_submission", "commit_batch"])
async def test_a_package_that_wakes_a_bug_is_set_aside_and_its_neighbours_are_judged(
    axis: Installation, monkeypatch: pytest.MonkeyPatch, step: str
) -> None:
    ids = await fill(axis, 9)
    culprits = {ids[2], ids[7]}
    real: Callable = getattr(pipeline, step)

    def broken(*args, **kwargs):
        judged = (
            [args[0]] if step == "validate_submission" else [package.notice for package in args[1]]
        )
        if culprits & {notice.package_id for notice in judged}:
            raise KeyError("a bug")
        return real(*args, **kwargs)

    monkeypatch.setattr(pipeline, step, broken)
    async with axis.running():
        failed = await set_aside(axis, culprits)
        assert {package.cause for package in failed} == {"KeyError"}
        for package_id in set(ids) - culprits:
            assert (await axis.verdict(package_id)).accepted
    assert axis.count("package") == 7
    assert await queue_depth(axis, INTAKE_QUEUE) == 0


@pytest.mark.system
@pytest.mark.parametrize(
    "how",
    [
        "missing",
        *(pytest.param(how, marks=pytest.mark.slow) for how in ("unreadable", "not mounted")),
    ],
)
async def test_while_the_store_is_away_packages_wait_and_none_is_blamed(
    axis_on_postgresql: Installation, how: str
) -> None:
    axis = axis_on_postgresql
    ids = await fill(axis, 4)
    bodies = axis.bodies.root
    aside = bodies.rename(bodies.with_name("bodies.aside"))
    if how == "unreadable":
        bodies.write_bytes(b"")  # a file where a folder should be
    elif how == "not mounted":
        (bodies / "incoming").mkdir(parents=True)  # like a process that starts then
    async with axis.running():
        async with asyncio.timeout(60):
            while sum(len(outcome.postponed) for outcome in axis.outcomes) < 3 * len(ids):
                await asyncio.sleep(0.05)
        if how == "unreadable":
            bodies.unlink()
        elif how == "not mounted":
            (bodies / "incoming").rmdir()
            bodies.rmdir()
        aside.rename(bodies)
        for package_id in ids:
            assert (await axis.verdict(package_id)).accepted
        await until_depth(axis, get_delay_queue(PriorityLane.NORMAL, 0), 0)
    assert await queue_depth(axis, PARKED_QUEUE) == 0
    assert axis.count("unjudged_package") == 0


async def test_a_body_that_is_lost_alone_is_the_fault_of_one_package(
    axis_on_postgresql: Installation,
) -> None:
    axis = axis_on_postgresql
    ids = await fill(axis, 3)
    tickets = await axis.submit_all([axis.sign(G22, package(document(99)))], system="vpcp")
    axis.bodies.remove(tickets[0].digest)
    async with axis.running():
        (lost,) = await set_aside(axis, [tickets[0].package_id])
        assert lost.cause == "body.missing"
        assert lost.set_aside_at is not None
        assert lost.set_aside_at <= datetime.now(UTC)
        for package_id in ids:
            assert (await axis.verdict(package_id)).accepted


async def test_a_carried_package_that_cannot_be_stored_is_not_recorded(
    axis: Installation, monkeypatch: pytest.MonkeyPatch
) -> None:
    packages = [axis.sign(G22, package(document(number))) for number in range(3)]
    first, culprit, last = await axis.submit_all(packages, system="vpcp", **CARRIED)
    real = DiskBodyStore.put_all

    def put_all(self, bodies):
        if culprit.digest in bodies:
            raise KeyError("a bug")
        real(self, bodies)

    monkeypatch.setattr(DiskBodyStore, "put_all", put_all)
    async with axis.running():
        await set_aside(axis, [culprit.package_id])
        for ticket in (first, last):
            assert (await axis.verdict(ticket.package_id)).accepted
            assert axis.bodies.has(ticket.digest)
    assert axis.count("package") == 2


async def test_a_batch_is_stored_before_its_transaction_begins(
    axis: Installation, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A slow store therefore holds no database lock."""
    ids, steps = await fill(axis, 3, **CARRIED), []

    def observe(owner, name):
        real = getattr(owner, name)

        def call(*args, **options):
            steps.append(name)
            result = real(*args, **options)
            steps.append(name)
            return result

        monkeypatch.setattr(owner, name, call)

    observe(DiskBodyStore, "put_all")
    observe(pipeline, "commit_batch")
    async with axis.running():
        for package_id in ids:
            assert (await axis.verdict(package_id)).accepted
    assert steps == ["put_all", "put_all", "commit_batch", "commit_batch"] * (len(steps) // 4)
    assert axis.count("package") == axis.count("delivery") == 3


async def test_a_relay_that_loses_only_its_publishing_channel_reconnects_and_notifies(
    axis_on_postgresql: Installation, monkeypatch: pytest.MonkeyPatch
) -> None:
    axis, channels, real = axis_on_postgresql, [], worker.NoticePublisher
    monkeypatch.setattr(
        worker, "NoticePublisher", lambda c, **rest: channels.append(c) or real(c, **rest)
    )
    queue = get_system_queue("nghean", PriorityLane.NORMAL)
    async with axis.running():
        for number in (1, 2):
            letter = axis.sign(G22, package(document(number, to=(H41,))))
            await axis.verdict((await axis.submit(letter, system="vpcp")).package_id)
            await until_depth(axis, queue, number)
            if number == 1:
                async with asyncio.timeout(60):
                    while not axis.outcomes:  # the first batch is acknowledged
                        await asyncio.sleep(0.02)
                await channels[0].close()
    assert len(channels) == 2
