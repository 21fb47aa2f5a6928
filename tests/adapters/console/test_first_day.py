"""A province's administrator goes from a new installation to national documents in a browser."""

import asyncio
import json
import os
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, suppress

import httpx
import pyotp
import pytest
from playwright.sync_api import expect

from axis.operations.embedded.ports import find_free_ports
from tests.support.chromium import WIDE, check_page
from tests.support.documents import G22, H41, document, package
from tests.support.mail_server import PASSWORD, USER, Inbox, mail_server
from tests.support.mailbox import wait_for
from tests.support.national_axis import SECRET, SYSTEM, NationalAxis
from tests.support.paths import CHECKOUT
from tests.support.serving import serving
from tests.support.vxp_client import JavaClient
from tests.support.webhook_endpoint import endpoint_at

COMMUNE, G17 = "000.00.12.H41", "000.00.00.G17"
OFFICES = [
    {"code": G22, "name": "Văn phòng Chính phủ"},
    {"code": G17, "name": "Bộ Tài chính"},
    {"code": H41, "name": "UBND tỉnh Nghệ An"},
    {"code": COMMUNE, "name": "UBND xã Nam Đàn"},
]


class Administrator:
    def __init__(self, page, url):
        self.page, self.url = page, url

    def open(self, path):
        self.page.goto(f"{self.url}/console{path}")

    def look(self, name):
        """Check the page in both languages. It must be one that can be loaded again."""
        for language in ("English", "Tiếng Việt"):
            self.page.get_by_role("link", name=language).click()
            check_page(
                self.page, f"first-day-{name}-{self.page.locator('html').get_attribute('lang')}"
            )

    def wait_for(self, path, selector):
        wait_for(lambda: self.open(path) or self.page.locator(selector).count(), 120)

    def wait_for_step(self, step, state="done"):
        self.wait_for("/start", f"[data-step={step}][data-state={state}]")

    def open_step(self, step):
        self.open("/start")
        self.page.locator(f"[data-step={step}] [role=button]").click()

    def fill(self, name, /, **values):
        self.look(name)
        for field, value in {"why": "cài đặt lần đầu", **values}.items():
            self.page.locator(f"#field-{field}").fill(value)
        self.page.get_by_role("button", name="Xem trước").click()
        check_page(self.page, f"first-day-{name}-preview")
        self.page.get_by_role("button", name="Xác nhận").click()
        expect(self.page.locator("main [role=status]")).to_be_visible(timeout=60_000)
        check_page(self.page, f"first-day-{name}-result")


def call(coroutine):
    """Run a coroutine beside the browser's event loop."""
    with ThreadPoolExecutor(1) as thread:
        return thread.submit(asyncio.run, coroutine).result()


def is_ready(url):
    with suppress(httpx.HTTPError):
        return httpx.get(f"{url}/ready", trust_env=False).is_success
    return False


@pytest.fixture
def installation(tmp_path, amqp_url, browser):
    """What ``axis setup`` leaves, without the parts that need root, and a mail server."""
    home, (port, smtp_port) = tmp_path / "home", find_free_ports(2)
    url, inbox = f"http://127.0.0.1:{port}", Inbox(port=smtp_port)
    settings = {
        "AXIS_AMQP_URL": amqp_url,
        "AXIS_GATEWAY_PORT": str(port),
        "AXIS_GATEWAY_RATE": "100000/minute",
        "AXIS_METRICS_PORT": "0",
        "AXIS_CONSOLE_PROVINCE": "H41",
        "AXIS_BACKUP_PATH": str(tmp_path / "backup"),
        "AXIS_ALERTS_SMTP_CA": str(tmp_path / "endpoint-ca.pem"),
        "AXIS_ALERTS_EVERY_S": "20",
        "AXIS_PEER_POLL_S": "1",
        "AXIS_PEER_RETRY_MOST_S": "2",
        "AXIS_PEER_PROXY": "none",
    }

    def run(*words):
        env = {k: v for k, v in os.environ.items() if not k.startswith("AXIS_")}
        env |= settings | {"AXIS_HOME": str(home)}
        command = [sys.executable, CHECKOUT / "cli.py", *words]
        return subprocess.run(command, env=env, check=True, stdout=subprocess.PIPE).stdout

    (tmp_path / "backup").mkdir()
    run("init")
    account = json.loads(run("console", "account", "add", "hoa", "--role=registrar", "--json"))
    run("admin", "add", "hoa", "--all")
    with ExitStack() as stack:
        stack.enter_context(endpoint_at(tmp_path))  # it creates the TLS certificate
        stack.enter_context(mail_server(tmp_path / "endpoint.pem", inbox))
        stack.enter_context(serving(home, **settings))
        wait_for(lambda: is_ready(url), 120)
        run("backup")
        run("backup", "verify")
        context = browser.new_context(viewport=WIDE, reduced_motion="reduce")
        stack.callback(context.close)
        yield Administrator(context.new_page(), url), account, inbox


@pytest.mark.system
@pytest.mark.slow
@pytest.mark.timeout(1200)
def test_the_checklist_leads_to_national_documents_and_a_refusal_is_resolved(installation):
    admin, account, inbox = installation
    page = admin.page
    admin.open("/")
    page.get_by_label("Tên đăng nhập").fill("hoa")
    page.get_by_label("Mật khẩu").fill(account["password"])
    page.get_by_label("Mã xác thực").fill(pyotp.TOTP(account["totp"]).now())
    page.keyboard.press("Enter")
    page.locator("[name=before]").fill(account["password"])
    for name in ("after", "again"):
        page.locator(f"[name={name}]").fill("một mật khẩu khá dài của tôi")
    page.get_by_role("button", name="Đổi mật khẩu").click()
    admin.wait_for("/", "[data-flow=unconnected]")
    admin.look("new-overview")
    page.locator("[data-task=checklist] a").click()
    admin.look("new-checklist")

    admin.open_step("keys")
    admin.fill("keys", first_place="Két Văn phòng UBND tỉnh", second_place="Két Sở Nội vụ")
    page.get_by_role("button", name="Về danh sách các bước").click()
    expect(page.locator("[data-step=keys]")).to_have_attribute("data-state", "done")
    admin.wait_for_step("backup")
    admin.open_step("alerts")
    server = {"smtp_host": "127.0.0.1", "smtp_port": str(inbox.port)}
    login = {"smtp_user": USER.decode(), "smtp_password": PASSWORD.decode()}
    admin.fill("alerts", mail_to="truc@example.vn", mail_from="axis@example.vn", **server, **login)
    assert inbox.of("truc@example.vn")
    admin.wait_for_step("alerts")

    with NationalAxis({H41}, OFFICES) as nation:
        admin.open_step("link")
        admin.fill("wrong-link", url=nation.url, vxp_system_id=SYSTEM, secret="mistyped")
        admin.wait_for("/", "[data-flow=cut_off] [data-task=link-down]")
        admin.open("/link")
        admin.look("link-down")
        admin.open_step("link")
        admin.fill("link", secret=SECRET)
        admin.wait_for_step("link")
        admin.wait_for_step("offices")

        admin.open_step("system")
        admin.fill("system", system_id="eoffice", name="eOffice Nghệ An")
        admin.open_step("system")
        admin.fill("move", office=H41)
        admin.open_step("system")
        admin.fill("secret")
        secret = page.locator(".secrets code").last.inner_text()
        eoffice = JavaClient(f"{admin.url}/vxp", "eoffice", secret.encode())

        def list_inbox():
            found = eoffice.ask("getReceivedEdocList", servicetype="eDoc", messagetype="edoc")
            return call(found)["data"]

        assert list_inbox() == []
        admin.wait_for_step("system")
        page.get_by_role("link", name="Cho phép gói tin chưa ký số").click()
        admin.fill("policy", until="31/12/2099")

        admin.open_step("test")
        admin.fill("test", sender=H41, recipient=G22)
        assert "THỬ KẾT NỐI" in wait_for(lambda: nation.select(to=G22))[0].subject
        page.reload()  # this repeats the confirmation
        expect(page.get_by_role("button", name="Xác nhận")).to_be_visible()
        admin.wait_for_step("test", "receive")
        nation.post(package(document(7816, sender=G22, to=(H41,))))
        assert [row["from"] for row in wait_for(list_inbox)] == [G22]
        admin.wait_for_step("test")
        admin.look("checklist")
        admin.wait_for("/", "[data-flow=flowing]")
        assert page.locator("[data-task]").count() == 0
        admin.look("flowing")

        admin.open("/link")
        page.get_by_role("button", name="Kiểm tra Trục quốc gia").click()
        admin.fill("check")
        admin.wait_for("/link", "[data-check=confirmed]")

        nation.unknown.add(G17)
        call(eoffice.send(package(document(12, sender=H41, to=(G17,))), sender=H41))
        nation.client_offices.add(COMMUNE)  # it is registered before it has moved
        nation.post(package(document(7817, sender=G22, to=(COMMUNE,))))
        admin.wait_for("/", "[data-flow=partial]:has([data-task=refused]):has([data-task=held])")
        admin.look("troubles")
        page.get_by_role("link", name="Xử lý lượt bị từ chối").click()
        expect(page.locator("[aria-labelledby=refused] .cause")).to_contain_text("khong ton tai")
        admin.look("link")
        page.get_by_role("button", name="Gửi lại ngay").click()
        page.get_by_label("Lý do").fill("Trục quốc gia đã đăng ký nơi nhận")
        nation.unknown.clear()
        page.get_by_role("button", name="Xác nhận").click()
        assert len(wait_for(lambda: nation.select(to=G17))) == 1

        admin.open("/link")
        page.get_by_role("button", name="Chuyển cơ quan về").click()
        admin.fill("held", system_id="eoffice")
        wait_for(lambda: len(list_inbox()) == 2)
        admin.wait_for("/", ".verdict:not(:has([data-task=refused], [data-task=held]))")
        for path in ("reach", "wall"):
            admin.open(f"/{path}")
            check_page(page, f"first-day-{path}")
