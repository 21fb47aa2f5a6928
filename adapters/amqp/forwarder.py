"""Forward delivery notices to a system's queues at the rate at which it consumes them.

Notices stay in the axis's queue until the system consumes them, up to a limit. The scheduler sees
that this queue is not empty and therefore publishes no duplicates. Delivery is at least once; use
the delivery's id to recognise duplicates.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Iterable
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

import aiormq
from aiormq.channel import Channel

from adapters.amqp.context import HubContext
from adapters.amqp.names import deliveries_queue
from adapters.amqp.outbox import Outbox
from adapters.amqp.schemas import Delivery, Part
from adapters.amqp.submissions import DOOR
from axis.broker.errors import NoticeUnreadableError
from axis.broker.notices import DeliveryNotice, parse_delivery_notice
from axis.broker.outage import pause
from axis.broker.topology import declare_system_queues, system_queue
from axis.delivery.lanes import Lane
from axis.delivery.values import ListedDelivery
from axis.services.deliveries.notices import still_waiting

if TYPE_CHECKING:
    from axis.store.detached_attachments import PackagePart

log = logging.getLogger(__name__)

BATCH: Final = 100
_QUICK_S: Final = 0.05
_IDLE_MOST_S: Final = 1.0
_PRESENCE_EVERY: Final = timedelta(minutes=5)


class Forwarder:
    """A task that forwards delivery notices from the axis's queues to one system's queues."""

    def __init__(
        self, system_id: str, context: HubContext, *, inner: Channel, outer: Channel, outbox: Outbox
    ) -> None:
        """Initialize the forwarder with its channels.

        Args:
            system_id: the system that is notified.
            context: database and settings.
            inner: a channel in the axis's virtual host.
            outer: a channel in the system's virtual host, to read its queues' lengths.
            outbox: where deliveries are published.
        """
        self._system_id = system_id
        self._context = context
        self._inner = inner
        self._outer = outer
        self._outbox = outbox

    async def serve(self, stop: asyncio.Event) -> None:
        """Forward notices until ``stop`` is set, polling less often while idle.

        Raises:
            BusUnavailableError: the connection is lost; unacknowledged notices are forwarded again.
        """
        await declare_system_queues(self._inner, [self._system_id])
        pause_s = _QUICK_S
        noted_at = None
        while not stop.is_set():
            now = self._context.clock()
            if noted_at is None or now - noted_at >= _PRESENCE_EVERY:
                noted_at = now
                await self._note_consumer(now)
            forwarded = 0
            for lane in (Lane.EXPRESS, Lane.NORMAL):
                forwarded += await self._forward(lane)
            pause_s = _QUICK_S if forwarded else min(pause_s * 1.5, _IDLE_MOST_S)
            await pause(stop, 0 if forwarded else pause_s)

    async def _note_consumer(self, now: datetime) -> None:
        """Record a system as active if it has a consumer on its queue, even without traffic."""
        target = await self._outer.queue_declare(deliveries_queue(Lane.NORMAL), passive=True)
        if target.consumer_count:
            self._context.calls.note(self._system_id, DOOR, now)

    async def _forward(self, lane: Lane) -> int:
        """Forward the next notices of a lane if the system has a consumer, and count them."""
        source = system_queue(self._system_id, lane)
        queued = await self._inner.queue_declare(source, passive=True)
        if not queued.message_count:
            return 0
        target = await self._outer.queue_declare(deliveries_queue(lane), passive=True)
        if not target.consumer_count:
            return 0
        capacity = self._context.settings.hub.window - (target.message_count or 0)
        notices = await self._get(source, min(capacity, BATCH))
        if not notices:
            return 0
        # 1. Drop notices of deliveries that have ended meanwhile.
        delivery_ids = [notice.delivery_id for _, notice in notices]
        waiting = await asyncio.to_thread(
            still_waiting, self._context.engine, self._system_id, delivery_ids
        )
        # 2. Publish to the system's queue. After a crash here, the notices are published again.
        await asyncio.gather(
            *(
                self._outbox.delivery(_message(*waiting[delivery_id]))
                for delivery_id in delivery_ids
                if delivery_id in waiting
            )
        )
        # 3. Acknowledge the notices.
        for tag, _ in notices:
            await self._inner.basic_ack(tag)
        return len(notices)

    async def _get(self, queue: str, limit: int) -> list[tuple[int, DeliveryNotice]]:
        found: list[tuple[int, DeliveryNotice]] = []
        while len(found) < limit:
            message = await self._inner.basic_get(queue)
            if not isinstance(message.delivery, aiormq.spec.Basic.GetOk):
                break
            tag = message.delivery.delivery_tag or 0
            try:
                notice = parse_delivery_notice(message.body, queue=queue)
            except NoticeUnreadableError as error:
                log.error("parked", extra={"code": error.code, "facts": dict(error.facts)})
                await self._inner.basic_reject(tag, requeue=False)
                continue
            found.append((tag, notice))
        return found


def _message(listed: ListedDelivery, parts: Iterable[PackagePart]) -> Delivery:
    delivery = listed.delivery
    return Delivery(
        delivery_id=delivery.id,
        package_id=delivery.package_id,
        kind=listed.kind,
        sender=listed.sender,
        address=delivery.address,
        office_id=delivery.office_id,
        sha256=listed.digest.hex(),
        size_bytes=listed.size_bytes,
        priority_lane="express" if delivery.lane is Lane.EXPRESS else "normal",
        routed_at=delivery.routed_at,
        document_id=listed.document_id,
        sign=listed.sign,
        status_code=listed.status_code,
        parts=tuple(
            Part(
                content_id=part.content_id,
                sha256=part.digest.hex(),
                size_bytes=part.size_bytes,
                name=part.name,
                content_type=part.content_type,
            )
            for part in parts
        ),
    )
