"""A gateway on a real socket with a running relay, and the tokens of its systems."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any
from urllib.parse import urlsplit

import httpx
from msgspec import structs

from adapters.apis import serve_all_apis
from adapters.gateway.installation import GatewayServices, open_gateway_services
from axis.store.access import insert_token
from axis.store.engine import transaction
from axis.trust.access.tokens import generate_token
from axis.trust.access.values import AccessScope, CredentialValidity, StoredToken
from tests.support.http import PLAIN
from tests.support.installation import SYSTEMS, Installation


def issue_token(
    axis: Installation,
    system_id: str,
    *,
    scopes: Iterable[AccessScope] = tuple(AccessScope),
    lives: timedelta = timedelta(days=1),
) -> str:
    """Create a system's token as the command does."""
    now = datetime.now(UTC)
    minted = generate_token()
    token = StoredToken(
        id=minted.id,
        system_id=system_id,
        digest=minted.digest,
        scopes=frozenset(scopes),
        term=CredentialValidity(created_at=now - timedelta(days=2), expires_at=now + lives),
        note="",
        created_by="test",
    )
    with transaction(axis.engine) as connection:
        insert_token(connection, token)
    return minted.text


@dataclass
class Gateway:
    """A gateway that serves; ``of(system)`` is an HTTP client with that system's token."""

    axis: Installation
    installation: GatewayServices
    url: str
    tokens: dict[str, str]
    clients: list[httpx.AsyncClient] = field(default_factory=list)

    def of(self, system_id: str | None, **options: Any) -> httpx.AsyncClient:
        headers = options.pop("headers", {})
        if system_id is not None:
            headers |= {"authorization": f"Bearer {self.tokens[system_id]}"}
        client = httpx.AsyncClient(
            base_url=self.url,
            headers=headers,
            timeout=120,
            trust_env=False,
            **({"verify": PLAIN} | options),
        )
        self.clients.append(client)
        return client

    async def raw(self, data: bytes, *, end: bool = False, timeout_s: float = 20) -> bytes:
        """Write raw bytes to the socket; return everything received until it is closed."""
        parts = urlsplit(self.url)
        reader, writer = await asyncio.open_connection(parts.hostname, parts.port)
        try:
            writer.write(data)
            if end:
                writer.write_eof()
            async with asyncio.timeout(timeout_s):
                return await reader.read()
        finally:
            writer.close()


@asynccontextmanager
async def gateway_of(axis: Installation, **changes: Any) -> AsyncIterator[Gateway]:
    """Run an installation's gateway on a free port; ``changes`` are gateway settings."""
    settings = structs.replace(
        axis.settings,
        gateway=structs.replace(axis.settings.gateway, **({"port": 0, "look_ms": 50} | changes)),
    )
    installation = open_gateway_services(settings)
    tokens = {system_id: issue_token(axis, system_id) for system_id in SYSTEMS}
    async with serve_all_apis(installation) as url:
        assert await installation.broker.wait_until_ready(timeout_s=120)
        gateway = Gateway(axis=axis, installation=installation, url=url, tokens=tokens)
        try:
            yield gateway
        finally:
            for client in gateway.clients:
                await client.aclose()


EDXML = {"content-type": "application/vnd.edxml+xml"}
