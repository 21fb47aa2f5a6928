"""``axis bench ledger``: measure the ledger on this machine."""

from __future__ import annotations

import click

from adapters.tools.bench.commands.options import (
    BenchOutputOptions,
    add_output_options,
    open_bench_database,
    open_bench_folder,
    report_results,
)


@click.command
@click.option(
    "--entries", default=200_000, show_default=True, help="Number of ledger entries to append."
)
@click.option(
    "--workers", default=2, show_default=True, help="Number of processes that append entries."
)
@click.option(
    "--pg",
    help="URL of an empty PostgreSQL database to use. By default, a temporary server is started.",
)
@click.option(
    "--proof-log",
    default=1_000_000,
    show_default=True,
    help="Number of entries in the ledger used to measure proof generation.",
)
@click.option(
    "--processes", type=int, help="Number of verification processes. The default is one per CPU."
)
@add_output_options("ledger")
@click.pass_context
def ledger(
    context: click.Context,
    entries: int,
    workers: int,
    pg: str | None,
    proof_log: int,
    processes: int | None,
    output: BenchOutputOptions,
) -> None:
    """Measure the performance of the ledger.

    The benchmark covers appending, sequencing and signing entries, generating proofs from Merkle
    tree tiles, and verifying the entire ledger.

    Results are printed as a table on a terminal, and as one JSON object otherwise. The exit code is
    1 if ledger verification fails.

    \b
    Examples:
      axis bench ledger
      axis bench ledger --entries 1000000 --proof-log 10000000
    """
    import os

    from adapters.tools.bench.ledger import LedgerBenchOptions, run_ledger_bench
    from adapters.tools.bench.validity import find_unsafe_settings

    bench = LedgerBenchOptions(
        entries=entries,
        workers=workers,
        proof_log=proof_log,
        processes=processes or os.cpu_count() or 1,
    )
    with open_bench_folder(context.obj) as home, open_bench_database(home, pg) as url:
        unsafe = find_unsafe_settings(url)
        figures = {"wrong": unsafe} if unsafe else run_ledger_bench(bench, url, home)
    report_results(context, figures, output)
