"""``axis bench fairness``: measure the latency of urgent documents during a backlog."""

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
@click.option("--circulars", default=40, show_default=True, help="Circulars to every office.")
@click.option("--large", default=60, show_default=True, help="Documents of 10 MB.")
@click.option("--offices", default=3321, show_default=True, help="Offices that each goes to.")
@click.option("--every-ms", default=50, show_default=True, help="Between two express documents.")
@click.option("--workers", default=2, show_default=True, help="Relay processes.")
@click.option("--examiners", default=1, show_default=True, help="Processes of each that read.")
@add_server_options
@add_output_options("fairness")
@click.pass_context
def fairness(
    context: click.Context,
    circulars: int,
    large: int,
    offices: int,
    every_ms: int,
    workers: int,
    examiners: int,
    amqp: str | None,
    pg: str | None,
    output: BenchOutputOptions,
) -> None:
    """Measure how long an express document takes while circulars and large documents go on.

    Its way ends when its receiver has confirmed it; the aim is 1 s for 99 of 100. Prints one JSON
    object, on a terminal a table. Exits 1 if anything was lost, doubled or refused, or if fewer
    than 100 express documents went beside the flood.

    \b
    Examples:
      axis bench fairness
      axis bench fairness --circulars 100 --every-ms 20
    """
    from adapters.tools.bench.fairness import FairnessBenchOptions, run_fairness_bench

    bench = FairnessBenchOptions(
        circulars=circulars,
        large=large,
        offices=offices,
        every_s=every_ms / 1000,
        workers=workers,
        examiners=examiners,
    )

    def measure(where: BenchServers, home: Path) -> dict[str, Any]:
        return run_fairness_bench(bench, where, home / "run", print_message)

    report_results(context, run_on_servers(context.obj, measure, amqp=amqp, pg=pg), output)
