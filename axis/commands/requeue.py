"""``axis requeue``: resubmit pending packages, and rebuild the receivers' queues."""

from __future__ import annotations

import click

from axis.commands.support.language import translate
from axis.commands.support.ledger_files import progress_bar
from axis.commands.support.output import json_option, say, show_object
from axis.commands.support.session import Session


@click.command
@click.argument("system_ids", metavar="[SYSTEM]…", nargs=-1)
@click.option("--yes", is_flag=True, help="Do it; without it, only show what would be done.")
@json_option
@click.pass_context
def requeue(context: click.Context, system_ids: tuple[str, ...], yes: bool, as_json: bool) -> None:
    """Give back to the queues what they lost, and to the relay what was set aside.

    Packages that systems, or all, sent and that have no verdict are judged again. The queues of
    these systems are told of every delivery that is not confirmed; a notice that is there already
    comes twice then, which receivers know by the delivery's id. Exits 3 where RabbitMQ did not take
    a notice.

    \b
    Examples:
      axis requeue --yes
      axis requeue vpubnd-h49 --json
    """
    import asyncio
    from datetime import UTC, datetime

    from axis.services.deliveries.requeue import requeue as rebuild
    from axis.services.deliveries.stuck import count_unconfirmed
    from axis.services.packages.pending import Resubmission

    session: Session = context.obj
    settings, engine = session.settings, session.engine
    counts, packages = count_unconfirmed(engine, system_ids)
    if not yes:
        if packages and as_json:
            show_object({"packages": packages})
        elif packages:
            say("packages that would be judged: {count}", count=packages)
        for system_id, count in counts.items():
            if as_json:
                show_object({"system_id": system_id, "open": count})
            else:
                say(
                    "{system_id}: would be told of {count} deliveries",
                    system_id=system_id,
                    count=count,
                )
        say("repeat it with --yes")
        return
    resubmission = Resubmission(engine=engine, amqp=settings.amqp, clock=lambda: datetime.now(UTC))
    packages = asyncio.run(resubmission.again(system_ids or None))
    if packages and as_json:
        show_object({"packages": packages})
    elif packages:
        say("packages that are judged now: {count}", count=packages)
    size = sum(counts.values())
    with progress_bar(translate("requeue")) as progress:
        told = 0

        def on_told(count: int) -> None:
            nonlocal told
            told += count
            progress(told, max(size, told))

        done = asyncio.run(
            rebuild(engine, settings.amqp, counts, clock=lambda: datetime.now(UTC), told=on_told)
        )
    for rebuilt in done:
        if as_json:
            show_object(
                {"system_id": rebuilt.system_id, "told": rebuilt.told, "untold": rebuilt.untold}
            )
        else:
            say(
                "{system_id}: told of {told} deliveries, {untold} not taken",
                system_id=rebuilt.system_id,
                told=rebuilt.told,
                untold=rebuilt.untold,
            )
    if any(rebuilt.untold for rebuilt in done):
        context.exit(3)
