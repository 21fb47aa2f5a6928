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

from axis.broker.connection import connected, open_channel
from axis.broker.consumer import BatchConsumer, Taken
from axis.broker.errors import NoticeUnreadableError
from axis.broker.notices import DeliveryNotice, parse_delivery_notice
from axis.broker.topology import declare_system_queues, declare_topology, system_queue
from axis.delivery.lanes import Lane

PREFETCH: Final = 50


@dataclass(frozen=True, slots=True, kw_only=True)
class Offered:
    """A consumed delivery notice with its lane and its unacknowledged message."""

    notice: DeliveryNotice
    lane: Lane
    taken: Taken


class SystemQueues:
    """The express and the normal queue of one system, on one connection."""

    def __init__(self, system_id: str, lanes: dict[Lane, BatchConsumer]) -> None:
        self._system_id = system_id
        self._lanes = lanes

    async def next(self, *, timeout_s: float) -> Offered | None:
        """Return the next delivery, express first, or None if none came in ``timeout_s`` seconds.

        Raises:
            BusUnavailableError: the connection is lost; connect again, no notice is lost.
            NoticeUnreadableError: a message is not a valid notice; it was dead-lettered.
        """
        until = asyncio.get_running_loop().time() + timeout_s
        while True:
            for lane, consumer in self._lanes.items():
                taken = await consumer.take(timeout_s=0.02)
                if taken is not None:
                    return await self._offered(lane, consumer, taken)
            if asyncio.get_running_loop().time() >= until:
                return None

    async def done(self, offered: Offered) -> None:
        """Acknowledge a delivery that the system has confirmed."""
        await self._lanes[offered.lane].acknowledge_one(offered.taken)

    async def _offered(self, lane: Lane, consumer: BatchConsumer, taken: Taken) -> Offered:
        try:
            notice = parse_delivery_notice(taken.body, queue=system_queue(self._system_id, lane))
        except NoticeUnreadableError:
            await consumer.park(taken)
            raise
        return Offered(notice=notice, lane=lane, taken=taken)


@asynccontextmanager
async def system_queues(url: str, system_id: str) -> AsyncIterator[SystemQueues]:
    """Open a system's queues.

    Raises:
        BusUnavailableError: RabbitMQ cannot be reached.
    """
    async with connected(url, name=f"system {system_id}") as connection:
        declaring = await open_channel(connection, confirms=False)
        await declare_topology(declaring)
        await declare_system_queues(declaring, [system_id])
        lanes = {}
        for lane in (Lane.EXPRESS, Lane.NORMAL):
            channel = await open_channel(connection, confirms=False)
            lanes[lane] = BatchConsumer(channel, system_queue(system_id, lane), prefetch=PREFETCH)
            await lanes[lane].start()
        yield SystemQueues(system_id, lanes)
