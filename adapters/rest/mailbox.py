"""REST operations to list the deliveries in a mailbox, and to wait for new ones."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from datetime import UTC, datetime, timedelta
from functools import partial
from typing import Final
from uuid import UUID

import msgspec

from adapters.gateway.admission import AdmissionTicket, WorkKind, get_ticket
from adapters.gateway.arrivals import MailboxWatch
from adapters.gateway.request import RestRequest
from adapters.gateway.response import ApiResponse, make_json_response
from adapters.rest.cursor import (
    decode_list_cursor,
    decode_mailbox_cursor,
    encode_list_cursor,
    encode_mailbox_cursor,
)
from adapters.rest.schemas import (
    Item,
    Mailbox,
    to_mailbox_item,
)
from axis.delivery.model.values import Delivery as StoredDelivery
from axis.delivery.model.values import ListedDelivery
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.directory.agents import parse_agent_report
from axis.directory.reach import CONNECTION_CHECK, derive_connection_check_id
from axis.directory.records import get_code_at
from axis.directory.values import to_micros
from axis.services.deliveries.mailbox import list_confirmed_page, list_pending_page

#: A response includes the reports or receipts of at most this many deliveries.
MAX_EXPANDED_DELIVERIES: Final = 100
MAX_INCLUDED_REPORT_BYTES: Final = 1024 * 1024  #: for all deliveries together
#: Deliveries are indexed by the time of routing, so a search by confirmation needs this bound.
_MAX_TIME_TO_CONFIRM: Final = timedelta(days=60)

LanePositions = Mapping[PriorityLane, tuple[datetime, UUID]]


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
