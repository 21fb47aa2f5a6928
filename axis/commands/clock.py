"""``axis clock``: run the scheduler of periodic and delayed work."""

from __future__ import annotations

import click

from axis.commands.support.output import print_message
from axis.commands.support.session import CommandSession


@click.command
@click.option("--once", is_flag=True, help="Run the jobs that are due once, then exit.")
@click.pass_obj
def clock(session: CommandSession, once: bool) -> None:
    """Run the scheduler.

    The scheduler resends notifications, releases and expires deliveries, and sends reminders when
    they are due.

    \b
    Examples:
      axis clock
      axis clock --once
    """
    import asyncio

    from axis.services.installation.resources import open_sealer
    from axis.workers.scheduler.process import SchedulerProcess, run_scheduler
    from axis.workers.serve.startup import initialize_process

    settings = session.settings
    if not once:
        initialize_process(settings, "clock")
        run_scheduler(settings)
        return
    sealer = open_sealer(settings)
    asyncio.run(SchedulerProcess(session.engine, settings, sealer).run_round())
    print_message("done")
