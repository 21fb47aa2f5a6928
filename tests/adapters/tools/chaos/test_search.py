"""No short history breaks an invariant, and the search would notice one that did."""

import ast
import json
import random
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import coverage
import pytest
from click.testing import CliRunner

import axis
from adapters.tools.chaos.search import memory
from adapters.tools.chaos.search.explore import EVENT_SETS, explore_histories, replay_history
from adapters.tools.chaos.search.histories import History
from adapters.tools.chaos.search.memory import MemoryAxis
from adapters.tools.chaos.search.papers import inspect_paper
from adapters.tools.chaos.search.scene import NAMES, ImpossibleEventError
from axis.delivery import events
from axis.delivery.document_state import derive_document_state
from axis.delivery.invariant_names import DeliveryInvariant
from axis.delivery.invariants import find_violations
from axis.delivery.matching import answers, references
from axis.delivery.model.document import is_update
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.planning.office import OfficePlan
from axis.delivery.rules import intent, mailbox, outcomes, wishes
from cli import axis as axis_command
from tests.adapters.tools.chaos.moved_sender import check_story
from tests.adapters.tools.chaos.stored_axis import StoredAxis
from tests.delivery.rules import test_examples


def split(text):
    return text.split(", ")


def require_no_alarm(history):
    """The check that the scheduler runs in production must be silent in a correct history."""
    documents = history.axis.read()
    for document in documents.documents.values():
        assert find_violations(documents, document, history.axis.directory, history.now) == []


@pytest.mark.parametrize(
    ("name", "depth"),
    [
        ("all", 3),
        pytest.param("all", 4, marks=[pytest.mark.soak, pytest.mark.timeout(0)]),
        ("traffic", 3),
        pytest.param("traffic", 4, marks=[pytest.mark.soak, pytest.mark.timeout(0)]),
        pytest.param("recalls", 7, marks=pytest.mark.slow),
        pytest.param("versions", 5, marks=pytest.mark.slow),
        pytest.param("routes", 5, marks=pytest.mark.slow),
    ],
)
def test_no_history_breaks_an_invariant(name, depth):
    result = explore_histories(EVENT_SETS[name], depth)
    assert result.counterexamples == []
    assert result.states > 3_000


@pytest.mark.parametrize("depth", [2, pytest.param(3, marks=pytest.mark.slow)])
@pytest.mark.parametrize("name", ["all", "traffic"])
def test_the_production_check_raises_no_false_alarm(name, depth):
    assert explore_histories(EVENT_SETS[name], depth, observe=require_no_alarm).states > 300


# --- the search is complete ---

#: For each service function that saves deliveries: the event that stands for it in the search, or
#: why it needs none.
LINK = "the random histories of axis chaos model cover the links"
SAVING_FUNCTIONS = {
    "packages/commit.py:save": (events.PackageArrival, events.PackageResubmissions),
    "deliveries/actions.py:apply_operator_action": (events.OperatorIntervention,),
    "deliveries/due.py:_check_routes": (events.RouteCheck,),
    "deliveries/due.py:_correct_misdeliveries": (events.MisdeliveryCheck,),
    "deliveries/due.py:expire_deliveries": (events.DeliveryExpiry,),
    "deliveries/mailbox.py:apply_delivery_step": (events.MailboxStep,),
    "deliveries/mailbox_batch.py:apply_step_requests": (events.MailboxStep,),
    "attachments/inspection/quarantine.py:_apply_block": (events.PackageBlock,),
    "attachments/inspection/quarantine.py:quarantine_deliveries": (events.PackageBlock,),
    "deliveries/notification.py:_record_results": (events.QueueChange,),
    "deliveries/notification.py:release_queue_deliveries": (events.QueueChange,),
    "deliveries/reminders.py:_record_reminders": "a reminder only adds a ledger entry",
    "documents/migration.py:adopt_packages": "it changes no delivery",
    "documents/events.py:save_event": "the last step of the others",
    "documents/events.py:save_link_event": LINK,
}


def test_every_operation_that_changes_deliveries_has_an_event(monkeypatch):
    root, found = Path(axis.__file__).parents[1], set()
    for path in (*root.glob("axis/**/*.py"), *root.glob("adapters/**/*.py")):
        source = path.read_text(encoding="utf-8")
        if "save_changes(" not in source and "save_event(" not in source:
            continue
        for function in ast.walk(ast.parse(source)):
            calls = ast.walk(function) if isinstance(function, ast.FunctionDef) else ()
            names = {getattr(c.func, "id", None) for c in calls if isinstance(c, ast.Call)}
            if names & {"save_changes", "save_event"}:
                name = path.relative_to(root).as_posix().removeprefix("axis/services/")
                found.add(f"{name}:{function.name}")
    assert {name for name in found if not name.startswith("peers/")} == SAVING_FUNCTIONS.keys()

    defined = {
        item for item in vars(events).values() if isinstance(item, type) and "apply" in vars(item)
    }
    listed = {
        kind for item in SAVING_FUNCTIONS.values() if isinstance(item, tuple) for kind in item
    }
    assert listed == defined - {events.DocumentEvent}
    used, real = set(), events.process_events

    def process_events(documents, chosen, now):
        used.update(map(type, chosen))
        return real(documents, chosen, now)

    monkeypatch.setattr(events, "process_events", process_events)
    monkeypatch.setattr(memory, "process_events", process_events)
    explore_histories(split("resend letter, park, block letter, expire, A takes, queue fails"), 1)
    explore_histories(split("merge A into C, A takes, revoke"), 3)
    assert used == listed


def test_the_checked_histories_reach_every_branch_of_the_rules(tmp_path, province):
    files = [module.__file__ for module in (intent, mailbox, outcomes, wishes)]
    histories = Path(__file__).with_name("covering_histories.txt").read_text("utf-8").splitlines()
    measured = coverage.Coverage(data_file=None, config_file=False, branch=True, include=files)
    with measured.collect():
        for line in histories[1:]:
            assert replay_history(split(line)) is None, line
        for name, example in vars(test_examples).items():
            if name.startswith("test_"):
                example()
        check_story(province, "file move update file fetch")  # only the link delays a file
    measured.json_report(outfile=str(tmp_path / "report.json"))
    reports = json.loads((tmp_path / "report.json").read_text())["files"].values()
    missing = {
        name: part["missing_lines"] + part["missing_branches"]
        for report in reports
        for name, part in report["functions"].items()
        if name  # the module's own lines have run before
    }
    assert {name: lines for name, lines in missing.items() if lines} == {}


# --- the search finds faults ---


def skip(owner, name, result=None):
    return lambda patch: patch.setattr(owner, name, lambda *_, **__: result)


def record_16_as_15(patch):
    real = answers.apply_answer

    def apply_answer(documents, request, answer, *others):
        real(documents, request, replace(answer, status_code="15"), *others)

    patch.setattr("axis.delivery.matching.statuses.apply_answer", apply_answer)


def ignore_revocations(patch):
    patch.setattr(
        "axis.delivery.transport.rerouting._stays_with_office",
        lambda d, *_: d.system_id != "system-a",
    )


def forget_the_holders(patch):
    real = mailbox._Mailbox._plan_withdrawal

    def plan_withdrawal(self, change, share):
        return real(self, change, share) if share.code in change.statement.to else None

    patch.setattr(mailbox._Mailbox, "_plan_withdrawal", plan_withdrawal)


def ignore_recalls(patch):
    patch.setattr(wishes.Wish, "turn", lambda self, **_: setattr(self, "is_wanted", True))


def forget_agreements(patch):
    patch.setattr(DocumentSet, "is_given_back", lambda _, d, **__: d.state == "recalled")


def never_release_updates(patch):
    patch.setattr(memory, "filter_blocked_updates", lambda _, waiting: {d.id for d in waiting})


def forget_predecessors(patch):
    name = "axis.services.packages.verdicts.find_inherited_offices"
    patch.setattr(name, lambda *_, **__: frozenset())


PLANTED = {
    "arrival": (skip(OfficePlan, "_start"), "revise, recall A, resend letter"),
    "right-office": (ignore_revocations, "merge A into C, revoke"),
    "once": (skip(OfficePlan, "_combine"), "merge A into B"),
    "order": (skip(OfficePlan, "sort_mailbox", []), "revise urgently"),
    "recall-stops": (skip(OfficePlan, "_stop"), "recall A"),
    "recall-reaches": (forget_the_holders, "A takes, remove A"),
    "able-to-act": (forget_predecessors, "A takes, merge A into C, A registers"),
    "true-reception": (forget_agreements, "A takes, recall A, A agrees"),
    "true-answers": (record_16_as_15, "A takes, extend, A declines"),
    "true-intent": (ignore_recalls, "A takes, recall A"),
    "rest": (never_release_updates, "park, extend"),
}


@pytest.mark.parametrize("invariant", DeliveryInvariant)
def test_each_invariant_fails_for_a_planted_fault(monkeypatch, invariant):
    plant, names = PLANTED[invariant.value]
    plant(monkeypatch)
    found = explore_histories(split(names), 4).counterexamples
    assert invariant.value in {counterexample.promise for counterexample in found}


def let_a_resubmission_cancel_a_removal(patch):
    real = intent.Intent._end
    patch.setattr(intent.Intent, "_end", lambda *given, **_: real(*given, is_removal=False))


def let_no_update_give_the_document_back(patch):
    real = intent.Intent._give

    def give(self, statement, index, code, standing):
        if self.wishes[code].is_wanted is None or statement.kind != "update":
            real(self, statement, index, code, standing)

    patch.setattr(intent.Intent, "_give", give)


def recall_only_the_namesake_update(patch):
    real = references.DocumentMatch

    def match(*, document, named, packages, is_whole):
        if updates := [package for package in named if is_update(package)]:
            return real(document=document, named=updates, packages=updates, is_whole=False)
        return real(document=document, named=named, packages=packages, is_whole=is_whole)

    patch.setattr(references, "DocumentMatch", match)


@pytest.mark.parametrize(
    ("plant", "name", "depth", "history"),
    [
        (let_a_resubmission_cancel_a_removal, "all", 2, "remove A, resend letter"),
        (recall_only_the_namesake_update, "traffic", 2, "correct for A, cancel for A"),
        (let_no_update_give_the_document_back, "traffic", 2, "take back A, correct for A"),
    ],
)
def test_the_search_finds_a_wrong_reading_of_the_sender(monkeypatch, plant, name, depth, history):
    plant(monkeypatch)
    found = explore_histories(EVENT_SETS[name], depth).counterexamples
    assert tuple(split(history)) in {counterexample.history for counterexample in found}


def test_a_random_history_is_printed_in_its_minimal_form(monkeypatch):
    words = ["chaos", "search", "--events", "traffic", "--depth", "10", "--seed", "0"]
    assert CliRunner().invoke(axis_command, [*words, "--count", "3"]).exit_code == 0
    let_no_update_give_the_document_back(monkeypatch)
    result = CliRunner().invoke(axis_command, [*words, "--count", "20"])
    found = [json.loads(line)["history"] for line in result.stdout.splitlines()]
    assert result.exit_code == 1
    assert found
    for history in found:
        failure = replay_history(history)
        shorter = [history[:index] + history[index + 1 :] for index in range(len(history))]
        assert failure[:2] not in {(replay_history(each) or ())[:2] for each in shorter}


# --- the store agrees ---


def describe(history):
    """Return the rows and the mailboxes, without the times."""
    documents = history.axis.read()
    return (
        {
            (d.id, d.office_id, d.system_id, d.state, d.held_reason, d.status_code, d.carried_by)
            for d in history.axis.list_deliveries()
        },
        {
            (r.package_id, r.delivery_id, r.office_id, r.outcome, not r.cancelled_at)
            for r in documents.iter_requests()
        },
        [
            [delivery.id for delivery in history.axis.list_mailbox(f"system-{name}", history.now)]
            for name in ("a", "b", "c", "new")
        ],
    )


@pytest.mark.parametrize(
    "seed", [*range(3), *(pytest.param(n, marks=pytest.mark.slow) for n in range(3, 100))]
)
@pytest.mark.parametrize("name", ["all", "traffic"])
def test_the_services_and_their_queries_agree_with_the_search(engine, name, seed):
    chance, done = random.Random(seed), []
    in_memory, stored = History(MemoryAxis()), History(StoredAxis(engine))
    while len(done) < 8:
        event, following = chance.choice([*EVENT_SETS[name], *["A takes"] * 6]), in_memory.fork()
        try:
            if not following.apply(event):
                continue
        except ImpossibleEventError:
            continue
        in_memory, done = following, [*done, event]
        assert stored.apply(event), done
        assert describe(stored) == describe(in_memory), done


def test_a_former_system_sees_only_what_it_has_fetched_until_the_scheduler_runs(engine):
    listed = []
    for axis_ in (MemoryAxis(), StoredAxis(engine)):
        history = History(axis_)
        assert all(map(history.apply, split("A fetches, extend")))
        history.change_vendor()
        listed.append([d.state for d in axis_.list_mailbox("system-a", history.now)])
    assert listed == [["fetched"]] * 2


def test_a_change_follows_its_document_when_a_division_gets_another_rule(engine):
    history = History(StoredAxis(engine))
    assert all(map(history.apply, split("split A, revise")))
    history.now += timedelta(minutes=5)
    assert history.revoke()
    history._reform = None
    assert history.reform("BC")
    history.axis.now = history.now + timedelta(seconds=1)
    history.axis.scheduler.run_round()
    assert history.axis.list_mailbox("system-c", history.now) == []
    assert len(history.axis.list_mailbox("system-b", history.now)) == 2


@pytest.mark.parametrize(
    ("start", "paper", "listed"),
    [
        ("merge A into C", "recall all", []),
        ("A takes, merge A into C", "recall all", ["recall all"]),
        ("A takes, merge A into C", "replace", ["replace"]),
    ],
)
def test_a_change_that_named_only_the_successor_outlasts_a_revocation(engine, start, paper, listed):
    history = History(StoredAxis(engine))
    assert all(map(history.apply, split(start)))
    history.now += timedelta(minutes=5)
    assert history._submit("S", paper, inspect_paper(paper, "C"), history.now) is None
    assert history.apply("revoke")
    assert [
        NAMES[d.package_id] for d in history.axis.list_mailbox("system-a", history.now)
    ] == listed
    require_no_alarm(history)


def test_an_added_office_gets_a_cancelled_update_that_a_revocation_delivers_again(engine):
    history = History(StoredAxis(engine))
    assert all(map(history.apply, split("A takes, B takes, merge A into B, revise, give up")))
    assert all(map(history.apply, split("add C, C takes, revoke")))
    (listed,) = history.axis.list_mailbox("system-c", history.now)
    assert NAMES[listed.package_id] == "revise"


# --- histories that once went wrong ---


@pytest.mark.parametrize(
    "names",
    [
        "merge A into B, recall A, park, revoke",
        "remove A, resend from next system, revise, regenerate",
        "redirect, A refuses, replace, resend letter",
        "recall A, A fetches, resend letter, new vendor",
        "revise without A, revise, regenerate, recall revision",
        "resend from next system, add C, merge A into C, revoke",
        "A takes, merge A into B, revise without A, revoke",
        "A takes, revise, block letter, merge A into B, resend from next system",
        "A fetches, block letter, remove A, A takes, A agrees, add A",
        "revise, A refuses, A takes, resend letter, recall A",
        "letter after recall, B takes, merge A into B, recall all",
        "letter after recall, park, A takes, merge A into C",
        "revise, merge A into B, recall A, add A, recall revision",
        "merge A into B, recall A, revise, recall revision, add A",
        "add C, merge A into B, delay revise, recall all",
        "add C, split A, delay revise, recall all",
        "redirect, resend from next system, recall A, resend letter",
        "recall A, resend letter, redirect, resend recall A",
        "recall A, resend letter, rewrite, resend recall A",
        "extend, redirect, A takes, A returns",
        "recall A, A fetches, resend letter, park",
        "A fetches, new vendor, take back A, reissue",
        "delay recall A, replace, merge A into B, resend letter, revoke",
        "correct for A, take back A, reissue, take back A again, resend letter, resend letter",
        "regenerate, queue fails, A takes, merge A into B, remove A, revoke, A registers",
        "revise, recall A, add A, resend revise, recall revision",
        "A takes, remove A, A takes, add A, A agrees, revise without A",
        "A takes, revise, recall revision, remove A, merge A into B, regenerate, recall A, revoke",
        "A fetches, recall A, new vendor, A takes, A agrees",
        "correct for A, B takes, merge A into B, correct without date, revoke",
        "redirect, C takes, A returns, replace, resend letter",
        "redirect, A takes, A returns, replace",
        "recall A, A takes, resend letter, split A, A takes, resend recall A, A takes, revoke",
        "revise urgently, revise, remove A, rewrite, recall revision",
        "revise urgently, revise, recall all, resend letter, remove A, add A, recall revision",
        "extend, merge A into B, A takes, give up, add C, revoke",
        "merge A into B, B takes, revise, give up, add C, resend revise",
        "redirect, revise, resend from next system, recall all, resend revise",
        "redirect, recall A, resend from next system",
        "recall A, A fetches, new vendor, merge A into B, add A",
        "B takes, recall A, A fetches, new vendor, merge A into B, close old system, add A",
        "revise, A takes, A takes, regenerate, recall revision, split A, C takes, A declines",
        (
            "delay take back A, reissue, A takes, A fetches, new vendor, correct for both, "
            "A takes, take back A again, A returns"
        ),
    ],
)
def test_a_history_beyond_the_depth_of_the_routine_search_stays_correct(names):
    assert replay_history(split(names)) is None


@pytest.mark.parametrize(
    ("names", "office", "papers", "requests"),
    [
        pytest.param(
            "extend, A takes, A takes, recall A, A agrees, A takes, A declines",
            "A",
            "letter, extend, recall A",
            ["agreed", "refused"],
            id="an answer to an update does not count for a recall",
        ),
        pytest.param(
            "revise, recall A, resend letter",
            "A",
            "letter, revise",
            ["pending", "stopped"],
            id="a letter that is sent again comes with its correction",
        ),
        pytest.param(
            "A takes, recall A, add A",
            "A",
            "letter, add A",
            ["moot", "pending"],
            id="an office is added again after a recall",
        ),
        pytest.param(
            "A takes, merge A into C, recall A, revoke",
            "A",
            "letter, recall A",
            ["pending"],
            id="a recall returns to the holder after a mistaken merger",
        ),
        pytest.param(
            "merge A into C, add C, recall A",
            "C",
            "recall A, letter",
            ["moot", "stopped"],
            id="a recall names one of two addresses",
        ),
        pytest.param(
            "A fetches, revise, new vendor",
            "A",
            "letter, revise, letter, revise",
            ["pending"],
            id="a new system gets the corrected text last",
        ),
        pytest.param(
            "urgent letter, recall A, resend letter",
            "A",
            "letter",
            ["stopped"],
            id="a cancelled recall is not delivered",
        ),
    ],
)
def test_an_office_ends_with_the_last_decision(sqlite_engine, names, office, papers, requests):
    history, got = History(StoredAxis(sqlite_engine)), []
    note = history._note_download
    history._note_download = lambda new, *a, **k: got.append(new) or note(new, *a, **k)
    assert all(map(history.apply, split(names)))
    assert replay_history([], history) is None
    assert [copy.paper for copy in got if copy.office == office] == split(papers)
    documents, document = history._read_document()
    recipient = derive_document_state(documents, document).recipients[0]
    assert [request.outcome for request in recipient.requests] == requests
    require_no_alarm(history)
