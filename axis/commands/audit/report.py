"""``axis audit report``: write a human-readable report with the statistics of a period."""

from __future__ import annotations

from datetime import datetime
from pathlib import Path

import click

from axis.commands.support.dates import DayOption
from axis.commands.support.file_formats import choose_file_format
from axis.commands.support.ledger_files import period_log_option, required_reason_option
from axis.commands.support.letterhead import add_letterhead_options
from axis.commands.support.session import CommandSession
from axis.durable import write_output_file

_FORMATS = ("html", "pdf", "xlsx")


@click.command
@click.argument("file", type=click.Path(dir_okay=False, path_type=Path))
@click.option(
    "--from",
    "begin",
    cls=DayOption,
    required=True,
    help="First day of the reporting period.",
)
@click.option(
    "--until", "end", cls=DayOption, required=True, help="Last day of the reporting period."
)
@click.option(
    "--format",
    "form",
    type=click.Choice(_FORMATS),
    help="Format of the file. Default: the format that matches the file's extension.",
)
@click.option(
    "--province",
    metavar="CODE",
    default="",
    help="Include only this province and its subordinate offices.",
)
@add_letterhead_options
@required_reason_option
@period_log_option
@click.pass_obj
def report(
    session: CommandSession,
    /,
    file: Path,
    begin: datetime,
    end: datetime,
    form: str | None,
    province: str,
    why: str,
    log: int | None,
    **letterhead: str,
) -> None:
    """Generate an audit report for a period.

    The report covers totals by province, refused packages, deadlines and weak signatures.

    Your account, the reason for the report and the digest of the file are recorded in the ledger.

    \b
    Examples:
      axis audit report july.html --from 2026-07-01 --until 2026-07-31 --why "monthly"
      axis audit report day.pdf --from 2026-07-01 --until 2026-07-01 --why "12/QĐ"
    """
    from datetime import UTC

    from axis.formats.reports.document import Letterhead
    from axis.services.audit.period_report import create_audit_report
    from axis.services.ledger.entries import count_entries

    count_entries(session.auditing, log)  # refuses an unknown log
    content = create_audit_report(
        session.auditing,
        session.settings,
        begin=begin.date(),
        end=end.date(),
        form=choose_file_format(file, _FORMATS, given=form, default="html"),
        why=why,
        now=datetime.now(UTC),
        log=log,
        province=province,
        letterhead=Letterhead(**letterhead),
        lang=session.lang,
    )
    write_output_file(file, content)
    click.echo(str(file))
