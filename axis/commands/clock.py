"""``axis clock``: run the scheduler of periodic and delayed work."""

from __future__ import annotations

import click

from axis.commands.support.output import say
from axis.commands.support.session import Session


@click.command
@click.option("--once", is_flag=True, help="Do once what is due, and end.")
@click.pass_obj
def clock(session: Session, once: bool) -> None:
    """Run the clock: tell again, release, expire and remind when the time has come.

    \b
    Examples:
      axis clock
      axis clock --once
    """
    import asyncio

    from axis.services.installation.resources import open_sealer
    from axis.workers.scheduler.process import Clock, work
    from axis.workers.serve.startup import begin

    settings = session.settings
    if not once:
        begin(settings, "clock")
        work(settings)
        return
    sealer = open_sealer(settings)
    asyncio.run(Clock(session.engine, settings, sealer).round())
    say("done")
