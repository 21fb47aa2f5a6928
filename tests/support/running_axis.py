"""Runs a complete small axis in threads next to the test, with real gateway, relay and notary."""

from __future__ import annotations

import asyncio
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest
import sqlalchemy as sa
from cryptography.hazmat.primitives.serialization import Encoding
from msgspec import structs

from adapters.apis import serve_all_apis
from adapters.client import Client, Trust
from adapters.gateway.installation import open_gateway_services
from axis.errors import AxisError
from axis.services.installation.key_files import create_notary_key, write_key_file
from axis.services.ledger.signing import load_log_signer
from axis.store.access import insert_token
from axis.store.directory import load_directory
from axis.store.engine import open_engine, transaction
from axis.store.trust import insert_certificate, insert_certificate_binding
from axis.trust.access.tokens import generate_token
from axis.trust.access.values import DEFAULT_SCOPES, CredentialValidity, StoredToken
from axis.trust.keys import write_key
from axis.trust.pki import issue_certificate
from axis.workers.notary.process import run_notary
from tests.support.documents import G22
from tests.support.installation import Installation, build
from tests.support.ports import free_port


@dataclass
class Running:
    """A running axis; ``url`` is its address."""

    axis: Installation
    url: str
    tokens: dict[str, str]

    @property
    def log_key(self) -> str:
        return str(load_log_signer(self.axis.settings, datetime.now(UTC).year).verifier)

    @property
    def anchors(self) -> Path:
        return self.axis.settings.path("certs")

    def client(self, system: str, **words: object) -> Client:
        """A client of a system that trusts the axis's authorities."""
        given: dict = {
            "token": self.tokens[system],
            "trust": Trust(anchors=self.anchors),
            "log_key": self.log_key,
            "patience_s": 20.0,
        }
        return Client(words.pop("url", None) or self.url, **(given | words))


def prepare_keys(axis: Installation) -> None:
    settings = axis.settings
    create_notary_key(settings.path(settings.notary.key))
    write_key_file(settings.path(settings.access.key), b"a" * 32)


def add_tokens(
    axis: Installation, *systems: str, scopes: frozenset = DEFAULT_SCOPES
) -> dict[str, str]:
    """Create a token for each system."""
    texts = {}
    now = datetime.now(UTC)
    with transaction(axis.engine) as connection:
        for system in systems:
            minted = generate_token()
            texts[system] = minted.text
            insert_token(
                connection,
                StoredToken(
                    id=minted.id,
                    system_id=system,
                    digest=minted.digest,
                    scopes=scopes,
                    term=CredentialValidity(created_at=now, expires_at=now + timedelta(days=1)),
                    note="test",
                    created_by="test",
                ),
            )
    return texts


@contextmanager
def gateway(axis: Installation, port: int, *, relay: bool = True) -> Iterator[str]:
    """Run the gateway in a thread, with or without a relay, until the block ends."""
    ready, stop = threading.Event(), threading.Event()
    failed: list[BaseException] = []
    own = structs.replace(axis.settings, gateway=structs.replace(axis.settings.gateway, port=port))

    async def serve() -> None:
        installation = open_gateway_services(own)
        relay_stop = asyncio.Event()
        working = asyncio.create_task(_relay(axis, relay_stop) if relay else relay_stop.wait())
        try:
            async with serve_all_apis(installation):
                assert await installation.broker.wait_until_ready(timeout_s=50)
                ready.set()
                while not stop.is_set():
                    await asyncio.sleep(0.02)
        finally:
            relay_stop.set()
            await working

    def run() -> None:
        try:
            asyncio.run(serve())
        except BaseException as error:
            failed.append(error)
        finally:
            ready.set()

    thread = threading.Thread(target=run, name="gateway under test")
    thread.start()
    try:
        assert ready.wait(60)
        if failed:
            raise failed[0]
        yield f"http://127.0.0.1:{port}"
    finally:
        stop.set()
        thread.join(60)
    if failed:
        raise failed[0]


async def _relay(axis: Installation, stop: asyncio.Event) -> None:
    await axis.make_worker().run(stop)


@contextmanager
def notary(axis: Installation, *, may_end_with: str = "") -> Iterator[None]:
    stop = threading.Event()
    engine = open_engine(axis.settings.database_url)

    def run() -> None:
        try:
            run_notary(engine, axis.settings, stop)
        except AxisError as error:
            if error.code != may_end_with:
                raise

    thread = threading.Thread(target=run, name="notary under test")
    thread.start()
    try:
        yield
    finally:
        stop.set()
        thread.join(60)
        engine.dispose()


@contextmanager
def running(axis: Installation) -> Iterator[Running]:
    """Run the whole axis."""
    prepare_keys(axis)
    tokens = add_tokens(axis, "vpcp", "nghean", "khac")
    with notary(axis), gateway(axis, free_port()) as url:
        yield Running(axis=axis, url=url, tokens=tokens)


@contextmanager
def proxy_without_axis() -> Iterator[str]:
    """A server that returns its own page for every path, like a misconfigured proxy."""

    class Page(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            page = b"<html><title>404 Not Found</title><center>nginx</center></html>"
            self.send_response(404)
            self.send_header("Content-Length", str(len(page)))
            self.end_headers()
            self.wfile.write(page)

        do_POST = do_GET  # noqa: N815  the server class demands this name

        def log_message(self, *_: object) -> None:
            return

    server = HTTPServer(("127.0.0.1", 0), Page)
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    try:
        yield f"http://127.0.0.1:{server.server_port}"
    finally:
        server.shutdown()
        thread.join()
        server.server_close()


def write_key_of(world: Running, folder: Path, code: str = G22, name: str = "office") -> None:
    """Write an office's new key to disk, and register its certificate."""
    now = datetime.now(UTC)
    key, certificate = issue_certificate(world.anchors, name=name, code=code, now=now)
    with transaction(world.axis.engine) as connection:
        office = load_directory(connection).find(code, now)
        assert office is not None
        insert_certificate(connection, certificate, at=now)
        insert_certificate_binding(connection, certificate.sha256, office.office_id, valid_from=now)
    write_key(folder / f"{name}.key", key)
    (folder / f"{name}.pem").write_bytes(certificate.x509.public_bytes(Encoding.PEM))


@pytest.fixture
def axis(tmp_path: Path, sqlite_engine: sa.Engine, amqp_url: str) -> Installation:
    """A small axis; the kind of database does not matter to HTTP clients."""
    home = tmp_path / "axis"
    home.mkdir()
    now = datetime.now(UTC).replace(microsecond=0)
    return build(home, sqlite_engine, amqp_url, now=now)


@pytest.fixture
def world(axis: Installation) -> Iterator[Running]:
    """The running axis: gateway, relay, notary."""
    with running(axis) as found:
        yield found
