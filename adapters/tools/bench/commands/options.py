"""Provide the options, working folder, database and output that all benchmarks share."""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any, TypeVar

import click

from axis.commands.support.language import translate
from axis.commands.support.output import print_json_object, print_message, print_table
from axis.commands.support.session import CommandSession
from axis.formats.bounded import read_file

if TYPE_CHECKING:
    from adapters.tools.bench.differences import MetricDifference
    from adapters.tools.bench.servers import BenchServers

_F = TypeVar("_F", bound=Callable[..., Any])

minutes_option = click.option(
    "--minutes",
    type=click.FloatRange(min=0.1),
    help="Spread the load over this number of minutes. By default, the benchmark runs at full "
    "speed.",
)
second_opinion_option = click.option(
    "--second-opinion/--no-second-opinion",
    default=True,
    help="Verify each signature with two independent implementations.",
)
attachment_size_option = click.option(
    "--size",
    default=5000,
    show_default=True,
    help="Attachment size in bytes, after Base64 encoding.",
)
examiners_option = click.option(
    "--examiners",
    default=1,
    show_default=True,
    help="Number of validation processes per relay process. With 0, the relay validates packages "
    "itself.",
)
circular_offices_option = click.option(
    "--offices",
    default=3321,
    show_default=True,
    help="Number of offices that receive each circular.",
)
measured_docs_option = click.option(
    "--docs",
    type=click.IntRange(min=1),
    default=1000,
    show_default=True,
    help="Number of packages per measurement.",
)


@dataclass(frozen=True, slots=True, kw_only=True)
class BenchOutputOptions:
    """The options that control how benchmark results are displayed."""

    bench: str
    form: str | None  #: ``json`` or ``table``; None: a table on a terminal, else JSON
    html: Path | None
    before: Mapping[str, Any] | None  #: results of an earlier run to compare with
    load: float  #: load average of the machine in the minute before the run


def add_output_options(bench: str) -> Callable[[_F], _F]:
    """Add ``--json``, ``--table``, ``--html`` and ``--compare`` to a command.

    The command receives them together in its ``output`` parameter.
    """

    def give(function: _F) -> _F:
        @click.option(
            "--json",
            "form",
            flag_value="json",
            help="Print the results as JSON, even on a terminal.",
        )
        @click.option(
            "--table",
            "form",
            flag_value="table",
            help="Print the results as a table, even if the output is redirected.",
        )
        @click.option(
            "--html",
            type=click.Path(dir_okay=False, writable=True, path_type=Path),
            help="Also write an HTML report with charts to this file.",
        )
        @click.option(
            "--compare",
            type=click.Path(exists=True, dir_okay=False, path_type=Path),
            help="Compare the results with this file, saved from an earlier run with --json.",
        )
        @wraps(function)
        def called(
            *args: Any, form: str | None, html: Path | None, compare: Path | None, **given: Any
        ) -> Any:
            before = _read_previous_results(compare, bench) if compare else None
            load = round(os.getloadavg()[0], 2)
            output = BenchOutputOptions(bench=bench, form=form, html=html, before=before, load=load)
            return function(*args, output=output, **given)

        return called  # type: ignore[return-value]

    return give


def _read_previous_results(compare: Path, bench: str) -> Mapping[str, Any]:
    """Read the results of an earlier benchmark run for comparison.

    They are read before the new run starts.
    """
    from adapters.tools.bench.differences import parse_results

    return parse_results(read_file(compare), bench=bench, source=str(compare))


def add_server_options(function: _F) -> _F:
    """Add ``--amqp`` and ``--pg`` to a command."""
    function = click.option(
        "--pg",
        help="URL of the PostgreSQL server to use. By default, a temporary server is started.",
    )(function)
    return click.option(
        "--amqp",
        help="URL of the RabbitMQ server to use. By default, a temporary server is started.",
    )(function)


def parse_connection_counts(connections: str) -> list[int]:
    """Parse the comma-separated numbers in the ``--connections`` option."""
    try:
        return [int(word) for word in connections.split(",")]
    except ValueError as error:
        raise click.UsageError(
            translate("--connections must be a comma-separated list of numbers")
        ) from error


@contextmanager
def open_bench_folder(session: CommandSession) -> Iterator[Path]:
    """Yield an empty folder for one benchmark, and remove it afterwards."""
    home = session.settings.path("bench")
    shutil.rmtree(home, ignore_errors=True)
    home.mkdir(parents=True)
    try:
        yield home
    finally:
        shutil.rmtree(home, ignore_errors=True)


@contextmanager
def open_bench_database(home: Path, pg: str | None) -> Iterator[str]:
    """Yield the given PostgreSQL URL, or start a temporary server and yield its URL."""
    if pg is not None:
        yield pg
        return
    from adapters.tools.servers.postgresql import PrivatePostgreSQL

    with PrivatePostgreSQL(home / "postgresql", disposable=True) as server:
        yield server.url


def run_on_servers(
    session: CommandSession,
    measure: Callable[[BenchServers, Path], dict[str, Any]],
    *,
    amqp: str | None,
    pg: str | None,
) -> dict[str, Any]:
    """Run a benchmark on RabbitMQ and PostgreSQL and return its results.

    If PostgreSQL could lose a commit, nothing is measured and the result only lists the unsafe
    settings.
    """
    from adapters.tools.bench.servers import open_servers
    from adapters.tools.bench.validity import find_unsafe_settings

    with open_bench_folder(session) as home, open_servers(amqp, pg, home) as where:
        if unsafe := find_unsafe_settings(where.pg):
            return {"wrong": unsafe}
        return measure(where, home)


def report_results(
    context: click.Context, results: Mapping[str, Any], output: BenchOutputOptions
) -> None:
    """Print the benchmark results and exit with status 1 if they are invalid.

    The reasons why they are invalid are printed first.
    """
    from adapters.tools.bench.differences import compare_results
    from adapters.tools.bench.machine import describe_machine

    wrong = list(results.get("wrong", ()))
    for line in wrong:
        print_message(line)
    shown: dict[str, Any] = {"wrong": wrong} if wrong else {}
    machine = describe_machine() | {"load_before": output.load}
    shown |= {"bench": output.bench, **results, "wrong": wrong, "machine": machine}
    compared = compare_results(output.before, shown) if output.before is not None else []
    if output.html is not None:
        output.html.write_text(_render_results_page(shown, compared), encoding="utf-8")
        print_message("HTML report written to {file}", file=output.html)
    if output.form == "table" or (output.form is None and sys.stdout.isatty()):
        _print_results_table(shown, compared)
    else:
        if output.before is not None:
            shown["compared"] = [difference.row for difference in compared]
        print_json_object(shown)
    if wrong:
        context.exit(1)


def _print_results_table(results: Mapping[str, Any], compared: Sequence[MetricDifference]) -> None:
    from adapters.tools.bench.differences import flatten_results

    rows = [(f"machine.{name}", str(value)) for name, value in results["machine"].items()]
    rows += [(name, _format_cell(value)) for name, value in flatten_results(results).items()]
    if not compared:
        print_table(("figure", "value"), rows)
        return
    changes = {
        difference.figure: (f"{difference.before:g}", difference.change) for difference in compared
    }
    table = [(name, value, *changes.get(name, ("", ""))) for name, value in rows]
    print_table(("figure", "value", "before", "change"), table)


def _render_results_page(results: Mapping[str, Any], compared: Sequence[MetricDifference]) -> str:
    from adapters.tools.bench.page import render_results_page

    words = {
        "wrong": translate("these results are not valid"),
        "machine": translate("machine"),
        "figures": translate("figures"),
        "figure": translate("figure"),
        "before": translate("before"),
        "now": translate("now"),
        "change": translate("change"),
    }
    return render_results_page(
        results, title=f"axis bench {results['bench']}", words=words, compared=compared
    )


def _format_cell(value: object) -> str:
    return f"{value:g}" if isinstance(value, float) else str(value)
