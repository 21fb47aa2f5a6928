"""VXP operations on the mailbox, which lists unconfirmed deliveries on every poll."""

from __future__ import annotations

import base64
import json
from collections.abc import AsyncIterator, Awaitable, Callable
from datetime import datetime
from typing import Any, Final

from adapters.gateway.parameters import MAX_REASON_LENGTH
from adapters.gateway.response import ApiResponse
from adapters.vxp.backend import DeliveryResult, VxpPendingDelivery
from adapters.vxp.codes import OK
from adapters.vxp.kinds import to_vxp_message_type
from adapters.vxp.listing import filter_and_paginate
from adapters.vxp.request import VxpRequest
from adapters.vxp.responses import (
    JSON_HEADERS,
    SUCCESS_TEXT,
    RowPages,
    format_vxp_time,
    make_list_response,
    make_success_response,
)
from adapters.vxp.sending import RECEIVE_STATUS_BY_STATE
from axis.errors import AxisError

#: Chunks are encoded in multiples of three bytes, so that their Base64 texts can be joined.
_BASE64_GROUP_BYTES: Final = 3


async def list_received_documents(request: VxpRequest) -> ApiResponse:
    """List the unconfirmed deliveries, sorted by urgency and then by age."""
    kind = request.get_message_type()
    since, until = request.get_time_range()
    offset, limit = request.get_offset_and_limit()
    return await make_list_response(_iter_pending_rows(request, kind, since, until, offset, limit))


async def get_document_base64(request: VxpRequest) -> ApiResponse:
    """Stream a delivered package as Base64 inside a JSON response.

    The encoding uses constant memory.
    """
    size, response = await _fetch_delivery(request)
    length = len(_build_json_prefix()) + 4 * ((size + 2) // _BASE64_GROUP_BYTES) + len(_JSON_SUFFIX)
    return ApiResponse(
        body=_stream_base64_json(response.body), headers=dict(JSON_HEADERS), length=length
    )


async def download_document(request: VxpRequest) -> ApiResponse:
    """Return a delivered package exactly as it was submitted."""
    _, response = await _fetch_delivery(request)
    return response


async def update_delivery_status(request: VxpRequest) -> ApiResponse:
    """Confirm or refuse a delivery in response to an ``updateStatus`` request.

    The status ``done`` confirms the delivery, and ``fail`` refuses it.
    """
    delivery_id = await request.resolve_doc_id(request.backend.find_delivery_ids)
    try:
        result = DeliveryResult(request.signed.get_required("status").lower())
    except ValueError as error:
        # Business statuses (01 … 16) are separate packages, signed by the office.
        raise AxisError(
            "vxp.parameter", name="status", reason="expected done, fail or processing"
        ) from error
    await request.backend.record_result(
        request.system_id, delivery_id, result, _read_reason(request)
    )
    return make_success_response()


def _read_reason(request: VxpRequest) -> str | None:
    """Return the ``description`` parameter, truncated to one line of printable text.

    A long or malformed text does not invalidate the request.
    """
    text = " ".join(request.signed.values.get("description", ()))
    printable = "".join(letter if letter.isprintable() else " " for letter in text)
    return " ".join(printable.split())[:MAX_REASON_LENGTH] or None


def make_count_handler(kind: str) -> Callable[[VxpRequest], Awaitable[ApiResponse]]:
    """Create a handler that counts the pending deliveries of one message type."""

    async def count(request: VxpRequest) -> ApiResponse:
        return make_success_response(
            count=await request.backend.count_pending_deliveries(request.system_id, kind)
        )

    return count


async def _fetch_delivery(request: VxpRequest) -> tuple[int, ApiResponse]:
    delivery_id = await request.resolve_doc_id(request.backend.find_delivery_ids)
    return await request.backend.fetch(request.system_id, delivery_id, request.scope)


async def _iter_pending_rows(
    request: VxpRequest,
    kind: str,
    since: datetime | None,
    until: datetime | None,
    offset: int,
    limit: int | None,
) -> RowPages:
    def fits(delivery: VxpPendingDelivery) -> bool:
        return (
            delivery.kind == kind
            and (since is None or delivery.routed_at >= since)
            and (until is None or delivery.routed_at < until)
        )

    async for page in filter_and_paginate(
        request.backend.iter_pending_deliveries(request.system_id), fits, offset, limit
    ):
        yield [_build_row(request, delivery) for delivery in page]


def _build_row(request: VxpRequest, delivery: VxpPendingDelivery) -> dict[str, Any]:
    word, text = RECEIVE_STATUS_BY_STATE[delivery.state]
    return {
        "docId": request.format_id(delivery.delivery_id),
        "id": request.format_id(delivery.delivery_id),
        "serviceType": "eDoc",
        "messageType": to_vxp_message_type(delivery.kind),
        "created_time": format_vxp_time(delivery.routed_at),
        "updated_time": format_vxp_time(delivery.fetched_at or delivery.routed_at),
        "from": delivery.sender,
        "to": delivery.address,
        "status": word,
        "status_desc": f"{text}; {delivery.note}" if delivery.note else text,
    }


_JSON_SUFFIX: Final = b'"}'


def _build_json_prefix() -> bytes:
    head = {"status": "OK", "ErrorCode": OK, "ErrorDesc": SUCCESS_TEXT}
    return (json.dumps(head)[:-1] + ', "data": "').encode()


async def _stream_base64_json(body: bytes | AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    yield _build_json_prefix()
    if isinstance(body, bytes):
        yield base64.b64encode(body)
    else:
        left = b""
        async for piece in body:
            data = left + piece
            cut = len(data) - len(data) % _BASE64_GROUP_BYTES
            yield base64.b64encode(data[:cut])
            left = data[cut:]
        yield base64.b64encode(left)
    yield _JSON_SUFFIX
