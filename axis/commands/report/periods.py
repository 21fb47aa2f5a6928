"""``axis report``: print or export daily, weekly and monthly statistics."""

from __future__ import annotations

import sys
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from axis.commands.support.output import say, show_line, show_object, show_table
from axis.commands.support.renamed_options import Renamed
from axis.commands.support.selection import LEVEL
from axis.commands.support.session import Session

if TYPE_CHECKING:
    from axis.services.reports.figures import Report
    from axis.services.reports.locations import Place
    from axis.services.reports.periods import Kind, Period
    from axis.services.reports.scope import Scope
    from axis.services.reports.sheets import Sheet

_FORMS = ("table", "json", "csv", "html", "pdf", "xlsx")
#: Columns that fit on a terminal; the other formats have all columns.
_SHORT = [
    *("documents", "sent_late", "weak", "unsigned", "came", "in_time", "late", "not_taken"),
    *("asked", "answered_in_time", "answered_late", "unanswered", "normal_p50", "normal_p90"),
]
#: Columns to omit on a narrow terminal, in the order in which they are dropped.
_SPARE = [
    *("remark", "level", "province", "ended", "refused", "owners", "sent", "due", "unsigned"),
    *("weak", "normal_p90", "asked", "answered_in_time", "normal_p50", "why", "answered_late"),
    *("unanswered", "sent_late", "type"),
]


def _options(default_by: str | None) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Return a decorator that adds the options shared by all report commands."""

    def wrap(command: Callable[..., Any]) -> Callable[..., Any]:
        for option in reversed(
            (
                click.option("--office", metavar="CODE", default="", help="Only this office."),
                click.option(
                    "--province", metavar="CODE", default="", help="A province and all below it."
                ),
                click.option(
                    "--level",
                    type=LEVEL,
                    help="Only offices of this level.",
                ),
                click.option(
                    "--by",
                    type=click.Choice(
                        ["office", "level", "province", *(["type"] if default_by else [])]
                    ),
                    default=default_by,
                    show_default=default_by or "province; office where some are chosen",
                    help="What is counted together.",
                ),
                click.option(
                    "--format",
                    "form",
                    type=click.Choice(_FORMS),
                    default="table",
                    show_default=True,
                    help="What is written.",
                ),
                click.option("--json", "as_json", is_flag=True, help="The same as --format json."),
                click.option(
                    "--output",
                    "-o",
                    cls=Renamed,
                    formerly=["-O"],
                    type=click.Path(dir_okay=False, path_type=Path),
                    help="File to write; it is replaced at once. PDF and XLSX need one.",
                ),
            )
        ):
            command = option(command)
        return command

    return wrap


@click.command
@click.option(
    "--at",
    "day",
    cls=Renamed,
    formerly=["--day"],
    metavar="DAY",
    help="Such as 2026-11-20; default: today.",
)
@_options("office")
@click.pass_obj
def daily(session: Session, /, day: str | None, **chosen: Any) -> None:
    """Show by message type what arose until 17:00, what is done in time, what is left, why, whose.

    A day begins at 17:00 of the day before. What its figures were at 17:00 is kept by the clock and
    does not change.

    \b
    Examples:
      axis report daily
      axis report daily --by type
      axis report daily --by province --at 2026-11-20 --json
    """
    from datetime import UTC, datetime

    from axis.delivery.workdays import VIETNAM
    from axis.services.reports.days import take_day
    from axis.services.reports.periods import Kind, parse_period, period_of
    from axis.services.reports.scope import By
    from axis.services.reports.sheets import day_sheet_of

    now = datetime.now(UTC)
    today = period_of(Kind.DAILY, now.astimezone(VIETNAM).date())
    period = parse_period(Kind.DAILY, day) if day else today
    report = take_day(session.engine, period, now=now)
    scope = _scope(session, period, chosen)
    sheet = day_sheet_of(report, period, scope=scope, by=By(chosen["by"]), lang=session.lang)
    _show(sheet, [column.key for column in sheet.columns], chosen)


@click.command
@click.option("--at", metavar="WEEK", help="Such as 2026-W46; default: the last that is closed.")
@_options(None)
@click.pass_obj
def weekly(session: Session, /, at: str | None, **chosen: Any) -> None:
    """Count a week: sent, received, in time and late, signatures, answers to DueDate, times.

    A week goes from Monday to Sunday, and is closed at noon of the next working day.

    \b
    Examples:
      axis report weekly
      axis report weekly --at 2026-W46 --province 000.00.00.H41 --format pdf -O nghe-an.pdf
    """
    from axis.services.reports.periods import Kind

    _report(session, Kind.WEEKLY, at, chosen)


@click.command
@click.option("--at", metavar="MONTH", help="Such as 2026-10; default: the last that is closed.")
@_options(None)
@click.pass_obj
def monthly(session: Session, /, at: str | None, **chosen: Any) -> None:
    """Count a month: sent, received, in time and late, signatures, answers to DueDate, times.

    A month is closed at noon of the first working day after it.

    \b
    Examples:
      axis report monthly --by level
      axis report monthly --at 2026-10 --format xlsx -O 2026-10.xlsx
    """
    from axis.services.reports.periods import Kind

    _report(session, Kind.MONTHLY, at, chosen)


@click.command
@click.argument("period")
@click.option("--why", required=True, help="What was wrong; it stands in the report.")
@click.option("--yes", is_flag=True, help="Do it; without this, only show what would change.")
@click.pass_obj
def correct(session: Session, period: str, why: str, yes: bool) -> None:
    """Count a closed week or month again, with the directory and the working days of now.

    The figures before stay; reports from then on show the new ones, with the reason.

    \b
    Examples:
      axis report correct 2026-W46 --why "office 28.22.H17 stood in the wrong province"
      axis report correct 2026-10 --why "a day off was declared" --yes
    """
    from datetime import UTC, datetime

    from axis.delivery.workdays import Workdays
    from axis.services.accounts.os_account import account
    from axis.services.reports.closing import correct as correct_now
    from axis.services.reports.closing import recount
    from axis.services.reports.periods import Kind, parse_period

    kind = Kind.WEEKLY if "W" in period else Kind.MONTHLY
    options, now, express = parse_period(kind, period), datetime.now(UTC), _express(session)
    days = Workdays.of(session.settings.workdays)
    if not yes:
        before, after = recount(session.engine, options, now=now, express=express, days=days)
        for name, (was, becomes) in _changes(before, after).items():
            show_line(f"{name}: {was} → {becomes}")
        say("nothing was changed; add --yes to correct the figures")
        return
    report = correct_now(
        session.engine, options, now=now, express=express, who=account(), why=why, days=days
    )
    show_line(f"{report.period} {report.revision}")


def _report(session: Session, kind: Kind, at: str | None, options: dict[str, Any]) -> None:
    from datetime import UTC, datetime

    from axis.delivery.workdays import Workdays
    from axis.services.reports.closing import take
    from axis.services.reports.periods import last_closed, parse_period
    from axis.services.reports.scope import By
    from axis.services.reports.sheets import sheet_of

    now = datetime.now(UTC)
    days = Workdays.of(session.settings.workdays)
    period = parse_period(kind, at) if at else last_closed(kind, now, days)
    report = take(session.engine, period, now=now, express=_express(session), days=days)
    scope = _scope(session, period, options)
    is_narrowed = scope.office_id or scope.province_id or scope.level
    by = By(options["by"] or ("office" if is_narrowed else "province"))
    _show(sheet_of(report, period, scope=scope, by=by, lang=session.lang), _SHORT, options)


def _scope(session: Session, period: Period, options: dict[str, Any]) -> Scope:
    from datetime import UTC, datetime, timedelta

    from axis.services.reports.scope import find_scope

    named = [name for name in ("office", "province", "level") if options[name]]
    if len(named) > 1:
        raise click.UsageError("--office, --province and --level exclude each other")
    at = min(period.end, datetime.now(UTC)) - timedelta(microseconds=1)
    return find_scope(session.engine, at=at, **{name: options[name] for name in named})


def _show(sheet: Sheet, short: list[str], options: dict[str, Any]) -> None:
    from axis.services.reports.files import put_file
    from axis.services.reports.rendering import Form, objects_of, write
    from axis.services.reports.sheets import shown

    form = "json" if options["as_json"] else options["form"]
    output: Path | None = options["output"]
    if output is not None:
        if form == "table":
            form = output.suffix.lstrip(".").lower()
            if form not in _FORMS[1:]:
                raise click.UsageError("say what to write: --format csv, html, json, pdf or xlsx")
        put_file(output, write(sheet, Form(form)))
        show_line(str(output))
        return
    if form in ("pdf", "xlsx"):
        raise click.UsageError(f"--format {form} needs a file: -O FILE")
    if form == "json":
        for row in objects_of(sheet):
            show_object(row)
    elif form == "table":
        for line in (sheet.title, *sheet.under, *sheet.notes):
            say(line)
        columns = [column for column in sheet.columns if column.key in short]
        keys = [column.key for column in (*sheet.labels, *columns)]
        show_table(
            [column.title(sheet.lang) for column in (*sheet.labels, *columns)],
            [
                [row.labels.get(column.key, "") for column in sheet.labels]
                + [shown(column, row.values[column.key], sheet.lang) for column in columns]
                for row in (*sheet.rows, sheet.total)
            ],
            spare=[keys.index(key) for key in _SPARE if key in keys[1:]],
        )
    else:
        sys.stdout.buffer.write(write(sheet, Form(form)))


def _changes(before: Report, after: Report) -> dict[str, tuple[object, object]]:
    """Return the office locations and totals that differ between two report versions.

    Each value is a (before, after) pair.
    """
    from axis.services.reports.tally import COUNTS, Tally

    changes: dict[str, tuple[object, object]] = {}
    old = {line.place.office_id: line for line in before.lines}
    for line in after.lines:
        was = old.get(line.place.office_id)
        if was is not None and was.place != line.place:
            name = f"{line.place.code} {line.place.name}"
            changes[name] = (_stands(was.place), _stands(line.place))
    sums = [Tally.sum(line.tally for line in report.lines) for report in (before, after)]
    for count in COUNTS:
        values = (getattr(sums[0], count), getattr(sums[1], count))
        if values[0] != values[1]:
            changes[count] = values
    return changes


def _stands(place: Place) -> str:
    return " ".join(part for part in (place.level, place.province, place.name) if part)


def _express(session: Session) -> Any:
    from datetime import timedelta

    return timedelta(minutes=session.settings.clock.late_express_minutes)
