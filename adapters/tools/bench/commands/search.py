"""``axis bench search``: measure how fast documents are found among millions."""

from __future__ import annotations

import click

from adapters.tools.bench.commands.options import (
    BenchOutputOptions,
    add_output_options,
    open_bench_database,
    open_bench_folder,
    report_results,
)
from axis.commands.support.output import print_message


@click.command
@click.option(
    "--docs",
    type=click.IntRange(min=1),
    default=100_000,
    show_default=True,
    help="Number of documents to generate.",
)
@click.option(
    "--offices", default=123_000, show_default=True, help="Number of offices in the directory."
)
@click.option("--asked", default=200, show_default=True, help="Number of times to run each query.")
@click.option(
    "--pg", help="URL of the PostgreSQL server to use. By default, a temporary server is started."
)
@add_output_options("search")
@click.pass_context
def search(
    context: click.Context,
    docs: int,
    offices: int,
    asked: int,
    pg: str | None,
    output: BenchOutputOptions,
) -> None:
    """Measure search, trace and console response times on generated documents.

    Results are printed as a table on a terminal, and as one JSON object otherwise. Ten million
    documents require about 20 GB and half an hour.

    \b
    Examples:
      axis bench search
      axis bench search --docs 1000000 --asked 500
    """
    from adapters.tools.bench.search import SearchBenchOptions, run_search_bench
    from adapters.tools.bench.validity import find_unsafe_settings

    with open_bench_folder(context.obj) as home, open_bench_database(home, pg) as url:
        unsafe = find_unsafe_settings(url)
        bench = SearchBenchOptions(docs=docs, asked=asked, offices=offices)
        figures = {"wrong": unsafe} if unsafe else run_search_bench(bench, url, home, print_message)
    report_results(context, figures, output)
