"""Connect the demo's systems through the VXP API, as existing eOffice clients do."""

from __future__ import annotations

import base64
import hashlib
import json
import secrets
from datetime import UTC, datetime
from typing import Any, Final
from uuid import UUID

import httpx

from adapters.tools.demo.channels import DemoChannel
from adapters.tools.demo.installation import DemoAxis
from adapters.vxp.hashfile import format_short_hex
from adapters.vxp.signature import HEADER_PREFIX, compute_header_hmac
from axis.services.systems.credentials import add_shared_secret

TIMEOUT_S: Final = 120


class VxpDemoChannel(DemoChannel):
    """A demo channel that imitates the VXP Java client.

    Each system has its own shared secret.
    """

    def __init__(self, axis: DemoAxis) -> None:
        super().__init__(axis)
        self._secrets = {system_id: secrets.token_hex(32).encode() for system_id in axis.tokens}
        for system_id, secret in self._secrets.items():
            add_shared_secret(
                axis.engine,
                axis.settings,
                system_id,
                secret,
                days=1,
                rotate=False,
                note="demo",
                by="demo",
                now=datetime.now(UTC),
            )

    async def connect(self) -> None:
        """Wait until the gateway responds, then connect to it."""
        await self.axis.wait_until_ready()
        self._client = await self.stack.enter_async_context(
            httpx.AsyncClient(base_url=f"{self.axis.url}/vxp", timeout=TIMEOUT_S, trust_env=False)
        )

    async def send(self, system_id: str, package: bytes) -> bool:
        """Send a package the way the VXP Java client does.

        The request has a shortened hash and a trailing newline.
        """
        response = await self._send_request(
            system_id,
            "sendEdoc",
            package + b"\r\n",
            {
                "messagetype": "edoc",
                "hash-file": format_short_hex(hashlib.sha256(package).digest()),
            },
        )
        return bool(response["status"] == "OK")

    async def receive(self, system_id: str, count: int) -> list[tuple[UUID, bytes]]:
        """Poll the document and status lists until ``count`` deliveries have arrived."""
        received: list[tuple[UUID, bytes]] = []
        while len(received) < count:
            for kind in ("edoc", "status"):
                response = await self._send_request(
                    system_id, "getReceivedEdocList", b"{}", {"messagetype": kind}
                )
                for row in response["data"]:
                    doc_id = {"docId": row["docId"]}
                    fetched = await self._send_request(system_id, "getEdoc", b"{}", doc_id)
                    done = doc_id | {"status": "done"}
                    await self._send_request(system_id, "updateStatus", b"{}", done)
                    received.append((UUID(row["docId"]), base64.b64decode(fetched["data"])))
        return received

    async def _send_request(
        self, system_id: str, operation: str, body: bytes, parameters: dict[str, str]
    ) -> Any:
        named = {HEADER_PREFIX + name: value for name, value in parameters.items()}
        named[f"{HEADER_PREFIX}systemid"] = system_id
        text = json.dumps(named, separators=(",", ":"))
        headers = named | {
            "XroadVnpt-sign-header-key": ";".join(
                name.removeprefix(HEADER_PREFIX) for name in named
            ),
            "XroadVnpt-sign-header": text,
            "XroadVnpt-hash-header": compute_header_hmac(self._secrets[system_id], text.encode()),
        }
        response = await self._client.post(f"/{operation}", headers=headers, content=body)
        return response.raise_for_status().json()
