"""Client for RabbitMQ's management API over HTTP."""

from __future__ import annotations

from typing import Any, Final, Self
from urllib.parse import unquote, urlsplit

import httpx

from axis.broker.management import MANAGEMENT_PORT, get_tls_verify_option
from axis.errors import AxisError, describe_io_error

_TIMEOUT_S: Final = 30.0
_HTTP_NOT_FOUND: Final = 404


class RabbitManagementClient:
    """A client that calls RabbitMQ's management API as an administrator."""

    def __init__(self, url: str) -> None:
        """Initialize the client from a URL of the form ``http(s)://USER:PASSWORD@HOST:PORT``."""
        parts = urlsplit(url)
        self.user: Final = unquote(parts.username or "guest")
        host = parts.hostname or ""
        self._client = httpx.Client(
            base_url=f"{parts.scheme}://{host}:{parts.port or MANAGEMENT_PORT}"
            f"{parts.path.rstrip('/')}/api",
            auth=(self.user, unquote(parts.password or "guest")),
            timeout=_TIMEOUT_S,
            trust_env=False,
            verify=get_tls_verify_option(parts.scheme),
        )

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._client.close()

    def get(self, path: str) -> Any:
        """Return the resource at a path, or None if there is none.

        Raises:
            AxisError: ``amqp.management``: the API does not answer, or refuses the request.
        """
        response = self._request("GET", path, None)
        return None if response is None else response.json()

    def put(self, path: str, body: object) -> None:
        """Create or replace the resource at a path.

        Raises:
            AxisError: ``amqp.management``: the API does not answer, or refuses the request.
        """
        self._request("PUT", path, body)

    def delete(self, path: str) -> None:
        """Delete the resource at a path if it exists.

        Raises:
            AxisError: ``amqp.management``: the API does not answer, or refuses the request.
        """
        self._request("DELETE", path, None)

    def _request(self, method: str, path: str, body: object) -> httpx.Response | None:
        command = f"{method} {path}"
        try:
            response = self._client.request(method, path, json=body)
        except httpx.HTTPError as error:
            raise AxisError(
                "amqp.management", command=command, reason=describe_io_error(error)
            ) from error
        if response.status_code == _HTTP_NOT_FOUND:
            return None
        if response.is_error:
            reason = f"{response.status_code} {response.text[:200]}"
            raise AxisError("amqp.management", command=command, reason=reason)
        return response
