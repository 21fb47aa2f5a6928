"""REST operations to list, fetch, confirm and refuse the deliveries in a mailbox."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Mapping, Sequence
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

from adapters.gateway.installation import Body
from adapters.rest.cursor import decode_seen, encode_seen
from adapters.rest.operation import EDXML, Content, Operation, Parameter, integer
from adapters.rest.request import Call
from adapters.rest.response import Answer, as_body, as_json, etag_of, is_known
from adapters.rest.schemas import (
    Confirming,
    Delivery,
    Item,
    Mailbox,
    Refusing,
    Stepped,
    SteppedList,
    delivery_of,
    item_of,
)
from adapters.rest.sending import fault_of
from adapters.rest.sending_table import BODY_ANSWERS
from axis.delivery.lanes import Lane
from axis.delivery.reach import CONNECTION_CHECK, check_id, is_check_id
from axis.delivery.states import Event as Step
from axis.delivery.states import State
from axis.delivery.values import DeliveryWithBody, ListedDelivery
from axis.directory.records import code_at
from axis.directory.values import micros
from axis.errors import AxisError
from axis.services.deliveries import BodyMissingError
from axis.services.deliveries.mailbox import show_delivery, waiting_after
from axis.trust.access.values import Scope

#: Maximum number of deliveries confirmed by one request.
CONFIRMED_AT_ONCE: Final = 500
WHY_MOST: Final = 500

Places = Mapping[Lane, tuple[datetime, UUID]]


async def mailbox(call: Call) -> Answer:
    """List the caller's pending deliveries, long-polling if there are none."""
    installation = call.installation
    gateway = installation.settings.gateway
    limit = call.integer("limit", 100, least=1, most=500)
    wait_s = call.wait_s(gateway.poll_s)
    office = call.text("office")
    office_id = await installation.in_thread(_office_id, call, office) if office else None
    since, seen = _begin(call, timedelta(seconds=gateway.again_s))
    clock = asyncio.get_running_loop().time
    until = clock() + wait_s
    answers_checks = CONNECTION_CHECK in (call.text("takes") or "").split(",")
    installation.calls.note_mailbox(call.caller.system_id, answers_checks=answers_checks)
    found = await _list(call, seen, office_id, limit)
    if not found and answers_checks and (check := _check(call)) is not None:
        return as_json(Mailbox(items=[check], cursor=encode_seen(since, seen), more=False))
    while not found and clock() < until:
        if not await _arrival_or_end(call, until - clock()):
            break
        found = await _list(call, seen, office_id, limit)
    shown = found[:limit]
    installation.cache_bodies(call.caller.system_id, shown)
    offices = await installation.in_thread(_receiving_offices, call, shown) if shown else []
    for waiting in shown:
        delivery = waiting.delivery
        seen[delivery.lane] = (delivery.routed_at, delivery.id)
    return as_json(
        Mailbox(
            items=[item_of(*pair) for pair in zip(shown, offices, strict=True)],
            cursor=encode_seen(since, seen),
            more=len(found) > limit,
        )
    )


async def show(call: Call) -> Answer:
    """Return the state of a delivery."""
    found = await own_delivery(call)
    return as_json(delivery_of(found.delivery, found.digest, found.size_bytes))


async def body(call: Call) -> Answer:
    """Return the exact bytes of a delivery, and record that they were fetched."""
    delivery_id = call.identifier("delivery_id")
    system_id = call.caller.system_id
    # 1. Find the bytes. Whether they may be fetched is checked by the step below; if that is not
    #    executed (HEAD, or the caller has the bytes), ``find_body`` checks it.
    known = call.installation.cached_body(system_id, delivery_id)
    if known is None or call.scope["method"] == "HEAD" or call.header("if-none-match"):
        found = await call.installation.find_body(system_id, delivery_id)
        known = Body(found.delivery.package_id, found.digest, found.size_bytes)
    headers = {
        "axis-delivery-id": str(delivery_id),
        "axis-package-id": str(known.package_id),
        "content-disposition": f'attachment; filename="{delivery_id}.edxml"',
    }
    if is_known(call, etag_of(known.digest)):
        return Answer(status=304, headers=headers | {"etag": etag_of(known.digest)})
    # 2. Compare the bytes with their digest, before recording that they were fetched.
    try:
        response = await as_body(
            call, known.digest, known.size_bytes, media_type=EDXML, headers=headers
        )
    except BodyMissingError:
        await call.installation.find_body(system_id, delivery_id)  # raises if they were purged
        raise
    # 3. Record the fetch. If the response is lost after this, the system fetches again.
    if call.scope["method"] != "HEAD" and response.status in (200, 206):
        await call.installation.take_step(system_id, delivery_id, Step.FETCH)
    return response


async def confirm(call: Call) -> Answer:
    """Record that a system has stored a delivery."""
    return as_json(await _confirm(call, call.identifier("delivery_id")))


async def confirm_many(call: Call) -> Answer:
    """Confirm several deliveries, and return a separate result or error for each."""
    request = await call.json(Confirming)
    if not 1 <= len(request.delivery_ids) <= CONFIRMED_AT_ONCE:
        raise AxisError(
            "http.parameter", name="delivery_ids", reason=f"1 to {CONFIRMED_AT_ONCE} of them"
        )
    items = await asyncio.gather(
        *(_confirm_one(call, delivery_id) for delivery_id in request.delivery_ids)
    )
    return as_json(SteppedList(items=list(items)))


async def refuse(call: Call) -> Answer:
    """Record that a system cannot store a delivery."""
    request = await call.json(Refusing)
    why = request.why.strip()
    if not 1 <= len(why) <= WHY_MOST or "\x00" in why:
        raise AxisError("http.parameter", name="why", reason=f"1 to {WHY_MOST} characters")
    delivery = await call.installation.take_step(
        call.caller.system_id, call.identifier("delivery_id"), Step.REFUSE, why=why
    )
    return as_json(Stepped(delivery_id=delivery.id, state=delivery.state.value))


async def own_delivery(call: Call) -> DeliveryWithBody:
    """Load the delivery named in the request path, which must belong to the caller.

    The delivery may be in any state.

    Raises:
        DeliveryUnknownError: there is none, or it belongs to another system.
    """
    return await call.installation.in_thread(
        show_delivery,
        call.installation.engine,
        delivery_id=call.identifier("delivery_id"),
        system_id=call.caller.system_id,
    )


async def _confirm_one(call: Call, delivery_id: UUID) -> Stepped:
    try:
        return await _confirm(call, delivery_id)
    except AxisError as error:
        return Stepped(delivery_id=delivery_id, refusal=fault_of(error.refusal, call.lang))


async def _confirm(call: Call, delivery_id: UUID) -> Stepped:
    installation, system_id = call.installation, call.caller.system_id
    if is_check_id(delivery_id):
        now = call.now
        installation.calls.note_answer(system_id, now)
        return Stepped(delivery_id=delivery_id, state=State.CONFIRMED.value, confirmed_at=now)
    delivery = await installation.take_step(system_id, delivery_id, Step.CONFIRM)
    return Stepped(
        delivery_id=delivery.id, state=delivery.state.value, confirmed_at=delivery.confirmed_at
    )


def _check(call: Call) -> Item | None:
    """Return the caller's pending connection check as a mailbox item, or None."""
    system_id = call.caller.system_id
    sent_at = call.installation.connection_checks.offer(system_id, call.now)
    if sent_at is None:
        return None
    item_id = check_id(system_id, sent_at)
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
        lane=Lane.NORMAL.value,
        state=State.ROUTED.value,
        sha256=hashlib.sha256().hexdigest(),
        size_bytes=0,
        routed_at=sent_at,
        fetched_at=None,
        earlier_package_id=None,
    )


def _begin(call: Call, again: timedelta) -> tuple[datetime, dict[Lane, tuple[datetime, UUID]]]:
    """Return the start time and lane positions from the mailbox cursor, unless it expired.

    An expired cursor restarts the listing. That offers unconfirmed deliveries again, as well as
    deliveries that were recorded late.
    """
    cursor = call.text("cursor", most=1000)
    if cursor is not None:
        since, seen = decode_seen(cursor)
        if since <= call.now < since + again:
            return since, seen
    return call.now, {}


async def _list(
    call: Call, seen: Places, office_id: str | None, limit: int
) -> list[ListedDelivery]:
    installation, system_id = call.installation, call.caller.system_id
    if not seen and office_id is None:
        return await installation.list_waiting(system_id, limit=limit + 1)
    return await installation.in_thread(
        waiting_after,
        installation.engine,
        system_id,
        seen,
        office_id=office_id,
        limit=limit + 1,
    )


async def _arrival_or_end(call: Call, timeout_s: float) -> bool:
    """Wait for a new delivery, and return False on timeout or if the caller disconnects."""
    arrival = asyncio.ensure_future(
        call.installation.arrivals.wait(call.caller.system_id, timeout_s=timeout_s)
    )
    disconnected = asyncio.ensure_future(_disconnect(call))
    try:
        await asyncio.wait((arrival, disconnected), return_when=asyncio.FIRST_COMPLETED)
        return arrival.done() and arrival.result()
    finally:
        arrival.cancel()
        disconnected.cancel()


async def _disconnect(call: Call) -> None:
    while (await call.receive())["type"] != "http.disconnect":
        pass


def _office_id(call: Call, code: str) -> str:
    return call.installation.offices.current().directory.office_with(code, call.now).office_id


def _receiving_offices(call: Call, shown: Sequence[ListedDelivery]) -> list[str]:
    """Return for each delivery the code that the receiving office has now.

    It is the address as the sender wrote it, unless that is the code of a closed office.
    """
    directory, now = call.installation.offices.current().directory, call.now
    codes = []
    for delivery in (waiting.delivery for waiting in shown):
        addressed = directory.find(delivery.address, now)
        record = directory.record(delivery.office_id)
        if record is None or (addressed and addressed.office_id == record.office_id):
            codes.append(delivery.address)
        else:
            codes.append(code_at(record, micros(now)))
    return codes


_ID: Final = {"delivery_id": "77b1f0de-52c1-5c39-8f0e-2a1f4d3c9b10"}

OPERATIONS: Final = (
    Operation(
        method="GET",
        path="/mailbox",
        name="listMailbox",
        group="Receiving",
        summary="List what waits for the system: urgent first, then oldest",
        description=(
            "A delivery stays until it is confirmed. With `wait`, an empty answer is held back "
            "until something comes. With the `cursor` of the answer before, only what came since "
            "is listed; after some minutes a cursor starts over."
        ),
        handler=mailbox,
        scope=Scope.RECEIVE,
        query=(
            integer("limit", "Deliveries in an answer", least=1, most=500, default=100),
            integer("wait", "Seconds to wait where nothing is there", most=3600, default=0),
            Parameter(name="cursor", meaning="`cursor` of the answer before"),
            Parameter(name="office", meaning="Only what is for the office with this code"),
            Parameter(
                name="takes",
                meaning=(
                    "`connection-check`: the system answers connection checks. Where nothing else "
                    "waits, an item of this `kind` may come; confirm it, and fetch and keep nothing"
                ),
            ),
        ),
        answers={200: Content(meaning="What waits", shape=Mailbox)},
    ),
    Operation(
        method="GET",
        path="/deliveries/{delivery_id}",
        name="showDelivery",
        group="Receiving",
        summary="Show one delivery",
        handler=show,
        scope=Scope.RECEIVE,
        path_examples=_ID,
        answers={200: Content(meaning="The delivery", shape=Delivery)},
    ),
    Operation(
        method="GET",
        path="/deliveries/{delivery_id}/body",
        name="fetchBody",
        group="Receiving",
        summary="Take the exact bytes that the sender signed",
        handler=body,
        scope=Scope.RECEIVE,
        path_examples=_ID,
        headers=(
            Parameter(name="Range", meaning="One range, such as `bytes=1000000-`"),
            Parameter(name="If-None-Match", meaning="The ETag of bytes that are there already"),
        ),
        answers=BODY_ANSWERS,
    ),
    Operation(
        method="POST",
        path="/deliveries/{delivery_id}/confirm",
        name="confirmDelivery",
        group="Receiving",
        summary="Confirm that the system keeps what it fetched; again is no news",
        handler=confirm,
        scope=Scope.RECEIVE,
        path_examples=_ID,
        answers={200: Content(meaning="Confirmed", shape=Stepped)},
    ),
    Operation(
        method="POST",
        path="/deliveries/{delivery_id}/refuse",
        name="refuseDelivery",
        group="Receiving",
        summary="Say that the system cannot take a delivery",
        description="What a clerk refuses is told with status 02 instead, a package of its own.",
        handler=refuse,
        scope=Scope.RECEIVE,
        path_examples=_ID,
        body=Content(meaning="Why", shape=Refusing, example={"why": "không mở được tệp"}),
        answers={200: Content(meaning="Refused", shape=Stepped)},
    ),
    Operation(
        method="POST",
        path="/deliveries/confirm",
        name="confirmDeliveries",
        group="Receiving",
        summary="Confirm many deliveries at once, each with its own answer",
        handler=confirm_many,
        scope=Scope.RECEIVE,
        body=Content(
            meaning="Which",
            shape=Confirming,
            example={"delivery_ids": [_ID["delivery_id"]]},
        ),
        answers={200: Content(meaning="The deliveries, in the order asked", shape=SteppedList)},
    ),
)
