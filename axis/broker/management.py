"""Query RabbitMQ's management API.

The axis works without this API, but its checks then have less information.
"""

from __future__ import annotations

import ssl
from typing import Any, Final
from urllib.parse import quote, unquote, urlsplit, urlunsplit

import httpx

from axis.broker.connection import nodes_of
from axis.broker.errors import BusUnavailableError

PORT: Final = 15672


def management_url(amqp_url: str) -> str:
    """Return the default URL of the management API: port 15672 on the first node, over HTTP."""
    parts = urlsplit(nodes_of(amqp_url)[0])
    credentials, _, _ = parts.netloc.rpartition("@")
    host = f"{credentials}@{parts.hostname}:{PORT}"
    return urlunsplit(("http", host, "", "", ""))


def shown(url: str) -> str:
    """Return a URL without user name, password and path."""
    parts = urlsplit(url)
    host = f"[{parts.hostname}]" if ":" in (parts.hostname or "") else parts.hostname
    port = f":{parts.port}" if parts.port else ""
    return f"{parts.scheme}://{host}{port}"


def trust_for(scheme: str) -> ssl.SSLContext | bool:
    """Return the ``verify`` argument of an HTTP client for a URL scheme.

    Without TLS, the CA certificates are not loaded, because loading them is slow.
    """
    return scheme == "https" or ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)


def vhost_of(amqp_url: str) -> str:
    """Return the virtual host in an AMQP URL."""
    return unquote(urlsplit(amqp_url).path.removeprefix("/")) or "/"


class View:
    """A read-only client of RabbitMQ's management API, used as a context manager."""

    def __init__(self, url: str, *, timeout_s: float) -> None:
        """Create a client for ``http(s)://USER:PASSWORD@HOST:PORT``."""
        parts = urlsplit(url)
        self._shown = shown(url)
        self._client = httpx.Client(
            base_url=f"{self._shown}{parts.path.rstrip('/')}/api/",
            auth=(unquote(parts.username or "guest"), unquote(parts.password or "guest")),
            timeout=timeout_s,
            trust_env=False,
            verify=trust_for(parts.scheme),
        )

    def __enter__(self) -> View:
        return self

    def __exit__(self, *_: object) -> None:
        self._client.close()

    def ask(self, *path: str, **words: str) -> httpx.Response:
        """Send a GET request and return the response, whatever its status code.

        Raises:
            BusUnavailableError: the API does not respond.
        """
        try:
            return self._client.get("/".join(quote(part, safe="") for part in path), params=words)
        except (httpx.HTTPError, OSError) as error:
            reason = f"{self._shown}: {error or type(error).__name__}"
            raise BusUnavailableError(reason=reason) from error

    def read(self, *path: str, **words: str) -> Any:
        """Send a GET request and return the decoded JSON response.

        Raises:
            BusUnavailableError: the API does not respond, or responds with an error.
        """
        response = self.ask(*path, **words)
        if response.is_error:
            raise BusUnavailableError(reason=f"{self._shown}: HTTP {response.status_code}")
        return response.json()
