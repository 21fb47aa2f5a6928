"""A settable clock and a reader of notifications, for the tests of the scheduler."""

from __future__ import annotations

from datetime import datetime

from axis.broker.connection import open_channel, open_connection
from axis.broker.notices import DeliveryNotice, parse_notice
from axis.broker.topology import get_system_queue
from axis.delivery.transport.lanes import PriorityLane
from tests.support.installation import Installation

QUEUE = get_system_queue("nghean", PriorityLane.NORMAL)


class Time:
    """A clock that the test sets."""

    def __init__(self, at: datetime) -> None:
        self.at = at

    def __call__(self) -> datetime:
        return self.at


async def told(axis: Installation) -> list:
    """Take all notices out of the queue."""
    found = []
    async with open_connection(axis.settings.amqp.url, name="test") as connection:
        channel = await open_channel(connection, confirms=False)
        while True:
            message = await channel.basic_get(QUEUE, no_ack=True)
            if not message.body:
                return found
            notice = parse_notice(message.body, queue=QUEUE)
            assert isinstance(notice, DeliveryNotice)
            found.append(notice.delivery_id)
