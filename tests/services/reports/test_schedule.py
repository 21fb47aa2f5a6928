"""Scheduled figures and files are produced exactly once, even after an outage."""

from __future__ import annotations

import hashlib
import json
from datetime import date
from pathlib import Path

import pytest
import sqlalchemy as sa

from axis.delivery.workdays import WorkdayCalendar
from axis.sections import ReportSettings, ScheduledReport
from axis.services.reports.errors import InvalidScheduleError
from axis.services.reports.files import write_report_file
from axis.services.reports.periods import PeriodKind, parse_period
from axis.services.reports.schedule import parse_schedule_entry
from axis.settings import Settings
from axis.store.alarms import select_alarms
from axis.store.engine import transaction
from axis.store.reports import select_closed_report
from axis.store.tables.reports import REPORT_FILE
from tests.services.reports.scheduling import Working
from tests.support.report_rows import at, delivery, keep, package

DAYS = WorkdayCalendar()


def said(name: str = "tuan", report: str = "weekly", **facts: object) -> ScheduledReport:
    return ScheduledReport(name=name, report=report, **facts)  # type: ignore[arg-type]


def settings(home: Path, *schedule: ScheduledReport) -> Settings:
    return Settings(home=str(home), reports=ReportSettings(schedule=schedule))


def test_figures_are_closed_and_files_written_once_and_made_up_for_after_an_outage(
    engine: sa.Engine, tmp_path: Path
) -> None:
    configured = settings(
        tmp_path,
        said(formats=("json", "csv")),
        said("ngay", "daily", formats=("json",), folder="reports/daily", at="18:00"),
    )
    work = Working(engine, configured)
    folder = tmp_path / "reports"
    assert work.until_nothing_is_due("05 08:00") <= 2  # no document: nothing to close
    files = set(folder.rglob("*"))
    paper = package("a", at("03 09:00"))
    keep(engine, paper, delivery(paper, "b"))
    # Week 45 ends on Sunday the 8th and closes on Monday at noon, not before.
    work.until_nothing_is_due("09 12:00:30")
    assert not (folder / "tuan-2026-W45.csv").exists()
    work.until_nothing_is_due("09 12:02")
    written = folder / "tuan-2026-W45.json"
    (line,) = [json.loads(row) for row in written.read_bytes().splitlines() if b'"b"' in row]
    assert (line["came"], line["not_taken"], line["closed"]) == (1, 1, True)
    assert (folder / "tuan-2026-W45.csv").exists()
    with transaction(engine) as connection:
        assert select_closed_report(connection, "2026-W45") is not None
        assert select_closed_report(connection, "2026-10") is None
    # Once: who takes a file away does not get it again.
    written.unlink()
    assert work.until_nothing_is_due("09 12:03") == 0
    assert not written.exists()
    # Nobody worked for two weeks: each of them is made up for, with what it was at its close.
    fresh = Working(engine, configured)
    fresh.until_nothing_is_due("24 09:00")
    for name in ("tuan-2026-W46.csv", "tuan-2026-W47.csv"):
        assert (folder / name).exists(), name
    days = {path.name for path in (folder / "daily").iterdir()}
    assert {f"ngay-2026-11-{day:02}.json" for day in range(9, 24)} <= days
    assert "ngay-2026-11-24.json" not in days
    assert not [path for path in folder.rglob(".*") if path not in files]  # no half of a file
    with transaction(engine) as connection:
        kept = {
            f"{file.name} {file.period} {file.form}": file
            for file in connection.execute(sa.select(REPORT_FILE))
        }
    weekly = kept["tuan 2026-W46 csv"]
    assert hashlib.sha256(Path(weekly.path).read_bytes()).digest() == weekly.digest
    assert weekly.written_at == at("24 09:00")


def test_a_crash_between_file_and_record_writes_the_same_bytes_again(
    sqlite_engine: sa.Engine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    keep(sqlite_engine, package("a", at("03 09:00")))
    configured = settings(tmp_path, said(formats=("html",)))
    file = tmp_path / "reports" / "tuan-2026-W45.html"

    def crash(path: Path, content: bytes) -> None:
        write_report_file(path, content)
        raise KeyboardInterrupt

    with monkeypatch.context() as broken:
        broken.setattr("axis.workers.scheduler.reports.write_report_file", crash)
        with pytest.raises(KeyboardInterrupt):
            Working(sqlite_engine, configured).until_nothing_is_due("10 08:00")
    before = file.read_bytes()
    Working(sqlite_engine, configured).until_nothing_is_due("11 08:00")
    assert file.read_bytes() == before


def test_what_cannot_be_written_raises_an_alarm_and_delays_nothing_else(
    sqlite_engine: sa.Engine, tmp_path: Path
) -> None:
    keep(sqlite_engine, package("a", at("03 09:00")))
    (tmp_path / "full").write_text("a file where a folder should be")
    configured = settings(
        tmp_path,
        said("no-folder", formats=("csv",), folder="full"),
        said("no-office", formats=("csv",), office="H99.99"),
        said("Wrong Name"),
        said("good", formats=("csv",)),
    )
    work = Working(sqlite_engine, configured)
    for _ in range(3):
        work.clerk.run_round()

    def wrong() -> set[tuple[str, str]]:
        with transaction(sqlite_engine) as connection:
            return {(alarm.code, alarm.subject) for alarm in select_alarms(connection)}

    assert wrong() == {
        ("report.file-unwritable", "no-folder"),
        ("report.office-unknown", "no-office"),
        ("report.schedule-wrong", "Wrong Name"),
    }
    assert (tmp_path / "reports" / "good-2026-W45.csv").exists()
    (tmp_path / "full").unlink()
    work.clerk.run_round()
    assert (tmp_path / "full" / "no-folder-2026-W45.csv").exists()
    assert ("report.file-unwritable", "no-folder") not in wrong()


@pytest.mark.parametrize(
    "facts",
    [
        {"name": "../x"},
        {"name": ""},
        {"report": "yearly"},
        {"formats": ("doc",)},
        {"formats": ()},
        {"by": "ward"},
        {"by": "type"},  # of days only
        {"level": "ward"},
        {"at": "25:00"},
        {"lang": "fr"},
        {"office": "H1", "province": "H2"},
    ],
)
def test_an_entry_that_cannot_be_followed_is_refused(facts: dict[str, object]) -> None:
    with pytest.raises(InvalidScheduleError) as caught:
        parse_schedule_entry(said(**facts))  # type: ignore[arg-type]
    assert caught.value.code == "report.schedule-wrong"


def test_a_file_waits_for_the_time_of_the_day_that_is_wished() -> None:
    week = parse_period(PeriodKind.WEEKLY, "2026-W46")
    day = parse_period(PeriodKind.DAILY, "2026-11-20")
    due = [
        parse_schedule_entry(said(at="13:30")).due_at(week, DAYS),
        parse_schedule_entry(said(at="07:30")).due_at(week, DAYS),
        parse_schedule_entry(said(report="daily")).due_at(day, DAYS),
        parse_schedule_entry(said(report="daily", at="07:00")).due_at(day, DAYS),
    ]
    assert due == [at("16 13:30"), at("17 07:30"), at("20 17:01"), at("21 07:00")]
    assert week.first == date(2026, 11, 9)
