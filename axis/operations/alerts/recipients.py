"""Combine the alert settings with the mail server that was entered in the console."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

import msgspec
import sqlalchemy as sa

from axis.durable import write_durably
from axis.operations.alerts.targets import list_alert_targets
from axis.services.installation.alarms import list_alert_messages
from axis.services.installation.records import load_record
from axis.settings import Settings
from axis.store.alarms import AlertMessage

#: The record with values for ``[alerts]``.
MAIL_RECORD: Final = "alert-mail"
#: A copy of that record in the home, for alerts while the database is down. It has no password.
_MAIL_COPY: Final = ".alert-mail.json"


def merge_mail_settings(settings: Settings, values: Mapping[str, Any]) -> Settings:
    """Return the settings with other values in ``[alerts]``."""
    values = {key: tuple(v) if isinstance(v, list) else v for key, v in values.items()}
    alerts = msgspec.structs.replace(settings.alerts, **values)
    return msgspec.structs.replace(settings, alerts=alerts)


def load_mail_settings(engine: sa.Engine, settings: Settings) -> Settings:
    """Add the values from the console, unless the settings file names a mail server."""
    if settings.alerts.smtp_host:
        return settings
    return merge_mail_settings(settings, load_record(engine, MAIL_RECORD))


def copy_mail_settings(engine: sa.Engine, settings: Settings) -> None:
    """Update the file that :func:`read_mail_settings_copy` reads, if the disk allows it."""
    path, values = settings.path(_MAIL_COPY), load_record(engine, MAIL_RECORD)
    with suppress(OSError):
        if (data := msgspec.json.encode(values)) != (path.read_bytes() if path.exists() else b"{}"):
            write_durably(path, data, mode=0o600)


def read_mail_settings_copy(settings: Settings) -> Settings:
    """Return what :func:`load_mail_settings` has last returned, without using the database."""
    with suppress(OSError, msgspec.DecodeError):
        if not settings.alerts.smtp_host:
            values = msgspec.json.decode(settings.path(_MAIL_COPY).read_bytes())
            return merge_mail_settings(settings, values)
    return settings


def list_latest_notifications(
    engine: sa.Engine, settings: Settings, *, with_escalation: bool = False
) -> dict[str, AlertMessage | None]:
    """Return each current recipient of alerts with the latest message that was tried for it."""
    tried = {m.target: m for m in reversed(list_alert_messages(engine)) if m.answer}
    alerts = load_mail_settings(engine, settings).alerts
    targets = list_alert_targets(alerts, with_escalation=with_escalation)
    return {target: tried.get(target) for _, target in targets}
