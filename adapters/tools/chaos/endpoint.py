"""Serve the HTTPS webhook endpoint of a simulated system.

This system learns of deliveries only from webhook notifications. It never polls its mailbox.
"""

from __future__ import annotations

import asyncio
from datetime import UTC, datetime, timedelta
from ipaddress import ip_address
from pathlib import Path
from typing import Final
from uuid import UUID

import msgspec
import uvicorn
from cryptography import x509
from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat
from cryptography.x509.oid import NameOID
from starlette.applications import Starlette
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import Route

from adapters.http_server import EmbeddedHttpServer
from axis.services.systems.webhooks.notice import WebhookNotification
from axis.structs import prepare_struct_type

#: Key usage that Python 3.13 and newer require of a certificate authority.
CA_KEY_USAGE: Final = x509.KeyUsage(
    digital_signature=True,
    content_commitment=False,
    key_encipherment=False,
    data_encipherment=False,
    key_agreement=False,
    key_cert_sign=True,
    crl_sign=False,
    encipher_only=False,
    decipher_only=False,
)


class SimulatedWebhookEndpoint:
    """A test webhook endpoint that collects the ids of deliveries waiting to be fetched."""

    def __init__(self, folder: Path, port: int, *, host: str = "127.0.0.1") -> None:
        self.url = f"https://{host}:{port}/notices"
        self.pushed: set[UUID] = set()
        self.notices = 0
        self.certificate, key = create_endpoint_certificate(folder, host)
        app = Starlette(routes=[Route("/notices", self._handle_notification, methods=["POST"])])
        config = uvicorn.Config(
            app,
            host=host,
            port=port,
            ssl_certfile=str(self.certificate),
            ssl_keyfile=str(key),
            log_config=None,
            access_log=False,
            lifespan="off",
            ws="none",
        )
        self._server = EmbeddedHttpServer(config)

    async def serve(self, stop: asyncio.Event) -> None:
        """Accept webhook notifications until ``stop`` is set."""
        serving = asyncio.create_task(self._server.serve())
        await stop.wait()
        self._server.should_exit = True
        await serving

    async def _handle_notification(self, request: Request) -> Response:
        notice = msgspec.json.decode(
            await request.body(), type=prepare_struct_type(WebhookNotification)
        )
        self.notices += 1
        self.pushed.update(delivery.delivery_id for delivery in notice.deliveries)
        return Response(status_code=204)


def create_endpoint_certificate(folder: Path, host: str) -> tuple[Path, Path]:
    """Create a self-signed certificate for a host and return the certificate and key paths."""
    key = ec.generate_private_key(ec.SECP256R1())
    name = x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, "Soak endpoint")])
    now = datetime.now(UTC)
    certificate = (
        x509.CertificateBuilder()
        .subject_name(name)
        .issuer_name(name)
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - timedelta(hours=1))
        .not_valid_after(now + timedelta(days=30))
        .add_extension(
            x509.SubjectAlternativeName([x509.IPAddress(ip_address(host))]), critical=False
        )
        .add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
        .add_extension(CA_KEY_USAGE, critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
        .sign(key, hashes.SHA256())
    )
    folder.mkdir(parents=True, exist_ok=True)
    path, secret = folder / "endpoint.pem", folder / "endpoint.key"
    path.write_bytes(certificate.public_bytes(Encoding.PEM))
    pem = key.private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption())
    secret.write_bytes(pem)
    secret.chmod(0o600)
    return path, secret
