"""Regenerate the screenshots in docs/images from the showcase: ``./run docs --screenshots``."""

from __future__ import annotations

import io
import sys
import time
from collections.abc import Callable
from datetime import datetime, timedelta
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple
from urllib.parse import urlencode

from PIL import Image
from playwright.sync_api import Browser, Page, sync_playwright

from adapters.tools.demo.showcase.problems import FEATURED_TOPIC
from adapters.tools.demo.showcase.registration import (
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
from tests.support.paths import CHECKOUT

FOLDER: Final = CHECKOUT / "docs" / "images"
_TIMEOUT_S: Final = 180


class Screenshot(NamedTuple):
    """A picture of the console, and the steps that lead to its page."""

    name: str
    account: str
    visit: Callable[[Page, Showcase], object]
    width: int = 1366
    height: int = 900


def _open_featured_document(page: Page, showcase: Showcase) -> None:
    page.goto(f"{showcase.url}/search?{urlencode({'q': FEATURED_TOPIC.subject})}")
    page.locator("main a[href*='/document/']").first.click()
    page.wait_for_url("**/document/*")


def _open_administration(page: Page, showcase: Showcase) -> None:
    page.goto(f"{showcase.url}/admin")


SCREENSHOTS: Final = (
    Screenshot("overview", OPERATOR.name, lambda page, at: page.goto(f"{at.url}/")),
    Screenshot("wall", AUDITOR.name, lambda page, at: page.goto(f"{at.url}/wall"), 1920, 1080),
    Screenshot("document", AUDITOR.name, _open_featured_document),
    Screenshot("administration", PROVINCIAL_REGISTRAR.name, _open_administration),
)


def compute_clock_shift(now: datetime) -> timedelta:
    """Return the shift to 16:40 on the latest day that follows another working day."""
    calendar, day = WorkdayCalendar(), timedelta(days=1)
    shown = now.astimezone(VIETNAM_TIMEZONE).replace(hour=16, minute=40, second=0)
    while not all(calendar.is_working_day(at.date()) for at in (shown, shown - day)):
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
    """Write a screenshot of the English page as a PNG file with a palette, which is small."""
    viewport = {"width": shot.width, "height": shot.height}
    with browser.new_context(viewport=viewport, reduced_motion="reduce") as context:
        cookies = showcase.sign_in(shot.account) | {"axis-lang": "en"}
        context.add_cookies(
            [{"name": name, "value": value, "url": showcase.url} for name, value in cookies.items()]
        )
        page, failures = context.new_page(), []
        page.set_default_timeout(_TIMEOUT_S * 1000)
        page.on("response", lambda answer: answer.status >= 400 and failures.append(answer.url))
        shot.visit(page, showcase)
        page.wait_for_load_state("networkidle")
        if failures:
            sys.exit(f"the console refused these requests: {', '.join(failures)}")
        image = Image.open(io.BytesIO(page.screenshot())).convert("RGB")
    path = FOLDER / f"console-{shot.name}.png"
    image.quantize(256, Image.Quantize.FASTOCTREE, dither=Image.Dither.NONE).save(
        path, optimize=True
    )
    return path


def main() -> None:
    """Start a showcase in a temporary folder, and take all screenshots."""
    chromium = find_chromium() or sys.exit("Chromium is not installed")
    shift = compute_clock_shift(datetime.now(VIETNAM_TIMEZONE))
    print("starting the showcase, which takes about a minute …", file=sys.stderr)
    with (
        TemporaryDirectory() as folder,
        open_showcase(Path(folder), clock_shift=shift) as showcase,
        sync_playwright() as playwright,
    ):
        wait_for_health_checks(showcase)
        with launch_chromium(playwright, chromium) as browser:
            for shot in SCREENSHOTS:
                print(take_screenshot(browser, showcase, shot).relative_to(CHECKOUT))


if __name__ == "__main__":
    main()
