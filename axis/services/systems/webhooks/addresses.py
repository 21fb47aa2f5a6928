"""Check the URLs and network addresses to which webhooks may be sent."""

from __future__ import annotations

from typing import Final
from urllib.parse import urlsplit

from axis.addresses import redact_address
from axis.errors import AxisError

MAX_URL_LENGTH: Final = 2000


def validate_webhook_url(url: str) -> str:
    """Check the syntax of a webhook URL and return it, without resolving its host name.

    Raises:
        AxisError: ``webhook.url``: the form is not allowed.
    """
    shown = redact_address(url)[:200]
    try:
        parts = urlsplit(url)
        port = parts.port
    except ValueError as error:
        raise AxisError("webhook.url", url=shown, reason="the URL is malformed") from error
    if parts.scheme != "https":
        raise AxisError("webhook.url", url=shown, reason="the URL must use https")
    if parts.username or parts.password or parts.fragment or not parts.hostname or port == 0:
        raise AxisError(
            "webhook.url",
            url=shown,
            reason="the URL must have a valid host and port, and no user name, password or "
            "fragment",
        )
    if not url.isascii() or not url.isprintable() or " " in url or len(url) > MAX_URL_LENGTH:
        raise AxisError(
            "webhook.url",
            url=shown,
            reason="the URL is too long or contains invalid characters",
        )
    return url
