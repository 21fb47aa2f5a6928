"""Consume RabbitMQ messages in batches, which callers acknowledge after processing."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from weakref import WeakKeyDictionary

import aiormq
from aiormq.abc import DeliveredMessage
from aiormq.channel import Channel

from axis.broker.errors import BusUnavailableError

#: How often an idle consumer checks that it is still registered with RabbitMQ.
WATCH_INTERVAL_S = 5.0

#: How often a message may be redelivered before it is processed alone.
TRIES_IN_COMPANY = 2


_turns: WeakKeyDictionary[Channel, asyncio.Lock] = WeakKeyDictionary()


def _turn(channel: Channel) -> asyncio.Lock:
    """Return the lock that serialises changes to a channel's prefetch count."""
    return _turns.setdefault(channel, asyncio.Lock())


@dataclass(frozen=True, slots=True, kw_only=True)
class Taken:
    """A message that was delivered to this consumer and is not acknowledged yet."""

    body: bytes
    delivery_tag: int
    redelivered: bool  #: it was delivered before and not acknowledged
    tries: int  #: failed deliveries so far, lost connections included (``x-delivery-count``)


class BatchConsumer:
    """A consumer that reads one RabbitMQ queue in batches on one channel.

    RabbitMQ counts a lost connection as a failure of every unacknowledged message. One message that
    crashes its worker could therefore push others over the delivery limit. To prevent that, the
    consumer starts with a prefetch of one, raises it after a message that was not redelivered
    often, and processes suspects alone.
    """

    def __init__(self, channel: Channel, queue: str, *, prefetch: int) -> None:
        self._channel = channel
        self._queue = queue
        self._prefetch = prefetch
        self._inbox: deque[Taken] = deque()
        self._news = asyncio.Event()  #: set when a message arrives or the caller stops
        self._tag: str | None = None
        self._holds = 0  #: current prefetch
        #: possible poison messages, processed alone after all others
        self._suspects: deque[Taken] = deque()
        self._passed_over: set[int] = set()  #: delivery tags of suspects not acknowledged yet

    async def start(self) -> None:
        """Start consuming the queue."""
        await self._consume(1)

    async def _consume(self, prefetch: int) -> None:
        """Restart the consumer with a new prefetch count, keeping unacknowledged messages."""
        await self._cancel()
        # RabbitMQ applies the channel's latest basic.qos to each new consumer.
        async with _turn(self._channel):
            await self._channel.basic_qos(prefetch_count=prefetch)
            response = await self._channel.basic_consume(self._queue, self._receive)
        self._tag, self._holds = response.consumer_tag, prefetch

    async def _cancel(self) -> None:
        if self._tag is not None:
            self._check_alive()
            tag, self._tag = self._tag, None
            await self._channel.basic_cancel(tag)

    async def batches(
        self, *, size: int, gather_s: float, stop: asyncio.Event
    ) -> AsyncIterator[Sequence[Taken]]:
        """Yield batches of at most ``size`` messages; wait ``gather_s`` for a batch to fill.

        A message that arrives after an idle time longer than ``gather_s`` is yielded at once. So is
        a single message that follows another single message, because its sender is waiting for it.
        A message that was redelivered more than ``TRIES_IN_COMPANY`` times is yielded alone, once
        no other message is unacknowledged. Finish it before requesting the next batch.

        Raises:
            BusUnavailableError: the channel is closed, or the broker has dropped the consumer.
        """
        waking = asyncio.create_task(self._wake(stop))
        try:
            async for batch in self._batches(size, gather_s, stop):
                yield batch
        finally:
            waking.cancel()

    async def _wake(self, stop: asyncio.Event) -> None:
        """Wake the waiting consumer at regular intervals, and when the caller stops.

        One shared timer costs less than a timer per message.
        """
        while not stop.is_set():
            with suppress(TimeoutError):
                async with asyncio.timeout(WATCH_INTERVAL_S):
                    await stop.wait()
            self._news.set()

    async def _batches(
        self, size: int, gather_s: float, stop: asyncio.Event
    ) -> AsyncIterator[Sequence[Taken]]:
        clock = asyncio.get_running_loop().time
        requested_at, was_lone = clock(), True
        while not stop.is_set():
            if self._tag is None and not self._inbox:
                while self._suspects and not stop.is_set():
                    yield [self._suspects.popleft()]
                await self._consume(1)
            first = await self._next(None, stop)
            if first is None:
                continue
            is_lone = clock() - requested_at > gather_s or (was_lone and not self._inbox)
            if first.tries > TRIES_IN_COMPANY:
                if self._holds == 1:
                    yield [first]
                else:
                    await self._pass_over(first)
                continue
            if self._holds < self._prefetch and self._tag is not None:
                await self._consume(self._prefetch)
            batch = [first]
            until = clock() + (0.0 if is_lone else gather_s)
            while len(batch) < size:
                left = until - clock()
                if not self._inbox and (left <= 0 or self._tag is None):
                    break
                more = await self._next(max(left, 0), stop)
                if more is None:
                    break
                if more.tries > TRIES_IN_COMPANY:
                    await self._pass_over(more)
                else:
                    batch.append(more)
            was_lone = len(batch) == 1
            yield batch
            requested_at = clock()

    async def _pass_over(self, suspect: Taken) -> None:
        """Postpone a possible poison message until all other messages are processed.

        No further messages are consumed until then.
        """
        self._passed_over.add(suspect.delivery_tag)
        self._suspects.append(suspect)
        await self._cancel()

    async def take(self, *, timeout_s: float) -> Taken | None:
        """Return one message, or None if none arrives within ``timeout_s``.

        Raises:
            BusUnavailableError: the channel is closed, or the broker has dropped the consumer.
        """
        message = await self._next(timeout_s, asyncio.Event())
        if message is not None and self._holds < self._prefetch:
            await self._consume(self._prefetch)
        return message

    async def acknowledge_one(self, taken: Taken) -> None:
        """Acknowledge a single message, in any order."""
        await self._channel.basic_ack(taken.delivery_tag)

    async def acknowledge(self, batch: Sequence[Taken], *, failed: Iterable[Taken] = ()) -> None:
        """Acknowledge a batch and requeue its ``failed`` messages.

        RabbitMQ counts each requeue as a failed delivery. Batches must be acknowledged in the order
        in which they were yielded.
        """
        requeued = {message.delivery_tag for message in failed}
        for tag in sorted(requeued):
            await self._channel.basic_reject(tag, requeue=True)
        done = [message.delivery_tag for message in batch if message.delivery_tag not in requeued]
        self._passed_over.difference_update(requeued, done)
        if done and self._passed_over and min(self._passed_over) < done[-1]:
            for tag in done:  # multiple=True would acknowledge the postponed suspects too
                await self._channel.basic_ack(tag)
        elif done:
            await self._channel.basic_ack(done[-1], multiple=True)

    async def park(self, taken: Taken) -> None:
        """Reject a message into the parking queue; it is not retried automatically."""
        self._passed_over.discard(taken.delivery_tag)
        await self._channel.basic_reject(taken.delivery_tag, requeue=False)

    async def _next(self, timeout_s: float | None, stop: asyncio.Event) -> Taken | None:
        """Return the next message, or None after the timeout or a periodic wake-up."""
        if not self._inbox and not stop.is_set():
            self._news.clear()
            if timeout_s is None:
                await self._news.wait()
            else:
                with suppress(TimeoutError):
                    async with asyncio.timeout(timeout_s):
                        await self._news.wait()
        if self._inbox:
            return self._inbox.popleft()
        self._check_alive()
        return None

    def _check_alive(self) -> None:
        if self._channel.is_closed or self._tag not in self._channel.consumers:
            raise BusUnavailableError(reason=f"the consumer of {self._queue} is gone")

    async def _receive(self, message: DeliveredMessage) -> None:
        deliver = message.delivery
        if not isinstance(deliver, aiormq.spec.Basic.Deliver):
            return
        self._inbox.append(
            Taken(
                body=message.body,
                delivery_tag=deliver.delivery_tag or 0,
                redelivered=bool(deliver.redelivered),
                tries=_tries(message),
            )
        )
        self._news.set()


def _tries(message: DeliveredMessage) -> int:
    headers = message.header.properties.headers or {}
    count = headers.get("x-delivery-count", 0)
    return count if isinstance(count, int) else 0
