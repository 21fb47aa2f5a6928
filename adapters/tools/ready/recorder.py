"""Run the HTTP server of the practice axis, which records and interrupts requests."""

from __future__ import annotations

import hashlib
import os
import re
import shutil
import time
from collections.abc import Callable, Iterable, Mapping
from enum import StrEnum
from typing import Final
from uuid import UUID

import msgspec
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from adapters.gateway.refusals import status_of
from adapters.gateway.router import refuse
from adapters.gateway.serve import run
from adapters.vxp.signature import PREFIX
from axis.errors import AxisError
from axis.settings import Settings
from axis.structs import ready

CALLS: Final = "calls.jsonl"
_INTERRUPTIONS: Final = "interruptions"

#: Number of bytes of a response that are recorded.
_ANSWER_BYTES: Final = 1000
#: Parameters of the VXP API that identify the subject of a request.
_SHOWN: Final = ("messagetype", "docId", "status")
_TEXTS: Final = (b"application/json", b"application/problem+json")
#: The path of a request that fetches the body of a delivery through the HTTP API.
_BODY: Final = re.compile(r"/v1/deliveries/([0-9a-f-]{36})/body")
_FETCHES: Final = ("getEdoc", "downloadEdoc")
#: Paths of requests that submit a package.
_SENDS: Final = ("/v1/packages", "/vxp/sendEdoc", "/sendEdoc")
#: VXP clients may name a delivery by the first digits of its id only.
_DIGITS: Final = re.compile(r"[0-9a-f]{24}")


#: Targets of an interruption, other than the fetch of a single delivery.
SENDING: Final = "sending"
ALL: Final = "all"


class Interruption(StrEnum):
    """A kind of deliberate failure that the practice axis applies to requests."""

    LATER = "later"  #: the next request is told to retry later
    CUT = "cut"  #: the connection of the next request breaks in the middle of the response
    BUSY = "busy"  #: all requests are told to retry later, until the interruption ends
    DENIED = "denied"  #: all credentials are refused, until the interruption ends


_ERRORS: Final[Mapping[Interruption | None, Callable[[], AxisError]]] = {
    Interruption.LATER: lambda: AxisError("http.too-many", retry_after_s=1),
    Interruption.BUSY: lambda: AxisError("http.too-many", retry_after_s=1),
    Interruption.DENIED: lambda: AxisError("access.denied"),
}


class Call(msgspec.Struct, frozen=True, kw_only=True):
    """A recorded request to the practice axis and its response, without credentials."""

    at: float  #: seconds since 1970
    request: str  #: method, path and identifying parameters
    status: int  #: HTTP status; 0 if there was no response or the request came by AMQP
    answer: str  #: the beginning of the response, if it is text
    fetches: str = ""  #: the first digits of the delivery that it fetches
    sends: str = ""  #: the SHA-256 of the package that it sends, as far as that was read
    is_cut: bool = False  #: the response was interrupted on purpose


def digits_of(delivery_id: UUID | str) -> str:
    """Return the delivery id prefix that all APIs share, or ``""`` for an invalid id."""
    found = _DIGITS.match(str(delivery_id).replace("-", "").lower())
    return found[0] if found else ""


def interrupt(settings: Settings, what: UUID | str, how: Interruption) -> None:
    """Interrupt the fetches of a delivery, or :data:`SENDING` or :data:`ALL` requests."""
    folder = settings.path(_INTERRUPTIONS)
    folder.mkdir(exist_ok=True)
    name = digits_of(what) if isinstance(what, UUID) else what
    (folder / name).write_text(how, encoding="utf-8")


def end_interruptions(settings: Settings) -> None:
    """Remove all interruptions, so that requests are handled normally again."""
    shutil.rmtree(settings.path(_INTERRUPTIONS), ignore_errors=True)


def calls_since(settings: Settings, at: float) -> list[Call]:
    """Return the requests recorded since a Unix timestamp, in the order of their responses."""
    try:
        lines = settings.path(CALLS).read_bytes().splitlines()
    except FileNotFoundError:
        return []
    calls = (msgspec.json.decode(line, type=ready(Call)) for line in lines)
    return [call for call in calls if call.at >= at]


def begin_records(settings: Settings) -> None:
    """Delete the recorded requests of earlier runs."""
    settings.path(CALLS).write_bytes(b"")


def record(settings: Settings, call: Call) -> None:
    """Append a request to the log, which several processes may share."""
    file = os.open(settings.path(CALLS), os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
    try:
        os.write(file, msgspec.json.encode(call) + b"\n")  # in a single write
    finally:
        os.close(file)


def serve_recorded(settings: Settings) -> None:
    """Run the HTTP APIs in this process until SIGTERM or SIGINT, recording every request."""
    run(settings, around=lambda app: Recorder(app, settings))


class Recorder:
    """An ASGI middleware that records requests and applies the configured interruptions."""

    def __init__(self, app: ASGIApp, settings: Settings) -> None:
        self._app = app
        self._settings = settings

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle and record one HTTP request."""
        at, headers = time.time(), dict(scope["headers"])
        fetches = _fetched(scope["path"], headers)
        is_sent = scope["method"] == "POST" and scope["path"] in _SENDS
        interruption = self._interruption((ALL, SENDING if is_sent else fetches))
        response, sent = _Answer(send, is_cut=interruption is Interruption.CUT), _Body(receive)
        try:
            if interruption in _ERRORS:
                await self._refuse(scope, response.send, _ERRORS[interruption]())
            else:
                await self._app(scope, sent.receive if is_sent else receive, response.send)
        except AxisError as error:
            # The server sends the error response.
            response.status, response.text = status_of(error.refusal), error.code.encode()
            raise
        finally:
            record(
                self._settings,
                Call(
                    at=at,
                    request=_describe(scope, headers),
                    status=response.status,
                    answer=response.text[:_ANSWER_BYTES].decode(errors="replace"),
                    fetches=fetches,
                    sends=sent.digest.hexdigest() if is_sent else "",
                    is_cut=interruption is not None,
                ),
            )

    async def _refuse(self, scope: Scope, send: Send, error: AxisError) -> None:
        async def receive() -> Message:
            raise error

        if scope["path"].startswith("/v1/"):
            await refuse(scope, send, error.refusal)
        else:  # the VXP API reads the body and reports the error in its own format
            await self._app(scope, receive, send)

    def _interruption(self, names: Iterable[str]) -> Interruption | None:
        for path in (self._settings.path(_INTERRUPTIONS) / name for name in names if name):
            try:
                interruption = Interruption(path.read_text(encoding="utf-8"))
            except FileNotFoundError:
                continue
            if interruption in (Interruption.LATER, Interruption.CUT):
                path.unlink()
            return interruption
        return None


class _Body:
    """A wrapper that forwards a request body and computes its digest."""

    def __init__(self, receive: Receive) -> None:
        self._receive = receive
        self.digest = hashlib.sha256()

    async def receive(self) -> Message:
        message = await self._receive()
        self.digest.update(message.get("body", b""))
        return message


class _Answer:
    """A wrapper that forwards a response and records its status and first bytes."""

    def __init__(self, send: Send, *, is_cut: bool) -> None:
        self._send = send
        self._is_cut = is_cut
        self._is_text = False
        self.status = 0
        self.text = b""

    async def send(self, message: Message) -> None:
        if message["type"] == "http.response.start":
            self.status = message["status"]
            kind = dict(message.get("headers", ())).get(b"content-type", b"")
            self._is_text = kind.partition(b";")[0] in _TEXTS
        elif self._is_text and len(self.text) < _ANSWER_BYTES:
            self.text += message.get("body", b"")[:_ANSWER_BYTES]
        body = message.get("body", b"")
        if self._is_cut and body:
            half = body[: len(body) // 2]
            await self._send({"type": "http.response.body", "body": half, "more_body": True})
            raise ConnectionAbortedError  # the server closes the connection
        await self._send(message)


def _fetched(path: str, headers: Mapping[bytes, bytes]) -> str:
    """Return the id prefix of the delivery that a request fetches, or ``""``."""
    found = _BODY.fullmatch(path)
    if found:
        return digits_of(found[1])
    if path.rpartition("/")[2] in _FETCHES:
        return digits_of(headers.get(f"{PREFIX}docid".lower().encode(), b"").decode("latin-1"))
    return ""


def _describe(scope: Scope, headers: Mapping[bytes, bytes]) -> str:
    """Describe a request in one line, without its credentials."""
    query = scope["query_string"].decode("latin-1")
    words = [scope["method"], scope["path"] + (f"?{query}" if query else "")]
    for name in _SHOWN:
        value = headers.get(f"{PREFIX}{name}".lower().encode())
        if value is not None:
            words.append(f"{name}={value.decode(errors='replace')}")
    return " ".join(words)
