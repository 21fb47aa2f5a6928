"""``axis bench http`` and ``axis bench portal``: measure submissions over HTTP on this machine."""

from __future__ import annotations

import socket
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from adapters.tools.bench.commands.options import (
    BenchOutputOptions,
    add_output_options,
    add_server_options,
    attachment_size_option,
    examiners_option,
    measured_docs_option,
    parse_connection_counts,
    report_results,
    run_on_servers,
)
from axis.commands.support.language import translate
from axis.commands.support.output import print_message

if TYPE_CHECKING:
    from adapters.tools.bench.servers import BenchServers
    from adapters.tools.bench.submissions import BenchTarget


@click.command("http")
@measured_docs_option
@attachment_size_option
@click.option(
    "--connections",
    default="16,1",
    show_default=True,
    help="Comma-separated list of connection counts to measure.",
)
@examiners_option
@click.option(
    "--receipts",
    is_flag=True,
    help="Request signed receipts in the responses, and fetch the receipts again afterwards.",
)
@click.option(
    "--beside",
    metavar="URL",
    help="URL of another server on this machine to compare with. The two servers are measured "
    "alternately.",
)
@click.option(
    "--requests",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="File of requests to send to the --beside server. Each request consists of a header "
    "line followed by the body. The header line has three tab-separated fields: an ID that "
    "the response must contain, the media type and the body length.",
)
@click.option(
    "--pid", type=int, help="Process ID of the --beside server, used to measure its CPU time."
)
@add_server_options
@add_output_options("http")
@click.pass_context
def http(
    context: click.Context,
    docs: int,
    size: int,
    connections: str,
    examiners: int,
    receipts: bool,
    beside: str | None,
    requests: Path | None,
    pid: int | None,
    amqp: str | None,
    pg: str | None,
    output: BenchOutputOptions,
) -> None:
    """Measure package submission over persistent HTTP connections.

    Each signed package is timed until its validation result arrives.

    Results are printed as a table on a terminal, and as one JSON object otherwise. The exit code is
    1 if any package was lost, duplicated or refused.

    \b
    Examples:
      axis bench http --connections 16 --receipts
      axis bench http --beside http://127.0.0.1:8080/as4 --requests as4.bin
    """
    from adapters.tools.bench.submissions import SubmissionBenchOptions, run_submission_bench

    if (beside is None) != (requests is None):
        raise click.UsageError(translate("--beside and --requests must be used together"))
    bench = SubmissionBenchOptions(
        docs=docs,
        size_bytes=size,
        connections=parse_connection_counts(connections),
        examiners=examiners,
        receipts=receipts,
        beside=_parse_target(beside, pid) if beside is not None else None,
        requests=requests,
    )

    def measure(where: BenchServers, home: Path) -> dict[str, Any]:
        return run_submission_bench(bench, where, home / "run", print_message)

    report_results(context, run_on_servers(context.obj, measure, amqp=amqp, pg=pg), output)


@click.command("portal")
@measured_docs_option
@add_server_options
@add_output_options("portal")
@click.pass_context
def portal(
    context: click.Context, docs: int, amqp: str | None, pg: str | None, output: BenchOutputOptions
) -> None:
    """Compare dossier synchronization with package submission.

    Calls to the Portal API and signed packages are sent alternately over 16 connections. The result
    is the median ratio of their rates in three pairs of runs.

    \b
    Examples:
      axis bench portal
      axis bench portal --docs 3000 --json
    """
    from adapters.tools.bench.portal import run_portal_bench

    def measure(where: BenchServers, home: Path) -> dict[str, Any]:
        return run_portal_bench(docs, where, home / "run")

    report_results(context, run_on_servers(context.obj, measure, amqp=amqp, pg=pg), output)


def _parse_target(url: str, pid: int | None) -> BenchTarget:
    """Parse the URL of the server to compare against.

    The server must be local, because it receives the full benchmark load.
    """
    from urllib.parse import urlsplit

    from adapters.tools.bench.submissions import BenchTarget

    parts = urlsplit(url)
    if parts.scheme != "http" or parts.hostname not in ("127.0.0.1", "::1", "localhost"):
        raise click.UsageError(
            translate(
                "--beside must be an HTTP URL on this machine, such as http://127.0.0.1:8080/"
            )
        )
    port = parts.port or 80
    try:
        socket.create_connection((parts.hostname, port), timeout=5).close()
    except OSError as error:
        raise click.UsageError(f"--beside {url}: {error.strerror or error}") from error
    return BenchTarget(
        host=parts.hostname,
        port=port,
        path=parts.path or "/",
        pids={"beside": pid} if pid else {},
    )
