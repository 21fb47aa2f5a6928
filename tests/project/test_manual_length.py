"""Start pages stay short, and guides are written for users. Words are counted as by ``wc -w``."""

from __future__ import annotations

import re
import runpy
from collections.abc import Iterator

import pytest
import yaml

from tests.support.paths import CHECKOUT
from tests.system.manual.pages import list_first_commands

READERS = ("Clerk", "Administrator", "Vendor", "Auditor", "National operator")
#: The source file of each page that is outside docs/.
SOURCES = {
    page: source
    for source, page in runpy.run_path(str(CHECKOUT / "docs/.site.py"))["OUTSIDE"].items()
}


def read_tabs() -> dict[str, list[str]]:
    """Return the pages of each tab of the navigation."""
    config = yaml.load((CHECKOUT / "mkdocs.yml").read_text(encoding="utf-8"), yaml.BaseLoader)
    return {name: list(list_pages(tab)) for tab in config["nav"] for name in tab}


def list_pages(entry: str | list | dict) -> Iterator[str]:
    if isinstance(entry, str):
        yield entry
        return
    for child in entry.values() if isinstance(entry, dict) else entry:
        yield from list_pages(child)


def count_words(page: str) -> int:
    source = CHECKOUT / SOURCES.get(page, f"docs/{page}")
    return len(source.read_text(encoding="utf-8").split())


@pytest.mark.parametrize("reader", READERS)
def test_the_first_page_of_a_reader_has_under_600_words(reader: str):
    assert count_words(read_tabs()[reader][0]) < 600


def test_the_first_signed_document_takes_ten_simple_commands():
    commands = [command for _, command in list_first_commands()]
    assert len(commands) == 10
    assert sum(command.startswith("passwd ") for command in commands) == 2
    assert [command for command in commands if re.search(r"[;&|`$]", command)] == []
    vietnamese = (CHECKOUT / "docs/vi/ket-noi-co-quan.md").read_text("utf-8")
    assert re.findall(r"(?m)^\w+[#$] (.*)", vietnamese) == commands[5:]


def test_no_guide_sends_its_reader_into_the_tests():
    docs = CHECKOUT / "docs"
    pages = [
        p for p in docs.rglob("*.md") if p.relative_to(docs).parts[0] not in ("reference", "adr")
    ]
    pages += [*CHECKOUT.glob("clients/*/README.md"), CHECKOUT / "examples/README.md"]
    assert docs / "audit.md" in pages
    assert [page for page in pages if re.search(r"\btests/", page.read_text("utf-8"))] == []
