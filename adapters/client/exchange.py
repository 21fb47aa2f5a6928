"""Requests and answers as values, exchanged between a flow and the network code.

A flow is a generator that yields requests and receives answers. Flows hold all knowledge of the
API; :mod:`.synchronous` and :mod:`.asynchronous` only transport.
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
from axis.structs import describe_json_error, ready

T = TypeVar("T")

#: The largest answer that is not streamed into a file.
MOST_BYTES: Final = 64 * 1024 * 1024
PIECE: Final = 256 * 1024
#: The longest pause between two attempts, whatever Retry-After says.
WAIT_MOST: Final = timedelta(minutes=5)
#: Statuses that ask for the same request again later.
BUSY: Final = frozenset({429, 502, 503, 504})


@dataclass(slots=True)
class Sink:
    """A file that receives an answer's body; an interrupted download is resumed."""

    file: IO[bytes]
    etag: str | None = None
    size_bytes: int = 0

    def headers(self) -> dict[str, str]:
        """Return the headers that request the rest of a body that is partly here."""
        if not self.size_bytes or self.etag is None:
            return {}
        return {"Range": f"bytes={self.size_bytes}-", "If-Range": self.etag}

    def begin(self, response: httpx.Response) -> None:
        """Handle the head of an answer: append the rest, or start again with the whole body."""
        if response.status_code != 206:
            self.file.seek(0)
            self.file.truncate()
            self.size_bytes = 0
        self.etag = response.headers.get("etag")

    def write(self, piece: bytes) -> None:
        """Write a piece of the body."""
        self.file.write(piece)
        self.size_bytes += len(piece)


@dataclass(frozen=True, slots=True, kw_only=True)
class Source:
    """Bytes to send: a file from an offset on, or bytes in memory."""

    what: Path | bytes
    start: int = 0
    length: int


@dataclass(frozen=True, slots=True, kw_only=True)
class Request:
    """One HTTP request."""

    method: str
    path: str
    query: Mapping[str, str | int] = field(default_factory=dict)
    headers: Mapping[str, str] = field(default_factory=dict)
    source: Source | None = None
    json: object | None = None
    sink: Sink | None = None
    wait_s: float = 0  #: how long the axis may hold the request open, as requested
    again: bool = True  #: may be repeated after a connection error; else the flow decides
    expected: frozenset[int] = frozenset()  #: statuses other than 2xx that the flow handles

    @property
    def call(self) -> str:
        """Method and path, for messages."""
        return f"{self.method} {self.path}"

    def content(self) -> bytes | None:
        """Return the body if it is in memory, else None."""
        if self.json is not None:
            return msgspec.json.encode(self.json)
        if self.source is not None and isinstance(self.source.what, bytes):
            return self.source.what[self.source.start :][: self.source.length]
        return None

    def all_headers(self) -> dict[str, str]:
        """Return all headers for one attempt."""
        found = dict(self.headers)
        if self.json is not None:
            found["Content-Type"] = "application/json"
        elif self.source is not None:
            found["Content-Length"] = str(self.source.length)
        if self.sink is not None:
            found |= self.sink.headers()
        return found


@dataclass(frozen=True, slots=True, kw_only=True)
class Answer:
    """An HTTP answer."""

    status: int
    headers: Mapping[str, str]  #: names are case-insensitive
    content: bytes  #: empty if the body went into a sink
    call: str

    def read(self, kind: type[T]) -> T:
        """Return the answer's JSON as a value of a type.

        Raises:
            AxisError: ``client.answer-unreadable``: the JSON does not match the API.
        """
        try:
            return msgspec.json.decode(self.content, type=ready(kind))
        except (msgspec.MsgspecError, UnicodeDecodeError) as error:
            raise AxisError(
                "client.answer-unreadable", call=self.call, reason=describe_json_error(error)
            ) from error


Flow: TypeAlias = Generator[Request, Answer, T]


@dataclass(frozen=True, slots=True)
class Done(Generic[T]):
    """The result of a flow that has ended."""

    value: T


def step(flow: Flow[T], news: Answer | AxisError | None = None) -> Request | Done[T]:
    """Resume a flow with an answer or an error, and return its next request or its result."""
    try:
        if isinstance(news, AxisError):
            return flow.throw(news)
        return next(flow) if news is None else flow.send(news)
    except StopIteration as end:
        return Done(end.value)


class BusyError(Exception):
    """The axis asked for a later retry; never leaves the client."""

    def __init__(self, answer: Answer, wait: timedelta | None) -> None:
        super().__init__(answer.status)
        self.answer = answer
        self.wait = wait


def demand(request: Request, answer: Answer) -> Answer:
    """Return the answer if the flow handles its status.

    Raises:
        BusyError: the request must be repeated later.
        ProblemError: the axis refused the request.
    """
    if 200 <= answer.status < 300 or answer.status in request.expected:
        return answer
    if answer.status in BUSY:
        raise BusyError(answer, retry_after(answer.headers))
    raise ProblemError(parse_problem(answer.status, answer.content))


def retry_after(headers: Mapping[str, str]) -> timedelta | None:
    """Return the wait that Retry-After asks for: seconds or an HTTP date (RFC 9110 §10.2.3)."""
    text = (headers.get("retry-after") or "").strip()
    if text.isascii() and text.isdecimal() and len(text) < 10:
        wait = timedelta(seconds=int(text))
    else:
        try:
            wait = email.utils.parsedate_to_datetime(text) - datetime.now(UTC)
        except (ValueError, TypeError):
            return None
    return min(max(wait, timedelta(0)), WAIT_MOST)


def may_help(request: Request, error: BaseException) -> bool:
    """Return whether to repeat a request after an error."""
    if isinstance(error, BusyError):  # the request had no effect
        return True
    return request.again and isinstance(error, httpx.TransportError)


def given_up(url: str, error: Exception) -> Exception:
    """Return the error to raise after the last attempt."""
    if isinstance(error, BusyError):
        return ProblemError(parse_problem(error.answer.status, error.answer.content))
    return UnreachableError(url=url, reason=f"{type(error).__name__} {error}".strip()[:200])
