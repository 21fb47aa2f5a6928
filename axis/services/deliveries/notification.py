"""Publishes missing notices of deliveries, and repeats those that were never answered.

A queue that rejects notices is tried less and less often (:mod:`axis.delivery.backoff`). A delivery
whose notice it rejected many times is parked, and released when the queue accepts notices again. A
delivery that a system was notified of and does not confirm stays in its mailbox until it expires.
"""

from __future__ import annotations

import asyncio
import logging
import secrets
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta

import aiormq
import sqlalchemy as sa
from aiormq.channel import Channel

from axis.broker.errors import BusUnavailableError, PublishUnconfirmedError
from axis.broker.notices import encode_notice
from axis.broker.publisher import Publisher
from axis.broker.topology import DELIVERY_EXCHANGE, system_queue
from axis.delivery.backoff import WELL, Circuit, Health, Pace, circuit, failed
from axis.delivery.lanes import Lane
from axis.delivery.states import Event, State
from axis.delivery.transitions import in_turn, move
from axis.delivery.values import Delivery
from axis.ledger.entry import Sealer
from axis.services.packages.commit import notice_of
from axis.settings import ClockSettings, CourierSettings
from axis.store.deliveries import lock_deliveries, save_deliveries
from axis.store.engine import transaction
from axis.store.ledger import append
from axis.store.notifications import (
    PendingNotification,
    never_notified,
    pending_notifications,
    unconfirmed,
)
from axis.store.systems import (
    healths,
    parked_for,
    recover,
    save_health,
    systems_with_parked,
    waiting_systems,
)

log = logging.getLogger(__name__)

NOT_TAKEN = "not-taken"
#: Reason of deliveries parked because their system did not confirm them; released like the others,
#: since a system's silence must not end a delivery.
NOT_CONFIRMED = "not-confirmed"
SET_ASIDE = (NOT_TAKEN, NOT_CONFIRMED)


def chance() -> float:
    """Return a random number in [0, 1), as jitter for retries."""
    return secrets.randbelow(1 << 20) / (1 << 20)


@dataclass(frozen=True, slots=True, kw_only=True)
class Notifier:
    """Publishes notices of deliveries from the database to the systems' queues."""

    engine: sa.Engine
    publisher: Publisher
    channel: Channel  #: for asking the length of a queue
    sealer: Sealer
    settings: ClockSettings
    clock: Callable[[], datetime]
    chance: Callable[[], float] = chance

    async def round(self, systems: Collection[str]) -> int:
        """Publish what is due to each of ``systems`` that is not backing off; return how many.

        Raises:
            DatabaseUnavailableError: try again.
            BusUnavailableError: RabbitMQ took no notice of a system, and its queue is not full.
        """
        due, health = await asyncio.to_thread(self._due, systems)
        count = 0
        for system_id in due:
            count += await self._notify(system_id, health.get(system_id, WELL))
        return count

    def _due(self, systems: Collection[str]) -> tuple[list[str], dict[str, Health]]:
        with transaction(self.engine) as connection:
            due = systems_to_notify(connection, systems, settings=self.settings, now=self.clock())
            return due, dict(healths(connection))

    async def _notify(self, system_id: str, health: Health) -> int:
        """Publish what one system lacks; return how many notices its queue accepted."""
        state = circuit(health, now=self.clock())
        if state is Circuit.OPEN:
            return 0
        limit = 1 if state is Circuit.HALF_OPEN else self.settings.batch
        # 1. Deliveries without a notice yet; if there are none, parked ones.
        due = await asyncio.to_thread(self._never_notified, system_id, limit)
        # 2. Deliveries that were notified and not confirmed, if their notices left the queue.
        if not due and state is Circuit.CLOSED:
            due = await self._unconfirmed(system_id, limit)
        if not due:
            return 0
        results = await publish_notices(self.publisher, system_id, due)
        failures = [error for error in results if error is not None]
        if len(failures) == len(results) and not any(_is_the_queues(error) for error in failures):
            raise BusUnavailableError(reason=str(failures[0].facts.get("reason")))
        # 3. Record. After a crash before this, the notices are published once more.
        await asyncio.to_thread(self._record, system_id, health, due, results)
        return len(results) - len(failures)

    def _never_notified(self, system_id: str, limit: int) -> list[PendingNotification]:
        """Return deliveries without a notice; if there are none, release parked ones."""
        now = self.clock()
        before = now - timedelta(seconds=self.settings.untold_after_s)
        with transaction(self.engine) as connection:
            due = never_notified(connection, system_id, before=before, limit=limit)
            if due:
                return due
            parked = parked_for(connection, system_id, SET_ASIDE, limit=limit)
            released = _step(connection, parked, Event.RELEASE, self.sealer, now, reason=None)
            ids = [delivery.id for delivery in released]
            return pending_notifications(connection, deliveries=ids) if ids else []

    async def _unconfirmed(self, system_id: str, limit: int) -> list[PendingNotification]:
        """Return deliveries that were notified and not confirmed; none while a notice is queued."""
        for lane in Lane:
            answer = await self.channel.queue_declare(system_queue(system_id, lane), passive=True)
            if answer.message_count:
                return []  # the system is slow or offline; its notices are still in the queue
        return await asyncio.to_thread(self._read_unconfirmed, system_id, limit)

    def _read_unconfirmed(self, system_id: str, limit: int) -> list[PendingNotification]:
        before = self.clock() - timedelta(seconds=self.settings.unanswered_after_s)
        with transaction(self.engine) as connection:
            return unconfirmed(connection, system_id, before=before, limit=limit)

    def _record(
        self,
        system_id: str,
        health: Health,
        due: Sequence[PendingNotification],
        results: Sequence[PublishUnconfirmedError | None],
    ) -> None:
        now = self.clock()
        with transaction(self.engine) as connection:
            locked = lock_deliveries(connection, [notification.delivery.id for notification in due])
            changed: list[Delivery] = []
            spent: list[Delivery] = []
            for notification, error in zip(due, results, strict=True):
                delivery = locked[notification.delivery.id]
                if delivery.state not in {State.ROUTED, State.OFFERED, State.FETCHED}:
                    continue  # taken, recalled or ended meanwhile
                again = notification.delivery.offered_at is not None
                if error is None:
                    tries = delivery.tries + 1 if again else 0
                    state = State.OFFERED if delivery.state is State.ROUTED else delivery.state
                    delivery = replace(delivery, offered_at=now, tries=tries, state=state)
                else:
                    delivery = replace(delivery, tries=delivery.tries + 1)
                changed.append(delivery)
                if error is not None and delivery.tries >= self.settings.tries:
                    spent.append(delivery)
            save_deliveries(connection, changed)
            _step(connection, spent, Event.PARK, self.sealer, now, reason=NOT_TAKEN)
            failures = [error for error in results if error is not None]
            if failures:
                worse = failed(health, pace_of(self.settings), now=now, chance=self.chance)
                reason = str(failures[0].facts.get("reason"))
                save_health(connection, system_id, worse, reason)
                log.warning(
                    "a queue accepts nothing", extra={"system": system_id, "reason": reason}
                )
            elif health != WELL:
                recover(connection, system_id)


def systems_to_notify(
    connection: sa.Connection,
    systems: Collection[str],
    *,
    settings: ClockSettings,
    now: datetime,
) -> list[str]:
    """Return those of ``systems`` that lack notices, in order, whether or not they back off."""
    waits = waiting_systems(
        connection,
        systems,
        untold=now - timedelta(seconds=settings.untold_after_s),
        unanswered=now - timedelta(seconds=settings.unanswered_after_s),
    )
    parked = [s for s in systems_with_parked(connection, SET_ASIDE) if s in systems]
    return sorted({*waits, *parked})


async def publish_notices(
    publisher: Publisher, system_id: str, notifications: Sequence[PendingNotification]
) -> Sequence[PublishUnconfirmedError | None]:
    """Publish notices of deliveries to a system's queues; return for each None or its error."""
    return await publisher.publish_all(
        (
            DELIVERY_EXCHANGE,
            system_queue(system_id, notification.delivery.lane),
            encode_notice(notice_of(notification)),
        )
        for notification in notifications
    )


def pace_of(settings: ClockSettings | CourierSettings) -> Pace:
    """Return how soon and how often a system that accepts nothing is tried again."""
    return Pace(
        first=timedelta(seconds=settings.retry_first_s),
        most=timedelta(seconds=settings.retry_most_s),
        threshold=settings.breaker_after,
    )


def _step(
    connection: sa.Connection,
    deliveries: Sequence[Delivery],
    event: Event,
    sealer: Sealer,
    now: datetime,
    *,
    reason: str | None,
) -> list[Delivery]:
    moved = [
        move(delivery, event, sealer=sealer, now=at, reason=reason)
        for delivery, at in in_turn(deliveries, now)
    ]
    append(connection, [step.entry for step in moved if step.entry is not None])
    save_deliveries(connection, [step.delivery for step in moved])
    return [step.delivery for step in moved]


def _is_the_queues(error: PublishUnconfirmedError) -> bool:
    """Tell whether the queue rejected a notice because it is full; else RabbitMQ is unavailable."""
    return isinstance(error.__cause__, aiormq.exceptions.DeliveryError)
