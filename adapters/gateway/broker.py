"""Maintain the gateway's publishing and consuming connections to RabbitMQ.

Without a connection nothing is accepted: the APIs answer "retry later" before they read a body.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from typing import Final

import aiormq
from aiormq.abc import DeliveredMessage
from aiormq.channel import Channel

from axis.broker.connection import GONE, connected, open_channel
from axis.broker.errors import BusUnavailableError, NoticeUnreadableError, UnsafeQueueError
from axis.broker.notices import VerdictNotice, parse_notice
from axis.broker.outage import jittered
from axis.broker.publisher import Publisher
from axis.broker.topology import declare_topology
from axis.services.packages.backpressure import Backpressure
from axis.services.packages.errors import IntakeBusyError
from axis.services.packages.ledger_health import LedgerHealth
from axis.settings import Settings

log = logging.getLogger(__name__)

RECONNECT_FIRST_S: Final = 0.2
RECONNECT_MOST_S: Final = 5.0
WATCH_S: Final = 0.5


class BrokerConnection:
    """The gateway's link to RabbitMQ, with a publisher, backpressure and a verdict queue."""

    def __init__(
        self,
        settings: Settings,
        ledger: LedgerHealth,
        on_verdict: Callable[[VerdictNotice], None],
    ) -> None:
        """Initialize the object without connecting, which :meth:`run` does later.

        Args:
            settings: the address of RabbitMQ, and the limits from which senders must retry later.
            ledger: can stop the intake while the ledger is not signed.
            on_verdict: called with each verdict that arrives.
        """
        self._settings = settings
        self._ledger = ledger
        self._on_verdict = on_verdict
        self._publisher: Publisher | None = None
        self._backpressure: Backpressure | None = None
        self._reply_to: str | None = None
        self._ready = asyncio.Event()

    @property
    def publisher(self) -> Publisher:
        """The current publisher.

        Raises:
            IntakeBusyError: RabbitMQ is unavailable; nothing was accepted.
        """
        if self._publisher is None:
            raise self._unavailable()
        return self._publisher

    @property
    def backpressure(self) -> Backpressure:
        """The backpressure check to call before a request body is read.

        Raises:
            IntakeBusyError: RabbitMQ is unavailable; nothing was accepted.
        """
        if self._backpressure is None:
            raise self._unavailable()
        return self._backpressure

    @property
    def reply_to(self) -> str | None:
        """The name of the queue on which verdicts arrive, or None while disconnected."""
        return self._reply_to

    async def ready(self, *, timeout_s: float) -> bool:
        """Wait until RabbitMQ is connected, and return False on timeout."""
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                await self._ready.wait()
        return self._ready.is_set()

    async def run(self) -> None:
        """Keep the connections open until cancelled."""
        pause_s = RECONNECT_FIRST_S
        while True:
            try:
                await self._session()
                pause_s = RECONNECT_FIRST_S
            except (BusUnavailableError, *GONE) as error:
                log.warning("RabbitMQ is away", extra={"reason": str(error)})
            except UnsafeQueueError as error:
                log.error("RabbitMQ is unsafe", extra={"reason": str(error)})
            finally:
                self._ready.clear()
                self._publisher = self._backpressure = self._reply_to = None
            await asyncio.sleep(jittered(pause_s))
            pause_s = min(pause_s * 2, RECONNECT_MOST_S)

    async def _session(self) -> None:
        amqp = self._settings.amqp
        async with (
            connected(amqp.url, name="axis gateway, publishes") as publishing,
            connected(amqp.url, name="axis gateway, listens") as listening,
        ):
            channel = await open_channel(publishing, confirms=True)
            await declare_topology(channel)
            queries = await open_channel(publishing, confirms=False)
            verdicts = await open_channel(listening, confirms=False)
            queue = await verdicts.queue_declare(exclusive=True, auto_delete=True)
            await verdicts.basic_consume(queue.queue or "", self._on_message, no_ack=True)
            bodies = self._settings.path(self._settings.bodies.path)
            self._backpressure = Backpressure(
                queries, bodies, self._settings.intake, ledger=self._ledger
            )
            self._publisher = Publisher(
                channel, window=amqp.publish_window, timeout_s=amqp.publish_timeout_s
            )
            self._reply_to = queue.queue
            self._ready.set()
            await _until_closed(channel, queries, verdicts)

    async def _on_message(self, message: DeliveredMessage) -> None:
        if not isinstance(message.delivery, aiormq.spec.Basic.Deliver):
            return
        with suppress(NoticeUnreadableError):
            notice = parse_notice(message.body, queue=self._reply_to or "")
            if isinstance(notice, VerdictNotice):
                self._on_verdict(notice)

    def _unavailable(self) -> IntakeBusyError:
        return IntakeBusyError(
            reason="broker-away", retry_after_s=self._settings.intake.retry_after_s
        )


async def _until_closed(*channels: Channel) -> None:
    while not any(channel.is_closed for channel in channels):  # noqa: ASYNC110  no event says so
        await asyncio.sleep(WATCH_S)
