"""``axis type day|unsynced|league``: report open messages, and rank offices by response."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import click

from axis.commands.support.output import instant, is_table, rows_option, show_rows
from axis.commands.support.renamed_options import Renamed
from axis.commands.support.selection import known_type
from axis.commands.support.session import Session

_UNSYNCED = ("type", "number", "revision", "step", "sender", "recipient", "since", "why", "owner")
_DAY = ("type", "arose", "delivered", "left", "backlog", "refused", "due", "in_time", "late", "why")
_LEAGUE = ("place", "story", "office", "standing", "answered_at", "due_at", "revision", "documents")


@click.command
@click.argument("name", metavar="[TYPE]", default="dossier", callback=known_type)
@click.option("--days", type=click.IntRange(1, 366), default=1, help="Refused within; default: 1.")
@rows_option
@click.pass_obj
def unsynced(session: Session, name: str, days: int, as_json: bool) -> None:
    """List what of a type is not where it belongs, since when, why, and who must act.

    By the rule of 17:00 this list is empty at the end of the day. What was refused stays in it
    until it is sent again, or for --days.

    \b
    Examples:
      axis type unsynced
      axis type unsynced report --days 7 --json
    """
    from axis.services.message_types.progress import open_messages
    from axis.services.reports.messages import row_of_open

    now = datetime.now(UTC)
    refused_since = now - timedelta(days=days)
    messages, names = open_messages(session.engine, name, refused_since=refused_since, now=now)
    rows = [
        row_of_open(message, lang=session.lang, name_of=lambda code: _named(code, names.get(code)))
        | {"since": instant(message.since)}
        for message in messages
    ]
    show_rows(rows, as_json=as_json, columns=_UNSYNCED)


@click.command
@click.option(
    "--at",
    "day_text",
    cls=Renamed,
    formerly=["--day"],
    metavar="DAY",
    help="In Vietnam; default: today.",
)
@rows_option
@click.pass_obj
def day(session: Session, day_text: str | None, as_json: bool) -> None:
    """Show a day by message type: what arose until 17:00, arrived, was in time, is left and why.

    The figures of axis report daily --by type. What arises after 17:00 belongs to the next day.

    \b
    Examples:
      axis type day
      axis type day --at 2026-11-20 --json
    """
    from axis.commands.office.directory import instant_of
    from axis.delivery.workdays import VIETNAM
    from axis.services.reports.days import take_day
    from axis.services.reports.periods import Kind, period_of
    from axis.services.reports.rendering import objects_of
    from axis.services.reports.scope import By, Scope
    from axis.services.reports.sheets import day_sheet_of

    period = period_of(Kind.DAILY, instant_of(day_text).astimezone(VIETNAM).date())
    report = take_day(session.engine, period, now=datetime.now(UTC))
    sheet = day_sheet_of(report, period, scope=Scope(), by=By.TYPE, lang=session.lang)
    rows = [{"day": period.key, **statistics} for statistics in objects_of(sheet)]
    if is_table():  # tables show the reasons as text
        rows = [row | sheet_row.values for row, sheet_row in zip(rows, sheet.rows, strict=True)]
    show_rows(rows, as_json=as_json, columns=_DAY)


@click.command
@click.argument("name", metavar="[TYPE]", default="report")
@click.argument("story", required=False)
@rows_option
@click.pass_obj
def league(session: Session, name: str, story: str | None, as_json: bool) -> None:
    """Rank the offices that were asked for something by when they answered.

    STORY is a template and period, or the code of a task; without it, the newest are shown. More
    time that was given counts.
    Documents that answer a task by its code are counted beside.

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
            "office": _named(request.address, names.get(request.address)),
            "code": request.address,
            "standing": status.value,
            "answered_at": instant(request.answered_at) if request.answered_at else None,
            "due_at": instant(request.due_at) if request.due_at else None,
            "asked_due_at": instant(request.asked_due_at) if request.asked_due_at else None,
            "revision": request.revision,
            "documents": request.documents,
        }
        for place, request, status in ranked
    ]
    show_rows(rows, as_json=as_json, columns=_LEAGUE)


def _named(code: str, name: str | None) -> str:
    return f"{code} {name}" if name else code
