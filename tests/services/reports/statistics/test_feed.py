"""The statistics feed: figures by level equal the sums of their offices."""

from __future__ import annotations

import csv
import json
from collections import Counter
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import openpyxl
import pytest
import sqlalchemy as sa
from click.testing import CliRunner

from axis.errors import AxisError, FaultCategory, Refusal
from axis.services.reports.statistics import files
from axis.services.reports.statistics.feed import (
    FEED_COLUMNS,
    Row,
    StatisticsGrouping,
    load_hourly_statistics,
    stream_hourly_statistics,
)
from axis.store.deliveries import insert_deliveries
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.packages import insert_packages
from axis.store.tables.directory import DIRECTORY_VERSION, OFFICE, OFFICE_CODE, OFFICE_STANDING
from cli import axis
from tests.support.memory import measure_peak_bytes
from tests.support.report_rows import at, delivery, keep, package

NUMBERS = ("sent", "refused", "came", "express", "confirmed", "ended", "waiting")
RAISED = at("20 10:00")  # the commune is a province from then on


def offices(engine: sa.Engine) -> None:
    standings = [
        {"office_id": "g22", "level": "central", "valid_from": None, "valid_to": None},
        {"office_id": "h41", "level": "commune", "valid_from": None, "valid_to": RAISED},
        {"office_id": "h41", "level": "provincial", "valid_from": RAISED, "valid_to": None},
    ]
    believed = {"since_version": 1, "until_version": None}
    with transaction(engine) as connection:
        connection.execute(sa.update(DIRECTORY_VERSION).values(version=1))
        for office_id in ("g22", "h41"):
            known = {"office_id": office_id} | believed
            always = {"valid_from": None, "valid_to": None}
            code = {"code": office_id.upper(), "scheme": "qd20"} | always
            connection.execute(sa.insert(OFFICE).values(kind="committee", **known))
            connection.execute(sa.insert(OFFICE_CODE).values(**known, **code))
        for standing in standings:
            connection.execute(
                sa.insert(OFFICE_STANDING).values(state="active", **standing, **believed)
            )


def summed(rows: list[Row]) -> dict[tuple[str, str, str], Counter[str]]:
    sums: dict[tuple[str, str, str], Counter[str]] = {}
    for row in rows:
        mine = sums.setdefault((row.hour, row.level, row.type), Counter())
        mine.update({name: getattr(row, name) for name in NUMBERS})
    return sums


def test_levels_are_the_sums_of_offices_as_they_stood_in_each_hour(engine: sa.Engine) -> None:
    offices(engine)
    for hour in ("20 08:30", "20 09:10", "20 10:20", "20 11:50"):
        document, dossier = package("h41", at(hour)), package("g22", at(hour), kind="dossier")
        keep(engine, document, dossier)
        keep(engine, delivery(document, "g22", confirmed_at=at(hour)), delivery(dossier, "h41"))
        keep(engine, delivery(dossier, "unknown", 1))
    refusal = Refusal(code="signature.missing", fault=FaultCategory.INPUT, facts={})
    said = replace(package("h41", at("20 09:30")), accepted=False, refusal=refusal)
    keep(engine, replace(said, sender="H41", sender_office=None))
    with transaction(engine) as connection:
        directory = load_directory(connection)
    since, until = at("20 08:00"), at("20 13:00")
    by_office = load_hourly_statistics(
        engine, directory, since=since, until=until, by=StatisticsGrouping.OFFICE
    )
    by_level = load_hourly_statistics(
        engine, directory, since=since, until=until, by=StatisticsGrouping.LEVEL
    )
    with pytest.raises(AxisError, match=r"^statistics\.period:") as caught:
        load_hourly_statistics(
            engine, directory, since=since, until=at("23 08:00"), by=StatisticsGrouping.OFFICE
        )
    assert summed(by_level) == summed(by_office)
    assert {row.office for row in by_level} == {""}
    sent = {(row.hour[11:13], row.level): row.sent for row in by_level if row.type == "document"}
    assert sent[("01", "commune")] == 1
    assert sent[("03", "provincial")] == 1
    assert sum(row.refused for row in by_level) == 1
    assert caught.value.code == "statistics.period"


def fill_hours(engine: sa.Engine, hours: int, receivers: int) -> None:
    """Send a circular in each hour from the start of November."""
    sent = [package("g22", at("01 00:30") + timedelta(hours=hour)) for hour in range(hours)]
    with transaction(engine) as connection:
        insert_packages(connection, sent)
        insert_deliveries(
            connection, [delivery(of, f"o{n}", n) for of in sent for n in range(receivers)]
        )


def test_memory_does_not_grow_with_the_period(sqlite_engine: sa.Engine) -> None:
    fill_hours(sqlite_engine, 48, 150)

    def read(hours: int) -> None:
        since = at("01 00:00")
        until = since + timedelta(hours=hours)
        rows = stream_hourly_statistics(
            sqlite_engine, None, since=since, until=until, by=StatisticsGrouping.OFFICE
        )
        assert sum(row.came for row in rows) == hours * 150

    assert measure_peak_bytes(lambda: read(48)) < 2 * measure_peak_bytes(lambda: read(6))


@pytest.mark.slow
def test_the_command_writes_a_month_for_every_office(
    sqlite_engine: sa.Engine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    offices(sqlite_engine)
    fill_hours(sqlite_engine, 10, 2)
    monkeypatch.setenv("AXIS_HOME", str(tmp_path))
    monkeypatch.setenv("AXIS_DATABASE_URL", str(sqlite_engine.url))
    monkeypatch.setattr(files, "MAX_SHEET_ROWS", 15)
    month = ["report", "hours", "--from", "2026-11-01", "--until", "2026-11-30"]
    assert CliRunner().invoke(axis, month).exception.code == "statistics.period"
    printed = CliRunner().invoke(axis, [*month, "--json"]).stdout.splitlines()
    assert len(printed) == 30
    for name in ("month.jsonl", "month.csv", "month.xlsx"):
        assert CliRunner().invoke(axis, [*month, "-o", str(tmp_path / name)]).exit_code == 0
    assert (tmp_path / "month.jsonl").read_text(encoding="utf-8").splitlines() == printed
    with (tmp_path / "month.csv").open(encoding="utf-8-sig", newline="") as file:
        assert list(csv.DictReader(file)) == [
            {name: str(value) for name, value in json.loads(line).items()} for line in printed
        ]
    sheets = [
        [row for row in sheet.iter_rows(values_only=True) if isinstance(row[-1], int)]
        for sheet in openpyxl.load_workbook(tmp_path / "month.xlsx")
    ]
    assert list(map(len, sheets)) == [15, 15]
    assert sheets[0][0][0] == at("01 00:00").replace(tzinfo=None)
    assert sum(row[FEED_COLUMNS.index("came")] for rows in sheets for row in rows) == 20
    missing = CliRunner().invoke(axis, [*month, "-o", str(tmp_path / "missing" / "month.csv")])
    assert missing.exception.code == "report.file-unwritable"
