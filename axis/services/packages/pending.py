"""Resubmit pending packages that were lost with a queue or set aside after a failure.

An API that responds "accepted for validation, the result follows" records the package first. Its
intake notice is published again until there is a verdict, even if RabbitMQ lost its data.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Callable, Collection, Sequence
from contextlib import asynccontextmanager
from dataclasses import dataclass
from datetime import datetime
from typing import Final

import sqlalchemy as sa
from aio_pika.abc import AbstractChannel, AbstractIncomingMessage

from axis.broker.compatibility import AnyChannel
from axis.broker.connection import open_channel, open_connection
from axis.broker.errors import BusUnavailableError, NoticeUnreadableError
from axis.broker.notices import DeliveryNotice, IntakeNotice, encode_notice, parse_notice
from axis.broker.publisher import NoticePublisher
from axis.broker.queues import read_queue_counts, take_message
from axis.broker.topology import INTAKE_QUEUE, PARKED_QUEUE, declare_topology
from axis.services.packages.dossier_calls import build_retry_notices
from axis.settings import AmqpSettings
from axis.store.engine import transaction
from axis.store.pending_packages import (
    PendingPackage,
    delete_validated_pending_rows,
    list_pending_packages,
    mark_notices_republished,
    mark_packages_set_aside,
)

log = logging.getLogger(__name__)

#: Cause recorded for packages that reached RabbitMQ's delivery limit because their workers died.
WORKER_ENDED_CAUSE: Final = "worker-ended"

#: How often a package that was set aside is retried automatically, each time after a restart.
MAX_AUTOMATIC_RETRIES: Final = 5

#: Number of rounds between checks of the parking queue when no package is due.
PARKED_CHECK_ROUNDS: Final = 12


@dataclass(slots=True, kw_only=True)
class PackageResubmitter:
    """A job that requeues packages that have no verdict yet."""

    engine: sa.Engine
    amqp: AmqpSettings
    clock: Callable[[], datetime]
    _has_started: bool = False
    _unreadable: int = 0  #: messages in the parking queue that are not notices

    async def run_round(self, *, checks_parked: bool = False) -> int:
        """Resubmit the pending packages that are due, and return how many were resubmitted.

        The first round also resubmits packages that were set aside, because the axis may have been
        fixed, and all packages if the intake queue is empty, because RabbitMQ may have lost data.
        With ``checks_parked``, it reads the parking queue even if no package is due.

        Raises:
            BusUnavailableError: RabbitMQ cannot be reached; the next round retries.
        """
        is_first, published = not self._has_started, 0
        now = self.clock()
        if is_first or checks_parked or await asyncio.to_thread(self._has_due_package, now):
            async with self._open_channel("axis clock: package resubmission") as channel:
                await self.record_parked(channel)
                waiting = (await read_queue_counts(channel, INTAKE_QUEUE)).messages
                packages = await asyncio.to_thread(self._load_pending)
                published = await self.publish(
                    channel,
                    [
                        package
                        for package in packages
                        if package.is_due(now) or (is_first and _is_due_at_start(package, waiting))
                    ],
                )
        self._has_started = True
        return published

    async def retry_refused_calls(self) -> None:
        """Have the refused Portal calls validated again, which their senders will not repeat.

        Raises:
            BusUnavailableError, DatabaseUnavailableError: the next run tries again.
        """
        if notices := await asyncio.to_thread(build_retry_notices, self.engine, self.clock()):
            async with self._open_channel("axis clock: Portal calls") as channel:
                window, timeout_s = self.amqp.publish_window, self.amqp.publish_timeout_s
                publisher = NoticePublisher(channel, window=window, timeout_s=timeout_s)
                await publisher.publish_all(("", INTAKE_QUEUE, encode_notice(n)) for n in notices)

    async def resubmit_all(self, systems: Collection[str] | None) -> int:
        """Resubmit all pending packages from the given systems, and return the count.

        If ``systems`` is None, the packages of all systems are resubmitted.

        Raises:
            BusUnavailableError: RabbitMQ cannot be reached.
            DatabaseUnavailableError: the database cannot be reached.
        """
        async with self._open_channel("axis requeue: package resubmission") as channel:
            await self.record_parked(channel)
            return await self.publish(channel, await asyncio.to_thread(self._load_pending, systems))

    @asynccontextmanager
    async def _open_channel(self, name: str) -> AsyncIterator[AbstractChannel]:
        async with open_connection(self.amqp.url, name=name) as connection:
            channel = await open_channel(connection, confirms=True)
            await declare_topology(channel)
            yield channel

    async def publish(self, channel: AnyChannel, packages: Sequence[PendingPackage]) -> int:
        """Republish packages to the intake queue and return how many RabbitMQ confirmed."""
        if not packages:
            return 0
        publisher = NoticePublisher(
            channel, window=self.amqp.publish_window, timeout_s=self.amqp.publish_timeout_s
        )
        results = await publisher.publish_all(
            ("", INTAKE_QUEUE, encode_notice(package.notice)) for package in packages
        )
        published = [
            package for package, error in zip(packages, results, strict=True) if error is None
        ]
        # A crash before this line causes the notices to be published again, which is harmless.
        await asyncio.to_thread(self._mark_published, published)
        return len(published)

    async def record_parked(self, channel: AnyChannel) -> None:
        """Move packages from the parking queue to the database so that operators can see them.

        Delivery notices are dropped, because their deliveries are in the database already. Messages
        that are not notices of the axis stay in the queue.
        """
        parked = (await read_queue_counts(channel, PARKED_QUEUE)).messages
        if parked <= self._unreadable:
            return
        last: AbstractIncomingMessage | None = None
        packages: list[IntakeNotice] = []
        unreadable: list[bytes] = []
        unrecorded: list[bytes] = []
        for _ in range(parked):
            if (message := await take_message(channel, PARKED_QUEUE)) is None:
                break
            last = message
            try:
                notice = parse_notice(message.body, queue=PARKED_QUEUE)
            except NoticeUnreadableError:
                unreadable.append(message.body)
                continue
            if isinstance(notice, IntakeNotice):
                packages.append(notice)
                unrecorded.append(message.body)
            elif isinstance(notice, DeliveryNotice):
                log.warning(
                    "a parked delivery notification will be republished later",
                    extra={"delivery": str(notice.delivery_id)},
                )
        try:
            await asyncio.to_thread(self._record_set_aside, packages)
            unrecorded.clear()
        finally:
            # Published again, not requeued: RabbitMQ 4 drops messages that return here too often.
            publisher = NoticePublisher(channel, window=self.amqp.publish_window, timeout_s=10)
            kept = (("", PARKED_QUEUE, body) for body in (*unrecorded, *unreadable))
            if any(await publisher.publish_all(kept)):
                raise BusUnavailableError(reason="the parking queue is not accepting messages")
            if last is not None:
                await last.ack(multiple=True)
        self._unreadable = len(unreadable)

    def _has_due_package(self, now: datetime) -> bool:
        return any(package.is_due(now) for package in self._load_pending())

    def _load_pending(self, systems: Collection[str] | None = None) -> list[PendingPackage]:
        with transaction(self.engine) as connection:
            delete_validated_pending_rows(connection)
            return list_pending_packages(connection, systems=systems)

    def _mark_published(self, packages: Sequence[PendingPackage]) -> None:
        with transaction(self.engine) as connection:
            mark_notices_republished(connection, packages, at=self.clock())

    def _record_set_aside(self, packages: Sequence[IntakeNotice]) -> None:
        with transaction(self.engine) as connection:
            mark_packages_set_aside(
                connection, [(notice, WORKER_ENDED_CAUSE) for notice in packages], at=self.clock()
            )


def _is_due_at_start(package: PendingPackage, waiting: int) -> bool:
    if package.cause is not None:
        return package.times_set_aside < MAX_AUTOMATIC_RETRIES
    return not waiting
