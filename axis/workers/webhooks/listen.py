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

from axis.broker.connection import open_channel, open_connection
from axis.broker.consumer import BatchConsumer, ConsumedMessage
from axis.broker.errors import BusUnavailableError, NoticeUnreadableError, UnsafeQueueError
from axis.broker.notices import DeliveryNotice, parse_delivery_notice
from axis.broker.outage import sleep_unless_stopped
from axis.broker.topology import declare_system_queues, declare_topology, get_system_queue
from axis.delivery.transport.lanes import PriorityLane
from axis.errors import AxisError
from axis.settings import Settings
from axis.store.engine import transaction
from axis.store.webhooks import save_webhook_pushes

log = logging.getLogger(__name__)

_RETRY_DELAY_S: Final = 2.0
_BATCH_SIZE: Final = 200
_BATCH_WAIT_S: Final = 0.02


class WebhookQueueListener:
    """A listener that consumes the delivery queues for systems with a webhook."""

    def __init__(
        self, settings: Settings, engine: sa.Engine, clock: Callable[[], datetime]
    ) -> None:
        self._settings = settings
        self._engine = engine
        self._clock = clock
        self._systems: frozenset[str] = frozenset()
        self._changed = asyncio.Event()
        self._recorded = asyncio.Event()

    def follow(self, systems: Collection[str]) -> None:
        """Set the systems whose queues are consumed."""
        if self._systems != frozenset(systems):
            self._systems = frozenset(systems)
            self._changed.set()

    async def wait(self, seconds: float, stop: asyncio.Event) -> None:
        """Wait until new notifications are recorded, the timeout expires, or ``stop`` is set."""
        waiting = {asyncio.ensure_future(self._recorded.wait()), asyncio.ensure_future(stop.wait())}
        await asyncio.wait(waiting, timeout=seconds, return_when=asyncio.FIRST_COMPLETED)
        for task in waiting:
            task.cancel()
        self._recorded.clear()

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
                extra = {"reason": str(error), "facts": getattr(error, "facts", {})}
                log.warning("cannot consume from the webhook queues", extra=extra)
                await asyncio.sleep(_RETRY_DELAY_S)

    async def _listen(self, systems: frozenset[str], stop: asyncio.Event) -> None:
        async with open_connection(self._settings.amqp.url, name="axis courier") as connection:
            channel = await open_channel(connection, confirms=False)
            await declare_topology(channel)
            await declare_system_queues(channel, sorted(systems))
            tasks: list[asyncio.Task[object]] = [asyncio.create_task(self._changed.wait())]
            try:
                for system_id in sorted(systems):
                    for lane in PriorityLane:
                        queue = get_system_queue(system_id, lane)
                        consumer = BatchConsumer(channel, queue, prefetch=_BATCH_SIZE)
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
        async for batch in consumer.iter_batches(
            size=_BATCH_SIZE, gather_s=_BATCH_WAIT_S, stop=stop
        ):
            notices: list[DeliveryNotice] = []
            for message in batch:
                with suppress(NoticeUnreadableError):
                    notices.append(parse_delivery_notice(message.body, queue=queue))
            # While the database is unavailable, keep the messages unacknowledged: closing the
            # connection would count as a failed delivery of each.
            while not await self._try_record(system_id, notices):
                await sleep_unless_stopped(stop, _RETRY_DELAY_S)
                if stop.is_set():
                    return
            # The notifications are now in the database. After an earlier crash, RabbitMQ redelivers
            # the messages.
            await self.acknowledge(consumer, batch)
            self._recorded.set()

    async def _try_record(self, system_id: str, notices: Sequence[DeliveryNotice]) -> bool:
        try:
            await asyncio.to_thread(self.record_notifications, system_id, notices)
        except AxisError as error:
            log.warning(
                "waiting for the database", extra={"code": error.code, "facts": error.facts}
            )
            return False
        except Exception:
            # The deliveries are found in the database later; other systems are not held up.
            log.exception("could not record notifications", extra={"system": system_id})
        return True

    def record_notifications(self, system_id: str, notices: Sequence[DeliveryNotice]) -> None:
        """Queue webhook notifications for the given deliveries in the database."""
        with transaction(self._engine) as connection:
            ids = [notice.delivery_id for notice in notices]
            save_webhook_pushes(connection, system_id, ids, at=self._clock())

    async def acknowledge(self, consumer: BatchConsumer, batch: Sequence[ConsumedMessage]) -> None:
        """Acknowledge messages one by one, because other queues share the channel."""
        for message in batch:
            await consumer.acknowledge_one(message)
