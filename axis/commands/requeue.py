"""``axis requeue``: resubmit pending packages, and rebuild the receivers' queues."""

from __future__ import annotations

import click

from axis.commands.support.language import translate
from axis.commands.support.ledger_files import show_progress_bar
from axis.commands.support.output import json_option, print_json_object, print_message
from axis.commands.support.session import CommandSession


@click.command
@click.argument("system_ids", metavar="[SYSTEM]…", nargs=-1)
@click.option(
    "--yes",
    is_flag=True,
    help="Rebuild the queues. Without this option, the planned actions are only shown.",
)
@json_option
@click.pass_context
def requeue(context: click.Context, system_ids: tuple[str, ...], yes: bool, as_json: bool) -> None:
    """Rebuild delivery queues and resubmit pending packages.

    The command applies to the given systems, or to all systems if none is given. Their packages
    that have no validation result are resubmitted to the relay. A notification is published to
    their queues for each unconfirmed delivery.

    A notification that is still in the queue arrives twice, and the recipient can detect the
    duplicate by its delivery ID. Exits with 3 if RabbitMQ did not accept a notification.

    \b
    Examples:
      axis requeue --yes
      axis requeue vpubnd-h49 --json
    """
    import asyncio
    from datetime import UTC, datetime

    from axis.services.deliveries.requeue import requeue_deliveries
    from axis.services.deliveries.stuck import count_unconfirmed_messages
    from axis.services.packages.pending import PackageResubmitter

    session: CommandSession = context.obj
    settings, engine = session.settings, session.engine
    counts, packages = count_unconfirmed_messages(engine, system_ids)
    if not yes:
        if packages and as_json:
            print_json_object({"packages": packages})
        elif packages:
            print_message(
                "packages that would be resubmitted for validation: {count}", count=packages
            )
        for system_id, count in counts.items():
            if as_json:
                print_json_object({"system_id": system_id, "open": count})
            else:
                print_message(
                    "{system_id}: would be notified of {count} deliveries",
                    system_id=system_id,
                    count=count,
                )
        print_message("run the command again with --yes to proceed")
        return
    resubmission = PackageResubmitter(
        engine=engine, amqp=settings.amqp, clock=lambda: datetime.now(UTC)
    )
    packages = asyncio.run(resubmission.resubmit_all(system_ids or None))
    if packages and as_json:
        print_json_object({"packages": packages})
    elif packages:
        print_message("packages resubmitted for validation: {count}", count=packages)
    size = sum(counts.values())
    with show_progress_bar(translate("requeue")) as progress:
        told = 0

        def on_told(count: int) -> None:
            nonlocal told
            told += count
            progress(told, max(size, told))

        done = asyncio.run(
            requeue_deliveries(
                engine, settings.amqp, counts, clock=lambda: datetime.now(UTC), told=on_told
            )
        )
    for rebuilt in done:
        if as_json:
            print_json_object(
                {"system_id": rebuilt.system_id, "told": rebuilt.told, "untold": rebuilt.untold}
            )
        else:
            print_message(
                "{system_id}: {told} delivery notifications published, {untold} not "
                "accepted by RabbitMQ",
                system_id=rebuilt.system_id,
                told=rebuilt.told,
                untold=rebuilt.untold,
            )
    if any(rebuilt.untold for rebuilt in done):
        context.exit(3)
