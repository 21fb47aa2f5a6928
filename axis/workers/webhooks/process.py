"""Run the webhook sender, which notifies each endpoint of its due deliveries independently.

1. Record the deliveries named in the queues, acknowledge them, and look for missed deliveries.
2. Claim the due deliveries of an endpoint for the time of a lease.
3. Sign and send one notification that lists them.
4. Record that the notification was accepted, or when it will be retried.

A crash after step 1 leaves rows that are due. A crash after step 2 or 3 leaves rows that become due
when the lease ends. Every delivery is therefore notified at least once. Several webhook senders may
run, because each claim belongs to only one of them.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Sequence
from datetime import UTC, datetime, timedelta
from typing import Final
from uuid import UUID, uuid4

import sqlalchemy as sa
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from axis.delivery.model.values import ListedDelivery
from axis.delivery.transport.backoff import (
    HEALTHY,
    CircuitState,
    NotificationHealth,
    get_circuit_state,
    register_failure,
)
from axis.errors import AxisError
from axis.metrics import increment_counter
from axis.services.deliveries.notification import build_retry_policy, generate_jitter
from axis.services.recovery.revocations import open_watched_database
from axis.services.systems.webhooks.keys import read_webhook_key
from axis.services.systems.webhooks.notice import (
    WebhookNotification,
    build_delivery_summary,
    sign_notification,
)
from axis.services.systems.webhooks.transport import WebhookClient
from axis.settings import Settings
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.webhooks import (
    WebhookRecord,
    claim_webhook_pushes,
    delete_webhook_health,
    insert_missed_pushes,
    list_systems_with_due_pushes,
    list_webhook_health,
    list_webhooks,
    mark_pushes_delivered,
    mark_pushes_failed,
    save_webhook_health,
)
from axis.tracing import is_tracing, record_span
from axis.workers.process import run_until_signal
from axis.workers.webhooks.listen import WebhookQueueListener

log = logging.getLogger(__name__)

#: Maximum number of a system's deliveries missed by the queues that one transaction records.
MAX_MISSED_PER_ROUND: Final = 1000
#: Maximum number of endpoints that are notified concurrently.
MAX_CONCURRENT_ENDPOINTS: Final = 64


class WebhookSender:
    """A worker that sends webhook notifications to the systems' endpoints."""

    def __init__(
        self,
        engine: sa.Engine,
        settings: Settings,
        key: Ed25519PrivateKey,
        *,
        clock: Callable[[], datetime] = lambda: datetime.now(UTC),
    ) -> None:
        courier = settings.courier
        self._engine = engine
        self._settings = courier
        self._key = key
        self._clock = clock
        self._client = WebhookClient(
            allow=courier.allow,
            timeout_s=courier.timeout_s,
            ca=settings.path(courier.ca) if courier.ca else None,
        )
        self._listener = WebhookQueueListener(settings, engine, clock)
        self._pushing: dict[str, asyncio.Task[None]] = {}
        self._semaphore = asyncio.Semaphore(MAX_CONCURRENT_ENDPOINTS)
        self._ending = False

    async def run(self, stop: asyncio.Event) -> None:
        """Send due webhook notifications until ``stop`` is set."""
        listening: asyncio.Task[None] = asyncio.create_task(self._listener.run(stop))
        try:
            while not stop.is_set():
                try:
                    await self.run_round()
                except DatabaseUnavailableError as error:
                    log.warning("waiting for the database", extra={"facts": dict(error.facts)})
                await self._listener.wait(self._settings.look_s, stop)
        finally:
            listening.cancel()
            self._ending = True
            # Let requests in progress finish, or their deliveries would be notified twice.
            if self._pushing:
                await asyncio.wait(self._pushing.values(), timeout=self._settings.timeout_s + 2)
            for task in self._pushing.values():
                task.cancel()
            await asyncio.gather(listening, *self._pushing.values(), return_exceptions=True)
            await self._client.close()

    async def run_round(self, *, wait: bool = False) -> None:
        """Start sending the webhook notifications that are due.

        If ``wait`` is true, this method returns only after they have been sent.

        Raises:
            DatabaseUnavailableError: the next round does the rest.
        """
        webhooks, due, health = await asyncio.to_thread(self._load_due_work)
        self._listener.follow(webhooks)
        for system_id in due:
            task = self._pushing.get(system_id)
            if task is None or task.done():
                work = self._notify_endpoint(webhooks[system_id], health.get(system_id, HEALTHY))
                self._pushing[system_id] = asyncio.create_task(work)
        if wait:
            await asyncio.gather(*self._pushing.values())

    def _load_due_work(
        self,
    ) -> tuple[dict[str, WebhookRecord], list[str], dict[str, NotificationHealth]]:
        """Return the webhooks, the systems with due notifications and the health records.

        Notifications are first queued for any deliveries that the queue listener missed.
        """
        now = self._clock()
        with transaction(self._engine) as connection:
            webhooks = {webhook.system_id: webhook for webhook in list_webhooks(connection)}
            for system_id in webhooks:
                insert_missed_pushes(connection, system_id, at=now, limit=MAX_MISSED_PER_ROUND)
            due = [
                system_id
                for system_id in list_systems_with_due_pushes(connection, now=now)
                if system_id in webhooks
            ]
            return webhooks, due, dict(list_webhook_health(connection))

    async def _notify_endpoint(self, webhook: WebhookRecord, health: NotificationHealth) -> None:
        """Send notifications to one endpoint until none are due or a request fails."""
        try:
            async with self._semaphore:
                while not self._ending:
                    after = await self._push_batch(webhook, health)
                    if after is None:
                        return
                    health = after
        except DatabaseUnavailableError as error:
            log.warning("waiting for the database", extra={"facts": dict(error.facts)})

    async def _push_batch(
        self, webhook: WebhookRecord, health: NotificationHealth
    ) -> NotificationHealth | None:
        state = get_circuit_state(health, now=self._clock())
        if state is CircuitState.OPEN:
            return None
        limit = 1 if state is CircuitState.HALF_OPEN else self._settings.batch
        # 2. Claim. During the lease, no other webhook sender handles these deliveries.
        until = self._clock() + timedelta(seconds=self._settings.lease_s)
        claimed = await asyncio.to_thread(self._claim, webhook.system_id, until, limit)
        if not claimed:
            return None
        # 3. Send. After a crash here the endpoint is notified again; it recognises delivery ids.
        try:
            status = await self.push(webhook, claimed)
        except AxisError as error:
            await asyncio.to_thread(self._record_failed, webhook, claimed, health, error)
            return None
        # 4. Record.
        await asyncio.to_thread(self._record_accepted, webhook, claimed, until, health, status)
        return HEALTHY

    async def push(
        self, webhook: WebhookRecord, claimed: Sequence[ListedDelivery], *, test: bool = False
    ) -> int:
        """Send one webhook notification and return the 2xx status code of the response.

        Raises:
            AxisError: ``webhook.failed``: the endpoint did not accept it.
            AxisError: ``webhook.address``: the endpoint has an address that is not allowed.
        """
        now = self._clock()
        notice = WebhookNotification(
            notice_id=uuid4(),
            type="test" if test else "deliveries.waiting",
            system_id=webhook.system_id,
            sent_at=now,
            deliveries=[build_delivery_summary(waiting) for waiting in claimed],
        )
        return await self._client.push(sign_notification(notice, webhook.url, self._key, now=now))

    async def close(self) -> None:
        """Close the HTTP connections.

        This is only needed if :meth:`run` is not used.
        """
        await self._client.close()

    def _claim(self, system_id: str, until: datetime, limit: int) -> Sequence[ListedDelivery]:
        with transaction(self._engine) as connection:
            return claim_webhook_pushes(
                connection, system_id, now=self._clock(), until=until, limit=limit
            )

    def _record_accepted(
        self,
        webhook: WebhookRecord,
        claimed: Sequence[ListedDelivery],
        until: datetime,
        health: NotificationHealth,
        answer: int,
    ) -> None:
        increment_counter("axis_pushes", outcome="taken")
        if is_tracing():
            for waiting in claimed:
                delivery = waiting.delivery
                record_span(
                    "until pushed",
                    delivery.package_id,
                    began=delivery.routed_at,
                    ended=self._clock(),
                    delivery=str(delivery.id),
                    system=webhook.system_id,
                )
        with transaction(self._engine) as connection:
            mark_pushes_delivered(
                connection,
                _get_delivery_ids(claimed),
                until=until,
                at=self._clock(),
                answer=f"HTTP {answer}",
            )
            if health != HEALTHY:
                delete_webhook_health(connection, webhook.system_id)

    def _record_failed(
        self,
        webhook: WebhookRecord,
        claimed: Sequence[ListedDelivery],
        health: NotificationHealth,
        error: AxisError,
    ) -> None:
        now = self._clock()
        worse = register_failure(
            health, build_retry_policy(self._settings), now=now, chance=generate_jitter
        )
        reason = str(error.facts.get("reason") or error.code)
        increment_counter("axis_pushes", outcome="failed")
        with transaction(self._engine) as connection:
            due = worse.next_try_at or now
            mark_pushes_failed(connection, _get_delivery_ids(claimed), due=due, answer=reason)
            save_webhook_health(connection, webhook.system_id, worse, reason)
        log.warning(
            "a webhook endpoint is not accepting notifications",
            extra={"system": webhook.system_id, "code": error.code, "failures": worse.failures},
        )


async def send_test_notification(
    engine: sa.Engine, settings: Settings, webhook: WebhookRecord
) -> int:
    """Send a test notification to a webhook and return the 2xx response status.

    Raises:
        AxisError: see :meth:`WebhookSender.push`.
    """
    sender = WebhookSender(engine, settings, read_webhook_key(settings.path(settings.courier.key)))
    try:
        return await sender.push(webhook, [], test=True)
    finally:
        await sender.close()


def run_webhook_sender(settings: Settings) -> None:
    """Run the webhook sender in this process until SIGTERM or SIGINT.

    Raises:
        AxisError: ``ledger.key-unreadable``: there is no key; ``axis system webhook set`` creates
            one.
    """
    engine = open_watched_database(settings)
    key = read_webhook_key(settings.path(settings.courier.key))
    run_until_signal(WebhookSender(engine, settings, key).run)


def _get_delivery_ids(claimed: Sequence[ListedDelivery]) -> list[UUID]:
    return [waiting.delivery.id for waiting in claimed]
