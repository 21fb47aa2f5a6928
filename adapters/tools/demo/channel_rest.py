"""Connect the demo's systems through the HTTP API, with tokens and long polling."""

from __future__ import annotations

import asyncio
from typing import Final
from uuid import UUID

import httpx

from adapters.tools.demo.channels import DemoChannel

MEDIA_TYPE: Final = "application/vnd.edxml+xml"
TIMEOUT_S: Final = 60.0


class RestDemoChannel(DemoChannel):
    """A demo channel that uses the HTTP API for all systems."""

    async def connect(self) -> None:
        """Wait until the gateway responds, then connect to it."""
        await self.axis.wait_until_ready()
        self._client = await self.stack.enter_async_context(
            httpx.AsyncClient(base_url=self.axis.url, timeout=TIMEOUT_S, trust_env=False)
        )

    async def send(self, system_id: str, package: bytes) -> bool:
        """Submit a package and wait for its verdict, retrying on status 503."""
        headers = self._build_headers(system_id, MEDIA_TYPE)
        while True:
            response = await self._client.post("/v1/packages", content=package, headers=headers)
            if response.status_code != 503:
                break
            await asyncio.sleep(0.2)
        while response.status_code == 202 or response.json().get("state") == "waiting":
            where = response.json()["links"]["self"]
            response = await self._client.get(f"{where}&wait=10", headers=headers)
        if response.status_code != 422:
            response.raise_for_status()
        return bool(response.json().get("state") == "accepted")

    async def receive(self, system_id: str, count: int) -> list[tuple[UUID, bytes]]:
        """Wait for deliveries, fetch and confirm them."""
        taken: list[tuple[UUID, bytes]] = []
        headers = self._build_headers(system_id)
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

    def _build_headers(self, system_id: str, media: str | None = None) -> dict[str, str]:
        headers = {"authorization": f"Bearer {self.axis.tokens[system_id]}"}
        return headers | ({"content-type": media} if media else {})
