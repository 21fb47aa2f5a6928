"""Two clerks enroll their offices and exchange documents, using only a browser."""

from __future__ import annotations

import re
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from datetime import UTC, datetime

import pytest
from playwright.sync_api import expect

from adapters.tools.signed_pdfs import create_pdf, sign_pdf
from axis.trust.pki import issue_certificate
from tests.adapters.agent.commands import UNSERVED, bundle_of, call, listed
from tests.adapters.console.conftest import browser
from tests.support.attachments import check_all
from tests.support.chromium import WIDE, check_page
from tests.support.documents import G22
from tests.support.mailbox import wait_for_link
from tests.support.paths import CHECKOUT

__all__ = ["browser"]
pytestmark = pytest.mark.system
_PATIENCE = {"timeout": 90_000}
_RECORD_NOTIFICATIONS = """
window.shown = [];
window.Notification = class extends EventTarget {
  static permission = "granted";
  constructor(text) { super(); shown.push(text); }
};
"""


def start_agent(stack, browser, home, problems):
    """Start an agent in an empty folder, and open its mailbox."""
    command = [sys.executable, "cli.py", "agent", "run", "--enroll", "--folder", str(home)]
    process = stack.enter_context(subprocess.Popen(command, cwd=CHECKOUT))
    stack.callback(process.kill)
    context = stack.enter_context(browser.new_context(viewport=WIDE, reduced_motion="reduce"))
    context.set_default_timeout(_PATIENCE["timeout"])
    context.add_init_script(_RECORD_NOTIFICATIONS)
    page = context.new_page()
    for event in ("pageerror", "dialog"):
        page.on(event, lambda problem: problems.append(problem.message))
    page.goto(wait_for_link(home))
    return page


def press(page, name):
    page.get_by_role("button", name=name, exact=True).click()
    page.wait_for_load_state()


def wait_for_state(page, state, within="dl"):
    expect(page.locator(f"{within} [data-state='{state}']").first).to_be_visible(**_PATIENCE)


def fill_document(page, sign, subject, pdf):
    page.fill("[name=sign]", sign)
    page.fill("[name=subject]", subject)
    page.fill("[name=signer]", "Nguyễn Văn Mẫu")
    file = {"name": "Văn bản.pdf", "mimeType": "application/pdf", "buffer": pdf}
    page.set_input_files("#file-input", file)
    page.wait_for_selector("#files li")


@pytest.mark.slow
def test_two_offices_enroll_send_register_reply_and_recall(browser, world, config, tmp_path):
    problems = []
    with ExitStack() as stack:
        centre, commune = pages = [
            start_agent(stack, browser, tmp_path / name, problems) for name in ("centre", "commune")
        ]
        for page, office in zip(pages, (G22, UNSERVED), strict=True):
            page.click("a[href$='/?source=new']")
            page.set_input_files("[name=bundle]", bundle_of(world, config, tmp_path, office))
            page.click("form[action$='/enroll'] button")
            page.wait_for_selector("[data-stage=waiting]")
            (request,) = (each for each in listed(config) if each["state"] == "requested")
            proof = ("--fingerprint", page.inner_text("#fingerprint"))
            authority = ("--authority", str(world.anchors))
            approval = call(config, "enrollment", "approve", request["id"], *proof, *authority)
            assert approval.exit_code == 0, approval.output
        for page in pages:
            page.wait_for_url(re.compile("/incoming$"))

        # The centre sends an urgent, signed document to an office that it finds by name.
        centre.click("nav a[href$='/compose']")
        seal = issue_certificate(
            world.anchors, name="Văn phòng Chính phủ", code=G22, now=datetime.now(UTC)
        )
        subject = "V/v ứng phó bão số 5 <img src=x onerror=alert(1)>"
        with ThreadPoolExecutor(1) as pool:  # Playwright occupies this thread's event loop
            signed = pool.submit(sign_pdf, create_pdf("Công điện"), *seal).result()
        fill_document(centre, "7816/VPCP-NN", subject, signed)
        centre.select_option("[name=priority]", "3")
        centre.fill("#recipient-search", "xa chua ket noi")
        centre.wait_for_selector("#choices button")
        check_page(centre, "mailbox-compose")
        centre.click(f"#choices [data-code='{UNSERVED}']")
        press(centre, "Xem lại trước khi gửi")
        centre.wait_for_selector("[data-signature=valid]")
        assert centre.locator("#warning").count() == 0
        check_page(centre, "mailbox-preview")
        centre.get_by_role("button", name="Ký và gửi").dblclick()
        wait_for_state(centre, "delivered")

        # The commune is notified, reads the document, registers it and replies.
        with ThreadPoolExecutor(1) as pool:
            pool.submit(check_all, world.axis).result()  # the scheduler's check of attachments
        commune.wait_for_selector("[data-urgent]")
        assert len(commune.evaluate("shown")) == commune.locator("tbody tr").count() == 1
        check_page(commune, "mailbox-incoming")
        with commune.expect_response(re.compile(r"\?view=1")) as shown:
            commune.click("tbody a")
        assert shown.value.headers["content-type"] == "application/pdf"
        commune.wait_for_selector("[data-signature=valid]")
        check_page(commune, "mailbox-document")
        commune.fill("[name=handler]", "Phòng Kinh tế")
        press(commune, "Vào sổ")
        wait_for_state(centre, "03")
        press(commune, "Soạn văn bản trả lời")
        fill_document(commune, "15/BC-UBND", "Báo cáo ứng phó bão số 5", create_pdf("Báo cáo"))
        press(commune, "Xem lại trước khi gửi")
        commune.wait_for_selector("#warning")
        press(commune, "Ký và gửi")
        expect(centre.locator("#related")).to_contain_text("15/BC-UBND", **_PATIENCE)
        check_page(centre, "mailbox-sent")

        # The centre recalls its document, and sees that the commune agrees.
        press(centre, "Thu hồi")
        centre.fill("[name=reason]", "Bão đã đổi hướng")
        check_page(centre, "mailbox-recall")
        press(centre, "Xem lại trước khi gửi")
        press(centre, "Ký và gửi")
        wait_for_state(centre, "pending")
        commune.click("[data-urgent] a")
        check_page(commune, "mailbox-answer")
        press(commune, "Đồng ý")
        wait_for_state(centre, "15")
        centre.click("nav a[href$='/outgoing']")
        wait_for_state(centre, "recalled", within="tbody")
        assert centre.locator("tbody tr").count() == 2
        check_page(centre, "mailbox-outgoing")

        commune.click("nav a[href$='/registers']")
        check_page(commune, "mailbox-registers")
        with commune.expect_download() as download:
            press(commune, "Tải tệp PDF")
        assert download.value.path().read_bytes().startswith(b"%PDF")
        press(commune, "Đăng xuất")
        check_page(commune, "mailbox-signed-out")
    assert problems == []
