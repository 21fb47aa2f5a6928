"""The faults that a soak test injects.

Each function injects one fault, ends it, and returns whether it really happened.
"""

from __future__ import annotations

import asyncio
import os
import random
import shutil
import signal
import time
from collections.abc import Callable, Mapping
from datetime import UTC, datetime, timedelta
from typing import Final

from adapters.tools.chaos.installation import SoakInstallation
from adapters.tools.proxy import FaultInjectingProxy, ProxyMode
from axis.errors import AxisError
from axis.services.installation.resources import open_body_store, open_sealer
from axis.store.alarms import select_alarms
from axis.store.engine import transaction
from axis.workers.scheduler.process import SchedulerProcess

#: Shortest and longest duration of a fault, in seconds.
FAULT_DURATION_RANGE_S: Final = (1.0, 4.0)


def create_kill_fault(name: str) -> Callable[[SoakInstallation, random.Random], bool]:
    """Return a fault that kills the named process, which the supervisor then restarts."""

    def kill(installation: SoakInstallation, _rng: random.Random) -> bool:
        # It may still be restarting after the previous fault.
        _wait_until(lambda: name in installation.supervisor.process_ids())
        pid = installation.supervisor.process_ids().get(name)
        if pid is None:
            return False
        os.kill(pid, signal.SIGKILL)
        return _wait_until(
            lambda: installation.supervisor.process_ids().get(name) not in {None, pid}
        )

    return kill


def kill_rabbitmq(installation: SoakInstallation, chance: random.Random) -> bool:
    """Kill RabbitMQ and restart it with its existing data."""
    installation.rabbitmq.kill()
    gone = not installation.rabbitmq.is_running
    _sleep_random_duration(chance)
    installation.rabbitmq.start()
    return gone and installation.rabbitmq.is_running


def kill_postgresql(installation: SoakInstallation, chance: random.Random) -> bool:
    """Kill PostgreSQL and restart it with its existing data."""
    installation.postgresql.kill()
    gone = not installation.postgresql.is_running
    _sleep_random_duration(chance)
    installation.postgresql.start()
    return gone and installation.postgresql.is_running


def reset_rabbitmq_connections(installation: SoakInstallation, _rng: random.Random) -> bool:
    """Reset all connections to RabbitMQ."""
    return _wait_until(lambda: installation.amqp.reset_connections() > 0)


def reset_postgresql_connections(installation: SoakInstallation, _rng: random.Random) -> bool:
    """Reset all connections to PostgreSQL."""
    return _wait_until(lambda: installation.database.reset_connections() > 0)


def blackhole_rabbitmq(installation: SoakInstallation, chance: random.Random) -> bool:
    """Drop all traffic to and from RabbitMQ, then reset the connections."""
    return _drop_bytes(installation.amqp, ProxyMode.BLACKHOLE, chance)


def drop_rabbitmq_responses(installation: SoakInstallation, chance: random.Random) -> bool:
    """Drop all responses from RabbitMQ.

    Published messages still arrive, but their publisher confirms are lost.
    """
    return _drop_bytes(installation.amqp, ProxyMode.DEAF, chance)


def blackhole_postgresql(installation: SoakInstallation, chance: random.Random) -> bool:
    """Drop all traffic to and from PostgreSQL, then reset the connections."""
    return _drop_bytes(installation.database, ProxyMode.BLACKHOLE, chance)


def _drop_bytes(proxy: FaultInjectingProxy, mode: ProxyMode, rng: random.Random) -> bool:
    before = proxy.seen.swallowed_bytes
    proxy.mode = mode
    _sleep_random_duration(rng)
    # After the previous fault, all processes may be waiting to connect again.
    dropped = _wait_until(lambda: proxy.seen.swallowed_bytes > before)
    proxy.mode = ProxyMode.PASS
    proxy.reset_connections()
    return dropped


def drop_commit_response(installation: SoakInstallation, _rng: random.Random) -> bool:
    """Let a COMMIT take effect but drop the database's response."""
    before = installation.database.seen.lost_commits
    installation.database.drop_next_commit_response()
    return _wait_until(lambda: installation.database.seen.lost_commits > before)


def raise_memory_alarm(installation: SoakInstallation, chance: random.Random) -> bool:
    """Raise RabbitMQ's memory alarm, which blocks all publishers."""
    installation.rabbitmq.rabbitmqctl("set_vm_memory_high_watermark", "absolute", "1MB")
    seen = _wait_until(
        lambda: "memory" in installation.rabbitmq.rabbitmqctl("eval", "rabbit_alarm:get_alarms().")
    )
    _sleep_random_duration(chance)
    installation.rabbitmq.rabbitmqctl("set_vm_memory_high_watermark", "0.4")
    return seen


def hide_body_store(installation: SoakInstallation, chance: random.Random) -> bool:
    """Temporarily move the body store away to simulate an unmounted disk."""
    bodies = installation.settings.path(installation.settings.bodies.path)
    aside = bodies.with_name("bodies.aside")
    bodies.rename(aside)
    bodies.mkdir(exist_ok=True)  # the mount point
    open_body_store(installation.settings)  # like a process that starts now
    _sleep_random_duration(chance)
    shutil.rmtree(bodies)  # mounting hides what was written there
    aside.rename(bodies)
    return True


def delete_rabbitmq_data(installation: SoakInstallation, chance: random.Random) -> bool:
    """Kill RabbitMQ, delete its data and restart it."""
    installation.rabbitmq.kill()
    data = installation.rabbitmq.folder / "data"
    there = any(data.iterdir())
    shutil.rmtree(data)
    _sleep_random_duration(chance)
    installation.rabbitmq.start()
    return there and installation.rabbitmq.is_running


def run_scheduler_in_future(installation: SoakInstallation, _rng: random.Random) -> bool:
    """Run the scheduler once with its clock set a year ahead."""
    settings = installation.settings
    sealer = open_sealer(settings)
    ahead = SchedulerProcess(
        installation.engine,
        settings,
        sealer,
        clock=lambda: datetime.now(UTC) + timedelta(days=365),
    )

    def happened() -> bool:
        try:
            asyncio.run(ahead.run_round())
            with transaction(installation.engine) as connection:
                return "clock.gap" in {
                    raised.code for raised in select_alarms(connection, over=True)
                }
        except AxisError:  # the database is still unavailable
            return False

    return _wait_until(happened)


def reorganise_office(installation: SoakInstallation, chance: random.Random) -> bool:
    """Merge or split an office while documents are being delivered to it."""
    ended = len(installation.reform.after)

    def happened() -> bool:
        try:
            installation.reform.reorganise_commune(installation.engine, chance)
        except AxisError:  # the database is still unavailable
            return False
        return True

    return _wait_until(happened) and len(installation.reform.after) > ended


SOAK_FAULTS: Final[Mapping[str, Callable[[SoakInstallation, random.Random], bool]]] = {
    "relay killed": create_kill_fault("relay-0"),
    "other relay killed": create_kill_fault("relay-1"),
    "notary killed": create_kill_fault("notary"),
    "clock killed": create_kill_fault("clock"),
    "gateway killed": create_kill_fault("gateway"),
    "courier killed": create_kill_fault("courier"),
    "RabbitMQ killed": kill_rabbitmq,
    "PostgreSQL killed": kill_postgresql,
    "RabbitMQ cut": reset_rabbitmq_connections,
    "PostgreSQL cut": reset_postgresql_connections,
    "RabbitMQ swallowed": blackhole_rabbitmq,
    "PostgreSQL swallowed": blackhole_postgresql,
    "confirms lost": drop_rabbitmq_responses,
    "COMMIT's answer lost": drop_commit_response,
    "memory alarm": raise_memory_alarm,
    "bodies away": hide_body_store,
    "RabbitMQ's data deleted": delete_rabbitmq_data,
    "a clock a year ahead": run_scheduler_in_future,
    "office merged or divided": reorganise_office,
}


def _sleep_random_duration(rng: random.Random) -> None:
    time.sleep(rng.uniform(*FAULT_DURATION_RANGE_S))


def _wait_until(condition: Callable[[], bool], *, timeout_s: float = 30.0) -> bool:
    """Wait for a condition and return whether it became true before the timeout."""
    until = time.monotonic() + timeout_s
    while time.monotonic() < until:
        if condition():
            return True
        time.sleep(0.05)
    return False
