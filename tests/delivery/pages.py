"""Write the tables into docs/reference/delivery.md: ``python -m tests.delivery.pages``."""

from __future__ import annotations

import re

from axis.delivery.model.status_rules import ANSWER_RULES, STATUS_RULES, StatusEffect
from tests.support.paths import CHECKOUT

PAGE = CHECKOUT / "docs" / "reference" / "delivery.md"


def course_table() -> str:
    """Return every cell of the tables of business statuses."""
    codes = list(STATUS_RULES[None])
    rows = [
        [before or "none", *(_cell(row[comes]) for comes in codes)]
        for before, row in STATUS_RULES.items()
    ]
    answers = [
        [outcome.value if outcome else "no request", *(_cell(row[c]) for c in ("15", "16"))]
        for outcome, row in ANSWER_RULES.items()
    ]
    statuses = _table(["Current status", *codes], rows)
    return statuses + "\n\n" + _table(["Change request", "15", "16"], answers)


def _cell(cell: StatusEffect | str) -> str:
    return cell.value if isinstance(cell, StatusEffect) else f"`{cell}`"


def _table(head: list[str], rows: list[list[str]]) -> str:
    lines = [head, ["---"] * len(head), *rows]
    return "\n".join(f"| {' | '.join(cells)} |" for cells in lines)


_PART = re.compile(r"(<!-- course-table -->\n).*?(<!-- end -->)", re.DOTALL)


def renewed(text: str) -> str:
    """Return the page with current tables."""
    assert _PART.search(text)
    return _PART.sub(lambda found: found[1] + f"\n{course_table()}\n\n" + found[2], text)


if __name__ == "__main__":
    PAGE.write_text(renewed(PAGE.read_text(encoding="utf-8")), encoding="utf-8")
