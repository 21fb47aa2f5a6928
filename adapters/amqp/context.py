"""The hub's database, body store and settings, which outlive a RabbitMQ connection."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from adapters.amqp.outbox import Watcher, unwatched
from adapters.gateway.batching import BatchExecutor
from adapters.gateway.calls import Calls
from axis.broker.topology import account_of
from axis.delivery.values import Delivery, DeliveryWithBody
from axis.errors import AxisError
from axis.ledger.entry import Sealer
from axis.services.deliveries.mailbox_batch import BodyRequest, StepRequest, find_bodies, take_steps
from axis.services.installation.resources import open_bodies, open_checked_database, open_sealer
from axis.services.ledger.receipts import ReceiptSource
from axis.settings import Settings

if TYPE_CHECKING:
    import sqlalchemy as sa

    from axis.store.bodies import Bodies

#: Threads for database and disk access, and the database connections that they share.
THREADS: Final = 12


@dataclass(frozen=True, slots=True, kw_only=True)
class HubContext:
    """The database, body store and settings shared by all sessions of the hub."""

    settings: Settings
    engine: sa.Engine
    bodies: Bodies
    sealer: Sealer
    calls: Calls
    receipts: ReceiptSource
    clock: Callable[[], datetime] = lambda: datetime.now(UTC)
    watch: Watcher = unwatched  #: observes every response and event

    def account(self, system_id: str) -> str:
        """Return the name of a system's user and virtual host."""
        return account_of(system_id, self.settings.hub.prefix)


class Executors:
    """The batch executors that combine body lookups and delivery steps of all systems.

    Each batch runs in one transaction.
    """

    def __init__(self, context: HubContext) -> None:
        async def find(requests: Sequence[BodyRequest]) -> Sequence[DeliveryWithBody | AxisError]:
            return await asyncio.to_thread(find_bodies, context.engine, requests)

        async def take(requests: Sequence[StepRequest]) -> Sequence[Delivery | AxisError]:
            return await asyncio.to_thread(
                take_steps, context.engine, context.sealer, requests, now=context.clock()
            )

        self.body_requests: BatchExecutor[BodyRequest, DeliveryWithBody] = BatchExecutor(find)
        self.step_requests: BatchExecutor[StepRequest, Delivery] = BatchExecutor(take)


def open_context(settings: Settings, *, watch: Watcher = unwatched) -> HubContext:
    """Open the database, body store and ledger key that the hub needs.

    Raises:
        SchemaOutdatedError: the database schema does not match this version.
        AxisError: ``store.unsafe``: a commit could be lost.
        AxisError: ``ledger.key-unreadable``: the salt key cannot be read.
    """
    engine = open_checked_database(settings, pool_size=THREADS)
    return HubContext(
        settings=settings,
        engine=engine,
        calls=Calls(engine),
        receipts=ReceiptSource(engine, settings),
        bodies=open_bodies(settings),
        sealer=open_sealer(settings),
        watch=watch,
    )
