"""A sender's last decision stands, however late its packages from before a move arrive."""

from itertools import combinations, product

import pytest
from msgspec import structs

from adapters.tools.chaos.model.vxp.history import OfficeHistory
from adapters.tools.chaos.model.vxp.province import COMMUNE, DEPARTMENT, WARD
from adapters.tools.chaos.model.vxp.walks import (
    LinkStep,
    apply_steps,
    build_fetch_step,
    build_link_step,
    build_move_step,
    build_scheduler_step,
)
from adapters.tools.documents import build_document_envelope, build_status_envelope
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    ReceiverChange,
    ReceiverType,
    StatusCode,
)
from axis.envelope.writer import encode_package

LETTER = build_document_envelope(1, COMMUNE, [WARD])
WITHDRAWALS = ("recall", "takeback", "removal")
LISTS = {"removal": ReceiverType.REMOVED, "addition": ReceiverType.ADDED}
STEPS = {
    "download": [build_link_step("receives")],
    "move": [build_move_step(COMMUNE, is_registration=half) for half in (False, True)],
    "fetch": [build_scheduler_step(), *map(build_fetch_step, (WARD, DEPARTMENT))],
}


def build_body(act, number):
    """Return a file of the letter, a change of it or a status 13, with its name in its text.

    With the suffix ``+``, a change has no attachment and concerns the department. With ``@n``, it
    names the update with that number.
    """
    act, _, about = act.partition("@")
    is_bare, act = act.endswith("+"), act.rstrip("+")
    name, to = f"[{act} {number}]", DEPARTMENT if is_bare else WARD
    if act == "takeback":
        code = StatusCode.RECALL_REQUESTED
        return encode_package(
            build_status_envelope(code, LETTER, reporter=COMMUNE, target=to, text=name)
        )
    envelope = LETTER
    if act != "file":
        kind = BusinessType.RECALL if act == "recall" else BusinessType.UPDATE
        listed = (ReceiverChange(organ_id=to, receiver_type=LISTS[act]),) if act in LISTS else ()
        target = build_document_envelope(10 + int(about), COMMUNE, [to]) if about else LETTER
        business = BusinessInfo(doc_type=kind, document_id=target.document_id, receivers=listed)
        envelope = build_document_envelope(10 + number, COMMUNE, [to], business=business)
    if is_bare:
        return encode_package(structs.replace(envelope, content=name, manifest=()))
    return encode_package(structs.replace(envelope, content=name), {"1": name.encode()})


def run_story(province, story):
    """Run a story, in which ``twice`` repeats the last package, until all mailboxes are empty."""
    with province.begin_history():
        history, sent, body = OfficeHistory(province), [], None
        for act in (*story.split(), "download", "download", "fetch", "fetch"):
            if act not in (*STEPS, "twice"):
                body = build_body(act, len(sent))
                sent.append(f"{act} {len(sent)}")
            assert apply_steps(history, STEPS.get(act, [LinkStep("wait", id)])) == []
            if act not in STEPS and COMMUNE in province.assigned:
                province.perform(province.submit, COMMUNE, body)
            elif act not in STEPS:
                province.nation.post(body)
        report = province.perform(province.read_report)
        problems = [*report.held, *report.refused.items(), *province.list_inconsistencies()]
    assert not problems, (story, problems)
    return sent, history.received, report


def check_story(province, story):
    (*_, last), received, _ = run_story(province, story)
    expected = WITHDRAWALS if last.startswith(WITHDRAWALS) else last
    assert received[WARD][-1].startswith(expected), (story, received)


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
        ("file download file move addition+", DEPARTMENT, ("file 0", "file 1", "addition 2")),
        ("file download update move addition+", DEPARTMENT, ("file 0", "update 1", "addition 2")),
        ("file update download recall@1 move addition+", DEPARTMENT, ("file 0", "addition 3")),
        ("file download addition+ move removal+", DEPARTMENT, ("removal 2",)),
        ("file update download update move recall@1", WARD, ("recall 3", "file 0")),
        ("file download update update move recall@1", WARD, ("recall 3", "file 0")),
    ],
)
def test_a_later_change_also_applies_to_a_delayed_package(province, story, office, ending):
    assert run_story(province, story)[1][office] == ending


def test_the_sender_reads_that_a_change_has_overtaken_an_addition(province):
    *_, report = run_story(province, "file download addition+ move recall+@1")
    assert report.doubts["recall 2", DEPARTMENT] == "earlier-package-late"


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.parametrize("length", [2, 3])
def test_the_last_decision_stands_in_every_short_story(province, length):
    for story in list_stories(length):
        check_story(province, story)
