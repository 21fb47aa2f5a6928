"""List and validate the recipients of alerts."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable, Iterator
from email.utils import getaddresses
from typing import Final

from axis.addresses import get_server_name, redact_address
from axis.errors import AxisError
from axis.sections import AlertSettings
from axis.services.systems.webhooks.addresses import validate_webhook_url

MAIL_CHANNEL: Final = "mail"
WEBHOOK_CHANNEL: Final = "webhook"
_SMTP_SECURITY_MODES: Final = ("starttls", "tls", "none")
_ATOM: Final = r"[\w!#$%&'*+/=?^`{|}~-]+"
_MAIL_ADDRESS: Final = re.compile(rf"{_ATOM}(\.{_ATOM})*@([\w-]+(\.[\w-]+)*|\[[\w.:]+\])")


def parse_mail_addresses(entries: Iterable[str]) -> list[str]:
    """Return the distinct addresses in a setting, whose entries can hold names or lists.

    A malformed entry is returned unchanged, so that its error can name it.
    """
    found = (address or entry for entry in entries for _, address in getaddresses([entry]))
    return list(dict.fromkeys(found))


def list_mail_targets(entries: Iterable[str]) -> list[tuple[str, str]]:
    """Return a (channel, address) pair for each address, so that each is retried separately."""
    return [(MAIL_CHANNEL, address) for address in parse_mail_addresses(entries)]


def name_webhooks(settings: AlertSettings) -> dict[str, str]:
    """Return the URLs by their names in the database, which omit any token in the path or query."""
    return {
        f"https://{get_server_name(url)}/#{hashlib.sha256(url.encode()).hexdigest()[:8]}": url
        for url in settings.webhooks
    }


def describe_target(settings: AlertSettings, target: str) -> str:
    """Return the address of a stored recipient, for a command that can read the settings."""
    return redact_address(url) if (url := name_webhooks(settings).get(target)) else target


def list_alert_targets(
    settings: AlertSettings, *, with_escalation: bool = False
) -> list[tuple[str, str]]:
    """Return a (channel, address) pair for each recipient that receives every alert."""
    mail = list_mail_targets(
        [*settings.mail_to, *(settings.escalate_to if with_escalation else ())]
    )
    return [
        *mail,
        *((WEBHOOK_CHANNEL, name) for name in name_webhooks(settings)),
    ]


def is_mail_entry(entry: str) -> bool:
    """Return whether a text consists of valid mail addresses."""
    found = parse_mail_addresses([entry])
    return entry.isprintable() and bool(found) and all(map(_MAIL_ADDRESS.fullmatch, found))


def iter_setting_problems(settings: AlertSettings) -> Iterator[tuple[str, AxisError]]:
    """Yield the key and the error of each invalid or missing setting."""

    def refuse(key: str, got: str, expected: str) -> tuple[str, AxisError]:
        return key, AxisError("alert.settings", key=key, got=got, expected=expected)

    if settings.smtp_security not in _SMTP_SECURITY_MODES:
        yield refuse("smtp_security", settings.smtp_security, ", ".join(_SMTP_SECURITY_MODES))
    lang: str = settings.lang  # a program's own settings have not been validated
    if lang not in ("vi", "en"):
        yield refuse("lang", lang, "vi, en")
    if (settings.mail_to or settings.escalate_to) and not settings.smtp_host:
        yield refuse("smtp_host", "–", "the host name of the mail server")
    for key, entries in (
        ("mail_to", settings.mail_to),
        ("escalate_to", settings.escalate_to),
        ("mail_from", [settings.mail_from] if settings.mail_from else []),
    ):
        if invalid := [entry for entry in entries if not is_mail_entry(entry)]:
            yield refuse(key, ", ".join(invalid), "NAME@DOMAIN")
    for url in settings.webhooks:
        try:
            validate_webhook_url(url)
        except AxisError as error:
            reason = error.facts["reason"]
            yield "webhooks", AxisError(error.code, url=get_server_name(url), reason=reason)
