"""The ``axis bench doors`` command, which benchmarks the HTTP API on this machine."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

import click

from adapters.tools.bench.commands.options import (
    BenchOutputOptions,
    add_output_options,
    add_server_options,
    parse_connection_counts,
    report_results,
    run_on_servers,
)
from axis.commands.support.output import print_message

if TYPE_CHECKING:
    from pathlib import Path

    from adapters.tools.bench.servers import BenchServers


@click.command
@click.option("--trips", default=2000, show_default=True, help="Round trips of each measurement.")
@click.option("--size", default=26000, show_default=True, help="Bytes of the attachment, Base64.")
@click.option(
    "--connections",
    default="1,16,128",
    show_default=True,
    help="Numbers of connections, with commas between.",
)
@click.option("--polls", default=1000, show_default=True, help="Idle long polls; 0: none.")
@click.option("--large/--no-large", default=True, help="50 MB up and down.")
@click.option(
    "--minutes", type=click.FloatRange(min=0.1), help="Spread over so long; default: at full speed."
)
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
    amqp: str | None,
    pg: str | None,
    output: BenchOutputOptions,
) -> None:
    """Measure round trips over HTTP: submit, verdict, mailbox, fetch, confirm; and the memory.

    Prints one JSON object, on a terminal a table. Exits 1 if an answer was wrong.

    \b
    Examples:
      axis bench doors
      axis bench doors --trips 500 --connections 16 --polls 0 --no-large
      axis bench doors --trips 36000 --size 5000 --connections 4 --polls 0 --minutes 60
    """
    from adapters.tools.bench.apis import ApiBenchOptions, run_api_bench

    bench = ApiBenchOptions(
        trips=trips,
        size_bytes=size,
        connections=parse_connection_counts(connections),
        polls=polls,
        large=large,
        minutes=minutes,
    )

    def measure(where: BenchServers, home: Path) -> dict[str, Any]:
        return run_api_bench(bench, where, home / "run", print_message)

    report_results(context, run_on_servers(context.obj, measure, amqp=amqp, pg=pg), output)
