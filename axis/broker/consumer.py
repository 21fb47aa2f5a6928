"""Consume RabbitMQ messages in batches, which callers acknowledge after processing."""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from weakref import WeakKeyDictionary

from aio_pika.abc import AbstractIncomingMessage

from axis.broker.compatibility import AnyChannel, adopt_channel
from axis.broker.queues import QueueSubscription, read_queue_counts

#: How often an idle consumer checks that it is still registered with RabbitMQ.
WATCH_INTERVAL_S = 5.0

#: How often a message may be redelivered before it is processed alone.
MAX_BATCHED_REDELIVERIES = 2

#: The locks that serialise changes to each channel's prefetch count.
_prefetch_locks: WeakKeyDictionary[object, asyncio.Lock] = WeakKeyDictionary()


@dataclass(frozen=True, slots=True, kw_only=True)
class ConsumedMessage:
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

    def __init__(self, channel: AnyChannel, queue: str, *, prefetch: int) -> None:
        self._channel = adopt_channel(channel)
        self._prefetch_lock = _prefetch_locks.setdefault(channel, asyncio.Lock())
        self._queue = queue
        self._prefetch = prefetch
        self._inbox: deque[ConsumedMessage] = deque()
        self._wakeup = asyncio.Event()  #: set when a message arrives or the caller stops
        self._subscription: QueueSubscription | None = None
        self._unacknowledged: dict[int, AbstractIncomingMessage] = {}  #: by delivery tag
        self._current_prefetch = 0  #: current prefetch
        #: possible poison messages, processed alone after all others
        self._suspects: deque[ConsumedMessage] = deque()
        self._postponed_tags: set[int] = set()  #: delivery tags of suspects not acknowledged yet

    async def start(self) -> None:
        """Start consuming the queue."""
        await self._consume(1)

    async def _consume(self, prefetch: int) -> None:
        """Restart the consumer with a new prefetch count, keeping unacknowledged messages."""
        await self._cancel()
        # RabbitMQ applies the channel's latest basic.qos to each new consumer.
        subscription = QueueSubscription(self._channel, self._queue)
        async with self._prefetch_lock:
            await self._channel.set_qos(prefetch_count=prefetch)
            await subscription.start(self._receive)
        self._subscription, self._current_prefetch = subscription, prefetch
        if prefetch > 1:
            await self._await_sent_messages()

    async def _await_sent_messages(self) -> None:
        """Let the messages that RabbitMQ has sent reach the inbox, by making one more request.

        aio-pika passes each message through a task, so a response can overtake earlier messages.
        """
        await read_queue_counts(self._channel, self._queue)

    async def _cancel(self) -> None:
        subscription, self._subscription = self._subscription, None
        if subscription is not None:
            await subscription.cancel()
            await self._await_sent_messages()

    async def iter_batches(
        self, *, size: int, gather_s: float, stop: asyncio.Event
    ) -> AsyncIterator[Sequence[ConsumedMessage]]:
        """Yield the queue's messages in batches.

        A batch holds at most ``size`` messages. The consumer waits up to ``gather_s`` for it to
        fill.

        A message that arrives after an idle time longer than ``gather_s`` is yielded at once. So is
        a single message that follows another single message, because its sender is waiting for it.
        A message that was redelivered more than ``MAX_BATCHED_REDELIVERIES`` times is yielded
        alone, once no other message is unacknowledged. Finish it before requesting the next batch.

        Raises:
            BusUnavailableError: the channel is closed, or the broker has dropped the consumer.
        """
        waking = asyncio.create_task(self._wake(stop))
        try:
            async for batch in self._iter_batches(size, gather_s, stop):
                yield batch
        finally:
            waking.cancel()

    async def _wake(self, stop: asyncio.Event) -> None:
        """Wake the waiting consumer at regular intervals and on shutdown.

        One shared timer costs less than a timer per message.
        """
        while not stop.is_set():
            with suppress(TimeoutError):
                async with asyncio.timeout(WATCH_INTERVAL_S):
                    await stop.wait()
            self._wakeup.set()
        self._wakeup.set()  # the stop may have come before this task's first step

    async def _iter_batches(
        self, size: int, gather_s: float, stop: asyncio.Event
    ) -> AsyncIterator[Sequence[ConsumedMessage]]:
        clock = asyncio.get_running_loop().time
        requested_at, was_lone = clock(), True
        while not stop.is_set():
            if self._subscription is None and not self._inbox:
                while self._suspects and not stop.is_set():
                    yield [self._suspects.popleft()]
                await self._consume(1)
            first = await self._get_next_message(None, stop)
            if first is None:
                continue
            is_lone = clock() - requested_at > gather_s or (was_lone and not self._inbox)
            if first.tries > MAX_BATCHED_REDELIVERIES:
                if self._current_prefetch == 1:
                    yield [first]
                else:
                    await self._hold_back(first)
                continue
            if self._current_prefetch < self._prefetch and self._subscription is not None:
                await self._consume(self._prefetch)
            batch = [first]
            until = clock() + (0.0 if is_lone else gather_s)
            while len(batch) < size:
                left = until - clock()
                if not self._inbox and (left <= 0 or self._subscription is None):
                    break
                more = await self._get_next_message(max(left, 0), stop)
                if more is None:
                    break
                if more.tries > MAX_BATCHED_REDELIVERIES:
                    await self._hold_back(more)
                else:
                    batch.append(more)
            was_lone = len(batch) == 1
            yield batch
            requested_at = clock()

    async def _hold_back(self, suspect: ConsumedMessage) -> None:
        """Hold a possible poison message in memory until all other messages are processed.

        No further messages are consumed until then.
        """
        self._postponed_tags.add(suspect.delivery_tag)
        self._suspects.append(suspect)
        await self._cancel()

    async def get_message(self, *, timeout_s: float) -> ConsumedMessage | None:
        """Return one message, or None if none arrives within ``timeout_s``.

        Raises:
            BusUnavailableError: the channel is closed, or the broker has dropped the consumer.
        """
        message = await self._get_next_message(timeout_s, asyncio.Event())
        if message is not None and self._current_prefetch < self._prefetch:
            await self._consume(self._prefetch)
        return message

    async def acknowledge_one(self, message: ConsumedMessage) -> None:
        """Acknowledge a single message.

        Messages may be acknowledged in any order.
        """
        await self._unacknowledged.pop(message.delivery_tag).ack()

    async def acknowledge(
        self,
        batch: Sequence[ConsumedMessage],
        *,
        failed: Iterable[ConsumedMessage] = (),
    ) -> None:
        """Acknowledge a batch and requeue its ``failed`` messages.

        RabbitMQ counts each requeue as a failed delivery. Batches must be acknowledged in the order
        in which they were yielded.
        """
        requeued = {message.delivery_tag for message in failed}
        for tag in sorted(requeued):
            await self._unacknowledged.pop(tag).reject(requeue=True)
        done = [message.delivery_tag for message in batch if message.delivery_tag not in requeued]
        self._postponed_tags.difference_update(requeued, done)
        if done and self._postponed_tags and min(self._postponed_tags) < done[-1]:
            for tag in done:  # multiple=True would acknowledge the postponed suspects too
                await self._unacknowledged.pop(tag).ack()
        elif done:
            messages = [self._unacknowledged.pop(tag) for tag in done]
            await messages[-1].ack(multiple=True)

    async def park(self, message: ConsumedMessage) -> None:
        """Move a message to the parking (dead-letter) queue.

        The message is not retried automatically.
        """
        self._postponed_tags.discard(message.delivery_tag)
        await self._unacknowledged.pop(message.delivery_tag).reject(requeue=False)

    async def _get_next_message(
        self, timeout_s: float | None, stop: asyncio.Event
    ) -> ConsumedMessage | None:
        """Return the next message, or None after the timeout or a periodic wake-up."""
        if not self._inbox and not stop.is_set():
            self._wakeup.clear()
            if timeout_s is None:
                await self._wakeup.wait()
            else:
                with suppress(TimeoutError):
                    async with asyncio.timeout(timeout_s):
                        await self._wakeup.wait()
        if self._inbox:
            return self._inbox.popleft()
        if self._subscription is not None:
            self._subscription.check_alive()
        return None

    async def _receive(self, message: AbstractIncomingMessage) -> None:
        tag, tries = message.delivery_tag or 0, message.headers.get("x-delivery-count")
        self._unacknowledged[tag] = message
        self._inbox.append(
            ConsumedMessage(
                body=message.body,
                delivery_tag=tag,
                redelivered=bool(message.redelivered),
                tries=tries if isinstance(tries, int) else 0,
            )
        )
        self._wakeup.set()
