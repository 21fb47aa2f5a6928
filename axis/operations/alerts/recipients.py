"""Combine the alert settings with the mail server that was entered in the console."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

import msgspec
import sqlalchemy as sa

from axis.operations.alerts.send import list_alert_targets
from axis.services.installation.alarms import list_alert_messages
from axis.services.installation.records import load_record
from axis.settings import Settings
from axis.store.alarms import AlertMessage

#: The record with values for ``[alerts]``.
MAIL_RECORD: Final = "alert-mail"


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


def list_latest_notifications(
    engine: sa.Engine, settings: Settings
) -> dict[str, AlertMessage | None]:
    """Return each current recipient of alerts with the latest message that was tried for it."""
    tried = {m.target: m for m in reversed(list_alert_messages(engine)) if m.answer}
    targets = list_alert_targets(load_mail_settings(engine, settings).alerts)
    return {target: tried.get(target) for _, target in targets}
