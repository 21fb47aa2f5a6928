"""Minimal histories from random walks keep the invariants."""

from datetime import timedelta

import pytest

from adapters.tools.chaos.model import walks
from adapters.tools.chaos.model.fault_injection import InjectedFault, ModelFaultKind
from adapters.tools.chaos.model.walks import RandomWalkStep, replay_walk
from axis.services.deliveries.due import DeliveryScheduler

HISTORIES = {
    "version addresses a removed office": [
        "send the circular",
        "hand over the update that removes the town",
        "hand over the revised version",
    ],
    "purged update cannot be repeated": [
        "send the update that removes the town",
        "the city's system works off its queue",
        "31 days pass, and bodies that are over are purged",
        "send the circular",
    ],
    "replacement follows a redirection": [
        "send the bare update that adds the town",
        "the town gets a new eOffice",
        "send the replacement",
        "the operator redirects to another office what the town's system has not taken",
    ],
    "early removal before a resubmission": [
        "send the update that removes the town",
        "hand over the circular",
        "the relay works",
        "hand over the recall from the town",
        "send the circular again",
    ],
    "replacement of an unknown document is repeated": [
        "send the update that adds the town",
        "send the replacement",
        "the city's system works off its queue",
        "send the update that adds the far office",
    ],
    "recall from a closed office leaves the successor's copy": [
        "send the circular",
        "send the recall",
        "the town is merged into the city",
        "send the update that adds the town",
        "send the recall from the town",
    ],
    "recipient is added after an early removal": [
        "hand over the update that removes the town",
        "send the circular",
        "hand over the bare update that adds the new office and sets a due date",
        "hand over the update that adds the town",
    ],
    "target of a redirection is added": [
        "hand over the circular",
        "the relay works",
        "the operator redirects to another office what the town's system has not taken",
        "hand over the update that adds the far office",
        "hand over the bare update that adds the new office and sets a due date",
    ],
    "resubmitted update reopens a later recipient's copy": [
        "send the update that adds the far office",
        "send the circular",
        "send the recall by number",
        "send the update that adds the far office again",
    ],
    "later version fails visibly": [
        "hand over the update that lists the town as removed and as added",
        "send the circular",
        "hand over the update that removes the town",
        "send the update that lists the town as removed and as added again",
        "hand over the bare update that adds the town",
        "send status 13 to the city",
        "61 days pass",
    ],
    "original is dated in the future": [
        RandomWalkStep("send the letter", InjectedFault(ModelFaultKind.AHEAD, 1)),
        "the city's system works off its queue",
        "send the update of the letter that adds the town",
    ],
    "later version is cancelled": [
        "hand over the update that lists the town as removed and as added",
        "hand over the update that removes the town",
        "send the circular",
        "the operator gives up what the city's system has not taken",
        "the clock works",
        "the operator gives up what the town's system has not taken",
    ],
    "successor's own address is recalled": [
        "hand over the circular",
        "hand over the update that adds the ward",
        "hand over the recall from the city",
        "send the update of the letter that adds the town",
        "the town is divided, and its Công văn go to the city",
    ],
    "recall precedes its letter over the link": [
        "send the recall of the letter",
        "hand over the letter",
    ],
    "early recall precedes an urgent update": [
        "hand over the recall",
        "send the circular",
        "hand over the urgent extension",
    ],
    "early replacement is answered": [
        "send the replacement",
        "send the circular",
        "the city's system works off its queue",
        "send status 15 of the city",
    ],
    "early recall by number": [
        "send the update that lists the town as removed and as added",
        "hand over the recall from the city",
        "hand over the revised version",
        "the city's system works off its queue",
        "hand over the recall by number",
        "send the circular",
    ],
    "recall of an early update precedes the original": [
        "send the bare update that adds the town",
        "send status 13 to the town",
        "all systems empty their mailboxes",
        "send the recall from the city",
        "send the circular",
    ],
    "repeated update is recalled": [
        "send the update that adds the ward",
        "the city's system works off its queue",
        "send the circular",
        "send the urgent recall",
    ],
    "parked update is confirmed late": [
        "hand over the update that adds the town",
        "send status 15 of the town",
        "the town's system fetches",
        "the operator sets aside what the town's system has not taken",
        "send the circular",
    ],
    "cancelled update is confirmed late": [
        "send the bare update that adds the new office",
        "send status 15 of the city",
        "hand over the bare update that adds the new office and sets a due date",
        "send status 16 of the town",
        "the city's system fetches",
        "hand over the circular",
        "the operator gives up what the city's system has not taken",
    ],
    "early versions for a peer's added office": [
        "hand over the revised version",
        "send the update that adds the far office",
        "send the circular",
    ],
    "due date overtakes the original": [
        "send the bare update that adds the new office and sets a due date",
        "hand over the update that adds the ward",
        "hand over the circular",
    ],
    "due date precedes every version": [
        "hand over the urgent extension",
        "hand over the update that adds the ward",
        "send the bare update that adds the new office and sets a due date",
        "send the circular",
    ],
    "recalled update overtakes the original": [
        "send the revised version",
        "send the recall of the revised version",
        RandomWalkStep("send the circular", InjectedFault(ModelFaultKind.BEHIND, 1)),
    ],
    "redirected address gets the original": [
        "hand over the urgent extension",
        "send the update that adds the far office",
        "the link works",
        "send the circular",
        "the operator redirects to another office what the far office's system has not taken",
    ],
    "recalled address is redirected to a recipient": [
        "send the circular",
        "hand over the bare update that adds the new office and sets a due date",
        RandomWalkStep(
            "hand over the update that lists the town as removed and as added",
            InjectedFault(ModelFaultKind.AHEAD, 1),
        ),
        "send the recall by number",
        "the operator redirects to another office what the town's system has not taken",
    ],
    "recalled update of a merged office is needed again": [
        "the town is merged into the city",
        "hand over the update that removes the town",
        "hand over the revised version",
        "send the recall from the town",
        "send the circular",
        "the operator sets aside what the city's system has not taken",
    ],
    "recalled addition leaves earlier updates in force": [
        "send the circular",
        "hand over the urgent extension",
        "send the urgent recall",
        "hand over the revised version",
        "hand over the update that lists the town as removed and as added",
        "send the recall of the revised version",
    ],
    "registered document is sent again": [
        "send the circular",
        "61 days pass",
        "send status 03 of the town",
        "send the circular again",
    ],
    "recalled early update stays recalled after an addition": [
        "send the revised version",
        "send the recall of the revised version",
        "hand over the update that adds the ward",
        RandomWalkStep(
            "hand over the update that lists the town as removed and as added",
            InjectedFault(ModelFaultKind.DIES, 1),
        ),
        "the relay works",
        "send the circular",
        "59 days pass",
        "59 days pass",
    ],
    "original is fetched while the clock is ahead": [
        RandomWalkStep("send the circular", InjectedFault(ModelFaultKind.AHEAD, 1)),
        RandomWalkStep(
            "the city's system works off its queue", InjectedFault(ModelFaultKind.AHEAD, 1)
        ),
        "hand over the update that adds the far office",
    ],
    "status precedes a namesake that is dated in the future": [
        "send its corrected copy",
        RandomWalkStep("send the circular", InjectedFault(ModelFaultKind.AHEAD, 1)),
        "send status 03 of the city",
    ],
    "group is addressed during a revoked merger": [
        "the town is merged into the city",
        "hand over the letter to the group",
        "send its corrected copy",
        "the merger is revoked",
    ],
    "redirection leaves the successor its own update": [
        "send the circular",
        "hand over the urgent extension",
        "the town is merged into the city",
        "the relay works",
        "the operator redirects to another office what the town's system has not taken",
    ],
    "namesake is dated before an early update": [
        "hand over the urgent extension",
        "send the circular",
        RandomWalkStep("send its corrected copy", InjectedFault(ModelFaultKind.BEHIND, 1)),
    ],
    "document is dated before an early status": [
        "send the circular",
        "send status 03 of the far office",
        RandomWalkStep("hand over the letter", InjectedFault(ModelFaultKind.BEHIND, 1)),
        "send the circular again",
        "31 days pass, and bodies that are over are purged",
    ],
    "only the default successor continues a dossier": [
        "the town is divided, and its Công văn go to the city",
        "send revision 1 of the town",
        "send revision 2 of the city",
    ],
    "status expires before it crosses the link": [
        "send the letter",
        "send status 03 of the far office",
        "31 days pass, and bodies that are over are purged",
    ],
    "peer redirects and cancels between two polls": [
        "send the letter",
        "the link works",
        "the operator redirects to another office what the far office's system has not taken",
        "the operator gives up what the far office's system has not taken",
    ],
    "peer's office registers a letter without a download": [
        "send the letter",
        "send status 03 of the far office",
        "the link works",
        "61 days pass",
    ],
    "resubmission precedes the peer's report of a recall": [
        "send the letter",
        "the link works",
        "hand over the recall of the letter",
        "send the letter again",
    ],
    "early update is fetched while the clock is ahead": [
        "send the update that lists the town as removed and as added",
        RandomWalkStep(
            "the city's system works off its queue", InjectedFault(ModelFaultKind.AHEAD, 1)
        ),
        "send the circular",
    ],
    "successor inherits a request after its own answer": [
        "send the circular",
        "send the update that lists the town as removed and as added",
        "send status 15 of the city",
        "the town is merged into the city",
    ],
    "resubmission reaches a former member of the group": [
        "hand over the letter to the group",
        "send the recall from the group",
        "the town leaves the group",
        "send the letter to the group again",
    ],
    "copy moves to a successor after the clock was ahead": [
        RandomWalkStep("send the circular", InjectedFault(ModelFaultKind.AHEAD, 1)),
        "the town is merged into the city",
        "send status 03 of the town by number",
        "the city's system works off its queue",
    ],
    "office is listed just after its merger is revoked": [
        "the town is merged into the city",
        "send the circular",
        "the merger is revoked",
        "hand over the update that lists the town as removed and as added",
    ],
    "holder is listed before its merger is revoked": [
        "send the circular",
        "the town's system fetches",
        "the town is merged into the city",
        "send the update that adds the town",
        "the merger is revoked",
    ],
    "removal leaves an update in force": [
        "send the revised version",
        "hand over the update that removes the town",
        "the operator redirects to another office what the town's system has not taken",
        "send the circular",
        "send the recall from the city",
        "the operator redirects to another office what the town's system has not taken",
    ],
    "answer to a change that is being repeated": [
        "send the circular",
        "send the replacement",
        "the city's system works off its queue",
        "send the urgent extension",
        "send status 15 of the city",
    ],
    "cancelled recall was dated ahead": [
        "send the circular",
        "hand over the recall from the town",
        RandomWalkStep("the relay works", InjectedFault(ModelFaultKind.AHEAD, 1)),
        "the town's system fetches",
        "send the update that adds the town",
        "the town's system fetches",
    ],
    "update that is cancelled at one office is resent to another": [
        "send the circular",
        "send the urgent extension",
        "the city's system fetches",
        "the operator gives up what the city's system has not taken",
        "send the recall",
        "send the circular again",
    ],
    "namesake follows a change in its batch": [
        "send the circular",
        RandomWalkStep("send its corrected copy", InjectedFault(ModelFaultKind.REFUSES, 1)),
        "hand over the update that removes the town",
    ],
}


def has_fault(steps):
    return any(isinstance(step, RandomWalkStep) for step in steps)


@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=pytest.mark.slow if len(steps) > 3 or has_fault(steps) else ())
        for name, steps in HISTORIES.items()
    ],
)
def test_a_saved_history_keeps_the_invariants(running, monkeypatch, name):
    # These phases take most of the time, and none of the histories depends on them.
    monkeypatch.setattr(walks, "_run_recovery_period", lambda w: w.advance_time(timedelta(days=1)))
    monkeypatch.setattr(walks, "check_termination", lambda _: [])
    monkeypatch.setattr(DeliveryScheduler, "send_reminders", lambda *_, **__: 0)
    steps = [RandomWalkStep(step) if isinstance(step, str) else step for step in HISTORIES[name]]
    assert replay_walk(running, steps) == []


@pytest.mark.slow
def test_a_system_downloads_again_after_a_lost_response(running):
    fetch = RandomWalkStep("the town's system fetches", InjectedFault(ModelFaultKind.UNANSWERED, 2))
    assert replay_walk(running, [RandomWalkStep("send the urgent extension"), fetch]) == []
