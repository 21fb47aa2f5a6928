"""``axis bench http``: measure submissions over HTTP on this machine."""

from __future__ import annotations

import socket
from pathlib import Path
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
    from adapters.tools.bench.servers import BenchServers
    from adapters.tools.bench.submissions import BenchTarget


@click.command("http")
@click.option("--docs", default=1000, show_default=True, help="Packages of each measurement.")
@click.option("--size", default=5000, show_default=True, help="Bytes of the attachment, Base64.")
@click.option(
    "--connections",
    default="16,1",
    show_default=True,
    help="Numbers of connections, with commas between.",
)
@click.option("--examiners", default=1, show_default=True, help="Processes of each that read.")
@click.option(
    "--receipts", is_flag=True, help="Want signed receipts in the answers, and fetch them again."
)
@click.option("--beside", metavar="URL", help="Another server on this machine to measure in turn.")
@click.option(
    "--requests",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="What the other server gets: each request a line with an id that the answer must"
    " contain, media type and length, with tabs between, and then the body.",
)
@click.option("--pid", type=int, help="Process of the other server, to count its processor time.")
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
    """Measure signed packages over kept connections, each until its result.

    Prints one JSON object, on a terminal a table. Exits 1 if anything was lost, doubled or
    refused.

    \b
    Examples:
      axis bench http --connections 16 --receipts
      axis bench http --beside http://127.0.0.1:8080/as4 --requests as4.bin
    """
    from adapters.tools.bench.submissions import SubmissionBenchOptions, run_submission_bench

    if (beside is None) != (requests is None):
        raise click.UsageError("--beside and --requests go together")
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


def _parse_target(url: str, pid: int | None) -> BenchTarget:
    """Parse the URL of the server to compare against.

    The server must be local, because it receives the full benchmark load.
    """
    from urllib.parse import urlsplit

    from adapters.tools.bench.submissions import BenchTarget

    parts = urlsplit(url)
    if parts.scheme != "http" or parts.hostname not in ("127.0.0.1", "::1", "localhost"):
        raise click.UsageError(
            "--beside takes a URL of this machine, such as http://127.0.0.1:8080/"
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
