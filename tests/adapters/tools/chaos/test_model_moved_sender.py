"""A sender's last decision stands, however late its packages from before a move arrive."""

from itertools import combinations, product

import pytest
from msgspec import structs

from adapters.tools.chaos.model.vxp.history import OfficeHistory
from adapters.tools.chaos.model.vxp.province import COMMUNE, WARD
from adapters.tools.chaos.model.vxp.walks import (
    LinkStep,
    apply_steps,
    build_fetch_step,
    build_link_step,
    build_move_step,
    build_scheduler_step,
)
from adapters.tools.documents import build_document_envelope, build_status_envelope
from axis.envelope.values import BusinessInfo, BusinessType, StatusCode
from axis.envelope.writer import encode_package

LETTER = build_document_envelope(1, COMMUNE, [WARD])
WITHDRAWALS = ("recall", "takeback")
STEPS = {
    "download": [build_link_step("receives")],
    "move": [build_move_step(COMMUNE, is_registration=half) for half in (False, True)],
    "fetch": [build_scheduler_step(), build_fetch_step(WARD)],
}


def build_body(act, number):
    """Return a file of the letter, a change of it or a status 13, with its name in its text."""
    name = f"[{act} {number}]"
    if act == "takeback":
        code = StatusCode.RECALL_REQUESTED
        status = build_status_envelope(code, LETTER, reporter=COMMUNE, target=WARD, text=name)
        return encode_package(status)
    envelope = LETTER
    if act != "file":
        business = BusinessInfo(doc_type=BusinessType[act.upper()], document_id=LETTER.document_id)
        envelope = build_document_envelope(10 + number, COMMUNE, [WARD], business=business)
    return encode_package(structs.replace(envelope, content=name), {"1": name.encode()})


def check_story(province, story):
    """Run a story, in which ``twice`` repeats the last package, and judge what the ward gets."""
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
        report, got = province.perform(province.read_report), history.received.get(WARD, ())
        problems = [*report.held, *province.list_inconsistencies()]
    assert not problems, (story, problems)
    assert all(name.startswith("takeback") for name in report.refused), (story, report.refused)
    last = [name for name in sent if name not in report.refused][-1]
    expected = WITHDRAWALS if last.startswith(WITHDRAWALS) else last
    assert got[-1].startswith(expected), (story, got)


def list_stories(length):
    """Yield the stories in which some packages are delayed until the sender has sent others."""
    for rest in product(("file", "twice", "update", *WITHDRAWALS), repeat=length - 1):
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


@pytest.mark.slow
@pytest.mark.timeout(900)
@pytest.mark.parametrize("length", [2, 3, 4])
def test_the_last_decision_stands_in_every_short_story(province, length):
    for story in list_stories(length):
        check_story(province, story)
