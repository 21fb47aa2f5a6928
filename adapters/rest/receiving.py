"""REST operations to fetch, confirm and refuse the deliveries in a mailbox."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence
from datetime import datetime
from typing import Final
from uuid import UUID

import msgspec

from adapters.gateway.admission import MAX_ITEMS_PER_PLACE, WorkKind, get_ticket
from adapters.gateway.downloads import has_matching_etag, make_body_response
from adapters.gateway.installation import CachedBodyInfo
from adapters.gateway.parameters import MAX_REASON_LENGTH
from adapters.gateway.request import RestRequest
from adapters.gateway.response import EDXML_MEDIA_TYPE, ApiResponse, format_etag, make_json_response
from adapters.rest.mailbox import MAX_EXPANDED_DELIVERIES
from adapters.rest.schemas import (
    Confirming,
    Refusing,
    Stepped,
    SteppedList,
    to_api_delivery,
    to_api_receipts,
)
from adapters.rest.sending import MAX_RECEIPTS_WAIT_S, to_api_error
from axis.delivery.model.values import Delivery as StoredDelivery
from axis.delivery.model.values import DeliveryWithBody
from axis.delivery.transport.states import DeliveryEvent, DeliveryState
from axis.directory.reach import is_connection_check_id
from axis.envelope.filenames import format_content_disposition
from axis.errors import AxisError
from axis.services.deliveries.errors import BodyMissingError
from axis.services.deliveries.mailbox_batch import DeliveryBodyRequest
from axis.services.ledger.receipts import ReceiptPage, RecipientReceiptsRequest

log = logging.getLogger(__name__)

#: Maximum number of deliveries confirmed by one request.
MAX_BATCH_CONFIRMATIONS: Final = 500
MAX_INCLUDED_RECEIPTS: Final = 20  #: for each delivery

_Confirmed = dict[UUID, StoredDelivery]


async def get_delivery_status(call: RestRequest) -> ApiResponse:
    """Return the state of a delivery."""
    found = await load_own_delivery(call)
    return make_json_response(
        to_api_delivery(found.delivery, found.digest, found.size_bytes, found.weak)
    )


async def download_delivery_body(call: RestRequest) -> ApiResponse:
    """Return a delivery's package unchanged and mark the delivery as fetched."""
    delivery_id = call.get_path_uuid("delivery_id")
    system_id = call.caller.system_id
    # 1. Find the bytes. Whether they may be fetched is checked by the step below; if that is not
    #    executed (HEAD, or the caller has the bytes), ``find_body`` checks it.
    known = call.installation.get_cached_body(system_id, delivery_id)
    if known is None or call.scope["method"] == "HEAD" or call.get_header("if-none-match"):
        found = await call.installation.find_body(system_id, delivery_id)
        known = CachedBodyInfo(found.delivery.package_id, found.digest, found.size_bytes)
    headers = {
        "axis-delivery-id": str(delivery_id),
        "axis-package-id": str(known.package_id),
        "content-disposition": format_content_disposition(f"{delivery_id}.edxml"),
    }
    if has_matching_etag(call, format_etag(known.digest)):
        return ApiResponse(status=304, headers=headers | {"etag": format_etag(known.digest)})
    # 2. Compare the bytes with their digest, before recording that they were fetched.
    try:
        response = await make_body_response(
            call, known.digest, known.size_bytes, media_type=EDXML_MEDIA_TYPE, headers=headers
        )
    except BodyMissingError:
        await call.installation.find_body(system_id, delivery_id)  # raises if they were purged
        raise
    # 3. Record the fetch. If the response is lost after this, the system fetches again.
    if call.scope["method"] != "HEAD" and response.status in (200, 206):
        await call.installation.apply_delivery_step(
            system_id, delivery_id, DeliveryEvent.FETCH, is_download=response.status == 200
        )
    return response


async def confirm_delivery(call: RestRequest) -> ApiResponse:
    """Record that a system has stored a delivery."""
    return make_json_response(await _confirm(call, call.get_path_uuid("delivery_id"), {}))


async def confirm_deliveries(call: RestRequest) -> ApiResponse:
    """Confirm several deliveries, and return a separate result or error for each."""
    with_receipts = call.get_query_flag("receipts")
    wait_s = call.get_wait_s(MAX_RECEIPTS_WAIT_S) if with_receipts else 0.0
    request = await call.read_json(Confirming)
    if not 1 <= len(request.delivery_ids) <= MAX_BATCH_CONFIRMATIONS:
        raise AxisError(
            "http.parameter",
            name="delivery_ids",
            reason=f"expected 1 to {MAX_BATCH_CONFIRMATIONS} delivery IDs",
        )
    ids, system_id = request.delivery_ids, call.caller.system_id
    kinds = {call.installation.classify_request(system_id, key) for key in ids}
    kind = kinds.pop() if len(kinds) == 1 else WorkKind.OTHER
    await get_ticket(call.scope).enter(WorkKind.BULK if len(ids) > MAX_ITEMS_PER_PLACE else kind)
    began, confirmed = call.now, dict[UUID, StoredDelivery]()
    items = await asyncio.gather(*(_confirm_one(call, key, confirmed) for key in ids))
    if with_receipts:  # the confirmations are committed, whatever happens from here on
        first = [confirmed.pop(key) for key in ids[:MAX_EXPANDED_DELIVERIES] if key in confirmed]
        pages = await _wait_for_receipts(call, first, began, wait_s)
        for position, item in enumerate(items):
            if page := pages.pop(item.delivery_id, None):
                items[position] = msgspec.structs.replace(item, receipts=to_api_receipts(page))
    return make_json_response(SteppedList(items=items))


async def _wait_for_receipts(
    call: RestRequest, pending: Sequence[StoredDelivery], began: datetime, wait_s: float
) -> dict[UUID, ReceiptPage]:
    """Return the first receipts of deliveries, when all are signed or the time is up.

    Receipts that cannot be read now are left out.
    """
    installation, pages = call.installation, dict[UUID, ReceiptPage]()

    async def load(delivery: StoredDelivery) -> bool:
        request = RecipientReceiptsRequest(delivery, 0, MAX_INCLUDED_RECEIPTS)
        try:
            page = pages[delivery.id] = await installation.recipient_receipts.submit(request)
        except AxisError as error:
            log.warning("could not load the receipts of a delivery", extra={"code": error.code})
            return True
        return page.is_signed()

    async def load_pending() -> bool:
        nonlocal pending
        done = await asyncio.gather(*map(load, pending))
        pending = [each for each, is_done in zip(pending, done, strict=True) if not is_done]
        return not pending or installation.arrivals.is_closed

    is_new = any((each.confirmed_at or began) >= began for each in pending)
    await installation.signatures.load_signed(
        load_pending, bool, timeout_s=wait_s, is_new=is_new, pause=get_ticket(call.scope).pause
    )
    return pages


async def refuse_delivery(call: RestRequest) -> ApiResponse:
    """Record that a system cannot store a delivery."""
    request = await call.read_json(Refusing)
    why = request.why.strip()
    if not 1 <= len(why) <= MAX_REASON_LENGTH or "\x00" in why:
        raise AxisError(
            "http.parameter", name="why", reason=f"expected 1 to {MAX_REASON_LENGTH} characters"
        )
    delivery = await call.installation.apply_delivery_step(
        call.caller.system_id, call.get_path_uuid("delivery_id"), DeliveryEvent.REFUSE, why=why
    )
    return make_json_response(Stepped(delivery_id=delivery.id, state=delivery.state.value))


async def load_own_delivery(call: RestRequest) -> DeliveryWithBody:
    """Load the delivery named in the request path, which must belong to the caller.

    The delivery may be in any state.

    Raises:
        DeliveryUnknownError: there is none, or it belongs to another system.
    """
    delivery_id, system_id = call.get_path_uuid("delivery_id"), call.caller.system_id
    request = DeliveryBodyRequest(delivery_id=delivery_id, system_id=system_id)
    return await call.installation.own_deliveries.submit(request)


async def _confirm_one(call: RestRequest, delivery_id: UUID, confirmed: _Confirmed) -> Stepped:
    try:
        return await _confirm(call, delivery_id, confirmed)
    except AxisError as error:
        return Stepped(delivery_id=delivery_id, refusal=to_api_error(error.refusal, call.lang))


async def _confirm(call: RestRequest, delivery_id: UUID, confirmed: _Confirmed) -> Stepped:
    """Confirm a connection check, or confirm a delivery and add it to ``confirmed``."""
    installation, system_id = call.installation, call.caller.system_id
    if is_connection_check_id(delivery_id):
        now = call.now
        installation.calls.record_check_response(system_id, now)
        return Stepped(
            delivery_id=delivery_id, state=DeliveryState.CONFIRMED.value, confirmed_at=now
        )
    delivery = await installation.apply_delivery_step(system_id, delivery_id, DeliveryEvent.CONFIRM)
    confirmed[delivery_id] = delivery
    return Stepped(
        delivery_id=delivery.id, state=delivery.state.value, confirmed_at=delivery.confirmed_at
    )
