"""Forward delivery notices to a system's queues at the rate at which it consumes them.

A system's queue holds up to ``[hub] window`` notices, whether the system consumes or polls it. The
others stay in the axis's queue. Delivery is at least once; use the delivery's id to recognise
duplicates.
"""

from __future__ import annotations

import asyncio
import logging
from collections import deque
from collections.abc import Iterable
from datetime import datetime, timedelta
from itertools import islice
from typing import TYPE_CHECKING, Final
from uuid import UUID

from aio_pika.abc import AbstractIncomingMessage

from adapters.amqp.context import HubContext
from adapters.amqp.names import get_deliveries_queue
from adapters.amqp.outbox import SystemPublisher
from adapters.amqp.schemas import Delivery, Part
from adapters.amqp.submissions import API_NAME
from axis.broker.compatibility import AnyChannel
from axis.broker.errors import NoticeUnreadableError
from axis.broker.notices import DeliveryNotice, parse_delivery_notice
from axis.broker.outage import sleep_unless_stopped
from axis.broker.queues import read_queue_counts, take_message
from axis.broker.topology import declare_system_queues, get_system_queue
from axis.delivery.model.values import ListedDelivery
from axis.delivery.transport.lanes import PriorityLane
from axis.services.deliveries.notices import filter_pending_deliveries

if TYPE_CHECKING:
    from axis.store.detached_attachments import PackageAttachmentRecord

log = logging.getLogger(__name__)

BATCH_SIZE: Final = 100
_MIN_POLL_INTERVAL_S: Final = 0.05
_MAX_POLL_INTERVAL_S: Final = 1.0
_PRESENCE_INTERVAL: Final = timedelta(minutes=5)


class NoticeForwarder:
    """A task that forwards delivery notices from internal queues to one system's queues."""

    def __init__(
        self,
        system_id: str,
        context: HubContext,
        *,
        inner: AnyChannel,
        outer: AnyChannel,
        outbox: SystemPublisher,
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
        #: the latest deliveries in each of the system's queues, newest first
        self._forwarded: dict[PriorityLane, deque[UUID]] = {
            lane: deque(maxlen=context.settings.hub.window) for lane in PriorityLane
        }

    async def serve(self, stop: asyncio.Event) -> None:
        """Forward delivery notices until ``stop`` is set, polling less often while idle.

        Raises:
            BusUnavailableError: the connection is lost; unacknowledged notices are forwarded again.
        """
        await declare_system_queues(self._inner, [self._system_id])
        pause_s = _MIN_POLL_INTERVAL_S
        noted_at = None
        while not stop.is_set():
            now = self._context.clock()
            if noted_at is None or abs(now - noted_at) >= _PRESENCE_INTERVAL:
                noted_at = now
                await self._record_consumer(now)
            forwarded = 0
            for lane in (PriorityLane.EXPRESS, PriorityLane.NORMAL):
                forwarded += await self._forward(lane)
            pause_s = (
                _MIN_POLL_INTERVAL_S if forwarded else min(pause_s * 1.5, _MAX_POLL_INTERVAL_S)
            )
            await sleep_unless_stopped(stop, 0 if forwarded else pause_s)

    async def _record_consumer(self, now: datetime) -> None:
        """Record a system as active if its queue has a consumer.

        This applies even if the system sends and receives no messages.
        """
        target = await read_queue_counts(self._outer, get_deliveries_queue(PriorityLane.NORMAL))
        if target.consumers:
            self._context.calls.record_request(self._system_id, API_NAME, now)

    async def _forward(self, lane: PriorityLane) -> int:
        """Forward the next delivery notices in a priority lane and return their number."""
        source = get_system_queue(self._system_id, lane)
        if not (await read_queue_counts(self._inner, source)).messages:
            return 0
        target = await read_queue_counts(self._outer, get_deliveries_queue(lane))
        capacity = self._context.settings.hub.window - target.messages
        notices = await self._get_notices(source, min(capacity, BATCH_SIZE))
        if not notices:
            return 0
        # 1. Drop notices of deliveries that have ended meanwhile, and the scheduler's repetitions
        #    of notices that still wait in the system's queue.
        unread = set(islice(self._forwarded[lane], target.messages))
        delivery_ids = [each.delivery_id for _, each in notices if each.delivery_id not in unread]
        waiting = await asyncio.to_thread(
            filter_pending_deliveries, self._context.engine, self._system_id, delivery_ids
        )
        # 2. Publish to the system's queue. After a crash here, the notices are published again.
        delivery_ids = [delivery_id for delivery_id in delivery_ids if delivery_id in waiting]
        await asyncio.gather(
            *(
                self._outbox.publish_delivery(_build_delivery_message(*waiting[delivery_id]))
                for delivery_id in delivery_ids
            )
        )
        self._forwarded[lane].extendleft(delivery_ids)
        # 3. Acknowledge the notices.
        for message, _ in notices:
            await message.ack()
        return len(notices)

    async def _get_notices(
        self, queue: str, limit: int
    ) -> list[tuple[AbstractIncomingMessage, DeliveryNotice]]:
        found: list[tuple[AbstractIncomingMessage, DeliveryNotice]] = []
        while len(found) < limit and (message := await take_message(self._inner, queue)):
            try:
                notice = parse_delivery_notice(message.body, queue=queue)
            except NoticeUnreadableError as error:
                log.error("parked", extra={"code": error.code, "facts": dict(error.facts)})
                await message.reject(requeue=False)
                continue
            found.append((message, notice))
        return found


def _build_delivery_message(
    listed: ListedDelivery, parts: Iterable[PackageAttachmentRecord]
) -> Delivery:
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
        priority_lane="express" if delivery.lane is PriorityLane.EXPRESS else "normal",
        routed_at=delivery.routed_at,
        document_id=listed.document_id,
        sign=listed.sign,
        status_code=listed.status_code,
        weak=listed.weak,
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
