"""``axis report deadlines``: count the documents that each office handled on time.

Sending, receiving and completing a document are counted separately.
"""

from __future__ import annotations

from datetime import datetime

import click

from axis.commands.support.dates import DayOption
from axis.commands.support.output import add_output_format_options, print_rows
from axis.commands.support.session import CommandSession


@click.command
@click.option(
    "--from",
    "since",
    cls=DayOption,
    help="First day of the reporting period, such as 2026-11-01; default: today.",
)
@click.option(
    "--until",
    cls=DayOption,
    formerly=["--to"],
    help="Last day of the reporting period; default: the same as the first day.",
)
@add_output_format_options
@click.pass_obj
def deadlines(
    session: CommandSession, since: datetime | None, until: datetime | None, as_json: bool
) -> None:
    """Show how well each office meets its deadlines.

    The report counts the documents that each office sent on time, received on time and completed
    after being given a due date (DueDate). It also counts the receipts reported on the same day.

    \b
    Examples:
      axis report deadlines
      axis report deadlines --from 2026-11-01 --until 2026-11-30 --json
    """
    from dataclasses import asdict
    from datetime import UTC, timedelta

    from axis import VIETNAM_TIMEZONE
    from axis.delivery.workdays import WorkdayCalendar
    from axis.services.reports.deadlines import list_deadline_compliance

    now = datetime.now(UTC)
    offices = list_deadline_compliance(
        session.engine,
        first=(since or now.astimezone(VIETNAM_TIMEZONE)).date(),
        last=(until or since or now.astimezone(VIETNAM_TIMEZONE)).date(),
        now=now,
        express=timedelta(minutes=session.settings.clock.late_express_minutes),
        days=WorkdayCalendar.from_settings(session.settings.workdays),
    )
    rows: list[dict[str, object]] = [
        {"office": code, "name": name, **asdict(counts)} for code, name, counts in offices
    ]
    spare = ("receipt_due", "receipt_same_day", "in_time", "sent", "receipt_share", "done", "due")
    columns = tuple(rows[0]) if rows else ("office",)
    print_rows(rows, as_json=as_json, columns=columns, spare=spare if rows else ())
