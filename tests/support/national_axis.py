"""A stand-in for the national axis that shares no code with the product.

It keeps duplicates, lists a package once for each recipient, returns a client's own packages, and
can drop a request or its response, or answer with an error page.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import json
import re
import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime, timedelta, timezone
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from lxml import etree

SYSTEM, SECRET = "test.system.01", "axis-test-secret"
PAGE = b"<html><body><h1>Service Unavailable</h1></body></html>"


@dataclass
class Copy:
    """One package for one recipient."""

    id: str
    sent_id: str
    body: bytes
    kind: str
    sender: str
    to: str
    number: str
    subject: str
    at: str
    is_from_client: bool
    status: str = "initial"


@dataclass
class NationalAxis:
    """``fault(operation)`` returns None, "drop", "lose", "page" or "empty"."""

    client_offices: set[str]
    offices: list[dict] = field(default_factory=list)
    copies: dict[str, Copy] = field(default_factory=dict)
    requests: list[tuple[str, str, dict, bytes]] = field(default_factory=list)
    fault: Callable[[str], str | None] = lambda _: None
    unknown: set[str] = field(default_factory=set)
    rewrite: Callable[[bytes], bytes] = lambda body: body
    url: str = ""
    _lock: threading.RLock = field(default_factory=threading.RLock)
    _sent: dict[str, list[Copy]] = field(default_factory=dict)

    def post(self, body: bytes, *, is_from_client: bool = False, like: bytes = b"") -> str:
        """Accept a package. ``like`` provides the header for one that has none."""
        tree = etree.fromstring(like or body)

        def read(path: str) -> list[str]:
            steps = "/".join(f"*[local-name()='{name}']" for name in path.split("/"))
            return [text.strip() for text in tree.xpath(f"//*/{steps}/text()")]

        sender = [*read("MessageHeader/From/OrganId"), *read("Status/From/OrganId")][0]
        is_status = bool(read("StatusCode"))
        recipients = read("ResponseFor/OrganId") if is_status else read("MessageHeader/To/OrganId")
        number = (
            read("ResponseFor/Code") if is_status else read("CodeNumber") + read("CodeNotation")
        )
        if self.unknown.intersection(recipients):
            return ""
        with self._lock:
            sent_id = f"{len(self.copies):023x}a"
            for to in recipients:
                copy = Copy(
                    id=f"{len(self.copies):023x}b",
                    sent_id=sent_id,
                    body=body,
                    kind="status" if is_status else "edoc",
                    sender=sender,
                    to=to,
                    number="/".join(number),
                    subject="".join(read("MessageHeader/Subject")),
                    at=f"{datetime.now(timezone(timedelta(hours=7))):%Y-%m-%d %H:%M:%S}",
                    is_from_client=is_from_client,
                )
                self.copies[copy.id] = copy
                if is_from_client:
                    self._sent.setdefault(sent_id, []).append(copy)
        return sent_id

    def select(self, **values: object) -> list[Copy]:
        with self._lock:
            return [c for c in self.copies.values() if values.items() <= vars(c).items()]

    def list_unconfirmed(self) -> list[Copy]:
        return [copy for copy in self.select(status="initial") if copy.to in self.client_offices]

    def answer(self, operation: str, headers: dict, body: bytes) -> bytes:
        text = headers["XroadVnpt-sign-header"]
        signed = {name.removeprefix("XroadVnpt-"): v for name, v in json.loads(text).items()}
        assert list(signed) == headers["XroadVnpt-sign-header-key"].split(";")
        assert all(headers[f"XroadVnpt-{name}"] == value for name, value in signed.items())
        mac = hmac.new(SECRET.encode(), text.encode(), "sha256").hexdigest()
        if (signed["systemid"], headers["XroadVnpt-hash-header"]) != (SYSTEM, mac):
            result = {"status": "FAIL", "ErrorCode": "15"}
        elif operation == "downloadEdoc":
            return self.copies[signed["docId"]].body
        else:
            name = re.sub("(?=[A-Z])|^", "_", operation).lower()
            result = getattr(self, name)(signed, body)
        return json.dumps({"status": "OK", "ErrorCode": "0", "ErrorDesc": ""} | result).encode()

    def _send_edoc(self, signed: dict, body: bytes) -> dict:
        assert body.endswith(b"\r\n")
        assert signed["hash-file"] == "".join(f"{b:x}" for b in hashlib.sha256(body[:-2]).digest())
        sent_id = self.post(self.rewrite(body[:-2]), is_from_client=True)
        return {"DocId": sent_id} | ({} if sent_id else {"status": "FAIL", "ErrorCode": "18"})

    def _get_received_edoc_list(self, signed: dict, _: bytes) -> dict:
        copies = [copy for copy in self.list_unconfirmed() if copy.kind == signed["messagetype"]]
        rows = [{"docId": c.id, "from": c.sender, "to": c.to, "created_time": c.at} for c in copies]
        return {"data": rows}

    def _get_sent_edoc_list(self, signed: dict, _: bytes) -> dict:
        copies = self._sent.get(signed.get("docId")) or self.select(is_from_client=True)
        return {
            "data": [
                {"senderDocId": c.sent_id, "messageType": c.kind, "fromCode": c.sender}
                | {"toCode": c.to, "title": c.subject, "notation": c.number, "sentTime": c.at}
                | {"sendStatus": "done", "receiveStatus": c.status}
                for c in copies
                if c.kind == signed["messagetype"]
            ]
        }

    def _get_edoc(self, signed: dict, _: bytes) -> dict:
        return {"data": base64.b64encode(self.copies[signed["docId"]].body).decode()}

    def _update_status(self, signed: dict, _: bytes) -> dict:
        self.copies[signed["docId"]].status = signed["status"]
        return {}

    def _count_receive_edoc(self, *_: object) -> dict:
        return {"count": 0}

    def _get_agencies_list(self, *_: object) -> dict:
        return {"data": self.offices}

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
                text = nation.answer(operation, headers, body) if text is None else text
                self.close_connection = fault in {"drop", "lose"}
                if not self.close_connection:
                    self.send_response(200)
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
