"""The plan depends only on what was said and fetched, and only the planner carries it out."""

import ast
import random
from contextlib import suppress
from datetime import timedelta

import pytest

from adapters.tools.chaos.search.explore import EVENT_SETS
from adapters.tools.chaos.search.histories import History
from adapters.tools.chaos.search.memory import MemoryAxis
from adapters.tools.chaos.search.papers import LETTER, PAPERS
from adapters.tools.chaos.search.scene import NAMES, ImpossibleEventError
from adapters.tools.chaos.search.walks import choose_history
from axis.delivery.document_state import derive_document_state
from axis.delivery.planning.planner import plan_deliveries
from axis.delivery.transport.states import FINAL_STATES
from tests.support.paths import CHECKOUT

BATCHES = [0, *(pytest.param(batch, marks=pytest.mark.slow) for batch in range(1, 10))]
SEEDS_IN_BATCH = 60
FETCHES = ("A takes", "B takes", "A fetches")

#: The names through which code creates, reopens or stops a delivery, or writes a request.
WRITERS = {
    *("add_delivery", "restart_delivery", "apply_step", "carry_delivery", "carry_out"),
    *("put_request", "write_requests", "write_answers", "SEND_AGAIN", "RECALL"),
}
PLANNER = {"deliveries", "office", "planner", "requests"}
#: These modules record what somebody else has done to a delivery. The planner runs afterwards.
RECORDERS = {
    "transport/operator_actions": "an operator redirects it",
    "forwarding": "a peer has stopped it",
    "planning/earlier_recipients": "an office has got it through the national axis",
}
DEFINITIONS = {"transport/states", "transport/transitions", "model/change_set"}


def uses_a_writer(node):
    name = getattr(node, "attr", getattr(node, "id", None))
    return name in WRITERS and (name != "RECALL" or ast.unparse(node) == "DeliveryEvent.RECALL")


def test_only_the_planner_starts_or_stops_deliveries_and_writes_requests():
    found = {
        path.relative_to(CHECKOUT).with_suffix("").as_posix().removeprefix("axis/delivery/")
        for folder in ("axis", "adapters")
        for path in (CHECKOUT / folder).rglob("*.py")
        if not path.is_relative_to(CHECKOUT / "adapters/tools")
        if any(name in (source := path.read_text(encoding="utf-8")) for name in WRITERS)
        if any(map(uses_a_writer, ast.walk(ast.parse(source))))
    }
    assert found == {*(f"planning/{name}" for name in PLANNER), *RECORDERS, *DEFINITIONS}


def list_seeds(batch):
    return range(batch * SEEDS_IN_BATCH, (batch + 1) * SEEDS_IN_BATCH)


def run(events, history=None):
    history = history or History(MemoryAxis())
    history.apply(LETTER)
    for event in events:
        history.apply(event)
    return history


def is_task(request):
    return request.outcome == "pending" and not request.is_overridden


def describe(history):
    """Return what the offices are offered, and what the sender reads about them."""
    documents, document = history._read_document()
    state = derive_document_state(documents, document)
    mailboxes = {
        name: [
            NAMES[d.package_id] for d in history.axis.list_mailbox(f"system-{name}", history.now)
        ]
        for name in "abc"
    }
    recipients = {
        recipient.office_id: (
            recipient.version and NAMES[recipient.version.id],
            recipient.due_on,
            sorted(NAMES[r.package_id] for r in filter(is_task, recipient.requests)),
        )
        for recipient in state.recipients
        if recipient.is_wanted or any(map(is_task, recipient.requests))
    }
    return mailboxes, recipients, NAMES[state.version.id], state.due_on


def plan_everything(axis, now):
    documents = axis.read()
    documents.concerned.update(dict.fromkeys(documents.documents))
    plan_deliveries(documents, now)
    axis._save(documents)
    return documents.changes


def list_unfinished(axis):
    return {(d.id, d.office_id) for d in axis.list_deliveries() if d.state not in FINAL_STATES}


def choose_papers(chance, name, history, count):
    """Return some papers that the sender can send next, and the history after them."""
    papers, chosen = [event for event in EVENT_SETS[name] if event in PAPERS], []
    for paper in chance.sample(papers, len(papers)):
        following = history.fork()
        with suppress(ImpossibleEventError):
            if len(chosen) < count and following.apply(paper):
                history, chosen = following, [*chosen, (paper, following.now)]
    return chosen, history


@pytest.mark.parametrize("batch", BATCHES)
@pytest.mark.parametrize("name", ["all", "traffic"])
def test_any_order_of_validation_gives_the_same_plan(name, batch):
    for seed in list_seeds(batch):
        chance = random.Random(seed)
        history = run(chance.sample(FETCHES, chance.randrange(3)))
        papers, in_order = choose_papers(chance, name, history, chance.randint(2, 5))
        history.diary, history.now = in_order.diary, in_order.now
        order = chance.sample(papers, len(papers))
        for paper, received_at in order:
            history.now += timedelta(seconds=1)
            history._submit_paper(paper, received_at)
        assert history.axis.run_scheduler(history.now + timedelta(seconds=1))
        assert describe(history) == describe(in_order), seed


@pytest.mark.parametrize("batch", BATCHES)
@pytest.mark.parametrize("name", ["all", "traffic"])
def test_planning_twice_changes_nothing(name, batch):
    for seed in list_seeds(batch):
        history, events = History(MemoryAxis()), choose_history(EVENT_SETS[name], 10, seed)
        for index, event in enumerate(events):
            history.apply(event)
            axis, before = history.axis.fork(), list_unfinished(history.axis)
            # A fetch or refusal needs no plan, so this first one may stop a needless notice.
            plan_everything(axis, history.now + timedelta(minutes=1))
            assert list_unfinished(axis) <= before, events[: index + 1]
            changes = plan_everything(axis, history.now + timedelta(minutes=2))
            written = changes.added, changes.updated, changes.requests, changes.entries
            assert not any(written), events[: index + 1]


@pytest.mark.parametrize("batch", BATCHES)
@pytest.mark.parametrize("reform", ["merge A into B", "merge A into C", "split A"])
def test_a_merger_that_is_revoked_before_any_fetch_leaves_no_trace(reform, batch):
    for seed in list_seeds(batch):
        chance = random.Random(seed)
        name = chance.choice(["all", "traffic"])
        _, start = choose_papers(chance, name, run([]), chance.randrange(3))
        papers, plain = choose_papers(chance, name, start, chance.randint(1, 4))
        merged = run([reform], start.fork())
        merged.diary.sent = plain.diary.sent  # the sender does not know of the merger
        for paper, _ in papers:
            merged.now += timedelta(minutes=5)
            merged._submit_paper(paper, merged.now)
        merged.now += timedelta(minutes=5)
        assert merged.revoke()
        assert merged.axis.run_scheduler(merged.now + timedelta(seconds=1), after_revocation=True)
        assert describe(merged) == describe(plain), seed
