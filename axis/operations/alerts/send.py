"""Send an alert message by SMTP or to a webhook, signed like other webhook requests."""

from __future__ import annotations

import smtplib
import socket
import ssl
from datetime import UTC, datetime
from email.message import EmailMessage
from typing import Final

from axis.errors import AxisError, Lang
from axis.operations.alerts.compose import MAIL, TAG, body_of, mail_of
from axis.sections import AlertSettings
from axis.services.installation.key_files import read_key_file
from axis.services.systems.webhooks.keys import read_courier_key
from axis.services.systems.webhooks.notice import sign_request
from axis.services.systems.webhooks.transport import Reach, demand_url
from axis.settings import Settings
from axis.store.alarms import Message

_SECURITY: Final = ("starttls", "tls", "none")


def targets(settings: AlertSettings) -> list[tuple[str, str]]:
    """Return the (channel, address) pairs of the recipients that receive all alerts."""
    mail = [(MAIL, address) for address in settings.mail_to]
    return [*mail, *(("webhook", url) for url in settings.webhooks)]


def check_settings(settings: AlertSettings) -> None:
    """Check that alerts can be sent with these settings.

    Raises:
        AxisError: ``alert.settings``: a setting is invalid, or a required setting is missing.
        AxisError: ``webhook.url``: a URL is not allowed for webhooks.
    """
    if settings.smtp_security not in _SECURITY:
        raise AxisError(
            "alert.settings",
            key="smtp_security",
            got=settings.smtp_security,
            expected=", ".join(_SECURITY),
        )
    if settings.lang not in ("vi", "en"):
        raise AxisError("alert.settings", key="lang", got=settings.lang, expected="vi, en")
    if (settings.mail_to or settings.escalate_to) and not settings.smtp_host:
        raise AxisError(
            "alert.settings", key="smtp_host", got="–", expected="the mail server's name"
        )
    for address in (*settings.mail_to, *settings.escalate_to):
        if "@" not in address or address != "".join(address.split()):
            raise AxisError("alert.settings", key="mail_to", got=address, expected="NAME@DOMAIN")
    for url in settings.webhooks:
        demand_url(url)


class Sender:
    """A sender of alert messages by mail and webhook; call :meth:`close` after use."""

    def __init__(self, settings: Settings) -> None:
        alerts, courier = settings.alerts, settings.courier
        self._settings = settings
        self._alerts = alerts
        self.name: Final = alerts.name or socket.gethostname()
        self._reach = Reach(
            allow=courier.allow,
            timeout_s=courier.timeout_s,
            ca=settings.path(courier.ca) if courier.ca else None,
        )

    async def push(self, message: Message) -> str:
        """Post an alert message to its webhook and return the HTTP status as text.

        Raises:
            AxisError: the message was not delivered.
            AxisError: ``ledger.key-unreadable``: the webhook sender's key is missing.
        """
        key = read_courier_key(self._settings.path(self._settings.courier.key))
        body = body_of(message, name=self.name)
        now = datetime.now(UTC)  # real time: receivers compare it with their own clock
        signed = sign_request(body, message.target, key, now=now, nonce=message.id, tag=TAG)
        return f"HTTP {await self._reach.push(signed)}"

    def mail(self, message: Message) -> str:
        """Send an alert message by mail and return a description of the result.

        Raises:
            AxisError: ``alert.mail-unsent``: the mail server did not accept the message.
            AxisError: the SMTP password file cannot be used.
        """
        alerts = self._alerts
        sender = alerts.mail_from or f"axis@{socket.getfqdn()}"
        lang: Lang = "en" if alerts.lang == "en" else "vi"
        mail = mail_of(message, sender=sender, name=self.name, lang=lang)
        return self.hand_over(mail)

    def hand_over(self, mail: EmailMessage) -> str:
        """Submit an email to the mail server and return a description of the result.

        Raises:
            AxisError: ``alert.mail-unsent``: the mail server did not accept the email.
            AxisError: the SMTP password file cannot be used.
        """
        try:
            return self._send(mail)
        except (smtplib.SMTPException, OSError, ValueError) as error:
            reason = " ".join(str(error).split())[:200] or type(error).__name__
            raise AxisError(
                "alert.mail-unsent", host=self._alerts.smtp_host, target=mail["To"], reason=reason
            ) from error

    def _send(self, mail: EmailMessage) -> str:
        alerts = self._alerts
        context = ssl.create_default_context()
        if alerts.smtp_ca:
            context.load_verify_locations(self._settings.path(alerts.smtp_ca))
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
            server.send_message(mail)
        return "taken by the mail server"

    async def close(self) -> None:
        """Close the connections to webhooks."""
        await self._reach.close()
