"""Query RabbitMQ's management API.

The axis works without this API, but its checks then have less information.
"""

from __future__ import annotations

import ssl
from typing import Any, Final
from urllib.parse import quote, unquote, urlsplit, urlunsplit

import httpx

from axis.addresses import get_server_name
from axis.broker.connection import split_node_urls
from axis.broker.errors import BusUnavailableError
from axis.trust.tls import get_system_context

MANAGEMENT_PORT: Final = 15672


def build_management_url(amqp_url: str) -> str:
    """Derive the default URL of RabbitMQ's management API from an AMQP URL.

    The result uses HTTP and port 15672 on the first node.
    """
    parts = urlsplit(split_node_urls(amqp_url)[0])
    credentials, _, _ = parts.netloc.rpartition("@")
    host = f"{credentials}@{parts.hostname}:{MANAGEMENT_PORT}"
    return urlunsplit(("http", host, "", "", ""))


def redact_url(url: str) -> str:
    """Remove the user name, password and path from a URL."""
    return f"{url.partition(':')[0]}://{get_server_name(url)}"


def get_tls_verify_option(scheme: str) -> ssl.SSLContext | bool:
    """Return the HTTP client's TLS ``verify`` option for the given URL scheme.

    Without TLS, the CA certificates are not loaded, because loading them is slow.
    """
    return get_system_context() if scheme == "https" else ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)


def parse_vhost(amqp_url: str) -> str:
    """Return the virtual host in an AMQP URL."""
    return unquote(urlsplit(amqp_url).path.removeprefix("/")) or "/"


class ManagementClient:
    """A read-only client for RabbitMQ's management API.

    Use it as a context manager.
    """

    def __init__(self, url: str, *, timeout_s: float) -> None:
        """Create a client for ``http(s)://USER:PASSWORD@HOST:PORT``."""
        parts = urlsplit(url)
        self._redacted_url = redact_url(url)
        self._client = httpx.Client(
            base_url=f"{self._redacted_url}{parts.path.rstrip('/')}/api/",
            auth=(unquote(parts.username or "guest"), unquote(parts.password or "guest")),
            timeout=timeout_s,
            trust_env=False,
            verify=get_tls_verify_option(parts.scheme),
        )

    def __enter__(self) -> ManagementClient:
        return self

    def __exit__(self, *_: object) -> None:
        self._client.close()

    def get_response(self, *path: str, **words: str) -> httpx.Response:
        """Send a GET request and return the response, whatever its status code.

        Raises:
            BusUnavailableError: the API does not respond.
        """
        try:
            return self._client.get("/".join(quote(part, safe="") for part in path), params=words)
        except (httpx.HTTPError, OSError) as error:
            reason = f"{self._redacted_url}: {error or type(error).__name__}"
            raise BusUnavailableError(reason=reason) from error

    def read(self, *path: str, **words: str) -> Any:
        """Send a GET request and return the decoded JSON response.

        Raises:
            BusUnavailableError: the API does not respond, or responds with an error.
        """
        response = self.get_response(*path, **words)
        if response.is_error:
            raise BusUnavailableError(reason=f"{self._redacted_url}: HTTP {response.status_code}")
        return response.json()
