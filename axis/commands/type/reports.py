"""``axis type day|unsynced|league``: report open messages, and rank offices by response."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import click

from axis.commands.support.authorization import log_rows
from axis.commands.support.output import (
    add_output_format_options,
    format_utc_timestamp,
    is_table_output,
    print_rows,
)
from axis.commands.support.renamed_options import RenamedOption
from axis.commands.support.selection import validate_message_type_option
from axis.commands.support.session import CommandSession

_UNSYNCED_COLUMNS = (
    "type",
    "number",
    "revision",
    "step",
    "sender",
    "recipient",
    "since",
    "why",
    "owner",
)
_DAILY_COLUMNS = (
    "type",
    "arose",
    "delivered",
    "left",
    "backlog",
    "refused",
    "due",
    "in_time",
    "late",
    "why",
)
_RANKING_COLUMNS = (
    "place",
    "story",
    "office",
    "standing",
    "answered_at",
    "due_at",
    "revision",
    "documents",
)


@click.command
@click.argument("name", metavar="[TYPE]", default="dossier", callback=validate_message_type_option)
@click.option(
    "--days",
    type=click.IntRange(1, 366),
    default=1,
    help="Include messages refused within this number of days; default: 1.",
)
@add_output_format_options
@click.pass_obj
def unsynced(session: CommandSession, name: str, days: int, as_json: bool) -> None:
    """List the undelivered messages of a type.

    Each row shows how long the message has been pending, the cause and the responsible party.

    Under the daily 17:00 deadline, this list should be empty at the end of each day. A refused
    message stays in the list until it is sent again or the period given by --days ends.

    \b
    Examples:
      axis type unsynced
      axis type unsynced report --days 7 --json
    """
    from axis.services.message_types.progress import list_open_messages
    from axis.services.reports.messages import build_open_message_row

    now = datetime.now(UTC)
    refused_since = now - timedelta(days=days)
    messages, names = list_open_messages(session.engine, name, refused_since=refused_since, now=now)
    rows = [
        build_open_message_row(
            message,
            lang=session.lang,
            name_of=lambda code: _format_office_label(code, names.get(code)),
        )
        | {"since": format_utc_timestamp(message.since)}
        for message in messages
    ]
    print_rows(log_rows(session, rows), as_json=as_json, columns=_UNSYNCED_COLUMNS)


@click.command
@click.option(
    "--at",
    "day_text",
    cls=RenamedOption,
    formerly=["--day"],
    metavar="DAY",
    help="Date of the report, in Vietnam time; default: today.",
)
@add_output_format_options
@click.pass_obj
def day(session: CommandSession, day_text: str | None, as_json: bool) -> None:
    """Show one day's statistics by message type.

    The report counts the messages created by 17:00, delivered, completed on time and still pending.
    For pending messages, it gives the cause.

    The statistics are the same as in `axis report daily --by type`. Messages created after 17:00
    count towards the next day.

    \b
    Examples:
      axis type day
      axis type day --at 2026-11-20 --json
    """
    from axis import VIETNAM_TIMEZONE
    from axis.commands.office.directory import parse_time_option
    from axis.services.reports.days import get_daily_report
    from axis.services.reports.periods import PeriodKind, get_period_containing
    from axis.services.reports.rendering import sheet_to_dicts
    from axis.services.reports.scope import ReportGrouping, ReportScope
    from axis.services.reports.sheets import build_daily_sheet

    period = get_period_containing(
        PeriodKind.DAILY, parse_time_option(day_text).astimezone(VIETNAM_TIMEZONE).date()
    )
    report = get_daily_report(session.engine, period, now=datetime.now(UTC))
    sheet = build_daily_sheet(
        report, period, scope=ReportScope(), by=ReportGrouping.TYPE, lang=session.lang
    )
    rows = [{"day": period.key, **statistics} for statistics in sheet_to_dicts(sheet)]
    if is_table_output():  # tables show the reasons as text
        rows = [row | sheet_row.values for row, sheet_row in zip(rows, sheet.rows, strict=True)]
    print_rows(rows, as_json=as_json, columns=_DAILY_COLUMNS)


@click.command
@click.argument("name", metavar="[TYPE]", default="report")
@click.argument("story", required=False)
@add_output_format_options
@click.pass_obj
def league(session: CommandSession, name: str, story: str | None, as_json: bool) -> None:
    """Rank offices by how early they responded to a request.

    STORY is a report template and period, or a task code. Without STORY, the most recent cases are
    shown. Deadline extensions are taken into account. Documents that respond to a task by citing
    its code are counted separately.

    \b
    Examples:
      axis type league report KTXH-01/2026-02
      axis type league task VPCP-2026-00127 --csv
    """
    from axis.services.message_types.progress import rank_offices

    ranked, names = rank_offices(session.engine, name, story, now=datetime.now(UTC))
    rows = [
        {
            "place": place,
            "story": request.story,
            "office": _format_office_label(request.address, names.get(request.address)),
            "code": request.address,
            "standing": status.value,
            "answered_at": format_utc_timestamp(request.answered_at)
            if request.answered_at
            else None,
            "due_at": format_utc_timestamp(request.due_at) if request.due_at else None,
            "asked_due_at": format_utc_timestamp(request.asked_due_at)
            if request.asked_due_at
            else None,
            "revision": request.revision,
            "documents": request.documents,
        }
        for place, request, status in ranked
    ]
    print_rows(rows, as_json=as_json, columns=_RANKING_COLUMNS)


def _format_office_label(code: str, name: str | None) -> str:
    return f"{code} {name}" if name else code
