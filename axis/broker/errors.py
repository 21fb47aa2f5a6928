"""Errors of the RabbitMQ layer."""

from __future__ import annotations

from axis.errors import AxisError


class BusUnavailableError(AxisError):
    """RabbitMQ is unreachable, or the connection was lost.

    Work in progress is retried.
    """

    code = "bus.unavailable"


class PublishUnconfirmedError(AxisError):
    """RabbitMQ did not confirm a published message.

    It is unknown whether RabbitMQ received the message, so it is published again.
    """

    code = "bus.publish-unconfirmed"


class NoticeUnreadableError(AxisError):
    """A RabbitMQ message cannot be parsed as a notice."""

    code = "bus.notice-unreadable"


class UnsafeQueueError(AxisError):
    """An existing queue or exchange is configured in a way that could lose messages."""

    code = "bus.unsafe"
