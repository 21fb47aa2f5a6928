"""Read the state of RabbitMQ and of the axis's queues, once for all checks that need it."""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import datetime
from email.utils import parsedate_to_datetime
from typing import Any, Final

import sqlalchemy as sa
from aio_pika import Message
from aio_pika.abc import AbstractConnection
from aio_pika.exceptions import ChannelNotFoundEntity

from axis.broker.connection import CONNECTION_ERRORS, open_channel, open_connection
from axis.broker.errors import BusUnavailableError, UnsafeQueueError
from axis.broker.management import ManagementClient, build_management_url, parse_vhost, redact_url
from axis.broker.queues import QueueCounts, read_queue_counts
from axis.broker.topology import (
    DELAY_QUEUES,
    INTAKE_ARGUMENTS,
    PARKED_QUEUE,
    PARKING_ARGUMENTS,
    SYSTEM_QUEUE_ARGUMENTS,
    UNROUTED_QUEUE,
    declare_queue,
    get_intake_queue,
    get_system_queue,
)
from axis.delivery.transport.lanes import PriorityLane
from axis.settings import Settings
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError, SchemaOutdatedError
from axis.store.systems import list_queued_systems

#: Time to wait for a publisher confirm. RabbitMQ confirms nothing during a resource alarm.
_CONFIRM_TIMEOUT_S: Final = 1.5
_MANAGEMENT_TIMEOUT_S: Final = 2.0


@dataclass(slots=True)
class BrokerState:
    """A snapshot of RabbitMQ's state for the health checks."""

    version: str = ""
    cluster: str = ""
    wanted: Mapping[str, Mapping[str, str | int]] = field(default_factory=dict)
    queues: dict[str, QueueCounts] = field(default_factory=dict)
    unsafe: list[UnsafeQueueError] = field(default_factory=list)
    takes: bool = True  #: a publish was confirmed
    managed: bool = False  #: the management API responded
    management: str = ""  #: the URL of the management API
    unseen: str = ""  #: the reason why the management API did not respond
    alarms: list[str] = field(default_factory=list)
    nodes: list[Mapping[str, Any]] = field(default_factory=list)
    policies: list[Mapping[str, Any]] = field(default_factory=list)
    details: list[Mapping[str, Any]] = field(default_factory=list)  #: details of the queues
    leaderless: set[str] = field(default_factory=set)  #: queues without a leader
    vhosts: frozenset[str] | None = None  #: virtual hosts that the axis may access; None if unknown
    #: RabbitMQ's time and the local time at the same moment
    clock: tuple[datetime, datetime] | None = None

    def find_policies(self, queue: str) -> list[Mapping[str, Any]]:
        """Return the policies that match a queue."""
        return [
            policy
            for policy in self.policies
            if policy["apply-to"] in ("all", "queues", "quorum_queues")
            and re.search(policy["pattern"], queue)
        ]


def read_broker_state(
    settings: Settings, engine: sa.Engine | None, now: Callable[[], datetime]
) -> BrokerState:
    """Read the state of RabbitMQ. Without a database, the systems' queues are left out.

    Raises:
        BusUnavailableError: RabbitMQ cannot be reached.
    """
    systems: list[str] = []
    if engine is not None:
        with (
            suppress(DatabaseUnavailableError, SchemaOutdatedError),
            transaction(engine) as connection,
        ):
            systems = sorted(list_queued_systems(connection))
    wanted = {
        **{get_intake_queue(lane): INTAKE_ARGUMENTS for lane in PriorityLane},
        **DELAY_QUEUES,
        PARKED_QUEUE: PARKING_ARGUMENTS,
        UNROUTED_QUEUE: PARKING_ARGUMENTS,
        **{
            get_system_queue(system_id, lane): SYSTEM_QUEUE_ARGUMENTS
            for system_id in systems
            for lane in PriorityLane
        },
    }
    broker = BrokerState(wanted=wanted)
    asyncio.run(_probe_amqp(settings.amqp.url, broker))
    _query_management_api(settings, broker, now)
    return broker


async def _probe_amqp(url: str, broker: BrokerState) -> None:
    async with open_connection(url, name="axis doctor") as connection:
        properties = (
            connection.transport.connection.server_properties if connection.transport else {}
        )
        broker.version = str(properties.get("version", "–"))
        broker.cluster = str(properties.get("cluster_name", "–"))
        channel = None
        for queue, arguments in broker.wanted.items():
            channel = channel or await open_channel(connection, confirms=False)
            try:
                broker.queues[queue] = await read_queue_counts(channel, queue)
                await declare_queue(channel, queue, arguments)
            except ChannelNotFoundEntity:  # the processes declare a missing queue, not this check
                channel = None  # RabbitMQ closes it after an error
            except UnsafeQueueError as error:
                broker.unsafe.append(error)
                channel = None
        broker.takes = await _is_accepting_messages(connection)


async def _is_accepting_messages(connection: AbstractConnection) -> bool:
    """Return whether RabbitMQ confirms published messages promptly.

    The probe is an unroutable message. It is published twice, because during a resource alarm
    RabbitMQ stops reading only after the first publish.
    """
    channel = await open_channel(connection, confirms=True)
    try:
        async with asyncio.timeout(_CONFIRM_TIMEOUT_S):
            for _ in range(2):
                await channel.default_exchange.publish(
                    Message(b""), "axis.doctor.nowhere", mandatory=False
                )
    except TimeoutError:
        return False
    except CONNECTION_ERRORS as error:
        raise BusUnavailableError(reason=str(error)) from error
    return True


def _query_management_api(
    settings: Settings, broker: BrokerState, now: Callable[[], datetime]
) -> None:
    amqp = settings.amqp.url
    url = settings.hub.management or build_management_url(amqp)
    broker.management = redact_url(url)
    vhost = parse_vhost(amqp)
    try:
        with ManagementClient(url, timeout_s=_MANAGEMENT_TIMEOUT_S) as view:
            before = now()
            overview = view.get_response("overview")
            if overview.is_error:
                raise BusUnavailableError(reason=f"HTTP {overview.status_code}")
            ours = before + (now() - before) / 2
            if "date" in overview.headers:
                broker.clock = (parsedate_to_datetime(overview.headers["date"]), ours)
            broker.nodes = view.read("nodes")
            broker.vhosts = frozenset(host["name"] for host in view.read("vhosts"))
            broker.details = view.read("queues", vhost, disable_stats="true")
            broker.policies = [
                *view.read("policies", vhost),
                *view.read("operator-policies", vhost),
            ]
            broker.leaderless = _find_leaderless_queues(view, vhost, broker.queues)
            alarms = view.get_response("health", "checks", "alarms")
            if alarms.status_code == 503:
                broker.alarms = [str(alarm) for alarm in alarms.json().get("alarms", ["alarm"])]
            broker.managed = True
    except BusUnavailableError as error:
        broker.unseen = str(error.facts["reason"])


def _find_leaderless_queues(view: ManagementClient, vhost: str, queues: Iterable[str]) -> set[str]:
    """Return the quorum queues that have no leader.

    Newer RabbitMQ versions list such queues with their former leader, so a health check is used. If
    that check is missing (RabbitMQ 4.0), the queues are queried one by one in the given order, as
    far as time allows.
    """
    check = view.get_response(
        "health", "checks", "quorum-queues-without-elected-leaders", "vhost", vhost
    )
    if check.status_code == 503:
        return {queue["name"] for queue in check.json().get("queues", ())}
    found: set[str] = set()
    if check.status_code != 404:
        return found
    deadline = time.monotonic() + _MANAGEMENT_TIMEOUT_S
    for queue in queues:
        try:
            status = view.get_response("queues", "quorum", vhost, queue, "status")
        except BusUnavailableError:
            break  # A node does not respond, but the other checks must still run.
        if status.is_success and not any(
            replica.get("Raft State") == "leader" for replica in status.json()
        ):
            found.add(queue)
        # 404: an older version, whose list of queues shows the missing leader.
        if status.status_code == 404 or time.monotonic() > deadline:
            break
    return found
