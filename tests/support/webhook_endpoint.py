"""A local HTTPS endpoint that behaves as the test demands."""

from __future__ import annotations

import re
import ssl
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import msgspec

from adapters.tools.chaos.endpoint import create_endpoint_certificate
from tests.support.paths import CHECKOUT

PAGE = CHECKOUT / "docs/integrate/webhook.md"


@dataclass
class Endpoint:
    """The received notices, and the next behaviours; the last one of ``ways`` is repeated."""

    url: str = ""
    ways: list[str] = field(default_factory=lambda: ["ok"])
    notices: list[dict[str, Any]] = field(default_factory=list)
    asked: int = 0
    released: threading.Event = field(default_factory=threading.Event)
    keys: dict[str, bytes] = field(default_factory=dict)  #: where there are any, it verifies
    refused: list[Exception] = field(default_factory=list)

    def told(self) -> list[str]:
        """The ids of the deliveries in all accepted notices, in order."""
        return [
            delivery["delivery_id"] for notice in self.notices for delivery in notice["deliveries"]
        ]

    def way(self) -> str:
        self.asked += 1
        return self.ways.pop(0) if len(self.ways) > 1 else self.ways[0]


def verified_by_the_page(keys: dict[str, bytes]) -> Any:
    """The example function in the documentation for developers."""
    (code,) = re.findall(r"```python\n(.*?)```", PAGE.read_text(encoding="utf-8"), re.DOTALL)
    (key_id,) = keys
    names: dict[str, Any] = {"KEY_ID": key_id, "PUBLIC_PEM": keys[key_id]}
    exec(compile(code, "webhook.md", "exec"), names)
    return names["verified"]


def _handler(endpoint: Endpoint) -> type[BaseHTTPRequestHandler]:
    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        timeout = 10

        def handle(self) -> None:
            try:
                self.connection.do_handshake()
                super().handle()
            except OSError:
                self.close_connection = True  # the courier has disconnected

        def do_POST(self) -> None:
            body = self.rfile.read(int(self.headers["Content-Length"]))
            way = endpoint.way()
            if way == "hang":
                endpoint.released.wait(120)
                self.close_connection = True
                return
            if way == "die":
                self.close_connection = True
                self.connection.close()
                return
            status = {"ok": 204, "redirect": 307}.get(way) or int(way)
            if status < 300:
                if endpoint.keys:
                    try:
                        body = verified_by_the_page(endpoint.keys)(
                            "POST", endpoint.url, dict(self.headers.items()), body
                        )
                    except Exception as error:
                        endpoint.refused.append(error)
                        status = 401
                if status < 300:
                    endpoint.notices.append(msgspec.json.decode(body))
            self.send_response(status)
            if status == 307:
                self.send_header("Location", endpoint.url + "/elsewhere")
            self.send_header("Content-Length", "0")
            self.end_headers()

        def log_message(self, *_: object) -> None:
            return

    return Handler


@contextmanager
def endpoint_at(folder: Path, *, host: str = "127.0.0.1") -> Iterator[Endpoint]:
    """Run an endpoint; its CA certificate is ``folder/endpoint-ca.pem``."""
    endpoint = Endpoint()
    certificate = make_certificate(folder, host)
    server = ThreadingHTTPServer((host, 0), _handler(endpoint))
    server.daemon_threads = True
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate)
    # Handshake in the handler's thread: a client that disconnects during it must not block others.
    server.socket = context.wrap_socket(
        server.socket, server_side=True, do_handshake_on_connect=False
    )
    endpoint.url = f"https://{host}:{server.server_port}/axis"
    thread = threading.Thread(target=server.serve_forever)
    thread.start()
    try:
        yield endpoint
    finally:
        endpoint.released.set()
        server.shutdown()
        thread.join()
        server.server_close()


def make_certificate(folder: Path, host: str) -> Path:
    """Create a self-signed certificate for an address, in one file with its key."""
    path, key = create_endpoint_certificate(folder, host)
    pem = path.read_bytes()
    (folder / "endpoint-ca.pem").write_bytes(pem)
    path.write_bytes(pem + key.read_bytes())
    return path
