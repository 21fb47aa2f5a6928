"""``axis report hours``: count sent and received documents by hour, level and message type."""

from __future__ import annotations

from datetime import timedelta

import click

from axis.commands.office.directory import parse_time_option, parse_until_option
from axis.commands.support.output import add_output_format_options, print_rows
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
@click.option("--office", "code", metavar="CODE", help="Count only the messages of this office.")
@add_output_format_options
@click.pass_obj
def hours(
    session: CommandSession,
    since: str | None,
    until: str | None,
    by: str,
    kind: str | None,
    code: str | None,
    as_json: bool,
) -> None:
    """Show hourly counts of messages sent and received.

    The period is extended to whole hours. The maximum period is two days, or 31 days when grouping
    by level or selecting one office.

    The output has the same rows as GET /v1/statistics. See docs/integrate/statistics.md for a
    description of each column.

    \b
    Examples:
      axis report hours --by level --csv
      axis report hours --from 2026-11-20 --until 2026-11-20 --type dossier --json
    """
    from dataclasses import asdict

    from axis.services.reports.statistics.feed import (
        FEED_COLUMNS,
        StatisticsGrouping,
        extend_to_whole_hours,
        load_hourly_statistics,
    )

    end = parse_until_option(until)
    begin, end = extend_to_whole_hours(
        parse_time_option(since) if since else end - timedelta(hours=1), end
    )
    hours = load_hourly_statistics(
        session.engine,
        None,
        since=begin,
        until=end,
        by=StatisticsGrouping(by),
        kind=kind,
        code=code,
    )
    rows: list[dict[str, object]] = [asdict(row) for row in hours]
    print_rows(rows, as_json=as_json, columns=FEED_COLUMNS)
