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

from adapters.gateway.response import ApiResponse
from adapters.vxp.codes import OK, VxpErrorInfo
from axis import VIETNAM_TIMEZONE

JSON_HEADERS: Final = {"content-type": "application/json; charset=utf-8"}
SUCCESS_TEXT: Final = "Thanh cong"

RowPages = AsyncIterator[Sequence[Mapping[str, Any]]]


def make_success_response(desc: str = SUCCESS_TEXT, **more: Any) -> ApiResponse:
    """Build the VXP response for a successful operation."""
    return _make_json_response({"status": "OK", "ErrorCode": OK, "ErrorDesc": desc, **more})


def make_failure_response(error: VxpErrorInfo, **more: Any) -> ApiResponse:
    """Build the VXP error response for a refused operation.

    The response lists all reasons for the refusal.
    """
    return _make_json_response(
        {"status": "FAIL", "ErrorCode": error.number, "ErrorDesc": error.desc, **more}
    )


async def make_list_response(rows: RowPages) -> ApiResponse:
    """Build a VXP list response that streams its rows page by page.

    Memory use does not depend on the number of rows.

    The first page is read before the response begins, so that an error can still be reported as a
    refusal.
    """
    first = await anext(rows, None) or []
    return ApiResponse(body=_stream_json_rows(first, rows), headers=dict(JSON_HEADERS))


def format_vxp_time(at: datetime | None) -> str:
    """Format a timestamp in Vietnam's time zone for VXP clients."""
    return at.astimezone(VIETNAM_TIMEZONE).strftime("%Y-%m-%d %H:%M:%S") if at else ""


async def _stream_json_rows(
    first: Sequence[Mapping[str, Any]], rows: RowPages
) -> AsyncIterator[bytes]:
    head = {"status": "OK", "ErrorCode": OK, "ErrorDesc": SUCCESS_TEXT}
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


def _make_json_response(value: Mapping[str, Any]) -> ApiResponse:
    return ApiResponse(body=json.dumps(value).encode("ascii"), headers=dict(JSON_HEADERS))
