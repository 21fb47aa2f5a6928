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
    help="Number of existing documents in the large database.",
)
@click.option(
    "--beside",
    type=click.IntRange(min=1),
    default=10_000,
    show_default=True,
    help="Number of existing documents in the small database used for comparison.",
)
@click.option(
    "--docs",
    type=click.IntRange(min=1),
    default=3000,
    show_default=True,
    help="Number of packages per run.",
)
@click.option("--workers", default=2, show_default=True, help="Number of relay processes.")
@click.option(
    "--pairs",
    type=click.IntRange(min=1),
    default=3,
    show_default=True,
    help="Number of runs on each database.",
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
    """Compare performance on a large and a small database.

    The benchmark alternates between the two databases. It measures the relay, a mailbox query, a
    document trace and one purge step. Ten million existing documents require about 20 GB and half
    an hour.

    Results are printed as a table on a terminal, and as one JSON object otherwise. The exit code is
    1 if any package was lost, duplicated or refused.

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
