"""The reference pages of the site, and the committed files that follow from the code.

``python -m tests.project.pages`` renews the committed ones; a test checks that they are up to date.
"""

from __future__ import annotations

import json
import os
import sys
from collections.abc import Callable, Mapping
from functools import partial
from typing import Final

import click
import yaml

from adapters.amqp.asyncapi import build_asyncapi_document
from axis import errors
from axis.commands.support.language import activate_language, translate
from axis.formats.json_schema import build_schemas
from axis.ledger.entry import LedgerLeaf
from axis.manual import MANUAL_REFERENCE
from axis.services.audit.archive.page import render_verifier_page
from cli import SUMMARIES
from tests.project import catalogue, synchronous_client
from tests.project.limits import limits_page
from tests.project.operations import (
    causes_page_vi,
    checks_page,
    columns_page,
    columns_page_vi,
    metrics_page,
    states_page,
)
from tests.project.state_diagram import draw_state_diagram
from tests.support.paths import CHECKOUT
from tests.support.project import commands, settings

NOTE = "Generated from the code; update with `.venv/bin/python -m tests.project.pages`.\n"

ERROR_PAGE_HEADERS: Final = {
    "en": """\
# Error codes
The meaning of a code never changes. Each code has one of three categories:

- `input`: the request cannot succeed as it is. Correct it and send it again.
- `outage`: the request cannot be processed at the moment. Try again later.
- `axis`: the axis itself has a fault. Notify the operator.
""",
    "vi": """\
# Danh mục mã lỗi
Ý nghĩa của mỗi mã lỗi không thay đổi giữa các phiên bản. Mã lỗi được chia thành ba nhóm:

- `input`: dữ liệu không hợp lệ, cần sửa rồi gửi lại.
- `outage`: Trục tạm thời chưa xử lý được, cần thử lại sau.
- `axis`: Trục gặp sự cố, cần báo cho đơn vị vận hành.
""",
}


def commands_page() -> str:
    """Return the page with the help of every command."""
    page = "# Commands\n"
    page += (
        "[Command line](reference/command-line.md) explains the output formats and exit codes.\n"
    )
    with activate_language("en"):
        return page + _every_help()


def commands_page_vi() -> str:
    """Return the same page in Vietnamese, from the catalogue."""
    page = "# Danh mục lệnh\n"
    page += "Để xem hướng dẫn của một lệnh trên máy, chạy `axis --lang vi LỆNH --help`.\n"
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


def errors_page(lang: errors.Lang) -> str:
    """Return the page with every error code."""
    page = ERROR_PAGE_HEADERS[lang]
    category, next_step = ("Category", "Next step") if lang == "en" else ("Nhóm", "Cách xử lý")
    area = ""
    for code, entry in errors.load_error_catalogue().items():
        if code.partition(".")[0] != area:
            area = code.partition(".")[0]
            page += f"\n## {area}\n"
        text, hint = (entry.en, entry.hint_en) if lang == "en" else (entry.vi, entry.hint_vi)
        page += (
            f"\n### `{code}`\n> {_escape(text)}\n\n"
            f"{category}: `{entry.fault.value}`. {next_step}: {_escape(hint)}.\n"
        )
    up = "" if lang == "en" else "../"
    return MANUAL_REFERENCE.sub(lambda m: f"[{m[1]}]({up}{m[1]}{m[2] or ''})", page)


def settings_page() -> str:
    """Return the page with every key of the settings file."""
    page = (
        "# Settings\n"
        "The axis reads one TOML file. It uses the file named by `--config` or `AXIS_CONFIG`, then "
        "`axis.toml` in the current folder, and then `axis.toml` in `home`. An environment "
        "variable overrides the file. Unknown keys and variables are refused, except the "
        "variables that Kubernetes adds for a Service.\n\n"
        "The axis never changes your settings file. `axis serve --private-broker` writes "
        "`running.toml` next to it, and other commands use that file for keys that you have not "
        "set. Relative paths are resolved against `home`. Secrets are given as file paths, except "
        "for passwords in URLs.\n"
    )
    before = None
    for section, key, value, meaning in settings():
        if section != before:
            before = section
            page += f"\n## {f'[{section}]' if section else 'General'}\n"
            page += "| Key | Default | Variable | Description |\n|---|---|---|---|\n"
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
    "errors.md": partial(errors_page, "en"),
    "limits.md": limits_page,
    "metrics.md": metrics_page,
    "settings.md": settings_page,
    "states.md": states_page,
    "vi/cot-bao-cao.md": columns_page_vi,
    "vi/lenh.md": commands_page_vi,
    "vi/ma-loi.md": partial(errors_page, "vi"),
    "vi/nguyen-nhan.md": causes_page_vi,
}


def entry_schema_page() -> str:
    """Return the JSON Schema of ledger entries, under the name that its first version has."""
    (root,), definitions = build_schemas([LedgerLeaf])
    schema = json.dumps({**root, "$defs": definitions}, indent=2)
    return schema.replace("LedgerLeaf", "Leaf") + "\n"


#: Committed files.
PAGES: Final[Mapping[str, Callable[[], str]]] = {
    synchronous_client.TARGET: synchronous_client.generate_synchronous_client,
    "docs/entry.v1.schema.json": entry_schema_page,
    "docs/verify_audit.html": lambda: render_verifier_page().decode() + "\n",
    "docs/images/delivery-states.svg": draw_state_diagram,
    "docs/integrate/amqp.asyncapi.yaml": amqp_page,
}


def _escape(text: str) -> str:
    return " ".join(text.split()).replace("<", "&lt;")


if __name__ == "__main__":
    compiled = catalogue.FILE.with_suffix(".mo")
    imported = compiled.read_bytes()
    missing = catalogue.renew()
    if compiled.read_bytes() != imported:  # the imported labels have the former translations
        os.execv(sys.executable, sys.orig_argv)
    for waiting in missing:
        print(f"not translated: {waiting}", file=sys.stderr)
    for name, page in PAGES.items():
        (CHECKOUT / name).write_text(page(), encoding="utf-8")
