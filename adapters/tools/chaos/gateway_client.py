"""A client of the axis's HTTP API, as the system of an office uses it."""

from __future__ import annotations

from typing import Any, Final
from uuid import UUID

import httpx

_TIMEOUT_S: Final = 15.0
#: Status codes after which a client should retry.
_LATER: Final = (429, 503)


class GatewayUnavailableError(Exception):
    """The gateway did not answer, or asked to retry later."""


class UnexpectedAnswerError(Exception):
    """An answer that the API must never give."""


class GatewayClient:
    """The connection of one system to a gateway."""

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
        """Submit a package; return whether it was accepted, or None if that is not decided yet.

        Raises:
            GatewayUnavailableError: it is unknown whether it was taken; send it again.
            UnexpectedAnswerError: the answer is not valid.
        """
        headers = {"content-type": "application/xml", "prefer": "wait=3"}
        answer = await self._call(
            "POST", "/packages", (201, 202, 422), content=package, headers=headers
        )
        return {201: True, 202: None, 422: False}[answer.status_code]

    async def waiting(self) -> list[UUID]:
        """Return the ids of the deliveries in the system's mailbox.

        Raises:
            GatewayUnavailableError, UnexpectedAnswerError: the mailbox could not be read.
        """
        answer = await self._call("GET", "/mailbox", (200,), params={"limit": 50, "wait": 0})
        return [UUID(item["delivery_id"]) for item in answer.json()["items"]]

    async def fetch(self, delivery_id: UUID) -> bytes | None:
        """Return the bytes of a delivery, or None if the delivery has ended.

        Raises:
            GatewayUnavailableError, UnexpectedAnswerError: the bytes could not be fetched.
        """
        answer = await self._call("GET", f"/deliveries/{delivery_id}/body", (200, 409, 410))
        if answer.status_code == 200:
            return answer.content
        if answer.json()["code"] != "delivery.over":
            raise UnexpectedAnswerError(answer.text)
        return None

    async def confirm(self, delivery_id: UUID) -> None:
        """Confirm a delivery; this is idempotent.

        Raises:
            GatewayUnavailableError, UnexpectedAnswerError: it is unknown whether the confirmation
                was recorded; confirm again.
        """
        await self._call("POST", f"/deliveries/{delivery_id}/confirm", (200,))

    async def _call(
        self, method: str, path: str, expected: tuple[int, ...], **rest: Any
    ) -> httpx.Response:
        try:
            answer = await self._client.request(method, path, **rest)
        except httpx.TransportError as error:
            raise GatewayUnavailableError(repr(error)) from error
        if answer.status_code in _LATER:
            raise GatewayUnavailableError(answer.text[:200])
        if answer.status_code not in expected:
            raise UnexpectedAnswerError(
                f"{method} {path}: {answer.status_code} {answer.text[:300]}"
            )
        return answer
