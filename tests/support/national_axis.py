"""Serve the stand-in for the national axis over HTTP, and let it rebuild packages faithfully.

The server checks the signature of each request. It can drop a request or its response, or answer
with an error page.
"""

from __future__ import annotations

import hmac
import json
import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from adapters.tools.chaos.model.vxp.national import BEHAVIOURS, SimulatedNationalAxis
from adapters.tools.chaos.model.vxp.national import NationalBehaviour as Behaviour
from adapters.tools.chaos.model.vxp.national import NationalRefusalError as RefusalError
from tests.support.rebuilding import rebuild

__all__ = ["SECRET", "SETTINGS", "SYSTEM", "Behaviour", "NationalAxis", "RefusalError"]

SYSTEM, SECRET = "test.system.01", "axis-test-secret"
PAGE = b"<html><body><h1>Service Unavailable</h1></body></html>"
#: These show only while an office moves, and the link's search covers them.
MOVE_SWITCHES = {"shares_ids", "reopens", "checks_owner"}
SETTINGS = {name: Behaviour(**s) for name, s in BEHAVIOURS.items() if MOVE_SWITCHES.isdisjoint(s)}


@dataclass
class NationalAxis(SimulatedNationalAxis):
    """``fault(operation)`` returns None, "drop", "lose", "page" or "empty"."""

    requests: list[tuple[str, str, dict, bytes]] = field(default_factory=list)
    fault: Callable[[str], str | None] = lambda _: None
    #: writes each copy in both directions, instead of the imitation of the Government's library
    rewrite: Callable[[bytes], bytes] | None = None
    url: str = ""

    def choose_writer(self, doc_id):
        return self.rewrite or (rebuild if self.behaviour.rebuilds else bytes)

    def post(self, body, *, is_from_client=False, **details):
        if is_from_client and self.behaviour.rebuilds and not self.rewrite:
            rebuild(body)  # an upload that the library cannot read is refused
        return super().post(body, is_from_client=is_from_client, **details)

    def list_unconfirmed(self):
        return self.select_registered(status="initial")

    def count_uploads(self) -> int:
        return sum(path == "/sendEdoc" for _, path, *_ in self.requests)

    def answer(self, operation: str, headers: dict, body: bytes) -> tuple[int, bytes]:
        text = headers["XroadVnpt-sign-header"]
        signed = {name.removeprefix("XroadVnpt-"): v for name, v in json.loads(text).items()}
        assert list(signed) == headers["XroadVnpt-sign-header-key"].split(";")
        assert all(headers[f"XroadVnpt-{name}"] == value for name, value in signed.items())
        mac = hmac.new(SECRET.encode(), text.encode(), "sha256").hexdigest()
        if (signed["systemid"], headers["XroadVnpt-hash-header"]) != (SYSTEM, mac):
            return self.refuse("15", "Sai SystemId hoac SecretKey")
        return self.execute(operation, signed, body)

    def __enter__(self) -> NationalAxis:
        nation = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def handle(self) -> None:
                with suppress(ConnectionError):
                    super().handle()

            def do_POST(self) -> None:
                length = int(self.headers.get("Content-Length", 0))
                operation, body, headers = (
                    self.path[1:],
                    self.rfile.read(length),
                    dict(self.headers),
                )
                nation.requests.append((self.command, self.path, headers, body[-2:]))
                fault = nation.fault(operation) if len(body) == length else "drop"
                text = {"page": PAGE, "empty": b"", "drop": b""}.get(fault)
                status, text = (
                    nation.answer(operation, headers, body) if text is None else (200, text)
                )
                self.close_connection = fault in {"drop", "lose"}
                if not self.close_connection:
                    self.send_response(status)
                    self.send_header("Content-Length", str(len(text)))
                    self.end_headers()
                    self.wfile.write(text)

            do_GET = do_POST  # noqa: N815  the server class demands this name

            def log_message(self, *_: object) -> None:
                return

        class Server(ThreadingHTTPServer):
            request_queue_size = 64

        self._server = Server(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self._server.server_port}"
        threading.Thread(target=self._server.serve_forever, args=(0.02,)).start()
        return self

    def __exit__(self, *_: object) -> None:
        self._server.shutdown()
        self._server.server_close()
