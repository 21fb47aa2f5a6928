"""The HAProxy configuration for a cluster works, with only its addresses changed."""

from __future__ import annotations

import asyncio
import os
import shutil
import ssl
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path

import httpx
import pytest
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from starlette.responses import PlainTextResponse
from starlette.types import Receive, Scope, Send

from adapters.gateway.serve import serve_asgi_apps
from axis.operations.embedded.ports import find_free_ports
from axis.settings import GatewaySettings, Settings
from axis.trust.pki import KeyKind, init_authority, issue_certificate
from tests.support.paths import CHECKOUT

CONFIGURATION = CHECKOUT / "deploy" / "cluster" / "haproxy.cfg"


async def show_scheme(scope: Scope, receive: Receive, send: Send) -> None:
    """Return how the request arrived."""
    await PlainTextResponse(scope["scheme"])(scope, receive, send)


def _certificate(folder: Path) -> Path:
    """Return a file with the key and certificate that the balancer shows."""
    now = datetime.now(UTC).replace(microsecond=0)
    init_authority(folder, now=now, name="TLS")
    key, certificate = issue_certificate(folder, name="localhost", now=now, kind=KeyKind.P256)
    pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    path = folder / "doors.pem"
    path.write_bytes(pem + ssl.DER_cert_to_PEM_cert(certificate.der).encode())
    return path


@pytest.fixture
async def balanced(tmp_path: Path) -> AsyncIterator[str]:
    """The URL of the load balancer in front of one gateway."""
    haproxy = shutil.which("haproxy", path=f"{os.environ.get('PATH', '')}:/usr/sbin")
    if haproxy is None:
        pytest.skip("HAProxy is not installed (Debian: apt-get install haproxy)")
    port = find_free_ports(1)[0]
    gateway = GatewaySettings(port=0, proxies=("127.0.0.1",))
    async with serve_asgi_apps(
        Settings(home=str(tmp_path), gateway=gateway), {"/x": show_scheme, "/ready": show_scheme}
    ) as url:
        text = CONFIGURATION.read_text("utf-8")
        storage, frontend, gateways = text.partition("frontend doors")
        text = storage.partition("listen storage")[0] + frontend + gateways
        for shipped, ours in {
            "bind :443": f"bind 127.0.0.1:{port}",
            "/etc/axis/doors.pem": str(_certificate(tmp_path / "tls")),
            "10.0.0.11:8040": url.removeprefix("http://"),
            "    server g2 10.0.0.12:8040\n": "",
            "    server g3 10.0.0.13:8040\n": "",
        }.items():
            assert shipped in text
            text = text.replace(shipped, ours)
        (tmp_path / "haproxy.cfg").write_text(text, "utf-8")
        process = await asyncio.create_subprocess_exec(
            haproxy, "-db", "-f", tmp_path / "haproxy.cfg"
        )
        try:
            yield f"https://127.0.0.1:{port}"
        finally:
            process.terminate()
            await process.wait()


async def test_the_gateways_know_that_callers_came_by_https(balanced: str) -> None:
    transport = httpx.AsyncHTTPTransport(verify=False, retries=8)  # until it listens
    async with httpx.AsyncClient(transport=transport, base_url=balanced) as caller:
        for forged in ({}, {"x-forwarded-proto": "http"}):
            answer = await caller.get("/x", headers=forged)
            assert (answer.status_code, answer.text) == (200, "https")
            assert answer.headers["strict-transport-security"].startswith("max-age=")
