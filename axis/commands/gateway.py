"""``axis gateway``: run the HTTP API as a separate process."""

from __future__ import annotations

import click

from axis.commands.support.processes import run_as_process
from axis.commands.support.session import CommandSession


@click.command
@click.option("--host", help="Address to listen on. Default: the [gateway] host setting.")
@click.option(
    "--port",
    type=click.IntRange(0, 65535),
    help="Port to listen on. Default: the [gateway] port setting.",
)
@click.pass_obj
def gateway(session: CommandSession, host: str | None, port: int | None) -> None:
    """Run the HTTP gateway.

    The gateway runs until it is stopped. Several instances can run behind a load balancer.

    \b
    Examples:
      axis gateway
      axis gateway --host 0.0.0.0 --port 8443
    """
    import msgspec

    with run_as_process(session, "gateway"):
        settings = session.settings
        gateway = settings.gateway
        session.adapters.serve_gateway(
            msgspec.structs.replace(
                settings,
                gateway=msgspec.structs.replace(
                    gateway, host=host or gateway.host, port=gateway.port if port is None else port
                ),
            )
        )
