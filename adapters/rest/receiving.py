"""REST operations to list, fetch, confirm and refuse the deliveries in a mailbox."""

from __future__ import annotations

import asyncio
import hashlib
import logging
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Final
from uuid import UUID

import msgspec

from adapters.gateway.admission import MAX_ITEMS_PER_PLACE, AdmissionTicket, WorkKind, get_ticket
from adapters.gateway.arrivals import MailboxWatch
from adapters.gateway.downloads import has_matching_etag, make_body_response
from adapters.gateway.installation import CachedBodyInfo
from adapters.gateway.parameters import MAX_REASON_LENGTH
from adapters.gateway.request import RestRequest
from adapters.gateway.response import EDXML_MEDIA_TYPE, ApiResponse, format_etag, make_json_response
from adapters.rest.cursor import (
    decode_list_cursor,
    decode_mailbox_cursor,
    encode_list_cursor,
    encode_mailbox_cursor,
)
from adapters.rest.operation import (
    ApiContent,
    ApiOperation,
    ApiParameter,
    make_boolean_parameter,
    make_integer_parameter,
)
from adapters.rest.schemas import (
    Confirming,
    Delivery,
    Item,
    Mailbox,
    Refusing,
    Stepped,
    SteppedList,
    to_api_delivery,
    to_api_receipts,
    to_mailbox_item,
)
from adapters.rest.sending import MAX_RECEIPTS_WAIT_S, to_api_error
from adapters.rest.sending_table import BODY_RESPONSES
from axis.delivery.agents import parse_agent_report
from axis.delivery.lanes import PriorityLane
from axis.delivery.reach import CONNECTION_CHECK, derive_connection_check_id, is_connection_check_id
from axis.delivery.states import DeliveryEvent, DeliveryState
from axis.delivery.values import Delivery as StoredDelivery
from axis.delivery.values import DeliveryWithBody, ListedDelivery
from axis.directory.records import get_code_at
from axis.directory.values import to_micros
from axis.envelope.filenames import format_content_disposition
from axis.errors import AxisError
from axis.services.deliveries.errors import BodyMissingError
from axis.services.deliveries.mailbox import list_confirmed_page, list_pending_page
from axis.services.deliveries.mailbox_batch import DeliveryBodyRequest
from axis.services.ledger.receipts import ReceiptPage, RecipientReceiptsRequest
from axis.trust.access.values import AccessScope

log = logging.getLogger(__name__)

#: Maximum number of deliveries confirmed by one request.
MAX_BATCH_CONFIRMATIONS: Final = 500
#: A response includes the reports or receipts of at most this many deliveries.
MAX_EXPANDED_DELIVERIES: Final = 100
MAX_INCLUDED_REPORT_BYTES: Final = 1024 * 1024  #: for all deliveries together
MAX_INCLUDED_RECEIPTS: Final = 20  #: for each delivery
#: Deliveries are indexed by the time of routing, so a search by confirmation needs this bound.
_MAX_TIME_TO_CONFIRM: Final = timedelta(days=60)

LanePositions = Mapping[PriorityLane, tuple[datetime, UUID]]
_Confirmed = dict[UUID, StoredDelivery]


async def list_mailbox(call: RestRequest) -> ApiResponse:
    """List the caller's pending deliveries, long-polling if there are none."""
    installation = call.installation
    gateway = installation.settings.gateway
    limit = call.get_query_int("limit", 100, least=1, most=500)
    wait_s = call.get_wait_s(gateway.poll_s)
    office, with_reports = call.get_query_text("office"), call.get_query_flag("attachments")
    since, seen = _read_mailbox_cursor(call, timedelta(seconds=gateway.again_s))
    system_id, arrivals = call.caller.system_id, installation.arrivals
    answers_checks = CONNECTION_CHECK in (call.get_query_text("takes") or "").split(",")
    installation.calls.record_mailbox_poll(system_id, answers_checks=answers_checks)
    version, backup = (call.get_header(f"axis-agent-{key}") or "" for key in ("version", "backup"))
    report = parse_agent_report(version, backup, call.now)
    installation.calls.record_agent_report(system_id, call.caller.credential, report)
    has_check = answers_checks and installation.connection_checks.is_due(system_id, call.now)
    list_pending = partial(_list_pending, call, seen, office, limit)
    # In a crowd, the watcher checks the mailboxes that are probably empty with one query. In a busy
    # gateway, a long poll waits its turn, because refusing it would only bring it back.
    is_idle = arrivals.is_crowded and system_id in arrivals.idle_systems and not has_check
    may_wait = wait_s > 0 and (is_idle or get_ticket(call.scope).is_busy(WorkKind.OTHER))
    found = [] if may_wait and not office else await list_pending(WorkKind.OTHER)
    has_check &= not (found or may_wait)
    if has_check and (check := _build_connection_check(call)) is not None:
        return make_json_response(
            Mailbox(items=[check], cursor=encode_mailbox_cursor(since, seen), more=False)
        )
    if not found:
        arrivals.idle_systems.add(system_id)
        found = await _wait_for_deliveries(call, list_pending, wait_s) if wait_s > 0 else []
    if len(found) > 1:  # after a lone delivery, the mailbox is probably empty again
        arrivals.idle_systems.discard(system_id)
    shown = found[:limit]
    installation.cache_bodies(call.caller.system_id, shown)
    offices = await _list_receiving_codes(call, shown) if shown else []
    for waiting in shown:
        delivery = waiting.delivery
        seen[delivery.lane] = (delivery.routed_at, delivery.id)
    items = list(map(to_mailbox_item, shown, offices))
    if with_reports and items:
        await _include_reports(call, items)
    cursor = encode_mailbox_cursor(since, seen)
    return make_json_response(Mailbox(items=items, cursor=cursor, more=len(found) > limit))


async def _include_reports(call: RestRequest, items: list[Item]) -> None:
    """Add attachment reports to the first items, as far as the size limit allows."""
    first, room = items[:MAX_EXPANDED_DELIVERIES], MAX_INCLUDED_REPORT_BYTES
    reports = await call.installation.list_recent_reports(item.package_id for item in first)
    for position, item in enumerate(first):
        room -= len(msgspec.json.encode(reports[item.package_id]))
        if room < 0:
            return
        items[position] = msgspec.structs.replace(item, attachments=reports[item.package_id])


async def list_confirmed_deliveries(call: RestRequest) -> ApiResponse:
    """List the deliveries that the caller has confirmed since a time."""
    limit, engine = call.get_query_int("limit", 100, least=1, most=500), call.installation.engine
    since, cursor = call.get_query_time("since") or call.now, call.get_query_text("cursor")
    start = max(since, datetime(2000, 1, 1, tzinfo=UTC)) - _MAX_TIME_TO_CONFIRM, UUID(int=0)
    after = decode_list_cursor(cursor) if cursor else start
    found = await call.installation.in_thread(
        list_confirmed_page, engine, call.caller.system_id, since, after, limit + 1
    )
    shown = found[:limit]
    after = (shown[-1].delivery.routed_at, shown[-1].delivery.id) if shown else after
    items = list(map(to_mailbox_item, shown, await _list_receiving_codes(call, shown)))
    page = Mailbox(items=items, cursor=encode_list_cursor(*after), more=len(found) > limit)
    return make_json_response(page)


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
        await call.installation.apply_delivery_step(system_id, delivery_id, DeliveryEvent.FETCH)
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


def _build_connection_check(call: RestRequest) -> Item | None:
    """Return the caller's pending connection check as a mailbox item, or None."""
    system_id = call.caller.system_id
    sent_at = call.installation.connection_checks.offer(system_id, call.now)
    if sent_at is None:
        return None
    item_id = derive_connection_check_id(system_id, sent_at)
    return Item(
        delivery_id=item_id,
        package_id=item_id,
        address="",
        office="",
        from_="",
        kind=CONNECTION_CHECK,
        business_type=None,
        document_id=None,
        sign=None,
        subject=None,
        status_code=None,
        lane=PriorityLane.NORMAL.value,
        state=DeliveryState.ROUTED.value,
        sha256=hashlib.sha256().hexdigest(),
        size_bytes=0,
        routed_at=sent_at,
        fetched_at=None,
        earlier_package_id=None,
    )


def _read_mailbox_cursor(
    call: RestRequest, again: timedelta
) -> tuple[datetime, dict[PriorityLane, tuple[datetime, UUID]]]:
    """Return the polling start time and priority lane positions from a request's cursor.

    An expired cursor restarts the listing. That offers unconfirmed deliveries again, as well as
    deliveries that were recorded late.
    """
    cursor = call.get_query_text("cursor", most=1000)
    if cursor is not None:
        since, seen = decode_mailbox_cursor(cursor)
        if since <= call.now < since + again:
            return since, seen
    return call.now, {}


async def _list_pending(
    call: RestRequest, seen: LanePositions, office: str | None, limit: int, kind: WorkKind
) -> list[ListedDelivery]:
    installation, system_id = call.installation, call.caller.system_id
    await get_ticket(call.scope).enter(kind)
    if not office:
        found = await installation.list_pending_deliveries(system_id, limit=limit + 1)
        if not seen or len(found) <= limit:
            return [each for each in found if _is_after(each.delivery, seen)]
    office_id = await installation.in_thread(_resolve_office_id, call, office) if office else None
    return await installation.in_thread(
        list_pending_page,
        installation.engine,
        system_id,
        seen,
        office_id=office_id,
        limit=limit + 1,
    )


def _is_after(delivery: StoredDelivery, seen: LanePositions) -> bool:
    return delivery.lane not in seen or (delivery.routed_at, delivery.id) > seen[delivery.lane]


async def _wait_for_deliveries(
    call: RestRequest,
    list_pending: Callable[[WorkKind], Awaitable[list[ListedDelivery]]],
    timeout_s: float,
) -> list[ListedDelivery]:
    """Wait for new deliveries, until the timeout, a shutdown or the caller's departure."""
    ticket, arrivals = get_ticket(call.scope), call.installation.arrivals
    clock = asyncio.get_running_loop().time
    until, found = clock() + timeout_s, list[ListedDelivery]()
    disconnected = asyncio.ensure_future(_wait_for_disconnect(call))
    with arrivals.watch(call.caller.system_id) as watch:
        disconnected.add_done_callback(lambda _: watch.changed.set())
        try:
            while not (found or arrivals.is_closed):
                ticket.leave()
                async with asyncio.timeout(until - clock()):
                    await watch.changed.wait()
                    if arrivals.is_closed or disconnected.done():
                        break
                    kind = await _wait_for_turn(ticket, watch)
                watch.changed.clear()
                found = await list_pending(kind)
        except TimeoutError:
            if watch.changed.is_set():  # its turn has not come, and its next poll must not wait
                arrivals.idle_systems.discard(call.caller.system_id)
        finally:
            disconnected.cancel()
    return found


async def _wait_for_turn(ticket: AdmissionTicket, watch: MailboxWatch) -> WorkKind:
    """Wait until a long poll may be answered. An urgent delivery moves it to the urgent share."""
    if not watch.is_urgent:
        with suppress(TimeoutError):
            async with asyncio.timeout(None) as interruption:
                watch.on_urgent = partial(interruption.reschedule, 0)
                try:
                    await ticket.wait_until_spare(WorkKind.OTHER)
                finally:
                    watch.on_urgent = None
                return WorkKind.OTHER
    await ticket.wait_until_spare(WorkKind.URGENT)
    return WorkKind.URGENT


async def _wait_for_disconnect(call: RestRequest) -> None:
    while (await call.receive())["type"] != "http.disconnect":
        pass


def _resolve_office_id(call: RestRequest, code: str) -> str:
    return call.installation.offices.current().directory.require_office(code, call.now).office_id


async def _list_receiving_codes(call: RestRequest, shown: Sequence[ListedDelivery]) -> list[str]:
    """Return the current code of each delivery's receiving office.

    It is the address as the sender wrote it, unless that is the code of a closed office.
    """
    directory, now = (await call.installation.offices.get_recent()).directory, call.now
    codes = []
    for delivery in (waiting.delivery for waiting in shown):
        addressed = directory.find(delivery.address, now)
        record = directory.get_record(delivery.office_id)
        if record is None or (addressed and addressed.office_id == record.office_id):
            codes.append(delivery.address)
        else:
            codes.append(get_code_at(record, to_micros(now)))
    return codes


_DELIVERY_EXAMPLE: Final = {"delivery_id": "77b1f0de-52c1-5c39-8f0e-2a1f4d3c9b10"}

OPERATIONS: Final = (
    ApiOperation(
        method="GET",
        path="/mailbox",
        name="listMailbox",
        group="Receiving",
        summary="List the system's pending deliveries, ordered by urgency and then by age",
        description=(
            "A delivery stays in the mailbox until it is confirmed. If the mailbox is "
            "empty, `wait` keeps the request open until a delivery arrives or the time is "
            "up. Pass the `cursor` from the previous response to list only newer "
            "deliveries. After a few minutes, a cursor restarts from the beginning of the "
            "mailbox."
        ),
        handler=list_mailbox,
        scope=AccessScope.RECEIVE,
        query=(
            make_integer_parameter(
                "limit", "Maximum number of deliveries to return", least=1, most=500, default=100
            ),
            make_integer_parameter(
                "wait",
                "Maximum number of seconds to wait if the mailbox is empty",
                most=3600,
                default=0,
            ),
            ApiParameter(name="cursor", meaning="The `cursor` value from the previous response"),
            ApiParameter(
                name="office", meaning="Return only deliveries for the office with this code"
            ),
            make_boolean_parameter(
                "attachments",
                "Include the attachment reports of the first 100 deliveries, up to 1 MiB in all",
            ),
            ApiParameter(
                name="takes",
                meaning=(
                    "Set to `connection-check` if the system supports connection checks. "
                    "When no delivery is pending, the mailbox may then contain an item of "
                    "this `kind`. Confirm the item without fetching or storing it."
                ),
            ),
        ),
        headers=(
            ApiParameter(
                name="Axis-Agent-Version",
                meaning="Set by an office agent. States its version, which the console shows.",
            ),
            ApiParameter(
                name="Axis-Agent-Backup",
                meaning="Set by an office agent. States the time of its last backup (RFC 3339).",
            ),
        ),
        answers={200: ApiContent(meaning="The pending deliveries", shape=Mailbox)},
    ),
    ApiOperation(
        method="GET",
        path="/mailbox/confirmed",
        name="listConfirmedDeliveries",
        group="Receiving",
        summary="List confirmed deliveries, oldest first, to fetch them again after a restore",
        handler=list_confirmed_deliveries,
        scope=AccessScope.RECEIVE,
        query=(
            ApiParameter(name="since", meaning="Earliest time of confirmation; by default, now"),
            make_integer_parameter("limit", "Page size", least=1, most=500, default=100),
            ApiParameter(name="cursor", meaning="The `cursor` value from the previous response"),
        ),
        answers={200: ApiContent(meaning="The confirmed deliveries", shape=Mailbox)},
    ),
    ApiOperation(
        method="GET",
        path="/deliveries/{delivery_id}",
        name="showDelivery",
        group="Receiving",
        summary="Get the state of a delivery",
        handler=get_delivery_status,
        scope=AccessScope.RECEIVE,
        path_examples=_DELIVERY_EXAMPLE,
        answers={200: ApiContent(meaning="The delivery", shape=Delivery)},
    ),
    ApiOperation(
        method="GET",
        path="/deliveries/{delivery_id}/body",
        name="fetchBody",
        group="Receiving",
        summary="Download a delivery's package exactly as the sender signed it",
        handler=download_delivery_body,
        scope=AccessScope.RECEIVE,
        path_examples=_DELIVERY_EXAMPLE,
        headers=(
            ApiParameter(name="Range", meaning="A single byte range, such as `bytes=1000000-`"),
            ApiParameter(
                name="If-None-Match",
                meaning="ETag of the content that the caller has already downloaded",
            ),
        ),
        answers=BODY_RESPONSES,
    ),
    ApiOperation(
        method="POST",
        path="/deliveries/{delivery_id}/confirm",
        name="confirmDelivery",
        group="Receiving",
        summary="Confirm that the system has stored a fetched delivery (idempotent)",
        handler=confirm_delivery,
        scope=AccessScope.RECEIVE,
        path_examples=_DELIVERY_EXAMPLE,
        answers={200: ApiContent(meaning="Confirmed", shape=Stepped)},
    ),
    ApiOperation(
        method="POST",
        path="/deliveries/{delivery_id}/refuse",
        name="refuseDelivery",
        group="Receiving",
        summary="Refuse a delivery that the system cannot process",
        description="If a clerk refuses the document, send a separate status package with "
        "status 02 "
        "instead.",
        handler=refuse_delivery,
        scope=AccessScope.RECEIVE,
        path_examples=_DELIVERY_EXAMPLE,
        body=ApiContent(
            meaning="The reason for the refusal",
            shape=Refusing,
            example={"why": "không mở được tệp"},
        ),
        answers={200: ApiContent(meaning="Refused", shape=Stepped)},
    ),
    ApiOperation(
        method="POST",
        path="/deliveries/confirm",
        name="confirmDeliveries",
        group="Receiving",
        summary="Confirm several deliveries and get a separate result for each",
        handler=confirm_deliveries,
        scope=AccessScope.RECEIVE,
        query=(
            make_boolean_parameter(
                "receipts",
                "Include the first 20 ledger entries of each of the first 100 deliveries",
            ),
            make_integer_parameter(
                "wait",
                "Number of seconds to wait until the receipts are signed. At most 5 are used.",
                most=3600,
                default=0,
            ),
        ),
        body=ApiContent(
            meaning="The IDs of the deliveries",
            shape=Confirming,
            example={"delivery_ids": [_DELIVERY_EXAMPLE["delivery_id"]]},
        ),
        answers={
            200: ApiContent(
                meaning="The result for each delivery, in request order", shape=SteppedList
            )
        },
    ),
)
