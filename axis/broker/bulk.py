"""Publish a large window of notices with one write, and await their confirms together.

aio-pika builds each frame field by field and writes each message on its own, which makes a circular
to all communes markedly slower. This is the only module that uses the internals of aiormq, the
library below aio-pika: its write queue, delivery tags and table of confirms. ``setup.cfg`` bounds
the version of aiormq for that reason.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from random import getrandbits
from typing import Any, Final, cast

from aio_pika.abc import AbstractChannel
from aiormq.abc import ChannelFrame, DeliveredMessage
from aiormq.channel import Channel
from aiormq.exceptions import PublishError

from axis.broker.connection import is_connection_error
from axis.broker.frames import ID_DIGITS, iter_notice_frames


async def publish_in_bulk(
    channel: AbstractChannel, messages: Sequence[tuple[str, str, bytes]], *, timeout_s: float
) -> list[BaseException | None]:
    """Publish mandatory notices, and return the error of each, or None if it was confirmed.

    Each message is an exchange, a routing key and a body.
    """
    underlay = cast("Channel", await channel.get_underlay_channel())
    window = ConfirmWindow(len(messages))
    ids = [f"{getrandbits(128):0{ID_DIGITS}x}" for _ in messages]
    try:
        async with asyncio.timeout(timeout_s):
            # The lock keeps delivery tags and writes in the same order, including aio-pika's.
            async with underlay.lock:
                window.ends = underlay.create_future()
                await _write(underlay, messages, ids, window)
            await window.ends
    except Exception as error:
        if not (is_connection_error(error) or isinstance(error, TimeoutError)):
            raise
        window.fail_pending(error)
    finally:
        window.fail_pending(asyncio.CancelledError())
        for message_id in ids:
            underlay.message_id_delivery_tag.pop(message_id, None)
    return window.failures


async def _write(
    channel: Channel,
    messages: Sequence[tuple[str, str, bytes]],
    ids: Sequence[str],
    window: ConfirmWindow,
) -> None:
    payload = b"".join(
        frame
        for (exchange, key, body), message_id in zip(messages, ids, strict=True)
        for frame in iter_notice_frames(
            channel.number, exchange, key, message_id, body, largest=channel.max_content_size
        )
    )
    confirms = cast("dict[int, Any]", channel.confirmations)
    first = channel.delivery_tag + 1
    tags = range(first, first + len(ids))
    confirms.update(zip(tags, window.slots, strict=True))
    channel.message_id_delivery_tag.update(zip(ids, tags, strict=True))
    channel.delivery_tag += len(ids)
    try:
        # If RabbitMQ closes the channel meanwhile, aiormq replies only after this write.
        await channel._write(ChannelFrame(payload, should_close=False))  # noqa: SLF001
    except BaseException:
        # Nothing was written, so RabbitMQ's delivery tag did not advance. Roll ours back.
        channel.delivery_tag -= len(ids)
        for tag in tags:
            confirms.pop(tag, None)
        raise


def find_publish_failure(result: object) -> BaseException | None:
    """Return the error in the result of a publish, or None if it is RabbitMQ's confirm."""
    if isinstance(result, DeliveredMessage):  # a channel can return it instead of raising
        return PublishError(result, result.delivery)
    return result if isinstance(result, BaseException) else None


class _Unconfirmed:
    """A sentinel for a message that RabbitMQ has neither confirmed nor rejected yet."""


_UNCONFIRMED: Final = _Unconfirmed()


class ConfirmWindow:
    """A set of published messages whose publisher confirms are awaited together."""

    __slots__ = ("_outcomes", "_remaining", "ends", "slots")

    def __init__(self, size: int) -> None:
        """Create a window that awaits ``size`` publisher confirms."""
        self._outcomes: list[BaseException | _Unconfirmed | None] = [_UNCONFIRMED] * size
        self._remaining = size
        self.slots = [ConfirmSlot(self, index) for index in range(size)]
        self.ends: asyncio.Future[None] | None = None  #: done when every slot has a result

    @property
    def failures(self) -> list[BaseException | None]:
        """The publish errors in message order, with None for each confirmed message."""
        return [
            TimeoutError("timed out waiting for confirmation")
            if isinstance(answer, _Unconfirmed)
            else answer
            for answer in self._outcomes
        ]

    def is_pending(self, place: int) -> bool:
        """Return whether a message is still waiting for its publisher confirm."""
        return isinstance(self._outcomes[place], _Unconfirmed)

    def set_outcome(self, place: int, failure: BaseException | None) -> None:
        """Set the result of one published message, unless it already has a result."""
        if not self.is_pending(place):
            return
        self._outcomes[place] = failure
        self._remaining -= 1
        if self._remaining == 0 and self.ends is not None and not self.ends.done():
            self.ends.set_result(None)

    def fail_pending(self, failure: BaseException) -> None:
        """Mark every unconfirmed message as failed with the given error."""
        self.ends = None
        for index in range(len(self._outcomes)):
            self.set_outcome(index, failure)


class ConfirmSlot:
    """A future-like object that receives the publisher confirm for one message."""

    __slots__ = ("_index", "_window")

    def __init__(self, window: ConfirmWindow, place: int) -> None:
        self._window = window
        self._index = place

    def done(self) -> bool:
        """Return whether the message has been confirmed or has failed."""
        return not self._window.is_pending(self._index)

    def cancelled(self) -> bool:
        """Return whether the result is already set.

        The AMQP library then ignores later results.
        """
        return self.done()

    def set_result(self, result: Any) -> None:
        """Record that RabbitMQ confirmed the message, unless ``result`` is the returned message."""
        self._window.set_outcome(self._index, find_publish_failure(result))

    def set_exception(self, failure: BaseException) -> None:
        """Record that RabbitMQ rejected the message or returned it as unroutable."""
        self._window.set_outcome(self._index, failure)
