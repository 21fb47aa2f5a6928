"""``axis reconcile``: compare an office's document register with the recorded deliveries."""

from __future__ import annotations

from datetime import datetime, timedelta
from pathlib import Path

import click

from axis.commands.support.authorization import log_rows
from axis.commands.support.dates import DayOption
from axis.commands.support.import_problems import print_import_warnings, report_import_problems
from axis.commands.support.output import add_output_format_options, print_message, print_rows
from axis.commands.support.selection import validate_system_option
from axis.commands.support.session import CommandSession


@click.command
@click.argument("system_id", metavar="SYSTEM", callback=validate_system_option)
@click.argument("file", type=click.Path(exists=True, dir_okay=False, path_type=Path))
@click.option(
    "--from",
    "since",
    cls=DayOption,
    help="Include only deliveries routed on or after this date.",
)
@click.option(
    "--until",
    cls=DayOption,
    formerly=["--to"],
    help="Include only deliveries routed on or before this date.",
)
@add_output_format_options
@click.pass_context
def reconcile(
    context: click.Context,
    system_id: str,
    file: Path,
    since: datetime | None,
    until: datetime | None,
    as_json: bool,
) -> None:
    """Compare a system's register with the delivery records.

    FILE lists the documents that SYSTEM has registered, as CSV, plain text or an Excel workbook. It
    must have one of the columns delivery_id, sha256, document_id or sign (the document number).
    Exits with 1 if there are differences.

    \b
    Examples:
      axis reconcile vpubnd-h49 so-van-ban-den.csv
      axis reconcile vpubnd-h49 so-van-ban-den.csv --from 2026-11-01 --until 2026-11-30 --json
    """
    from axis import VIETNAM_TIMEZONE
    from axis.formats.reading import read_table_file
    from axis.services.deliveries.reconciliation import reconcile_register

    session: CommandSession = context.obj
    with report_import_problems(session, as_json=as_json):
        found = reconcile_register(
            session.engine,
            system_id,
            read_table_file(file),
            source=file.name,
            since=since.replace(tzinfo=VIETNAM_TIMEZONE) if since else None,
            until=until.replace(tzinfo=VIETNAM_TIMEZONE) + timedelta(days=1) if until else None,
        )
    print_import_warnings(found.remarks, session.lang)
    rows = [
        {
            "difference": difference.difference.value,
            "name": difference.name,
            "line": difference.line,
            "state": difference.given.state.value if difference.given else None,
            "to": difference.given.address if difference.given else None,
            "delivery_id": difference.given.delivery_id if difference.given else None,
        }
        for difference in found.differences
    ]
    print_rows(
        log_rows(session, rows),
        as_json=as_json,
        columns=("difference", "name", "line", "state", "to", "delivery_id"),
    )
    print_message(
        "compared {register} register lines with {rows} deliveries; found {found} differences",
        register=found.lines,
        rows=found.deliveries,
        found=len(found.differences),
    )
    if found.differences:
        context.exit(1)
