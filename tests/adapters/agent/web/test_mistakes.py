"""Nothing that a clerk types or uploads is lost, and mistakes in the register can be corrected."""

import random
import threading
import zipfile
from datetime import date, datetime, timedelta
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from uuid import uuid4

import httpx
import pytest
from playwright.sync_api import expect

from axis import VIETNAM_TIMEZONE
from tests.adapters.agent.commands import call
from tests.adapters.agent.web.offline import agent, clerk, now, print_register, receive, today
from tests.adapters.console.conftest import browser
from tests.support.chromium import WIDE, check_page
from tests.support.mailbox import PDF, get_error, parse, serve_offline, sign_in, wait_for_link

__all__ = ["agent", "browser", "clerk"]

PAPER = {
    "action": "paper-in",
    "offices": "Ông Nguyễn Văn A",
    "subject": "Đê điều",
    "sign": "15/BC-UBND",
}


def enter_paper(clerk, action="paper-in", files=None, **fields):
    return clerk.draft(files or {}, **PAPER | {"action": action, "booked_on": today()} | fields)


def confirm_paper(clerk, asked, **fields):
    """Submit a paper entry again, with the confirmation that its page offered."""
    (key,) = parse(asked).xpath("//*[@name='confirmed_doubts']/@value")
    usual = PAPER | {"booked_on": today(), "confirmed_doubts": key}
    return clerk.post(asked.url.path, **usual | fields)


@pytest.mark.parametrize("seed", range(3))
def test_an_upload_never_replaces_another(clerk, seed):
    chance, draft = random.Random(seed), f"/drafts/{uuid4().hex}"
    stems = ["a", "A", "a (2)", "a?", "Phụ lục" * 40 + "1", "Phụ lục" * 40 + "2", "ệ" * 300]
    for number in range(12):
        page = parse(clerk.upload(draft, f"{chance.choice(stems)}.txt", b"%d" % number))
    names = page.xpath("//@data-name")
    assert [int(clerk.http.get(f"{draft}/files/{name}").text) for name in names] == [*range(12)]
    moved = parse(clerk.post(f"{draft}/files/first", name=names[-1])).xpath("//@data-name")
    assert moved == [names[-1], *names[:-1]]


@pytest.mark.parametrize(
    "sign", ["123-CV/ĐU", "05-NQ/TW", "12a/QĐ-UBND", "7/2027/NĐ-CP", "3/389-BCĐ"]
)
def test_a_number_is_sent_as_it_was_typed(clerk, sign):
    path = clerk.send(recipients="G22", sign=sign, issued_on="05/01/2027")
    assert clerk.page(path).xpath("string(//h1)").endswith(sign)
    assert "05/01/2027" in clerk.page(path).xpath("string(//dl)")


@pytest.mark.parametrize("text", ["31/02/2027", "05012027", "45839", "mai"])
def test_a_mistyped_date_keeps_the_whole_form(clerk, text):
    response = clerk.draft(recipients="G22", due_on=text)
    assert get_error(response) == "agent.date"
    assert parse(response).xpath("//*[@name='due_on' or @name='sign']/@value") == [
        "15/BC-UBND",
        text,
    ]


def test_paper_and_electronic_documents_share_one_corrected_register(agent, clerk):
    at = now()
    first, second, third = (receive(agent, at=at - timedelta(microseconds=n)) for n in (3, 2, 1))
    clerk.post(f"{first}/status", code="03", number="1287")
    assert get_error(enter_paper(clerk, booked_on="")) == "agent.paper-incomplete"
    paper = enter_paper(clerk, files={"scan.pdf": PDF}).url.path
    assert clerk.http.get(f"{paper}/files/scan.pdf").content == PDF
    assert get_error(clerk.post("/incoming/register")) == "agent.nothing-marked"
    clerk.post("/incoming/register", entry=[p.rpartition("/")[2] for p in (third, second)])
    for fields, code in (
        ({"number": "1287"}, "agent.number-taken"),
        ({"handler": "x" * 201}, "agent.text-too-long"),
        ({"handler": "Tư pháp", "seen": "1"}, "agent.entry-changed"),
    ):
        assert get_error(clerk.post(f"{paper}/correct", **{"seen": "0"} | fields)) == code
    clerk.post(f"{paper}/correct", seen="0", number="1286", remark="=1+1")
    edit = {"action": "paper-in", "offices": "Bà B", "subject": "Đê điều", "booked_on": today()}
    clerk.post(paper.replace("incoming", "drafts"), **edit)
    assert {"1288", "Ông Nguyễn Văn A"} <= set(clerk.page(paper).xpath("//del/text()"))
    assert [(row[1], row[2], row[9]) for row in print_register(clerk)] == [
        (1286, "Bà B", "Bản giấy; =1+1"),
        *((number, "UBND xã Hòa An", None) for number in (1287, 1289, 1290)),
    ]
    assert clerk.states(enter_paper(clerk, "paper-out").url.path) == ["paper"]
    assert [row[0] for row in print_register(clerk, "outgoing")] == ["15/BC-UBND"]
    assert "16/…" in clerk.page("/compose").xpath("string(//*[@name='sign']/@placeholder)")


def test_a_corrected_year_gives_a_paper_document_the_next_number_of_that_year(clerk):
    enter_paper(clerk)
    old = {"sign": "16/BC", "booked_on": f"01/01/{now().year - 1}"}
    paper = confirm_paper(clerk, enter_paper(clerk, **old), **old).url.path
    assert paper.startswith("/incoming/")
    edit = {"action": "paper-in", "offices": "Bà B", "subject": "Đê điều", "booked_on": today()}
    clerk.post(paper.replace("incoming", "drafts"), **edit)
    assert [row[1] for row in print_register(clerk)] == [1, 2]


def typed(days: int) -> str:
    return f"{now() + timedelta(days):%d/%m/%Y}"


@pytest.mark.parametrize("action", ["paper-in", "paper-out"])
@pytest.mark.parametrize(
    ("days", "questioned"),
    [
        ({"booked_on": -3650, "issued_on": 0}, ["booked_on", "issued_on"]),
        ({"booked_on": -365, "issued_on": -366}, ["booked_on"]),
        ({"booked_on": -3, "issued_on": -2}, ["issued_on"]),
        ({"issued_on": -365}, ["issued_on"]),
        ({"due_on": 3650}, ["due_on"]),
    ],
)
def test_a_doubtful_date_on_paper_is_registered_only_when_it_is_confirmed(
    clerk, action, days, questioned
):
    fields = {"action": action} | {name: typed(count) for name, count in days.items()}
    asked = enter_paper(clerk, **fields)
    assert get_error(asked) == "agent.paper-doubtful"
    ids = parse(asked).xpath("//@id[starts-with(., 'unusual-')]")
    assert ids == [f"unusual-{name}" for name in questioned]
    assert clerk.list("/incoming") == clerk.list("/outgoing") == []
    other = fields | {questioned[0]: typed(-5000)}
    assert get_error(confirm_paper(clerk, asked, **other)) == "agent.paper-doubtful"
    path = confirm_paper(clerk, asked, **fields).url.path
    assert clerk.list("/incoming") + clerk.list("/outgoing") == [path]
    corrected = PAPER | {"booked_on": today()} | fields | {"subject": "Sửa"}
    assert clerk.post(asked.url.path, **corrected).url.path == path


def test_the_register_questions_a_repeated_number_or_letter(agent, clerk):
    def find_link(response):
        return parse(response).xpath("string(//*[@id='repeated']//@href)")

    first = enter_paper(clerk, "paper-out", sign="905/QĐ-UBND", issued_on=today()).url.path
    for sign in ("905/QĐ-UBND", "Số: 905 / qd-ubnd"):
        assert find_link(enter_paper(clerk, "paper-out", sign=sign, subject="Khác")) == first
        assert (
            find_link(clerk.draft(recipients="G22", sign=sign.replace("qd-ubnd", "QĐ-UBND")))
            == first
        )
    paper, electronic = enter_paper(clerk, sign="Số: 07 / bc").url.path, receive(agent, sign="8/BC")
    assert find_link(enter_paper(clerk, sign="7/BC", subject="Khác")) == paper
    assert find_link(enter_paper(clerk, sign="8/BC")) == electronic
    assert enter_paper(clerk, sign="7/BC", subject="Khác", offices="Bà B").status_code == 200


def test_the_preview_shows_the_package_and_says_what_was_corrected(clerk):
    preview = clerk.draft(recipients="G22", sign="Số: 15 / BC - UBND", issued_on=typed(-400))
    page = parse(preview)
    assert page.xpath("string(//*[@class='lead']/strong)") == "15/BC-UBND"
    assert page.xpath("//@data-repair") == ["number"]
    assert page.xpath("//*[@id='unusual-issued_on']")
    sent = clerk.confirm(preview)
    assert parse(sent).xpath("string(//h1)").endswith("15/BC-UBND")


def test_a_question_mark_inside_a_word_is_sent(clerk):
    path = clerk.send(recipients="G22", subject="Xem dichvucong.gov.vn/tra-cuu?ma=12")
    assert "tra-cuu?ma=12" in clerk.page(path).xpath("string(//main)")


@pytest.mark.usefixtures("same_hour")
def test_the_work_lists_follow_the_work(agent, clerk):
    urgent = receive(agent, priority=3, due_on=now().date())
    late = receive(agent, at=now() - timedelta(days=400), due_on=date(2020, 1, 1))

    def find(**query):
        return parse(clerk.http.get("/incoming", params=query)).xpath("//tbody/tr/th/a/@href")

    def find_all():
        return [find(work=name) for name in ("unregistered", "urgent", "due", "overdue")]

    assert find_all() == [[urgent, late], [urgent], [urgent], [late]]
    assert find(year=now().year) == find(q=today()) == find(q="hoa toc") == [urgent]
    assert clerk.page(urgent).xpath("//@data-urgent")
    for path, code in ((urgent, "03"), (late, "03"), (late, "06")):
        clerk.post(f"{path}/status", code=code)
    assert find_all() == [[], [urgent], [urgent], []]
    assert not clerk.page(urgent).xpath("//@data-urgent")
    assert parse(clerk.post(f"{urgent}/forward")).xpath("//@data-name") == ["a.pdf"]


@pytest.mark.slow
def test_a_backup_restores_the_mailbox_in_a_new_folder(agent, clerk, tmp_path):
    def run(*words):
        result = call(None, "agent", *map(str, words))
        return getattr(result.exception, "code", result.exit_code)

    home, new, file, password = agent.places.home, *(tmp_path / name for name in "abc")
    document = receive(agent)
    clerk.post(f"{document}/status", code="03")
    paper, draft = enter_paper(clerk, files={"scan.pdf": PDF}), clerk.draft(recipients="G22")
    (home / "inbox/link").symlink_to(home / "keys")
    file.write_bytes(clerk.post("/backup").content)
    assert b"PRIVATE KEY" not in file.read_bytes()
    assert "keys.encrypted" not in zipfile.ZipFile(file).namelist()
    assert run("restore", file, "--folder", tmp_path / "bare") == 0
    assert run("backup", home / "sent/a.zip", "--folder", home) == "agent.backup-inside"
    password.write_text("short")
    keys = "--password-file", password
    assert run("backup", file, "--folder", home, *keys) == "agent.backup-password"
    password.write_text("a long enough password\n")
    assert run("backup", file, "--folder", home, *keys) == 0
    assert b"PRIVATE KEY" not in file.read_bytes()
    assert run("restore", password, "--folder", new) == "agent.backup-damaged"
    assert run("restore", file, "--folder", new, *keys) == 0
    assert run("restore", file, "--folder", new) == "agent.restore-occupied"
    with serve_offline(new), sign_in(new) as other:
        assert print_register(other) == print_register(clerk) != []
        for path in (f"{document}/files/a.pdf", f"{paper.url.path}/files/scan.pdf"):
            assert other.http.get(path).content == PDF
        assert other.confirm(other.http.get(draft.url.path)).url.path.startswith("/outgoing/")


@pytest.fixture(params=["vi-VN", "en-US"])
def page(request, browser, agent):
    options = {"locale": request.param, "viewport": WIDE, "reduced_motion": "reduce"}
    with browser.new_context(**options) as context:
        page, problems = context.new_page(), []
        page.on("pageerror", lambda error: problems.append(error.message))
        page.goto(wait_for_link(agent.places.home))
        page.wait_for_url("**/incoming")
        yield page
    assert not problems


def press(page, name):
    page.get_by_role("button", name=name, exact=True).click()


@pytest.mark.slow
def test_a_draft_survives_reloading_back_and_a_second_tab(page, clerk):
    page.goto(page.url.replace("/incoming", clerk.draft(recipients="G22").url.path[:-8]))
    typed = {
        "sign": "123-KH/ĐU",
        "subject": "Đê điều",
        "due_on": f"05/01/{now().year + 2}",
        "issued_on": today(),
    }
    for name, text in typed.items():
        page.fill(f"[name={name}]", text)
    page.set_input_files("#file-input", {"name": "van-ban.pdf", "mimeType": "", "buffer": PDF * 2})
    expect(page.locator("#files li")).to_have_count(2)
    page.wait_for_function("saving === null")
    page.reload()
    check_page(page, "mailbox-draft")
    press(page, "Xem lại trước khi gửi")
    expect(page.locator("dl")).to_contain_text(typed["due_on"])
    expect(page.locator("#type-warning")).to_contain_text("Kế hoạch")
    page.go_back()
    assert {name: page.input_value(f"[name={name}]") for name in typed} == typed
    (other := page.context.new_page()).goto(page.url)
    other.fill("[name=place]", "Vinh")
    expect(other.locator("#saved")).to_contain_text("Đã lưu")
    page.fill("[name=place]", "x" * 51)
    expect(page.locator("#saved")).to_contain_text("agent.other-tab")
    assert page.eval_on_selector("[name=place]", "e => [e.value.length, e.validity.valid]") == [
        51,
        False,
    ]
    page.evaluate("attach([{name: 'scan.tif', size: 5e9}])")
    expect(page.locator("#uploads")).to_contain_text("tối đa")


@pytest.mark.system
@pytest.mark.parametrize("page", ["en-US"], indirect=True)
@pytest.mark.slow
def test_a_mistyped_number_is_questioned_and_corrected(page, agent, clerk):
    last_year = receive(agent, at=datetime(now().year - 1, 12, 31, 23, 59, tzinfo=VIETNAM_TIMEZONE))
    clerk.post(f"{last_year}/status", code="03", number="1287")
    root, document = page.url.removesuffix("/incoming"), receive(agent, priority=1)
    (other := page.context.new_page()).goto(root + document)
    page.goto(root + document)
    page.fill("[name=number]", "1288")
    press(page, "Vào sổ")
    expect(page.locator("#error")).to_contain_text("agent.number-unexpected")
    check_page(page, "mailbox-number")
    page.check("[name=confirmed_number]")
    press(page, "Vào sổ")
    page.click("#correct summary")
    page.fill("#correct [name=number]", "1")
    press(page, "Lưu thay đổi")
    expect(page.locator("#corrections")).to_contain_text("1288 → 1")
    other.fill("[name=handler]", "Tư pháp")
    press(other, "Vào sổ")
    expect(other.locator("#correct [name=handler]")).to_have_value("Tư pháp")
    check_page(other, "mailbox-correction")
    receive(agent)
    page.goto(f"{root}/incoming")
    page.check("[name=entry]")
    check_page(page, "mailbox-marked")
    press(page, "Vào sổ các văn bản đã chọn")
    expect(page.locator("[name=entry]")).to_have_count(0)
    press(page, "Vào sổ bản giấy")
    page.fill("[name=offices]", "Ông A")
    page.fill("[name=subject]", "Đê điều")
    check_page(page, "mailbox-paper")
    press(page, "Ghi vào sổ")
    page.wait_for_url("**/incoming/*")
    assert [row[1] for row in print_register(clerk)] == [1287, 1, 2, 3]
    page.go_back()
    page.click("#registered", position={"x": 3, "y": 3})
    page.fill("[name=subject]", "Văn bản khác")
    with page.expect_event("dialog") as leaving:
        page.close(run_before_unload=True)
    leaving.value.dismiss()
    assert len(print_register(clerk)) == 4


@pytest.mark.system
def test_another_port_never_gets_the_session(page):
    cookies = []

    class OtherProgram(BaseHTTPRequestHandler):
        def do_GET(self):
            cookies.append(self.headers["cookie"])
            self.send_error(404)

    mailbox = httpx.URL(page.url)
    # Chromium opens a spare connection, which would block a single thread for a minute.
    with ThreadingHTTPServer(("127.0.0.1", 0), OtherProgram) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        page.goto(f"http://127.0.0.1:{server.server_port}/s/")
        page.goto(str(mailbox.join("/outgoing")), wait_until="commit")  # an old bookmark
        page.wait_for_url("**/s/*/outgoing")
        server.shutdown()
    assert set(cookies) == {None}
