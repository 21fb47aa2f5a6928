"""``axis report``: the output, and the errors for wrong arguments."""

from __future__ import annotations

import json
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import msgspec
import openpyxl
import pytest
import sqlalchemy as sa
from click.testing import CliRunner, Result
from lxml import html

from axis import VIETNAM_TIMEZONE
from axis.delivery.workdays import WorkdayCalendar
from axis.directory.scope import build_province_scope
from axis.errors import AxisError
from axis.sections import ReportSettings
from axis.services.reports.closing import close_period
from axis.services.reports.creation import create_period_report
from axis.services.reports.periods import (
    PeriodKind,
    get_last_closable_period,
    get_period_containing,
)
from axis.services.reports.rendering import ReportFormat
from axis.services.reports.scope import ReportGrouping
from axis.settings import ConsoleSettings, DatabaseSettings, Settings
from axis.store.directory import load_directory
from axis.store.engine import transaction
from cli import axis
from tests.support.documents import G22, H41
from tests.support.installation import OFFICES
from tests.support.report_rows import delivery, keep, package


@pytest.fixture
def config(sqlite_engine: sa.Engine, tmp_path: Path) -> Path:
    from axis.directory.importing import plan_office_import
    from axis.store.directory_changes import update_directory

    long_ago = datetime(2026, 1, 1, tzinfo=UTC)
    update_directory(
        sqlite_engine,
        lambda known: plan_office_import(known, OFFICES.encode(), long_ago, source="test"),
        kind="import",
        by="test",
        at=long_ago,
    )
    url = sqlite_engine.url.render_as_string(hide_password=False)
    file = tmp_path / "axis.toml"
    file.write_bytes(
        msgspec.toml.encode(Settings(home=str(tmp_path), database=DatabaseSettings(url=url)))
    )
    return file


def call(config: Path, *words: str) -> Result:
    return CliRunner().invoke(axis, ["--lang", "en", "--config", str(config), "report", *words])


def rows(result: Result) -> list[dict[str, object]]:
    assert result.exit_code == 0, result.output
    return [json.loads(line) for line in result.stdout.splitlines()]


def test_a_week_is_told_of_an_office_a_level_a_province_and_all(
    config: Path, sqlite_engine: sa.Engine, tmp_path: Path
) -> None:
    now = datetime.now(UTC)
    week = get_last_closable_period(PeriodKind.WEEKLY, now, WorkdayCalendar())
    with transaction(sqlite_engine) as connection:
        directory = load_directory(connection)
    sender, receiver, below = (
        office.office_id
        for code in (G22, H41, "000.09.09.H41")
        if (office := directory.find(code, now)) is not None
    )
    when = week.begin + timedelta(hours=9)
    paper = package(sender, when)
    keep(
        sqlite_engine,
        paper,
        delivery(paper, receiver, 0, confirmed_at=when + timedelta(minutes=5)),
        delivery(paper, below, 1),
    )
    (nghe_an, central) = sorted(
        rows(call(config, "weekly", "--json")), key=lambda row: -int(str(row["came"]))
    )
    assert (nghe_an["code"], nghe_an["came"], nghe_an["in_time"]) == (H41, 2, 1)
    assert (central["code"], central["documents"], central["sends"]) == ("", 1, 2)
    levels = rows(call(config, "weekly", "--by", "level", "--json"))
    came = {row["level"]: row["came"] for row in levels}
    assert came == {"central": 0, "provincial": 1, "commune": 1}
    assert len(rows(call(config, "weekly", "--province", H41, "--json"))) == 2
    (row,) = rows(call(config, "weekly", "--office", "000.09.09.H41", "--at", week.key, "--json"))
    assert (row["came"], row["not_taken"], row["province"]) == (1, 1, H41)
    (nothing,) = rows(call(config, "weekly", "--office", "28.22.H17", "--json"))
    assert nothing["came"] == 0
    (alone,) = rows(call(config, "weekly", "--level", "central", "--json"))
    assert alone["code"] == G22
    table = call(config, "weekly")
    assert "Nghệ An" in table.stdout
    assert week.key in table.stderr
    assert call(config, "weekly", "--format", "csv").stdout_bytes.startswith(b"\xef\xbb\xbf")
    file = tmp_path / "out" / "week.xlsx"
    assert call(config, "weekly", "-O", str(file)).exit_code == 0
    assert openpyxl.load_workbook(file).sheetnames == ["Report", "Figures", "Columns", "Chart data"]
    month = rows(call(config, "monthly", "--at", "2026-01", "--json"))
    assert month == []
    assert "There were no documents" in call(config, "monthly", "--at", "2026-01").stderr
    assert "backlog" in rows(call(config, "daily", "--json"))[0]


def test_days_off_of_the_settings_count_in_every_report(
    config: Path, sqlite_engine: sa.Engine, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Signed on a Monday in March, sent on Tuesday afternoon: late, unless Tuesday was off."""
    with transaction(sqlite_engine) as connection:
        sender = load_directory(connection).find(G22, datetime.now(UTC))
    assert sender is not None
    when = datetime(2026, 3, 10, 15, tzinfo=VIETNAM_TIMEZONE)
    paper = package(sender.office_id, when, signed=when.date() - timedelta(days=1))
    keep(sqlite_engine, paper, delivery(paper, sender.office_id))

    def late() -> tuple[object, object]:
        (day,) = rows(call(config, "deadlines", "--from", "2026-03-10", "--json"))
        week = rows(call(config, "weekly", "--at", "2026-W11", "--office", G22, "--json"))
        return day["sent_late"], week[0]["sent_late"]

    assert late() == (1, 1)
    monkeypatch.setenv("AXIS_WORKDAYS_OFF", '["2026-03-10"]')
    assert late() == (0, 0)


def test_a_correction_shows_first_then_is_a_revision_with_its_reason(
    config: Path, sqlite_engine: sa.Engine
) -> None:
    now = datetime.now(UTC)
    week = get_last_closable_period(PeriodKind.WEEKLY, now, WorkdayCalendar())
    keep(sqlite_engine, package("a", week.begin + timedelta(hours=9)))
    hour = timedelta(hours=1)
    close_period(sqlite_engine, week, now=now, express=hour, days=WorkdayCalendar())
    keep(sqlite_engine, package("a", week.begin + timedelta(hours=10)))
    shown = call(config, "correct", week.key, "--why", "a day off was forgotten")
    assert "documents: 1 → 2" in shown.stdout
    assert [row["documents"] for row in rows(call(config, "weekly", "--json"))] == [1]
    done = call(config, "correct", week.key, "--why", "a day off was forgotten", "--yes")
    assert done.stdout.split() == [week.key, "2"]
    (row,) = rows(call(config, "weekly", "--json"))
    assert (row["documents"], row["revision"]) == (2, 2)
    assert "a day off was forgotten" in call(config, "weekly").stderr
    with transaction(sqlite_engine) as connection:
        acts = connection.scalars(sa.text("select command from admin_act")).all()
    assert acts == ["report correct"]


@pytest.mark.parametrize(
    ("words", "code"),
    [
        (("weekly", "--at", "2026-W60"), "report.period-unreadable"),
        (("monthly", "--at", "2026-W10"), "report.period-unreadable"),
        (("daily", "--day", "some day"), "report.period-unreadable"),
        (("weekly", "--at", "2999-W01"), "report.period-in-future"),
        (("daily", "--day", "2999-01-01"), "report.period-in-future"),
        (("weekly", "--office", "H99.99"), "report.office-unknown"),
        (("weekly", "--province", "28.22.H17"), "report.not-a-province"),
        (("correct", "2026-W02", "--why", "x"), "report.period-open"),
    ],
)
def test_an_invalid_report_request_is_refused(config, words, code) -> None:
    result = call(config, *words)
    assert isinstance(result.exception, AxisError)
    assert result.exception.code == code


def test_a_file_that_cannot_be_written_is_said(config: Path, tmp_path: Path) -> None:
    (tmp_path / "file").write_text("x")
    result = call(config, "weekly", "-O", str(tmp_path / "file" / "week.pdf"))
    assert isinstance(result.exception, AxisError)
    assert result.exception.code == "report.file-unwritable"
    for words in (("--format", "pdf"), ("-O", "x"), ("--office", G22, "--level", "central")):
        assert call(config, "weekly", *words).exit_code == 2
    day = get_period_containing(PeriodKind.DAILY, datetime.now(VIETNAM_TIMEZONE).date())
    assert call(config, "daily", "--day", day.key).exit_code == 0


@pytest.mark.parametrize("kind", [PeriodKind.DAILY, PeriodKind.WEEKLY])
def test_report_file_starts_with_provinces_and_can_be_limited_to_one(
    config: Path, sqlite_engine: sa.Engine, kind: PeriodKind
) -> None:
    now = datetime(2026, 11, 20, 3, tzinfo=UTC)
    with transaction(sqlite_engine) as connection:
        directory = load_directory(connection)
    sender, receiver, below = (
        directory.require_office(code, now).office_id for code in (G22, H41, "000.09.09.H41")
    )
    paper = package(sender, now - timedelta(hours=1))
    keep(sqlite_engine, paper, delivery(paper, receiver, 0), delivery(paper, below, 1))
    settings = Settings(
        console=ConsoleSettings(operator="Cục Vận hành"), reports=ReportSettings(place="Hà Nội")
    )

    def create(**options: Any) -> str:
        period, form = get_period_containing(kind, now.date()), ReportFormat.HTML
        return create_period_report(
            sqlite_engine, settings, period, form=form, now=now, **options
        ).decode()

    page = create(by=ReportGrouping.OFFICE)
    summary = html.fromstring(page).xpath("(//table)[1]/tbody/tr")
    assert [row[4].text for row in summary] == ["0", "2", "2"]  # incoming deliveries
    assert "Nghệ An" in summary[1][1].text
    assert all(words in page for words in (G22, "CỤC VẬN HÀNH", "Hà Nội, ngày 20 tháng 11"))
    limited = create(province=H41)
    assert (G22 in limited, "000.09.09.H41" in limited) == (False, True)
    assert create(office_ids=build_province_scope(directory, receiver, now).office_ids) == limited
    assert "<table" not in create(office_ids=())
    assert "<table" not in create(province=H41, office_ids=[sender])
