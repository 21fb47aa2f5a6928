"""The ``axis bench doors`` command, which benchmarks the HTTP API on this machine."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from adapters.tools.bench.commands.options import (
    BenchOutputOptions,
    add_output_options,
    add_server_options,
    minutes_option,
    parse_connection_counts,
    report_results,
    run_on_servers,
)
from axis.commands.support.output import print_message

if TYPE_CHECKING:
    from pathlib import Path

    from adapters.tools.bench.servers import BenchServers


@click.command
@click.option(
    "--trips", default=2000, show_default=True, help="Number of round trips per measurement."
)
@click.option(
    "--size",
    default=26000,
    show_default=True,
    help="Attachment size in bytes, after Base64 encoding.",
)
@click.option(
    "--connections",
    default="1,16,128",
    show_default=True,
    help="Comma-separated list of connection counts to measure.",
)
@click.option(
    "--polls",
    default=1000,
    show_default=True,
    help="Number of idle long polls to hold open. Use 0 to skip this measurement.",
)
@click.option(
    "--large/--no-large",
    default=True,
    help="Also measure the upload and download of a 50 MB package.",
)
@minutes_option
@click.option(
    "--communes",
    type=click.IntRange(2, 5000),
    help="Instead of round trips, send one circular to this many systems that wait in long polls.",
)
@click.option("--restart", is_flag=True, help="Kill the gateway in the middle of the circular.")
@add_server_options
@add_output_options("doors")
@click.pass_context
def doors(
    context: click.Context,
    trips: int,
    size: int,
    connections: str,
    polls: int,
    large: bool,
    minutes: float | None,
    communes: int | None,
    restart: bool,
    amqp: str | None,
    pg: str | None,
    output: BenchOutputOptions,
) -> None:
    """Measure round trips and memory usage of the HTTP API.

    In each round trip, a package is submitted and validated. The recipient then lists its mailbox,
    fetches the package and confirms the delivery.

    Results are printed as a table on a terminal, and as one JSON object otherwise. The exit code is
    1 if any response was incorrect.

    \b
    Examples:
      axis bench doors
      axis bench doors --trips 500 --connections 16 --polls 0 --no-large
      axis bench doors --trips 36000 --size 5000 --connections 4 --polls 0 --minutes 60
      axis bench doors --communes 3321 --restart
    """
    from adapters.tools.bench.apis import ApiBenchOptions, run_api_bench
    from adapters.tools.bench.communes import run_communes_bench

    bench = ApiBenchOptions(
        trips=trips,
        size_bytes=size,
        connections=parse_connection_counts(connections),
        polls=polls,
        large=large,
        minutes=minutes,
    )

    def measure(where: BenchServers, home: Path) -> dict[str, Any]:
        if communes:
            return run_communes_bench(communes, where, home / "run", print_message, restart=restart)
        return run_api_bench(bench, where, home / "run", print_message)

    report_results(context, run_on_servers(context.obj, measure, amqp=amqp, pg=pg), output)
