"""A stand-in for the national axis that shares no code with the product.

It keeps duplicates, lists a package once for each recipient, returns a client's own packages, and
can drop a request or its response, or answer with an error page. Everything that is not known about
the real axis is a switch of :class:`Behaviour`.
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
from functools import cached_property
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from lxml import etree

from tests.support.rebuilding import rebuild

SYSTEM, SECRET = "test.system.01", "axis-test-secret"
PAGE = b"<html><body><h1>Service Unavailable</h1></body></html>"
OTHER_WORDS = {"initial": "CHUA_NHAN", "done": "DA_NHAN", "fail": "LOI"}


@dataclass(frozen=True)
class Behaviour:
    """One answer to each open question. The defaults are the most likely answers."""

    rebuilds: bool = True  #: every copy is rewritten by the Government's library
    obeys_to: bool = False  #: the header ``to`` replaces the recipients that the package names
    skips_unknown: bool = False  #: a package with an unknown recipient reaches the others
    lists_confirmed: bool = False  #: the received list keeps confirmed rows, with their state
    has_count: bool = True  #: ``countReceiveEdoc`` exists
    refusal_status: int = 200  #: 400 has the usual JSON; 403 and 413 have a proxy's page
    sent_list: str = "guide"  #: "guide", "other-words" or "missing"
    lists_both_codes: bool = False  #: a long code such as 000.00.00.G12 is also listed as G12


SETTINGS = {
    "default": Behaviour(),
    "keeps-bytes": Behaviour(rebuilds=False),
    "obeys-to": Behaviour(obeys_to=True),
    "skips-unknown": Behaviour(skips_unknown=True),
    "lists-confirmed": Behaviour(lists_confirmed=True),
    "no-count": Behaviour(has_count=False),
    "refuses-400": Behaviour(refusal_status=400),
    "refuses-403": Behaviour(refusal_status=403),
    "refuses-413": Behaviour(refusal_status=413),
    "other-words": Behaviour(sent_list="other-words"),
    "no-sent-list": Behaviour(sent_list="missing"),
    "both-codes": Behaviour(lists_both_codes=True),
}


@dataclass
class Copy:
    """One package for one recipient."""

    id: str
    sent_id: str
    original: bytes  #: as the sender uploaded it
    write: Callable[[bytes], bytes]
    kind: str
    sender: str
    to: str
    number: str
    subject: str
    at: str
    is_from_client: bool
    status: str = "initial"

    @cached_property
    def body(self) -> bytes:
        """The bytes that the recipient downloads."""
        return self.write(self.original)


class RefusalError(Exception):
    """A refusal, with its error number and description."""


def shorten(code: str) -> str:
    return code.removeprefix("000.00.00.")


@dataclass
class NationalAxis:
    """``fault(operation)`` returns None, "drop", "lose", "page" or "empty"."""

    client_offices: set[str]
    offices: list[dict] = field(default_factory=list)
    behaviour: Behaviour = field(default_factory=Behaviour)
    copies: dict[str, Copy] = field(default_factory=dict)
    requests: list[tuple[str, str, dict, bytes]] = field(default_factory=list)
    fault: Callable[[str], str | None] = lambda _: None
    #: offices that exist although the office list lacks them, and offices that do not exist
    unlisted: set[str] = field(default_factory=lambda: {"G22", "G17", "A80"})
    unknown: set[str] = field(default_factory=set)
    #: writes each copy in both directions, instead of the imitation of the Government's library
    rewrite: Callable[[bytes], bytes] | None = None
    url: str = ""
    _lock: threading.RLock = field(default_factory=threading.RLock)
    _sent: dict[str, list[Copy]] = field(default_factory=dict)

    def post(
        self, body: bytes, *, is_from_client: bool = False, like: bytes = b"", to: list[str] = ()
    ) -> str:
        """Accept a package. ``like`` provides the header for bytes that are passed on unread."""
        tree = etree.fromstring(like or body, etree.XMLParser(huge_tree=True))

        def read(path: str) -> list[str]:
            steps = "/".join(f"*[local-name()='{name}']" for name in path.split("/"))
            return [text.strip() for text in tree.xpath(f"//*/{steps}/text()")]

        sender = [*read("MessageHeader/From/OrganId"), *read("Status/From/OrganId")][0]
        is_status = bool(read("StatusCode"))
        recipients = read("ResponseFor/OrganId") if is_status else read("MessageHeader/To/OrganId")
        recipients = to if to and self.behaviour.obeys_to else recipients
        number = (
            read("ResponseFor/Code") if is_status else read("CodeNumber") + read("CodeNotation")
        )
        subject = "".join(read("MessageHeader/Subject"))
        write = bytes if like else self.rewrite or (rebuild if self.behaviour.rebuilds else bytes)
        if is_from_client:
            recipients = self._check_addresses(sender, recipients)
        with self._lock:
            sent_id = f"{len(self.copies):023x}a"
            for code in recipients:
                copy = Copy(
                    id=f"{len(self.copies):023x}b",
                    sent_id=sent_id,
                    original=body,
                    write=write,
                    kind="status" if is_status else "edoc",
                    sender=sender,
                    to=code,
                    number="/".join(number),
                    subject=subject,
                    at=f"{datetime.now(timezone(timedelta(hours=7))):%Y-%m-%d %H:%M:%S}",
                    is_from_client=is_from_client,
                )
                self.copies[copy.id] = copy
                if is_from_client:
                    self._sent.setdefault(sent_id, []).append(copy)
        return sent_id

    def _check_addresses(self, sender: str, recipients: list[str]) -> list[str]:
        if shorten(sender) not in map(shorten, self.client_offices):
            raise RefusalError("19", "Don vi gui khong dang ky")
        codes = {*self.client_offices, *self.unlisted, *(row["code"] for row in self.offices)}
        known = set(map(shorten, codes)) - set(map(shorten, self.unknown))
        reached = [code for code in recipients if shorten(code) in known]
        if not reached or (reached != recipients and not self.behaviour.skips_unknown):
            raise RefusalError("18", "Don vi nhan khong ton tai")
        return reached

    def select(self, **values: object) -> list[Copy]:
        with self._lock:
            return [c for c in self.copies.values() if values.items() <= vars(c).items()]

    def list_unconfirmed(self) -> list[Copy]:
        return self._list_received(status="initial")

    def count_uploads(self) -> int:
        return sum(path == "/sendEdoc" for _, path, *_ in self.requests)

    def _list_received(self, **values: object) -> list[Copy]:
        ours = set(map(shorten, self.client_offices))
        return [copy for copy in self.select(**values) if shorten(copy.to) in ours]

    def answer(self, operation: str, headers: dict, body: bytes) -> tuple[int, bytes]:
        text, behaviour = headers["XroadVnpt-sign-header"], self.behaviour
        signed = {name.removeprefix("XroadVnpt-"): v for name, v in json.loads(text).items()}
        assert list(signed) == headers["XroadVnpt-sign-header-key"].split(";")
        assert all(headers[f"XroadVnpt-{name}"] == value for name, value in signed.items())
        mac = hmac.new(SECRET.encode(), text.encode(), "sha256").hexdigest()
        is_missing = {
            "countReceiveEdoc": not behaviour.has_count,
            "getSentEdocList": behaviour.sent_list == "missing",
        }
        if is_missing.get(operation):
            return 404, b"<html><body><h1>Not Found</h1></body></html>"
        try:
            if (signed["systemid"], headers["XroadVnpt-hash-header"]) != (SYSTEM, mac):
                raise RefusalError("15", "Sai SystemId hoac SecretKey")
            if operation == "downloadEdoc":
                return 200, self._find(signed).body
            name = re.sub("(?=[A-Z])|^", "_", operation).lower()
            status, result = 200, getattr(self, name)(signed, body)
        except RefusalError as refusal:
            status, (number, description) = behaviour.refusal_status, refusal.args
            if status in {403, 413}:
                return status, b"<html><body><h1>%d</h1></body></html>" % status
            result = {"status": "FAIL", "ErrorCode": number, "ErrorDesc": description, "DocId": ""}
        usual = {"status": "OK", "ErrorCode": "0", "ErrorDesc": ""}
        return status, json.dumps(usual | result).encode()

    def _find(self, signed: dict) -> Copy:
        if signed["docId"] not in self.copies:
            raise RefusalError("21", "Loi xu ly file")
        return self.copies[signed["docId"]]

    def _send_edoc(self, signed: dict, body: bytes) -> dict:
        assert body.endswith(b"\r\n")
        body, to = body[:-2], json.loads(signed.get("to", "[]"))
        assert signed["hash-file"] == "".join(f"{b:x}" for b in hashlib.sha256(body).digest())
        try:
            if self.behaviour.rebuilds and not self.rewrite:
                rebuild(body)
            return {"DocId": self.post(body, is_from_client=True, to=to)}
        except (ValueError, IndexError, etree.XMLSyntaxError):
            raise RefusalError("22", "Dinh dang edXML khong dung") from None

    def _get_received_edoc_list(self, signed: dict, _: bytes) -> dict:
        wanted = {} if self.behaviour.lists_confirmed else {"status": "initial"}
        return {
            "data": [
                {"docId": c.id, "from": c.sender, "to": c.to, "created_time": c.at}
                | {"messageType": c.kind, "status": c.status}
                for c in self._list_received(kind=signed["messagetype"], **wanted)
            ]
        }

    def _get_sent_edoc_list(self, signed: dict, _: bytes) -> dict:
        copies = self._sent.get(signed.get("docId")) or self.select(is_from_client=True)
        words = OTHER_WORDS if self.behaviour.sent_list == "other-words" else {}
        return {
            "data": [
                {"senderDocId": c.sent_id, "receiverDocId": c.id, "messageType": c.kind}
                | {"fromCode": c.sender, "toCode": c.to, "title": c.subject, "notation": c.number}
                | {"sentTime": c.at, "sendStatus": "DA_GUI" if words else "done"}
                | {"receiveStatus": words.get(c.status, c.status)}
                for c in copies
                if c.kind == signed["messagetype"]
            ]
        }

    def _get_edoc(self, signed: dict, _: bytes) -> dict:
        return {"data": base64.b64encode(self._find(signed).body).decode()}

    def _update_status(self, signed: dict, _: bytes) -> dict:
        self._find(signed).status = signed["status"]
        return {}

    def _count_receive_edoc(self, *_: object) -> dict:
        return {"count": len(self._list_received(status="initial", kind="edoc"))}

    def _get_agencies_list(self, *_: object) -> dict:
        rows = list(self.offices)
        for place, row in enumerate(self.offices if self.behaviour.lists_both_codes else ()):
            if (short := shorten(row["code"])) != row["code"]:
                rows[place] = row | {"name": f"{row['name']} (mã cũ)"}
                rows.append(
                    row | {"code": short} | ({"id": f"{row['id']}s"} if "id" in row else {})
                )
        return {"data": rows}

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
