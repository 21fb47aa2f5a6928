"""Checks find settings of a real RabbitMQ that could lose messages."""

from __future__ import annotations

from typing import Any
from uuid import uuid4

import pytest
from msgspec.structs import replace

from adapters.amqp.management import Management
from adapters.amqp.provision import Account, apply_steps, new_password, plan_account, plan_removal
from axis.broker.connection import connected, open_channel
from axis.broker.management import vhost_of
from axis.broker.topology import (
    INTAKE_ARGUMENTS,
    INTAKE_EXPRESS_QUEUE,
    INTAKE_QUEUE,
    PARKED_QUEUE,
    account_of,
    declare_topology,
)
from axis.directory.values import ReceivesBy
from axis.operations.doctor import rabbitmq
from axis.operations.doctor.broker import Broker, Seen
from axis.operations.doctor.values import CheckContext, Findings
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.services.systems.registry import add_system
from axis.settings import AmqpSettings, Settings
from axis.store.engine import open_engine
from tests.operations.doctor.conftest import answer_of, codes, now
from tests.support.ports import REFUSING


async def test_faults_of_queues_policies_consumers_and_parked_messages_are_found(
    settings: Settings, rabbitmq: PrivateRabbitMQ
) -> None:
    import asyncio

    async def found(check: str) -> list[str]:
        return await asyncio.to_thread(codes, settings, check)

    assert await found("broker") == []
    async with connected(settings.amqp.url, name="test") as connection:
        channel = await open_channel(connection, confirms=True)
        # 1. A queue that exists with other arguments.
        await channel.queue_declare(
            INTAKE_EXPRESS_QUEUE,
            durable=True,
            arguments={**INTAKE_ARGUMENTS, "x-delivery-limit": 3},
        )
        assert await found("queues") == ["bus.unsafe", "doctor.queue-absent"]
        await channel.queue_delete(INTAKE_EXPRESS_QUEUE)
        await declare_topology(channel)
        assert await found("queues") == []
        assert await found("broker-alarms") == []
        # A queue whose only replica has stopped has no leader, but RabbitMQ reports it as "live".
        replica = f"{{'{vhost_of(settings.amqp.url)}_{INTAKE_QUEUE}', node()}}"
        rabbitmq.rabbitmqctl("eval", f"ra:stop_server(quorum_queues, {replica}).")
        assert await found("queues") == ["doctor.no-leader"]
        rabbitmq.rabbitmqctl("eval", f"ra:restart_server(quorum_queues, {replica}).")
        while await found("queues"):
            await asyncio.sleep(0.1)
        # 2. A policy that changes declared queues.
        policy = {"pattern": "^axis", "definition": {"max-length": 5}}
        with Management(rabbitmq.management_url) as management:
            management.put(f"/policies/{vhost_of(settings.amqp.url)}/small", policy)
        answer = await asyncio.to_thread(answer_of, settings, "policies")
        # At a length limit, queues that reject publishes lose nothing; others drop old messages.
        assert {trouble.facts["queue"] for trouble in answer.troubles} == {
            "axis.parked",
            "axis.unrouted",
        }
        assert {trouble.code for trouble in answer.troubles} == {"doctor.queue-policy"}
        # 3. A queue without consumers, and a message in a parking queue.
        assert await found("consumers") == ["doctor.no-consumer"]
        await channel.basic_publish(b"x", routing_key=PARKED_QUEUE)
        assert await found("parked") == ["doctor.parked-notices"]
        await channel.basic_publish(b"x", routing_key=INTAKE_QUEUE)
        for queue in (INTAKE_QUEUE, INTAKE_EXPRESS_QUEUE):
            await channel.basic_consume(queue, lambda _: None)
        few = replace(settings, intake=replace(settings.intake, waiting=0))
        assert await found("consumers") == []
        answer = await asyncio.to_thread(answer_of, few, "consumers")
        assert [trouble.code for trouble in answer.troubles][:1] in ([], ["doctor.backlog"])


def test_a_system_of_the_amqp_api_without_account_is_found(
    settings: Settings, rabbitmq: PrivateRabbitMQ
) -> None:
    system_id = f"eoffice-{uuid4().hex[:8]}"
    engine = open_engine(settings.database_url)
    way = ReceivesBy.AMQP
    add_system(engine, system_id, name="", receives_by=way, connected=True, by="op", now=now())
    engine.dispose()
    (trouble,) = answer_of(settings, "systems").troubles
    assert (trouble.code, trouble.facts["system"]) == ("doctor.system-without-account", system_id)
    with Management(rabbitmq.management_url) as management:
        name = account_of(system_id)
        account = Account(name=name, axis_user=management.user, password=new_password())
        apply_steps(management, plan_account(management, account))
        assert codes(settings, "systems") == []
        apply_steps(management, plan_removal(management, name))


def test_an_alarm_of_rabbitmq_is_detected_by_an_unconfirmed_publish(
    own_rabbitmq: PrivateRabbitMQ, settings: Settings
) -> None:
    # Without the management API, the checks that need it give only a remark.
    unmanaged = replace(
        settings,
        amqp=AmqpSettings(url=own_rabbitmq.url),
        hub=replace(settings.hub, management=f"http://a:b@127.0.0.1:{REFUSING}"),
    )
    assert codes(unmanaged, "broker") == ["doctor.broker-unseen"]
    assert codes(unmanaged, "broker-alarms") == []
    own_rabbitmq.rabbitmqctl("set_vm_memory_high_watermark", "0.00001")
    assert codes(unmanaged, "broker-alarms") == ["doctor.broker-alarm"]


def _judge(settings: Settings, check: Any, broker: Broker) -> list[str]:
    context, found = CheckContext(settings, open_engine(settings.database_url), now), Findings()
    context.seen(broker)
    check(context, found)
    return [trouble.code for trouble in found.troubles]


@pytest.mark.parametrize(
    ("check", "broker", "code"),
    [
        (rabbitmq.broker, Broker(version="3.8.9", managed=True), "doctor.broker-old"),
        (
            rabbitmq.alarms,
            Broker(nodes=[{"name": "a", "disk_free_limit": 50_000_000}]),
            "doctor.broker-disk-limit",
        ),
        (
            rabbitmq.queues,
            Broker(
                wanted={INTAKE_QUEUE: INTAKE_ARGUMENTS},
                queues={INTAKE_QUEUE: Seen(0, 1)},
                details=[
                    {
                        "name": INTAKE_QUEUE,
                        "leader": "a",
                        "members": ["a", "b", "c"],
                        "online": ["a", "b"],
                    }
                ],
            ),
            "doctor.replicas",
        ),
        (
            rabbitmq.consumers,
            Broker(queues={INTAKE_QUEUE: Seen(60_000, 1)}),
            "doctor.backlog",
        ),
    ],
)
def test_what_a_broker_shows_is_judged(
    settings: Settings, check: Any, broker: Broker, code: str
) -> None:
    assert _judge(settings, check, broker) == [code]
