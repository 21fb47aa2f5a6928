"""The delivery invariants hold across restores, or else the sender reads that it cannot know.

The oracle is the diary of what people did, which a restore does not touch.
"""

import random
import sqlite3
from contextlib import closing
from dataclasses import replace
from datetime import timedelta

import pytest
from msgspec import structs

from adapters.tools.chaos.search.histories import History
from adapters.tools.chaos.search.papers import CODES, PAPERS
from adapters.tools.chaos.search.scene import NAMES
from axis.delivery.document_state import derive_document_state
from axis.delivery.invariants import find_violations
from axis.delivery.model.restores import REPAIR_ROUTED_AT
from axis.ledger.gap import GapStatement, build_gap_entry
from axis.services.packages.commit import commit_batch
from axis.services.recovery.items import make_item
from axis.services.recovery.systems import report_repair
from axis.store.engine import transaction
from axis.store.ledger import insert_log
from axis.store.recovery import ItemKind, insert_items
from tests.adapters.tools.chaos.stored_axis import SEALER, StoredAxis

MARKED = {"routed_at": REPAIR_ROUTED_AT}
VXP = {"door": "vxp"}


class ArchivingAxis(StoredAxis):
    """Keeps each accepted package, as the offices' systems do."""

    def __init__(self, engine):
        super().__init__(engine)
        self.archive = {}

    def submit(self, validated, now):
        if not (refusal := super().submit(validated, now)):
            self.archive.setdefault(validated.notice.package_id, validated)
        return refusal


class RestoredHistory(History):
    """A history on a real database, which can be put back to a backup."""

    log = 2026

    def run(self, events):
        assert all(map(self.apply, events.split(", ")))

    def tick(self):
        self.now += timedelta(minutes=5)
        return self.now

    def copy_database(self, source, target):
        name = self.axis.engine.url.database
        with (
            closing(sqlite3.connect(name + source)) as a,
            closing(sqlite3.connect(name + target)) as b,
        ):
            a.backup(b)

    def back_up(self):
        self.since = self.tick()
        self.copy_database("", ".backup")

    def restore(self):
        self.copy_database(".backup", "")
        self.log += 100
        gap = GapStatement(
            log=self.log, common_log=2026, common_size=0, since=self.since, until=self.tick()
        )
        with transaction(self.axis.engine) as connection:
            insert_log(connection, gap.log, build_gap_entry(gap, f"a/{gap.log}", who="a", why="b"))
            insert_items(connection, [make_item(ItemKind.SYSTEM, "system-s", gap.log)])

    def report_repair(self):
        report_repair(self.axis.engine, "system-s", self.log, (), self.tick())

    def list_sent(self, system="system-s"):
        return [p for p in self.axis.archive.values() if p.notice.system_id == system]

    def resubmit(self, packages, marks):
        for package in packages:
            notice = structs.replace(package.notice, received_at=self.tick(), **marks)
            assert self.axis.submit(replace(package, notice=notice), self.now) is None
            self.axis.run_scheduler(self.now)

    def read(self, office="A"):
        """Return the reception at an office, and the outcomes of its withdrawals."""
        documents, document = self._read_document()
        assert find_violations(documents, document, self.axis.directory, self.now) == []
        recipients = derive_document_state(documents, document).recipients
        (found,) = (r for r in recipients if CODES[office] in r.addresses)
        return found.reception, *(r.outcome for r in found.requests if r.kind != "update")

    def list_offered(self, office="A"):
        return {
            NAMES[d.package_id]
            for d in self.axis.list_mailbox(f"system-{office.lower()}", self.now)
        }


@pytest.fixture
def history(sqlite_engine):
    history = RestoredHistory(ArchivingAxis(sqlite_engine))
    history.back_up()
    return history


EVENTS = (
    *("recall A", "recall all", "take back A", "remove A", "add A", "add C", "revise", "extend"),
    *("A takes", "A takes", "A takes", "B takes", "C takes", "A fetches", "A registers"),
)


@pytest.mark.parametrize(
    "seed", [0, *(pytest.param(n, marks=pytest.mark.slow) for n in range(1, 60))]
)
def test_a_withdrawal_stands_and_is_never_shown_as_having_stopped_a_received_text(history, seed):
    chance, diary = random.Random(seed), history.diary
    backup_at, marks = chance.randrange(6), chance.choice((MARKED, VXP))
    for index, event in enumerate(("letter", *chance.choices(EVENTS, k=7), "recall A")):
        if index == backup_at:
            history.back_up()
        history.apply(event)
    sent = history.list_sent()
    if chance.random() < 0.5:  # a second restore interrupts the repair
        history.restore()
        history.resubmit(sent[: chance.randrange(len(sent))], marks)
        history.back_up()
    history.restore()
    history.resubmit([*sent, *chance.sample(sent, len(sent))], marks)
    for office, is_wanted in diary.wishes.items():
        held = {copy.paper for copy in diary.list_copies(office)}
        offered, (reception, *outcomes) = history.list_offered(office), history.read(office)
        has_text = any(PAPERS[name].text for name in held)
        if is_wanted:
            assert any(PAPERS[name].text for name in held | offered)
            assert reception in {"received", "in-transit"}
            continue
        assert not any(PAPERS[name].text for name in offered - held)
        if has_text:
            assert any(office in PAPERS[name].withdraws for name in held | offered)
            assert reception != "recalled"
            assert outcomes[-1] in {"pending", "unknown"}
        else:
            assert reception != "received"


@pytest.mark.parametrize(
    ("events", "shown"),
    [
        ("A registers, take back A", ("received", "pending")),
        ("remove A, A takes, A agrees", ("recalled", "agreed")),
        ("recall A, A takes, A declines", ("unknown", "refused")),
    ],
)
def test_the_statuses_of_the_office_count_after_an_unknown_outcome(history, events, shown):
    history.run(f"A takes, {events}")
    history.restore()
    history.resubmit(history.list_sent(), {})  # as an agent of an earlier release does
    assert history.read() == ("unknown", "unknown")
    history.resubmit(history.list_sent("system-a"), MARKED)
    assert history.read() == shown


def test_a_recall_applies_although_its_repair_comes_first(history):
    history.run("A takes, recall A")
    history.restore()
    history.report_repair()
    history.resubmit(history.list_sent()[::-1], MARKED)
    assert history.read() == ("unknown", "unknown")
    assert (history.list_offered("A"), history.list_offered("B")) == ({"recall A"}, {"letter"})


@pytest.mark.parametrize(
    ("marks", "shown"), [(MARKED, ("unknown", "unknown")), ({}, ("recalled", "stopped"))]
)
def test_only_a_repair_is_in_doubt_once_its_system_has_finished(history, marks, shown):
    history.run("recall A")
    history.restore()
    history.report_repair()
    history.resubmit(history.list_sent(), marks)
    assert history.read() == shown


def test_a_cancelled_delivery_may_have_arrived_before_the_restore(history):
    history.run("letter")
    history.back_up()
    history.restore()
    history.run("give up, recall A")
    assert history.read() == ("unknown", "unknown")


@pytest.mark.parametrize("event", ["recall A", "A refuses", "give up"])
def test_a_vxp_system_can_resend_only_after_its_repair(history, event):
    history.run(event)
    history.back_up()
    history.restore()
    history.resubmit(history.list_sent()[:1], VXP)
    assert "letter" not in history.list_offered()
    history.report_repair()
    history.resubmit(history.list_sent()[:1], VXP)
    assert history.list_offered() == {"letter"}


def test_a_repair_from_the_next_system_leaves_a_recall_in_force(history):
    history.run("recall A")
    history._connect("system-next", "S")
    history._submit_paper("letter", history.tick(), is_repair=True)
    assert history.list_offered() == {"recall A"}


def test_a_repair_does_not_hide_a_resend_in_the_same_batch(history):
    history.run("recall A")
    letter = history.list_sent()[0]
    notices = (
        structs.replace(letter.notice, received_at=history.tick(), **m) for m in ({}, MARKED)
    )
    batch = [replace(letter, notice=notice) for notice in notices]
    commit_batch(history.axis.engine, batch, redelivered=(), sealer=SEALER, clock=history.tick)
    assert history.list_offered() == {"letter"}
