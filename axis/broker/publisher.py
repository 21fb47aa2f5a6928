"""Publish notices to RabbitMQ in bulk, and report which of them were confirmed.

Measured on RabbitMQ 3.10: an unroutable notice is confirmed like any other unless it is published
as ``mandatory``, and a memory or disk alarm makes a publish hang without an error. Confirmed
publishing therefore always uses ``mandatory`` and a timeout. Confirms are awaited for a window of
messages instead of one by one.

The library's own publish takes 170–270 µs of processor time for each notice, most of it for tasks,
timeouts and frames that are built field by field. Here a whole window is one write and one wait.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Sequence
from contextlib import suppress
from random import getrandbits
from typing import Any, Final, cast

from aiormq.abc import ChannelFrame
from aiormq.channel import Channel

from axis.broker.confirms import ConfirmWindow
from axis.broker.connection import CONNECTION_ERRORS
from axis.broker.errors import PublishUnconfirmedError
from axis.broker.frames import ID_DIGITS, iter_notice_frames

#: Placeholder id for messages that RabbitMQ never returns, and that need no matching.
_NO_ID: Final = "0" * ID_DIGITS

#: A message to publish: exchange (empty for the default one), routing key, JSON body.
OutgoingMessage = tuple[str, str, bytes]
_PublishResults = Sequence[PublishUnconfirmedError | None]
_GatheredWindow = tuple[list[OutgoingMessage], asyncio.Task[_PublishResults]]


class NoticePublisher:
    """A publisher that sends notices to RabbitMQ over one channel.

    It limits the number of unconfirmed messages.
    """

    def __init__(
        self,
        channel: Channel,
        *,
        window: int,
        timeout_s: float,
        telling: Channel | None = None,
    ) -> None:
        """Create a publisher.

        Args:
            channel: a channel with publisher confirms that is used for nothing else.
            window: number of notices that one caller publishes before it waits for their confirms.
            timeout_s: how long RabbitMQ has to confirm a window.
            telling: a channel without publisher confirms, for :meth:`publish_unconfirmed`.
        """
        self._channel = channel
        self._window = window
        self._timeout_s = timeout_s
        self._unconfirmed_channel = telling
        self._gathering: dict[tuple[str, str], _GatheredWindow] = {}

    @property
    def is_closed(self) -> bool:
        """Whether the channel is closed, so that a new connection is needed."""
        return self._channel.is_closed

    async def publish(self, body: bytes, *, routing_key: str, exchange: str = "") -> None:
        """Publish one persistent notice and wait for RabbitMQ to confirm it.

        Concurrent calls for one queue share a write. Otherwise they would queue for the channel's
        lock, which admits only one of them in each turn of a busy event loop.

        Raises:
            PublishUnconfirmedError: refused, returned as unroutable, or not confirmed in time.
        """
        key = exchange, routing_key
        if key not in self._gathering:
            self._gathering[key] = [], asyncio.create_task(self._publish_gathered(key))
        messages, publishing = self._gathering[key]
        place = len(messages)
        messages.append((exchange, routing_key, body))
        if (error := (await asyncio.shield(publishing))[place]) is not None:
            raise error

    async def _publish_gathered(self, key: tuple[str, str]) -> _PublishResults:
        return await self.publish_all(self._gathering.pop(key)[0])

    async def publish_all(self, notices: Iterable[OutgoingMessage]) -> _PublishResults:
        """Publish notices and wait for RabbitMQ to confirm them.

        The result lists the error for each notice in order, or None if it was confirmed.

        Notices to the same queue arrive in the order given.
        """
        messages = list(notices)
        # Sorted by queue, because RabbitMQ confirms neighbours of one queue in one frame.
        order = sorted(range(len(messages)), key=lambda place: messages[place][:2])
        failures: list[PublishUnconfirmedError | None] = [None] * len(messages)
        for start in range(0, len(order), self._window):
            indexes = order[start : start + self._window]
            results = await self._publish([messages[place] for place in indexes])
            for place, result in zip(indexes, results, strict=True):
                failures[place] = result
        return failures

    def publish_unconfirmed(self, notices: Iterable[OutgoingMessage]) -> None:
        """Publish notices on a best-effort basis, without publisher confirms.

        Their consumers also read the database, so a lost notice only delays them.
        """
        channel = self._unconfirmed_channel
        if channel is None or channel.is_closed:
            return
        payload = b"".join(
            frame
            for exchange, key, body in notices
            for frame in iter_notice_frames(
                channel.number,
                exchange,
                key,
                _NO_ID,
                body,
                largest=channel.max_content_size,
                mandatory=False,
            )
        )
        if payload:
            with suppress(asyncio.QueueFull):
                channel.write_queue.put_nowait(ChannelFrame(payload, should_close=False))

    async def _publish(
        self, messages: Sequence[OutgoingMessage]
    ) -> list[PublishUnconfirmedError | None]:
        """Publish one batch of notices and wait for RabbitMQ to confirm them all.

        The batch must not exceed the confirm window.
        """
        channel = self._channel
        window = ConfirmWindow(len(messages))
        ids = [f"{getrandbits(128):0{ID_DIGITS}x}" for _ in messages]
        try:
            async with asyncio.timeout(self._timeout_s):
                # The lock keeps delivery tags and writes in the same order, including the library's
                # own.
                async with channel.lock:
                    window.ends = channel.create_future()
                    await self._write(messages, ids, window)
                await window.ends
        except (*CONNECTION_ERRORS, TimeoutError) as error:
            window.fail_pending(error)
        finally:
            window.fail_pending(asyncio.CancelledError())
            for message_id in ids:
                channel.message_id_delivery_tag.pop(message_id, None)
        return [
            None if failure is None else _build_unconfirmed_error(message[1], failure)
            for message, failure in zip(messages, window.failures, strict=True)
        ]

    async def _write(
        self, messages: Sequence[OutgoingMessage], ids: Sequence[str], window: ConfirmWindow
    ) -> None:
        channel = self._channel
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
            await channel.write_queue.put(ChannelFrame(payload, should_close=False))
        except BaseException:
            # Nothing was written, so RabbitMQ's delivery tag did not advance. Roll ours back.
            channel.delivery_tag -= len(ids)
            for tag in tags:
                confirms.pop(tag, None)
            raise


def _build_unconfirmed_error(routing_key: str, failure: BaseException) -> PublishUnconfirmedError:
    error = PublishUnconfirmedError(
        routing_key=routing_key, reason=str(failure) or type(failure).__name__
    )
    error.__cause__ = failure
    return error
