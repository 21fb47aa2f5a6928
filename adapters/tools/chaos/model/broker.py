"""An in-memory RabbitMQ with the interfaces of the product's publisher and consumer."""

from __future__ import annotations

from collections import defaultdict, deque
from collections.abc import AsyncIterator, Iterable, Sequence
from dataclasses import replace
from types import SimpleNamespace

from aio_pika.exceptions import DeliveryError

from adapters.tools.chaos.model.fault_injection import FaultInjector, InjectionPoint, ModelFaultKind
from axis.broker.consumer import ConsumedMessage
from axis.broker.errors import PublishUnconfirmedError
from axis.broker.publisher import OutgoingMessage


class InMemoryBroker:
    """An in-memory message broker that keeps each message until it is acknowledged."""

    def __init__(self, injector: FaultInjector) -> None:
        """Start with empty queues."""
        self._injector = injector
        self._queues: defaultdict[str, deque[ConsumedMessage]] = defaultdict(deque)
        self._taken: dict[int, tuple[str, ConsumedMessage]] = {}
        self._tags = 0
        self.parked: list[ConsumedMessage] = []
        self.consumed_queue = ""  #: the queue from which the relay consumes

    # --- interface of the publisher ---

    is_closed = False

    async def publish(self, body: bytes, *, routing_key: str, exchange: str = "") -> None:
        """Publish one notice.

        Raises:
            PublishUnconfirmedError: it was refused, or its confirm was lost.
        """
        (error,) = await self.publish_all([(exchange, routing_key, body)])
        if error is not None:
            raise error

    async def publish_all(
        self, notices: Iterable[OutgoingMessage]
    ) -> Sequence[PublishUnconfirmedError | None]:
        """Publish notices and return an error, or None on success, for each one."""
        outgoing = list(notices)
        if not outgoing:
            return []
        if self._injector.count_step(InjectionPoint.PUBLISH):
            return [_build_unconfirmed_error(key, ModelFaultKind.REFUSES) for _, key, _ in outgoing]
        for _, key, body in outgoing:
            self._tags += 1
            message = ConsumedMessage(
                body=body, delivery_tag=self._tags, redelivered=False, tries=0
            )
            self._queues[key].append(message)
        if self._injector.count_step(InjectionPoint.PUBLISHED):
            return [
                _build_unconfirmed_error(key, ModelFaultKind.UNCONFIRMED) for _, key, _ in outgoing
            ]
        return [None for _ in outgoing]

    def publish_unconfirmed(self, notices: Iterable[OutgoingMessage]) -> None:
        """Discard best-effort notices instead of publishing them.

        Their receivers also poll the database.
        """

    async def declare_queue(self, queue: str, *, passive: bool) -> SimpleNamespace:
        """Return a queue with its numbers of messages and consumers."""
        assert passive  # noqa: S101
        counts = SimpleNamespace(message_count=len(self._queues[queue]), consumer_count=0)
        return SimpleNamespace(declaration_result=counts)

    def count_messages(self, queue: str) -> int:
        """Return the number of messages that wait in a queue."""
        return len(self._queues[queue])

    # --- interface of the consumer ---

    def consume_batch(self, queue: str, *, most: int = 50) -> list[ConsumedMessage]:
        """Return a batch of messages from a queue.

        The broker keeps the messages until they are acknowledged.
        """
        waiting = self._queues[queue]
        messages = [waiting.popleft() for _ in range(min(most, len(waiting)))]
        self._taken |= {message.delivery_tag: (queue, message) for message in messages}
        return messages

    async def iter_batches(self, **_options: object) -> AsyncIterator[list[ConsumedMessage]]:
        """Yield one batch from ``consumed_queue``."""
        yield self.consume_batch(self.consumed_queue)

    async def acknowledge(
        self,
        batch: Sequence[ConsumedMessage],
        *,
        failed: Iterable[ConsumedMessage] = (),
    ) -> None:
        """Acknowledge a batch of messages.

        The messages in ``failed`` are redelivered instead.
        """
        self._injector.count_step(InjectionPoint.ACKNOWLEDGE)
        again = {message.delivery_tag for message in failed}
        for message in batch:
            if message.delivery_tag not in again:
                self._taken.pop(message.delivery_tag, None)
        self.requeue_unacknowledged()

    async def acknowledge_one(self, taken: ConsumedMessage) -> None:
        """Acknowledge one message."""
        self._injector.count_step(InjectionPoint.ACKNOWLEDGE)
        self._taken.pop(taken.delivery_tag, None)

    async def park(self, taken: ConsumedMessage) -> None:
        """Move a message to the parking queue."""
        self._taken.pop(taken.delivery_tag, None)
        self.parked.append(taken)

    def requeue_unacknowledged(self) -> None:
        """Requeue all unacknowledged messages, as if their consumer had disconnected."""
        for tag in sorted(self._taken, reverse=True):
            queue, message = self._taken.pop(tag)
            self._queues[queue].appendleft(
                replace(message, redelivered=True, tries=message.tries + 1)
            )

    def drop_all_messages(self) -> None:
        """Drop all messages, as if RabbitMQ had restarted with an empty disk."""
        self._queues.clear()
        self._taken.clear()


def _build_unconfirmed_error(key: str, fault: ModelFaultKind) -> PublishUnconfirmedError:
    error = PublishUnconfirmedError(routing_key=key, reason=fault.value)
    if fault is ModelFaultKind.REFUSES:
        error.__cause__ = DeliveryError(None, None)  # type: ignore[arg-type]
    return error
