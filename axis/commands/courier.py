"""``axis courier``: run the process that pushes notifications to webhooks."""

from __future__ import annotations

import click

from axis.commands.support.output import print_message
from axis.commands.support.processes import run_as_process
from axis.commands.support.session import CommandSession


@click.command
@click.option("--once", is_flag=True, help="Send the notifications that are due once, then exit.")
@click.pass_obj
def courier(session: CommandSession, once: bool) -> None:
    """Run the webhook sender.

    The process sends delivery notifications to the systems' webhooks until it is stopped. Several
    instances can run at the same time.

    \b
    Examples:
      axis courier
      axis courier --once
    """
    import asyncio

    from axis.services.systems.webhooks.keys import read_webhook_key
    from axis.workers.webhooks.process import WebhookSender, run_webhook_sender

    if not once:
        with run_as_process(session, "courier"):
            run_webhook_sender(session.settings)
        return
    settings = session.settings
    key = read_webhook_key(settings.path(settings.courier.key))

    async def push() -> None:
        sender = WebhookSender(session.engine, settings, key)
        try:
            await sender.run_round(wait=True)
        finally:
            await sender.close()

    asyncio.run(push())
    print_message("done")
