"""The scheduler finds a broken delivery invariant, and the commands report it until it is over."""

from __future__ import annotations

import json
from datetime import timedelta
from uuid import UUID

import pytest
import sqlalchemy as sa

from axis.envelope.values import BusinessType
from axis.operations.doctor.runner import run_checks
from axis.services.deliveries import invariants
from axis.services.deliveries.invariants import InvariantChecker
from axis.store.alarms import select_alarms
from axis.store.engine import transaction
from axis.store.ledger import claim_notary_role, sequence_entries
from axis.store.tables.delivery import DELIVERY
from tests.support.batch_axis import OTHER, PROVINCE, World, change_of
from tests.support.commands import call
from tests.support.documents import document

PAPER = document(1, to=(PROVINCE, OTHER))


@pytest.fixture
def world(axis) -> World:
    return World.open(axis)


@pytest.fixture
def checker(world: World) -> InvariantChecker:
    return InvariantChecker(engine=world.engine, clock=lambda: world.now)


def send_and_recall(world: World) -> tuple[UUID, UUID]:
    letter = world.send(PAPER)
    return letter, world.send(change_of(PAPER, BusinessType.RECALL, to=[PROVINCE]))


def edit(world: World, package_id: UUID, **values) -> None:
    with transaction(world.engine) as connection:
        key = DELIVERY.c.package_id == package_id, DELIVERY.c.address == PROVINCE
        connection.execute(sa.update(DELIVERY).where(*key).values(values))


def run_round(checker: InvariantChecker, world: World, seconds: float = 60) -> list[str]:
    """Append the new ledger entries, run the check, and return the codes of the active alarms."""
    world.now += timedelta(seconds=seconds)
    with transaction(world.engine) as connection:
        epoch = claim_notary_role(connection, "test", world.now)
        sequence_entries(connection, log=2026, epoch=epoch, limit=1000)
    while checker.check_batch():
        pass
    with transaction(world.engine) as connection:
        return [alarm.code for alarm in select_alarms(connection)]


def read(world: World, *words: str) -> tuple[int, list[dict]]:
    result = call(world.axis, *words, "--json")
    return result.exit_code, [json.loads(line) for line in result.stdout.splitlines()]


def diagnose(world: World, name: str, hours: int = 0) -> list[str]:
    later = world.now + timedelta(hours=hours)
    (outcome,) = run_checks(world.axis.settings, [name], now=lambda: later)
    return [problem.code for problem in outcome.troubles]


def test_a_violation_is_reported_until_it_is_repaired_or_dismissed(
    world: World, checker, monkeypatch
) -> None:
    monkeypatch.setattr(invariants, "_BATCH_ENTRIES", 2)
    letter, recall = send_and_recall(world)
    assert run_round(checker, world) == []
    edit(world, letter, state="routed")
    world.take(world.deliveries(letter)[OTHER])
    assert run_round(checker, world) == ["delivery.invariant"]

    expected = {"document": str(letter), "office": PROVINCE, "delivery_invariant": "recall-stops"}
    code, (finding,) = read(world, "audit", "consistency", "--no-queues")
    assert (code, finding["what"]) == (1, "delivery-invariant")
    assert finding.items() >= expected.items()
    code, (status,) = read(world, "status", str(letter))
    assert code == 1
    assert status["violations"][0].items() >= expected.items()
    code, (overview,) = read(world, "status")
    assert code == 1
    assert "delivery.invariant" in [problem["name"] for problem in overview["problems"]]
    result = call(world.axis, "doctor", "--only", "invariants")
    assert result.exit_code == 1
    assert PROVINCE in result.stdout

    edit(world, letter, state="recalled")
    world.take(world.deliveries(recall)[PROVINCE], keep=False)
    assert run_round(checker, world) == []
    edit(world, letter, state="routed")
    world.take(world.deliveries(recall)[PROVINCE])
    assert run_round(checker, world) == ["delivery.invariant"]

    subject = f"{letter}/recall-stops"
    assert call(world.axis, "alert", "end", "delivery.invariant", subject).exit_code == 0
    world.report("03", PAPER, by=OTHER)
    assert run_round(checker, world) == []
    assert read(world, "audit", "consistency", "--no-queues") == (0, [])


def test_a_postponed_or_failed_check_is_not_lost(world: World, checker, monkeypatch) -> None:
    monkeypatch.setattr(invariants, "_PAUSE_PER_RECIPIENT", timedelta(minutes=5))
    letter, recall = send_and_recall(world)
    assert run_round(checker, world) == []
    assert diagnose(world, "invariant-check", hours=7) == []
    world.take(world.deliveries(letter)[OTHER])
    with monkeypatch.context() as patch:
        patch.setattr(invariants, "find_violations", lambda *_: 1 / 0)
        assert run_round(checker, world) == []
        assert diagnose(world, "invariant-check", hours=7) == ["doctor.invariants-unchecked"]
        restarted = InvariantChecker(engine=world.engine, clock=lambda: world.now)
        assert run_round(restarted, world) == ["delivery.unchecked"]
        _, (finding,) = read(world, "audit", "consistency", "--no-queues")
        assert (finding["what"], finding["name"]) == ("document-unchecked", str(letter))
    assert diagnose(world, "invariants") == ["delivery.unchecked"]
    world.take(world.deliveries(recall)[PROVINCE])
    assert run_round(restarted, world) == []


def test_a_misdelivery_is_reported_only_if_the_scheduler_leaves_it(world: World, checker) -> None:
    letter = world.send(PAPER)
    world.send(change_of(PAPER, BusinessType.UPDATE, to=[OTHER]))
    world.take(world.deliveries(letter)[PROVINCE])
    edit(world, letter, office_id="another-office")
    assert run_round(checker, world) == []
    assert run_round(checker, world, seconds=301) == ["delivery.invariant"]
