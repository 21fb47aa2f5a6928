"""signxml checks each accepted package once in the background, or before its acceptance."""

from __future__ import annotations

import asyncio
import os
from datetime import timedelta
from uuid import UUID

import pytest
import sqlalchemy as sa
from msgspec.structs import replace

from axis.envelope.limits import PackageLimits
from axis.errors import AxisError
from axis.formats.parser_process import ParserProcess
from axis.operations.doctor.runner import run_checks
from axis.services.installation.alarms import resolve_alarm
from axis.services.packages import signxml_checks, signxml_process
from axis.services.packages.signxml_checks import SignxmlChecker
from axis.store.alarms import select_alarms
from axis.store.engine import transaction
from axis.store.migrate import downgrade_schema, upgrade_schema
from axis.store.signxml_checks import select_outcome_totals
from axis.store.tables.delivery import PACKAGE
from axis.workers.relay.inspectors import PackageInspectors
from axis.workers.relay.run import create_relay_worker
from axis.workers.scheduler.process import SchedulerProcess
from axis.workers.serve.collector import AxisMetricsCollector
from tests.support.batch_axis import MINISTRY, World
from tests.support.documents import document


@pytest.fixture(scope="module")
def process():
    with signxml_process.create_signxml_process() as shared:
        yield shared


@pytest.fixture
def world(axis) -> World:
    return World.open(axis)


@pytest.fixture
def checker(world: World, process, monkeypatch) -> SignxmlChecker:
    monkeypatch.setattr(SignxmlChecker, "close", lambda _: None)  # the tests share the process
    return SignxmlChecker(
        engine=world.engine, bodies=world.axis.bodies, clock=lambda: world.now, process=process
    )


def send(world: World, count: int = 1, content: bytes = b"%PDF-1.4") -> list[UUID]:
    first = world.axis.count("package")
    return world.relay(*(world.sign(document(first + n + 1), content) for n in range(count)))


def run_round(checker: SignxmlChecker) -> dict[str, int]:
    while checker.check_batch():
        pass
    with transaction(checker.engine) as connection:
        return select_outcome_totals(connection)


def change(world: World, package_id: UUID, **values) -> None:
    with transaction(world.engine) as connection:
        connection.execute(sa.update(PACKAGE).where(PACKAGE.c.id == package_id).values(values))


def diagnose(world: World, hours: int = 0):
    later = world.now + timedelta(hours=hours)
    (outcome,) = run_checks(world.axis.settings, ["signxml"], now=lambda: later)
    return dict(outcome.facts), [problem.code for problem in outcome.troubles]


def test_each_accepted_package_is_counted_once(world: World, checker, monkeypatch) -> None:
    monkeypatch.setattr(signxml_checks, "_BATCH_PACKAGES", 2)
    _, unsigned, weak, large, purged, lost = send(world, 6)
    world.relay(b"<refused/>")
    change(world, unsigned, weak="legacy-unsigned")
    change(world, weak, weak="legacy-sha1")
    change(world, large, size_bytes=1 << 25)
    change(world, purged, purged=True)
    world.axis.bodies.remove(world.package(lost).digest)
    assert diagnose(world, hours=7)[1] == ["doctor.signxml-backlog"]
    reasons = ["content-lost", "purged", "too-large", "unsigned", "weak"]
    assert run_round(checker) == run_round(checker) == dict.fromkeys(["agreed", *reasons], 1)
    unchecked = ", ".join(f"1 {reason}" for reason in reasons)
    assert diagnose(world, hours=7) == ({"agreed": 1, "disagreed": 0, "unchecked": unchecked}, [])
    # A late commit has an earlier time than the packages that are checked already.
    change(world, send(world)[0], decided_at=world.now - timedelta(days=1))
    collector = AxisMetricsCollector(world.axis.settings, world.engine, lambda: world.now)
    assert ("axis_signxml_backlog_seconds", (), 86_400) in collector._read_database_metrics()
    assert run_round(checker)["agreed"] == 2
    assert ("axis_signxml_packages", ("agreed",), 2) in collector._read_database_metrics()


def test_a_disagreement_raises_an_alarm_that_can_be_ended(world: World, checker) -> None:
    (wrong,) = send(world)
    body = world.axis.bodies.read(world.package(wrong).digest)
    changed = body.replace(MINISTRY.encode(), b"000.00.00.G23")
    change(world, wrong, digest=world.axis.bodies.put(changed).digest)
    assert run_round(checker) == {"disagreed": 1}
    with transaction(world.engine) as connection:
        (alarm,) = select_alarms(connection)
    assert (alarm.code, alarm.subject) == ("signxml.disagreement", str(wrong))
    resolve_alarm(world.engine, alarm.code, alarm.subject, now=world.now)
    run_round(checker)
    assert world.axis.count("alarm", "ended_at is null") == 0


def test_the_check_pauses_while_the_intake_is_busy(world: World, checker, monkeypatch) -> None:
    monkeypatch.setattr(signxml_checks, "BUSY_PACKAGES", 3)
    send(world, 3)
    assert run_round(checker) == {}
    world.now += timedelta(seconds=3)
    assert run_round(checker) == {"agreed": 3}


def test_unreadable_storage_is_retried_and_one_file_blocks_no_other(world: World, checker) -> None:
    first, _ = send(world, 2)
    root = world.axis.bodies.root
    away = root.rename(root.with_name("away"))
    with pytest.raises(AxisError, match=r"^body\.store-unavailable"):
        run_round(checker)
    away.rename(root)
    path = world.axis.bodies.get_path(world.package(first).digest)
    path.rename(away)
    path.mkdir()
    assert run_round(checker) == {"agreed": 1}
    path.rmdir()
    away.rename(path)
    assert run_round(checker) == {"agreed": 2}


@pytest.mark.slow
@pytest.mark.parametrize("failure", ["os.abort()", "time.sleep(600)"])
def test_a_package_that_ends_or_hangs_the_process_blocks_no_other(
    world: World, checker, tmp_path, monkeypatch, failure: str
) -> None:
    (tmp_path / "fragile.py").write_text(
        "import os, time\nfrom axis.formats.parser_process import serve_requests\n"
        f"serve_requests(lambda body: {failure} if len(body) > 50_000 else {{'outcome': 'agreed'}},"
        " memory_bytes=1 << 30)"
    )
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)
    send(world, content=b"%PDF" + bytes(60_000))
    send(world)
    with ParserProcess("fragile", "examine.unavailable", cpu_s=5, timeout_s=3) as checker.process:
        assert run_round(checker) == {"agreed": 1, "resource-limit": 1}


@pytest.mark.fresh_database
def test_packages_from_before_the_upgrade_are_no_backlog(world: World, checker) -> None:
    send(world)
    downgrade_schema(world.engine, "0046_audit_files")
    upgrade_schema(world.engine)
    assert diagnose(world, hours=7)[1] == []
    send(world)
    assert run_round(checker) == {"agreed": 1}


async def test_the_scheduler_runs_the_check(axis_on_postgresql) -> None:
    world = World.open(axis := axis_on_postgresql)
    send(world)
    settings = replace(axis.settings, trust=replace(axis.settings.trust, signxml_every_s=0.05))
    stop = asyncio.Event()
    task = asyncio.create_task(SchedulerProcess(axis.engine, settings, axis.sealer).run(stop))
    try:
        async with asyncio.timeout(60):
            while not axis.count("package", "signxml = 'agreed'"):
                await asyncio.sleep(0.05)
    finally:
        stop.set()
        await task


def test_a_relay_that_requires_signxml_refuses_only_a_disagreement(world, monkeypatch) -> None:
    world.axis.examiners = PackageInspectors(
        processes=0, limits=PackageLimits(), second_opinion=True, signxml=True
    )
    world.worker, body = world.axis.make_worker(), world.sign(document(1))
    with monkeypatch.context() as patch:
        patch.setattr("signxml.XMLVerifier._get_digest", lambda *_: b"another digest")
        (refused,) = world.relay(body)
        assert world.answer(refused) == "signature.verifiers-disagree"
        assert world.axis.count("package", "signxml is not null") == 0
        patch.setattr("axis.trust.signxml_check.MAX_SIGNXML_BYTES", 100)
        assert world.answer(send(world)[0]) == "accepted"
    assert world.answer(*world.relay(body)) == "accepted"
    assert world.axis.count("package", "signxml = 'pending'") == 2


@pytest.mark.system
def test_the_setting_reaches_the_inspection_processes(axis_on_postgresql) -> None:
    axis = axis_on_postgresql
    axis.settings.path(axis.settings.notary.salt_key).touch(0o600)
    axis.settings.path(axis.settings.notary.salt_key).write_bytes(bytes(32))
    trust = replace(axis.settings.trust, require_signxml=True)
    worker = create_relay_worker(replace(axis.settings, trust=trust))
    with worker.examiners as examiners:
        assert examiners.reads_files
        (found,) = examiners.inspect_packages([World.open(axis).sign(document(1))])
    worker.engine.dispose()
    assert found.signature.signxml == "agreed"
