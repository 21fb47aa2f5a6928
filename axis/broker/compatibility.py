"""Let programs that were written for aiormq's connections and channels keep working.

aiormq is the library below aio-pika. The broker's functions accept its objects, and the objects
that they return also have its methods. The axis itself calls only those of aio-pika.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, TypeAlias

import aio_pika
import aiormq.abc
from aio_pika.abc import AbstractChannel, AbstractConnection
from aio_pika.exceptions import PublishError

AnyChannel: TypeAlias = AbstractChannel | aiormq.abc.AbstractChannel
AnyConnection: TypeAlias = AbstractConnection | aiormq.abc.AbstractConnection


class CompatibleChannel(aio_pika.Channel):
    """An aio-pika channel that also has the attributes of aiormq's channel."""

    _underlay: aiormq.abc.AbstractChannel | None = None

    async def initialize(self, timeout: float | None = None) -> None:  # noqa: ASYNC109  aio-pika's
        """Open the channel."""
        await super().initialize(timeout)
        self._underlay = await self.get_underlay_channel()

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            return getattr(self._underlay, name)


class CompatibleConnection(aio_pika.Connection):
    """An aio-pika connection that also has the attributes of aiormq's connection."""

    CHANNEL_CLASS = CompatibleChannel

    @property
    def is_closed(self) -> bool:
        """Whether the connection is closed or lost. aio-pika itself reports only the former."""
        return self.transport is None or self.transport.connection.is_closed

    if not TYPE_CHECKING:

        def __getattr__(self, name: str) -> Any:
            return getattr(getattr(vars(self).get("transport"), "connection", None), name)


class _AdoptedChannel(CompatibleChannel):
    """An aio-pika channel on top of one that was opened with aiormq."""

    def __init__(self, channel: Any) -> None:
        super().__init__(channel.connection, channel.number, channel.publisher_confirms)
        self._adopted = self._underlay = channel

    @property
    def is_closed(self) -> bool:
        return bool(self._adopted.is_closed)

    async def get_underlay_channel(self) -> Any:
        return self._adopted

    async def close(self, exc: Any = None) -> None:
        await self._adopted.close(exc)


def adopt_channel(channel: AnyChannel) -> AbstractChannel:
    """Return a channel of either library as an aio-pika channel."""
    return _AdoptedChannel(channel) if isinstance(channel, aiormq.abc.AbstractChannel) else channel


def find_publish_failure(result: object) -> BaseException | None:
    """Return the error in the result of a publish, or None if it is RabbitMQ's confirm."""
    if isinstance(result, aiormq.abc.DeliveredMessage):  # a channel can return it and not raise
        return PublishError(result, result.delivery)
    return result if isinstance(result, BaseException) else None
