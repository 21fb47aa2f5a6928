"""A short soak run with every fault: no document is lost or duplicated."""

from __future__ import annotations

import random
from pathlib import Path

import pytest

from adapters.tools.chaos.faults import SOAK_FAULTS
from adapters.tools.chaos.soak import SoakReport, delete_leaderless_queues, run_soak_test
from axis.broker.connection import open_channel, open_connection
from axis.broker.topology import INTAKE_QUEUE, declare_topology
from axis.operations.embedded.errors import NoPostgreSQLError, NoRabbitMQError


@pytest.mark.slow
def test_under_every_fault_nothing_is_lost_and_nothing_comes_twice(tmp_path: Path) -> None:
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    try:
        report = run_soak_test(
            tmp_path, minutes=0.5, seed=seed, rate=4, pause_s=(0.3, 1.0), say=print
        )
    except (NoRabbitMQError, NoPostgreSQLError) as error:
        pytest.skip(str(error))
    assert report.verdict == "PASS", report.to_json()
    assert report.figures["lost"] == report.figures["duplicated"] == 0


def test_a_run_without_one_of_the_faults_is_invalid() -> None:
    report = SoakReport(seed=1, minutes=1)
    report.faults.update(list(SOAK_FAULTS)[1:])
    assert report.verdict == "INVALID"
    report.faults.update(list(SOAK_FAULTS))
    assert report.verdict == "PASS"
    report.wrong.append("lost: …")
    assert report.verdict == "FAIL"


@pytest.mark.slow
async def test_a_queue_that_lost_its_replica_works_after_it_is_deleted(own_rabbitmq) -> None:
    async def declare() -> None:
        async with open_connection(own_rabbitmq.url, name="test") as connection:
            await declare_topology(await open_channel(connection, confirms=False))

    def list_queues() -> set[str]:
        return set(own_rabbitmq.rabbitmqctl("list_queues", "--silent", "name").split())

    await declare()
    queues = list_queues()
    replica = f"{{'%2F_{INTAKE_QUEUE}', node()}}"
    own_rabbitmq.rabbitmqctl("eval", f"ra:force_delete_server(quorum_queues, {replica}).")
    own_rabbitmq.kill()
    own_rabbitmq.start()
    async with open_connection(own_rabbitmq.url, name="test") as connection:
        channel = await open_channel(connection, confirms=False)
        for queue in queues - {INTAKE_QUEUE}:
            await channel.basic_get(queue)  # returns once the queue has a leader
    delete_leaderless_queues(own_rabbitmq)
    assert list_queues() == queues - {INTAKE_QUEUE}
    await declare()
    async with open_connection(own_rabbitmq.url, name="test") as connection:
        channel = await open_channel(connection, confirms=True)
        await channel.basic_publish(b"message", routing_key=INTAKE_QUEUE)
        assert (await channel.basic_get(INTAKE_QUEUE)).body == b"message"
