"""``axis alert list|end``: list alarms, silences and alerts, and mark alarms as resolved."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import TYPE_CHECKING

import click

from axis.commands.support.language import translate
from axis.commands.support.output import (
    add_limit_option,
    add_output_format_options,
    format_table_cell,
    is_table_on_terminal,
    iter_limited,
    json_option,
    print_json_object,
    print_line,
    print_message,
    print_paragraph,
    print_rows,
    use_pager,
)

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from axis.commands.support.session import CommandSession


@click.command("list")
@click.option("--all", "over", is_flag=True, help="Include resolved alerts.")
@click.option(
    "--silences", "shows_silences", is_flag=True, help="List active silences instead of alerts."
)
@click.option(
    "--messages",
    "shows_messages",
    is_flag=True,
    help="List notifications and their delivery results instead of alerts.",
)
@add_limit_option(100, "Maximum number of notifications, starting with the newest, or 0 for all.")
@add_output_format_options
@click.pass_context
def list_(
    context: click.Context,
    over: bool,
    shows_silences: bool,
    shows_messages: bool,
    limit: int | None,
    as_json: bool,
) -> None:
    """List active alerts, newest first.

    The exit code is 1 if any active alert has not been acknowledged.

    \b
    Examples:
      axis alert list
      axis alert list --all --json
      axis alert list --silences
      axis alert list --messages
    """
    from axis.errors import FaultCategory, Refusal
    from axis.operations.alerts.decide import is_silenced
    from axis.services.installation.alarms import list_alarms

    session: CommandSession = context.obj
    if shows_silences or shows_messages:
        _print_silences_or_messages(session, messages=shows_messages, limit=limit, as_json=as_json)
        return
    alarms, silences = list_alarms(session.engine, now=datetime.now(UTC), over=over)
    lang = session.lang
    rows = []
    for alarm, care in alarms:
        refusal = Refusal(code=alarm.code, fault=FaultCategory.OUTAGE, facts=alarm.facts)
        rows.append(
            {
                "code": alarm.code,
                "subject": alarm.subject,
                "since": alarm.first_at,
                "last": alarm.last_at,
                "times": alarm.times,
                "over": alarm.ended_at,
                "seen_to_by": care.acked_by if care else None,
                "told_at": care.told_at if care else None,
                "silenced": is_silenced(alarm, silences),
                "text": refusal.text(lang),
                "next": refusal.hint(lang),
            }
        )
    columns = (
        *("code", "subject", "since", "times"),
        *(["over"] if over else []),
        *("seen_to_by", "silenced", "text", "next"),
    )
    if not rows and not as_json:
        print_message("no active alerts")
    elif is_table_on_terminal():
        _print_alarms(rows)
    else:
        headings = (*columns[:-4], "acknowledged_by", *columns[-3:])
        print_rows(rows, as_json=as_json, columns=columns, headings=headings)
    if any(row["over"] is None and row["seen_to_by"] is None for row in rows):
        context.exit(1)


def _print_alarms(rows: Sequence[Mapping[str, object]]) -> None:
    """Print each alarm as a block of lines.

    An alarm's text is too long for a table column.
    """
    with use_pager() as out:
        for row in rows:
            print_paragraph(str(row["text"]), out=out)
            print_paragraph(f"  → {row['next']}", out=out)
            facts = {name: row[name] for name in ("since", "times", "over")}
            facts |= {"acknowledged_by": row["seen_to_by"], "silenced": row["silenced"] or None}
            shown = [
                f"{translate(name.replace('_', ' '))}: {format_table_cell(name, value)}"
                for name, value in facts.items()
                if value is not None
            ]
            print_line(f"  {', '.join(shown)}", out=out)
            print_line(f"  {row['code']} {row['subject']}", out=out)


def _print_silences_or_messages(
    session: CommandSession, *, messages: bool, limit: int | None, as_json: bool
) -> None:
    from axis.operations.alerts.targets import describe_target
    from axis.services.installation.alarms import list_alarms, list_alert_messages

    rows: list[dict[str, object]]
    columns: tuple[str, ...]
    if messages:
        rows = [
            {
                "made_at": message.made_at,
                "kind": message.kind,
                "channel": message.channel,
                "target": describe_target(session.settings.alerts, message.target),
                "alarms": len(message.alarms),
                "sent_at": message.sent_at,
                "tries": message.tries,
                "answer": message.answer,
                "message_id": message.id,
            }
            for message in iter_limited(
                list_alert_messages(session.engine, limit and limit + 1), limit
            )
        ]
        columns = ("made_at", "kind", "channel", "target", "alarms", "sent_at", "answer")
    else:
        rows = [
            {
                "id": silence.id,
                "code": silence.code,
                "subject": silence.subject,
                "until": silence.until,
                "by": silence.made_by,
                "why": silence.why,
            }
            for silence in list_alarms(session.engine, now=datetime.now(UTC))[1]
        ]
        columns = ("id", "code", "subject", "until", "by", "why")
    print_rows(rows, as_json=as_json, columns=columns)


@click.command
@click.argument("code")
@click.argument("subject")
@json_option
@click.pass_obj
def end(session: CommandSession, code: str, subject: str, as_json: bool) -> None:
    """Mark an alert as resolved.

    The alert is raised again if the problem recurs.

    \b
    Examples:
      axis alert end signature.verifiers-disagree 5d0c4f5e-0f0a-5d0e-9a44-1c7d0b5e2f10
      axis alert end examine.resource-limit 5d0c4f5e-0f0a-5d0e-9a44-1c7d0b5e2f10 --why "đã xem"
    """
    from axis.services.installation.alarms import resolve_alarm

    resolve_alarm(session.engine, code, subject, now=datetime.now(UTC))
    if as_json:
        print_json_object({"code": code, "subject": subject, "over": True})
        return
    print_message("over: {code} {subject}", code=code, subject=subject)
