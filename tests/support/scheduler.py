"""A settable clock and a reader of notifications, for the tests of the scheduler."""

from __future__ import annotations

from datetime import datetime

from axis.broker.connection import connected, open_channel
from axis.broker.notices import DeliveryNotice, parse_notice
from axis.broker.topology import system_queue
from axis.delivery.lanes import Lane
from tests.support.installation import Installation

QUEUE = system_queue("nghean", Lane.NORMAL)


class Time:
    """A clock that the test sets."""

    def __init__(self, at: datetime) -> None:
        self.at = at

    def __call__(self) -> datetime:
        return self.at


async def told(axis: Installation) -> list:
    """Take all notices out of the queue."""
    found = []
    async with connected(axis.settings.amqp.url, name="test") as connection:
        channel = await open_channel(connection, confirms=False)
        while True:
            message = await channel.basic_get(QUEUE, no_ack=True)
            if not message.body:
                return found
            notice = parse_notice(message.body, queue=QUEUE)
            assert isinstance(notice, DeliveryNotice)
            found.append(notice.delivery_id)
