"""The documentation site has no broken links, and loads nothing from other hosts."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from html.parser import HTMLParser
from pathlib import Path

import pytest

from tests.support.paths import CHECKOUT


class Fetched(HTMLParser):
    """Collects the URLs on other hosts that a browser would load automatically."""

    def __init__(self) -> None:
        super().__init__()
        self.found: list[str] = []

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        given = dict(attrs)
        source = given.get("src") or ""
        if tag == "link" and given.get("rel") in {"stylesheet", "preconnect", "icon", "preload"}:
            source = given.get("href") or ""
        if re.match(r"(?:https?:)?//", source):
            self.found.append(source)


def build_site(folder: Path, config: Path) -> subprocess.CompletedProcess[str]:
    """Build the site as ``./run docs`` does. With ``--quiet``, MkDocs would ignore warnings."""
    return subprocess.run(
        [sys.executable, "-m", "mkdocs", "build", "--strict", "-f", config, "-d", folder],
        cwd=CHECKOUT,
        env={"PATH": os.environ["PATH"], "NO_MKDOCS_2_WARNING": "1", "LC_ALL": "C.UTF-8"},
        capture_output=True,
        text=True,
        check=False,
    )


def test_a_broken_link_or_anchor_fails_the_build(tmp_path: Path) -> None:
    (tmp_path / "docs").mkdir()
    (tmp_path / "docs" / "index.md").write_text("[a](missing.md) [b](index.md#nowhere)\n")
    config = tmp_path / "mkdocs.yml"
    config.write_text(f"INHERIT: {CHECKOUT / 'mkdocs.yml'}\nhooks: []\nnav: [index.md]\n")
    built = build_site(tmp_path / "site", config)
    assert built.returncode != 0
    warnings = [line for line in built.stderr.splitlines() if "WARNING" in line]
    assert ["missing.md" in warnings[0], "#nowhere" in warnings[1]] == [True, True]


@pytest.mark.slow
def test_the_site_is_built_without_a_warning_and_fetches_nothing_from_elsewhere(
    tmp_path: Path,
) -> None:
    built = build_site(tmp_path, CHECKOUT / "mkdocs.yml")
    assert built.returncode == 0, built.stdout + built.stderr
    pages = sorted(tmp_path.rglob("*.html"))
    assert {"vi/bat-dau.html", "project/readme.html", "operate/install.html"} <= {
        page.relative_to(tmp_path).as_posix() for page in pages
    }
    for page in pages:
        reader = Fetched()
        reader.feed(page.read_text("utf-8"))
        assert reader.found == [], page.name


def test_the_vietnamese_tutorial_has_the_tested_commands_of_the_english_one() -> None:
    def read_commands(page: str) -> list[str]:
        text = (CHECKOUT / "docs" / page).read_text("utf-8")
        return re.findall(r"^```sh\n(.*?)^```", text, re.MULTILINE | re.DOTALL)

    assert read_commands("vi/bat-dau.md") == read_commands("tutorial.md") != []
