"""Random walks with faults: accepted documents arrive, and a seed reproduces its walk."""

import threading

import pytest

from adapters.tools.chaos.model.fault_injection import InjectedFault, ModelFaultKind
from adapters.tools.chaos.model.walks import (
    RandomWalkStep,
    replay_walk,
    run_random_walk,
    shrink_walk,
)
from axis.delivery.invariant_names import DeliveryInvariant
from axis.delivery.model.document_set import DocumentSet


@pytest.mark.slow
def test_long_walks_keep_the_invariants_despite_faults(running):
    """The seeds are fixed, because the checks of a release try new ones."""
    fault_count = 0
    for seed in range(1, 21):
        walk = run_random_walk(running, seed, length=30)
        assert walk.broken == [], f"repeat it with: axis chaos model --seed {seed}"
        fault_count += walk.fault_count
    assert fault_count


def test_no_other_thread_uses_the_simulated_database(running, monkeypatch):
    threads = set()
    monkeypatch.setattr(
        type(running.injector), "count_database_step", lambda *_: threads.add(threading.get_ident())
    )
    assert replay_walk(running, [RandomWalkStep("send the circular")]) == []
    assert threads == {threading.get_ident()}


def test_an_answer_counts_for_its_author_after_a_revoked_merger(running):
    """This is the shortest form of seed 101118 in release 1.1.0."""
    history = [
        "send the update that lists the town as removed and as added",
        "the town is merged into the city",
        "send status 15 of the city",
        "the merger is revoked",
    ]
    assert replay_walk(running, list(map(RandomWalkStep, history))) == []


@pytest.mark.slow
def test_a_seed_repeats_a_walk(running):
    first, second = (run_random_walk(running, 7, length=12) for _ in range(2))
    assert first == second


@pytest.mark.slow
@pytest.mark.parametrize(
    "fault",
    [ModelFaultKind.DIES, ModelFaultKind.UNANSWERED, ModelFaultKind.REFUSES, ModelFaultKind.AWAY],
)
def test_a_circular_arrives_whichever_step_of_the_relay_fails(running, fault):
    for at in range(1, 6):
        steps = [
            RandomWalkStep("hand over the circular"),
            RandomWalkStep("the relay works", InjectedFault(fault, at)),
        ]
        assert replay_walk(running, steps) == [], f"{fault} at step {at}"


@pytest.mark.slow
@pytest.mark.parametrize(
    "history",
    [
        [
            "send the circular",
            "the town's system fetches",
            RandomWalkStep("send status 01 of the town", InjectedFault(ModelFaultKind.BEHIND, 1)),
        ],
        [
            "send the circular",
            "send its corrected copy",
            "the town's system fetches",
            "send status 02 of the town",
        ],
        [
            "send the circular",
            "the operator redirects to another office what the town's system has not taken",
            "the town is merged into the city",
            "send the recall from the city",
        ],
        [
            "send the letter",
            "send the update of the letter that removes the far office",
            "send the letter again",
            "the link works",
            "send the update of the letter that removes the far office again",
        ],
        [
            "send the circular",
            "send the recall from the city",
            "the city's system works off its queue",
            "31 days pass, and bodies that are over are purged",
            "send the circular again",
            "the city's system works off its queue",
            "send the recall from the city again",
        ],
        [
            "send the letter",
            "the city's system fetches",
            "61 days pass",
            "send the letter again",
            "the city's system confirms",
        ],
        [
            "send the circular",
            "the town's system fetches",
            "the town is divided, and its Công văn go to the city",
            "send the update that adds the town",
            "the clock works",
            "the city's system fetches",
            "send status 13 to the town",
        ],
        [
            "send the circular",
            "send the recall from the town",
            "the operator gives up what the town's system has not taken",
            "the town is merged into the city",
            "send the recall from the town again",
            "send the circular again",
            "the city's system works off its queue",
            "send the recall from the town again",
        ],
        [
            "send the update of the letter that adds the town",
            "send the letter",
            "the link works",
            "send the recall of the letter",
        ],
        [
            "send the circular",
            "the town's system fetches",
            "the town gets a new eOffice",
            "the clock works",
            "send the update that removes the town",
            "the clock works",
        ],
        [
            "send the circular",
            "send the recall from the town",
            "the town is merged into the city",
            "send the bare update that adds the town",
            "the merger is revoked",
            "the clock works",
        ],
        ["send the revised version", "send the circular"],
        ["hand over the update that adds the far office", "send the circular", "the link works"],
        ["send the revised version", "hand over the recall", "send the circular"],
        [
            "send the replacement",
            "send status 15 of the town",
            "send the revised version",
            "send the circular",
        ],
        [
            "send the circular",
            "the city's system works off its queue",
            "send the replacement",
            "61 days pass",
            "send the replacement again",
        ],
        [
            "send the circular",
            "send the revised version",
            "send the update that adds the far office",
            "the link works",
        ],
        [
            "send the circular",
            "the town's system fetches",
            "the town is merged into the city",
            "send the recall from the town",
            "the city's system works off its queue",
            "the merger is revoked",
            "the clock works",
            "send status 15 of the town",
        ],
        [
            "the town is divided, and its Công văn go to the city",
            "send the circular",
            "send the update that removes the town",
            "the city's system works off its queue",
        ],
        [
            "the operator blocks the attachment of the revised version",
            "send the circular",
            "send the revised version",
            "send the update that adds the town",
        ],
        [
            "send the circular",
            "the town's system fetches",
            "send the replacement",
            "the operator gives up what the city's system has not taken",
        ],
        [
            "send the circular",
            "send the replacement",
            "the operator redirects to another office what the town's system has not taken",
        ],
        [
            "the operator blocks the attachment of the circular",
            "send the circular",
            "send the update that adds the far office",
            "send the replacement",
        ],
        [
            "send the circular",
            "send status 02 of the town",
            "the operator redirects to another office what the town's system has not taken",
            "send the bare update that adds the town",
        ],
        [
            "send the circular",
            "send the update that lists the town as removed and as added",
            "send status 13 to the city",
            "the town is merged into the city",
            "the clock works",
            "send the update that adds the town",
        ],
        [
            "the town is merged into the city",
            "send the circular",
            "send the replacement",
            "the operator gives up what the city's system has not taken",
        ],
        [
            "the town is divided, and its Công văn go to the city",
            "send the circular",
            "send the recall from the town",
            "send the circular again",
        ],
        [
            "send the circular",
            "send the update that lists the town as removed and as added",
            "send the recall",
            "send the update that lists the town as removed and as added again",
            "send the update that adds the town",
        ],
        [
            "hand over the urgent recall",
            "send status 15 of the city",
            "send the urgent recall again",
        ],
        [
            "send the circular",
            "the operator redirects to another office what the town's system has not taken",
            "send status 13 to the town",
            "hand over the revised version",
        ],
        [
            "hand over the urgent extension",
            "send status 01 of the town",
            "send the circular",
            "the operator redirects to another office what the town's system has not taken",
            "send status 13 to the town",
            "the operator redirects to another office what the town's system has not taken",
        ],
        [
            "send the update that adds the town",
            "send status 02 of the town with another reason",
            "send status 13 to the town",
            "send status 16 of the town",
            "send the circular",
            "send the urgent recall",
        ],
        [
            "send the circular",
            "send the recall from the town",
            "hand over the bare update that adds the town",
            "hand over the revised version",
            "send the urgent recall",
            "send the revised version again",
            "send the recall from the town again",
        ],
        [
            "send the circular",
            "send the revised version",
            "hand over the recall of the revised version",
            "send the revised version again",
            "send the recall of the revised version again",
        ],
        [
            "send the letter",
            "the link works",
            "59 days pass",
            "notices are repeated for a day",
            "the link works",
            "the clock works",
        ],
        [
            "send the circular",
            "send status 01 of the town",
            "send the recall",
            "the operator redirects to another office what the town's system has not taken",
            "send the urgent recall",
        ],
        [
            "hand over the letter to a new office",
            "send the circular",
            "59 days pass",
            "the link works",
            "the link works",
            "hand over the update that adds the far office",
        ],
        [
            "send the circular",
            "the town is divided, and its Công văn go to the city",
            "send the recall by number",
            "send the update that lists the town as removed and as added",
            "send status 13 to the city",
        ],
        [
            "send the update of the letter that adds the town",
            "the town is merged into the city",
            "1 day passes",
            "hand over the letter",
        ],
        [
            "send the circular",
            "the operator redirects to another office what the town's system has not taken",
            "send the update that removes the town",
            "send the update that adds the town",
            "send the bare update that adds the new office and sets a due date",
        ],
        [
            "send the circular",
            "the operator blocks the attachment of the circular",
            "the operator redirects to another office what the town's system has not taken",
            "hand over the bare update that adds the new office",
            "send status 13 to the town",
        ],
        [
            "send the circular",
            "hand over the update that removes the town",
            "hand over the recall from the town",
            "send the bare update that adds the town",
            "send the recall from the town again",
        ],
        [
            "hand over the urgent extension",
            "send the circular",
            "send the recall from the city",
            "hand over the update that adds the ward",
            "send the recall from the city again",
            "59 days pass",
        ],
        [
            "send the update that adds the far office",
            "send the replacement",
            "the link works",
            "the far office's system refuses",
            "the link works",
            "send the replacement again",
        ],
        [
            "the town is merged into the city",
            "send the urgent extension",
            "send the update that adds the town",
        ],
        [
            "the town is merged into the city",
            "send the circular",
            "the merger is revoked",
            "send the urgent recall",
            "hand over the revised version",
        ],
        [
            "hand over the update that adds the far office",
            "hand over its corrected copy",
            "send the circular",
        ],
        [
            "send the circular",
            "hand over the update that lists the town as removed and as added",
            "the town is merged into the city",
            "send the replacement",
            "the clock works",
            "the merger is revoked",
        ],
        [
            "hand over the urgent extension",
            "send the urgent recall",
            "hand over the update that lists the town as removed and as added",
            "the town is merged into the city",
            "send the replacement",
            "the city's system works off its queue",
            "the merger is revoked",
        ],
        [
            "hand over the recall",
            "the relay works",
            "endpoints refuse notices",
            "endpoints refuse notices",
            "endpoints refuse notices",
            "endpoints refuse notices",
            "endpoints refuse notices",
            "send the update that adds the town",
            "endpoints refuse notices",
            "hand over the urgent recall",
        ],
        [
            "hand over the urgent extension",
            "send the urgent recall",
            "hand over the update that lists the town as removed and as added",
            "the town is merged into the city",
            "hand over the bare update that adds the new office",
            "send the update of the letter that removes the far office",
            "the city's system works off its queue",
            "the merger is revoked",
        ],
        [
            "send the revised version",
            "the town is divided, and its C\u00f4ng v\u0103n go to the city",
            "send the circular",
            "hand over the recall from the city",
        ],
        [
            "send the circular",
            "send the update that adds the town",
            "hand over the bare update that adds the new office and sets a due date",
            "the relay works",
            "the operator redirects to another office what the town's system has not taken",
        ],
        [
            "send the circular",
            "the town's system fetches",
            "the operator sets aside what the town's system has not taken",
            "the operator redirects to another office what the town's system has not taken",
        ],
        [
            "the operator blocks the attachment of the circular",
            "the town is merged into the city",
            "send the circular",
            "the merger is revoked",
        ],
        [
            "send the circular",
            "the town is divided, and its C\u00f4ng v\u0103n go to the city",
            "send the bare update that adds the town",
            "the town's system fetches",
            "send the recall by number",
        ],
        [
            "hand over the update that lists the town as removed and as added",
            "the relay works",
            "the town's system fetches",
            "the operator gives up what the town's system has not taken",
            "send the update that lists the town as removed and as added again",
        ],
        [
            "send the circular",
            "the operator redirects to another office what the town's system has not taken",
            "hand over the bare update that adds the town",
            "hand over the update that removes the town",
            "send the bare update that adds the new office",
        ],
        [
            "hand over the update that adds the far office",
            "send status 03 of the city",
            "hand over the urgent recall",
            "send status 15 of the city",
            "send the circular",
        ],
        [
            "send the circular",
            "send the update that lists the town as removed and as added",
            "the operator redirects to another office what the town's system has not taken",
            "hand over the bare update that adds the town",
        ],
        [
            "the town is merged into the city",
            "hand over the update of the letter that adds the town",
            "send status 03 of the far office",
            "hand over the letter",
            "the merger is revoked",
            "61 days pass",
        ],
        [
            "send the update of the letter that removes the far office",
            "hand over the update of the letter that adds the town",
            "send the recall of the letter",
            "the town is merged into the city",
            "the clock works",
            "the city's system works off its queue",
            "the merger is revoked",
        ],
        [
            "hand over the update that adds the town",
            "hand over the circular",
            "send status 02 of the town",
        ],
        [
            "hand over the revised version",
            "send status 15 of the town",
            "the town is merged into the city",
            "the operator redirects to another office what the town's system has not taken",
            "send the circular",
            "hand over the update that adds the far office",
            "send the recall from the city",
        ],
        [
            "hand over the update that adds the far office",
            "the relay works",
            "31 days pass, and bodies that are over are purged",
            "31 days pass, and bodies that are over are purged",
            "the clock works",
            "31 days pass, and bodies that are over are purged",
            "send the circular",
        ],
        [
            "send its corrected copy",
            "send status 03 of the town by number",
            "31 days pass, and bodies that are over are purged",
            "31 days pass, and bodies that are over are purged",
            "the town is merged into the city",
        ],
        [
            "send the circular",
            "hand over the update that lists the town as removed and as added",
            "send status 02 of the town with another reason",
        ],
        [
            "hand over the bare update that adds the new office",
            "send the revised version",
            "the operator redirects to another office what the town's system has not taken",
            "hand over the update that removes the town",
            "hand over the update that adds the far office",
            "send the circular",
            "send the recall of the revised version",
        ],
        [
            "hand over the revised version",
            "send the update that adds the far office",
            "hand over the recall by number",
            "send the revised version again",
            "send the circular",
        ],
        [
            "send the update of the letter that removes the far office",
            "the operator sets aside what the city's system has not taken",
            "59 days pass",
            "hand over the letter",
        ],
        [
            "send the update that adds the town",
            "send the recall by number",
            "hand over the bare update that adds the town",
            "send the city's circular",
            "send the circular",
            "hand over its corrected copy",
        ],
    ],
    ids=[
        "clock behind",
        "ambiguous refusal",
        "redirected, then merged",
        "removed a second time",
        "purged recall sent again",
        "fetched after a late confirmation",
        "versions at two successors",
        "recall sent again after a merger",
        "update before its document, over the link",
        "removal after a change of system",
        "update asks the successor, then the merger is revoked",
        "task after an early update",
        "early update adds a peer's office",
        "recall and later original in one batch",
        "replacement before its original",
        "expired replacement is sent again",
        "revision before a peer's office is added",
        "recall confirmed by a false successor",
        "one of two merged addresses is removed",
        "clean version after a quarantined one",
        "cancelled replacement",
        "redirected replacement",
        "replacement before a quarantined original reaches the peer",
        "office that returned a redirected document is added",
        "update that was stopped for one of two merged offices",
        "cancelled replacement for two merged offices",
        "recalled address of a divided office is sent again",
        "office with a held update is added",
        "answered recall of an unknown document is sent again",
        "update for a redirected address that was recalled",
        "request that follows a redirected copy with a status",
        "declined recall of an early update",
        "recall is repeated after another recall",
        "recall of an update is repeated",
        "forwarded just before the time limit",
        "recall of a redirected copy with a status",
        "confirmed at the peer after it has expired",
        "address that led to two offices is recalled",
        "early update for an office that is merged",
        "removed office with a redirected copy is added",
        "parked update outlasts a recall in its batch",
        "recall is repeated after a version that it never covered",
        "added office gets a document that is urgent elsewhere",
        "replacement is sent again to a peer's added office",
        "early update adds a merged addressee",
        "update after a recall and a revoked merger",
        "early update in the batch of two namesakes",
        "update asks a false successor",
        "shared replacement after a revoked merger",
        "webhook works again after its breaker has opened",
        "later update after a revoked merger",
        "recall from a successor before an update has moved",
        "update stays behind a redirected document",
        "fetched delivery is parked and redirected",
        "quarantined copy after a revoked merger",
        "successor's copy of an update is recalled",
        "fetched and cancelled update is sent again",
        "removed office keeps an update that followed a redirection",
        "returned early update precedes its original",
        "redirected address with a request is added again",
        "shared update outlasts a revoked merger",
        "early updates at a false successor",
        "status 02 in the batch of an update",
        "recall follows a redirected address to a successor",
        "update that adds a peer's office is purged first",
        "overdue copy meets a reported one in a merger",
        "status 02 arrives as an update is routed",
        "recalled removal waits for a substitute",
        "early recall by number is overridden",
        "early update expires after its original has arrived",
        "early recall by number meets a corrected copy",
    ],
)
def test_rare_histories_keep_all_promises(running, history):
    steps = [step if isinstance(step, RandomWalkStep) else RandomWalkStep(step) for step in history]
    assert replay_walk(running, steps) == []


@pytest.mark.slow
def test_a_walk_that_fails_is_shortened(running, monkeypatch):
    monkeypatch.setattr(DocumentSet, "is_missing", lambda *_: False)
    steps = [
        "send the letter",
        "send the circular",
        "the clock works",
        "the town's system refuses",
        "endpoints take notices",
        "send the circular again",
        "the link works",
    ]
    left = shrink_walk(running, [RandomWalkStep(name) for name in steps], DeliveryInvariant.ARRIVAL)
    assert [step.event for step in left] == [
        "send the circular",
        "the town's system refuses",
        "send the circular again",
    ]
