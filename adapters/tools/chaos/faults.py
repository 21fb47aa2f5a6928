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
from adapters.tools.chaos.proxy import Mode, Proxy
from axis.errors import AxisError
from axis.services.installation.resources import open_bodies, open_sealer
from axis.store.alarms import alarms
from axis.store.engine import transaction
from axis.workers.scheduler.process import Clock

#: Shortest and longest duration of a fault, in seconds.
SPAN_S: Final = (1.0, 4.0)


def kill_process(name: str) -> Callable[[SoakInstallation, random.Random], bool]:
    """Return a fault that kills an axis process, which the supervisor then restarts."""

    def kill(installation: SoakInstallation, _rng: random.Random) -> bool:
        # It may still be restarting after the previous fault.
        _until(lambda: name in installation.supervisor.process_ids())
        pid = installation.supervisor.process_ids().get(name)
        if pid is None:
            return False
        os.kill(pid, signal.SIGKILL)
        return _until(lambda: installation.supervisor.process_ids().get(name) not in {None, pid})

    return kill


def kill_rabbitmq(installation: SoakInstallation, chance: random.Random) -> bool:
    """Kill RabbitMQ and restart it on the same data."""
    installation.rabbitmq.kill()
    gone = not installation.rabbitmq.is_running
    _last(chance)
    installation.rabbitmq.start()
    return gone and installation.rabbitmq.is_running


def kill_postgresql(installation: SoakInstallation, chance: random.Random) -> bool:
    """Kill all processes of PostgreSQL and restart it on the same data."""
    installation.postgresql.kill()
    gone = not installation.postgresql.is_running
    _last(chance)
    installation.postgresql.start()
    return gone and installation.postgresql.is_running


def cut_rabbitmq(installation: SoakInstallation, _rng: random.Random) -> bool:
    """Reset all connections to RabbitMQ."""
    return _until(lambda: installation.amqp.cut() > 0)


def cut_postgresql(installation: SoakInstallation, _rng: random.Random) -> bool:
    """Reset all connections to PostgreSQL."""
    return _until(lambda: installation.database.cut() > 0)


def blackhole_rabbitmq(installation: SoakInstallation, chance: random.Random) -> bool:
    """Drop all bytes between the axis and RabbitMQ, then reset the connections."""
    return _drop_bytes(installation.amqp, Mode.BLACKHOLE, chance)


def deafen_rabbitmq(installation: SoakInstallation, chance: random.Random) -> bool:
    """Drop all bytes from RabbitMQ, so that confirms are lost but messages arrive."""
    return _drop_bytes(installation.amqp, Mode.DEAF, chance)


def blackhole_postgresql(installation: SoakInstallation, chance: random.Random) -> bool:
    """Drop all bytes between the axis and PostgreSQL, then reset the connections."""
    return _drop_bytes(installation.database, Mode.BLACKHOLE, chance)


def _drop_bytes(proxy: Proxy, mode: Mode, rng: random.Random) -> bool:
    before = proxy.seen.swallowed_bytes
    proxy.mode = mode
    _last(rng)
    # After the previous fault, all processes may be waiting to connect again.
    dropped = _until(lambda: proxy.seen.swallowed_bytes > before)
    proxy.mode = Mode.PASS
    proxy.cut()
    return dropped


def lose_commit(installation: SoakInstallation, _rng: random.Random) -> bool:
    """Let a COMMIT take effect but drop the database's response."""
    before = installation.database.seen.lost_commits
    installation.database.lose_next_commit()
    return _until(lambda: installation.database.seen.lost_commits > before)


def alarm(installation: SoakInstallation, chance: random.Random) -> bool:
    """Raise RabbitMQ's memory alarm, which blocks all publishers."""
    installation.rabbitmq.rabbitmqctl("set_vm_memory_high_watermark", "absolute", "1MB")
    seen = _until(
        lambda: "memory" in installation.rabbitmq.rabbitmqctl("eval", "rabbit_alarm:get_alarms().")
    )
    _last(chance)
    installation.rabbitmq.rabbitmqctl("set_vm_memory_high_watermark", "0.4")
    return seen


def hide_bodies(installation: SoakInstallation, chance: random.Random) -> bool:
    """Move the body store away, as if its disk were not mounted, and back."""
    bodies = installation.settings.path(installation.settings.bodies.path)
    aside = bodies.with_name("bodies.aside")
    bodies.rename(aside)
    bodies.mkdir(exist_ok=True)  # the mount point
    open_bodies(installation.settings)  # like a process that starts now
    _last(chance)
    shutil.rmtree(bodies)  # mounting hides what was written there
    aside.rename(bodies)
    return True


def delete_queues(installation: SoakInstallation, chance: random.Random) -> bool:
    """Delete all data of RabbitMQ and restart it empty."""
    installation.rabbitmq.kill()
    data = installation.rabbitmq.folder / "data"
    there = any(data.iterdir())
    shutil.rmtree(data)
    _last(chance)
    installation.rabbitmq.start()
    return there and installation.rabbitmq.is_running


def run_ahead(installation: SoakInstallation, _rng: random.Random) -> bool:
    """Run one round of a scheduler whose clock is a year ahead."""
    settings = installation.settings
    sealer = open_sealer(settings)
    ahead = Clock(
        installation.engine,
        settings,
        sealer,
        clock=lambda: datetime.now(UTC) + timedelta(days=365),
    )

    def happened() -> bool:
        try:
            asyncio.run(ahead.round())
            with transaction(installation.engine) as connection:
                return "clock.gap" in {raised.code for raised in alarms(connection, over=True)}
        except AxisError:  # the database is still unavailable
            return False

    return _until(happened)


def reorganise(installation: SoakInstallation, chance: random.Random) -> bool:
    """Merge or split an office while documents are being delivered to it."""
    ended = len(installation.reform.after)

    def happened() -> bool:
        try:
            installation.reform.happen(installation.engine, chance)
        except AxisError:  # the database is still unavailable
            return False
        return True

    return _until(happened) and len(installation.reform.after) > ended


FAULTS: Final[Mapping[str, Callable[[SoakInstallation, random.Random], bool]]] = {
    "relay killed": kill_process("relay-0"),
    "other relay killed": kill_process("relay-1"),
    "notary killed": kill_process("notary"),
    "clock killed": kill_process("clock"),
    "gateway killed": kill_process("gateway"),
    "courier killed": kill_process("courier"),
    "RabbitMQ killed": kill_rabbitmq,
    "PostgreSQL killed": kill_postgresql,
    "RabbitMQ cut": cut_rabbitmq,
    "PostgreSQL cut": cut_postgresql,
    "RabbitMQ swallowed": blackhole_rabbitmq,
    "PostgreSQL swallowed": blackhole_postgresql,
    "confirms lost": deafen_rabbitmq,
    "COMMIT's answer lost": lose_commit,
    "memory alarm": alarm,
    "bodies away": hide_bodies,
    "RabbitMQ's data deleted": delete_queues,
    "a clock a year ahead": run_ahead,
    "office merged or divided": reorganise,
}


def _last(rng: random.Random) -> None:
    time.sleep(rng.uniform(*SPAN_S))


def _until(condition: Callable[[], bool], *, timeout_s: float = 30.0) -> bool:
    """Wait for a condition and return whether it became true before the timeout."""
    until = time.monotonic() + timeout_s
    while time.monotonic() < until:
        if condition():
            return True
        time.sleep(0.05)
    return False
