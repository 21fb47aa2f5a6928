"""The faults that a cluster test injects.

Each function injects one fault and returns a repair function, which returns whether the fault
really happened. Between the two calls, the installation has to work without the failed component. A
fault includes the steps that an operator takes during it, such as promoting a standby.
"""

from __future__ import annotations

import shutil
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

from adapters.tools.chaos.cluster import NAMES, PROCESSES, WORKING, Cluster
from adapters.tools.chaos.nodes import until
from adapters.tools.chaos.units import SOURCE
from axis.store.lock import held_from, is_held

#: Repairs a fault; returns whether the fault really happened.
Repair = Callable[[], bool]
#: Processes of which one is active and the others stand by.
ALONE: Final = ("notary", "clock")
_PACKAGES: Final = ("axis", "adapters", "migrations", "xsd")


def kill_process(process: str) -> Callable[[Cluster], Repair]:
    """Return a fault that kills an axis process, so that the other machine takes over.

    For the notary and the scheduler, the active instance is killed.
    """

    def happen(cluster: Cluster) -> Repair:
        name = works_on(cluster, process)
        units = cluster.units[name]
        before = units.kill(process, stay=True)

        def repair() -> bool:
            took_over = process not in ALONE or works_on(cluster, process) != name
            units.start(process)
            _await_process(cluster, name, process)
            return bool(before) and took_over

        return repair

    return happen


def works_on(cluster: Cluster, process: str) -> str:
    """Return the machine on which a process is active."""
    if process not in ALONE:
        return WORKING[0]
    until(lambda: is_held(cluster.engine, process), process, cluster.machine(WORKING[0]))
    address = held_from(cluster.engine, process)
    return next((name for name in WORKING if cluster.machine(name).address == address), WORKING[0])


def kill_rabbitmq(cluster: Cluster) -> Repair:
    """Kill the RabbitMQ node that has most connections."""
    node = cluster.rabbitmq[WORKING[0]]
    node.kill()
    gone = not node.is_running

    def repair() -> bool:
        node.start()
        return gone

    return repair


def kill_swift(cluster: Cluster) -> Repair:
    """Kill the object store node of a machine that runs the axis."""
    server = cluster.swift[WORKING[0]]
    server.kill()
    gone = not server.is_running

    def repair() -> bool:
        server.start()
        return gone

    return repair


def kill_standby(cluster: Cluster) -> Repair:
    """Kill one PostgreSQL standby, leaving the other to receive new writes."""
    node = cluster.postgresql[cluster.standbys[0]]
    node.kill()
    gone = not node.is_running

    def repair() -> bool:
        node.start()
        return gone

    return repair


def kill_primary(cluster: Cluster) -> Repair:
    """Kill the PostgreSQL primary and promote a standby, as the documented procedure says."""
    before = cluster.primary
    cluster.postgresql[before].kill()
    cluster.fail_over()

    def repair() -> bool:
        cluster.rejoin(before)
        return cluster.primary != before

    return repair


def unplug_minority(cluster: Cluster) -> Repair:
    """Disconnect a machine that runs neither the primary nor processes of the axis."""
    name = next(name for name in reversed(NAMES) if name != cluster.primary)
    machine = cluster.machine(name)
    machine.unplug()
    # Wait until the majority notices. The isolated node pauses, so it accepts no messages.
    witness = cluster.rabbitmq[next(other for other in NAMES if other != name)]
    until(lambda: witness.running_nodes() == len(NAMES) - 1, "the majority", witness.machine)

    def repair() -> bool:
        machine.plug()
        return True

    return repair


def unplug_primary(cluster: Cluster) -> Repair:
    """Disconnect the machine of the PostgreSQL primary and promote a standby.

    As the documented procedure says, the old primary is ended first. Without a standby it could not
    complete a COMMIT anyway, but clients should not reach it either.
    """
    name = cluster.primary
    machine = cluster.machine(name)
    machine.unplug()
    cluster.postgresql[name].kill()
    cluster.fail_over()

    def repair() -> bool:
        machine.plug()
        cluster.rejoin(name)
        return cluster.primary != name

    return repair


def lose_machine(cluster: Cluster) -> Repair:
    """Kill everything on a machine that runs the axis, as in a power failure."""
    name = next(name for name in WORKING if name != cluster.primary)
    cluster.units[name].kill_all()
    for server in (cluster.rabbitmq[name], cluster.postgresql[name], cluster.swift[name]):
        server.kill()
    gone = not cluster.rabbitmq[name].is_running

    def repair() -> bool:
        cluster.swift[name].start()
        cluster.postgresql[name].start()
        cluster.rabbitmq[name].start()
        cluster.units[name].start()
        return gone

    return repair


def lose_primary_machine(cluster: Cluster) -> Repair:
    """Kill everything on the machine of the PostgreSQL primary and promote a standby."""
    name = cluster.primary
    units = cluster.units.get(name)
    if units is not None:
        units.kill_all()
    cluster.rabbitmq[name].kill()
    cluster.swift[name].kill()
    cluster.postgresql[name].kill()
    cluster.fail_over()

    def repair() -> bool:
        cluster.swift[name].start()
        cluster.rabbitmq[name].start()
        cluster.rejoin(name)
        if units is not None:
            units.start()
        return cluster.primary != name

    return repair


def restart_all(cluster: Cluster) -> Repair:
    """Restart every server and process in turn, each with an orderly shutdown."""
    stopped_cleanly = True
    for name in NAMES:
        cluster.rabbitmq[name].stop()
        cluster.rabbitmq[name].start()
        cluster.await_whole()
        cluster.swift[name].stop()
        cluster.swift[name].start()
        cluster.await_whole()
    for name in (*cluster.standbys, cluster.primary):
        cluster.postgresql[name].stop()
        cluster.postgresql[name].start()
        cluster.await_whole()
    for name in WORKING:
        for process in PROCESSES:
            stopped_cleanly = cluster.units[name].restart(process) and stopped_cleanly
            _await_process(cluster, name, process)
    return lambda: stopped_cleanly


def upgrade_all(cluster: Cluster) -> Repair:
    """Switch to another copy of the code, machine by machine, as in a rolling upgrade."""
    code = cluster.home / "next"
    if not code.exists():
        for package in _PACKAGES:
            unwanted = shutil.ignore_patterns("__pycache__")
            shutil.copytree(SOURCE / package, code / package, ignore=unwanted)
        shutil.copy(SOURCE / "cli.py", code)
    for name in WORKING:
        units = cluster.units[name]
        units.source = code
        for process in PROCESSES:
            units.restart(process)
            _await_process(cluster, name, process)

    def repair() -> bool:
        return all(
            _source_of(cluster.units[name].process_id(process)) == code
            for name in WORKING
            for process in PROCESSES
        )

    return repair


def _await_process(cluster: Cluster, name: str, process: str) -> None:
    units = cluster.units[name]
    until(lambda: units.process_id(process) is not None, process, units.machine)
    if process in ALONE:
        until(lambda: is_held(cluster.engine, process), process, units.machine)


def _source_of(process_id: int | None) -> Path | None:
    """Return the folder of the code that a process runs."""
    try:
        environment = Path(f"/proc/{process_id}/environ").read_bytes().split(b"\0")
    except OSError:
        return None
    paths = [variable for variable in environment if variable.startswith(b"PYTHONPATH=")]
    return Path(paths[0].partition(b"=")[2].decode()) if paths else None


#: All faults in the order in which they run. Each starts on a healthy cluster.
FAULTS: Final[Mapping[str, Callable[[Cluster], Repair]]] = {
    "gateway killed": kill_process("gateway"),
    "relay killed": kill_process("relay"),
    "courier killed": kill_process("courier"),
    "notary killed, standby takes over": kill_process("notary"),
    "clock killed, standby takes over": kill_process("clock"),
    "RabbitMQ node killed": kill_rabbitmq,
    "object store node killed": kill_swift,
    "PostgreSQL standby killed": kill_standby,
    "PostgreSQL primary killed, standby promoted": kill_primary,
    "minority cut off": unplug_minority,
    "machine of the primary cut off": unplug_primary,
    "machine lost": lose_machine,
    "machine of the primary lost": lose_primary_machine,
    "rolling restart": restart_all,
    "rolling upgrade": upgrade_all,
}
