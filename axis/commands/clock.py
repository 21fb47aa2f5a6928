"""``axis clock``: run the scheduler of periodic and delayed work."""

from __future__ import annotations

import click

from axis.commands.support.authorization import with_authorization
from axis.commands.support.output import print_message
from axis.commands.support.processes import run_as_process
from axis.commands.support.session import CommandSession
from axis.trust.roles import REQUIRED_ROLES


@click.group(invoke_without_command=True)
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
    if click.get_current_context().invoked_subcommand:
        return
    import asyncio

    from axis.services.installation.resources import open_sealer
    from axis.workers.scheduler.process import SchedulerProcess, run_scheduler

    if not once:
        with run_as_process(session, "clock"):
            run_scheduler(session.settings)
        return
    settings = session.settings
    sealer = open_sealer(settings)
    asyncio.run(SchedulerProcess(session.engine, settings, sealer).run_round())
    print_message("done")


@click.command
@click.option(
    "--yes", is_flag=True, help="Apply the changes. Without this option, they are only shown."
)
@click.pass_obj
def confirm(session: CommandSession, yes: bool) -> None:
    """Confirm that this machine's date and time are correct.

    Signing, expiry and reports then resume. Check the year first, because expiry cannot be undone.

    \b
    Examples:
      axis clock confirm
      axis clock confirm --yes --why "đã chỉnh lại đồng hồ"
    """
    from datetime import UTC, datetime

    from axis.errors import format_vietnam_time
    from axis.services.installation.system_clock import confirm_time

    now = datetime.now(UTC)
    at = format_vietnam_time(now.isoformat(), session.lang)
    if not yes:
        print_message("the clock shows {at}; add --yes to confirm it", at=at)
        return
    confirm_time(session.engine, now)
    print_message("confirmed the time {at}", at=at)


clock.add_command(with_authorization(confirm, "clock confirm", REQUIRED_ROLES["clock confirm"]))
