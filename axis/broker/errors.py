"""Errors of the RabbitMQ layer."""

from __future__ import annotations

from axis.errors import AxisError


class BusUnavailableError(AxisError):
    """RabbitMQ is unreachable or the connection was lost; work in progress is retried."""

    code = "bus.unavailable"


class PublishUnconfirmedError(AxisError):
    """RabbitMQ did not confirm a published notice, so the notice is published again.

    It is unknown whether RabbitMQ received the notice.
    """

    code = "bus.publish-unconfirmed"


class NoticeUnreadableError(AxisError):
    """A message in a queue is not a valid axis notice."""

    code = "bus.notice-unreadable"


class UnsafeQueueError(AxisError):
    """A queue or exchange exists with different properties that could lose messages."""

    code = "bus.unsafe"
