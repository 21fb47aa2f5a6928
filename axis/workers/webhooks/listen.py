"""Consume the queues of systems with a webhook, and record the notifications to send.

The queues only make notifications fast. Deliveries whose queue message was lost are found in the
database.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from datetime import datetime
from typing import Final

import sqlalchemy as sa

from axis.broker.connection import connected, open_channel
from axis.broker.consumer import BatchConsumer, Taken
from axis.broker.errors import BusUnavailableError, NoticeUnreadableError, UnsafeQueueError
from axis.broker.notices import DeliveryNotice, parse_delivery_notice
from axis.broker.outage import pause
from axis.broker.topology import declare_system_queues, declare_topology, system_queue
from axis.delivery.lanes import Lane
from axis.errors import AxisError
from axis.settings import Settings
from axis.store.engine import transaction
from axis.store.webhooks import note_pushes

log = logging.getLogger(__name__)

_AGAIN_S: Final = 2.0
_BATCH: Final = 200
_GATHER_S: Final = 0.02


class Listener:
    """A consumer of the delivery queues of systems that have a webhook."""

    def __init__(
        self, settings: Settings, engine: sa.Engine, clock: Callable[[], datetime]
    ) -> None:
        self._settings = settings
        self._engine = engine
        self._clock = clock
        self._systems: frozenset[str] = frozenset()
        self._changed = asyncio.Event()
        self._news = asyncio.Event()

    def follow(self, systems: Collection[str]) -> None:
        """Consume the queues of these systems from now on."""
        if self._systems != frozenset(systems):
            self._systems = frozenset(systems)
            self._changed.set()

    async def wait(self, seconds: float, stop: asyncio.Event) -> None:
        """Wait until new notifications are recorded, the timeout expires, or ``stop`` is set."""
        waiting = {asyncio.ensure_future(self._news.wait()), asyncio.ensure_future(stop.wait())}
        await asyncio.wait(waiting, timeout=seconds, return_when=asyncio.FIRST_COMPLETED)
        for task in waiting:
            task.cancel()
        self._news.clear()

    async def run(self, stop: asyncio.Event) -> None:
        """Consume the queues until ``stop`` is set, reconnecting after an outage.

        While RabbitMQ is unavailable, due notifications are found through the database only.
        """
        while not stop.is_set():
            self._changed.clear()
            if not self._systems:
                await self._changed.wait()
                continue
            try:
                await self._listen(self._systems, stop)
            except (BusUnavailableError, UnsafeQueueError, OSError) as error:
                log.warning("the queues cannot be listened to", extra={"reason": str(error)})
                await asyncio.sleep(_AGAIN_S)

    async def _listen(self, systems: frozenset[str], stop: asyncio.Event) -> None:
        async with connected(self._settings.amqp.url, name="axis courier") as connection:
            channel = await open_channel(connection, confirms=False)
            await declare_topology(channel)
            await declare_system_queues(channel, sorted(systems))
            tasks: list[asyncio.Task[object]] = [asyncio.create_task(self._changed.wait())]
            try:
                for system_id in sorted(systems):
                    for lane in Lane:
                        queue = system_queue(system_id, lane)
                        consumer = BatchConsumer(channel, queue, prefetch=_BATCH)
                        await consumer.start()
                        work = self._consume(consumer, system_id, queue, stop)
                        tasks.append(asyncio.create_task(work))
                done, _ = await asyncio.wait(tasks, return_when=asyncio.FIRST_COMPLETED)
                for ended in done:
                    ended.result()
            finally:
                for task in tasks:
                    task.cancel()
                await asyncio.gather(*tasks, return_exceptions=True)

    async def _consume(
        self, consumer: BatchConsumer, system_id: str, queue: str, stop: asyncio.Event
    ) -> None:
        async for batch in consumer.batches(size=_BATCH, gather_s=_GATHER_S, stop=stop):
            notices: list[DeliveryNotice] = []
            for message in batch:
                with suppress(NoticeUnreadableError):
                    notices.append(parse_delivery_notice(message.body, queue=queue))
            # While the database is unavailable, keep the messages unacknowledged: closing the
            # connection would count as a failed delivery of each.
            while not await self._is_recorded(system_id, notices):
                await pause(stop, _AGAIN_S)
                if stop.is_set():
                    return
            # The notifications are now in the database. After an earlier crash, RabbitMQ redelivers
            # the messages.
            await self.acknowledge(consumer, batch)
            self._news.set()

    async def _is_recorded(self, system_id: str, notices: Sequence[DeliveryNotice]) -> bool:
        try:
            await asyncio.to_thread(self.write_down, system_id, notices)
        except AxisError as error:
            log.warning("waiting for the database", extra={"code": error.code})
            return False
        except Exception:
            # The deliveries are found in the database later; other systems are not held up.
            log.exception("notices were not recorded", extra={"system": system_id})
        return True

    def write_down(self, system_id: str, notices: Sequence[DeliveryNotice]) -> None:
        """Record the deliveries that a system is to be notified of."""
        with transaction(self._engine) as connection:
            ids = [notice.delivery_id for notice in notices]
            note_pushes(connection, system_id, ids, at=self._clock())

    async def acknowledge(self, consumer: BatchConsumer, batch: Sequence[Taken]) -> None:
        """Acknowledge messages one by one, because other queues share the channel."""
        for message in batch:
            await consumer.acknowledge_one(message)
