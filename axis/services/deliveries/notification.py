"""Publish missing delivery notices, and republish notices that were never confirmed.

A queue that rejects notices is retried with increasing delays
(:mod:`axis.delivery.transport.backoff`). A delivery whose notice was rejected many times is parked,
and released when the queue accepts notices again. A notified delivery that the system does not
confirm stays in its mailbox until it expires.
"""

from __future__ import annotations

import asyncio
import logging
import secrets
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from uuid import UUID

import sqlalchemy as sa
from aio_pika.exceptions import DeliveryError

from axis.broker.compatibility import AnyChannel
from axis.broker.errors import BusUnavailableError, PublishUnconfirmedError
from axis.broker.notices import encode_notice
from axis.broker.publisher import NoticePublisher
from axis.broker.queues import read_queue_counts
from axis.broker.topology import DELIVERY_EXCHANGE, get_system_queue
from axis.delivery.events import QueueChange, process_event
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.values import Delivery
from axis.delivery.transport.backoff import (
    HEALTHY,
    CircuitState,
    NotificationHealth,
    RetryPolicy,
    get_circuit_state,
    register_failure,
)
from axis.delivery.transport.causes import QUEUE_CAUSES
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import load_documents_for_offices, save_event
from axis.services.packages.commit import build_delivery_notice
from axis.settings import SchedulerSettings, WebhookSenderSettings
from axis.store.deliveries import lock_deliveries
from axis.store.delivery_changes import save_changes
from axis.store.documents import LoadDepth
from axis.store.engine import transaction
from axis.store.notifications import (
    PendingNotification,
    list_pending_notifications,
    list_unconfirmed_deliveries,
    list_unnotified_deliveries,
)
from axis.store.systems import (
    delete_queue_health,
    list_queue_health,
    list_systems_with_parked,
    lock_parked_for_system,
    save_queue_health,
    select_systems_to_notify,
)

log = logging.getLogger(__name__)

REASON_NOT_TAKEN = QUEUE_CAUSES[0]
#: The reason of deliveries that were parked because their system did not confirm them. They are
#: released like other parked deliveries, because a system's silence must not end a delivery.
REASON_NOT_CONFIRMED = QUEUE_CAUSES[1]
AUTO_RELEASE_REASONS = QUEUE_CAUSES


def generate_jitter() -> float:
    """Return a random number in [0, 1), as jitter for retries."""
    return secrets.randbelow(1 << 20) / (1 << 20)


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryNotifier:
    """A publisher that notifies receiving systems of deliveries through their queues."""

    engine: sa.Engine
    publisher: NoticePublisher
    channel: AnyChannel  #: for querying the length of a queue
    sealer: EntrySealer
    settings: SchedulerSettings
    clock: Callable[[], datetime]
    chance: Callable[[], float] = generate_jitter

    async def run_round(self, systems: Collection[str]) -> int:
        """Publish the delivery notifications that are due and return how many were published.

        Systems that are in back-off are skipped.

        Raises:
            DatabaseUnavailableError: try again.
            BusUnavailableError: RabbitMQ accepted none of a system's notices, and its queue is not
                full.
        """
        due, health = await asyncio.to_thread(self._list_due_systems, systems)
        count = 0
        for system_id in due:
            count += await self._notify(system_id, health.get(system_id, HEALTHY))
        return count

    def _list_due_systems(
        self, systems: Collection[str]
    ) -> tuple[list[str], dict[str, NotificationHealth]]:
        with transaction(self.engine) as connection:
            due = list_systems_to_notify(
                connection, systems, settings=self.settings, now=self.clock()
            )
            return due, dict(list_queue_health(connection))

    async def _notify(self, system_id: str, health: NotificationHealth) -> int:
        """Publish a system's outstanding notifications and return how many were accepted."""
        state = get_circuit_state(health, now=self.clock())
        if state is CircuitState.OPEN:
            return 0
        limit = 1 if state is CircuitState.HALF_OPEN else self.settings.batch
        # 1. Deliveries without a notice yet; if there are none, parked ones.
        due = await asyncio.to_thread(self._list_unnotified, system_id, limit)
        # 2. Deliveries that were notified and not confirmed, if their notices left the queue.
        if not due and state is CircuitState.CLOSED:
            due = await self._list_unconfirmed(system_id, limit)
        if not due:
            return 0
        results = await publish_notices(self.publisher, system_id, due)
        failures = [error for error in results if error is not None]
        if len(failures) == len(results) and not any(
            _is_queue_rejection(error) for error in failures
        ):
            raise BusUnavailableError(reason=str(failures[0].facts.get("reason")))
        # 3. Record the results. After a crash before this, the notices are published again.
        await asyncio.to_thread(self._record_results, system_id, health, due, results)
        return len(results) - len(failures)

    def _list_unnotified(self, system_id: str, limit: int) -> list[PendingNotification]:
        """Return the deliveries that a system has not yet been notified of.

        If there are none, the system's parked deliveries are released.
        """
        now = self.clock()
        before = now - timedelta(seconds=self.settings.untold_after_s)
        with transaction(self.engine) as connection:
            due = list_unnotified_deliveries(
                connection, system_id, before=before, limit=limit, now=now
            )
            if due:
                return due
            parked = lock_parked_for_system(
                connection, system_id, AUTO_RELEASE_REASONS, limit=limit
            )
        # Documents are locked before their deliveries, so the release has its own transaction.
        return release_queue_deliveries(self.engine, self.sealer, parked, now) if parked else []

    async def _list_unconfirmed(self, system_id: str, limit: int) -> list[PendingNotification]:
        """Return the deliveries that a system was notified of but has not confirmed.

        The result is empty while the system's queues still contain notifications.
        """
        for lane in PriorityLane:
            if (await read_queue_counts(self.channel, get_system_queue(system_id, lane))).messages:
                return []  # the system is slow or offline; its notices are still in the queue
        return await asyncio.to_thread(self._read_unconfirmed, system_id, limit)

    def _read_unconfirmed(self, system_id: str, limit: int) -> list[PendingNotification]:
        now = self.clock()
        before = now - timedelta(seconds=self.settings.unanswered_after_s)
        with transaction(self.engine) as connection:
            return list_unconfirmed_deliveries(
                connection, system_id, before=before, limit=limit, now=now
            )

    def _record_results(
        self,
        system_id: str,
        health: NotificationHealth,
        due: Sequence[PendingNotification],
        results: Sequence[PublishUnconfirmedError | None],
    ) -> None:
        now = self.clock()
        with transaction(self.engine) as connection:
            locked = lock_deliveries(connection, [notification.delivery.id for notification in due])
            documents = DocumentSet(self.sealer)
            documents.load_deliveries(locked.values())
            changes, exhausted = documents.changes, list[UUID]()
            for notification, error in zip(due, results, strict=True):
                delivery = locked[notification.delivery.id]
                if delivery.state not in {
                    DeliveryState.ROUTED,
                    DeliveryState.OFFERED,
                    DeliveryState.FETCHED,
                }:
                    continue  # confirmed, recalled or otherwise ended meanwhile
                is_repeat = notification.delivery.offered_at is not None
                if error is None:
                    tries = delivery.tries + 1 if is_repeat else 0
                    state = (
                        DeliveryState.OFFERED
                        if delivery.state is DeliveryState.ROUTED
                        else delivery.state
                    )
                    delivery = replace(delivery, offered_at=now, tries=tries, state=state)
                else:
                    delivery = replace(delivery, tries=delivery.tries + 1)
                changes.update(delivery)
                if error is not None and delivery.tries >= self.settings.tries:
                    exhausted.append(delivery.id)
            process_event(documents, QueueChange(exhausted, is_working=False), now)
            save_changes(connection, changes)
            failures = [error for error in results if error is not None]
            if failures:
                degraded = register_failure(
                    health, build_retry_policy(self.settings), now=now, chance=self.chance
                )
                reason = str(failures[0].facts.get("reason"))
                save_queue_health(connection, system_id, degraded, reason)
                log.warning(
                    "a system's queue is not accepting notifications",
                    extra={"system": system_id, "reason": reason},
                )
            elif health != HEALTHY:
                delete_queue_health(connection, system_id)


def list_systems_to_notify(
    connection: sa.Connection,
    systems: Collection[str],
    *,
    settings: SchedulerSettings,
    now: datetime,
) -> list[str]:
    """Return those of the given systems that have notifications due, in sorted order.

    Systems that are in back-off are included.
    """
    pending = select_systems_to_notify(
        connection,
        systems,
        untold=now - timedelta(seconds=settings.untold_after_s),
        unanswered=now - timedelta(seconds=settings.unanswered_after_s),
        now=now,
    )
    parked = [s for s in list_systems_with_parked(connection, AUTO_RELEASE_REASONS) if s in systems]
    return sorted({*pending, *parked})


async def publish_notices(
    publisher: NoticePublisher, system_id: str, notifications: Sequence[PendingNotification]
) -> Sequence[PublishUnconfirmedError | None]:
    """Publish delivery notifications to a system's queues.

    Return one result per notification: None on success, or the error.
    """
    return await publisher.publish_all(
        (
            DELIVERY_EXCHANGE,
            get_system_queue(system_id, notification.delivery.lane),
            encode_notice(build_delivery_notice(notification)),
        )
        for notification in notifications
    )


def build_retry_policy(settings: SchedulerSettings | WebhookSenderSettings) -> RetryPolicy:
    """Build the retry policy for failed delivery notifications."""
    return RetryPolicy(
        first=timedelta(seconds=settings.retry_first_s),
        most=timedelta(seconds=settings.retry_most_s),
        threshold=settings.breaker_after,
    )


def release_queue_deliveries(
    engine: sa.Engine, sealer: EntrySealer, parked: Sequence[Delivery], now: datetime
) -> list[PendingNotification]:
    """Release deliveries that were parked because of a queue, and return the notices for it."""
    with transaction(engine) as connection:
        documents = load_documents_for_offices(connection, sealer, parked, depth=LoadDepth.HISTORY)
        process_event(documents, QueueChange([d.id for d in parked], is_working=True), now)
        save_event(connection, documents)
        opened = list_pending_notifications(connection, deliveries=documents.changes.list_opened())
    own = (item for item in opened if item.delivery.system_id == parked[0].system_id)
    return sorted(own, key=lambda item: item.delivery.routed_at)


def _is_queue_rejection(error: PublishUnconfirmedError) -> bool:
    """Return whether publishing failed because of a full queue rather than an outage."""
    return isinstance(error.__cause__, DeliveryError)
