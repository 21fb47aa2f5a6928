"""The console in a real browser: two widths, keyboard only, and axe's checks on every page."""

from __future__ import annotations

import hashlib
import re
import zipfile
from collections.abc import Iterator
from datetime import timedelta

import pytest
import sqlalchemy as sa
from playwright.sync_api import Browser, BrowserContext, Page, expect

from axis.delivery.transport.states import DeliveryState
from axis.store.engine import transaction
from axis.store.tables.console import CONSOLE_SESSION
from tests.adapters.console.world import SCRIPT, UNCONNECTED, World
from tests.support.chromium import SMALL, WIDE, check_page
from tests.support.documents import H14, H41


class Visitor:
    """A user with a browser, whose errors are collected."""

    def __init__(self, world: World, context: BrowserContext) -> None:
        self.world = world
        self.page: Page = context.new_page()
        self.errors: list[str] = []
        self.page.on("console", lambda said: self._hear(said.type, said.text))
        self.page.on("pageerror", lambda error: self.errors.append(str(error)))
        self.page.on("dialog", lambda dialog: self.errors.append(f"dialog: {dialog.message}"))

    def _hear(self, kind: str, text: str) -> None:
        # The browser also logs 4xx answers; the tests check those themselves.
        if kind in ("error", "warning") and "responded with a status of 4" not in text:
            self.errors.append(text)

    def go(self, path: str) -> Page:
        self.page.goto(f"{self.world.url}/console{path}")
        return self.page

    def sign_in(self, name: str, password: str | None = None) -> Page:
        page = self.page
        if "/signin" not in page.url:
            self.go("/signin")
        page.get_by_label("Tên đăng nhập").fill(name)
        page.get_by_label("Mật khẩu").fill(password or self.world.people[name].password)
        page.get_by_label("Mã xác thực").fill(self.world.code(name))
        page.keyboard.press("Enter")
        page.wait_for_url(lambda url: "/signin" not in url)
        return page


@pytest.fixture
def visitor(world: World, browser: Browser) -> Iterator[Visitor]:
    """A new user in Vietnam with a desktop browser."""
    context = browser.new_context(
        viewport=WIDE, locale="vi-VN", timezone_id="Asia/Ho_Chi_Minh", reduced_motion="reduce"
    )
    context.set_default_timeout(20_000)
    visitor = Visitor(world, context)
    yield visitor
    context.close()
    assert visitor.errors == []


@pytest.mark.slow
def test_every_page_looks_right_on_a_desk_and_on_a_telephone(visitor: Visitor) -> None:
    world = visitor.world
    check_page(visitor.go("/signin"), "signin")
    visitor.sign_in("hoa")
    pages = {
        "overview": "/",
        "wall": "/wall",
        "search": "/search?q=van+ban",
        "search-ambiguous": "/search?q=7816/VPCP-TTĐT",
        "search-nothing": "/search?q=khong+co&office=khong+co",
        "document": f"/document/{world.packages['known']}",
        "document-refused": f"/document/{world.packages['refused']}",
        "document-hostile": f"/document/{world.packages['image']}",
        "stuck": "/stuck",
        "stuck-on-its-way": "/stuck?state=offered",
        "tasks": "/tasks",
        "tasks-overdue": "/tasks?state=overdue",
        "offices": "/offices",
        "offices-day": "/offices?at=2026-01-15",
        "office": "/offices/28.22.H17",
        "reach": "/reach",
        "reach-province": f"/reach?province={H41}",
        "systems": "/systems",
        "certificates": "/certificates",
        "ledger": "/ledger",
        "reports": "/reports",
        "downloads": "/downloads",
        "account": "/account",
        "refused": "/no-such-page",
    }
    for name, path in pages.items():
        page = visitor.go(path)
        check_page(page, name)
        assert page.evaluate("window.hacked") is None
        assert re.search("[à-ỹ]", page.inner_text("main")), name
    assert page.evaluate("document.fonts.check('1em Roboto')")
    page = visitor.go(f"/certificates?q={UNCONNECTED}")
    expect(page.locator("tbody tr")).to_contain_text("UBND xã chưa kết nối")
    page = visitor.go("/reports")
    for plot in page.locator("canvas[data-plot]").all():
        assert plot.evaluate("one => Chart.getChart(one).data.labels.length") == 14


def test_where_a_document_is_and_why_a_commune_has_not_got_it(visitor: Visitor) -> None:
    """A user new to the console finds it with the keyboard alone."""
    page = visitor.go("/")
    visitor.sign_in("lan")
    page.get_by_label("Tìm văn bản theo số").focus()
    page.keyboard.type("7816/VPCP-TTĐT")
    page.keyboard.press("Enter")
    expect(page.get_by_text("Có nhiều văn bản hoặc lần gửi mang số")).to_be_visible()
    rows = page.locator("tbody tr").filter(has_text="Văn phòng Chính phủ")
    rows.get_by_role("link").focus()
    page.keyboard.press("Enter")
    expect(page.get_by_role("heading", level=1)).to_have_text("7816/VPCP-TTĐT")
    expect(page.get_by_text("Chưa quá hạn. Hạn nhận văn bản là")).to_be_visible()
    lacking = page.locator(".lacking").filter(has_text=UNCONNECTED)
    access_log = page.locator("section").filter(has=page.locator("#looks"))
    expect(access_log).to_contain_text("kết quả tìm kiếm")
    commune = page.locator("tbody tr").filter(has_text=UNCONNECTED)
    expect(commune).to_contain_text("đang tạm giữ")
    expect(lacking).to_contain_text("Hệ thống của nơi nhận chưa kết nối")
    expect(lacking).to_contain_text("tự động được chuyển khi hệ thống của nơi nhận kết nối")
    expect(page.locator("tbody tr").filter(has_text=H14)).to_contain_text("đã xác nhận")
    expect(page.locator(".lacking").filter(has_text=H41)).to_contain_text("chưa tải văn bản về")
    with page.expect_download() as download:
        page.get_by_role("link", name="bằng chứng #0").click()
    assert "c2sp.org/tlog-proof" in download.value.path().read_text(encoding="utf-8")


@pytest.mark.slow
def test_a_number_that_one_document_has_leads_straight_to_it(visitor: Visitor) -> None:
    page = visitor.go("/search?q=7817/VPCP-TTĐT")
    visitor.sign_in("hoa")
    expect(page.get_by_role("heading", level=1)).to_have_text("7817/VPCP-TTĐT")
    assert f"/document/{visitor.world.packages['urgent']}" in page.url
    page.get_by_role("link", name="English").click()
    expect(page.get_by_role("heading", name="History and proofs")).to_be_visible()
    assert page.locator("html").get_attribute("lang") == "en"
    page.get_by_role("link", name="Tiếng Việt").click()
    expect(page.get_by_role("heading", name="Lịch sử xử lý và bằng chứng")).to_be_visible()


@pytest.mark.slow
def test_one_cause_leads_to_its_contacts_and_an_action(visitor: Visitor) -> None:
    page = visitor.go("/")
    visitor.sign_in("hoa")
    page.set_viewport_size(SMALL)
    with page.expect_download() as download:
        page.get_by_role("button", name="Tải danh sách liên hệ").first.click()
    assert UNCONNECTED in download.value.path().read_text(encoding="utf-8")
    page = visitor.go("/stuck?state=routed&cause=waits-routed&by=cause")
    expect(page.get_by_role("link", name="thử lại")).to_have_count(0)  # it would not help
    page = visitor.go("/stuck/preview?state=routed&cause=waits-routed&act=retry")
    page.get_by_label("Lý do").fill("đã gọi điện")
    page.get_by_role("button", name="Xác nhận").click()
    expect(page.get_by_role("status")).to_contain_text("lượt chuyển phát")


@pytest.mark.slow
def test_the_wall_screen_renews_itself_and_says_when_it_cannot(visitor: Visitor) -> None:
    page = visitor.page
    page.clock.install()
    visitor.go("/wall")
    visitor.sign_in("lan")
    page.evaluate("document.querySelector('.wall h2').textContent = 'old'")
    page.clock.run_for(30_000)
    expect(page.locator(".wall h2").first).not_to_have_text("old")
    assert page.locator("canvas").first.evaluate("one => !!Chart.getChart(one)")
    page.route("**/wall", lambda route: route.abort())
    page.clock.run_for(30_000)
    expect(page.get_by_role("alert")).to_contain_text("Mất kết nối tới Trục")
    visitor.errors.clear()


@pytest.mark.slow
def test_the_wall_fits_its_screen_and_the_menu_fits_a_telephone(visitor: Visitor) -> None:
    visitor.go("/wall")
    page = visitor.sign_in("hoa")
    overflowing = """[...document.querySelectorAll('html, .wall, .panel')].filter(
        one => one.scrollHeight > one.clientHeight + 1 || one.scrollWidth > one.clientWidth + 1)"""
    for width, height in ((1366, 768), (1920, 1080)):
        page.set_viewport_size({"width": width, "height": height})
        page.reload()
        assert page.evaluate(f"{overflowing}.map(one => one.className)") == []
    page.set_viewport_size(SMALL)
    for entry in visitor.go("/").locator("nav.menu a").all():
        expect(entry).to_be_in_viewport(ratio=0.99)


def test_hostile_subjects_are_text(visitor: Visitor) -> None:
    page = visitor.go("/")
    visitor.sign_in("hoa")
    page = visitor.go(f"/document/{visitor.world.packages['script']}")
    expect(page.get_by_text(SCRIPT)).to_be_visible()
    page = visitor.go("/search?q=luong+2026")
    subject = page.locator("td.subject").inner_text()
    assert not re.search("[\u200e\u200f\u202a-\u202e\u2066-\u2069]", subject)
    page = visitor.go("/search?q=%3Cscript%3Ewindow.hacked%3D1%3C/script%3E&office=%22%3E%3Cimg")
    assert page.evaluate("window.hacked") is None
    assert page.get_by_label("Số, ký hiệu").input_value() == SCRIPT
    # Even an injected element could run nothing, because of the content security policy.
    page.evaluate("document.body.insertAdjacentHTML('beforeend', '<img src=x onerror=hacked=1>')")
    page.wait_for_timeout(50)
    assert page.evaluate("window.hacked") is None
    assert any("Content Security Policy" in error for error in visitor.errors)
    visitor.errors.clear()


@pytest.mark.slow
def test_an_operator_acts_in_bulk_with_a_preview_and_a_reason(visitor: Visitor) -> None:
    page = visitor.go("/stuck?state=routed&office=" + H14)
    visitor.sign_in("hoa")
    before = page.locator("tbody tr").count()
    assert before == 4
    page.get_by_label("Chọn tất cả").check()
    page.locator("select[name=act]").select_option("park")
    page.get_by_label("Lý do").fill("hệ thống đang bảo trì </textarea><script>")
    page.get_by_role("button", name="Xem trước").click()
    expect(page.get_by_role("heading", level=1)).to_contain_text("Tạm dừng")
    assert page.locator("tbody tr").count() == before
    check_page(page, "stuck-preview")
    page.get_by_role("button", name="Xác nhận").click()
    expect(page.get_by_text("Đã xử lý 4 lượt chuyển phát")).to_be_visible()
    check_page(page, "stuck-done")
    assert visitor.world.deliveries("script")[H14].state is DeliveryState.PARKED
    act = visitor.world.command("admin", "acts", "--command", "park")[0]
    assert (act["who"], act["command"]) == ("hoa", "park")
    assert act["why"].startswith("hệ thống đang bảo trì")
    story = visitor.world.command("trace", str(visitor.world.packages["script"]))[0]
    assert any("hoa: hệ thống đang bảo trì" in line["text"] for line in story["timeline"])
    page = visitor.go("/stuck?state=parked")
    page.get_by_label("Chọn tất cả").check()
    page.locator("select[name=act]").select_option("release")
    page.get_by_label("Lý do").fill("xong")
    page.get_by_role("button", name="Xem trước").click()
    page.get_by_role("button", name="Xác nhận").click()
    expect(page.get_by_text("Đã xử lý 4 lượt chuyển phát")).to_be_visible()
    assert visitor.world.deliveries("script")[H14].state is DeliveryState.ROUTED


@pytest.mark.slow
def test_a_recipient_that_is_edited_after_the_preview_is_previewed_again(visitor: Visitor) -> None:
    page = visitor.go(f"/stuck/preview?office={H14}&act=redirect&to={UNCONNECTED}")
    visitor.sign_in("hoa")
    page.get_by_label("Lý do").fill("gửi nhầm nơi")
    page.fill("#target [name=to]", H41)
    page.click("#confirm")
    expect(page.locator("#effect")).to_contain_text(H41)
    check_page(page, "stuck-redirect")
    assert visitor.world.deliveries("script")[H14].state is DeliveryState.ROUTED


@pytest.mark.slow
def test_the_slider_goes_through_the_days_of_an_office(visitor: Visitor) -> None:
    page = visitor.go("/offices/28.22.H17")
    visitor.sign_in("hoa")
    expect(page.get_by_text("đã chấm dứt hoạt động", exact=True)).to_be_visible()
    slider = page.get_by_role("slider")
    slider.focus()
    with page.expect_navigation():
        page.keyboard.press("Home")
    assert "at=" in page.url
    expect(page.get_by_text("đang hoạt động", exact=True)).to_be_visible()
    expect(page.get_by_role("link", name="Bộ Xây dựng").first).to_be_visible()


def test_a_first_password_is_changed_before_anything_else(visitor: Visitor) -> None:
    given = visitor.world.add_person("tam", "--role", "auditor")
    page = visitor.go("/signin")
    page.get_by_label("Tên đăng nhập").fill("tam")
    page.get_by_label("Mật khẩu").fill(given.password)
    page.get_by_label("Mã xác thực").fill(given.code())
    page.keyboard.press("Enter")
    expect(page.get_by_text("Vui lòng đổi mật khẩu")).to_be_visible()
    visitor.go("/stuck")
    assert page.url.endswith("/console/account")
    chosen = "mưa dầm thấm lâu, tháng mười một"
    for after, again, said in (
        ("ngắn quá", "ngắn quá", None),
        (chosen, "khác hẳn mà vẫn dài", "không khớp"),
        (given.password, given.password, "khác mật khẩu cũ"),
        (chosen, chosen, None),
    ):
        page.get_by_label("Mật khẩu hiện tại").fill(given.password)
        page.get_by_label("Mật khẩu mới", exact=True).fill(after)
        page.get_by_label("Nhập lại").fill(again)
        page.get_by_role("button", name="Đổi mật khẩu").click()
        if said:
            expect(page.get_by_role("alert")).to_contain_text(said)
    expect(page.get_by_role("heading", level=1)).to_contain_text("Tổng quan")


def test_a_session_that_is_over_says_so_and_leads_back(visitor: Visitor) -> None:
    page = visitor.go("/stuck")
    visitor.sign_in("hoa")
    assert page.url.endswith("/console/stuck")
    with transaction(visitor.world.axis.engine) as connection:
        c = CONSOLE_SESSION.c
        seen = connection.scalar(sa.select(sa.func.max(c.seen_at, type_=c.seen_at.type)))
        connection.execute(sa.update(CONSOLE_SESSION).values(seen_at=seen - timedelta(hours=1)))
    page.reload()
    expect(page.get_by_text("Phiên làm việc đã hết hạn")).to_be_visible()
    visitor.sign_in("hoa")
    assert page.url.endswith("/console/stuck")
    page.get_by_role("button", name="Đăng xuất").click()
    visitor.go("/stuck")
    expect(page.get_by_role("heading", level=1)).to_have_text("Đăng nhập")


def expire_sessions(world: World, name: str) -> None:
    with transaction(world.axis.engine) as connection:
        c = CONSOLE_SESSION.c
        connection.execute(sa.delete(CONSOLE_SESSION).where(c.account == name))


def sign_in_beside(visitor: Visitor, name: str) -> None:
    """Follow the link of a page whose session has expired, and sign in there."""
    with visitor.page.context.expect_page() as opened:
        visitor.page.locator(".session a").click()
    waiting, visitor.page = visitor.page, opened.value
    visitor.page.wait_for_url("**/signin**")
    assert visitor.sign_in(name).url.endswith("/session")
    visitor.page.close()
    visitor.page = waiting


@pytest.mark.slow
def test_a_form_keeps_its_input_and_file_for_the_same_user_only(visitor: Visitor) -> None:
    world, page = visitor.world, visitor.go("/admin/file/block")
    for name in ("thu", "trang"):
        world.add_person(name, "--role", "operator")
    visitor.sign_in("thu")
    file = {"name": "mã độc.exe", "mimeType": "application/octet-stream", "buffer": b"MZ..."}
    page.locator("[type=file]").set_input_files(file)
    page.locator("[name=why]").fill("công văn 12")
    expire_sessions(world, "thu")
    page.locator("main [type=submit]").click()
    expect(page.locator("[name=why]")).to_be_hidden()
    check_page(page, "session-expired")
    sign_in_beside(visitor, "thu")
    expect(page.locator("[name=why]")).to_be_visible()
    page.locator("main [type=submit]").click()
    expect(page.locator("dl.facts")).to_contain_text("công văn 12")
    expect(page.locator("dl.facts")).to_contain_text(hashlib.sha256(b"MZ...").hexdigest())

    expire_sessions(world, "thu")
    page.locator("[value=confirm]").click()
    # The tab can regain the focus while it is leaving. That must not restart the navigation.
    page.evaluate(
        """() => {
            navigation.onnavigate = () => { sessionStorage.departures++; };
            sessionStorage.departures = 0;
            new MutationObserver(() => dispatchEvent(new Event("focus")))
                .observe(document.querySelector("main"), { childList: true });
        }"""
    )
    sign_in_beside(visitor, "trang")
    page.wait_for_url("**/console/")
    assert page.evaluate("sessionStorage.departures") == "1"
    assert world.command("admin", "acts", "--command", "attachment block") == []


@pytest.mark.slow
def test_a_secret_does_not_outlast_the_session(visitor: Visitor) -> None:
    visitor.world.add_person("quan", "--role", "registrar")
    page, secret = visitor.go("/admin/secret/new?system_id=nghean"), "s3cret-" * 6
    visitor.sign_in("quan")
    page.locator("[name=secret]").fill(secret)
    page.locator("[name=why]").fill("công văn 12")
    page.locator("main [type=submit]").click()
    expect(page.locator("[value=confirm]")).to_be_visible()
    expire_sessions(visitor.world, "quan")
    page.locator("[value=confirm]").click()
    sign_in_beside(visitor, "quan")
    assert secret not in page.content()
    expect(page.locator("[value=confirm]")).to_have_count(0)
    page.locator("[value=edit]").click()
    expect(page.locator("#field-why")).to_have_value("công văn 12")


@pytest.mark.slow
def test_a_download_shows_its_progress_and_leaves_the_page_usable(visitor: Visitor) -> None:
    visitor.sign_in("lan")
    page = visitor.go("/downloads")
    # The page cannot be queried while it waits for the file, so it records its own state.
    page.evaluate(
        """addEventListener("submit", ({ target }) => {
            window.wasBusy = target.querySelector("[aria-busy=true]:disabled") !== null;
        })"""
    )
    section = page.locator("#audit-export")
    section.locator("[name=why]").fill("12/QĐ-TTr")
    with page.expect_download() as started:
        section.locator("[type=submit]").click()
    assert zipfile.is_zipfile(started.value.path())
    assert page.evaluate("window.wasBusy") is True
    status = section.get_by_role("status")
    expect(status).to_have_text(status.get_attribute("data-ready") or "")
    section.locator("[name=until]").fill("2020-01-01")
    section.locator("[type=submit]").click()
    expect(section.get_by_role("alert")).to_contain_text("selection.period")
    check_page(page, "downloads-refused")
