"""``axis alert ack|silence|test``: acknowledge alarms, silence them, and send a test message."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING
from uuid import UUID

import click

from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_output_format_options,
    json_option,
    print_json_object,
    print_message,
    print_rows,
)
from axis.commands.support.selection import SILENCE_ID_TYPE, DurationParamType
from axis.errors import AxisError

if TYPE_CHECKING:
    from axis.commands.support.session import CommandSession


@click.command
@click.argument("code")
@click.argument("subject")
@click.option("--why", help="Note for other operators on how the alert is being handled.")
@json_option
@click.pass_obj
def ack(session: CommandSession, code: str, subject: str, why: str | None, as_json: bool) -> None:
    """Acknowledge an alert.

    No further notifications are sent until the alert is resolved.

    \b
    Examples:
      axis alert ack doctor.disk /var/lib/axis/bodies
      axis alert ack doctor.system-quiet vpubnd-h49 --why "đã gọi, đang nâng cấp"
    """
    from axis.services.accounts.os_account import get_os_account
    from axis.services.installation.alarms import acknowledge_alarm

    who = get_os_account()
    acknowledge_alarm(session.engine, code, subject, who=who, why=why, now=datetime.now(UTC))
    if as_json:
        print_json_object({"code": code, "subject": subject, "seen_to_by": who})
        return
    print_message(
        "{who} acknowledged the alert {code} {subject}", who=who, code=code, subject=subject
    )


@click.command
@click.argument("code", default="*")
@click.argument("subject", default="*")
@click.option(
    "--for",
    "length",
    type=DurationParamType(),
    help="Duration of the silence, such as 30m, 2h or 3d.",
)
@click.option(
    "--end",
    "ends",
    type=SILENCE_ID_TYPE,
    help="End the silence with this ID instead of creating a new one.",
)
@click.option("--why", help="Reason for silencing the alerts, shown to other operators.")
@json_option
@click.pass_obj
def silence(
    session: CommandSession,
    code: str,
    subject: str,
    length: timedelta | None,
    ends: UUID | None,
    why: str | None,
    as_json: bool,
) -> None:
    """Silence alert notifications for a period of time.

    Notifications are sent for any alerts that are still active when the silence ends.

    CODE and SUBJECT may contain the wildcard *. If both are omitted, all alerts are silenced.

    \b
    Examples:
      axis alert silence --for 2h --why "bảo trì máy chủ"
      axis alert silence doctor.system-quiet "vpubnd-*" --for 3d
      axis alert silence --end 5d0c4f5e-0f0a-4d0e-9a44-1c7d0b5e2f10
    """
    from axis.services.accounts.os_account import get_os_account
    from axis.services.installation.alarms import end_silence, silence_alarms

    now = datetime.now(UTC)
    if (length is None) == (ends is None):
        raise click.UsageError(
            translate("specify either a duration (--for 2h) or a silence to end (--end ID)")
        )
    if ends is not None:
        if not end_silence(session.engine, ends, now=now):
            raise AxisError("alert.silence-unknown", id=str(ends))
        if as_json:
            print_json_object({"id": ends, "until": now})
        else:
            print_message("ended silence {ends}", ends=ends)
        return
    assert length is not None  # noqa: S101  exactly one option was given
    until = now + length
    made = silence_alarms(
        session.engine, code, subject, until=until, who=get_os_account(), why=why, now=now
    )
    if as_json:
        print_json_object({"id": made, "code": code, "subject": subject, "until": until})
    else:
        print_message(
            "silenced alerts matching {code} {subject} until {until} (silence ID: {id})",
            code=code,
            subject=subject,
            until=until,
            id=made,
        )


@click.command
@add_output_format_options
@click.pass_context
def test(context: click.Context, as_json: bool) -> None:
    """Send a test notification to all alert recipients.

    The exit code is 1 if any notification could not be delivered.

    \b
    Examples:
      axis alert test
      axis alert test --json
    """
    from axis.operations.alerts.targets import describe_target
    from axis.operations.alerts.watch import send_test_alerts

    session: CommandSession = context.obj
    results = send_test_alerts(session.engine, session.settings)
    rows = [
        {
            "channel": message.channel,
            "target": describe_target(session.settings.alerts, message.target),
            "sent": error is None,
            "code": error.code if error else None,
            "reason": str(error.facts.get("reason") or "") if error else None,
        }
        for message, error in results
    ]
    print_rows(rows, as_json=as_json, columns=("channel", "target", "sent", "code", "reason"))
    if any(error for _, error in results):
        context.exit(1)
