"""``axis report``: print or export daily, weekly and monthly statistics."""

from __future__ import annotations

import sys
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from axis.commands.support.dates import parse_span_option
from axis.commands.support.file_formats import choose_file_format
from axis.commands.support.filters import filter_option, resolve_report_offices
from axis.commands.support.language import translate
from axis.commands.support.letterhead import add_letterhead_options
from axis.commands.support.output import print_json_object, print_line, print_message, print_table
from axis.commands.support.renamed_options import RenamedOption
from axis.commands.support.selection import OFFICE_LEVEL_TYPE
from axis.commands.support.session import CommandSession

if TYPE_CHECKING:
    from datetime import datetime

    from axis.services.offices.locations import OfficeSnapshot
    from axis.services.reports.figures import PeriodReport
    from axis.services.reports.periods import PeriodKind, ReportingPeriod
    from axis.services.reports.sheets import ReportSheet

_OUTPUT_FORMATS = ("table", "json", "csv", "html", "pdf", "xlsx")
#: Columns that fit on a terminal; the other formats have all columns.
_TERMINAL_COLUMNS = [
    *("documents", "sent_late", "weak", "unsigned", "came", "in_time", "late", "not_taken"),
    *("asked", "answered_in_time", "answered_late", "unanswered", "normal_p50", "normal_p90"),
    "receipt_share",
]
#: Columns to omit on a narrow terminal, in the order in which they are dropped.
_OPTIONAL_COLUMNS = [
    *("remark", "level", "province", "ended", "refused", "owners", "sent", "due", "unsigned"),
    *("weak", "normal_p90", "asked", "answered_in_time", "normal_p50", "why", "answered_late"),
    *("receipt_share", "unanswered", "sent_late", "left", "delivered", "type"),
]


def _add_report_options(
    default_by: str | None,
) -> Callable[[Callable[..., Any]], Callable[..., Any]]:
    """Return a decorator that adds the options shared by all report commands."""

    def wrap(command: Callable[..., Any]) -> Callable[..., Any]:
        command = add_letterhead_options(command)
        for option in reversed(
            (
                filter_option("--office", metavar="OFFICE", help="Include only this office."),
                filter_option(
                    "--province",
                    metavar="OFFICE",
                    help="Include only this province and its subordinate offices.",
                ),
                click.option(
                    "--level",
                    type=OFFICE_LEVEL_TYPE,
                    help="Include only offices at this level.",
                ),
                click.option(
                    "--by",
                    type=click.Choice(
                        ["office", "level", "province", *(["type"] if default_by else [])]
                    ),
                    default=default_by,
                    show_default=default_by or "province, or office if a filter is given",
                    help="Group the rows of the report by this field.",
                ),
                click.option(
                    "--format",
                    "form",
                    type=click.Choice(_OUTPUT_FORMATS),
                    default="table",
                    show_default=True,
                    help="Output format.",
                ),
                click.option("--json", "as_json", is_flag=True, help="Same as --format json."),
                click.option(
                    "--output",
                    "-o",
                    cls=RenamedOption,
                    formerly=["-O"],
                    type=click.Path(dir_okay=False, path_type=Path),
                    help="Output file. An existing file is replaced atomically. Required for "
                    "PDF and XLSX.",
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
    cls=RenamedOption,
    formerly=["--day"],
    metavar="DAY",
    help="Date of the report, such as 2026-11-20; default: today.",
)
@_add_report_options("office")
@click.pass_obj
def daily(session: CommandSession, /, day: str | None, **chosen: Any) -> None:
    """Show the daily report for each message type.

    The report counts the messages created by 17:00, completed on time and still pending. For
    pending messages, it gives the cause and the responsible party.

    A reporting day starts at 17:00 on the previous day. The scheduler saves the statistics as of
    17:00, and they do not change afterwards.

    \b
    Examples:
      axis report daily
      axis report daily --by type
      axis report daily --by province --at 2026-11-20 --json
    """
    from datetime import UTC, datetime

    from axis import VIETNAM_TIMEZONE
    from axis.services.reports.periods import PeriodKind, get_period_containing

    now = datetime.now(UTC)
    today = get_period_containing(PeriodKind.DAILY, now.astimezone(VIETNAM_TIMEZONE).date())
    period = _parse_period(PeriodKind.DAILY, day) if day else today
    sheet = _load_sheet(session, period, chosen, now)
    _output_report(session, sheet, [column.key for column in sheet.columns], chosen)


@click.command
@click.option(
    "--at",
    metavar="WEEK",
    help="Week of the report, such as 2026-W46; default: the most recent closed week.",
)
@_add_report_options(None)
@click.pass_obj
def weekly(session: CommandSession, /, at: str | None, **chosen: Any) -> None:
    """Show the weekly report.

    The report covers documents sent and received, on-time and late handling, signatures, responses
    by the due date (DueDate) and delivery times.

    A week runs from Monday to Sunday. Its report is closed at noon on the next working day.

    \b
    Examples:
      axis report weekly
      axis report weekly --at 2026-W46 --province 000.00.00.H41 -o nghe-an.pdf
    """
    from axis.services.reports.periods import PeriodKind

    _print_period_report(session, PeriodKind.WEEKLY, at, chosen)


@click.command
@click.option(
    "--at",
    metavar="MONTH",
    help="Month of the report, such as 2026-10; default: the most recent closed month.",
)
@_add_report_options(None)
@click.pass_obj
def monthly(session: CommandSession, /, at: str | None, **chosen: Any) -> None:
    """Show the monthly report.

    The report covers documents sent and received, on-time and late handling, signatures, responses
    by the due date (DueDate) and delivery times.

    A monthly report is closed at noon on the first working day of the next month.

    \b
    Examples:
      axis report monthly --by level
      axis report monthly --at 2026-10 -o 2026-10.xlsx --issuer "Văn phòng Chính phủ"
    """
    from axis.services.reports.periods import PeriodKind

    _print_period_report(session, PeriodKind.MONTHLY, at, chosen)


@click.command
@click.argument("period")
@click.option(
    "--why", required=True, help="Reason for the correction, which is shown in the report."
)
@click.option(
    "--yes",
    is_flag=True,
    help="Apply the correction. Without this option, the changes are only shown.",
)
@click.pass_obj
def correct(session: CommandSession, period: str, why: str, yes: bool) -> None:
    """Recalculate the report for a closed week or month.

    The calculation uses the current directory and working-day calendar. The previous statistics are
    kept. From then on, the report shows the corrected statistics and the reason for the correction.

    \b
    Examples:
      axis report correct 2026-W46 --why "office 28.22.H17 stood in the wrong province"
      axis report correct 2026-10 --why "a day off was declared" --yes
    """
    from datetime import UTC, datetime

    from axis.delivery.workdays import WorkdayCalendar
    from axis.services.accounts.os_account import get_os_account
    from axis.services.reports.closing import correct_closed_report, preview_correction
    from axis.services.reports.periods import PeriodKind, parse_period

    kind = PeriodKind.WEEKLY if "W" in period else PeriodKind.MONTHLY
    options, now, express = (
        parse_period(kind, period),
        datetime.now(UTC),
        _get_express_deadline(session),
    )
    days = WorkdayCalendar.from_settings(session.settings.workdays)
    if not yes:
        before, after = preview_correction(
            session.engine, options, now=now, express=express, days=days
        )
        for name, (was, becomes) in _diff_reports(before, after).items():
            print_line(f"{name}: {was} → {becomes}")
        print_message("nothing was changed; add --yes to apply the correction")
        return
    report = correct_closed_report(
        session.engine, options, now=now, express=express, who=get_os_account(), why=why, days=days
    )
    print_line(f"{report.period} {report.revision}")


def _parse_period(kind: PeriodKind, text: str) -> ReportingPeriod:
    """Parse a period's key, a day or month in it, or words such as ``last month``."""
    from axis import VIETNAM_TIMEZONE
    from axis.services.reports.periods import VALID_YEARS, get_period_containing, parse_period

    with suppress(click.BadParameter, OverflowError):
        start, end = parse_span_option(text)
        first = start.astimezone(VIETNAM_TIMEZONE).date()
        period = get_period_containing(kind, first)
        fits = (end - start).days in (1, (period.last - period.first).days + 1)
        is_named = not any(map(str.isdigit, text)) and (end - start).days <= 31
        if is_named or (fits and first.year in VALID_YEARS):
            return period
    return parse_period(kind, text)


def _print_period_report(
    session: CommandSession, kind: PeriodKind, at: str | None, options: dict[str, Any]
) -> None:
    from datetime import UTC, datetime

    from axis.delivery.workdays import WorkdayCalendar
    from axis.services.reports.periods import get_last_closable_period

    now = datetime.now(UTC)
    days = WorkdayCalendar.from_settings(session.settings.workdays)
    period = _parse_period(kind, at) if at else get_last_closable_period(kind, now, days)
    _output_report(session, _load_sheet(session, period, options, now), _TERMINAL_COLUMNS, options)


def _load_sheet(
    session: CommandSession, period: ReportingPeriod, options: dict[str, Any], now: datetime
) -> ReportSheet:
    from datetime import timedelta

    from axis.services.reports.creation import load_report_sheet
    from axis.services.reports.scope import ReportGrouping, ReportScope, build_report_scope

    named = [name for name in ("office", "province", "level") if options[name]]
    if len(named) > 1:
        raise click.UsageError(translate("--office, --province and --level are mutually exclusive"))
    at = min(period.end, now) - timedelta(microseconds=1)
    scope = ReportScope(level=options["level"] or "", name=options["level"] or "")
    if texts := options["office"] or options["province"]:
        directory, is_top = session.resolver.load_directory(), bool(options["province"])
        ids = [o.office_id for o in resolve_report_offices(session, texts, at=at, is_top=is_top)]
        scope = build_report_scope(directory, ids, at=at, is_provinces=is_top)
    by = ReportGrouping(options["by"]) if options["by"] else None
    return load_report_sheet(
        session.engine, session.settings, period, scope=scope, by=by, lang=session.lang, now=now
    )


def _output_report(
    session: CommandSession, sheet: ReportSheet, short: list[str], options: dict[str, Any]
) -> None:
    from axis.formats.reports.document import Letterhead
    from axis.services.reports.files import write_report_file
    from axis.services.reports.presentation import complete_letterhead
    from axis.services.reports.rendering import ReportFormat, render_report, sheet_to_dicts
    from axis.services.reports.sheets import format_cell

    names = {name: options[name] for name in ("issuer", "place", "author", "signer")}
    letterhead = complete_letterhead(session.settings, Letterhead(**names))
    form = "json" if options["as_json"] else options["form"]
    output: Path | None = options["output"]
    if output is not None:
        given = None if form == "table" else form
        form = choose_file_format(output, _OUTPUT_FORMATS[1:], given=given)
        write_report_file(output, render_report(sheet, ReportFormat(form), letterhead))
        print_line(str(output))
        return
    if form in ("pdf", "xlsx"):
        raise click.UsageError(
            translate("--format {form} requires an output file; add --output FILE").format(
                form=form
            )
        )
    if form == "json":
        for row in sheet_to_dicts(sheet):
            print_json_object(row)
    elif form == "table":
        for line in (sheet.title, *sheet.under, *sheet.notes):
            print_message(line)
        columns = [column for column in sheet.columns if column.key in short]
        keys = [column.key for column in (*sheet.labels, *columns)]
        print_table(
            [column.title(sheet.lang) for column in (*sheet.labels, *columns)],
            [
                [row.labels.get(column.key, "") for column in sheet.labels]
                + [format_cell(column, row.values[column.key], sheet.lang) for column in columns]
                for row in (*sheet.rows, sheet.total)
            ],
            spare=[keys.index(key) for key in _OPTIONAL_COLUMNS if key in keys[1:]],
        )
    else:
        sys.stdout.buffer.write(render_report(sheet, ReportFormat(form), letterhead))


def _diff_reports(before: PeriodReport, after: PeriodReport) -> dict[str, tuple[object, object]]:
    """Return the differences in office locations and totals between two report versions.

    Each value is a (before, after) pair.
    """
    from axis.services.reports.tally import TALLY_COUNT_FIELDS, PeriodTally

    changes: dict[str, tuple[object, object]] = {}
    old = {line.place.office_id: line for line in before.lines}
    for line in after.lines:
        was = old.get(line.place.office_id)
        if was is not None and was.place != line.place:
            name = f"{line.place.code} {line.place.name}"
            changes[name] = (_format_location(was.place), _format_location(line.place))
    sums = [PeriodTally.sum(line.tally for line in report.lines) for report in (before, after)]
    for count in TALLY_COUNT_FIELDS:
        is_counted = before.has_receipts or not count.startswith("receipt_")
        values = (getattr(sums[0], count) if is_counted else "–", getattr(sums[1], count))
        if values[0] != values[1]:
            changes[count] = values
    return changes


def _format_location(place: OfficeSnapshot) -> str:
    return " ".join(part for part in (place.level, place.province, place.name) if part)


def _get_express_deadline(session: CommandSession) -> Any:
    from datetime import timedelta

    return timedelta(minutes=session.settings.clock.late_express_minutes)
