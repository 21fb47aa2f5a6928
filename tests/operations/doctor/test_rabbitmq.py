"""Checks find settings of a real RabbitMQ that could lose messages."""

from __future__ import annotations

from typing import Any
from uuid import uuid4

import pytest
from msgspec.structs import replace

from adapters.amqp.management import RabbitManagementClient
from adapters.amqp.provision import (
    BrokerAccountSpec,
    apply_steps,
    generate_password,
    plan_account,
    plan_removal,
)
from axis.broker.connection import open_channel, open_connection
from axis.broker.management import parse_vhost
from axis.broker.topology import (
    INTAKE_ARGUMENTS,
    INTAKE_EXPRESS_QUEUE,
    INTAKE_QUEUE,
    PARKED_QUEUE,
    declare_topology,
    get_amqp_account_name,
)
from axis.directory.values import ReceiveMethod
from axis.operations.doctor import rabbitmq
from axis.operations.doctor.broker import BrokerState, QueueCounts
from axis.operations.doctor.values import CheckContext, CheckFindings
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.services.systems.registry import add_system
from axis.settings import AmqpSettings, Settings
from axis.store.engine import open_engine
from tests.operations.doctor.conftest import answer_of, codes, now
from tests.support.ports import REFUSING

pytestmark = pytest.mark.system


async def test_faults_of_queues_policies_consumers_and_parked_messages_are_found(
    settings: Settings, rabbitmq: PrivateRabbitMQ
) -> None:
    import asyncio

    async def found(check: str) -> list[str]:
        return await asyncio.to_thread(codes, settings, check)

    assert await found("broker") == []
    async with open_connection(settings.amqp.url, name="test") as connection:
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
        replica = f"{{'{parse_vhost(settings.amqp.url)}_{INTAKE_QUEUE}', node()}}"
        rabbitmq.rabbitmqctl("eval", f"ra:stop_server(quorum_queues, {replica}).")
        assert await found("queues") == ["doctor.no-leader"]
        rabbitmq.rabbitmqctl("eval", f"ra:restart_server(quorum_queues, {replica}).")
        while await found("queues"):
            await asyncio.sleep(0.1)
        # 2. A policy that changes declared queues.
        policy = {"pattern": "^axis", "definition": {"max-length": 5}}
        with RabbitManagementClient(rabbitmq.management_url) as management:
            management.put(f"/policies/{parse_vhost(settings.amqp.url)}/small", policy)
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
    way = ReceiveMethod.AMQP
    add_system(engine, system_id, name="", receives_by=way, connected=True, by="op", now=now())
    engine.dispose()
    (trouble,) = answer_of(settings, "systems").troubles
    assert (trouble.code, trouble.facts["system"]) == ("doctor.system-without-account", system_id)
    with RabbitManagementClient(rabbitmq.management_url) as management:
        name = get_amqp_account_name(system_id)
        account = BrokerAccountSpec(
            name=name, axis_user=management.user, password=generate_password()
        )
        apply_steps(management, plan_account(management, account))
        assert codes(settings, "systems") == []
        apply_steps(management, plan_removal(management, name))


@pytest.mark.slow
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


def _judge(settings: Settings, check: Any, broker: BrokerState) -> list[str]:
    context, found = (
        CheckContext(settings, open_engine(settings.database_url), now),
        CheckFindings(),
    )
    context.set_broker_state(broker)
    check(context, found)
    return [trouble.code for trouble in found.troubles]


@pytest.mark.parametrize(
    ("check", "broker", "code"),
    [
        (rabbitmq.check_broker, BrokerState(version="3.8.9", managed=True), "doctor.broker-old"),
        (
            rabbitmq.check_broker_alarms,
            BrokerState(nodes=[{"name": "a", "disk_free_limit": 50_000_000}]),
            "doctor.broker-disk-limit",
        ),
        (
            rabbitmq.check_queue_safety,
            BrokerState(
                wanted={INTAKE_QUEUE: INTAKE_ARGUMENTS},
                queues={INTAKE_QUEUE: QueueCounts(0, 1)},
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
            rabbitmq.check_consumers,
            BrokerState(queues={INTAKE_QUEUE: QueueCounts(60_000, 1)}),
            "doctor.backlog",
        ),
    ],
)
def test_what_a_broker_shows_is_judged(
    settings: Settings, check: Any, broker: BrokerState, code: str
) -> None:
    assert _judge(settings, check, broker) == [code]
