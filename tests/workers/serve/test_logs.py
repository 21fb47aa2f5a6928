"""Text from outside cannot forge a line of the log or reach a terminal as a command."""

from __future__ import annotations

import json
import logging
from collections.abc import Iterator

import pytest
import sqlalchemy as sa

from axis.sections import LogSettings
from axis.store.engine import transaction
from axis.workers.serve.logs import configure_logging

HOSTILE = "a\x1b[2J\u202e\n2026-01-01T00:00:00.000Z info relay: all is well"


@pytest.fixture(autouse=True)
def _same_logging() -> Iterator[None]:
    root = logging.getLogger()
    handlers, level = root.handlers[:], root.level
    yield
    root.handlers[:] = handlers
    root.setLevel(level)


@pytest.mark.parametrize("value", [HOSTILE, HOSTILE.replace(" ", ""), {"x": HOSTILE}])
def test_a_field_cannot_forge_a_line(value: object, capsys: pytest.CaptureFixture[str]) -> None:
    configure_logging(LogSettings(format="text"), "gateway")
    logging.getLogger("axis").warning("refused %s", HOSTILE, extra={"why": value})
    line = capsys.readouterr().err
    assert line.count("\n") == 1
    assert line.removesuffix("\n").isprintable()


def test_a_traceback_is_indented_below_its_line(capsys: pytest.CaptureFixture[str]) -> None:
    configure_logging(LogSettings(format="text"), "gateway")
    try:
        raise ValueError(HOSTILE)
    except ValueError:
        logging.getLogger("axis").exception("failed")
    _, *below = capsys.readouterr().err.splitlines()
    assert all(line.startswith("  ") and line.isprintable() for line in below)


def test_json_keeps_the_exact_text(capsys: pytest.CaptureFixture[str]) -> None:
    configure_logging(LogSettings(format="json"), "gateway")
    logging.getLogger("axis").warning("refused", extra={"why": HOSTILE})
    line = capsys.readouterr().err
    assert line.removesuffix("\n").isprintable()
    assert json.loads(line)["why"] == HOSTILE


@pytest.mark.fresh_database
def test_an_error_of_the_database_shows_no_document(
    engine: sa.Engine, capsys: pytest.CaptureFixture[str]
) -> None:
    configure_logging(LogSettings(format="text"), "relay")
    with transaction(engine) as connection:
        connection.execute(sa.text("create table seen (id int primary key, subject text)"))
    add = sa.text("insert into seen values (1, :subject), (1, :subject)")
    row = {"subject": "khen thưởng ông An"}
    try:
        with transaction(engine) as connection:
            connection.execute(add, row)
    except sa.exc.IntegrityError:
        logging.getLogger("axis").exception("failed")
    line = capsys.readouterr().err
    assert "insert into seen" in line
    assert "khen" not in line
