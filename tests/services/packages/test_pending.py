"""A waiting sender gets a verdict, even if RabbitMQ lost its data or the relay failed."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from uuid import UUID

import pytest
import sqlalchemy as sa

from axis.broker.connection import open_channel, open_connection
from axis.broker.notices import IntakeNotice, encode_notice
from axis.broker.topology import INTAKE_QUEUE, PARKED_QUEUE, declare_topology
from axis.services.packages.pending import (
    MAX_AUTOMATIC_RETRIES,
    WORKER_ENDED_CAUSE,
    PackageResubmitter,
    take_message,
)
from axis.store.engine import transaction
from axis.store.pending_packages import (
    REPUBLISH_AFTER,
    insert_pending_packages,
    list_pending_packages,
    mark_packages_set_aside,
)
from tests.support.documents import G22, document, package
from tests.support.installation import Installation
from tests.support.queues import queue_depth, until_depth
from tests.support.scheduler import Time


def resubmission(axis: Installation, time: Time | None = None) -> PackageResubmitter:
    return PackageResubmitter(
        engine=axis.engine, amqp=axis.settings.amqp, clock=time or Time(datetime.now(UTC))
    )


async def promised(axis: Installation, number: int = 1) -> IntakeNotice:
    """Submit a package and tell its sender to wait."""
    ticket = await axis.submit(axis.sign(G22, package(document(number))), system="vpcp")
    assert ticket.notice is not None
    with transaction(axis.engine) as connection:
        insert_pending_packages(connection, [ticket.notice])
    return ticket.notice


async def purge(axis: Installation, queue: str = INTAKE_QUEUE) -> None:
    async with open_connection(axis.settings.amqp.url, name="test") as connection:
        await (await open_channel(connection, confirms=False)).queue_delete(queue)


async def park(axis: Installation, *bodies: bytes) -> None:
    async with open_connection(axis.settings.amqp.url, name="test") as connection:
        channel = await open_channel(connection, confirms=True)
        await declare_topology(channel)
        for body in bodies:
            await channel.basic_publish(body, routing_key=PARKED_QUEUE)


async def test_what_a_lost_queue_held_is_judged_after_the_start(axis: Installation) -> None:
    notice = await promised(axis)
    await purge(axis)
    assert await resubmission(axis).run_round() == 1
    async with axis.running():
        assert (await axis.verdict(notice.package_id)).accepted
    assert await resubmission(axis).run_round() == 0
    assert axis.count("unjudged_package") == 0


async def test_a_package_is_told_of_again_less_and_less_often(
    axis_on_postgresql: Installation,
) -> None:
    axis = axis_on_postgresql
    await promised(axis)
    time = Time(datetime.now(UTC))
    work = resubmission(axis, time)
    told = [await work.run_round()]  # the notice is still in the queue
    for _ in range(8):
        time.at += REPUBLISH_AFTER
        told.append(await work.run_round())
    assert told == [0, 1, 0, 1, 0, 0, 0, 1, 0]
    assert await queue_depth(axis, INTAKE_QUEUE) == 4


@pytest.mark.system
async def test_what_was_set_aside_is_tried_after_a_restart_but_not_for_ever(
    axis: Installation,
) -> None:
    notice = await promised(axis)
    await purge(axis)
    for _ in range(MAX_AUTOMATIC_RETRIES - 1):
        with transaction(axis.engine) as connection:
            mark_packages_set_aside(connection, [(notice, "KeyError")], at=datetime.now(UTC))
        time = Time(datetime.now(UTC))
        work = resubmission(axis, time)
        assert await work.run_round() == 1
        assert await work.run_round() == 0
    with transaction(axis.engine) as connection:
        mark_packages_set_aside(connection, [(notice, "KeyError")], at=datetime.now(UTC))
    assert await resubmission(axis).run_round() == 0
    assert await resubmission(axis).resubmit_all(["nghean"]) == 0  # another system's
    assert await resubmission(axis).resubmit_all(None) == 1
    async with axis.running():
        assert (await axis.verdict(notice.package_id)).accepted


async def test_packages_leave_the_parking_queue_and_what_is_no_notice_stays(
    axis_on_postgresql: Installation,
) -> None:
    axis = axis_on_postgresql
    notice = await promised(axis)
    work = resubmission(axis)
    assert await work.run_round() == 0
    await park(axis, b"garbage", encode_notice(notice))
    assert await work.run_round(checks_parked=True) == 0  # it waits for a person, or for a restart
    await until_depth(axis, PARKED_QUEUE, 1)
    with transaction(axis.engine) as connection:
        (found,) = list_pending_packages(connection)
    assert (found.notice.package_id, found.cause) == (notice.package_id, WORKER_ENDED_CAUSE)
    assert await resubmission(axis).run_round() == 1
    assert await queue_depth(axis, PARKED_QUEUE) == 1


@pytest.mark.fresh_database
async def test_a_parked_package_is_not_returned_to_its_queue_while_writes_fail(axis_on_postgresql):
    """RabbitMQ 4 counts such returns, and drops a message after twenty of them."""
    axis = axis_on_postgresql
    await park(axis, encode_notice(await promised(axis)))
    with transaction(axis.engine) as connection:
        connection.exec_driver_sql("alter table unjudged_package add check (false) not valid")
    for _ in range(25):
        async with open_connection(axis.settings.amqp.url, name="test") as broker:
            with pytest.raises(sa.exc.IntegrityError):
                await resubmission(axis).record_parked(await open_channel(broker, confirms=True))
        await until_depth(axis, PARKED_QUEUE, 1)
    async with open_connection(axis.settings.amqp.url, name="test") as broker:
        message = await take_message(await open_channel(broker, confirms=False), PARKED_QUEUE)
    assert not message.redelivered


@pytest.mark.parametrize("accepted_before", [True, False])
async def test_an_old_refusal_is_not_the_answer_to_what_was_sent_again(
    axis_on_postgresql: Installation, accepted_before: bool
) -> None:
    axis = axis_on_postgresql
    body = axis.sign(G22, package(document())) if accepted_before else b"<no-package/>"
    async with axis.running():
        ticket = await axis.submit(body, system="vpcp")
        assert (await axis.verdict(ticket.package_id)).accepted is accepted_before
    assert ticket.notice is not None
    again = IntakeNotice(
        package_id=ticket.package_id,
        system_id="vpcp",
        digest=ticket.notice.digest,
        size_bytes=ticket.size_bytes,
        door="test",
        received_at=datetime.now(UTC) + timedelta(minutes=1),
    )
    with transaction(axis.engine) as connection:
        insert_pending_packages(connection, [again])
    assert await resubmission(axis).run_round() == (0 if accepted_before else 1)


def test_nothing_is_known_of_a_package_that_nobody_waits_for(axis: Installation) -> None:
    with transaction(axis.engine) as connection:
        assert list_pending_packages(connection, [UUID(int=1)]) == []
