"""``axis bench growth``: measure the cost of a document when millions are stored already."""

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
@click.option(
    "--history",
    type=click.IntRange(min=1),
    default=1_000_000,
    show_default=True,
    help="How many documents went before.",
)
@click.option(
    "--beside",
    type=click.IntRange(min=1),
    default=10_000,
    show_default=True,
    help="How many in the other database.",
)
@click.option(
    "--docs",
    type=click.IntRange(min=1),
    default=3000,
    show_default=True,
    help="How many packages a run.",
)
@click.option("--workers", default=2, show_default=True, help="Relay processes.")
@click.option(
    "--pairs",
    type=click.IntRange(min=1),
    default=3,
    show_default=True,
    help="How often to measure in each database.",
)
@add_server_options
@add_output_options("growth")
@click.pass_context
def growth(
    context: click.Context,
    history: int,
    beside: int,
    docs: int,
    workers: int,
    pairs: int,
    amqp: str | None,
    pg: str | None,
    output: BenchOutputOptions,
) -> None:
    """Measure what documents and questions cost after many others and after few.

    The relay, a system's mailbox, trace and a step of a purge, in turn in both. Prints one JSON
    object, on a terminal a table. Exits 1 if anything was lost, doubled or refused. Ten million
    documents of the past need some 20 GB and half an hour.

    \b
    Examples:
      axis bench growth
      axis bench growth --history 10000000 --pairs 5
    """
    from adapters.tools.bench.growth import GrowthBenchOptions, run_growth_bench

    bench = GrowthBenchOptions(history=history, few=beside, docs=docs, workers=workers, pairs=pairs)

    def measure(where: BenchServers, home: Path) -> dict[str, Any]:
        return run_growth_bench(bench, where, home, print_message)

    report_results(context, run_on_servers(context.obj, measure, amqp=amqp, pg=pg), output)
