"""An idle scheduler skips its rounds, and runs the next one when any process has created work."""

import asyncio
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from uuid import uuid4

import pytest
import sqlalchemy as sa

from axis.broker.notices import IntakeNotice
from axis.directory.systems import plan_office_assignment
from axis.directory.values import to_micros
from axis.store.due_work import WorkState, select_action_work
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.lock import hold_role_lock
from axis.store.pending_packages import insert_pending_packages
from axis.workers.scheduler import resting
from axis.workers.scheduler.indexing import IndexingJob
from axis.workers.scheduler.process import SchedulerProcess
from axis.workers.scheduler.resting import ProbeSession, WorkGate
from tests.support.batch_axis import UNCONNECTED, World
from tests.support.documents import document
from tests.support.installation import build
from tests.support.ports import REFUSING


@contextmanager
def open_gate(engine, probe):
    with hold_role_lock(engine, "clock") as lock:
        yield WorkGate(ProbeSession(lock), probe)


def count_statements(function):
    statements = []

    def record(*args):
        statements.append(args[2])

    sa.event.listen(sa.Engine, "before_cursor_execute", record)
    try:
        return function(), len(statements)
    finally:
        sa.event.remove(sa.Engine, "before_cursor_execute", record)


async def test_rounds_are_skipped_until_there_is_work(axis):
    world = World.open(axis)
    scheduler = SchedulerProcess(axis.engine, axis.settings, axis.sealer, clock=lambda: world.now)

    async def run_until_idle():
        assert gate.has_work()
        for _ in range(3):  # the changes of a round cause another one
            await scheduler.run_round()
            if not gate.has_work():
                break
        assert count_statements(gate.has_work) == (False, 1)

    with open_gate(axis.engine, scheduler._find_work) as gate:
        await run_until_idle()
        held = world.send(document(1, to=(UNCONNECTED,)))
        await run_until_idle()
        assert world.states(held) == {UNCONNECTED: "held"}

        start = world.now + timedelta(seconds=20)
        times = {"start": to_micros(start), "now": world.now}
        world.change(lambda d: plan_office_assignment(d, "khac", [UNCONNECTED], **times))
        await run_until_idle()
        assert world.states(held) == {UNCONNECTED: "held"}
        world.now = start
        await run_until_idle()
        assert world.states(held) == {UNCONNECTED: "routed"}

        for step in (timedelta(minutes=1), timedelta(hours=-1)):  # expiry and reminders
            world.now += step
            await run_until_idle()

        notice = IntakeNotice(
            package_id=uuid4(),
            system_id="vpcp",
            digest="00" * 32,
            size_bytes=1,
            door="test",
            received_at=world.now,
        )
        with transaction(axis.engine) as connection:
            insert_pending_packages(connection, [notice])
        assert gate.has_work()


async def test_the_queues_are_checked_again_as_soon_as_rabbitmq_is_back(tmp_path, sqlite_engine):
    axis = build(tmp_path, sqlite_engine, f"amqp://127.0.0.1:{REFUSING}/", now=datetime.now(UTC))
    scheduler = SchedulerProcess(axis.engine, axis.settings, axis.sealer)
    with open_gate(axis.engine, scheduler._find_work) as gate:
        for _ in range(3):
            assert gate.has_work()
            await scheduler.run_round()


def test_indexing_rests_until_a_package_arrives_or_the_hour_needs_a_count(tmp_path, engine):
    world = World.open(build(tmp_path, engine, "amqp://unused", now=datetime.now(UTC)))
    world.now = world.now.replace(minute=58, second=20) + timedelta(hours=1)
    job = IndexingJob(engine=engine, clock=lambda: world.now)

    def run_after(seconds):
        world.now += timedelta(seconds=seconds)
        if has_work := gate.has_work():
            job.run_round()
        return has_work

    with open_gate(engine, job.find_work) as gate:
        assert [run_after(0), run_after(29)] == [True, False]
        world.send(document())  # it takes a second
        assert [run_after(0), run_after(25), run_after(5)] == [True, False, True]
        assert [run_after(35), run_after(5)] == [False, True]  # a new hour
        assert not run_after(120)  # its count cannot have changed
    assert world.axis.count("document_search") == 1


async def test_work_that_a_probe_overlooks_is_only_delayed(sqlite_engine, monkeypatch):
    with open_gate(sqlite_engine, lambda _: WorkState(False)) as gate:
        assert [gate.has_work(), gate.has_work()] == [True, False]
        monkeypatch.setattr(resting, "MAX_REST_S", 0.05)
        await asyncio.wait_for(gate.wait(0.01), 60)


def test_a_lost_lock_is_reported_to_every_task(postgresql_engine):
    with open_gate(postgresql_engine, select_action_work) as gate:
        with transaction(postgresql_engine) as connection:
            connection.exec_driver_sql(
                "select pg_terminate_backend(pid, 60000) from pg_locks join pg_database d"
                " on d.oid = database where locktype = 'advisory' and datname = current_database()"
            )
        for each in (gate, WorkGate(gate.session, select_action_work)):
            with pytest.raises(DatabaseUnavailableError):
                each.has_work()
