"""``axis metrics``: run the process that serves metrics to Prometheus."""

from __future__ import annotations

import click

from axis.commands.support.processes import prevent_restart
from axis.commands.support.session import CommandSession


@click.command
@click.option("--host", help="Address to listen on. Default: the [metrics] host setting.")
@click.option(
    "--port",
    type=click.IntRange(1, 65535),
    help="Port to listen on. Default: the [metrics] port setting.",
)
@click.pass_obj
def metrics(session: CommandSession, host: str | None, port: int | None) -> None:
    """Serve metrics for Prometheus.

    The process runs until it is stopped. Run one instance on each machine. `axis serve` already
    includes one.

    \b
    Examples:
      axis metrics
      axis metrics --host 10.0.0.5 --port 8049
    """
    import msgspec

    from axis.commands.support.output import print_message
    from axis.workers.serve.metrics import run_metrics_server

    with prevent_restart(session):
        settings = session.settings
    configured = settings.metrics
    changed = msgspec.structs.replace(
        configured, host=host or configured.host, port=port or configured.port
    )
    run_metrics_server(
        msgspec.structs.replace(settings, metrics=changed),
        told=lambda at: print_message(
            "serving metrics at http://{host}:{port}/metrics", host=changed.host, port=at
        ),
    )
