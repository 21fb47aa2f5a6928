"""``axis bench relay`` and ``fanout``: measure the relay on this machine."""

from __future__ import annotations

from pathlib import Path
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
    from adapters.tools.bench.servers import BenchServers


@click.command
@click.option("--docs", default=5000, show_default=True, help="How many packages.")
@click.option("--size", default=5000, show_default=True, help="Bytes of the attachment, Base64.")
@click.option("--workers", default=2, show_default=True, help="Relay processes.")
@click.option("--examiners", default=1, show_default=True, help="Processes of each that read.")
@add_server_options
@click.option("--pairs", default=1, show_default=True, help="How often to measure.")
@click.option(
    "--floor",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Yardstick script to run in turn on the same servers; prints the ratio of the medians.",
)
@click.option("--scaling", is_flag=True, help="Measure with one worker, two, … up to --workers.")
@click.option(
    "--second-opinion/--no-second-opinion",
    default=True,
    help="Verify each signature by two implementations.",
)
@add_output_options("relay")
@click.pass_context
def relay(
    context: click.Context,
    docs: int,
    size: int,
    workers: int,
    examiners: int,
    amqp: str | None,
    pg: str | None,
    pairs: int,
    floor: Path | None,
    scaling: bool,
    second_opinion: bool,
    output: BenchOutputOptions,
) -> None:
    """Measure signed packages per second from the intake to confirmed delivery notices.

    Prints one JSON object, on a terminal a table. Exits 1 if anything was lost, doubled or
    refused, or if the machine was not loaded.

    \b
    Examples:
      axis bench relay --docs 5000 --size 30000 --html relay.html
      axis bench relay --pairs 3 --floor floor.py
    """
    from adapters.tools.bench.baseline import run_with_baseline
    from adapters.tools.bench.relay import RelayBenchOptions, run_scaling_bench

    if scaling and (floor is not None or pairs > 1):
        raise click.UsageError("--scaling goes without --floor and --pairs")
    bench = RelayBenchOptions(
        docs=docs,
        size_bytes=size,
        workers=workers,
        examiners=examiners,
        second_opinion=second_opinion,
    )

    def measure(where: BenchServers, home: Path) -> dict[str, Any]:
        if scaling:
            return run_scaling_bench(bench, where, home)
        return run_with_baseline(bench, where, home, pairs=pairs, script=floor, say=print_message)

    report_results(context, run_on_servers(context.obj, measure, amqp=amqp, pg=pg), output)


@click.command
@click.argument("script", type=click.Path(exists=True, dir_okay=False, path_type=Path))
@click.option("--pairs", default=3, show_default=True, help="How often to measure each size.")
@click.option("--workers", default=2, show_default=True, help="Relay processes.")
@click.option("--examiners", default=1, show_default=True, help="Processes of each that read.")
@click.option(
    "--size",
    "sizes",
    type=int,
    multiple=True,
    help="Bytes of the attachment, Base64; may repeat. Default: 5000, 30000 and 300000.",
)
@click.option("--docs", type=int, help="Packages of a run; default: some seconds' worth.")
@add_server_options
@add_output_options("floor")
@click.pass_context
def floor(
    context: click.Context,
    script: Path,
    pairs: int,
    workers: int,
    examiners: int,
    sizes: tuple[int, ...],
    docs: int | None,
    amqp: str | None,
    pg: str | None,
    output: BenchOutputOptions,
) -> None:
    """Measure the relay beside a yardstick at several sizes, in turn, and print the ratios.

    SCRIPT takes --amqp, --pg, --size, --docs and --workers, and prints one JSON object with
    docs_per_s. Each figure is the median of its runs. Prints one JSON object, on a terminal a
    table. Exits 1 if anything was lost, doubled or refused, or if the machine was not loaded.

    \b
    Examples:
      axis bench floor floor.py --pairs 3
      axis bench floor floor.py --size 30000 --examiners 0
    """
    from adapters.tools.bench.baseline import PACKAGE_COUNT_BY_SIZE, compare_at_sizes
    from adapters.tools.bench.relay import RelayBenchOptions

    def measure(where: BenchServers, home: Path) -> dict[str, Any]:
        benches = [
            RelayBenchOptions(
                docs=docs or usual,
                size_bytes=size,
                workers=workers,
                examiners=examiners,
            )
            for size, usual in (
                (size, PACKAGE_COUNT_BY_SIZE.get(size, 2000))
                for size in sizes or PACKAGE_COUNT_BY_SIZE
            )
        ]
        return compare_at_sizes(benches, where, home, pairs=pairs, script=script, say=print_message)

    report_results(context, run_on_servers(context.obj, measure, amqp=amqp, pg=pg), output)


@click.command
@click.option("--docs", default=10, show_default=True, help="How many circulars.")
@click.option("--offices", default=3321, show_default=True, help="Offices that each goes to.")
@click.option("--systems", default=34, show_default=True, help="Systems that serve them.")
@click.option("--workers", default=2, show_default=True, help="Relay processes.")
@add_server_options
@add_output_options("fanout")
@click.pass_context
def fanout(
    context: click.Context,
    docs: int,
    offices: int,
    systems: int,
    workers: int,
    amqp: str | None,
    pg: str | None,
    output: BenchOutputOptions,
) -> None:
    """Measure circulars to every commune: deliveries recorded and announced per second.

    Prints one JSON object, on a terminal a table. Exits 1 if anything was lost, doubled or
    refused.

    \b
    Examples:
      axis bench fanout
      axis bench fanout --docs 3 --offices 123000 --systems 200
    """
    from adapters.tools.bench.relay import FanoutBenchOptions, run_fanout_bench

    bench = FanoutBenchOptions(docs=docs, offices=offices, systems=systems, workers=workers)

    def measure(where: BenchServers, home: Path) -> dict[str, Any]:
        return run_fanout_bench(bench, where, home / "run")

    report_results(context, run_on_servers(context.obj, measure, amqp=amqp, pg=pg), output)


@click.command
@click.option("--offices", default=123_000, show_default=True, help="Size of the country.")
@click.option("--pg", help="PostgreSQL database without tables; default: a SQLite file.")
@add_output_options("directory")
@click.pass_context
def directory(
    context: click.Context, offices: int, pg: str | None, output: BenchOutputOptions
) -> None:
    """Measure the directory: import, load, memory, resolution, refresh.

    Prints one JSON object, on a terminal a table.

    \b
    Examples:
      axis bench directory
      axis bench directory --offices 20000 --pg postgresql://axis@db/empty
    """
    from adapters.tools.bench.directory import run_directory_bench
    from adapters.tools.bench.validity import find_unsafe_settings

    unsafe = find_unsafe_settings(pg) if pg else []
    figures = (
        {"wrong": unsafe}
        if unsafe
        else run_directory_bench({"offices": offices, "database_url": pg})
    )
    report_results(context, figures, output)
