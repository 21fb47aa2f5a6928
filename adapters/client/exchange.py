"""Request and response objects passed between client flows and the HTTP transport.

A flow is a generator that yields requests and receives responses. Flows hold all knowledge of the
API. :mod:`.synchronous` and :mod:`.asynchronous` only provide the transport.
"""

from __future__ import annotations

import email.utils
from collections.abc import Generator, Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import IO, Final, Generic, TypeAlias, TypeVar

import httpx
import msgspec

from adapters.client.errors import ProblemError, UnreachableError
from adapters.client.problem import parse_problem
from axis.errors import AxisError
from axis.http_transport import ProxyFailedError, describe_connection_error
from axis.structs import describe_json_error, prepare_struct_type

T = TypeVar("T")

#: Maximum size of a response body that is not streamed to a file.
MAX_RESPONSE_BYTES: Final = 64 * 1024 * 1024
CHUNK_BYTES: Final = 256 * 1024
#: The longest pause between two attempts, whatever Retry-After says.
MAX_RETRY_WAIT: Final = timedelta(minutes=5)
#: Statuses that ask for the same request again later.
RETRYABLE_STATUSES: Final = frozenset({429, 502, 503, 504})


@dataclass(slots=True)
class DownloadSink:
    """A file that receives a response body and supports resuming the download."""

    file: IO[bytes]
    etag: str | None = None
    size_bytes: int = 0

    def headers(self) -> dict[str, str]:
        """Return the headers that request the remainder of a partly downloaded body."""
        if not self.size_bytes or self.etag is None:
            return {}
        return {"Range": f"bytes={self.size_bytes}-", "If-Range": self.etag}

    def begin(self, response: httpx.Response) -> None:
        """Prepare the file for a response, truncating it unless the response is partial."""
        if response.status_code != 206:
            self.file.seek(0)
            self.file.truncate()
            self.size_bytes = 0
        self.etag = response.headers.get("etag")

    def write(self, piece: bytes) -> None:
        """Write a chunk of the response body to the file."""
        self.file.write(piece)
        self.size_bytes += len(piece)


@dataclass(frozen=True, slots=True, kw_only=True)
class UploadSource:
    """A request body that is a byte range of a file or of a byte string."""

    what: Path | bytes
    start: int = 0
    length: int


@dataclass(frozen=True, slots=True, kw_only=True)
class ClientRequest:
    """A description of an HTTP request for the client to send."""

    method: str
    path: str
    query: Mapping[str, str | int] = field(default_factory=dict)
    headers: Mapping[str, str] = field(default_factory=dict)
    source: UploadSource | None = None
    json: object | None = None
    sink: DownloadSink | None = None
    wait_s: float = 0  #: how long the axis may hold the request open, as requested
    again: bool = True  #: may be repeated after a connection error; else the flow decides
    expected: frozenset[int] = frozenset()  #: statuses other than 2xx that the flow handles

    @property
    def call(self) -> str:
        """The HTTP method and path, for use in error and log messages."""
        return f"{self.method} {self.path}"

    def content(self) -> bytes | None:
        """Return the request body if it is held in memory, or None."""
        if self.json is not None:
            return msgspec.json.encode(self.json)
        if self.source is not None and isinstance(self.source.what, bytes):
            return self.source.what[self.source.start :][: self.source.length]
        return None

    def all_headers(self) -> dict[str, str]:
        """Return the complete set of HTTP headers to send with the request."""
        found = dict(self.headers)
        if self.json is not None:
            found["Content-Type"] = "application/json"
        elif self.source is not None:
            found["Content-Length"] = str(self.source.length)
        if self.sink is not None:
            found |= self.sink.headers()
        return found


@dataclass(frozen=True, slots=True, kw_only=True)
class ClientResponse:
    """The status, headers and body of an HTTP response that the client received."""

    status: int
    headers: Mapping[str, str]  #: names are case-insensitive
    content: bytes  #: empty if the body went into a sink
    call: str

    def read(self, kind: type[T]) -> T:
        """Decode the JSON body of the response as the given type.

        Raises:
            AxisError: ``client.answer-unreadable``: the JSON does not match the API.
        """
        try:
            return msgspec.json.decode(self.content, type=prepare_struct_type(kind))
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            raise AxisError(
                "client.answer-unreadable", call=self.call, reason=describe_json_error(error)
            ) from error


RequestFlow: TypeAlias = Generator[ClientRequest, ClientResponse, T]


@dataclass(frozen=True, slots=True)
class FlowResult(Generic[T]):
    """The value that a request generator returns when it finishes."""

    value: T


def advance_flow(
    flow: RequestFlow[T], news: ClientResponse | AxisError | None = None
) -> ClientRequest | FlowResult[T]:
    """Resume a request generator and return its next request or its final result.

    The previous response is sent into the generator, or the error is thrown into it.
    """
    try:
        if isinstance(news, AxisError):
            return flow.throw(news)
        return next(flow) if news is None else flow.send(news)
    except StopIteration as end:
        return FlowResult(end.value)


class ServerBusyError(Exception):
    """An internal signal that the server asked the client to retry later."""

    def __init__(self, answer: ClientResponse, wait: timedelta | None) -> None:
        super().__init__(answer.status)
        self.answer = answer
        self.wait = wait


def check_response_status(request: ClientRequest, answer: ClientResponse) -> ClientResponse:
    """Return the response if its status is successful or expected, and raise otherwise.

    Raises:
        ServerBusyError: the request must be repeated later.
        ProblemError: the axis refused the request.
    """
    if 200 <= answer.status < 300 or answer.status in request.expected:
        return answer
    if answer.status in RETRYABLE_STATUSES:
        raise ServerBusyError(answer, parse_retry_after(answer.headers))
    raise ProblemError(parse_problem(answer.status, answer.content))


def parse_retry_after(headers: Mapping[str, str]) -> timedelta | None:
    """Parse the Retry-After header, given as seconds or an HTTP date (RFC 9110 §10.2.3)."""
    text = (headers.get("retry-after") or "").strip()
    if text.isascii() and text.isdecimal() and len(text) < 10:
        wait = timedelta(seconds=int(text))
    else:
        try:
            wait = email.utils.parsedate_to_datetime(text) - datetime.now(UTC)
        except (ValueError, TypeError, OverflowError):
            return None
    return min(max(wait, timedelta(0)), MAX_RETRY_WAIT)


def can_retry_request(request: ClientRequest, error: BaseException) -> bool:
    """Return whether a request can be retried after the given error."""
    if isinstance(error, ServerBusyError):  # the request had no effect
        return True
    if isinstance(error, ProxyFailedError):  # repeating a wrong password can lock the account
        return not error.status or error.status in RETRYABLE_STATUSES
    return request.again and isinstance(error, httpx.TransportError)


def build_final_error(url: str, error: Exception) -> Exception:
    """Return the error to raise when all retries have failed."""
    if isinstance(error, ServerBusyError):
        refusal = ProblemError(parse_problem(error.answer.status, error.answer.content))
        refusal.retry_after_s = error.wait.total_seconds() if error.wait else 0.0
        return refusal
    return UnreachableError(url=url, **describe_connection_error(error))
