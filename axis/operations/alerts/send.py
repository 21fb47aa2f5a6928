"""Send an alert message by SMTP or to a webhook, signed like other webhook requests."""

from __future__ import annotations

import smtplib
import socket
import ssl
from collections.abc import Iterable, Mapping, Sequence
from datetime import UTC, datetime
from email.message import EmailMessage
from email.utils import getaddresses
from functools import cached_property
from typing import Final

from axis.errors import AxisError, Lang, describe_io_error
from axis.operations.alerts.compose import (
    ALERT_SIGNATURE_TAG,
    MAIL_CHANNEL,
    build_alert_mail,
    build_webhook_body,
)
from axis.sections import AlertSettings
from axis.services.installation.key_files import read_key_file
from axis.services.systems.webhooks.keys import read_webhook_key
from axis.services.systems.webhooks.notice import sign_webhook_request
from axis.services.systems.webhooks.transport import push_alert, validate_webhook_url
from axis.settings import Settings
from axis.store.alarms import AlertMessage
from axis.trust.tls import create_client_context, get_system_context

_SMTP_SECURITY_MODES: Final = ("starttls", "tls", "none")


def parse_mail_addresses(entries: Iterable[str]) -> list[str]:
    """Return the distinct addresses in a setting, whose entries can hold names or lists.

    A malformed entry is returned unchanged, so that the mail server's refusal names it.
    """
    found = (address or entry for entry in entries for _, address in getaddresses([entry]))
    return list(dict.fromkeys(found))


def list_mail_targets(entries: Iterable[str]) -> list[tuple[str, str]]:
    """Return a (channel, address) pair for each address, so that each is retried separately."""
    return [(MAIL_CHANNEL, address) for address in parse_mail_addresses(entries)]


def list_alert_targets(settings: AlertSettings) -> list[tuple[str, str]]:
    """Return a (channel, address) pair for each recipient that receives every alert."""
    mail = list_mail_targets(settings.mail_to)
    return [*mail, *(("webhook", url) for url in settings.webhooks)]


def check_alert_settings(settings: AlertSettings) -> None:
    """Check that alerts can be sent with these settings.

    Raises:
        AxisError: ``alert.settings``: a setting is invalid, or a required setting is missing.
        AxisError: ``webhook.url``: a URL is not allowed for webhooks.
    """
    if settings.smtp_security not in _SMTP_SECURITY_MODES:
        raise AxisError(
            "alert.settings",
            key="smtp_security",
            got=settings.smtp_security,
            expected=", ".join(_SMTP_SECURITY_MODES),
        )
    if settings.lang not in ("vi", "en"):
        raise AxisError("alert.settings", key="lang", got=settings.lang, expected="vi, en")
    if (settings.mail_to or settings.escalate_to) and not settings.smtp_host:
        raise AxisError(
            "alert.settings", key="smtp_host", got="–", expected="the host name of the mail server"
        )
    for address in (*settings.mail_to, *settings.escalate_to):
        if "@" not in address or address != "".join(address.split()):
            raise AxisError("alert.settings", key="mail_to", got=address, expected="NAME@DOMAIN")
    for url in settings.webhooks:
        validate_webhook_url(url)


def build_recipient_error(host: str, refused: Mapping[str, str]) -> AxisError:
    """Return the error for the refused recipients that :meth:`AlertSender.submit_mail` returns."""
    reason = _shorten_reply("; ".join(dict.fromkeys(refused.values())))
    return AxisError("alert.mail-unsent", host=host, target=", ".join(refused), reason=reason)


def _shorten_reply(text: str) -> str:
    return " ".join(text.split())[:200]


class AlertSender:
    """A client that sends alert messages by email and webhook."""

    def __init__(self, settings: Settings) -> None:
        alerts = settings.alerts
        self._settings = settings
        self._alerts = alerts
        self.name: Final = alerts.name or socket.gethostname()

    @cached_property
    def _webhook_tls(self) -> ssl.SSLContext:
        ca = self._settings.courier.ca
        if not ca:
            return get_system_context()
        return create_client_context(self._settings.path(ca), with_system=True)

    async def send_webhook(self, message: AlertMessage) -> str:
        """Post an alert message to its webhook and return the HTTP status as text.

        Raises:
            AxisError: the message was not delivered.
            AxisError: ``ledger.key-unreadable``: the webhook sender's key is missing.
        """
        key = read_webhook_key(self._settings.path(self._settings.courier.key))
        body = build_webhook_body(message, name=self.name)
        now = datetime.now(UTC)  # real time: receivers compare it with their own clock
        signed = sign_webhook_request(
            body, message.target, key, now=now, nonce=message.id, tag=ALERT_SIGNATURE_TAG
        )
        return f"HTTP {await push_alert(signed, self._settings, self._webhook_tls)}"

    def send_mail(self, message: AlertMessage) -> str:
        """Send an alert message by email and return a description of the result.

        Raises:
            AxisError: ``alert.mail-unsent``: the mail server did not accept the message.
            AxisError: the SMTP password file cannot be used.
        """
        alerts = self._alerts
        sender = alerts.mail_from or f"axis@{socket.getfqdn()}"
        lang: Lang = "en" if alerts.lang == "en" else "vi"
        mail = build_alert_mail(message, sender=sender, name=self.name, lang=lang)
        if refused := self.submit_mail(mail, parse_mail_addresses([message.target])):
            raise build_recipient_error(alerts.smtp_host, refused)
        return "accepted by the mail server"

    def submit_mail(self, mail: EmailMessage, recipients: Sequence[str]) -> dict[str, str]:
        """Submit an email to the mail server for the given addresses.

        Returns:
            The server's reply for each address that it refused. It accepted all other addresses.

        Raises:
            AxisError: ``alert.mail-unsent``: the mail server is unavailable or refused the email.
            AxisError: the SMTP password file cannot be used.
        """
        try:
            refused = self._send(mail, recipients)
        except smtplib.SMTPRecipientsRefused as error:
            # Nobody received the email. After a 421 reply, the error omits the other addresses.
            last_reply = list(error.recipients.values())[-1]
            refused = dict.fromkeys(recipients, last_reply) | error.recipients
        except (smtplib.SMTPException, OSError, ValueError) as error:
            raise AxisError(
                "alert.mail-unsent",
                host=self._alerts.smtp_host,
                target=", ".join(recipients),
                reason=_shorten_reply(describe_io_error(error)),
            ) from error
        return {
            address: f"{code} {text.decode(errors='replace')}"
            for address, (code, text) in refused.items()
        }

    def _send(self, mail: EmailMessage, recipients: Sequence[str]) -> dict[str, tuple[int, bytes]]:
        alerts = self._alerts
        ca = self._settings.path(alerts.smtp_ca) if alerts.smtp_ca else None
        context = create_client_context(ca, with_system=True)
        timeout = alerts.smtp_timeout_s
        server: smtplib.SMTP
        if alerts.smtp_security == "tls":
            server = smtplib.SMTP_SSL(
                alerts.smtp_host, alerts.smtp_port, timeout=timeout, context=context
            )
        else:
            server = smtplib.SMTP(alerts.smtp_host, alerts.smtp_port, timeout=timeout)
        with server:
            if alerts.smtp_security == "starttls":
                server.starttls(context=context)
            if alerts.smtp_user:
                secret = read_key_file(self._settings.path(alerts.smtp_password))
                server.login(alerts.smtp_user, secret.decode().strip())
            return server.send_message(mail, to_addrs=recipients)

    async def close(self) -> None:
        """Do nothing, because each message closes its own connection."""
