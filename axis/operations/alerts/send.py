"""Send an alert message by SMTP or to a webhook, signed like other webhook requests."""

from __future__ import annotations

import asyncio
import logging
import smtplib
import socket
import ssl
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from datetime import UTC, datetime
from email.message import EmailMessage
from functools import cached_property, partial
from typing import Final
from uuid import UUID

from axis.addresses import redact_passwords
from axis.bilingual import parse_language
from axis.errors import AxisError, describe_io_error
from axis.metrics import increment_counter
from axis.operations.alerts.compose import (
    ALERT_SIGNATURE_TAG,
    build_alert_mail,
    build_webhook_body,
)
from axis.operations.alerts.targets import (
    MAIL_CHANNEL,
    is_mail_entry,
    iter_setting_problems,
    name_webhooks,
    parse_mail_addresses,
)
from axis.proxy import ISOLATION, ISOLATION_REASON
from axis.sections import AlertSettings
from axis.services.installation.http import RequestFailedError
from axis.services.installation.key_files import read_key_file
from axis.services.systems.webhooks.addresses import validate_webhook_url
from axis.services.systems.webhooks.keys import read_webhook_key
from axis.services.systems.webhooks.notice import sign_webhook_request
from axis.services.systems.webhooks.transport import push_alert
from axis.settings import Settings
from axis.store.alarms import AlertMessage
from axis.trust.tls import create_client_context, get_system_context

log = logging.getLogger(__name__)


def check_alert_settings(settings: AlertSettings) -> None:
    """Check that every recipient can be alerted with these settings.

    Raises:
        AxisError: ``alert.settings``: a setting is invalid, or a required setting is missing.
        AxisError: ``webhook.url``: a URL is not allowed for webhooks.
    """
    for _, error in iter_setting_problems(settings):
        raise error


def build_recipient_error(host: str, refused: Mapping[str, str]) -> AxisError:
    """Return the error for the refused recipients that :meth:`AlertSender.submit_mail` returns."""
    reason = _shorten_reply("; ".join(dict.fromkeys(refused.values())))
    return AxisError("alert.mail-unsent", host=host, target=", ".join(refused), reason=reason)


def wrap_exception(error: Exception) -> AxisError:
    """Return an error that an alert can quote, also for an unexpected exception."""
    if isinstance(error, AxisError):
        return error
    return AxisError("alert.exception", reason=_shorten_reply(f"{type(error).__name__}: {error}"))


def _shorten_reply(text: str) -> str:
    return " ".join(redact_passwords(text).split())[:200]


class AlertSender:
    """A client that sends alert messages by email and webhook."""

    def __init__(self, settings: Settings) -> None:
        alerts = settings.alerts
        self._settings = settings
        self._alerts = alerts
        self.name: Final = alerts.name or socket.gethostname()
        self._has_mail_session = True  #: whether the latest attempt got as far as its message

    async def send_all(self, messages: Iterable[AlertMessage]) -> dict[UUID, str | AxisError]:
        """Send messages, and return the server's answer or the error for each id.

        Each message fails alone, and no server delays another. A server that cannot be used at all
        is tried only once.
        """
        queues: dict[str, list[AlertMessage]] = defaultdict(list)
        for message in sorted(messages, key=lambda message: message.made_at):
            queues["" if message.channel == MAIL_CHANNEL else message.target].append(message)
        results: dict[UUID, str | AxisError] = {}

        async def send_queue(url: str) -> None:
            outage = None
            for message in queues[url]:
                results[message.id] = result = outage or await self._try_to_send(message)
                if isinstance(result, AxisError):
                    is_down = isinstance(result.__cause__, RequestFailedError)
                    outage = result if (is_down if url else not self._has_mail_session) else None
                    log.warning("could not send an alert notification", extra={"code": result.code})
                outcome = "sent" if isinstance(result, str) else "failed"
                increment_counter("axis_alert_messages", channel=message.channel, outcome=outcome)

        await asyncio.gather(*map(send_queue, queues))
        return results

    async def _try_to_send(self, message: AlertMessage) -> str | AxisError:
        try:
            if message.channel == MAIL_CHANNEL:
                return await asyncio.to_thread(self.send_mail, message)
            return await self.send_webhook(message)
        except AxisError as error:
            return error
        except Exception as error:  # no message may keep the others from being sent
            log.exception("an alert notification caused an exception")
            return wrap_exception(error)

    @cached_property
    def _mail_tls(self) -> ssl.SSLContext:
        if not (ca := self._alerts.smtp_ca):
            return get_system_context()
        return create_client_context(self._settings.path(ca), with_system=True)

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
        url = validate_webhook_url(name_webhooks(self._alerts).get(message.target, message.target))
        key = read_webhook_key(self._settings.path(self._settings.courier.key))
        body = build_webhook_body(message, name=self.name)
        now = datetime.now(UTC)  # real time: receivers compare it with their own clock
        signed = sign_webhook_request(
            body, url, key, now=now, nonce=message.id, tag=ALERT_SIGNATURE_TAG
        )
        return f"HTTP {await push_alert(signed, self._settings, self._webhook_tls)}"

    def send_mail(self, message: AlertMessage) -> str:
        """Send an alert message by email and return a description of the result.

        Raises:
            AxisError: ``alert.mail-unsent``: the mail server did not accept the message.
            AxisError: the SMTP password file cannot be used.
        """
        alerts = self._alerts
        if not is_mail_entry(target := message.target):
            key = "escalate_to" if target in parse_mail_addresses(alerts.escalate_to) else "mail_to"
            raise AxisError("alert.settings", key=key, got=target, expected="NAME@DOMAIN")
        sender = alerts.mail_from if is_mail_entry(alerts.mail_from) else f"axis@{socket.getfqdn()}"
        lang = parse_language(alerts.lang)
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
        alerts, self._has_mail_session = self._alerts, False
        with self.connect_to_mail_server() as server:
            if alerts.smtp_user:
                secret = read_key_file(self._settings.path(alerts.smtp_password))
                server.login(alerts.smtp_user, secret.decode().strip())
            self._has_mail_session = True
            return server.send_message(mail, to_addrs=recipients)

    @contextmanager
    def connect_to_mail_server(self) -> Iterator[smtplib.SMTP]:
        """Open a connection with the configured encryption.

        Raises:
            AxisError: the settings of the mail server are invalid.
            OSError: the mail server does not answer, or refuses.
        """
        alerts = self._alerts
        for key, error in iter_setting_problems(alerts):
            if key.startswith("smtp_"):
                raise error
        if ISOLATION.is_set():
            raise OSError(ISOLATION_REASON)
        connect: Callable[..., smtplib.SMTP] = smtplib.SMTP
        if alerts.smtp_security == "tls":
            connect = partial(smtplib.SMTP_SSL, context=self._mail_tls)
        server = connect(alerts.smtp_host, alerts.smtp_port, timeout=alerts.smtp_timeout_s)
        with closing(server):
            if alerts.smtp_security == "starttls":
                server.starttls(context=self._mail_tls)
            yield server
            with suppress(OSError):  # an accepted message must not be sent again
                server.quit()

    async def close(self) -> None:
        """Do nothing, because each message closes its own connection."""
