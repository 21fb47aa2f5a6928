"""A sender's last decision stands, however late its packages from before a move arrive."""

from itertools import combinations, product

import pytest

from adapters.tools.chaos.model.vxp.province import DEPARTMENT, WARD
from axis.services.status.outcome import describe_outcome
from tests.adapters.tools.chaos.moved_sender import WITHDRAWALS, check_story, read_state, run_story


def list_stories(length):
    """Yield the stories in which some packages are delayed until the sender has sent others."""
    for rest in product(("file", "twice", "update", "addition", *WITHDRAWALS), repeat=length - 1):
        acts = ("file", *rest)
        decisions = " ".join(act for act in acts if act != "twice")
        if any(f"{withdrawal} update" in decisions for withdrawal in WITHDRAWALS):
            continue  # the update of a withdrawn letter leaves the sender's wish open
        for (first, moved), early, late in product(
            combinations(range(length), 2), ("", "fetch"), ("", "fetch")
        ):
            if "twice" not in acts[moved:] and (first or not early):
                delayed, local = acts[first:moved], acts[moved:]
                yield " ".join((*acts[:first], "download", early, *delayed, "move", *local, late))


@pytest.mark.parametrize(
    "story",
    [
        "file download twice move recall",
        "file download file move recall",
        "file download fetch update move takeback fetch",
        "file move recall fetch file",
        "file move file fetch",
        "file move takeback",
        "file move update file fetch",
        "file takeback file move file",
    ],
)
def test_a_delayed_package_does_not_undo_a_later_decision(province, story):
    check_story(province, story)


@pytest.mark.parametrize(
    ("story", "office", "ending"),
    [
        ("file download file move addition+", DEPARTMENT, ("file 1", "addition 2")),
        ("file download update move addition+", DEPARTMENT, ("update 1", "addition 2")),
        ("file update download recall@1 move addition+", DEPARTMENT, ("file 0", "addition 3")),
        ("file download addition+ move removal+", DEPARTMENT, ("removal 2",)),
        ("file update download update move recall@1", WARD, ("recall 3", "file 0")),
        ("file download update update move recall@1", WARD, ("recall 3", "file 0")),
    ],
)
def test_a_later_change_also_applies_to_a_delayed_package(province, story, office, ending):
    assert run_story(province, story)[1][office] == ending


@pytest.mark.parametrize(
    ("story", "package", "doubt"),
    [
        ("file download addition+ move recall+@1", "recall 2", "earlier-package-late"),
        ("file download move addition+", "file 0", "earlier-history-unknown"),
        ("file download move removal+", "removal 1", "earlier-history-unknown"),
        ("file addition+ download fetch move removal+", "removal 2", None),
        ("move file addition+", "file 0", None),
        ("move file addition+ fetch removal+", "removal 2", None),
    ],
)
def test_the_sender_reads_what_its_move_has_left_in_doubt(province, story, package, doubt):
    *_, report = run_story(province, story)
    assert report.doubts.get((package, DEPARTMENT)) == doubt


@pytest.mark.slow_after(4)
@pytest.mark.parametrize("kind", ["recall", "removal"])
@pytest.mark.parametrize(
    "ending",
    [
        "",
        "agreement+",
        "refusal+",
        "addition+",
        "agreement+ addition+",
        "refusal+ addition+",
        "addition+ fetch agreement+@",
    ],
)
def test_an_unrecorded_recipient_is_treated_like_a_recorded_one(province, kind, ending):
    def run(start):
        number = 1 + start.count("addition")  # that of the withdrawal
        story = f"{start} fetch {kind}+ fetch {ending}".replace("@", f"@{number}")
        _, received, state = run_story(province, story, read_state)
        (office,) = (r for r in state.recipients if DEPARTMENT in r.addresses)
        asked = [
            (r.outcome, r.is_overridden, r.concerns_update)
            for r in office.requests
            if r.kind == kind
        ]
        got = [name.split()[0] for name in received[DEPARTMENT]]
        return office.reception, (state.outcome, office.is_wanted, asked, got.count(kind), got[-1])

    reception, expected = run("move file addition+")
    assert run("file download move") == (reception if ending else "unknown", expected)


def test_a_late_agreement_to_a_removal_spares_the_letter_that_has_followed_it(province):
    story = "file download move removal+ fetch addition+ fetch agreement+@1"
    assert run_story(province, story)[1][DEPARTMENT] == ("removal 1", "file 0", "addition 2")


@pytest.mark.parametrize(
    ("story", "outcome", "is_incomplete"),
    [
        ("file download move removal", "in-force", True),
        ("file download move recall", "recalled", True),
        ("file download move takeback", "recalled", True),
        ("move file removal", "recalled", False),
    ],
)
def test_the_sender_reads_that_recipients_may_be_missing(province, story, outcome, is_incomplete):
    *_, state = run_story(province, story, read_state)
    assert state.outcome == outcome
    assert ("further recipients" in " ".join(describe_outcome(state, "en"))) == is_incomplete


@pytest.mark.slow
@pytest.mark.parametrize("length", [2, 3])
def test_the_last_decision_stands_in_every_short_story(province, length):
    for story in list_stories(length):
        check_story(province, story)
