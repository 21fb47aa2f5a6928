"""Name and declare the exchanges and queues in RabbitMQ.

All queues are quorum queues. Work queues have a delivery limit, and ``reject-publish`` where a
length is set, because the default would drop confirmed notices. Messages that cannot be processed
are moved to a parking queue, where they stay visible, and are never dropped.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from typing import Final

from aio_pika.abc import AbstractQueue
from aio_pika.exceptions import ChannelPreconditionFailed

from axis.broker.compatibility import AnyChannel, adopt_channel
from axis.broker.errors import UnsafeQueueError
from axis.delivery.transport.lanes import PriorityLane

INTAKE_QUEUE: Final = "axis.intake"
INTAKE_EXPRESS_QUEUE: Final = "axis.intake.express"  #: packages to validate first
PARKED_QUEUE: Final = "axis.parked"  #: unprocessable messages, until the scheduler records them
UNROUTED_QUEUE: Final = "axis.unrouted"  #: delivery notices to systems that have no queue
DELIVERY_EXCHANGE: Final = "axis.delivery"
PARKING_EXCHANGE: Final = "axis.parking"
UNROUTED_EXCHANGE: Final = "axis.unrouted"
DELIVERY_LIMIT: Final = 20
_RETRY_DELAYS_S: Final = (5, 300)  #: delays before a package that could not be validated is retried
SYSTEM_QUEUE_LENGTH: Final = 200_000


def get_intake_queue(lane: PriorityLane) -> str:
    """Return the name of the intake queue for a priority lane."""
    return INTAKE_EXPRESS_QUEUE if lane is PriorityLane.EXPRESS else INTAKE_QUEUE


def get_delay_queue(lane: PriorityLane, waited_s: float) -> str:
    """Return the name of the delay queue for a package that cannot be validated yet.

    From there RabbitMQ moves it back to the intake queue. A rejected message would come back at
    once, and up to RabbitMQ 4.2 every such return counts as a failure of the message.

    Args:
        lane: the lane of the intake queue that it returns to.
        waited_s: seconds since the package was received. The longer it has waited, the less often
            it is retried, so that it does not slow down other packages.
    """
    pause_s = _RETRY_DELAYS_S[0] if waited_s < _RETRY_DELAYS_S[-1] else _RETRY_DELAYS_S[-1]
    return f"{get_intake_queue(lane)}.later-{pause_s}s"


def get_system_queue(system_id: str, lane: PriorityLane) -> str:
    """Return the name of a system's queue for a priority lane.

    The name is also the routing key.
    """
    return f"axis.system.{system_id}.{lane.value}"


def get_amqp_account_name(system_id: str, prefix: str = "") -> str:
    """Return the RabbitMQ account name for a system that uses the AMQP API.

    The name is used for both the user and the virtual host.
    """
    return f"{prefix}system.{system_id}"


#: Arguments of the intake queues; an existing queue with other arguments is refused.
INTAKE_ARGUMENTS: Final[Mapping[str, str | int]] = {
    "x-queue-type": "quorum",
    "x-delivery-limit": DELIVERY_LIMIT,
    "x-overflow": "reject-publish",
    "x-dead-letter-exchange": PARKING_EXCHANGE,
    "x-dead-letter-strategy": "at-least-once",
}
#: Delay queues for packages that cannot be validated yet, with their arguments.
DELAY_QUEUES: Final[Mapping[str, Mapping[str, str | int]]] = {
    get_delay_queue(lane, pause_s): {
        "x-queue-type": "quorum",
        "x-overflow": "reject-publish",
        "x-message-ttl": pause_s * 1000,
        "x-dead-letter-exchange": "",
        "x-dead-letter-routing-key": get_intake_queue(lane),
        "x-dead-letter-strategy": "at-least-once",
    }
    for lane in PriorityLane
    for pause_s in _RETRY_DELAYS_S
}
SYSTEM_QUEUE_ARGUMENTS: Final[Mapping[str, str | int]] = {
    **INTAKE_ARGUMENTS,
    "x-max-length": SYSTEM_QUEUE_LENGTH,
}
PARKING_ARGUMENTS: Final[Mapping[str, str | int]] = {"x-queue-type": "quorum"}


async def declare_topology(channel: AnyChannel) -> None:
    """Declare the exchanges and queues that every installation needs.

    This function is idempotent.

    Raises:
        UnsafeQueueError: a queue or exchange exists with properties that could lose notices.
    """
    channel = adopt_channel(channel)
    with _translate_declare_error("an exchange"):
        await channel.declare_exchange(PARKING_EXCHANGE, "fanout", durable=True)
        await channel.declare_exchange(UNROUTED_EXCHANGE, "fanout", durable=True)
        await channel.declare_exchange(
            DELIVERY_EXCHANGE,
            "direct",
            durable=True,
            arguments={"alternate-exchange": UNROUTED_EXCHANGE},
        )
    for queue, exchange in (
        (PARKED_QUEUE, PARKING_EXCHANGE),
        (UNROUTED_QUEUE, UNROUTED_EXCHANGE),
    ):
        declared = await declare_queue(channel, queue, PARKING_ARGUMENTS)
        await declared.bind(exchange, routing_key="")
    for lane in PriorityLane:
        await declare_queue(channel, get_intake_queue(lane), INTAKE_ARGUMENTS)
    for queue, arguments in DELAY_QUEUES.items():
        await declare_queue(channel, queue, arguments)


async def declare_system_queues(channel: AnyChannel, system_ids: Iterable[str]) -> None:
    """Declare one RabbitMQ delivery queue per priority lane for each given system.

    Raises:
        UnsafeQueueError: a queue exists with properties that could lose notices.
    """
    for system_id in system_ids:
        for lane in PriorityLane:
            queue = get_system_queue(system_id, lane)
            declared = await declare_queue(channel, queue, SYSTEM_QUEUE_ARGUMENTS)
            await declared.bind(DELIVERY_EXCHANGE, routing_key=queue)


async def declare_queue(
    channel: AnyChannel, queue: str, arguments: Mapping[str, str | int]
) -> AbstractQueue:
    """Declare a durable queue if it does not exist yet, and return it.

    Raises:
        UnsafeQueueError: it exists with other properties; RabbitMQ has then closed the channel.
    """
    with _translate_declare_error(queue):
        return await adopt_channel(channel).declare_queue(
            queue, durable=True, arguments=dict(arguments)
        )


@contextmanager
def _translate_declare_error(default_name: str) -> Iterator[None]:
    """Convert a failed queue or exchange declaration to a descriptive error.

    The error names the property that differs from the existing queue or exchange.
    """
    try:
        yield
    except ChannelPreconditionFailed as error:
        text = str(error)
        name = re.search(r"for (?:queue|exchange) '([^']+)'", text)
        setting = re.search(r"inequivalent arg '([^']+)'", text)
        values = re.search(r"received (.+?) but current is (.+?)(?:$|[)\"])", text)
        expected, got = values.groups() if values else ("–", text[:200])
        raise UnsafeQueueError(
            queue=name[1] if name else default_name,
            setting=setting[1] if setting else "properties",
            got=_extract_value(got),
            expected=_extract_value(expected),
        ) from error


def _extract_value(text: str) -> str:
    """Extract a property value from a RabbitMQ error message.

    An example of the input is ``the value 'quorum' of type 'longstr'``.
    """
    match = re.search(r"value '?([^']*?)'? of type", text)
    return match[1] if match else text.strip().strip("'")
