"""The documentation matches the code."""

from __future__ import annotations

import dataclasses
import re
from pathlib import Path

import pytest

from axis.delivery.transport.causes import DELIVERY_CAUSES
from axis.delivery.transport.states import DeliveryState
from axis.envelope.limits import PackageLimits
from axis.errors import load_error_catalogue
from axis.metrics import METRICS
from axis.operations.doctor.checks import ALL_CHECKS
from axis.services.reports.columns import COLUMN_GROUPS, DAILY_COLUMNS
from tests.project.pages import NOTE, PAGES, REFERENCE
from tests.support.paths import CHECKOUT
from tests.support.project import commands, committed, refuse_wrong_call, settings


@pytest.mark.parametrize("name", PAGES)
def test_generated_pages_are_up_to_date(name: str):
    page = CHECKOUT / name
    assert page.exists(), NOTE
    assert page.read_text(encoding="utf-8") == PAGES[name](), NOTE


def test_the_reference_has_everything_that_it_lists():
    pages = {name: page() for name, page in REFERENCE.items()}
    names = {
        "checks.md": [f"| `{check.name}` |" for check in ALL_CHECKS],
        "columns.md": [
            f"| `{c.key}` | {c.en} |"
            for part in (*COLUMN_GROUPS, DAILY_COLUMNS)
            for c in part.columns
        ],
        "commands.md": [f"### axis {words}\n" for words, _ in commands()],
        "vi/lenh.md": [f"### axis {words}\n" for words, _ in commands()],
        "errors.md": [f"### `{code}`\n" for code in load_error_catalogue()],
        "limits.md": [f"| `{limit.name}` |" for limit in dataclasses.fields(PackageLimits)],
        "metrics.md": [f"| `{metric.query_name}` |" for metric in METRICS.values()],
        "settings.md": [f"| `{key}` |" for _, key, _, _ in settings()],
        "states.md": [f"| `{name}` |" for name in (*DeliveryState, *DELIVERY_CAUSES)],
    }
    names["vi/ma-loi.md"] = names["errors.md"]
    names["vi/nguyen-nhan.md"] = [f"| `{name}` |" for name in DELIVERY_CAUSES]
    names["vi/cot-bao-cao.md"] = [f"| {column.vi} |" for column in DAILY_COLUMNS.columns]
    missing = {name: [entry for entry in names[name] if entry not in pages[name]] for name in pages}
    assert missing == {name: [] for name in REFERENCE}


@pytest.mark.parametrize("name", ["README.md", "CONTRIBUTING.md", "docs/tutorial.md"])
def test_the_commands_of_a_page_exist(name: str):
    script = (CHECKOUT / "run").read_text(encoding="utf-8")
    for line in _calls((CHECKOUT / name).read_text(encoding="utf-8")):
        if line.startswith("./run axis"):
            refuse_wrong_call(line.removeprefix("./run "))
        elif line.startswith("./run"):
            assert f"./run {line.split()[1]} " in script, line
        else:
            refuse_wrong_call(line)


def test_the_commands_of_the_trial_system_for_clients_exist():
    script = (CHECKOUT / "clients/practice.sh").read_text(encoding="utf-8")
    calls = re.findall(r"^\./run (axis [^|>\n]*)", script, re.MULTILINE)
    assert len(calls) == script.count("\n./run axis ") > 0
    for call in calls:
        refuse_wrong_call(call)


def test_the_first_screen_of_the_readme_has_the_two_commands():
    first_screen = (CHECKOUT / "README.md").read_text(encoding="utf-8").splitlines()[:25]
    assert "./run demo" in " ".join(first_screen)
    assert "./run test" in " ".join(first_screen)


def test_every_setting_says_what_it_does():
    assert [f"{section}.{key}" for section, key, _, meaning in settings() if not meaning] == []


def test_every_decision_has_a_number_and_says_what_it_costs():
    decisions = sorted((CHECKOUT / "docs" / "adr").glob("[0-9]*.md"))
    numbers = [int(path.name[:4]) for path in decisions]
    assert len(numbers) == len(set(numbers))
    for path in decisions:
        assert "\n## Costs\n" in path.read_text(encoding="utf-8"), path.name


@pytest.mark.parametrize("page", [p.relative_to(CHECKOUT).as_posix() for p in committed("*.md")])
def test_links_to_files_are_valid(page: str):
    text = (CHECKOUT / page).read_text(encoding="utf-8")
    targets = re.findall(r"\]\((?!https?:|#|mailto:)([^)#]+)", text)
    folder = (CHECKOUT / page).parent
    assert [target for target in targets if not Path(folder, target).exists()] == []


def _calls(page: str) -> list[str]:
    """Return the calls of ``./run`` and ``axis`` in the code blocks of a page."""
    blocks = re.findall(r"^```(?:sh|console|shell)\n(.*?)^```", page, re.MULTILINE | re.DOTALL)
    lines = [line.strip() for block in blocks for line in block.splitlines()]
    return [line for line in lines if re.match(r"\./run |(?:[A-Z_]+=\S+ )*axis ", line)]
