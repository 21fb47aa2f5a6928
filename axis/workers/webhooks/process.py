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

from axis.delivery.backoff import WELL, Circuit, Health, circuit, failed
from axis.delivery.values import ListedDelivery
from axis.errors import AxisError
from axis.metrics import count
from axis.services.deliveries.notification import chance, pace_of
from axis.services.systems.webhooks.keys import read_courier_key
from axis.services.systems.webhooks.notice import Notice, name_delivery, sign_notice
from axis.services.systems.webhooks.transport import Reach
from axis.settings import Settings
from axis.store.engine import open_engine, transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.webhooks import (
    Webhook,
    claim_pushes,
    due_systems,
    list_webhooks,
    mark_failed,
    mark_told,
    note_missed,
    recover_webhook,
    save_webhook_health,
    webhook_healths,
)
from axis.tracing import is_tracing, span
from axis.workers.process import run_until_signal
from axis.workers.webhooks.listen import Listener

log = logging.getLogger(__name__)

#: Maximum number of a system's deliveries missed by the queues that one transaction records.
MISSED: Final = 1000
#: Maximum number of endpoints that are notified concurrently.
AT_ONCE: Final = 64


class Courier:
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
        self._reach = Reach(
            allow=courier.allow,
            timeout_s=courier.timeout_s,
            ca=settings.path(courier.ca) if courier.ca else None,
        )
        self._listener = Listener(settings, engine, clock)
        self._pushing: dict[str, asyncio.Task[None]] = {}
        self._turns = asyncio.Semaphore(AT_ONCE)
        self._ending = False

    async def run(self, stop: asyncio.Event) -> None:
        """Send due webhook notifications until ``stop`` is set."""
        listening: asyncio.Task[None] = asyncio.create_task(self._listener.run(stop))
        try:
            while not stop.is_set():
                try:
                    await self.round()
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
            await self._reach.close()

    async def round(self, *, wait: bool = False) -> None:
        """Start sending the due notifications; with ``wait``, return once they have been sent.

        Raises:
            DatabaseUnavailableError: the next round does the rest.
        """
        webhooks, due, health = await asyncio.to_thread(self._look)
        self._listener.follow(webhooks)
        for system_id in due:
            task = self._pushing.get(system_id)
            if task is None or task.done():
                work = self._serve(webhooks[system_id], health.get(system_id, WELL))
                self._pushing[system_id] = asyncio.create_task(work)
        if wait:
            await asyncio.gather(*self._pushing.values())

    def _look(self) -> tuple[dict[str, Webhook], list[str], dict[str, Health]]:
        """Record deliveries that the queues missed; return webhooks, due systems and health."""
        now = self._clock()
        with transaction(self._engine) as connection:
            webhooks = {webhook.system_id: webhook for webhook in list_webhooks(connection)}
            for system_id in webhooks:
                note_missed(connection, system_id, at=now, limit=MISSED)
            due = [
                system_id for system_id in due_systems(connection, now=now) if system_id in webhooks
            ]
            return webhooks, due, dict(webhook_healths(connection))

    async def _serve(self, webhook: Webhook, health: Health) -> None:
        """Send notifications to one endpoint until none are due or a request fails."""
        try:
            async with self._turns:
                while not self._ending:
                    after = await self._push_some(webhook, health)
                    if after is None:
                        return
                    health = after
        except DatabaseUnavailableError as error:
            log.warning("waiting for the database", extra={"facts": dict(error.facts)})

    async def _push_some(self, webhook: Webhook, health: Health) -> Health | None:
        state = circuit(health, now=self._clock())
        if state is Circuit.OPEN:
            return None
        limit = 1 if state is Circuit.HALF_OPEN else self._settings.batch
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
        return WELL

    async def push(
        self, webhook: Webhook, claimed: Sequence[ListedDelivery], *, test: bool = False
    ) -> int:
        """Send one webhook notification and return the HTTP status, which is always 2xx.

        Raises:
            AxisError: ``webhook.failed``: the endpoint did not accept it.
            AxisError: ``webhook.address``: the endpoint has an address that is not allowed.
        """
        now = self._clock()
        notice = Notice(
            notice_id=uuid4(),
            type="test" if test else "deliveries.waiting",
            system_id=webhook.system_id,
            sent_at=now,
            deliveries=[name_delivery(waiting) for waiting in claimed],
        )
        return await self._reach.push(sign_notice(notice, webhook.url, self._key, now=now))

    async def close(self) -> None:
        """Close the HTTP connections; needed only if :meth:`run` is not used."""
        await self._reach.close()

    def _claim(self, system_id: str, until: datetime, limit: int) -> Sequence[ListedDelivery]:
        with transaction(self._engine) as connection:
            return claim_pushes(connection, system_id, now=self._clock(), until=until, limit=limit)

    def _record_accepted(
        self,
        webhook: Webhook,
        claimed: Sequence[ListedDelivery],
        until: datetime,
        health: Health,
        answer: int,
    ) -> None:
        count("axis_pushes", outcome="taken")
        if is_tracing():
            for waiting in claimed:
                delivery = waiting.delivery
                span(
                    "until pushed",
                    delivery.package_id,
                    began=delivery.routed_at,
                    ended=self._clock(),
                    delivery=str(delivery.id),
                    system=webhook.system_id,
                )
        with transaction(self._engine) as connection:
            mark_told(
                connection, _ids(claimed), until=until, at=self._clock(), answer=f"HTTP {answer}"
            )
            if health != WELL:
                recover_webhook(connection, webhook.system_id)

    def _record_failed(
        self, webhook: Webhook, claimed: Sequence[ListedDelivery], health: Health, error: AxisError
    ) -> None:
        now = self._clock()
        worse = failed(health, pace_of(self._settings), now=now, chance=chance)
        reason = str(error.facts.get("reason") or error.code)
        count("axis_pushes", outcome="failed")
        with transaction(self._engine) as connection:
            due = worse.next_try_at or now
            mark_failed(connection, _ids(claimed), due=due, answer=reason)
            save_webhook_health(connection, webhook.system_id, worse, reason)
        log.warning(
            "an endpoint takes nothing",
            extra={"system": webhook.system_id, "code": error.code, "failures": worse.failures},
        )


async def push_test(engine: sa.Engine, settings: Settings, webhook: Webhook) -> int:
    """Send a test notification to a webhook and return the HTTP status, which is always 2xx.

    Raises:
        AxisError: see :meth:`Courier.push`.
    """
    sender = Courier(engine, settings, read_courier_key(settings.path(settings.courier.key)))
    try:
        return await sender.push(webhook, [], test=True)
    finally:
        await sender.close()


def work(settings: Settings) -> None:
    """Run the webhook sender in this process until SIGTERM or SIGINT.

    Raises:
        AxisError: ``ledger.key-unreadable``: there is no key; ``axis system webhook set`` creates
            one.
    """
    engine = open_engine(settings.database_url)
    key = read_courier_key(settings.path(settings.courier.key))
    run_until_signal(Courier(engine, settings, key).run)


def _ids(claimed: Sequence[ListedDelivery]) -> list[UUID]:
    return [waiting.delivery.id for waiting in claimed]
