"""``axis reconcile``: compare an office's document register with the recorded deliveries."""

from __future__ import annotations

from datetime import datetime, timedelta
from pathlib import Path

import click

from axis.commands.support.dates import DAY
from axis.commands.support.import_problems import show_remarks, showing_problems
from axis.commands.support.output import rows_option, say, show_rows
from axis.commands.support.renamed_options import Renamed
from axis.commands.support.selection import known_system
from axis.commands.support.session import Session


@click.command
@click.argument("system_id", metavar="SYSTEM", callback=known_system)
@click.argument("file", type=click.Path(exists=True, dir_okay=False, path_type=Path))
@click.option("--from", "since", type=DAY, help="Only what was routed from this day on.")
@click.option(
    "--until",
    cls=Renamed,
    formerly=["--to"],
    type=DAY,
    help="Only what was routed up to this day.",
)
@rows_option
@click.pass_context
def reconcile(
    context: click.Context,
    system_id: str,
    file: Path,
    since: datetime | None,
    until: datetime | None,
    as_json: bool,
) -> None:
    """Compare what SYSTEM has registered (FILE) with what the axis says that it got.

    FILE is a list (CSV, text or Excel workbook) with the column delivery_id, sha256 or document_id,
    or else the number and notation of each document (sign).
    Exits 1 on a difference.

    \b
    Examples:
      axis reconcile vpubnd-h49 so-van-ban-den.csv
      axis reconcile vpubnd-h49 so-van-ban-den.csv --from 2026-11-01 --until 2026-11-30 --json
    """
    from axis.delivery.workdays import VIETNAM
    from axis.formats.reading import load_list
    from axis.services.deliveries.reconciliation import reconcile as compare

    session: Session = context.obj
    with showing_problems(session, as_json=as_json):
        found = compare(
            session.engine,
            system_id,
            load_list(file),
            source=file.name,
            since=since.replace(tzinfo=VIETNAM) if since else None,
            until=until.replace(tzinfo=VIETNAM) + timedelta(days=1) if until else None,
        )
    show_remarks(found.remarks, session.lang)
    show_rows(
        [
            {
                "difference": difference.difference.value,
                "name": difference.name,
                "line": difference.line,
                "state": difference.given.state.value if difference.given else None,
                "to": difference.given.address if difference.given else None,
                "delivery_id": difference.given.delivery_id if difference.given else None,
            }
            for difference in found.differences
        ],
        as_json=as_json,
        columns=("difference", "name", "line", "state", "to", "delivery_id"),
    )
    say(
        "{register} lines, {rows} deliveries, {found} differences",
        register=found.lines,
        rows=found.deliveries,
        found=len(found.differences),
    )
    if found.differences:
        context.exit(1)
