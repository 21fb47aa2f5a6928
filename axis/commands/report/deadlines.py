"""``axis report deadlines``: count the documents that each office handled on time.

Sending, receiving and completing a document are counted separately.
"""

from __future__ import annotations

from datetime import datetime

import click

from axis.commands.support.dates import DAY
from axis.commands.support.output import rows_option, show_rows
from axis.commands.support.renamed_options import Renamed
from axis.commands.support.session import Session


@click.command
@click.option("--from", "since", type=DAY, help="First day, such as 2026-11-01; default: today.")
@click.option(
    "--until",
    cls=Renamed,
    formerly=["--to"],
    type=DAY,
    help="Last day; default: the first.",
)
@rows_option
@click.pass_obj
def deadlines(
    session: Session, since: datetime | None, until: datetime | None, as_json: bool
) -> None:
    """Show for each office what it sent in time, took in time, and finished by DueDate.

    \b
    Examples:
      axis report deadlines
      axis report deadlines --from 2026-11-01 --until 2026-11-30 --json
    """
    from dataclasses import asdict
    from datetime import UTC, timedelta

    from axis.delivery.workdays import VIETNAM, Workdays
    from axis.services.reports.deadlines import deadlines_by_office

    now = datetime.now(UTC)
    offices = deadlines_by_office(
        session.engine,
        first=(since or now.astimezone(VIETNAM)).date(),
        last=(until or since or now.astimezone(VIETNAM)).date(),
        now=now,
        express=timedelta(minutes=session.settings.clock.late_express_minutes),
        days=Workdays.of(session.settings.workdays),
    )
    rows: list[dict[str, object]] = [
        {"office": code, "name": name, **asdict(counts)} for code, name, counts in offices
    ]
    show_rows(rows, as_json=as_json, columns=tuple(rows[0]) if rows else ("office",))
