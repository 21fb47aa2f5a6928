"""``axis bench relay`` and ``fanout``: measure the relay on this machine."""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from adapters.tools.bench.commands.options import (
    BenchOutputOptions,
    add_output_options,
    add_server_options,
    attachment_size_option,
    circular_offices_option,
    examiners_option,
    report_results,
    run_on_servers,
    second_opinion_option,
)
from axis.commands.support.language import translate
from axis.commands.support.output import print_message

if TYPE_CHECKING:
    from adapters.tools.bench.servers import BenchServers


@click.command
@click.option(
    "--docs",
    type=click.IntRange(min=1),
    default=5000,
    show_default=True,
    help="Number of packages to send.",
)
@attachment_size_option
@click.option("--workers", default=2, show_default=True, help="Number of relay processes.")
@examiners_option
@add_server_options
@click.option("--pairs", default=1, show_default=True, help="Number of benchmark runs.")
@click.option(
    "--floor",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Baseline script to run alternately with the relay on the same servers. The ratio of "
    "the median results is printed.",
)
@click.option(
    "--scaling",
    is_flag=True,
    help="Repeat the measurement for each number of relay processes from 1 to --workers.",
)
@second_opinion_option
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
    """Measure relay throughput in signed packages per second.

    Time is measured from the intake queue until RabbitMQ has confirmed the delivery notifications.

    Results are printed as a table on a terminal, and as one JSON object otherwise. The exit code is
    1 if any package was lost, duplicated or refused, or if the machine was not under full load.

    \b
    Examples:
      axis bench relay --docs 5000 --size 30000 --html relay.html
      axis bench relay --pairs 3 --floor floor.py
    """
    from adapters.tools.bench.baseline import run_with_baseline
    from adapters.tools.bench.relay import RelayBenchOptions, run_scaling_bench

    if scaling and (floor is not None or pairs > 1):
        raise click.UsageError(translate("--scaling cannot be used with --floor or --pairs"))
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
@click.option(
    "--pairs", default=3, show_default=True, help="Number of runs for each attachment size."
)
@click.option("--workers", default=2, show_default=True, help="Number of relay processes.")
@examiners_option
@click.option(
    "--size",
    "sizes",
    type=int,
    multiple=True,
    help="Attachment size in bytes, after Base64 encoding. Can be repeated. The default sizes "
    "are 5000, 30000 and 300000.",
)
@click.option(
    "--docs",
    type=click.IntRange(min=1),
    help="Number of packages per run. By default, the number is chosen so that a run takes a few "
    "seconds.",
)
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
    """Compare relay throughput with a baseline script.

    The relay and SCRIPT run alternately at several attachment sizes, and the throughput ratios are
    printed.

    SCRIPT must accept --amqp, --pg, --size, --docs and --workers, and print one JSON object with
    the field docs_per_s. Each reported value is the median of its runs.

    Results are printed as a table on a terminal, and as one JSON object otherwise. The exit code is
    1 if any package was lost, duplicated or refused, or if the machine was not under full load.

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
@click.option(
    "--docs",
    type=click.IntRange(min=1),
    default=10,
    show_default=True,
    help="Number of circulars to send.",
)
@circular_offices_option
@click.option(
    "--systems",
    default=34,
    show_default=True,
    help="Number of systems that serve the recipient offices.",
)
@click.option("--workers", default=2, show_default=True, help="Number of relay processes.")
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
    """Measure the delivery rate for circulars sent to every commune.

    The benchmark reports how many deliveries are recorded and notified per second.

    Results are printed as a table on a terminal, and as one JSON object otherwise. The exit code is
    1 if any package was lost, duplicated or refused.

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
@click.option(
    "--offices",
    default=123_000,
    show_default=True,
    help="Number of offices in the generated directory.",
)
@click.option(
    "--pg",
    help="URL of a PostgreSQL database that has no tables. By default, a SQLite file is used.",
)
@add_output_options("directory")
@click.pass_context
def directory(
    context: click.Context, offices: int, pg: str | None, output: BenchOutputOptions
) -> None:
    """Measure the performance of the office directory.

    The benchmark covers importing, loading and refreshing the directory, its memory usage, and
    recipient lookups.

    Results are printed as a table on a terminal, and as one JSON object otherwise.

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
