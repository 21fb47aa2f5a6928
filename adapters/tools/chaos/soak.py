"""Run a soak test with random faults under load, and count lost and duplicated documents.

If a kind of fault never really happened, the result is INVALID.
"""

from __future__ import annotations

import asyncio
import random
import re
import time
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

import sqlalchemy as sa

from adapters.tools.chaos.faults import SOAK_FAULTS
from adapters.tools.chaos.installation import (
    RECEIVING_SYSTEMS,
    ChaosInstallation,
    SoakInstallation,
    run_soak_installation,
)
from adapters.tools.chaos.offices import ChaosOfficeSimulator
from adapters.tools.chaos.packages import SYSTEM_BY_CODE
from adapters.tools.proxy import ProxyMode
from axis.broker.connection import open_channel, open_connection
from axis.broker.queues import read_queue_counts, take_message
from axis.broker.topology import (
    PARKED_QUEUE,
    UNROUTED_QUEUE,
    declare_system_queues,
    declare_topology,
    get_intake_queue,
    get_system_queue,
)
from axis.delivery.transport.lanes import PriorityLane
from axis.errors import AxisError
from axis.ledger.merkle import hash_leaf
from axis.operations.embedded.rabbitmq import PrivateRabbitMQ
from axis.services.audit.consistency import check_consistency
from axis.services.installation.resources import open_sealer
from axis.store.bodies import open_configured_body_store
from axis.store.engine import transaction
from axis.store.ledger import find_latest_log, find_log_size, list_entries_in_range

#: Time limit for the axis to finish all work after the last fault.
RECOVERY_TIMEOUT_S: Final = 180.0
#: Time limit for all queues to have a leader after the last fault.
LEADER_TIMEOUT_S: Final = 30.0
#: How often a kind of fault is tried until it really happens.
_MAX_FAULT_ATTEMPTS: Final = 4
_UNFINISHED_STATES: Final = ("held", "routed", "fetched", "parked")


@dataclass(slots=True)
class SoakReport:
    """The results of a soak test."""

    seed: int
    minutes: float
    figures: dict[str, Any] = field(default_factory=dict)
    faults: Counter[str] = field(default_factory=Counter)  #: by kind; those that really happened
    failed_faults: Counter[str] = field(default_factory=Counter)  #: faults that failed to happen
    wrong: list[str] = field(default_factory=list)

    @property
    def verdict(self) -> str:
        """The overall result: PASS, FAIL or INVALID.

        INVALID means that at least one kind of fault never occurred.
        """
        if self.wrong:
            return "FAIL"
        return "INVALID" if set(SOAK_FAULTS) - set(self.faults) else "PASS"

    def to_json(self) -> dict[str, Any]:
        """Return the report as a JSON object."""
        return {
            "verdict": self.verdict,
            "seed": self.seed,
            "minutes": self.minutes,
            **self.figures,
            "faults": dict(sorted(self.faults.items())),
            "faults_that_did_not_happen": dict(sorted(self.failed_faults.items())),
            "wrong": self.wrong[:50],
        }


def run_soak_test(
    home: Path,
    *,
    minutes: float,
    seed: int,
    rate: float,
    pause_s: tuple[float, float] = (2.0, 8.0),
    say: Callable[[str], None] = lambda _line: None,
) -> SoakReport:
    """Run the soak test for the given number of minutes and return its report.

    Raises:
        NoRabbitMQError, NoPostgreSQLError: the server is not installed.
    """
    rng = random.Random(seed)  # noqa: S311  not used for security
    report = SoakReport(seed=seed, minutes=minutes)
    with run_soak_installation(home) as installation:
        offices = ChaosOfficeSimulator(installation, rate=rate, chance=random.Random(seed + 1))  # noqa: S311
        asyncio.run(
            _run_faults_under_load(installation, offices, report, minutes, rng, pause_s, say)
        )
        evaluate_run(installation, offices, report)
    return report


async def _run_faults_under_load(
    installation: SoakInstallation,
    offices: ChaosOfficeSimulator,
    report: SoakReport,
    minutes: float,
    chance: random.Random,
    pause_s: tuple[float, float],
    say: Callable[[str], None],
) -> None:
    sending, receiving = asyncio.Event(), asyncio.Event()
    supervising = asyncio.create_task(_restart_dead_processes(installation, receiving))
    senders = [
        asyncio.create_task(offices.send(sending)),
        asyncio.create_task(offices.collect_verdicts(sending)),
    ]
    receivers = [
        asyncio.create_task(offices.receive(name, receiving)) for name in RECEIVING_SYSTEMS
    ]
    receivers.append(asyncio.create_task(installation.endpoint.serve(receiving)))
    until = time.monotonic() + minutes * 60
    # Every kind of fault once in random order, then random ones.
    schedule = chance.sample(sorted(SOAK_FAULTS), len(SOAK_FAULTS))
    while time.monotonic() < until or schedule:
        await asyncio.sleep(chance.uniform(*pause_s))
        name = schedule.pop() if schedule else chance.choice(sorted(SOAK_FAULTS))
        happened = await asyncio.to_thread(SOAK_FAULTS[name], installation, chance)
        (report.faults if happened else report.failed_faults)[name] += 1
        if not report.faults[name] and report.failed_faults[name] < _MAX_FAULT_ATTEMPTS:
            schedule.insert(0, name)  # hidden by the effects of the previous fault; retry it
        say(f"{name}: {'yes' if happened else 'NO'}; {len(offices.truth.sent)} sent")
        for task in (*senders, *receivers, supervising):
            if task.done():
                task.result()  # an exception in a simulated office is a bug of this test
    sending.set()
    await asyncio.gather(*senders)
    await _wait_for_recovery(installation, offices, report, say)
    receiving.set()
    await asyncio.gather(*receivers)
    supervising.cancel()
    await asyncio.gather(supervising, return_exceptions=True)
    (
        report.figures["parked_notices"],
        report.figures["unrouted_notices"],
    ) = await count_parked_and_unrouted(installation)


async def _wait_for_recovery(
    installation: SoakInstallation,
    offices: ChaosOfficeSimulator,
    report: SoakReport,
    say: Callable[[str], None],
) -> None:
    """Wait until the installation has finished all pending work without intervention.

    The only intervention is the one that ``axis doctor`` advises if a kill left a queue without a
    leader. This is checked first, and the time limit starts afterwards.
    """
    installation.amqp.mode = installation.database.mode = ProxyMode.PASS
    began = time.monotonic()
    restarted = not await are_all_queues_available(installation)
    if restarted:
        say("restarting RabbitMQ because a queue has no leader")
        await asyncio.to_thread(installation.rabbitmq.kill)
        await asyncio.to_thread(installation.rabbitmq.start)
        if not await are_all_queues_available(installation):
            say("deleting the queues that still have no leader")
            await asyncio.to_thread(delete_leaderless_queues, installation.rabbitmq)
            await are_all_queues_available(installation)  # declares them again
    until = time.monotonic() + RECOVERY_TIMEOUT_S
    while time.monotonic() < until:
        left = await offices.poll_verdicts()
        waiting = await asyncio.to_thread(count_unfinished, installation)
        if not left and waiting == 0:
            break
        say(
            f"waiting for recovery: {left} packages have no validation result; {waiting} "
            "deliveries and ledger entries are pending"
        )
        await asyncio.sleep(2)
    else:
        report.wrong.append(
            f"recovery did not finish within {RECOVERY_TIMEOUT_S:.0f} s of the last fault"
        )
    report.figures["healing_s"] = round(time.monotonic() - began, 1)
    report.figures["rabbitmq_restarted"] = int(restarted)


async def _restart_dead_processes(installation: SoakInstallation, stop: asyncio.Event) -> None:
    """Restart processes that died, as ``axis serve`` does."""
    while not stop.is_set():
        installation.supervisor.restart_exited()
        await asyncio.sleep(0.2)


def count_unfinished(installation: ChaosInstallation) -> int | None:
    """Return the number of open deliveries and unsequenced ledger entries.

    The result is None if the database does not respond.
    """
    try:
        with transaction(installation.engine) as connection:
            return int(
                connection.scalar(
                    sa.text(
                        "select (select count(*) from delivery where state in "
                        "('held', 'routed', 'fetched', 'parked') and system_id <> 'soak-sender')"
                        " + (select count(*) from ledger_inbox)"
                    )
                )
                or 0
            )
    except AxisError:
        return None


async def are_all_queues_available(installation: SoakInstallation) -> bool:
    """Return whether all RabbitMQ queues respond.

    A quorum queue does not respond while it has no leader.
    """
    queues = [get_intake_queue(lane) for lane in PriorityLane]
    queues += [
        get_system_queue(system, lane) for system in RECEIVING_SYSTEMS for lane in PriorityLane
    ]
    try:
        async with (
            asyncio.timeout(LEADER_TIMEOUT_S),
            open_connection(installation.settings.amqp.url, name="soak, looks") as connection,
        ):
            channel = await open_channel(connection, confirms=False)
            # RabbitMQ's data may have just been deleted.
            await declare_topology(channel)
            await declare_system_queues(channel, sorted(RECEIVING_SYSTEMS))
            for queue in queues:
                await take_message(channel, queue)
    except (AxisError, TimeoutError):
        return False
    return True


def delete_leaderless_queues(rabbitmq: PrivateRabbitMQ) -> None:
    """Delete the queues of the default virtual host that have no leader.

    A queue never holds its first election if RabbitMQ is killed while it creates the queue.
    """
    leaderless = rabbitmq.rabbitmqctl(
        "eval",
        '[element(4, amqqueue:get_name(Q)) || Q <- rabbit_amqqueue:list(<<"/">>), '
        "amqqueue:get_type(Q) == rabbit_quorum_queue, "
        "ra_leaderboard:lookup_leader(element(1, amqqueue:get_pid(Q))) == undefined].",
    )
    for name in re.findall(r'<<"([^"]+)">>', leaderless):
        rabbitmq.rabbitmqctl("delete_queue", name)


async def count_parked_and_unrouted(installation: ChaosInstallation) -> tuple[int, int]:
    """Count the parked notices and the unrouted notices."""
    async with open_connection(installation.settings.amqp.url, name="soak, counts") as connection:
        channel = await open_channel(connection, confirms=False)
        parked = await read_queue_counts(channel, PARKED_QUEUE)
        unrouted = await read_queue_counts(channel, UNROUTED_QUEUE)
        return parked.messages, unrouted.messages


def evaluate_run(
    installation: ChaosInstallation, offices: ChaosOfficeSimulator, report: SoakReport
) -> None:
    """Evaluate a fault test and add the results to its report.

    The accepted packages are compared with the received ones, and the ledger is checked.
    """
    truth = offices.truth
    with transaction(installation.engine) as connection:
        rows = connection.execute(
            sa.text(
                "select d.system_id, p.digest, d.state from delivery d"
                " join package p on p.id = d.package_id"
            )
        ).all()
        entries, whole = _check_ledger(connection)
    states = {(row.system_id, bytes(row.digest)): row.state for row in rows}
    acknowledged = [package for package in truth.sent.values() if package.accepted]
    # For each address, where the package may have arrived: several if the office was merged.
    expected = [
        {(system, package.digest) for system in _list_possible_systems(installation, code)}
        for package in acknowledged
        for code in package.to
    ]
    possible = set().union(*expected)
    recalled = {key for key in possible if states.get(key) == "recalled"}
    lost = {
        min(keys)
        for keys in expected
        if not any(truth.kept[key] for key in keys) and recalled.isdisjoint(keys)
    }
    twice = {min(keys) for keys in expected if sum(truth.kept[key] for key in keys) > 1}
    from_nothing = {key for key in truth.kept if key not in possible}
    waiting = {key for key in possible if states.get(key) in _UNFINISHED_STATES}
    given_out = {key for key in recalled if truth.kept[key]}
    report.figures |= {
        "papers": len(truth.sent),
        "attempts": sum(package.tries for package in truth.sent.values()),
        "answered_by_gateway": truth.by_http,
        "accepted": len(acknowledged),
        "refused": sum(package.accepted is False for package in truth.sent.values()),
        "unanswered": sum(package.accepted is None for package in truth.sent.values()),
        "deliveries": len(expected),
        "to_offices_that_ended": sum(
            code in installation.reform.after for p in acknowledged for code in p.to
        ),
        "received": sum(truth.kept.values()),
        "recalled": len(recalled),
        "lost": len(lost),
        "duplicated": len(twice) + len(rows) - len(states),
        "left_waiting": len(waiting),
        "from_nothing": len(from_nothing),
        "notices_pushed": installation.endpoint.notices,
        "repeats_seen": truth.repeats,
        "outages_seen": truth.outages,
        "ledger_entries": entries,
    }
    report.wrong += truth.wrong
    for name, keys in (
        ("lost", lost),
        ("duplicated", twice),
        ("still pending", waiting),
        ("delivered unexpectedly", from_nothing),
        ("delivered despite a recall", given_out),
    ):
        report.wrong += [
            f"{name}: package {digest.hex()} at system {system}" for system, digest in sorted(keys)
        ]
    if report.figures["unanswered"]:
        report.wrong.append(f"{report.figures['unanswered']} packages have no validation result")
    if report.figures["duplicated"]:
        report.wrong.append("a package was delivered twice to the same system")
    if not whole:
        report.wrong.append("the ledger is incomplete")
    # The consistency check of the product must agree: it reads database, bodies and ledger.
    bodies = open_configured_body_store(installation.settings)
    sealer = open_sealer(installation.settings)
    findings = list(check_consistency(installation.engine, bodies, sealer, deep=True))
    report.figures["contradictions"] = len(findings)
    report.wrong += [f"{finding.invariant} {finding.what}: {finding.name}" for finding in findings]


def _list_possible_systems(installation: ChaosInstallation, code: str) -> set[str]:
    return (
        {SYSTEM_BY_CODE[code]}
        if code in SYSTEM_BY_CODE
        else installation.reform.list_possible_systems(code)
    )


def _check_ledger(connection: sa.Connection) -> tuple[int, bool]:
    """Check the ledger's indexes and leaf hashes.

    Return the number of entries and whether the check passed.
    """
    log = find_latest_log(connection)
    size = find_log_size(connection, log) or 0 if log is not None else 0
    if log is None:
        return 0, False
    places, right = [], True
    for entry in list_entries_in_range(connection, log, 0, size):
        places.append(entry.leaf_index)
        right = right and hash_leaf(entry.leaf) == entry.leaf_hash
    return size, right and places == list(range(size))
