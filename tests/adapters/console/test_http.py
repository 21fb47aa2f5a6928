"""Requests that no browser sends: forged forms, other users' pages, malicious fields, guessing."""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Iterator
from datetime import UTC, datetime
from html import unescape
from typing import Any

import httpx
import pytest
import sqlalchemy as sa
from msgspec import structs

from adapters.console.signin_limits import SigninRateLimiter
from adapters.gateway.limits import GatewayRateLimiter
from adapters.web.rendering import extract_phone_number
from axis.delivery.transport.states import DeliveryState
from axis.errors import AxisError
from axis.services.reports.days import close_daily_report
from axis.services.reports.periods import PeriodKind, parse_period
from axis.settings import ConsoleSettings, GatewaySettings
from axis.store.access_log import list_access_log_entries
from axis.store.alarms import mark_alarms_ended, save_alarm
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.packages import find_package
from axis.store.tables.console import CONSOLE_ACCOUNT, CONSOLE_SESSION
from axis.store.tables.delivery import DELIVERY
from tests.adapters.console.world import PHONE, UNCONNECTED, World
from tests.support.documents import H14
from tests.support.gateway import gateway_of
from tests.support.http import PLAIN
from tests.support.tasks import KEY, added, said


class Caller:
    """A client that keeps cookies and can submit genuine or forged forms."""

    def __init__(self, world: World) -> None:
        self.world = world
        self.http = httpx.Client(
            base_url=f"{world.url}/console",
            trust_env=False,
            timeout=120,
            follow_redirects=False,
            verify=PLAIN,
        )

        self.others: list[Caller] = []

    def other(self) -> Caller:
        """A client with separate cookies."""
        self.others.append(Caller(self.world))
        return self.others[-1]

    def close(self) -> None:
        for caller in (*self.others, self):
            caller.http.close()

    def token(self, path: str) -> str:
        found = re.search(r'name="form" value="([0-9a-f]{64})"', self.http.get(path).text)
        assert found is not None
        return found[1]

    def sign_in(self, who: str, **other: str) -> httpx.Response:
        form = {
            "form": self.token("/signin"),
            "name": who,
            "password": self.world.people[who].password,
            "code": self.world.code(who),
        }
        return self.http.post("/signin", data=form | other)

    def post(self, path: str, data: dict[str, Any], **options: Any) -> httpx.Response:
        return self.http.post(path, data={"form": self.token("/account")} | data, **options)


@pytest.fixture
def caller(world: World) -> Iterator[Caller]:
    caller = Caller(world)
    yield caller
    caller.close()


@pytest.fixture
def operator(caller: Caller) -> Caller:
    assert caller.sign_in("hoa").status_code == 303
    return caller


def _code(answer: httpx.Response) -> str:
    found = re.search(r'class="code">([a-z-]+\.[a-z-]+)', answer.text)
    return found[1] if found else ""


def test_signing_in_takes_all_three_and_a_code_counts_once(caller: Caller) -> None:
    for wrong in ({"name": "nobody"}, {"password": "mật khẩu khác hẳn"}, {"code": "000000"}):
        answer = caller.sign_in("hoa", **wrong)
        assert (answer.status_code, _code(answer)) == (401, "signin.denied")
    code = caller.world.code("hoa")
    first = caller.sign_in("hoa", code=code)
    assert first.status_code == 303
    account = CONSOLE_ACCOUNT.c
    with transaction(caller.world.axis.engine) as connection:
        step = connection.scalar(sa.select(account.totp_step).where(account.name == "hoa"))
    other = caller.other()
    form = {
        "form": other.token("/signin"),
        "name": "hoa",
        "password": other.world.people["hoa"].password,
        "code": code,
    }
    assert step is not None
    assert _code(other.http.post("/signin", data=form)) == "signin.denied"
    kept = first.headers["set-cookie"]
    assert "HttpOnly" in kept
    assert "SameSite=Lax" in kept
    secret = caller.http.cookies["axis-console"]
    with transaction(caller.world.axis.engine) as connection:
        digests = list(connection.scalars(sa.select(CONSOLE_SESSION.c.digest)))
    assert secret.encode() not in b"".join(digests)


def test_a_refused_package_shows_its_safe_repairs_before_and_after(operator: Caller) -> None:
    packages = operator.world.packages
    page = operator.http.get(f"/document/{packages['misdated']}").text
    row = re.search(r"<bdi>(\d\d)/(\d\d)/(\d{4})</bdi>.*?<bdi>(\d{4})/(\d\d)/(\d\d)</bdi>", page)
    assert row is not None
    assert row.groups()[:3] == row.groups()[:2:-1]
    with transaction(operator.world.axis.engine) as connection:
        refused = find_package(connection, packages["misdated"])
    assert refused is not None
    assert refused.document_id is not None  # by which the mended package is found beside it
    assert 'id="repairs"' not in operator.http.get(f"/document/{packages['refused']}").text


def test_pages_that_show_documents_are_recorded_or_not_shown(operator: Caller) -> None:
    axis, document = operator.world.axis, operator.world.packages["urgent"]
    sign = "7817/"
    pages = ("/", "/search", "/search?q=mua+lu&state=delivered", f"/document/{document}", "/stuck")
    of_one = (f"/stuck?package={document}", f"/stuck/contacts?package={document}")
    began = datetime.now(UTC)
    for path in (*pages, *of_one, "/offices", "/systems", "/reports"):
        assert operator.http.get(path).status_code == 200
    with transaction(axis.engine) as connection:
        looks = reversed(list(list_access_log_entries(connection, who="hoa", since=began)))
    looks = list(looks)
    assert [look.action for look in looks] == ["/search"] * 2 + ["/document"] + ["/stuck"] * 3
    assert [look.package_id for look in (looks[2], *looks[4:])] == [document] * 3
    assert looks[1].criteria.split()[1:] == ["states=delivered", "words"]
    assert 'id="looks"' not in operator.http.get(f"/document/{document}").text
    auditor = operator.other()
    auditor.sign_in("lan")
    shown = auditor.http.get(f"/document/{document}").text
    assert "<bdi>hoa</bdi>" in shown[shown.index('id="looks"') :]
    with transaction(axis.engine) as connection:
        connection.exec_driver_sql(
            "alter table reading add constraint nobody check (who <> 'hoa') not valid"
        )
    try:
        answer = operator.http.get(f"/document/{document}")
    finally:
        with transaction(axis.engine) as connection:
            connection.exec_driver_sql("alter table reading drop constraint nobody")
    assert (answer.status_code, _code(answer)) == (503, "admin.not-recorded")
    assert sign in shown
    assert sign not in answer.text


def test_every_answer_has_its_policy_and_nothing_is_in_line(operator: Caller) -> None:
    for path in ("/", "/search?q=khong+co", "/reports", "/no-such-page", f"/offices/{H14}"):
        answer = operator.http.get(path)
        policy = answer.headers["content-security-policy"]
        assert "default-src 'none'" in policy
        assert "unsafe" not in policy
        assert answer.headers["cache-control"] == "no-store"
        assert not re.search(r"<script(?![^>]* src=)|<style| style=| on[a-z]+=", answer.text)
    for link in re.findall(r'(?:src|href)="(/console/static/[^"]+)"', operator.http.get("/").text):
        file = operator.http.get(link.removeprefix("/console"))
        assert file.status_code == 200
        assert "immutable" in file.headers["cache-control"]
    assert operator.http.get("/static/../app.py").status_code in (303, 404)
    assert operator.http.post("/static/console.css").status_code == 405


def test_what_is_held_for_a_system_without_a_connection_is_shown(operator: Caller) -> None:
    held = operator.world.deliveries("known")[UNCONNECTED]
    operator.world.command("system", "add", "not-yet", "--name", "Chưa nối", "--not-connected")
    operator.world.command("system", "assign", "not-yet", UNCONNECTED)
    assert str(held.id) in operator.http.get("/stuck?system=not-yet").text
    assert str(held.id) not in operator.http.get("/stuck?system=khac").text


def test_a_forged_form_changes_nothing(operator: Caller) -> None:
    held = operator.world.deliveries("known")[UNCONNECTED]
    form = {"act": "give-up", "why": "a reason", "id": str(held.id)}
    for forged in ({}, {"form": ""}, {"form": "0" * 64}):
        answer = operator.http.post("/stuck/act", data=form | forged)
        assert (answer.status_code, _code(answer)) == (403, "signin.form-forged")
    answer = operator.post("/stuck/act", form, headers={"sec-fetch-site": "cross-site"})
    assert (answer.status_code, _code(answer)) == (403, "signin.form-forged")
    answer = operator.http.post("/stuck/act", json=form)
    assert (answer.status_code, _code(answer)) == (415, "http.media-type")
    assert operator.http.get("/stuck/act").status_code == 405
    assert operator.world.deliveries("known")[UNCONNECTED] == held


def test_without_a_session_a_page_leads_to_the_sign_in_and_a_form_does_nothing(
    caller: Caller,
) -> None:
    answer = caller.http.get("/stuck?state=held")
    assert answer.status_code == 303
    assert answer.headers["location"].startswith("/console/signin?next=%2Fconsole%2Fstuck")
    caller.http.cookies.set("axis-console", "guessed", path="/console")
    answer = caller.http.post("/stuck/act", data={"form": "0" * 64})
    assert (answer.status_code, _code(answer)) == (401, "signin.session-over")
    for elsewhere in ("https://evil.example/", "//evil.example", "/console//evil", "/v1"):
        answer = caller.other().sign_in("lan", next=elsewhere)
        assert answer.headers["location"] == "/console/"


def test_an_auditor_sees_and_does_not_act(caller: Caller) -> None:
    caller.sign_in("lan")
    held = caller.world.deliveries("known")[UNCONNECTED]
    assert 'name="act"' not in caller.http.get("/stuck").text
    form = {"act": "give-up", "why": "a reason", "id": str(held.id)}
    for path in ("/stuck/preview", "/stuck/act"):
        answer = caller.post(path, form)
        assert (answer.status_code, _code(answer)) == (403, "signin.forbidden")
        assert "Dữ liệu không bị thay đổi" in answer.text
    assert caller.world.deliveries("known")[UNCONNECTED] == held


def test_the_page_of_a_document_shows_the_signatures_of_its_attachments(operator: Caller) -> None:
    shown = operator.http.get(f"/document/{operator.world.packages['known']}").text
    attachments = shown.partition('<ul class="attachments">')[2].partition("</ul>")[0]
    assert "van-ban.pdf" in attachments
    assert "1/1" in attachments
    assert "Văn phòng Chính phủ" in attachments


def test_a_viewer_sees_the_documents_of_its_office_and_nothing_else(caller: Caller) -> None:
    world = caller.world
    caller.sign_in("minh")
    for path in ("/stuck", "/systems", "/certificates", "/ledger", "/reports"):
        assert caller.http.get(path).status_code == 403
    assert caller.http.get("/").headers["location"] == "/console/search"
    own = caller.http.get(f"/document/{world.packages['known']}").text
    assert "UBND tỉnh Cao Bằng" in own
    assert UNCONNECTED not in own
    assert "/console/proof/" not in own
    assert "Nghệ An" not in own
    other = world.deliveries("image")[UNCONNECTED].office_id
    tasks = caller.http.get("/tasks", params={"office": other}).text
    assert tasks.count(f"/document/{world.packages['image']}") == 1
    assert UNCONNECTED not in tasks
    listed = caller.http.get("/search").text
    assert "minh · UBND tỉnh Cao Bằng" in listed
    # As on the document's page, which shows only the office's own delivery.
    assert "tất cả nơi nhận đã nhận" in listed
    assert "một số nơi đã nhận" not in listed
    sent = caller.http.get(f"/document/{world.packages['same number']}").text
    assert "UBND tỉnh Nghệ An" in sent
    with transaction(world.axis.engine) as connection:
        connection.execute(
            sa.update(CONSOLE_ACCOUNT)
            .where(CONSOLE_ACCOUNT.c.name == "minh")
            .values(office_id="another office")
        )
    try:
        answer = caller.http.get(f"/document/{world.packages['known']}")
        assert (answer.status_code, _code(answer)) == (404, "document.unknown")
        assert "Không tìm thấy" in caller.http.get("/search?q=7817/VPCP-TTĐT").text
        nothing = caller.http.get("/search").text
        assert "/console/document/" not in nothing
        assert "chưa gửi hoặc nhận văn bản nào" in nothing
    finally:
        world.command("console", "account", "remove", "minh", "--yes")
        world.add_person("minh", "--role", "viewer", "--office", H14)


def test_fields_that_nobody_types_are_refused_and_change_nothing(operator: Caller) -> None:
    held = operator.world.deliveries("known")[UNCONNECTED]
    good = {"act": "park", "why": "a reason", "id": str(held.id)}
    for hostile in (
        {"act": "purge"},
        {"act": ""},
        {"why": "ab"},
        {"why": "x" * 501},
        {"why": "null\x00byte"},
        {"id": "1 or 1=1"},
        {"id": ["0" * 36] * 3},
        {"to": H14},
        {"act": "redirect", "to": ""},
    ):
        answer = operator.post("/stuck/act", good | hostile)
        assert (answer.status_code, _code(answer)) == (400, "http.parameter"), hostile
    many = [("id", str(held.id))] * 3000
    body = "&".join(f"{name}={value}" for name, value in many)
    headers = {"content-type": "application/x-www-form-urlencoded"}
    assert operator.http.post("/stuck/act", content=body, headers=headers).status_code == 400
    answer = operator.http.post("/stuck/act", content="a" * 200_000, headers=headers)
    assert (answer.status_code, _code(answer)) == (413, "http.body-too-large")
    for path in (
        "/search?q=a&after=AAAA",
        "/search?from=1&from=2",
        "/search?state=gone",
        "/search?q=" + "x" * 300,
        "/search?q=%00",
        "/search?q=%ff%fe",
        "/offices?at=0001-01-01",
        "/reports?from=2020-01-01&to=2026-01-01",
        "/document/1",
        "/stuck?limit=501",
    ):
        answer = operator.http.get(path)
        assert (answer.status_code, _code(answer)) == (400, "http.parameter"), path
    unknown = "/document/00000000-0000-0000-0000-000000000000"
    assert _code(operator.http.get(unknown)) == "document.unknown"
    assert _code(operator.http.get("/offices/H99")) == "office.unknown"
    assert operator.world.deliveries("known")[UNCONNECTED] == held


def test_an_act_that_cannot_be_is_told_and_the_others_are_done(operator: Caller) -> None:
    held = operator.world.deliveries("image")[UNCONNECTED]
    answer = operator.post(
        "/stuck/act", {"act": "release", "why": "hỏi qua điện thoại", "id": str(held.id)}
    )
    assert answer.status_code == 200
    assert "1 lượt không xử lý được" in answer.text
    assert "hiện không có hệ thống nào đang kết nối" in answer.text
    away = {"act": "redirect", "to": "khong co", "why": "theo NQ", "id": str(held.id)}
    assert _code(operator.post("/stuck/act", away)) == "recipient.unknown"
    both = [str(held.id), str(operator.world.deliveries("known")[UNCONNECTED].id)]
    answer = operator.post("/stuck/act", {"act": "release", "why": "hỏi lại", "id": both})
    assert "2 lượt không xử lý được" in answer.text
    assert answer.text.count("hiện không có hệ thống nào đang kết nối") == 1
    moved = operator.post(
        "/stuck/act",
        {"act": "redirect", "to": "000.00.00.G17", "why": "theo NQ", "id": str(held.id)},
    )
    assert "Đã xử lý 1 lượt chuyển phát" in moved.text
    assert operator.world.deliveries("image")[UNCONNECTED].state is DeliveryState.REDIRECTED
    assert operator.world.deliveries("image")["000.00.00.G17"].state is DeliveryState.ROUTED


def test_where_people_are_named_the_role_is_asked_for(operator: Caller) -> None:
    """The console's kind of user only controls the buttons; axis.people decides who may act."""
    world = operator.world
    held = world.deliveries("known")[UNCONNECTED]
    form = {"act": "retry", "why": "a reason", "id": str(held.id)}
    world.command("admin", "add", "somebody-else", "--role", "administrator", "--role", "operator")
    try:
        for path in ("/stuck/preview", "/stuck/act"):
            answer = operator.post(path, form)
            assert (answer.status_code, _code(answer)) == (403, "admin.not-permitted")
    finally:
        with transaction(world.axis.engine) as connection:
            connection.execute(sa.text("delete from administrator"))
    assert world.deliveries("known")[UNCONNECTED] == held


def test_a_command_for_two_persons_waits_for_the_second(operator: Caller) -> None:
    caller, world = operator, operator.world
    held = world.deliveries("known")[UNCONNECTED]
    form = {"act": "give-up", "why": "a reason", "id": str(held.id)}
    settings = world.installation.settings
    people = structs.replace(settings.people, two_persons=("give-up",))
    world.installation.settings = structs.replace(settings, people=people)
    try:
        answer = caller.post("/stuck/act", form)
        assert (answer.status_code, _code(answer)) == (422, "admin.approval-needed")
        assert "Chờ người thứ hai phê duyệt" in caller.http.get("/").text
    finally:
        world.installation.settings = settings
    assert world.deliveries("known")[UNCONNECTED] == held


def test_a_new_password_is_typed_twice_alike(operator: Caller) -> None:
    form = {"before": "x", "after": "một mật khẩu đủ dài", "again": "một mật khẩu khác hẳn"}
    answer = operator.post("/account", form)
    assert (answer.status_code, _code(answer)) == (422, "signin.passwords-differ")
    answer = operator.post("/account", form | {"again": form["after"]})
    assert (answer.status_code, _code(answer)) == (401, "signin.denied")


def test_tries_are_bounded_by_address_and_by_account() -> None:
    tries = SigninRateLimiter(GatewayRateLimiter(GatewaySettings()), ConsoleSettings().signin_rate)
    for _ in range(10):
        tries.count_attempt("192.0.2.1", "hoa")
    with pytest.raises(AxisError, match=r"^signin\.rate:") as refused:
        tries.count_attempt("192.0.2.1", "lan")
    assert int(refused.value.facts["retry_after_s"] or 0) > 0
    for number in range(90):
        tries.count_attempt(f"198.51.100.{number}", "hoa")
    with pytest.raises(AxisError, match=r"^signin\.rate:"):
        tries.count_attempt("203.0.113.7", "hoa")
    tries.count_attempt("203.0.113.7", "lan")
    with pytest.raises(AxisError, match=r"^settings\.invalid:"):
        SigninRateLimiter(GatewayRateLimiter(GatewaySettings()), "often")


def test_a_name_is_no_way_into_the_form(caller: Caller) -> None:
    answer = caller.sign_in("hoa", name='"><script>alert(1)</script>', next="/console/stuck")
    assert answer.status_code == 401
    assert "<script>alert" not in answer.text


def test_a_message_of_another_type_is_shown_in_the_words_of_its_type(operator: Caller) -> None:
    engine = operator.world.axis.engine
    added(engine, "task")
    own, _ = said(engine, "assign", "vpcp", (H14,), "09 09:00", due="20 17:00")
    said(engine, "give-extension", "vpcp", (H14,), "10 09:00", due="25 17:00")
    vietnamese = operator.http.get(f"/document/{own.id}").text
    for text in (
        "Nhiệm vụ giao: giao nhiệm vụ",
        "Mã nhiệm vụ",
        KEY,
        "17:00 20/11/2026",
        "Thuộc vụ việc",
    ):
        assert text in vietnamese, text
    # The report of 17:00 by type shows only closed days.
    day = parse_period(PeriodKind.DAILY, "2026-11-25")
    page = f"/reports?from={day.key}&to={day.key}"
    assert "chưa được chốt" in operator.http.get(page).text
    close_daily_report(engine, day, now=day.end)
    shown = operator.http.get(page).text
    assert "Nhiệm vụ giao" in shown
    assert "đã nhận, chưa trả lời: 1" in shown
    # Before 17:00 an auditor sees the day before.
    next_day = operator.http.get("/reports?from=2026-11-26&to=2026-11-26").text
    assert "Nhiệm vụ giao" in next_day
    assert "25/11/2026" in next_day


def _stuck_links(operator: Caller, path: str) -> list[str]:
    page = operator.http.get(path).text
    return [unescape(link) for link in re.findall(r'href="/console(/stuck[?]need=[^"]+)"', page)]


def test_the_overview_leads_to_what_helps_all_deliveries_with_one_cause(operator: Caller) -> None:
    held = str(operator.world.deliveries("known")[UNCONNECTED].id)
    first = next(link for link in _stuck_links(operator, "/") if "cause=no-system" in link)
    assert held in operator.http.get(first).text
    for by in ("cause", "system", "office", "province"):
        links = _stuck_links(operator, f"/stuck?by={by}")
        assert any(held in operator.http.get(link).text for link in links), by
    chosen = operator.http.get("/stuck?cause=waits-routed&act=retry").text
    assert '<option value="retry" selected>' in chosen
    assert " checked " in chosen
    assert _code(operator.http.get("/stuck?province=H99")) == "office.unknown"


def test_what_waits_is_found_by_names_and_an_unknown_name_is_no_empty_list(
    operator: Caller,
) -> None:
    waiting = str(operator.world.deliveries("script")[H14].id)
    for field, text in (("office", "cao bang"), ("office", H14), ("system", "KHAC")):
        assert waiting in operator.http.get("/stuck", params={field: text}).text, text
    for field, code in (
        ("office", "office.unknown"),
        ("system", "system.unknown"),
        ("document", "document.unknown"),
    ):
        assert _code(operator.http.get("/stuck", params={field: "không có"})) == code
    page = operator.http.get("/stuck", params={"province": H14, "need": "yes"}).text
    kept = dict(re.findall(r'type="hidden" name="(province|need)" value="([^"]+)"', page))
    assert kept == {"province": H14, "need": "yes"}


def test_an_alarm_keeps_the_remedy_for_its_cause(operator: Caller) -> None:
    cause = AxisError("doctor.list-absent", issuer="CA").describe_cause()
    refusal = AxisError("doctor.path-invalid", count=1, name="a", **cause).refusal
    with transaction(operator.world.axis.engine) as connection:
        save_alarm(connection, refusal, "CA", at=datetime.now(UTC))
    page = operator.http.get("/").text
    with transaction(operator.world.axis.engine) as connection:
        mark_alarms_ended(connection, refusal.code, ["CA"], at=datetime.now(UTC))
    assert "<code>axis cert fetch</code>" in page


def test_an_alarm_leads_to_the_page_that_helps_and_names_people_know(operator: Caller) -> None:
    world = operator.world
    refusal = AxisError(
        "doctor.system-unreached", system="khac", name="eOffice Cao Bằng", hours=8, offices=57
    ).refusal
    with transaction(world.axis.engine) as connection:
        save_alarm(connection, refusal, "khac", at=datetime.now(UTC))
    page = operator.http.get("/").text
    assert "eOffice Cao Bằng (phục vụ 57 cơ quan) không phản hồi" in page
    assert "axis reach" not in page
    operator.post("/alerts/ack", {"code": refusal.code, "subject": "khac"})
    assert "đã tiếp nhận xử lý" in (page := operator.http.get("/").text)
    assert 'href="/console/reach?system=khac"' in page
    assert "UBND tỉnh Cao Bằng" in operator.http.get("/reach?system=khac").text
    assert "eOffice Cao Bằng" in operator.http.get("/wall").text
    with transaction(world.axis.engine) as connection:
        mark_alarms_ended(connection, refusal.code, ["khac"], at=datetime.now(UTC))


def test_whom_to_call_about_offices_without_a_system(operator: Caller) -> None:
    answer = operator.http.get("/stuck/contacts?cause=no-system")
    assert "attachment" in answer.headers["content-disposition"]
    rows = list(csv.DictReader(io.StringIO(answer.text.removeprefix("\ufeff"))))
    assert [row["Mã"] for row in rows] == [UNCONNECTED]
    assert int(rows[0]["Lượt giao"]) >= 1
    assert rows[0]["Điện thoại"] == PHONE
    assert rows[0]["Đầu mối thuộc"] == "UBND tỉnh Nghệ An"
    by_office = operator.http.get("/stuck?by=office").text
    assert (
        f'<a href="tel:{PHONE.replace(" ", "")}">{PHONE}</a>  (<bdi>UBND tỉnh Nghệ An' in by_office
    )


@pytest.mark.parametrize(
    ("written", "dialled_number"),
    [
        ("(0238) 3.840-001", "02383840001"),
        ("0238 3 840 001 (máy lẻ 5)", "02383840001"),
        ("+84 238 3840001 - 0912 345 678", "+842383840001"),
        ("gọi văn thư", ""),
    ],
)
def test_a_telephone_dials_the_first_number_of_a_contact(written: str, dialled_number: str) -> None:
    assert extract_phone_number(written) == dialled_number


def test_found_offices_stand_above_the_changes_of_the_day(operator: Caller) -> None:
    page = operator.http.get("/offices?q=nghe+an&at=2026-01-15").text
    assert 0 < page.index('id="list"') < page.index('id="moved"')
    page = operator.http.get("/offices?at=2026-01-15").text
    assert 0 < page.index('id="moved"') < page.index('id="list"')


def test_one_action_is_for_all_deliveries_that_match(operator: Caller) -> None:
    address = {"office": H14, "state": "routed"}
    page = operator.http.get("/stuck/preview", params=address | {"act": "park"}).text
    fields = dict(re.findall(r'type="hidden" name="(office|state)" value="([^"]+)"', page))
    assert fields == address
    order = fields | {"act": "park", "why": "bảo trì"}
    assert operator.post("/stuck/act", order).status_code == 200
    assert operator.world.deliveries("urgent")[H14].state is DeliveryState.PARKED
    back = {"office": H14, "state": "parked", "act": "release", "why": "xong"}
    assert operator.post("/stuck/act", back).status_code == 200
    assert operator.world.deliveries("urgent")[H14].state is DeliveryState.ROUTED
    unmarked = operator.post("/stuck/act", {"act": "park", "why": "all"})
    assert _code(unmarked) == "http.parameter"
    assert "chưa chọn lượt chuyển phát nào" in unmarked.text


def test_a_redirection_begins_with_the_successors_of_the_addressed_office(
    operator: Caller,
) -> None:
    engine, delivery = operator.world.axis.engine, operator.world.deliveries("script")[H14]
    chosen = sa.update(DELIVERY).where(DELIVERY.c.id == delivery.id)
    with transaction(engine) as connection:
        (merged,) = load_directory(connection).get_code_holders("28.22.H17")
        connection.execute(chosen.values(office_id=merged.office_id))
    try:
        page = operator.http.get(f"/stuck/preview?office={H14}&act=redirect").text
        assert 'name="to" value="000.00.00.G17"' in page
        assert "Bộ Xây dựng" in page
    finally:
        with transaction(engine) as connection:
            connection.execute(chosen.values(office_id=delivery.office_id))


def test_the_current_password_is_tried_no_oftener_than_at_the_sign_in(
    operator: Caller, monkeypatch: pytest.MonkeyPatch
) -> None:
    tried: list[str] = []
    monkeypatch.setattr(
        SigninRateLimiter, "count_attempt", lambda _, _address, name: tried.append(name)
    )
    text = "một mật khẩu đủ dài"
    operator.post("/account", {"before": "x", "after": text, "again": text})
    assert tried == ["hoa"]


async def test_an_axis_under_a_path_keeps_the_prefix_in_every_link(world: World) -> None:
    async with (
        gateway_of(world.axis, url="http://truc.example.vn/truc") as gateway,
        httpx.AsyncClient(base_url=gateway.url, trust_env=False, verify=PLAIN) as http,
    ):
        # A proxy may remove the prefix or pass it on.
        targets = {
            (await http.get(path)).headers["location"]
            for path in ("/console/stuck", "/truc/console/stuck")
        }
        assert targets == {"/truc/console/signin?next=%2Ftruc%2Fconsole%2Fstuck"}
        signin = await http.get(targets.pop())
        token = re.search(r'name="form" value="(\w+)"', signin.text)
        assert token is not None
        form = {"form": token[1], "next": "/truc/console/stuck", "code": world.code("hoa")}
        form |= {"name": "hoa", "password": world.people["hoa"].password}
        entered = await http.post("/truc/console/signin", data=form)
        assert entered.headers["location"] == "/truc/console/stuck"
        assert {cookie.path for cookie in http.cookies.jar} == {"/truc/console"}
        for path in ("", "stuck", "search?q=7816", "offices", "reports", "account"):
            page = await http.get(f"/truc/console/{path}")
            assert page.status_code == 200
            links = re.findall(r'(?:href|src|action)="(/[^"]*)"', page.text + signin.text)
            assert {link.partition("/console")[0] for link in links} == {"/truc"}
        assert (await http.get(links[0])).status_code == 200
        assert (await http.get("/v1/openapi.json")).json()["servers"] == [{"url": "/truc/v1"}]
        assert (await http.get("/v1/me")).json()["type"].startswith("/truc/v1/errors/")
