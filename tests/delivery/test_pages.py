"""docs/reference/delivery.md shows the current tables of the code."""

from __future__ import annotations

from tests.delivery.pages import PAGE, renewed


def test_the_tables_of_the_page_follow_from_the_code() -> None:
    text = PAGE.read_text(encoding="utf-8")
    assert renewed(text) == text, "renew with: python -m tests.delivery.pages"
