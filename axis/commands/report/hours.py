"""``axis report hours``: count sent and received documents by hour, level and message type."""

from __future__ import annotations

import sys
from datetime import timedelta
from pathlib import Path

import click

from axis.commands.support.dates import parse_period_options
from axis.commands.support.file_formats import (
    ROW_FILE_FORMATS,
    choose_file_format,
    row_file_option,
    row_format_option,
)
from axis.commands.support.filters import filter_option, resolve_offices, resolve_province_offices
from axis.commands.support.language import translate
from axis.commands.support.ledger_files import show_progress_bar
from axis.commands.support.output import (
    add_output_format_options,
    is_table_output,
    print_line,
    print_rows,
)
from axis.commands.support.renamed_options import RenamedOption
from axis.commands.support.selection import validate_message_type_option
from axis.commands.support.session import CommandSession


@click.command
@click.option(
    "--from",
    "since",
    cls=RenamedOption,
    formerly=["--since"],
    metavar="DAY",
    help="Start of the period, as a date or time; default: one hour before the end.",
)
@click.option(
    "--until", metavar="DAY", help="End of the period, as a date (inclusive) or time; default: now."
)
@click.option(
    "--by",
    type=click.Choice(["office", "level"]),
    default="office",
    help="Group rows by office or by level.",
)
@click.option(
    "--type",
    "kind",
    metavar="TYPE",
    callback=validate_message_type_option,
    help="Count only messages of this type.",
)
@filter_option("--office", metavar="OFFICE", help="Count only the messages of this office.")
@filter_option(
    "--province",
    metavar="OFFICE",
    help="Include only this province and its subordinate offices.",
)
@row_file_option
@row_format_option
@add_output_format_options
@click.pass_obj
def hours(
    session: CommandSession,
    since: str | None,
    until: str | None,
    by: str,
    kind: str | None,
    office: tuple[str, ...],
    province: tuple[str, ...],
    output: Path | None,
    form: str | None,
    as_json: bool,
) -> None:
    """Show hourly counts of messages sent and received.

    The period is extended to whole hours. The maximum period is 31 days. A table with rows for
    every office is limited to two days; use --output, --csv or --json for a longer period.

    The output has the same rows as GET /v1/statistics. See docs/reference/statistics.md for a
    description of each column.

    \b
    Examples:
      axis report hours --by level --csv
      axis report hours --from 2026-11-20 --until 2026-11-20 --type dossier --json
      axis report hours --from 2026-11-01 --until 2026-11-30 --output november.xlsx
    """
    from axis.services.reports.statistics import feed
    from axis.services.reports.statistics.files import write_statistics_file

    if output is None and form is not None:
        message = translate("--format {form} requires an output file; add --output FILE")
        raise click.UsageError(message.format(form=form))
    if output is not None:
        form = choose_file_format(output, ROW_FILE_FORMATS, given=form, default="csv")
    begin, end = feed.extend_to_whole_hours(*parse_period_options(since, until, timedelta(hours=1)))
    directory, grouping = session.resolver.load_directory(), feed.StatisticsGrouping(by)
    tops, within = resolve_province_offices(session, province, end)
    named = resolve_offices(session, office, at=end)
    ids, scope = frozenset(each.office_id for each in named), within or None
    if ids:
        scope = ids & within if within else ids
    # One existing office can be counted without reading the others.
    is_single = len(named) == 1 and directory.find(office[0], end) is not None
    code = office[0] if is_single else None
    if output is None and is_table_output():
        feed.require_short_period(begin, end, by=grouping, code=office[0] if office else None)
    # A progress bar would be mixed with rows that are printed on the terminal.
    is_quiet = output is None and sys.stdout.isatty()
    with show_progress_bar(translate("export"), is_hidden=is_quiet) as progress:
        rows = feed.stream_hourly_statistics(
            session.engine, directory, since=begin, until=end, by=grouping, kind=kind, code=code,
            offices=(within or None) if code else scope, progress=progress,
        )  # fmt: skip
        if output is None or form is None:
            columns = feed.FEED_COLUMNS
            values = (dict(zip(columns, feed.get_row_values(row), strict=True)) for row in rows)
            print_rows(values, as_json=as_json, columns=columns)
            return
        write_statistics_file(
            session.engine, output, rows, form=form, by=grouping, period=(begin, end),
            area=", ".join(filter(None, (*(top.name for top in tops), *office, kind))),
            operator=session.settings.console.operator,
            lang=session.lang,
        )  # fmt: skip
    print_line(str(output))
