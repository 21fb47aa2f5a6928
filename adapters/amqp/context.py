"""The hub's database, body store and settings, which outlive a RabbitMQ connection."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime
from typing import TYPE_CHECKING, Final

from adapters.amqp.outbox import MessageObserver, ignore_message
from adapters.gateway.batching import BatchExecutor
from adapters.gateway.calls import SystemActivityRecorder
from adapters.gateway.content import ContentCache
from axis.broker.topology import get_amqp_account_name
from axis.delivery.model.values import Delivery, DeliveryWithBody
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.deliveries.mailbox_batch import (
    DeliveryBodyRequest,
    DeliveryStepRequest,
    apply_step_requests,
    find_delivery_bodies,
)
from axis.services.installation.resources import check_database, open_body_store, open_sealer
from axis.services.ledger.receipts import ReceiptSource
from axis.services.ledger.signature_wait import SignatureWaiter
from axis.services.recovery.revocations import open_watched_database
from axis.settings import Settings

if TYPE_CHECKING:
    import sqlalchemy as sa

    from axis.store.bodies import BodyStore

#: Threads for database and disk access, and the database connections that they share.
THREAD_POOL_SIZE: Final = 12


@dataclass(frozen=True, slots=True, kw_only=True)
class HubContext:
    """The database, package store and settings shared by all AMQP hub sessions."""

    settings: Settings
    engine: sa.Engine
    bodies: BodyStore
    sealer: EntrySealer
    calls: SystemActivityRecorder
    receipts: ReceiptSource
    clock: Callable[[], datetime] = lambda: datetime.now(UTC)
    watch: MessageObserver = ignore_message  #: observes every response and event

    def get_account_name(self, system_id: str) -> str:
        """Return the name used for a system's RabbitMQ user and virtual host."""
        return get_amqp_account_name(system_id, self.settings.hub.prefix)


class HubBatchExecutors:
    """The executors that batch package lookups and delivery updates across systems.

    Each batch runs in one transaction. The systems also share the verified content.
    """

    def __init__(self, context: HubContext) -> None:
        async def find(
            requests: Sequence[DeliveryBodyRequest],
        ) -> Sequence[DeliveryWithBody | AxisError]:
            return await asyncio.to_thread(find_delivery_bodies, context.engine, requests)

        async def take(requests: Sequence[DeliveryStepRequest]) -> Sequence[Delivery | AxisError]:
            return await asyncio.to_thread(
                apply_step_requests, context.engine, context.sealer, requests, now=context.clock()
            )

        self.signatures = SignatureWaiter(context.receipts)
        self.body_requests: BatchExecutor[DeliveryBodyRequest, DeliveryWithBody] = BatchExecutor(
            find
        )
        self.step_requests: BatchExecutor[DeliveryStepRequest, Delivery] = BatchExecutor(take)
        self.content = ContentCache(context.bodies, asyncio.to_thread)


def open_hub_context(settings: Settings, *, watch: MessageObserver = ignore_message) -> HubContext:
    """Open the database, package store and ledger key that the AMQP hub needs.

    Raises:
        SchemaOutdatedError: the database schema does not match this version.
        AxisError: ``store.unsafe``: a commit could be lost.
        AxisError: ``ledger.key-unreadable``: the salt key cannot be read.
    """
    engine = open_watched_database(settings, pool_size=THREAD_POOL_SIZE)
    check_database(engine)
    return HubContext(
        settings=settings,
        engine=engine,
        calls=SystemActivityRecorder(engine),
        receipts=ReceiptSource(engine, settings),
        bodies=open_body_store(settings),
        sealer=open_sealer(settings),
        watch=watch,
    )
