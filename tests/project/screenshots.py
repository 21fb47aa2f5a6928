"""Regenerate the screenshots in docs/images from the showcase: ``./run docs --screenshots``.

With arguments, such as ``mailbox``, it writes only the files whose names start with one of them.
"""

from __future__ import annotations

import io
import sys
import time
from collections.abc import Callable
from datetime import datetime, timedelta
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple
from urllib.parse import urlencode, urljoin

from PIL import Image
from playwright.sync_api import Browser, Page, sync_playwright

from adapters.tools.demo.showcase.correspondence import DUE_TOPIC, REPORT_TOPIC
from adapters.tools.demo.showcase.documents import SIGNER_NAME
from adapters.tools.demo.showcase.mailbox import AGENT_FOLDER, issue_mailbox_link
from adapters.tools.demo.showcase.problems import FEATURED_TOPIC
from adapters.tools.demo.showcase.registration import (
    ADMINISTRATOR,
    AUDITOR,
    OPERATOR,
    PROVINCIAL_REGISTRAR,
)
from adapters.tools.demo.showcase.run import Showcase, open_showcase
from axis import VIETNAM_TIMEZONE
from axis.delivery.workdays import WorkdayCalendar
from axis.store.alarms import list_check_results
from axis.store.engine import transaction
from tests.support.chromium import find_chromium, launch_chromium
from tests.support.mailbox import wait_for
from tests.support.paths import CHECKOUT

FOLDER: Final = CHECKOUT / "docs" / "images"
_TIMEOUT_S: Final = 180
#: Chromium's PDF viewer does not tell the page when it has drawn a file.
_PDF_DELAY_MS: Final = 5000


class Screenshot(NamedTuple):
    """A picture of the console or the web mailbox, and the steps that lead to its page."""

    name: str
    account: str | None  #: of the national or the province's axis; None for the web mailbox
    visit: Callable[[Page, Showcase], object]
    width: int = 1366
    height: int = 900


def _open_featured_document(page: Page, showcase: Showcase) -> None:
    page.goto(f"{showcase.url}/search?{urlencode({'q': FEATURED_TOPIC.subject})}")
    page.locator("main a[href*='/document/']").first.click()
    page.wait_for_url("**/document/*")


def _open_administration(page: Page, showcase: Showcase) -> None:
    page.goto(f"{showcase.url}/admin")


def _open_register(page: Page, showcase: Showcase, path: str, *states: str) -> None:
    """Open a register of the mailbox once it shows the given states."""
    page.goto(issue_mailbox_link(showcase.settings.path("")))
    page.wait_for_url("**/incoming")

    def is_complete() -> bool:
        page.goto(urljoin(page.url, f".{path}"))  # below the secret path of the mailbox
        return all(page.locator(f"tbody [data-state='{state}']").count() for state in states)

    wait_for(is_complete, _TIMEOUT_S)


def _open_row(page: Page, subject: str) -> None:
    with page.expect_navigation():
        page.locator("tbody tr", has_text=subject).locator("th a").click()
    page.wait_for_timeout(_PDF_DELAY_MS)


def _open_incoming_register(page: Page, showcase: Showcase) -> None:
    _open_register(page, showcase, "/incoming", "03")
    page.locator("tbody .subject .state-held").wait_for()  # the recall, which arrives last


def _open_incoming_document(page: Page, showcase: Showcase) -> None:
    _open_incoming_register(page, showcase)
    _open_row(page, DUE_TOPIC.subject.partition("{")[0])


def _open_outgoing_document(page: Page, showcase: Showcase) -> None:
    _open_register(page, showcase, "/outgoing", "03", "04", "06")
    _open_row(page, REPORT_TOPIC.subject)


def _fill_compose_form(page: Page, showcase: Showcase) -> None:
    _open_register(page, showcase, "/compose")
    page.fill("#recipient-search", "so noi vu")
    page.locator("#choices button").first.click()
    page.fill("[name=sign]", "1342/BC-UBND")
    page.select_option("[name=type_name]", "Báo cáo")
    page.fill("[name=subject]", "Báo cáo kết quả số hóa hồ sơ thủ tục hành chính")
    for name, value in {"place": "Nam Đàn", "signer": SIGNER_NAME, "position": "Chủ tịch"}.items():
        page.fill(f"[name={name}]", value)
    letter = next(showcase.settings.path(AGENT_FOLDER).glob("*/*/van-ban.pdf")).read_bytes()
    file = {"name": "bao-cao-so-hoa.pdf", "mimeType": "application/pdf", "buffer": letter}
    page.set_input_files("#file-input", file)
    page.locator("#files [data-name]").wait_for()
    page.fill("#recipient-search", "so nghe an")
    page.locator("#choices button").first.wait_for()
    page.evaluate("scrollTo(0, 0)")


SCREENSHOTS: Final = (
    Screenshot("console-overview", OPERATOR.name, lambda page, at: page.goto(f"{at.url}/")),
    Screenshot(
        "console-wall", AUDITOR.name, lambda page, at: page.goto(f"{at.url}/wall"), 1920, 1080
    ),
    Screenshot("console-province", ADMINISTRATOR.name, lambda page, at: page.goto(f"{at.url}/")),
    Screenshot("console-link", ADMINISTRATOR.name, lambda page, at: page.goto(f"{at.url}/link")),
    Screenshot("console-document", AUDITOR.name, _open_featured_document),
    Screenshot("console-administration", PROVINCIAL_REGISTRAR.name, _open_administration),
    Screenshot("mailbox-incoming", None, _open_incoming_register, height=700),
    Screenshot("mailbox-document", None, _open_incoming_document, height=940),
    Screenshot("mailbox-outgoing", None, _open_outgoing_document, height=940),
    Screenshot("mailbox-compose", None, _fill_compose_form, height=1000),
)


def compute_clock_shift(now: datetime) -> timedelta:
    """Return the shift to 16:40 on the latest past day that follows another working day."""
    calendar, day = WorkdayCalendar(), timedelta(days=1)
    shown = now.astimezone(VIETNAM_TIMEZONE).replace(hour=16, minute=40, second=0)
    # The mailbox compares the clock with file times, so a shift forward would end its sessions.
    while shown > now or not all(calendar.is_working_day(at.date()) for at in (shown, shown - day)):
        shown -= day
    return shown - now


def wait_for_health_checks(showcase: Showcase) -> None:
    """Wait until the scheduler has checked the axis, so that the pages show its health."""
    deadline = time.monotonic() + _TIMEOUT_S
    while time.monotonic() < deadline:
        with transaction(showcase.engine) as connection:
            results = list_check_results(connection)
        if results and all(result.verdict != "unknown" for result in results):
            return
        time.sleep(1)
    sys.exit("the health checks did not finish; try again when the machine is less busy")


def take_screenshot(browser: Browser, showcase: Showcase, shot: Screenshot) -> Path:
    """Write a PNG file with a palette. The console is in English, and the mailbox in Vietnamese."""
    if showcase.province and shot.account in showcase.province.links:
        showcase = showcase.province
    viewport = {"width": shot.width, "height": shot.height}
    locale = "en-US" if shot.account else "vi-VN"
    with browser.new_context(viewport=viewport, locale=locale, reduced_motion="reduce") as context:
        cookies = showcase.sign_in(shot.account) | {"axis-lang": "en"} if shot.account else {}
        context.add_cookies(
            [{"name": name, "value": value, "url": showcase.url} for name, value in cookies.items()]
        )
        page, failures = context.new_page(), []
        page.set_default_timeout(_TIMEOUT_S * 1000)
        page.on("response", lambda r: r.status >= 400 and failures.append(f"{r.url} ({r.status})"))
        shot.visit(page, showcase)
        if shot.account:  # the mailbox refreshes its pages, so the network is never idle
            page.wait_for_load_state("networkidle")
        if failures:
            sys.exit(f"these requests were refused: {', '.join(failures)}")
        image = Image.open(io.BytesIO(page.screenshot())).convert("RGB")
    path = FOLDER / f"{shot.name}.png"
    image.quantize(256, Image.Quantize.FASTOCTREE, dither=Image.Dither.NONE).save(
        path, optimize=True
    )
    return path


def main() -> None:
    """Start a showcase in a temporary folder, and take all screenshots."""
    chromium = find_chromium() or sys.exit("Chromium is not installed")
    shift = compute_clock_shift(datetime.now(VIETNAM_TIMEZONE))
    print("starting the showcase, which takes one or two minutes …", file=sys.stderr)
    with (
        TemporaryDirectory() as folder,
        open_showcase(Path(folder), clock_shift=shift) as showcase,
        sync_playwright() as playwright,
    ):
        for installation in filter(None, (showcase, showcase.province)):
            wait_for_health_checks(installation)
        with launch_chromium(playwright, chromium) as browser:
            for shot in SCREENSHOTS:
                if shot.name.startswith(tuple(sys.argv[1:]) or ""):
                    print(take_screenshot(browser, showcase, shot).relative_to(CHECKOUT))


if __name__ == "__main__":
    main()
