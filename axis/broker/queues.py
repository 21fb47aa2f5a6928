"""Count the messages of a queue, and subscribe to it."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any, NamedTuple
from uuid import uuid4

from aio_pika.abc import AbstractChannel, AbstractIncomingMessage

from axis.broker.compatibility import AnyChannel, adopt_channel
from axis.broker.errors import BusUnavailableError


class QueueCounts(NamedTuple):
    """The message and consumer counts of an existing queue."""

    messages: int
    consumers: int


async def read_queue_counts(channel: AnyChannel, queue: str) -> QueueCounts:
    """Return the numbers of waiting messages and of consumers in a queue.

    Raises:
        ChannelNotFoundEntity: the queue does not exist; RabbitMQ has then closed the channel.
    """
    declared = (await adopt_channel(channel).declare_queue(queue, passive=True)).declaration_result
    return QueueCounts(declared.message_count or 0, declared.consumer_count or 0)


async def take_message(channel: AnyChannel, queue: str) -> AbstractIncomingMessage | None:
    """Return the next message of a queue, unacknowledged, or None if the queue is empty."""
    source = await adopt_channel(channel).get_queue(queue, ensure=False)
    return await source.get(fail=False, timeout=None)  # a timeout would close the channel


class QueueSubscription:
    """A consumer that notices when RabbitMQ cancels it, for example with its queue."""

    def __init__(self, channel: AbstractChannel, queue: str) -> None:
        self._channel = channel
        self._queue = queue
        self._tag = uuid4().hex
        self._is_cancelled = False

    async def start(self, receive: Callable[[AbstractIncomingMessage], Awaitable[None]]) -> None:
        """Pass each message to ``receive``, which must acknowledge it in the end."""
        # aio-pika handles cancellations only on robust connections, so we register with aiormq.
        (await self._channel.get_underlay_channel()).on_consumer_cancel_callbacks.add(self._note)
        queue = await self._channel.get_queue(self._queue, ensure=False)
        await queue.consume(receive, consumer_tag=self._tag)

    async def cancel(self) -> None:
        """Stop consuming. Messages that have arrived stay unacknowledged."""
        self.check_alive()
        await (await self._channel.get_queue(self._queue, ensure=False)).cancel(self._tag)
        (await self._channel.get_underlay_channel()).on_consumer_cancel_callbacks.remove(self._note)

    def check_alive(self) -> None:
        """Raise ``BusUnavailableError`` if the channel is closed or the consumer was cancelled."""
        if self._channel.is_closed or self._is_cancelled:
            raise BusUnavailableError(
                reason=f"the consumer for queue {self._queue} is no longer active"
            )

    def _note(self, cancellation: Any) -> None:
        self._is_cancelled |= cancellation.consumer_tag == self._tag
