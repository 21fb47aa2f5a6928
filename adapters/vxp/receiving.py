"""Operations on the mailbox; unconfirmed deliveries are listed again at every poll."""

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

#: A multiple of three bytes, so that the pieces' Base64 texts can be joined.
_THREE: Final = 3


async def received(request: Request) -> Answer:
    """Return the unconfirmed deliveries: urgent first, then oldest."""
    kind = request.kind()
    since, until = request.span()
    passed, wanted = request.page()
    return await listed(_waiting(request, kind, since, until, passed, wanted))


async def get(request: Request) -> Answer:
    """Return the bytes of a delivery as Base64 in JSON, using constant memory."""
    size, answer = await _give(request)
    length = len(_head()) + 4 * ((size + 2) // _THREE) + len(_TAIL)
    return Answer(body=_encoded(answer.body), headers=dict(JSON), length=length)


async def download(request: Request) -> Answer:
    """Return the exact bytes of a delivery."""
    _, answer = await _give(request)
    return answer


async def update(request: Request) -> Answer:
    """Record a client's answer about a delivery: ``done`` confirms, ``fail`` refuses."""
    delivery_id = await request.find(request.backend.deliveries_between)
    try:
        word = DeliveryResult(request.signed.demand("status").lower())
    except ValueError as error:
        # Business statuses (01 … 16) are separate packages, signed by the office.
        raise AxisError(
            "vxp.parameter", name="status", reason="done, fail or processing"
        ) from error
    await request.backend.record_result(request.system_id, delivery_id, word, _read_reason(request))
    return accepted()


def _read_reason(request: Request) -> str | None:
    """Return ``description`` on one line; a long or odd text does not invalidate the answer."""
    text = " ".join(request.signed.values.get("description", ()))
    printable = "".join(letter if letter.isprintable() else " " for letter in text)
    return " ".join(printable.split())[:WHY_MOST] or None


def counting(kind: str) -> Callable[[Request], Awaitable[Answer]]:
    """Return the operation that counts waiting deliveries of one message type."""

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
    passed: int,
    wanted: int | None,
) -> Rows:
    def fits(delivery: WaitingDelivery) -> bool:
        return (
            delivery.kind == kind
            and (since is None or delivery.routed_at >= since)
            and (until is None or delivery.routed_at < until)
        )

    async for page in chosen(request.backend.waiting(request.system_id), fits, passed, wanted):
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
