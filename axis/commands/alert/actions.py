"""``axis alert ack|silence|test``: acknowledge alarms, silence them, and send a test message."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING
from uuid import UUID, uuid4

import click

from axis.commands.support.output import json_option, rows_option, say, show_object, show_rows
from axis.commands.support.selection import SILENCE, Age
from axis.errors import AxisError

if TYPE_CHECKING:
    from axis.commands.support.session import Session


@click.command
@click.argument("code")
@click.argument("subject")
@click.option("--why", help="What is done about it, for whoever looks next.")
@json_option
@click.pass_obj
def ack(session: Session, code: str, subject: str, why: str | None, as_json: bool) -> None:
    """Say that somebody sees to an alarm: nobody is told of it again until it is over.

    \b
    Examples:
      axis alert ack doctor.disk /var/lib/axis/bodies
      axis alert ack doctor.system-quiet vpubnd-h49 --why "đã gọi, đang nâng cấp"
    """
    from axis.services.accounts.os_account import account
    from axis.services.installation.alarms import acknowledge_alarm

    who = account()
    acknowledge_alarm(session.engine, code, subject, who=who, why=why, now=datetime.now(UTC))
    if as_json:
        show_object({"code": code, "subject": subject, "seen_to_by": who})
        return
    say("{who} sees to: {code} {subject}", who=who, code=code, subject=subject)


@click.command
@click.argument("code", default="*")
@click.argument("subject", default="*")
@click.option("--for", "length", type=Age(), help="For how long: 30m, 2h, 3d.")
@click.option("--end", "ends", type=SILENCE, help="End this silence instead.")
@click.option("--why", help="Why, for whoever wonders about the quiet.")
@json_option
@click.pass_obj
def silence(
    session: Session,
    code: str,
    subject: str,
    length: timedelta | None,
    ends: UUID | None,
    why: str | None,
    as_json: bool,
) -> None:
    """Keep quiet about alarms for a while; what still goes on afterwards is told then.

    CODE and SUBJECT may have * in them; without them everything is silent.

    \b
    Examples:
      axis alert silence --for 2h --why "bảo trì máy chủ"
      axis alert silence doctor.system-quiet "vpubnd-*" --for 3d
      axis alert silence --end 5d0c4f5e-0f0a-4d0e-9a44-1c7d0b5e2f10
    """
    from axis.services.accounts.os_account import account
    from axis.services.installation.alarms import end_silence, silence_alarms

    now = datetime.now(UTC)
    if (length is None) == (ends is None):
        raise click.UsageError("say for how long (--for 2h), or which one ends (--end ID)")
    if ends is not None:
        if not end_silence(session.engine, ends, now=now):
            raise AxisError("alert.silence-unknown", id=str(ends))
        if as_json:
            show_object({"id": ends, "until": now})
        else:
            say("over: silence {ends}", ends=ends)
        return
    assert length is not None  # noqa: S101  exactly one option was given
    until = now + length
    made = silence_alarms(
        session.engine, code, subject, until=until, who=account(), why=why, now=now
    )
    if as_json:
        show_object({"id": made, "code": code, "subject": subject, "until": until})
    else:
        say(
            "silent about {code} {subject} until {until}: {id}",
            code=code,
            subject=subject,
            until=until,
            id=made,
        )


@click.command
@rows_option
@click.pass_context
def test(context: click.Context, as_json: bool) -> None:
    """Send a test message to everybody whom alarms are told to; exit 1 where one did not arrive.

    \b
    Examples:
      axis alert test
      axis alert test --json
    """
    import asyncio

    from axis.operations.alerts.compose import MAIL, write
    from axis.operations.alerts.decide import Kind
    from axis.operations.alerts.send import check_settings, targets
    from axis.operations.alerts.watch import LEASE, Watch
    from axis.services.installation.alarms import add_messages

    session: Session = context.obj
    settings = session.settings.alerts
    check_settings(settings)
    whom = [*targets(settings), *((MAIL, address) for address in settings.escalate_to)]
    if not whom:
        raise AxisError("alert.nobody")
    now = datetime.now(UTC)
    made = [
        # Claimed until the lease ends; after that, `axis clock` retries what was not sent here.
        replace(message, due_at=now + LEASE)
        for message in write(Kind.TEST, (), dict.fromkeys(whom), round_of=str(uuid4()), now=now)
    ]
    add_messages(session.engine, made)
    watch = Watch(session.engine, session.settings, clock=lambda: datetime.now(UTC))
    failures = asyncio.run(watch.send_these(made))
    rows = [
        {
            "channel": message.channel,
            "target": message.target,
            "sent": error is None,
            "code": error.code if error else None,
            "reason": str(error.facts.get("reason") or "") if error else None,
        }
        for message, error in zip(made, failures, strict=True)
    ]
    show_rows(rows, as_json=as_json, columns=("channel", "target", "sent", "code", "reason"))
    if any(failures):
        context.exit(1)
