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

from adapters.apis import run_gateway
from adapters.gateway.refusals import get_http_status
from adapters.gateway.router import send_problem_response
from adapters.vxp.signature import HEADER_PREFIX
from axis.errors import AxisError
from axis.settings import Settings
from axis.structs import prepare_struct_type

REQUEST_LOG_FILE: Final = "calls.jsonl"
_INTERRUPTIONS_FOLDER: Final = "interruptions"

#: Number of bytes of a response that are recorded.
_MAX_RESPONSE_BYTES: Final = 1000
#: Parameters of the VXP API that identify the subject of a request.
_RECORDED_PARAMETERS: Final = ("messagetype", "docId", "status")
_TEXT_MEDIA_TYPES: Final = (b"application/json", b"application/problem+json")
#: The path of a request that fetches a delivery through the HTTP API.
_BODY_PATH_PATTERN: Final = re.compile(r"/v1/deliveries/([0-9a-f-]{36})/(?:body|header|files/\d+)")
_VXP_FETCH_OPERATIONS: Final = ("getEdoc", "downloadEdoc")
#: Paths of requests that submit a package.
_SUBMIT_PATHS: Final = ("/v1/packages", "/vxp/sendEdoc", "/sendEdoc")
#: VXP clients may name a delivery by the first digits of its id only.
_ID_PREFIX_PATTERN: Final = re.compile(r"[0-9a-f]{24}")


#: Targets of an interruption, other than the fetch of a single delivery.
SUBMIT_REQUESTS: Final = "sending"
ALL_REQUESTS: Final = "all"


class RequestInterruption(StrEnum):
    """A kind of failure that the trial installation deliberately injects into requests."""

    LATER = "later"  #: the next request is told to retry later
    CUT = "cut"  #: the connection of the next request breaks in the middle of the response
    BUSY = "busy"  #: all requests are told to retry later, until the interruption ends
    DENIED = "denied"  #: all credentials are refused, until the interruption ends


_ERRORS: Final[Mapping[RequestInterruption | None, Callable[[], AxisError]]] = {
    RequestInterruption.LATER: lambda: AxisError("http.too-many", retry_after_s=1),
    RequestInterruption.BUSY: lambda: AxisError("http.too-many", retry_after_s=1),
    RequestInterruption.DENIED: lambda: AxisError("access.denied"),
}


class RecordedRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A recorded API request and its response.

    Credentials are not recorded.
    """

    at: float  #: seconds since 1970
    request: str  #: method, path and identifying parameters
    status: int  #: HTTP status; 0 if there was no response or the request came by AMQP
    answer: str  #: the beginning of the response, if it is text
    fetches: str = ""  #: the first digits of the delivery that it fetches
    sends: str = ""  #: the SHA-256 of the package that it sends, as far as that was read
    is_cut: bool = False  #: the response was interrupted on purpose


def get_delivery_id_prefix(delivery_id: UUID | str) -> str:
    """Return the leading part of a delivery id, which is the same in every API.

    Return an empty string if the id is invalid.
    """
    found = _ID_PREFIX_PATTERN.match(str(delivery_id).replace("-", "").lower())
    return found[0] if found else ""


def interrupt_requests(settings: Settings, what: UUID | str, how: RequestInterruption) -> None:
    """Make the selected API requests fail on purpose.

    ``what`` selects the downloads of one delivery, all submissions or all requests.
    """
    folder = settings.path(_INTERRUPTIONS_FOLDER)
    folder.mkdir(exist_ok=True)
    name = get_delivery_id_prefix(what) if isinstance(what, UUID) else what
    (folder / name).write_text(how, encoding="utf-8")


def end_interruptions(settings: Settings) -> None:
    """Remove all interruptions, so that requests are handled normally again."""
    shutil.rmtree(settings.path(_INTERRUPTIONS_FOLDER), ignore_errors=True)


def read_requests_since(settings: Settings, at: float) -> list[RecordedRequest]:
    """Return the requests recorded since a Unix timestamp.

    They are listed in the order in which they were answered.
    """
    try:
        lines = settings.path(REQUEST_LOG_FILE).read_bytes().splitlines()
    except FileNotFoundError:
        return []
    calls = (msgspec.json.decode(line, type=prepare_struct_type(RecordedRequest)) for line in lines)
    return [call for call in calls if call.at >= at]


def clear_request_log(settings: Settings) -> None:
    """Delete the requests that earlier runs recorded."""
    settings.path(REQUEST_LOG_FILE).write_bytes(b"")


def record_request(settings: Settings, call: RecordedRequest) -> None:
    """Append a request to the request log.

    Several processes may write to the log at the same time.
    """
    file = os.open(settings.path(REQUEST_LOG_FILE), os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o600)
    try:
        os.write(file, msgspec.json.encode(call) + b"\n")  # in a single write
    finally:
        os.close(file)


def run_recording_gateway(settings: Settings) -> None:
    """Run the HTTP APIs and record every request.

    The APIs run in this process until it receives SIGTERM or SIGINT.
    """
    run_gateway(settings, around=lambda app: RecordingMiddleware(app, settings))


class RecordingMiddleware:
    """An ASGI middleware that records requests and applies the configured interruptions."""

    def __init__(self, app: ASGIApp, settings: Settings) -> None:
        self._app = app
        self._settings = settings

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Handle and record one HTTP request."""
        at, headers = time.time(), dict(scope["headers"])
        fetches = _get_fetched_delivery(scope["path"], headers)
        is_sent = scope["method"] == "POST" and scope["path"] in _SUBMIT_PATHS
        interruption = self._find_interruption(
            (ALL_REQUESTS, SUBMIT_REQUESTS if is_sent else fetches)
        )
        response, sent = (
            _ResponseRecorder(send, is_cut=interruption is RequestInterruption.CUT),
            _RequestBodyHasher(receive),
        )
        try:
            if interruption in _ERRORS:
                await self._refuse(scope, response.send, _ERRORS[interruption]())
            else:
                await self._app(scope, sent.receive if is_sent else receive, response.send)
        except AxisError as error:
            # The server sends the error response.
            response.status, response.text = get_http_status(error.refusal), error.code.encode()
            raise
        finally:
            record_request(
                self._settings,
                RecordedRequest(
                    at=at,
                    request=_describe_request(scope, headers),
                    status=response.status,
                    answer=response.text[:_MAX_RESPONSE_BYTES].decode(errors="replace"),
                    fetches=fetches,
                    sends=sent.digest.hexdigest() if is_sent else "",
                    is_cut=interruption is not None,
                ),
            )

    async def _refuse(self, scope: Scope, send: Send, error: AxisError) -> None:
        async def receive() -> Message:
            raise error

        if scope["path"].startswith("/v1/"):
            await send_problem_response(scope, send, error.refusal)
        else:  # the VXP API reads the body and reports the error in its own format
            await self._app(scope, receive, send)

    def _find_interruption(self, names: Iterable[str]) -> RequestInterruption | None:
        for path in (self._settings.path(_INTERRUPTIONS_FOLDER) / name for name in names if name):
            try:
                interruption = RequestInterruption(path.read_text(encoding="utf-8"))
            except FileNotFoundError:
                continue
            if interruption in (RequestInterruption.LATER, RequestInterruption.CUT):
                path.unlink()
            return interruption
        return None


class _RequestBodyHasher:
    """A wrapper that forwards a request body and computes its digest."""

    def __init__(self, receive: Receive) -> None:
        self._receive = receive
        self.digest = hashlib.sha256()

    async def receive(self) -> Message:
        message = await self._receive()
        self.digest.update(message.get("body", b""))
        return message


class _ResponseRecorder:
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
            self._is_text = kind.partition(b";")[0] in _TEXT_MEDIA_TYPES
        elif self._is_text and len(self.text) < _MAX_RESPONSE_BYTES:
            self.text += message.get("body", b"")[:_MAX_RESPONSE_BYTES]
        body = message.get("body", b"")
        if self._is_cut and body:
            half = body[: len(body) // 2]
            await self._send({"type": "http.response.body", "body": half, "more_body": True})
            raise ConnectionAbortedError  # the server closes the connection
        await self._send(message)


def _get_fetched_delivery(path: str, headers: Mapping[bytes, bytes]) -> str:
    """Return the id prefix of the delivery that a request downloads.

    Return an empty string for any other request.
    """
    found = _BODY_PATH_PATTERN.fullmatch(path)
    if found:
        return get_delivery_id_prefix(found[1])
    if path.rpartition("/")[2] in _VXP_FETCH_OPERATIONS:
        return get_delivery_id_prefix(
            headers.get(f"{HEADER_PREFIX}docid".lower().encode(), b"").decode("latin-1")
        )
    return ""


def _describe_request(scope: Scope, headers: Mapping[bytes, bytes]) -> str:
    """Describe a request in one line, without its credentials."""
    query = scope["query_string"].decode("latin-1")
    words = [scope["method"], scope["path"] + (f"?{query}" if query else "")]
    for name in _RECORDED_PARAMETERS:
        value = headers.get(f"{HEADER_PREFIX}{name}".lower().encode())
        if value is not None:
            words.append(f"{name}={value.decode(errors='replace')}")
    return " ".join(words)
