"""``axis bench day``: relay a simulated day of nationwide traffic on this machine."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from adapters.tools.bench.commands.options import (
    BenchOutputOptions,
    add_output_options,
    add_server_options,
    report_results,
    run_on_servers,
)
from axis.commands.support.output import print_message

if TYPE_CHECKING:
    from pathlib import Path

    from adapters.tools.bench.servers import BenchServers


@click.command
@click.option("--scale", default=0.1, show_default=True, help="1 is a day: 90,323 packages.")
@click.option("--workers", default=2, show_default=True, help="Relay processes.")
@click.option("--examiners", default=0, show_default=True, help="Processes of each that read.")
@click.option("--backlog", default=1000, show_default=True, help="Documents under way at once.")
@click.option(
    "--minutes", type=click.FloatRange(min=0.1), help="Spread over so long; default: at full speed."
)
@click.option("--seed", default=1, show_default=True, help="Of the order of the documents.")
@add_server_options
@click.option(
    "--second-opinion/--no-second-opinion",
    default=True,
    help="Verify each signature by two implementations.",
)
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
    """Measure a day of the nation: documents, confirmations, statuses and their ledger.

    61 % statuses, documents of 30 kB to 10 MB to 3.6 offices each; counted from the first package
    handed in until everything is confirmed and covered by a signed checkpoint. A whole day writes
    some 20 GB below the axis's home. Prints one JSON object, on a terminal a table. Exits 1 if
    anything was lost, doubled or refused, or if the machine was not loaded.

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
