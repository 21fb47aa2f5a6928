"""The reference pages of the site, and the committed files that follow from the code.

``python -m tests.project.pages`` renews the committed ones; a test checks that they are up to date.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Callable, Mapping
from typing import Final

import click
import msgspec
import yaml

from adapters.amqp.asyncapi import build_asyncapi_document
from axis import errors
from axis.commands.support.language import activate_language, translate
from axis.ledger.entry import LedgerLeaf
from cli import SUMMARIES
from tests.project import catalogue
from tests.project.limits import limits_page
from tests.project.operations import checks_page, columns_page, metrics_page, states_page
from tests.support.paths import CHECKOUT
from tests.support.project import commands, settings

NOTE = "*Written from the code; renew with `.venv/bin/python -m tests.project.pages`.*\n"

FAULTS: Final = {
    "input": "these bytes can never pass: correct, send again · gói tin sai, phải sửa rồi gửi lại",
    "outage": "cannot tell now: try again later · tạm thời chưa xử lý được, thử lại sau",
    "axis": "the axis itself is wrong: tell the operator · lỗi của trục, báo đơn vị vận hành",
}


def commands_page() -> str:
    """Return the page with the help of every command."""
    page = "# Commands\n"
    page += (
        "Data go to stdout, everything else to stderr. `--json` prints one object or JSON Lines.\n"
        "What the exit codes mean: [command line](command-line.md). Tiếng Việt:\n"
        "[commands.vi.md](commands.vi.md).\n"
    )
    with activate_language("en"):
        return page + _every_help()


def commands_page_vi() -> str:
    """Return the same page in Vietnamese, from the catalogue."""
    page = "# Các lệnh\n"
    page += (
        "Dữ liệu ra đầu ra chuẩn, mọi thứ khác ra luồng báo lỗi. `--json` in một đối tượng hoặc\n"
        "JSON Lines. Ý nghĩa của mã thoát: [dòng lệnh](command-line.md). Hướng dẫn này hiện bằng\n"
        "`axis --lang vi LỆNH --help`, hoặc khi đặt `AXIS_LANG=vi`.\n"
    )
    with activate_language("vi"):
        return page + _every_help()


def _every_help() -> str:
    page = group = ""
    for words, command in commands():
        if words.split()[0] != group:
            group = words.split()[0]
            page += f"\n## axis {group}\n{translate(SUMMARIES[group])}\n"
        context = click.Context(command, info_name=f"axis {words}", max_content_width=96)
        context.terminal_width = 96
        text = command.get_help(context)
        page += f"\n### axis {words}\n```text\n{text.strip()}\n```\n"
    return page


def errors_page() -> str:
    """Return the page with every error code."""
    page = "# Refusals · Các mã từ chối\n"
    page += "A code never changes its meaning. Who must act:\n\n| fault | means |\n|---|---|\n"
    page += "".join(f"| `{fault}` | {meaning} |\n" for fault, meaning in FAULTS.items())
    package = ""
    for code, entry in errors.load_error_catalogue().items():
        if code.partition(".")[0] != package:
            package = code.partition(".")[0]
            page += f"\n## {package}\n"
        page += (
            f"\n### `{code}`\n"
            f"Fault: `{entry.fault.value}`.\n"
            f"- {_line(entry.en)}  \n  → {_line(entry.hint_en)}\n"
            f"- {_line(entry.vi)}  \n  → {_line(entry.hint_vi)}\n"
        )
    return page


def settings_page() -> str:
    """Return the page with every key of the settings file."""
    page = "# Settings\n"
    page += (
        "One TOML file: the one that `--config` or `AXIS_CONFIG` names, else `axis.toml` in the\n"
        "current folder, else in `home`. The axis never changes what people wrote there. Beside\n"
        "it, `axis serve --private-broker` writes `running.toml` for other commands, which counts\n"
        "where the file says nothing. A variable overrides the file; an unknown key or variable\n"
        "is refused.\n"
        "Relative paths stand under `home`. Secrets are given by path only, except in a URL.\n"
    )
    before = None
    for section, key, value, meaning in settings():
        if section != before:
            before = section
            page += f"\n## {f'[{section}]' if section else 'At the top'}\n"
            page += "| key | default | variable | meaning |\n|---|---|---|---|\n"
        variable = "_".join(["AXIS", *([section] if section else []), key]).upper()
        shown = meaning.replace("``", "`").replace("|", "\\|")
        page += f"| `{key}` | `{value}` | `{variable}` | {shown} |\n"
    return page


def amqp_page() -> str:
    """Return the AMQP API as an AsyncAPI document."""
    text = yaml.safe_dump(build_asyncapi_document(), allow_unicode=True, sort_keys=False, width=96)
    return f"# {NOTE}{text}"


#: Pages that only the site has; ``docs/.site.py`` adds them.
REFERENCE: Final[Mapping[str, Callable[[], str]]] = {
    "checks.md": checks_page,
    "columns.md": columns_page,
    "commands.md": commands_page,
    "commands.vi.md": commands_page_vi,
    "errors.md": errors_page,
    "limits.md": limits_page,
    "metrics.md": metrics_page,
    "settings.md": settings_page,
    "states.md": states_page,
}


def entry_schema_page() -> str:
    """Return the JSON Schema of ledger entries, under the name that its first version has."""
    schema = json.dumps(msgspec.json.schema(LedgerLeaf), indent=2)
    return schema.replace("LedgerLeaf", "Leaf") + "\n"


#: Committed files.
PAGES: Final[Mapping[str, Callable[[], str]]] = {
    "docs/entry.v1.schema.json": entry_schema_page,
    "docs/integrate/amqp.asyncapi.yaml": amqp_page,
}


def _line(text: str) -> str:
    return " ".join(text.split())


if __name__ == "__main__":
    for waiting in catalogue.renew():
        print(f"not translated: {waiting}", file=sys.stderr)
    for name, page in PAGES.items():
        (CHECKOUT / name).write_text(page(), encoding="utf-8")
