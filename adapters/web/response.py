"""The console's HTTP responses (pages, redirects and downloads), with security headers."""

from __future__ import annotations

import threading
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path
from typing import ClassVar, Final, TypeVar

from starlette.types import Send

from axis.envelope.filenames import format_content_disposition
from axis.errors import AxisError

_Row = TypeVar("_Row")

#: The limits of a download. The supplied reverse proxy waits 120 s for the first byte.
MAX_ROWS: Final = 100_000
MAX_PREPARATION_S: Final = 100
#: Only the console's own resources may be loaded or run, and forms go only to the console.
CONTENT_SECURITY_POLICY: Final = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; "
    "font-src 'self'; connect-src 'self'; "
    "form-action 'self'; frame-ancestors 'none'; base-uri 'none'"
)
SECURITY_HEADERS: Final = (
    ("content-security-policy", CONTENT_SECURITY_POLICY),
    ("x-frame-options", "DENY"),
    ("referrer-policy", "same-origin"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("permissions-policy", "camera=(), geolocation=(), microphone=()"),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class ConsoleResponse:
    """An HTTP response from the web console."""

    body: bytes = b""
    status: int = 200
    media: str = "text/html; charset=utf-8"
    headers: tuple[tuple[str, str], ...] = field(default=())

    async def send(self, send: Send, *, with_body: bool = True) -> None:
        """Send the response through the ASGI interface."""
        await self.send_head(send, len(self.body))
        await send({"type": "http.response.body", "body": self.body if with_body else b""})

    async def send_head(self, send: Send, length: int) -> None:
        """Send the status and the headers for a body of ``length`` bytes."""
        headers = [
            ("content-type", self.media),
            ("content-length", str(length)),
            *SECURITY_HEADERS,
            *self.headers,
        ]
        await send(
            {
                "type": "http.response.start",
                "status": self.status,
                "headers": [(name.encode(), value.encode("latin-1")) for name, value in headers],
            }
        )


class DownloadCancelledError(Exception):
    """The download was cancelled while its file was being prepared."""


@dataclass(frozen=True, slots=True)
class DownloadJob:
    """The temporary folder and the limits of a file that is being prepared, whatever its kind."""

    max_rows: ClassVar[int] = MAX_ROWS
    max_seconds: ClassVar[int] = MAX_PREPARATION_S

    folder: Path  #: private and empty; deleted when the response ends
    #: set when the client disconnects, or the file is refused for the time that it takes
    cancelled: threading.Event = field(default_factory=threading.Event)

    def raise_if_cancelled(self, *_progress: int) -> None:
        """Stop the preparation if the job is cancelled. This can be a progress callback."""
        if self.cancelled.is_set():
            raise DownloadCancelledError

    def check_rows(self, count: int) -> None:
        """Raise ``export.too-large`` if the file has too many rows."""
        if count > self.max_rows:
            raise AxisError("export.too-large", limit=self.max_rows)

    def iter_rows(self, rows: Iterable[_Row]) -> Iterator[_Row]:
        """Yield the rows of the file, until they exceed the limit or the job is cancelled."""
        for count, row in enumerate(rows, start=1):
            self.raise_if_cancelled()
            self.check_rows(count)
            yield row


@dataclass(frozen=True, slots=True, kw_only=True)
class FileDownload:
    """A handler's result for a file that is large or slow to produce.

    ``prepare`` runs in a download thread after the handler has returned. It writes the file into
    ``job.folder``, or chooses an existing file, and returns its path. The browser keeps its name.
    """

    prepare: Callable[[DownloadJob], Path]
    media: str
    command: str = ""  #: writes the same file without the job's limits
    headers: tuple[tuple[str, str], ...] = ()
    #: renders an input error of ``prepare``, for example in the form; default: the error page
    render_error: Callable[[AxisError], ConsoleResponse] | None = None
    is_static: bool = False  #: the file exists already, and is the same for all users


def redirect(where: str, *headers: tuple[str, str]) -> ConsoleResponse:
    """Return a 303 redirect to another page."""
    return ConsoleResponse(status=303, headers=(("location", where), *headers))


def build_download_response(
    text: str, name: str, media: str = "text/plain; charset=utf-8"
) -> ConsoleResponse:
    """Return a response that offers the given text as a file download."""
    return ConsoleResponse(
        body=text.encode(), media=media, headers=(build_attachment_header(name),)
    )


def build_attachment_header(name: str) -> tuple[str, str]:
    """Return the header that makes a browser save a response under a sanitised file name."""
    return "content-disposition", format_content_disposition(name)
