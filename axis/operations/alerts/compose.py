"""Compose alert messages as mail and as JSON for webhooks."""

from __future__ import annotations

import shlex
from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from email.message import EmailMessage
from email.utils import format_datetime
from typing import Any, Final
from uuid import UUID, uuid5

import msgspec

from axis import VIETNAM_TIMEZONE
from axis.bilingual import localize
from axis.errors import FaultCategory, Lang, Refusal
from axis.formats.sanitizing import to_single_line
from axis.operations.alerts.decide import AlertDecision, AlertKind
from axis.operations.alerts.targets import list_alert_targets, list_mail_targets
from axis.sections import AlertSettings
from axis.store.alarms import AlarmRecord, AlertMessage

#: The ``tag`` that a webhook's receiver must require in the signature.
ALERT_SIGNATURE_TAG: Final = "axis-alert"
_MESSAGE_ID_NAMESPACE: Final = UUID("6f2f1a52-8d0e-5a0b-9d52-2b6a3c1f7a10")
_MAX_CODES_IN_SUBJECT: Final = 5

_TEXTS: Final = {
    AlertKind.RAISED: localize("new alert"),
    AlertKind.AGAIN: localize("unacknowledged alert"),
    AlertKind.ESCALATED: localize("escalated alert"),
    AlertKind.OVER: localize("resolved"),
    AlertKind.TEST: localize("test alert"),
    "since": localize("Since"),
    "times": localize("times"),
    "next": localize("Next step"),
    "ack": localize("To acknowledge this alert, run"),
    "test": localize(
        "This is a test message from the document interconnection axis. No action is required."
    ),
    "foot": localize(
        "To list all alerts, run axis alert list. To mute notifications temporarily, run axis "
        "alert silence."
    ),
    "and": localize("and {count} more"),
}


def serialize_alarm(alarm: AlarmRecord) -> dict[str, Any]:
    """Convert an alarm to the dictionary that is stored in an alert message."""
    return {
        "code": alarm.code,
        "subject": alarm.subject,
        "facts": dict(alarm.facts),
        "first_at": alarm.first_at.isoformat(),
        "last_at": alarm.last_at.isoformat(),
        "times": alarm.times,
        "ended_at": alarm.ended_at.isoformat() if alarm.ended_at else None,
    }


def build_alert_messages(
    kind: AlertKind,
    alarms: Sequence[AlarmRecord],
    targets: Iterable[tuple[str, str]],
    *,
    round_of: str,
    now: datetime,
) -> list[AlertMessage]:
    """Build one alert message per recipient, with a deterministic message ID.

    Args:
        kind: the reason for the message.
        alarms: the alarms to report; each message contains all of them.
        targets: the (channel, address) pair of each recipient.
        round_of: a key that differs each time the same alarms are reported.
        now: the current time.
    """
    return [
        AlertMessage(
            id=uuid5(_MESSAGE_ID_NAMESPACE, f"{kind}|{round_of}|{channel}|{target}"),
            channel=channel,
            target=target,
            kind=kind.value,
            alarms=[serialize_alarm(alarm) for alarm in alarms],
            made_at=now,
            due_at=now,
        )
        for channel, target in targets
    ]


def build_due_messages(
    decision: AlertDecision, settings: AlertSettings, now: datetime
) -> list[AlertMessage]:
    """Build each recipient's messages for the alerts of a decision."""
    times = {(state.code, state.subject): state.told for state in decision.cares}
    messages = []
    for kind, alarms in decision.told.items():
        targets = list_alert_targets(settings)
        if kind is AlertKind.ESCALATED:
            targets = list_mail_targets(settings.escalate_to)
        key = "|".join(
            f"{alarm.code} {alarm.subject} {alarm.first_at.isoformat()}"
            f" {times.get((alarm.code, alarm.subject), 0)}"
            for alarm in alarms
        )
        messages += build_alert_messages(kind, alarms, targets, round_of=key, now=now)
    return messages


def build_alert_mail(message: AlertMessage, *, sender: str, name: str, lang: Lang) -> EmailMessage:
    """Render an alert message as an email.

    The Message-ID stays the same when the email is retried.
    """
    words = _select_texts(lang)
    kind = AlertKind(message.kind)
    codes = sorted({str(alarm["code"]) for alarm in message.alarms})
    shown = ", ".join(codes[:_MAX_CODES_IN_SUBJECT])
    if len(codes) > _MAX_CODES_IN_SUBJECT:
        shown += " " + words["and"].format(count=len(codes) - _MAX_CODES_IN_SUBJECT)
    subject = f"[axis {name}] {words[kind]}"
    if message.alarms:
        subject += f" ({len(message.alarms)}): {shown}"
    mail = EmailMessage()
    mail["From"] = sender
    mail["To"] = message.target
    mail["Subject"] = to_single_line(subject)
    mail["Date"] = format_datetime(message.made_at)
    mail["Message-ID"] = f"<{message.id}@{sender.rpartition('@')[2].rstrip('>') or 'axis'}>"
    mail["Auto-Submitted"] = "auto-generated"  # RFC 3834: prevents automatic replies
    mail["X-Axis-Kind"] = kind.value
    mail.set_content(_render_mail_text(message, lang))
    return mail


def _select_texts(lang: Lang) -> dict[str, str]:
    return {key: text.in_language(lang) for key, text in _TEXTS.items()}


def _render_mail_text(message: AlertMessage, lang: Lang) -> str:
    words = _select_texts(lang)
    if message.kind == AlertKind.TEST:
        return words["test"] + "\n"
    paragraphs = []
    for alarm in message.alarms:
        refusal = _alarm_to_refusal(alarm)
        lines = [
            f"{words[AlertKind(message.kind)].upper()}: {to_single_line(refusal.text(lang))}",
            f"  {alarm['code']} · {to_single_line(alarm['subject'])}",
            (
                f"  {words['since']}: {_format_local_time(alarm['first_at'])} ({words['times']}: "
                f"{alarm['times']})"
            ),
        ]
        if alarm["ended_at"] is None:
            command = f"axis alert ack {alarm['code']} {shlex.quote(alarm['subject'])}"
            lines.append(f"  {words['next']}: {to_single_line(refusal.hint(lang))}")
            lines.append(f"  {words['ack']}: {to_single_line(command)}")
        paragraphs.append("\n".join(lines))
    return "\n\n".join(paragraphs) + f"\n\n{words['foot']}\n"


def build_webhook_body(message: AlertMessage, *, name: str) -> bytes:
    """Render an alert message as the JSON body of a webhook request."""
    return msgspec.json.encode(
        {
            "message_id": message.id,
            "type": f"alert.{message.kind}",
            "installation": name,
            "made_at": message.made_at,
            "alarms": [
                {
                    **alarm,
                    "text": {"en": refusal.text("en"), "vi": refusal.text("vi")},
                    "next": {"en": refusal.hint("en"), "vi": refusal.hint("vi")},
                }
                for alarm in message.alarms
                if (refusal := _alarm_to_refusal(alarm))
            ],
        }
    )


def _alarm_to_refusal(alarm: Mapping[str, Any]) -> Refusal:
    return Refusal(code=alarm["code"], fault=FaultCategory.OUTAGE, facts=alarm["facts"])


def _format_local_time(at: str) -> str:
    return datetime.fromisoformat(at).astimezone(VIETNAM_TIMEZONE).strftime("%d/%m/%Y %H:%M")
