"""``axis bench day``: relay a simulated day of nationwide traffic on this machine."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from adapters.tools.bench.commands.options import (
    BenchOutputOptions,
    add_output_options,
    add_server_options,
    minutes_option,
    report_results,
    run_on_servers,
    second_opinion_option,
)
from axis.commands.support.output import print_message

if TYPE_CHECKING:
    from pathlib import Path

    from adapters.tools.bench.servers import BenchServers


@click.command
@click.option(
    "--scale",
    default=0.1,
    show_default=True,
    help="Traffic volume as a multiple of one day's national traffic (90,323 packages).",
)
@click.option("--workers", default=2, show_default=True, help="Number of relay processes.")
@click.option(
    "--examiners",
    default=0,
    show_default=True,
    help="Number of validation processes per relay process. With 0, the relay validates packages "
    "itself.",
)
@click.option(
    "--backlog",
    default=1000,
    show_default=True,
    help="Maximum number of documents in transit at the same time.",
)
@minutes_option
@click.option(
    "--seed",
    default=1,
    show_default=True,
    help="Random seed that determines the order of the documents.",
)
@add_server_options
@second_opinion_option
@add_output_options("day")
@click.pass_context
def day(
    context: click.Context,
    scale: float,
    workers: int,
    examiners: int,
    backlog: int,
    minutes: float | None,
    seed: int,
    amqp: str | None,
    pg: str | None,
    second_opinion: bool,
    output: BenchOutputOptions,
) -> None:
    """Measure performance with one day of national traffic.

    The simulated traffic includes documents, confirmations, statuses and their ledger entries.

    Statuses make up 61% of the packages. Documents range from 30 kB to 10 MB and have 3.6
    recipients on average. Time is measured from the first submission until all deliveries are
    confirmed and covered by a signed checkpoint. A full day writes about 20 GB to the home folder
    of the axis.

    Results are printed as a table on a terminal, and as one JSON object otherwise. The exit code is
    1 if any package was lost, duplicated or refused, or if the machine was not under full load.

    \b
    Examples:
      axis bench day
      axis bench day --scale 1 --workers 2
      axis bench day --scale 1 --minutes 60
    """
    from adapters.tools.bench.day import DayBenchOptions, run_day_bench

    bench = DayBenchOptions(
        scale=scale,
        workers=workers,
        examiners=examiners,
        second_opinion=second_opinion,
        backlog=backlog,
        minutes=minutes,
        seed=seed,
    )

    def measure(where: BenchServers, home: Path) -> dict[str, Any]:
        return run_day_bench(bench, where, home / "run", print_message)

    report_results(context, run_on_servers(context.obj, measure, amqp=amqp, pg=pg), output)
