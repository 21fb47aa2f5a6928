"""A clerk sees recalls, kinds, signatures and errors at a glance, and walks through a list."""

import unicodedata
from datetime import UTC, datetime, timedelta
from uuid import uuid4

import msgspec
import pytest
from playwright.sync_api import expect

from adapters.agent.spool import SendJob
from adapters.agent.web.labels import MailboxLabels
from axis.envelope.document_types import derive_document_type
from axis.errors import AxisError
from axis.trust.attachments import AttachmentReport, describe_signature
from axis.trust.pdf.values import PdfSignature, SignatureReason
from tests.adapters.agent.web.offline import agent, clerk, now, print_register, receive, today
from tests.adapters.console.conftest import browser
from tests.support.chromium import SMALL, check_page
from tests.support.mailbox import get_error, parse, wait_for_link

__all__ = ["agent", "browser", "clerk"]


def recall(agent, path: str, **details) -> str:
    return receive(agent, action="recall", references=(get_id(path),), **details)


def get_id(path: str) -> str:
    return path.rpartition("/")[2]


def test_an_urgent_document_is_shown_above_the_reminders(agent, clerk):
    path = receive(agent, priority=1)
    notices = clerk.page("/incoming").xpath("//@data-urgent | //*[@id='notices']//@data-problem")
    assert notices == [get_id(path), "agent.backup-unset"]


def test_a_pending_recall_is_marked_in_every_list(agent, clerk):
    path = receive(agent, priority=1, due_on=now().date() + timedelta(5), attachments=("a.pdf",))
    request = recall(agent, path)
    for query in ("", "work=unregistered", "work=urgent", "work=due", "q=de+dieu"):
        page = clerk.page(f"/incoming?{query}")
        assert page.xpath("//tr[.//@data-recall='recall-pending']/th/a/@href") == [path]
        assert page.xpath("//*[@data-urgent]//@data-recall") == ["recall-pending"]
    assert clerk.page(request).xpath("//*[@id='related']//@data-recall") == ["recall-pending"]
    clerk.post(f"{path}/status", code="03", despite_recall=get_id(path)).raise_for_status()
    assert MailboxLabels("vi").state("recall-pending") in str(print_register(clerk))
    clerk.post(f"{request}/status", code="16", comment="Đã xử lý")
    assert not clerk.page("/incoming").xpath("//@data-recall")
    assert MailboxLabels("vi").state("recall-pending") not in str(print_register(clerk))


def test_an_opened_recall_is_counted_and_listed_until_it_is_answered(agent, clerk):
    def read_work():
        page = clerk.page("/incoming?work=unanswered")
        return page.xpath("//*[@id='unread']/span/text()"), page.xpath("//tbody/tr/th/a/@href")

    request = recall(agent, path := receive(agent))
    assert read_work() == (["2"], [request])
    for each in (path, request):
        clerk.page(each)
    assert read_work() == (["1"], [request])
    clerk.post(f"{request}/status", code="15").raise_for_status()
    assert read_work() == ([], [])
    clerk.page(recall(agent, path := receive(agent)))
    clerk.post(f"{path}/status", code="02", comment="Gửi nhầm").raise_for_status()
    assert read_work()[1] == []  # no answer is owed about a returned document
    assert not clerk.page(path).xpath("//@data-recall")


def test_an_outgoing_document_is_marked_while_its_recall_waits(agent, clerk):
    path = clerk.send(recipients="G22")
    with agent.open_spool() as spool:  # as if the axis had accepted it
        job = spool.find(SendJob, get_id(path))
        spool.put(msgspec.structs.replace(job, package_id=str(uuid4())))
    clerk.send({}, action="recall", entry=get_id(path), reason="Sai", recipients="G22")
    assert clerk.page("/outgoing").xpath("//tr[.//@data-recall]/th/a/@href") == [path]


@pytest.mark.parametrize(
    ("answer", "code"), [("", "agent.recall-pending"), ("15", "agent.recalled")]
)
def test_a_page_from_before_the_recall_registers_nothing(agent, clerk, answer, code):
    other, path = receive(agent), receive(agent)  # both stay unread
    clerk.post(f"{recall(agent, path)}/status", code=answer)
    both = [get_id(other), get_id(path)]
    assert get_error(clerk.post("/incoming/register", entry=both)) == code
    assert clerk.page("/incoming").xpath("//*[@name='entry']/@value") == both[:1]
    assert get_error(clerk.post(f"{path}/status", code="03")) == code
    assert print_register(clerk) == []


@pytest.mark.parametrize("action", ["forward", "reply"])
def test_a_draft_warns_about_a_recall_that_arrives_after_its_preview(agent, clerk, action):
    path = receive(agent, attachments=("a.pdf",))
    reply = f"/compose?action=reply&entry={get_id(path)}"
    page = parse(clerk.post(f"{path}/forward")) if action == "forward" else clerk.page(reply)
    preview = clerk.draft(**dict(page.get_element_by_id("compose").form_values()) | FILLED)
    request = recall(agent, path)
    refused = clerk.confirm(preview)
    assert get_error(refused) == "agent.draft-changed"
    assert parse(refused).xpath("//@data-recall-warning") == ["recall-pending"]
    clerk.post(f"{request}/status", code="15")
    for each in (path, preview.url.path, preview.url.path.removesuffix("/preview")):
        assert clerk.page(each).xpath("//@data-recall-warning") == ["recalled"]


def test_one_answer_settles_two_recalls(agent, clerk):
    path = receive(agent)
    first, second = recall(agent, path), recall(agent, path)
    clerk.page("/incoming")
    clerk.post(f"{first}/status", code="16", comment="Đã xử lý")
    assert clerk.states(second) == ["16"]
    assert clerk.page("/incoming?work=unregistered").xpath("//tbody/tr/th/a/@href") == [path]


FILLED = {"recipients": "G22", "sign": "9/UBND-VP", "subject": "Đê điều", "signer": "A"}
NOTATIONS = {
    "Quyết định": ["4440/QĐ-BYT", "Số: 12a / qđ – ubnd", "12/QD-UBND", "7/2026/QÐ", "3 QĐ.UBND"],
    "Quy định": ["5/QyĐ-UBND", "5/QYD-UBND"],
    "Thông tư": ["12/2026/TT-BNV"],
    "Nghị định": ["30/2020/ND-CP", unicodedata.normalize("NFD", "số 30/2020/NĐ-CP")],
    "Tờ trình": ["12/TTr-SNV"],
    "Chỉ thị": ["12/CT-TTg"],
    "Chương trình": ["12-CTr/TU"],
    "Dự án": ["1/DA-UBND"],
    "Đề án": ["1/ĐA-UBND"],
    "Hướng dẫn": ["1/HD-SNV"],
    "Hợp đồng": ["1/HĐ-SNV"],
    "Công văn": ["7816/VPCP-TTĐT", "12/UBND-TB", "12/BCA-C06", "3/389-BCĐ", "12", ""],
}


@pytest.mark.parametrize(("kind", "signs"), NOTATIONS.items())
def test_the_notation_states_the_kind(kind, signs):
    assert {derive_document_type(sign) for sign in signs} == {kind}


@pytest.mark.parametrize("action", ["new", "paper-in", "paper-out"])
def test_the_kind_is_derived_unless_the_clerk_has_chosen_one(clerk, action):
    for number, (chosen, kind) in enumerate([("", "Quyết định"), ("Công văn", "Công văn")]):
        fields = {"sign": f"444{number}/QĐ-BYT", "type_name": chosen, "booked_on": today()}
        page = parse(clerk.draft(action=action, recipients="G22", offices="Bộ Y tế", **fields))
        assert kind in page.xpath("//dd/text()")


def build_report(*reasons: str, whole: str | None = None, weak: bool = False) -> AttachmentReport:
    """Return the report about a file whose signatures have these reasons, the worst first."""
    found = [SignatureReason[name] for name in reasons]
    signatures = tuple(
        PdfSignature(status=r.status.value, reason=r.value, intact=True, weak=weak, signer="An")
        for r in found
    )
    reason = SignatureReason[whole] if whole else next(iter(found), None)
    return AttachmentReport(
        content_id="1",
        name="a.pdf",
        sha256="",
        size_bytes=1,
        status=reason and reason.status.value,
        reason=reason and reason.value,
        signatures=signatures,
        revocation_checked=True,
    )


def test_the_signature_line_claims_only_what_is_proven():
    summarize = MailboxLabels("en").signatures
    valid, unknown = build_report("VALID"), build_report("REVOCATION_UNKNOWN", weak=True)
    cause = SignatureReason.REVOCATION_UNKNOWN.explain().text("en")
    assert summarize([unknown]) == {"indeterminate": f"indeterminate ({cause})"}
    assert cause in describe_signature(unknown.signatures[0], "en")
    assert list(summarize([build_report("VALID", whole="MODIFIED")])) == ["invalid"]
    mixed = build_report("BROKEN", "REVOCATION_UNKNOWN", "VALID")
    phrases = summarize([valid, build_report(), build_report(whole="UNSIGNED"), mixed, valid])
    assert [(key, text[0]) for key, text in phrases.items()] == [
        ("invalid", "1"),
        ("unsigned", "1"),
        ("valid", "2"),
        (None, "1"),
    ]
    assert phrases["invalid"].count("1/3") == 3
    for limited in (
        build_report("VALID", weak=True),
        msgspec.structs.replace(valid, revocation_checked=False),
    ):
        assert summarize([limited]) != summarize([valid])


@pytest.mark.parametrize("lang", ["vi", "en"])
def test_a_next_step_needs_no_terminal(lang):
    labels = MailboxLabels(lang)
    support = labels.hint(AxisError("signature.missing").refusal.hint(lang))
    assert "`" not in support
    for code in ("agent.session", "agent.bundle", "enrollment.request", "recipient.unknown"):
        step = labels.hint(AxisError(code).refusal.hint(lang))
        assert "`" not in step
        assert step != support


@pytest.mark.system
@pytest.mark.slow
@pytest.mark.parametrize("lang", ["vi", "en"])
def test_a_clerk_walks_through_a_work_list_on_a_phone(browser, agent, clerk, lang):
    start = datetime.now(UTC)
    paths = [
        receive(agent, f"{n}/QĐ-BYT", start - timedelta(seconds=n), attachments=("a.pdf",))
        for n in range(52)
    ]
    recall(agent, paths[50])
    reports = [
        build_report("REVOCATION_UNKNOWN", "VALID", weak=True),
        build_report(whole="UNSIGNED"),
    ]
    with agent.open_spool() as spool:
        spool.set_value(f"reports {get_id(paths[50])}", msgspec.json.encode(reports).decode())
    with browser.new_context(viewport=SMALL, reduced_motion="reduce") as context:
        page = context.new_page()
        page.goto(wait_for_link(agent.places.home))
        page.wait_for_url("**/incoming")
        root = page.url.removesuffix("/incoming")
        page.goto(listed := f"{root}/incoming?q=byt&work=unregistered&lang={lang}")
        top = lambda selector: page.locator(selector).first.bounding_box()["y"]  # noqa: E731
        assert top("tbody tr") < top("#search")
        page.click(f"tbody a[href$='{paths[49]}']")  # the last one on its page
        (other := context.new_page()).goto(f"{root}/incoming?q=51")
        other.click("tbody a")
        page.click(".actions form[action$='/status'] button")
        page.wait_for_selector("dl [data-state='03']")
        page.click("[rel=next]")
        expect(page).to_have_url(root + paths[50])
        assert top(".actions") < top("#details")
        check_page(page, f"mailbox-recall-pending-{lang}")

        page.click("#signatures summary")
        page.evaluate("refresh()")
        expect(page.locator("#signatures small").first).to_be_visible()
        page.check("[name=despite_recall]")
        page.fill("[name=number]", "99")
        page.click(".actions form[action$='/status'] button")
        expect(page.locator("#error .code")).to_be_hidden()
        expect(page.locator("#error .code")).to_have_text("agent.number-unexpected")
        check_page(page, f"mailbox-error-{lang}")
        page.click("[rel=prev]")
        expect(page).to_have_url(root + paths[49])
        page.click("#neighbours a")
        expect(page).to_have_url(listed)

        page.goto(f"{root}/incoming?q=50")
        check_page(page, f"mailbox-recall-list-{lang}")
        page.goto(root + paths[50])
        page.click("form[action$='/forward'] button")
        page.fill("[name=sign]", "4440/qd-byt")
        expect(page.locator("[name=type_name] :checked")).to_contain_text("Quyết định")
        check_page(page, f"mailbox-forward-{lang}")
