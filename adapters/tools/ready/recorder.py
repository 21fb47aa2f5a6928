"""The HTTP server of the practice axis: records every call, and interrupts some on purpose."""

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

#: How much is kept of an answer.
_ANSWER_BYTES: Final = 1000
#: Parameters of the VXP API that say what a call is about.
_SHOWN: Final = ("messagetype", "docId", "status")
_TEXTS: Final = (b"application/json", b"application/problem+json")
#: A call that fetches the bytes of a delivery through the HTTP API.
_BODY: Final = re.compile(r"/v1/deliveries/([0-9a-f-]{36})/body")
_FETCHES: Final = ("getEdoc", "downloadEdoc")
#: Calls that send a package.
_SENDS: Final = ("/v1/packages", "/vxp/sendEdoc", "/sendEdoc")
#: VXP clients may name a delivery by the first digits of its id only.
_DIGITS: Final = re.compile(r"[0-9a-f]{24}")


#: What can be interrupted beside the fetching of a delivery.
SENDING: Final = "sending"
ALL: Final = "all"


class Interruption(StrEnum):
    """What happens to calls, such as those that fetch a delivery."""

    LATER = "later"  #: the next one is told to come again later
    CUT = "cut"  #: the line of the next one breaks in the middle of the answer
    BUSY = "busy"  #: all are told to come again later, until the interruption is ended
    DENIED = "denied"  #: the credentials of all are refused, until the interruption is ended


_ERRORS: Final[Mapping[Interruption | None, Callable[[], AxisError]]] = {
    Interruption.LATER: lambda: AxisError("http.too-many", retry_after_s=1),
    Interruption.BUSY: lambda: AxisError("http.too-many", retry_after_s=1),
    Interruption.DENIED: lambda: AxisError("access.denied"),
}


class Call(msgspec.Struct, frozen=True, kw_only=True):
    """A call to the practice axis, without its credentials."""

    at: float  #: seconds since 1970
    request: str  #: method, path and what it is about
    status: int  #: of HTTP; 0: there was no answer, or it came by AMQP
    answer: str  #: the beginning of the answer, if it is text
    fetches: str = ""  #: the first digits of the delivery that it fetches
    sends: str = ""  #: the SHA-256 of the package that it sends, as far as that was read
    is_cut: bool = False  #: the answer was interrupted on purpose


def digits_of(delivery_id: UUID | str) -> str:
    """Return the digits by which all APIs can name a delivery, or ``""`` if it is no id."""
    found = _DIGITS.match(str(delivery_id).replace("-", "").lower())
    return found[0] if found else ""


def interrupt(settings: Settings, what: UUID | str, how: Interruption) -> None:
    """Interrupt the calls that fetch a delivery, or :data:`SENDING` or :data:`ALL` calls."""
    folder = settings.path(_INTERRUPTIONS)
    folder.mkdir(exist_ok=True)
    name = digits_of(what) if isinstance(what, UUID) else what
    (folder / name).write_text(how, encoding="utf-8")


def end_interruptions(settings: Settings) -> None:
    """Answer all calls again."""
    shutil.rmtree(settings.path(_INTERRUPTIONS), ignore_errors=True)


def calls_since(settings: Settings, at: float) -> list[Call]:
    """Return the calls since a time, in seconds since 1970, in the order of their answers."""
    try:
        lines = settings.path(CALLS).read_bytes().splitlines()
    except FileNotFoundError:
        return []
    calls = (msgspec.json.decode(line, type=ready(Call)) for line in lines)
    return [call for call in calls if call.at >= at]


def begin_records(settings: Settings) -> None:
    """Forget the calls of earlier runs."""
    settings.path(CALLS).write_bytes(b"")


def record(settings: Settings, call: Call) -> None:
    """Record a call; several processes may do so."""
    file = os.open(settings.path(CALLS), os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
    try:
        os.write(file, msgspec.json.encode(call) + b"\n")  # in one piece
    finally:
        os.close(file)


def serve_recorded(settings: Settings) -> None:
    """Run the HTTP APIs in this process until SIGTERM or SIGINT, and record every call."""
    run(settings, around=lambda app: Recorder(app, settings))


class Recorder:
    """Passes calls to an API; records them, and interrupts those that it is told to."""

    def __init__(self, app: ASGIApp, settings: Settings) -> None:
        self._app = app
        self._settings = settings

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Answer one call."""
        at, headers = time.time(), dict(scope["headers"])
        fetches = _fetched(scope["path"], headers)
        is_sent = scope["method"] == "POST" and scope["path"] in _SENDS
        how = self._interruption((ALL, SENDING if is_sent else fetches))
        answer, sent = _Answer(send, is_cut=how is Interruption.CUT), _Body(receive)
        try:
            if how in _ERRORS:
                await self._refuse(scope, answer.send, _ERRORS[how]())
            else:
                await self._app(scope, sent.receive if is_sent else receive, answer.send)
        except AxisError as error:
            # The server answers it.
            answer.status, answer.text = status_of(error.refusal), error.code.encode()
            raise
        finally:
            record(
                self._settings,
                Call(
                    at=at,
                    request=_describe(scope, headers),
                    status=answer.status,
                    answer=answer.text[:_ANSWER_BYTES].decode(errors="replace"),
                    fetches=fetches,
                    sends=sent.digest.hexdigest() if is_sent else "",
                    is_cut=how is not None,
                ),
            )

    async def _refuse(self, scope: Scope, send: Send, error: AxisError) -> None:
        async def receive() -> Message:
            raise error

        if scope["path"].startswith("/v1/"):
            await refuse(scope, send, error.refusal)
        else:  # the VXP API reads the body, and answers the error in its own form
            await self._app(scope, receive, send)

    def _interruption(self, names: Iterable[str]) -> Interruption | None:
        for path in (self._settings.path(_INTERRUPTIONS) / name for name in names if name):
            try:
                how = Interruption(path.read_text(encoding="utf-8"))
            except FileNotFoundError:
                continue
            if how in (Interruption.LATER, Interruption.CUT):
                path.unlink()
            return how
        return None


class _Body:
    """Forwards a request's body, and keeps its digest."""

    def __init__(self, receive: Receive) -> None:
        self._receive = receive
        self.digest = hashlib.sha256()

    async def receive(self) -> Message:
        message = await self._receive()
        self.digest.update(message.get("body", b""))
        return message


class _Answer:
    """Forwards an answer, and keeps its status and the beginning of its text."""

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
    """Return the first digits of the delivery that a call fetches, or ``""``."""
    found = _BODY.fullmatch(path)
    if found:
        return digits_of(found[1])
    if path.rpartition("/")[2] in _FETCHES:
        return digits_of(headers.get(f"{PREFIX}docid".lower().encode(), b"").decode("latin-1"))
    return ""


def _describe(scope: Scope, headers: Mapping[bytes, bytes]) -> str:
    """Return a call in one line; credentials are left out."""
    query = scope["query_string"].decode("latin-1")
    words = [scope["method"], scope["path"] + (f"?{query}" if query else "")]
    for name in _SHOWN:
        value = headers.get(f"{PREFIX}{name}".lower().encode())
        if value is not None:
            words.append(f"{name}={value.decode(errors='replace')}")
    return " ".join(words)
