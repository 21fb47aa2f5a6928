"""The documentation of alerts names only error codes and commands that exist."""

from __future__ import annotations

import re

from axis.errors import load_error_catalogue
from tests.support.paths import CHECKOUT
from tests.support.project import refuse_wrong_call

PAGE = "".join(
    (CHECKOUT / "docs" / name).read_text(encoding="utf-8")
    for name in ("operate/alerts.md", "reference/monitoring.md")
)


def test_every_error_code_on_the_page_exists() -> None:
    codes = set(re.findall(r"`([a-z]+\.[a-z]+-[a-z-]+)`", PAGE))
    assert len(codes) >= 3
    assert sorted(codes - load_error_catalogue().keys()) == []


def test_every_command_on_the_pages_is_valid() -> None:
    for name in ("alerts", "doctor", "metrics"):
        page = (CHECKOUT / "docs" / "operate" / f"{name}.md").read_text(encoding="utf-8")
        for block in re.findall(r"^```sh\n(.*?)^```", page, re.MULTILINE | re.DOTALL):
            for line in block.splitlines():
                if line.startswith("axis "):
                    refuse_wrong_call(line)
