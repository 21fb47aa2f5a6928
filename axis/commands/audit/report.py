"""``axis audit report``: write a human-readable report with the statistics of a period."""

from __future__ import annotations

from datetime import datetime
from pathlib import Path

import click

from axis.commands.support.dates import DAY
from axis.commands.support.ledger_files import log_option, why_option
from axis.commands.support.session import Session


@click.command
@click.argument("file", type=click.Path(dir_okay=False, path_type=Path))
@click.option("--from", "begin", type=DAY, required=True, help="First day.")
@click.option("--until", "end", type=DAY, required=True, help="Last day.")
@click.option(
    "--format",
    "form",
    type=click.Choice(["html", "pdf", "xlsx"]),
    default="html",
    show_default=True,
    help="Form of the file.",
)
@why_option
@log_option
@click.pass_obj
def report(
    session: Session,
    file: Path,
    begin: datetime,
    end: datetime,
    form: str,
    why: str,
    log: int | None,
) -> None:
    """Write a readable report of a period: counts, refusals, deadlines, weak signatures.

    Who took it and why is recorded in the ledger, with the digest of the file.

    \b
    Examples:
      axis audit report july.html --from 2026-07-01 --until 2026-07-31 --why "monthly"
      axis audit report day.pdf --format pdf --from 2026-07-01 --until 2026-07-01 --why "12/QĐ"
    """
    from datetime import UTC

    from axis.services.audit.period_report import make_report

    content = make_report(
        session.auditing,
        session.settings,
        begin=begin.date(),
        end=end.date(),
        form=form,
        why=why,
        now=datetime.now(UTC),
        log=log,
        lang="vi" if session.lang == "vi" else "en",
    )
    file.write_bytes(content)
    click.echo(str(file))
