"""Names of exchanges, queues and routing keys that a system uses in RabbitMQ.

Every system has its own virtual host, with the same name as its user. In a shared virtual host any
system could ask for the length of another's queue, because RabbitMQ demands no permission for a
passive declaration; with separate virtual hosts a system cannot even name another's queues.
"""

from __future__ import annotations

from typing import Final
from urllib.parse import quote, urlsplit, urlunsplit

from axis.broker.connection import split_node_urls
from axis.delivery.transport.lanes import PriorityLane

IN_EXCHANGE: Final = "axis.in"  #: where a system publishes
OUT_EXCHANGE: Final = "axis.out"  #: where the axis publishes for the system
PARKING_EXCHANGE: Final = "axis.parking"

SUBMISSIONS_QUEUE: Final = "axis.submissions"
REQUESTS_QUEUE: Final = "axis.requests"
EVENTS_QUEUE: Final = "axis.events"
PARKED_QUEUE: Final = "axis.parked"

SUBMIT_ROUTING_KEY: Final = "submit"  #: routing key of a package
EVENT_ROUTING_KEY: Final = "event"  #: routing key of events from the axis

#: RabbitMQ's direct reply-to queue; no other value of ``reply_to`` is accepted.
DIRECT_REPLY_PREFIX: Final = "amq.rabbitmq.reply-to."


def get_request_routing_key(name: str) -> str:
    """Return the routing key of a request."""
    return f"request.{name}"


def get_deliveries_queue(lane: PriorityLane) -> str:
    """Return the name of the delivery notice queue for a priority lane.

    The name is also the routing key.
    """
    return f"axis.deliveries.{lane.value}"


def build_vhost_url(amqp_url: str, vhost: str) -> str:
    """Return a copy of an AMQP URL that points to the given virtual host."""
    parts = urlsplit(amqp_url)
    return urlunsplit(parts._replace(path=f"/{quote(vhost, safe='')}"))


def build_account_url(amqp_url: str, account: str) -> str:
    """Return the URL with which an account connects to the axis's broker, without a password.

    Of a cluster, it names the first node.
    """
    parts, name = urlsplit(split_node_urls(amqp_url)[0]), quote(account, safe="")
    port = "" if parts.port else f":{5671 if parts.scheme == 'amqps' else 5672}"
    return f"{parts.scheme}://{name}@{parts.netloc.rpartition('@')[2]}{port}/{name}"
