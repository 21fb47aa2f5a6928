"""``axis courier``: run the process that pushes notifications to webhooks."""

from __future__ import annotations

import click

from axis.commands.support.output import say
from axis.commands.support.session import Session


@click.command
@click.option("--once", is_flag=True, help="Push once what is due, and end.")
@click.pass_obj
def courier(session: Session, once: bool) -> None:
    """Push notices of deliveries to systems' webhooks until told to stop; more of them may run.

    \b
    Examples:
      axis courier
      axis courier --once
    """
    import asyncio

    from axis.services.systems.webhooks.keys import read_courier_key
    from axis.workers.serve.startup import begin
    from axis.workers.webhooks.process import Courier, work

    settings = session.settings
    if not once:
        begin(settings, "courier")
        work(settings)
        return
    key = read_courier_key(settings.path(settings.courier.key))

    async def push() -> None:
        sender = Courier(session.engine, settings, key)
        try:
            await sender.round(wait=True)
        finally:
            await sender.close()

    asyncio.run(push())
    say("done")
