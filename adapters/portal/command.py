"""The ``axis portal`` command, which runs the process that forwards calls to the Portal."""

from __future__ import annotations

from typing import TYPE_CHECKING

import click

from axis.commands.support.processes import run_as_process

if TYPE_CHECKING:
    from axis.commands.support.session import CommandSession


@click.command
@click.pass_obj
def portal(session: CommandSession) -> None:
    """Forward dossiers to the National Public Service Portal.

    The process runs until it is stopped, and needs the forwarding settings in [portal]. `axis
    serve` also starts it if those are set. Only one such process is active at a time.

    \b
    Examples:
      axis portal
      AXIS_HOME=var/axis axis portal
    """
    from adapters.portal.forwarder import run_portal_forwarder

    with run_as_process(session, "portal"):
        run_portal_forwarder(session.settings)
