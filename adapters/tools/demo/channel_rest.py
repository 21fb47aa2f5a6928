"""Connects the demo's systems by the HTTP API, with tokens and long polling."""

from __future__ import annotations

import asyncio
from typing import Final
from uuid import UUID

import httpx

from adapters.tools.demo.channels import DemoChannel

MEDIA: Final = "application/vnd.edxml+xml"
TIMEOUT_S: Final = 60.0


class RestChannel(DemoChannel):
    """Speaks the HTTP API for all systems."""

    async def connect(self) -> None:
        """Connect to the gateway once it answers."""
        await self.axis.ready()
        self._client = await self.stack.enter_async_context(
            httpx.AsyncClient(base_url=self.axis.url, timeout=TIMEOUT_S, trust_env=False)
        )

    async def send(self, system_id: str, package: bytes) -> bool:
        """Submit a package and wait for its verdict; retry when the axis asks for it."""
        headers = self._headers(system_id, MEDIA)
        while True:
            answer = await self._client.post("/v1/packages", content=package, headers=headers)
            if answer.status_code != 503:
                break
            await asyncio.sleep(0.2)
        while answer.status_code == 202 or answer.json().get("state") == "waiting":
            where = answer.json()["links"]["self"]
            answer = await self._client.get(f"{where}&wait=10", headers=headers)
        if answer.status_code != 422:
            answer.raise_for_status()
        return bool(answer.json().get("state") == "accepted")

    async def receive(self, system_id: str, count: int) -> list[tuple[UUID, bytes]]:
        """Wait for deliveries, fetch and confirm them."""
        taken: list[tuple[UUID, bytes]] = []
        headers = self._headers(system_id)
        while len(taken) < count:
            listed = await self._client.get("/v1/mailbox?wait=10", headers=headers)
            listed.raise_for_status()
            for item in listed.json()["items"]:
                path = f"/v1/deliveries/{item['delivery_id']}"
                body = await self._client.get(f"{path}/body", headers=headers)
                body.raise_for_status()
                kept = await self._client.post(f"{path}/confirm", headers=headers)
                kept.raise_for_status()
                taken.append((UUID(item["delivery_id"]), body.content))
        return taken

    def _headers(self, system_id: str, media: str | None = None) -> dict[str, str]:
        headers = {"authorization": f"Bearer {self.axis.tokens[system_id]}"}
        return headers | ({"content-type": media} if media else {})
