"""``axis gateway``: run the HTTP API as a separate process."""

from __future__ import annotations

import click

from axis.commands.support.session import CommandSession


@click.command
@click.option("--host", help="Address to listen on; default: [gateway] host.")
@click.option("--port", type=click.IntRange(0, 65535), help="Port; default: [gateway] port.")
@click.pass_obj
def gateway(session: CommandSession, host: str | None, port: int | None) -> None:
    """Run the HTTP doors until told to stop; more of them may run behind a load balancer.

    \b
    Examples:
      axis gateway
      axis gateway --host 0.0.0.0 --port 8443
    """
    import msgspec

    from axis.workers.serve.startup import initialize_process

    settings = session.settings
    initialize_process(settings, "gateway")
    gateway = settings.gateway
    session.adapters.serve_gateway(
        msgspec.structs.replace(
            settings,
            gateway=msgspec.structs.replace(
                gateway, host=host or gateway.host, port=gateway.port if port is None else port
            ),
        )
    )
