"""Run the stories of a sender that moves here while its packages are under way."""

from msgspec import structs

from adapters.tools.chaos.model.product import trace_document
from adapters.tools.chaos.model.records import read_snapshot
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
ANSWERS = {"agreement": StatusCode("15"), "refusal": StatusCode("16")}
STEPS = {
    "download": [build_link_step("receives")],
    "move": [build_move_step(COMMUNE, is_registration=half) for half in (False, True)],
    "fetch": [build_scheduler_step(), *map(build_fetch_step, (WARD, DEPARTMENT))],
}


def build_body(act, number):
    """Return a file of the letter, a change of it or a status, with its name in its text.

    With the suffix ``+``, a change has no attachment and concerns the department. With ``@n``, it
    names the change with that number.
    """
    act, _, about = act.partition("@")
    is_bare, act = act.endswith("+"), act.rstrip("+")
    name, to = f"[{act} {number}]", DEPARTMENT if is_bare else WARD
    if act == "takeback":
        code = StatusCode.RECALL_REQUESTED
        return encode_package(
            build_status_envelope(code, LETTER, reporter=COMMUNE, target=to, text=name)
        )
    target = build_document_envelope(10 + int(about), COMMUNE, [to]) if about else LETTER
    if act in ANSWERS:
        return encode_package(build_status_envelope(ANSWERS[act], target, reporter=to, text=name))
    envelope = LETTER
    if act != "file":
        kind = BusinessType.RECALL if act == "recall" else BusinessType.UPDATE
        listed = (ReceiverChange(organ_id=to, receiver_type=LISTS[act]),) if act in LISTS else ()
        business = BusinessInfo(doc_type=kind, document_id=target.document_id, receivers=listed)
        envelope = build_document_envelope(10 + number, COMMUNE, [to], business=business)
    if is_bare:
        return encode_package(structs.replace(envelope, content=name, manifest=()))
    return encode_package(structs.replace(envelope, content=name), {"1": name.encode()})


def read_state(province):
    """Return the state of the letter, as the trace shows it."""
    packages = read_snapshot(province.axis).packages.values()
    return trace_document(province.axis, next(p.id for p in packages if p.business_type == 0))


def run_story(province, story, read=None):
    """Run a story, in which ``twice`` repeats the last package, until all mailboxes are empty."""
    with province.begin_history():
        history, sent, body = OfficeHistory(province), [], None
        for act in (*story.split(), "download", "download", "fetch", "fetch"):
            if act not in (*STEPS, "twice"):
                body = build_body(act, len(sent))
                sent.append(f"{act} {len(sent)}")
            assert apply_steps(history, STEPS.get(act, [LinkStep("wait", id)])) == []
            if act.startswith(tuple(ANSWERS)):
                province.perform(province.submit, DEPARTMENT if "+" in act else WARD, body)
            elif act not in STEPS and COMMUNE in province.assigned:
                province.perform(province.submit, COMMUNE, body)
            elif act not in STEPS:
                province.nation.post(body)
        report = province.perform(province.read_report)
        problems = [*report.held, *report.refused.items(), *province.list_inconsistencies()]
        report = read(province) if read else report
    assert not problems, (story, problems)
    return sent, history.received, report


def check_story(province, story):
    (*_, last), received, _ = run_story(province, story)
    expected = WITHDRAWALS if last.startswith(WITHDRAWALS) else last
    assert received[WARD][-1].startswith(expected), (story, received)
