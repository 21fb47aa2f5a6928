"""Build VXP responses as ASCII-only JSON objects, optionally streaming their rows.

The Java client reads some responses as US-ASCII, so Vietnamese letters are written as JSON escapes,
which every client decodes. Refusals have HTTP status 200, because the client's HTTP library
discards the body of any other status.
"""

from __future__ import annotations

import json
from collections.abc import AsyncIterator, Mapping, Sequence
from datetime import datetime
from typing import Any, Final

from adapters.rest.response import Answer
from adapters.vxp.codes import OK, ClientError
from axis.directory.values import VIETNAM

JSON: Final = {"content-type": "application/json; charset=utf-8"}
DONE: Final = "Thanh cong"

Rows = AsyncIterator[Sequence[Mapping[str, Any]]]


def accepted(desc: str = DONE, **more: Any) -> Answer:
    """Build the VXP response for a successful operation."""
    return _whole({"status": "OK", "ErrorCode": OK, "ErrorDesc": desc, **more})


def refused(error: ClientError, **more: Any) -> Answer:
    """Build the VXP response for a refused operation, with all reasons."""
    return _whole({"status": "FAIL", "ErrorCode": error.number, "ErrorDesc": error.desc, **more})


async def listed(rows: Rows) -> Answer:
    """Build a VXP list response that is streamed page by page, using constant memory.

    The first page is read before the response begins, so that an error can still be reported as a
    refusal.
    """
    first = await anext(rows, None) or []
    return Answer(body=_stream(first, rows), headers=dict(JSON))


def time_text(at: datetime | None) -> str:
    """Format a timestamp in Vietnam's time zone for VXP clients."""
    return at.astimezone(VIETNAM).strftime("%Y-%m-%d %H:%M:%S") if at else ""


async def _stream(first: Sequence[Mapping[str, Any]], rows: Rows) -> AsyncIterator[bytes]:
    head = {"status": "OK", "ErrorCode": OK, "ErrorDesc": DONE}
    yield (json.dumps(head)[:-1] + ', "data": [').encode()
    written = False
    page: Sequence[Mapping[str, Any]] | None = first
    while page is not None:
        if page:
            text = ",".join(json.dumps(row, separators=(",", ":")) for row in page)
            yield (f",{text}" if written else text).encode("ascii")
            written = True
        page = await anext(rows, None)
    yield b"]}"


def _whole(value: Mapping[str, Any]) -> Answer:
    return Answer(body=json.dumps(value).encode("ascii"), headers=dict(JSON))
