"""Maintain the gateway's publishing and consuming connections to RabbitMQ.

Without a connection nothing is accepted: the APIs answer "retry later" before they read a body.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from aio_pika.abc import AbstractChannel, AbstractIncomingMessage

from axis.broker.connection import open_channel, open_connection
from axis.broker.errors import BusUnavailableError, NoticeUnreadableError, UnsafeQueueError
from axis.broker.notices import VerdictBatchNotice, VerdictNotice, parse_notice
from axis.broker.outage import add_jitter
from axis.broker.publisher import NoticePublisher
from axis.broker.topology import declare_topology
from axis.services.packages.backpressure import IntakeBackpressure
from axis.services.packages.errors import IntakeBusyError
from axis.services.packages.ledger_health import LedgerHealth
from axis.settings import Settings

log = logging.getLogger(__name__)

INITIAL_RECONNECT_DELAY_S: Final = 0.2
MAX_RECONNECT_DELAY_S: Final = 5.0
CHANNEL_CHECK_INTERVAL_S: Final = 0.5


class BrokerConnection:
    """The gateway's connection to RabbitMQ.

    It provides a publisher, a backpressure check and a queue on which verdicts arrive.
    """

    def __init__(
        self,
        settings: Settings,
        ledger: LedgerHealth,
        on_verdict: Callable[[VerdictNotice], None],
    ) -> None:
        """Initialize the object without connecting to RabbitMQ.

        Args:
            settings: the address of RabbitMQ, and the limits from which senders must retry later.
            ledger: can stop the intake while the ledger is not signed.
            on_verdict: called with each verdict that arrives.
        """
        self._settings = settings
        self._ledger = ledger
        self._on_verdict = on_verdict
        self._publisher: NoticePublisher | None = None
        self._backpressure: IntakeBackpressure | None = None
        self._reply_to: str | None = None
        self._ready = asyncio.Event()

    @property
    def publisher(self) -> NoticePublisher:
        """The message publisher for the current RabbitMQ connection.

        Raises:
            IntakeBusyError: RabbitMQ is unavailable; nothing was accepted.
        """
        if self._publisher is None:
            raise self._build_unavailable_error()
        return self._publisher

    @property
    def backpressure(self) -> IntakeBackpressure:
        """The backpressure check to call before a request body is read.

        Raises:
            IntakeBusyError: RabbitMQ is unavailable; nothing was accepted.
        """
        if self._backpressure is None:
            raise self._build_unavailable_error()
        return self._backpressure

    @property
    def reply_to(self) -> str | None:
        """The name of the queue on which verdicts arrive, or None while disconnected."""
        return self._reply_to

    async def wait_until_ready(self, *, timeout_s: float) -> bool:
        """Wait for the RabbitMQ connection to be established, or return False on timeout."""
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                await self._ready.wait()
        return self._ready.is_set()

    async def run(self) -> None:
        """Keep the connections open until cancelled."""
        pause_s = INITIAL_RECONNECT_DELAY_S
        while True:
            try:
                await self._run_connection()
                pause_s = INITIAL_RECONNECT_DELAY_S
            except BusUnavailableError as error:
                log.warning(
                    "RabbitMQ is unavailable", extra={"code": error.code, "facts": error.facts}
                )
            except UnsafeQueueError as error:
                log.error(
                    "a RabbitMQ queue or exchange has an unsafe configuration",
                    extra={"reason": str(error)},
                )
            finally:
                self._ready.clear()
                self._publisher = self._backpressure = self._reply_to = None
            await asyncio.sleep(add_jitter(pause_s))
            pause_s = min(pause_s * 2, MAX_RECONNECT_DELAY_S)

    async def _run_connection(self) -> None:
        amqp = self._settings.amqp
        async with (
            open_connection(amqp.url, name="axis gateway publisher") as publishing,
            open_connection(amqp.url, name="axis gateway listener") as listening,
        ):
            channel = await open_channel(publishing, confirms=True)
            await declare_topology(channel)
            queries = await open_channel(publishing, confirms=False)
            verdicts = await open_channel(listening, confirms=False)
            queue = await verdicts.declare_queue(exclusive=True, auto_delete=True)
            await queue.consume(self._on_message, no_ack=True)
            bodies = self._settings.path(self._settings.bodies.path)
            self._backpressure = IntakeBackpressure(
                queries, bodies, self._settings.intake, ledger=self._ledger
            )
            self._publisher = NoticePublisher(
                channel, window=amqp.publish_window, timeout_s=amqp.publish_timeout_s
            )
            self._reply_to = queue.name
            self._ready.set()
            await _wait_until_closed(channel, queries, verdicts)

    async def _on_message(self, message: AbstractIncomingMessage) -> None:
        with suppress(NoticeUnreadableError):
            notice = parse_notice(message.body, queue=self._reply_to or "")
            for each in notice.verdicts if isinstance(notice, VerdictBatchNotice) else [notice]:
                if isinstance(each, VerdictNotice):
                    self._on_verdict(each)

    def _build_unavailable_error(self) -> IntakeBusyError:
        return IntakeBusyError(
            reason="broker-away", retry_after_s=self._settings.intake.retry_after_s
        )


async def _wait_until_closed(*channels: AbstractChannel) -> None:
    while not any(channel.is_closed for channel in channels):  # noqa: ASYNC110  no event says so
        await asyncio.sleep(CHANNEL_CHECK_INTERVAL_S)
