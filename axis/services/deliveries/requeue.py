"""Rebuild the receivers' queues from the database after RabbitMQ has lost them.

A notice that is still in a queue is then delivered twice, and receivers recognise it by the
delivery id. The intake queue cannot be rebuilt and does not need to be, because its packages have
no receipt and their senders will resend them.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection
from dataclasses import dataclass
from datetime import datetime
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.broker.connection import open_channel, open_connection
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import declare_system_queues, declare_topology
from axis.delivery.model.values import Delivery
from axis.services.deliveries.notification import publish_notices
from axis.settings import AmqpSettings
from axis.store.deliveries import mark_offered
from axis.store.engine import transaction
from axis.store.notifications import PendingNotification, list_open_deliveries_after

#: Deliveries that are read, published and marked together.
BATCH_SIZE: Final = 1000


@dataclass(slots=True)
class RequeueResult:
    """Counts of the notifications that were and were not republished for one system."""

    system_id: str
    told: int = 0
    untold: int = 0  #: notices that RabbitMQ did not confirm; the scheduler publishes them again


async def requeue_deliveries(
    engine: sa.Engine,
    amqp: AmqpSettings,
    systems: Collection[str],
    *,
    clock: Callable[[], datetime],
    told: Callable[[int], None] = lambda _count: None,
) -> list[RequeueResult]:
    """Republish the notification for every open delivery to the given systems.

    The queues are not purged. The progress callback ``told`` is called after each batch with its
    number of deliveries.

    Raises:
        BusUnavailableError: RabbitMQ cannot be reached.
        DatabaseUnavailableError: the database cannot be reached.
    """
    system_results = []
    async with open_connection(amqp.url, name="axis requeue") as connection:
        channel = await open_channel(connection, confirms=True)
        await declare_topology(channel)
        await declare_system_queues(channel, sorted(systems))
        publisher = NoticePublisher(
            channel, window=amqp.publish_window, timeout_s=amqp.publish_timeout_s
        )
        for system_id in sorted(systems):
            result = RequeueResult(system_id=system_id)
            last: Delivery | None = None
            while chunk := await asyncio.to_thread(_read_open_deliveries, engine, system_id, last):
                last = chunk[-1].delivery
                results = await publish_notices(publisher, system_id, chunk)
                offered = [
                    notification.delivery.id
                    for notification, error in zip(chunk, results, strict=True)
                    if error is None
                ]
                await asyncio.to_thread(_mark_as_offered, engine, offered, clock())
                result.told += len(offered)
                result.untold += len(chunk) - len(offered)
                told(len(chunk))
            system_results.append(result)
    return system_results


def _read_open_deliveries(
    engine: sa.Engine, system_id: str, last: Delivery | None
) -> list[PendingNotification]:
    with transaction(engine) as connection:
        return list_open_deliveries_after(connection, system_id, last, limit=BATCH_SIZE)


def _mark_as_offered(engine: sa.Engine, offered: list[UUID], at: datetime) -> None:
    with transaction(engine) as connection:
        mark_offered(connection, offered, at=at)
