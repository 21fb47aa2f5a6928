"""``axis bench fairness``: measure the latency of urgent documents during a backlog."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from adapters.tools.bench.commands.options import (
    BenchOutputOptions,
    add_output_options,
    add_server_options,
    circular_offices_option,
    examiners_option,
    report_results,
    run_on_servers,
)
from axis.commands.support.output import print_message

if TYPE_CHECKING:
    from pathlib import Path

    from adapters.tools.bench.servers import BenchServers


@click.command
@click.option(
    "--circulars", default=40, show_default=True, help="Number of circulars to send to all offices."
)
@click.option("--large", default=60, show_default=True, help="Number of 10 MB documents to send.")
@circular_offices_option
@click.option(
    "--every-ms",
    default=50,
    show_default=True,
    help="Interval between urgent documents, in milliseconds.",
)
@click.option("--workers", default=2, show_default=True, help="Number of relay processes.")
@examiners_option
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
    """Measure the latency of urgent documents under heavy load.

    The background load consists of circulars and large documents.

    Latency is measured until the recipient confirms the document. The target is 1 s at the 99th
    percentile.

    Results are printed as a table on a terminal, and as one JSON object otherwise. The exit code is
    1 if any package was lost, duplicated or refused, or if fewer than 100 urgent documents were
    sent during the background load.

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
