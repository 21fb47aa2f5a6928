"""Consume a system's delivery notices from the internal queues, express before normal.

A notice is acknowledged only after the system has confirmed the delivery; until then RabbitMQ
delivers it again. Notices may be duplicated; use the delivery's id to recognise duplicates.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Final

from axis.broker.connection import open_channel, open_connection
from axis.broker.consumer import BatchConsumer, ConsumedMessage
from axis.broker.errors import NoticeUnreadableError
from axis.broker.notices import DeliveryNotice, parse_delivery_notice
from axis.broker.topology import declare_system_queues, declare_topology, get_system_queue
from axis.delivery.transport.lanes import PriorityLane

PREFETCH_COUNT: Final = 50


@dataclass(frozen=True, slots=True, kw_only=True)
class OfferedDelivery:
    """A delivery notice that has been consumed but not yet acknowledged."""

    notice: DeliveryNotice
    lane: PriorityLane
    taken: ConsumedMessage


class SystemQueues:
    """A system's express and normal delivery queues.

    Both queues share one connection.
    """

    def __init__(self, system_id: str, lanes: dict[PriorityLane, BatchConsumer]) -> None:
        self._system_id = system_id
        self._lanes = lanes

    async def get_next_delivery(self, *, timeout_s: float) -> OfferedDelivery | None:
        """Wait for the next delivery (express first), or return None on timeout.

        Raises:
            BusUnavailableError: the connection is lost; connect again, no notice is lost.
            NoticeUnreadableError: a message is not a valid notice; it was dead-lettered.
        """
        until = asyncio.get_running_loop().time() + timeout_s
        while True:
            for lane, consumer in self._lanes.items():
                taken = await consumer.get_message(timeout_s=0.02)
                if taken is not None:
                    return await self._parse_message(lane, consumer, taken)
            if asyncio.get_running_loop().time() >= until:
                return None

    async def acknowledge(self, offered: OfferedDelivery) -> None:
        """Acknowledge a delivery that the system has confirmed."""
        await self._lanes[offered.lane].acknowledge_one(offered.taken)

    async def _parse_message(
        self, lane: PriorityLane, consumer: BatchConsumer, taken: ConsumedMessage
    ) -> OfferedDelivery:
        try:
            notice = parse_delivery_notice(
                taken.body, queue=get_system_queue(self._system_id, lane)
            )
        except NoticeUnreadableError:
            await consumer.park(taken)
            raise
        return OfferedDelivery(notice=notice, lane=lane, taken=taken)


@asynccontextmanager
async def open_system_queues(url: str, system_id: str) -> AsyncIterator[SystemQueues]:
    """Open a system's queues.

    Raises:
        BusUnavailableError: RabbitMQ cannot be reached.
    """
    async with open_connection(url, name=f"system {system_id}") as connection:
        declaring = await open_channel(connection, confirms=False)
        await declare_topology(declaring)
        await declare_system_queues(declaring, [system_id])
        lanes = {}
        for lane in (PriorityLane.EXPRESS, PriorityLane.NORMAL):
            channel = await open_channel(connection, confirms=False)
            lanes[lane] = BatchConsumer(
                channel, get_system_queue(system_id, lane), prefetch=PREFETCH_COUNT
            )
            await lanes[lane].start()
        yield SystemQueues(system_id, lanes)
