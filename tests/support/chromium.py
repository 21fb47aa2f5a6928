"""Start the machine's own Chromium, never a downloaded one, and check pages in it."""

from __future__ import annotations

import os
import shutil

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Browser, Page, Playwright

from tests.support.paths import CHECKOUT

SCREENSHOTS = CHECKOUT / "var" / "screenshots"
WIDE, SMALL = {"width": 1366, "height": 900}, {"width": 390, "height": 844}
_NAMES = ("chromium", "chromium-browser", "google-chrome")
_QUIET = (
    "--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run",
    "--disable-background-networking", "--disable-component-update", "--disable-sync",
    "--hide-scrollbars", "--lang=vi-VN",
)  # fmt: skip
_TWO_FRAMES = "new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))"


def find_chromium() -> str | None:
    """Return the path of Chromium or Chrome, or None if neither is installed."""
    return next((found for name in _NAMES if (found := shutil.which(name))), None)


def launch_chromium(playwright: Playwright, path: str) -> Browser:
    """Start a headless browser that makes no requests of its own."""
    return playwright.chromium.launch(
        executable_path=path, args=list(_QUIET), env={**os.environ, "LANGUAGE": "vi"}
    )


def check_page(page: Page, name: str) -> None:
    """Check for overflow in both widths and for violations of axe's rules."""
    page.wait_for_load_state()  # a click returns before the next page has its styles
    for viewport in (SMALL, WIDE):
        page.set_viewport_size(viewport)
        page.evaluate(_TWO_FRAMES)  # charts adapt to a new width in the next frame
        if os.environ.get("TEST_SCREENSHOTS"):
            page.screenshot(path=SCREENSHOTS / f"{name}-{viewport['width']}.png", full_page=True)
        assert page.evaluate("document.documentElement.scrollWidth") <= viewport["width"], name
    found = Axe().run(page).response["violations"]
    page.emulate_media(color_scheme="dark")
    found += page.evaluate("axe.run({runOnly: ['color-contrast']}).then((r) => r.violations)")
    page.emulate_media(color_scheme="light")
    violations = [(item["id"], [node["target"] for node in item["nodes"]][:5]) for item in found]
    assert violations == [], (name, violations)
