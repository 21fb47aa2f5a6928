"""All commands share output formats, paging, confirmation prompts and shell completion."""

from __future__ import annotations

import csv
import io
import json
import os
import pty
import re
import shutil
import subprocess
import sys
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import click
import pytest
from click.testing import CliRunner

from axis.commands.support.confirmation import with_confirmation
from axis.commands.support.output import add_output_format_options, print_rows, use_pager
from cli import axis
from tests.support.edxml import document_bytes
from tests.support.paths import CHECKOUT

ROWS: list[dict[str, Any]] = [
    {
        "sign": '7816 "khẩn"',
        "digest": b"\x01" * 32,
        "at": datetime(2026, 3, 2, tzinfo=UTC),
    },
    {"sign": "12, 13", "digest": None, "at": None},
]


@click.command
@click.argument("count", type=int, default=len(ROWS))
@add_output_format_options
def listing(count: int, as_json: bool) -> None:
    print_rows(ROWS[:count], as_json=as_json, columns=("sign", "digest"))


def test_rows_as_csv_have_all_columns_with_values_as_in_json():
    printed = CliRunner().invoke(listing, ["--csv"]).stdout
    rows = list(csv.DictReader(io.StringIO(printed)))
    assert rows[0] == {
        "sign": '7816 "khẩn"',
        "digest": "01" * 32,
        "at": "2026-03-02T00:00:00Z",
    }
    assert rows[1] == {"sign": "12, 13", "digest": "", "at": ""}
    as_json = [
        json.loads(line) for line in CliRunner().invoke(listing, ["--json"]).stdout.splitlines()
    ]
    assert [row["sign"] for row in as_json] == [row["sign"] for row in rows]


def test_an_empty_list_is_a_header_in_csv_and_nothing_in_json():
    assert CliRunner().invoke(listing, ["0", "--csv"]).stdout == "sign,digest\n"
    assert CliRunner().invoke(listing, ["0", "--json"]).stdout == ""


def test_a_filter_without_matches_is_named_in_a_message():
    @click.command
    @click.option("--system")
    @click.option("--limit", type=int)
    @add_output_format_options
    def filtered(system: str | None, limit: int | None, as_json: bool) -> None:
        print_rows([], as_json=as_json, columns=("sign",))

    runner = CliRunner()
    narrow = runner.invoke(filtered, ["--system", "vpcp", "--limit", "3"])
    assert narrow.stdout == ""
    assert narrow.stderr.startswith("no results match the filters (--system);")
    assert runner.invoke(filtered, []).stderr == "no results\n"
    assert runner.invoke(filtered, ["--json", "--system", "vpcp"]).output == ""


def test_the_default_format_is_a_table():
    runner = CliRunner()
    assert runner.invoke(listing, []).stdout == runner.invoke(listing, ["--table"]).stdout


@pytest.mark.parametrize("both", [["--json", "--csv"], ["--csv", "--table"], ["--table", "--json"]])
def test_two_formats_at_once_are_a_usage_error(both: list[str]):
    done = CliRunner().invoke(listing, both)
    assert done.exit_code == 2
    assert done.stdout == ""


def test_an_irrevocable_command_is_refused_without_a_terminal():
    done: list[str] = []

    @click.command
    @click.argument("account")
    def remove(account: str) -> None:
        done.append(account)

    command = with_confirmation(remove, "admin remove")
    refused = CliRunner().invoke(command, ["lan"], input="y\n")
    assert refused.exit_code == 2
    assert "lan will lose all access" in refused.output
    assert done == []
    assert CliRunner().invoke(command, ["lan", "--yes"]).exit_code == 0
    assert done == ["lan"]
    assert with_confirmation(remove, "admin list") is remove


ASKS = """
import click
from axis.commands.support.confirmation import with_confirmation
@click.command
@click.argument("account")
def remove(account): click.echo("removed " + account)
with_confirmation(remove, "admin remove")()
"""


@pytest.mark.parametrize(
    ("answer", "code", "says"), [("y\n", 0, "removed lan"), ("\n", 1, "Abort")]
)
def test_an_irrevocable_command_asks_for_confirmation_on_a_terminal(
    answer: str, code: int, says: str
):
    printed, exit_code = _on_a_terminal([sys.executable, "-c", ASKS, "lan"], answer=answer)
    assert "lan will lose all access" in printed
    assert "[y/N]" in printed
    assert says in printed
    assert exit_code == code


PAGES = """
import click
from axis.commands.support.output import use_pager, pager_option
@click.command
@click.argument("lines", type=int)
@pager_option
def tell(lines):
    with use_pager() as out:
        for n in range(lines): click.echo(f"line {n}", file=out)
tell()
"""


@pytest.mark.parametrize("encoding", ["ascii", "cp1252"])
def test_a_table_for_a_file_has_vietnamese_letters_in_every_code_page(
    tmp_path: Path, encoding: str
):
    package = tmp_path / "a.edxml"
    package.write_bytes(document_bytes())
    shown = subprocess.run(
        [sys.executable, "-m", "cli", "--lang", "vi", "envelope", "show", str(package)],
        env={**os.environ, "PYTHONIOENCODING": encoding},
        cwd=CHECKOUT,
        capture_output=True,
        check=True,
    )
    assert "nơi gửi" in shown.stdout.decode()


def test_long_output_is_paged_on_a_terminal_only(tmp_path: Path):
    pager = tmp_path / "pager"
    pager.write_text('#!/bin/sh\necho "PAGED"\ncat\n', encoding="utf-8")
    pager.chmod(0o755)
    call = [sys.executable, "-c", PAGES]
    with_pager = os.environ | {"PAGER": str(pager), "LINES": "24", "COLUMNS": "80"}
    assert "PAGED" in _on_a_terminal([*call, "200"], env=with_pager)[0]
    assert "PAGED" not in _on_a_terminal([*call, "5"], env=with_pager)[0]
    assert "PAGED" not in _on_a_terminal([*call, "200", "--no-pager"], env=with_pager)[0]
    piped = subprocess.run(
        [*call, "200"], env=with_pager, cwd=CHECKOUT, capture_output=True, text=True, check=True
    )
    assert piped.stdout.splitlines() == [f"line {n}" for n in range(200)]


@pytest.mark.parametrize("shell", ["bash", "zsh", "fish"])
def test_each_shell_gets_a_completion_script(shell: str):
    done = CliRunner().invoke(axis, ["completion", shell])
    assert done.exit_code == 0
    assert f"_AXIS_COMPLETE={shell}_complete" in done.stdout
    if shutil.which(shell):
        checked = subprocess.run(
            [shell, "-n"], input=done.stdout, text=True, capture_output=True, check=False
        )
        assert (checked.returncode, checked.stderr) == (0, "")


@pytest.mark.parametrize(
    ("words", "completed"),
    [
        ("axis rec", {"receipt", "reconcile"}),
        ("axis office mer", {"merge"}),
        ("axis send --ti", {"--timeout"}),
    ],
)
def test_commands_and_options_are_completed(words: str, completed: set[str]):
    parts = words.split()
    done = CliRunner().invoke(
        axis,
        [],
        prog_name="axis",
        env={
            "_AXIS_COMPLETE": "bash_complete",
            "COMP_WORDS": words,
            "COMP_CWORD": str(len(parts) - 1),
        },
    )
    offered = {line.partition(",")[2] for line in done.stdout.splitlines()}
    assert completed <= offered


def _on_a_terminal(
    call: list[str], *, answer: str = "", env: dict[str, str] | None = None
) -> tuple[str, int]:
    """Run a program on a pseudo-terminal; return its output and exit code."""
    ours, its = pty.openpty()
    process = subprocess.Popen(
        call, stdin=its, stdout=its, stderr=its, env=env, cwd=CHECKOUT, close_fds=True
    )
    os.close(its)
    if answer:
        os.write(ours, answer.encode())
    shown = b""
    try:
        while piece := os.read(ours, 65536):
            shown += piece
    except OSError:
        pass  # Linux reports a closed pseudo-terminal this way
    os.close(ours)
    return shown.decode().replace("\r\n", "\n"), process.wait(60)


def test_the_progress_bar_follows_work_that_starts_again_and_is_only_shown_on_a_terminal():
    program = (
        "from axis.commands.support.ledger_files import show_progress_bar\n"
        "with show_progress_bar('verify') as progress:\n"
        "    for step in (0, 0), (1, 4), (4, 4), (1, 2), (2, 2): progress(*step)"
    )
    call = [sys.executable, "-c", program]
    shown, _ = _on_a_terminal(call)
    assert re.findall(r"(\d+)%", shown)[-4:] == ["25", "100", "50", "100"]
    piped = subprocess.run(call, cwd=CHECKOUT, capture_output=True, check=True)
    assert piped.stdout + piped.stderr == b""


def test_outside_a_command_output_is_not_paged(capsys: pytest.CaptureFixture[str]):
    with use_pager() as out:
        out.write("text\n")
    assert capsys.readouterr().out == "text\n"
