"""VXP operations on the mailbox, which lists unconfirmed deliveries on every poll."""

from __future__ import annotations

import base64
import json
from collections.abc import AsyncIterator, Awaitable, Callable
from datetime import datetime
from typing import Any, Final

from adapters.rest.receiving import WHY_MOST
from adapters.rest.response import Answer
from adapters.vxp.backend import DeliveryResult, WaitingDelivery
from adapters.vxp.codes import OK
from adapters.vxp.kinds import word_of
from adapters.vxp.listing import chosen
from adapters.vxp.request import Request
from adapters.vxp.responses import DONE, JSON, Rows, accepted, listed, time_text
from adapters.vxp.sending import RECEIVED
from axis.errors import AxisError

#: Chunks are encoded in multiples of three bytes, so that their Base64 texts can be joined.
_THREE: Final = 3


async def received(request: Request) -> Answer:
    """List the unconfirmed deliveries, urgent ones first and then by age."""
    kind = request.kind()
    since, until = request.span()
    offset, limit = request.page()
    return await listed(_waiting(request, kind, since, until, offset, limit))


async def get(request: Request) -> Answer:
    """Return the bytes of a delivery as Base64 in JSON, using constant memory."""
    size, response = await _give(request)
    length = len(_head()) + 4 * ((size + 2) // _THREE) + len(_TAIL)
    return Answer(body=_encoded(response.body), headers=dict(JSON), length=length)


async def download(request: Request) -> Answer:
    """Return the exact bytes of a delivery."""
    _, response = await _give(request)
    return response


async def update(request: Request) -> Answer:
    """Handle ``updateStatus``, where ``done`` confirms a delivery and ``fail`` refuses it."""
    delivery_id = await request.find(request.backend.deliveries_between)
    try:
        result = DeliveryResult(request.signed.demand("status").lower())
    except ValueError as error:
        # Business statuses (01 … 16) are separate packages, signed by the office.
        raise AxisError(
            "vxp.parameter", name="status", reason="done, fail or processing"
        ) from error
    await request.backend.record_result(request.system_id, delivery_id, result, _read_reason(request))
    return accepted()


def _read_reason(request: Request) -> str | None:
    """Return the ``description`` parameter, truncated to one line of printable text.

    A long or malformed text does not invalidate the request.
    """
    text = " ".join(request.signed.values.get("description", ()))
    printable = "".join(letter if letter.isprintable() else " " for letter in text)
    return " ".join(printable.split())[:WHY_MOST] or None


def counting(kind: str) -> Callable[[Request], Awaitable[Answer]]:
    """Create a handler that counts the pending deliveries of one message type."""

    async def count(request: Request) -> Answer:
        return accepted(count=await request.backend.count(request.system_id, kind))

    return count


async def _give(request: Request) -> tuple[int, Answer]:
    delivery_id = await request.find(request.backend.deliveries_between)
    return await request.backend.fetch(request.system_id, delivery_id, request.scope)


async def _waiting(
    request: Request,
    kind: str,
    since: datetime | None,
    until: datetime | None,
    offset: int,
    limit: int | None,
) -> Rows:
    def fits(delivery: WaitingDelivery) -> bool:
        return (
            delivery.kind == kind
            and (since is None or delivery.routed_at >= since)
            and (until is None or delivery.routed_at < until)
        )

    async for page in chosen(request.backend.waiting(request.system_id), fits, offset, limit):
        yield [_row(request, delivery) for delivery in page]


def _row(request: Request, delivery: WaitingDelivery) -> dict[str, Any]:
    word, text = RECEIVED[delivery.state]
    return {
        "docId": request.write_id(delivery.delivery_id),
        "id": request.write_id(delivery.delivery_id),
        "serviceType": "eDoc",
        "messageType": word_of(delivery.kind),
        "created_time": time_text(delivery.routed_at),
        "updated_time": time_text(delivery.fetched_at or delivery.routed_at),
        "from": delivery.sender,
        "to": delivery.address,
        "status": word,
        "status_desc": f"{text}; {delivery.note}" if delivery.note else text,
    }


_TAIL: Final = b'"}'


def _head() -> bytes:
    head = {"status": "OK", "ErrorCode": OK, "ErrorDesc": DONE}
    return (json.dumps(head)[:-1] + ', "data": "').encode()


async def _encoded(body: bytes | AsyncIterator[bytes]) -> AsyncIterator[bytes]:
    yield _head()
    if isinstance(body, bytes):
        yield base64.b64encode(body)
    else:
        left = b""
        async for piece in body:
            data = left + piece
            cut = len(data) - len(data) % _THREE
            yield base64.b64encode(data[:cut])
            left = data[cut:]
        yield base64.b64encode(left)
    yield _TAIL
