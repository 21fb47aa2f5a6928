"""Start the machine's own Chromium, never a downloaded one."""

from __future__ import annotations

import os
import shutil

from playwright.sync_api import Browser, Playwright

_NAMES = ("chromium", "chromium-browser", "google-chrome")
_QUIET = (
    "--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run",
    "--disable-background-networking", "--disable-component-update", "--disable-sync",
    "--hide-scrollbars", "--lang=vi-VN",
)  # fmt: skip


def find_chromium() -> str | None:
    """Return the path of Chromium or Chrome, or None if neither is installed."""
    return next((found for name in _NAMES if (found := shutil.which(name))), None)


def launch_chromium(playwright: Playwright, path: str) -> Browser:
    """Start a headless browser that makes no requests of its own."""
    return playwright.chromium.launch(
        executable_path=path, args=list(_QUIET), env={**os.environ, "LANGUAGE": "vi"}
    )
