"""A client of the axis's HTTP API for the simulated eOffice systems."""

from __future__ import annotations

from typing import Any, Final
from uuid import UUID

import httpx

_TIMEOUT_S: Final = 15.0
#: Status codes after which a client should retry.
_RETRY_STATUS_CODES: Final = (429, 503)


class GatewayUnavailableError(Exception):
    """The gateway did not respond, or asked the client to retry later."""


class UnexpectedResponseError(Exception):
    """The gateway returned a response that the API does not allow."""


class GatewayClient:
    """An HTTP client that calls the gateway on behalf of one system."""

    def __init__(self, url: str, token: str) -> None:
        self._client = httpx.AsyncClient(
            base_url=f"{url}/v1",
            headers={"authorization": f"Bearer {token}"},
            timeout=_TIMEOUT_S,
            trust_env=False,
        )

    async def close(self) -> None:
        """Close the connection."""
        await self._client.aclose()

    async def submit(self, package: bytes) -> bool | None:
        """Submit a package and return whether it was accepted, or None if it is pending.

        Raises:
            GatewayUnavailableError: it is unknown whether the package arrived. Send it again.
            UnexpectedResponseError: the response is not valid.
        """
        headers = {"content-type": "application/xml", "prefer": "wait=3"}
        response = await self._request(
            "POST", "/packages", (201, 202, 422), content=package, headers=headers
        )
        return {201: True, 202: None, 422: False}[response.status_code]

    async def list_pending_deliveries(self) -> list[UUID]:
        """Return the ids of the deliveries in the system's mailbox.

        Raises:
            GatewayUnavailableError, UnexpectedResponseError: the mailbox could not be read.
        """
        response = await self._request("GET", "/mailbox", (200,), params={"limit": 50, "wait": 0})
        return [UUID(item["delivery_id"]) for item in response.json()["items"]]

    async def fetch(self, delivery_id: UUID) -> bytes | None:
        """Download a delivery's package, or return None if the delivery has ended.

        Raises:
            GatewayUnavailableError, UnexpectedResponseError: the bytes could not be fetched.
        """
        response = await self._request("GET", f"/deliveries/{delivery_id}/body", (200, 409, 410))
        if response.status_code == 200:
            return response.content
        if response.json()["code"] != "delivery.over":
            raise UnexpectedResponseError(response.text)
        return None

    async def confirm(self, delivery_id: UUID) -> None:
        """Confirm a delivery idempotently.

        Raises:
            GatewayUnavailableError, UnexpectedResponseError: it is unknown whether the confirmation
                was recorded; confirm again.
        """
        await self._request("POST", f"/deliveries/{delivery_id}/confirm", (200,))

    async def _request(
        self, method: str, path: str, expected: tuple[int, ...], **rest: Any
    ) -> httpx.Response:
        try:
            response = await self._client.request(method, path, **rest)
        except httpx.TransportError as error:
            raise GatewayUnavailableError(repr(error)) from error
        if response.status_code in _RETRY_STATUS_CODES:
            raise GatewayUnavailableError(response.text[:200])
        if response.status_code not in expected:
            raise UnexpectedResponseError(
                f"{method} {path}: {response.status_code} {response.text[:300]}"
            )
        return response
