"""Every command has help with working examples."""

from __future__ import annotations

import re
import subprocess
import sys

import click
import pytest
from click.testing import CliRunner

from cli import COMMANDS, SUMMARIES, axis
from tests.support.paths import CHECKOUT
from tests.support.project import commands, examples, refuse_wrong_call

ALL = dict(commands())


def test_a_command_has_a_line_of_help_and_two_examples():
    for words, command in ALL.items():
        first_line = (command.help or "").strip().splitlines()[0]
        assert re.fullmatch(r"[A-ZÀ-Ỹ].*[.:]", first_line), (words, first_line)
        assert len(examples(command)) >= 2, words
        assert any(f"axis {words}" in line for line in examples(command)), words


def test_the_examples_name_commands_and_options_that_exist():
    for command in ALL.values():
        for line in examples(command):
            refuse_wrong_call(line)


def test_an_option_says_what_it_does():
    for words, command in ALL.items():
        for parameter in command.params:
            if isinstance(parameter, click.Option):
                assert parameter.help, (words, parameter.name)


def test_every_command_has_a_summary():
    assert set(COMMANDS) == set(SUMMARIES)
    assert [line for line in SUMMARIES.values() if not re.fullmatch(r"[A-Z].*\.", line)] == []


def test_an_unknown_command_is_a_usage_error():
    done = subprocess.run(
        [sys.executable, "-m", "cli", "no-such-word"],
        cwd=CHECKOUT,
        capture_output=True,
        check=False,
    )
    assert done.returncode == 2


HEAVY = {"lxml", "alembic", "aio_pika", "cryptography", "signxml", "xmlschema", "psycopg"}


def _loaded_by(code: str) -> set[str]:
    """Return the modules that a new Python has after running some lines."""
    code += "\nimport sys; print('LOADED', *sys.modules)"
    done = subprocess.run(
        [sys.executable, "-c", code], cwd=CHECKOUT, capture_output=True, text=True, check=True
    )
    return set(done.stdout.rpartition("LOADED ")[2].split())


def test_the_help_of_axis_imports_no_heavy_library():
    loaded = _loaded_by("import cli\ntry: cli.axis.main(['--help'])\nexcept SystemExit: pass")
    assert "click" in loaded
    assert loaded & (HEAVY | {"sqlalchemy", "asyncio", "msgspec"}) == set()


#: Libraries, and parts of the axis that change or send something, which a query never needs.
UNUSED_BY_QUERIES = HEAVY | {
    *("arro3", "fpdf", "httpcore", "httpx", "jinja2", "prometheus_client", "xlsxwriter"),
    *("holidays.countries", "sqlalchemy.dialects.postgresql"),
    *("axis.delivery.admission", "axis.formats.mistakes", "axis.formats.reading"),
    "axis.store.bodies",
}


@pytest.mark.parametrize(
    ("words", "needed"),
    [
        ("status", "axis.operations.checklist"),
        ("status 1/VPCP", "axis.services.status.documents"),
        ("trace 1/VPCP", "axis.services.search.lookup"),
        ("search hop", "axis.services.status.rows"),
        ("stuck --json", "axis.services.deliveries.stuck"),
        ("office show G22", "axis.store.directory"),
    ],
)
def test_a_query_imports_nothing_that_it_does_not_use(sqlite_engine, tmp_path, words, needed):
    """An index with ``postgresql_…`` options must be defined by ``add_index``."""
    settings = {"AXIS_HOME": str(tmp_path), "AXIS_DATABASE_URL": str(sqlite_engine.url)}
    loaded = _loaded_by(f"""
import contextlib, datetime, os, cli
os.environ.update({settings!r})
with contextlib.suppress(cli.AxisError):
    cli.axis.main({words.split()}, standalone_mode=False)
# A trace of an unconfirmed document also needs these modules, its type's rules and the holidays.
from axis.services.deliveries import unconfirmed
from axis.services.status import summary, timeline
from axis.envelope.types.registry import load_built_in_rules
from axis.delivery.workdays import WorkdayCalendar
load_built_in_rules()
WorkdayCalendar().is_working_day(datetime.date(2026, 1, 1))
""")
    assert needed in loaded
    assert loaded & UNUSED_BY_QUERIES == set()


def test_the_list_of_commands_is_in_the_help():
    text = CliRunner().invoke(axis, ["help", "--all"]).output
    assert [word for word in COMMANDS if f"  {word} " not in text] == []
