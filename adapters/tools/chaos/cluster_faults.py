"""The faults that a cluster test injects.

Each function injects one fault and returns a repair function, which returns whether the fault
really happened. Between the two calls, the installation has to work without the failed component.
Only Patroni promotes a standby.
"""

from __future__ import annotations

import os
import shutil
import signal
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from pathlib import Path
from time import monotonic, sleep
from typing import Final

import sqlalchemy as sa

from adapters.tools.chaos.cluster import (
    MACHINE_NAMES,
    PROCESS_NAMES,
    WORKER_MACHINES,
    SimulatedCluster,
)
from adapters.tools.chaos.nodes import ServerNode, wait_for_condition
from adapters.tools.chaos.units import SOURCE_ROOT
from adapters.tools.servers.swift import PrivateSwift
from axis.store.engine import transaction
from axis.store.lock import find_lock_holder_address, is_role_lock_held
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.webhooks import WEBHOOK_PUSH

#: Repairs a fault; returns whether the fault really happened.
RepairFunction = Callable[[], bool]
#: Processes of which one is active and the others stand by.
SINGLETON_PROCESSES: Final = ("notary", "clock")
_SOURCE_PACKAGES: Final = ("axis", "adapters", "migrations", "xsd")


def create_kill_fault(process: str) -> Callable[[SimulatedCluster], RepairFunction]:
    """Return a fault that kills the named process so that another machine takes over.

    For the notary and the scheduler, the active instance is killed.
    """

    def happen(cluster: SimulatedCluster) -> RepairFunction:
        name = find_active_machine(cluster, process)
        units = cluster.units[name]
        before = units.kill(process, stay=True)

        def repair() -> bool:
            took_over = (
                process not in SINGLETON_PROCESSES or find_active_machine(cluster, process) != name
            )
            units.start(process)
            _wait_for_process(cluster, name, process)
            return bool(before) and took_over

        return repair

    return happen


def find_active_machine(cluster: SimulatedCluster, process: str) -> str:
    """Return the machine on which a process is active."""
    if process not in SINGLETON_PROCESSES:
        return WORKER_MACHINES[0]
    wait_for_condition(
        lambda: is_role_lock_held(cluster.engine, process),
        process,
        cluster.get_machine(WORKER_MACHINES[0]),
    )
    address = find_lock_holder_address(cluster.engine, process)
    return next(
        (name for name in WORKER_MACHINES if cluster.get_machine(name).address == address),
        WORKER_MACHINES[0],
    )


def _kill_server(server: ServerNode | PrivateSwift) -> RepairFunction:
    server.kill()
    gone = not server.is_running

    def repair() -> bool:
        server.start()
        return gone

    return repair


def kill_rabbitmq(cluster: SimulatedCluster) -> RepairFunction:
    """Kill the RabbitMQ node that has most connections."""
    return _kill_server(cluster.rabbitmq[WORKER_MACHINES[0]])


def kill_swift(cluster: SimulatedCluster) -> RepairFunction:
    """Kill the object store node of a machine that runs the axis."""
    return _kill_server(cluster.swift[WORKER_MACHINES[0]])


def kill_standby(cluster: SimulatedCluster) -> RepairFunction:
    """Kill one PostgreSQL standby, leaving the other to receive new writes."""
    return _kill_server(cluster.postgresql[cluster.standbys[0]])


def kill_primary(cluster: SimulatedCluster) -> RepairFunction:
    """Kill the PostgreSQL primary together with its Patroni."""
    before = cluster.primary
    cluster.postgresql[before].kill()
    cluster.fail_over()

    def repair() -> bool:
        cluster.rejoin(before)
        return cluster.primary != before

    return repair


def stall_and_kill_primary(cluster: SimulatedCluster) -> RepairFunction:
    """Kill the primary after its replication has stood still for three seconds."""
    for (process_id,) in cluster.postgresql[cluster.primary].execute(
        "select pid from pg_stat_replication"
    ):
        os.kill(process_id, signal.SIGSTOP)
    sleep(3)
    return kill_primary(cluster)


def stop_etcd(cluster: SimulatedCluster) -> RepairFunction:
    """Kill all of etcd for longer than the primary's lease lasts."""
    repairs = [_kill_server(node) for node in cluster.etcd.values()]
    sleep(20)
    return lambda: sum(repair() for repair in repairs) == len(repairs)


def disconnect_minority(cluster: SimulatedCluster) -> RepairFunction:
    """Disconnect a machine that runs neither the PostgreSQL primary nor any workers."""
    name = next(name for name in reversed(MACHINE_NAMES) if name != cluster.primary)
    machine = cluster.get_machine(name)
    machine.disconnect()
    # Wait until the majority notices. The isolated node pauses, so it accepts no messages.
    witness = cluster.rabbitmq[next(other for other in MACHINE_NAMES if other != name)]
    wait_for_condition(
        lambda: witness.count_running_nodes() == len(MACHINE_NAMES) - 1,
        "detection of the network partition",
        witness.machine,
    )

    def repair() -> bool:
        machine.reconnect()
        return True

    return repair


def disconnect_primary(cluster: SimulatedCluster) -> RepairFunction:
    """Disconnect the machine of the PostgreSQL primary, on which everything keeps running."""
    name = cluster.primary
    machine = cluster.get_machine(name)
    machine.disconnect()
    cluster.fail_over()

    def repair() -> bool:
        # A paused node of RabbitMQ 3.10 can hang while it rejoins, so the manual restarts it.
        restart = _kill_server(cluster.rabbitmq[name])
        machine.reconnect()
        return restart() and cluster.primary != name

    return repair


def crash_worker_machine(cluster: SimulatedCluster) -> RepairFunction:
    """Simulate a power failure by killing all processes on a worker machine."""
    return _crash_machine(cluster, next(m for m in WORKER_MACHINES if m != cluster.primary))


def _crash_machine(cluster: SimulatedCluster, name: str) -> RepairFunction:
    if name in cluster.units:
        cluster.units[name].kill_all()
    for server in (
        cluster.rabbitmq[name],
        cluster.postgresql[name],
        cluster.swift[name],
        cluster.etcd[name],
    ):
        server.kill()
    gone = not cluster.rabbitmq[name].is_running

    def repair() -> bool:
        cluster.etcd[name].start()
        cluster.postgresql[name].start()
        cluster.rabbitmq[name].start()
        cluster.swift[name].start()
        if name in cluster.units:
            cluster.units[name].start()
        return gone

    return repair


def create_vanishing_fault(process: str) -> Callable[[SimulatedCluster], RepairFunction]:
    """Return a fault in which a process's machine vanishes without closing its connections.

    The fault measures how long it takes until the other machine has taken over the role.
    """

    def happen(cluster: SimulatedCluster) -> RepairFunction:
        name, other = sorted(WORKER_MACHINES, key=lambda machine: machine == cluster.primary)
        machine = cluster.get_machine(name)
        if process in SINGLETON_PROCESSES and find_active_machine(cluster, process) != name:
            cluster.units[other].kill(process, stay=True)
            wait_for_condition(lambda: _holds_lock(cluster, process, name), process, machine)
            cluster.units[other].start(process)
        wait_for_condition(lambda: _has_sessions(cluster, name), process, machine)
        machine.disconnect()
        began, since = monotonic(), datetime.now(UTC)
        restart = _crash_machine(cluster, name)
        wait_for_condition(
            lambda: (
                _holds_lock(cluster, process, other)
                if process in SINGLETON_PROCESSES
                else _has_worked(cluster, process, since)
                and not _has_sessions(cluster, name, locking=True)
            ),
            f"the failover of the {process}",
            cluster.get_machine(other),
        )
        cluster.failover_s = monotonic() - began

        def repair() -> bool:
            machine.reconnect()
            return restart()

        return repair

    return happen


def _holds_lock(cluster: SimulatedCluster, process: str, name: str) -> bool:
    return find_lock_holder_address(cluster.engine, process) == cluster.get_machine(name).address


def _has_sessions(cluster: SimulatedCluster, name: str, *, locking: bool = False) -> bool:
    """Return whether PostgreSQL has sessions of a machine, or only those that hold locks.

    A session that had not yet set its keepalive parameters outlives its machine. It holds no locks,
    so it does not delay a failover.
    """
    query = "select host(client_addr) from pg_stat_activity where backend_type = 'client backend'"
    if locking:
        query += " and pid in (select pid from pg_locks)"
    addresses = cluster.postgresql[cluster.primary].execute(query)
    return (cluster.get_machine(name).address,) in addresses


def _has_worked(cluster: SimulatedCluster, process: str, since: datetime) -> bool:
    """Return whether a role has completed any work that began after a given time."""
    submitted = PACKAGE.c.received_at > since
    evidence = {
        "gateway": sa.exists().where(submitted, PACKAGE.c.door == "rest"),
        "relay": sa.exists().where(submitted),
        "hub": sa.exists().where(
            DELIVERY.c.routed_at > since,
            DELIVERY.c.system_id.in_(list(cluster.hub_urls)),
            DELIVERY.c.fetched_at.is_not(None),
        ),
        "courier": sa.exists().where(
            DELIVERY.c.routed_at > since,
            WEBHOOK_PUSH.c.delivery_id == DELIVERY.c.id,
            WEBHOOK_PUSH.c.told_at.is_not(None),
        ),
    }
    with transaction(cluster.engine) as connection:
        return bool(connection.scalar(sa.select(evidence[process])))


def crash_primary_machine(cluster: SimulatedCluster) -> RepairFunction:
    """Kill all processes on the machine of the PostgreSQL primary."""
    repair = _crash_machine(cluster, cluster.primary)
    cluster.fail_over()
    return repair


def run_rolling_restart(cluster: SimulatedCluster) -> RepairFunction:
    """Gracefully restart every server and process, one at a time."""
    stopped_cleanly = True
    for name in MACHINE_NAMES:
        cluster.rabbitmq[name].stop()
        cluster.rabbitmq[name].start()
        cluster.wait_until_healthy()
        cluster.swift[name].stop()
        cluster.swift[name].start()
        cluster.wait_until_healthy()
    for name in (*cluster.standbys, cluster.primary):
        cluster.postgresql[name].stop()
        cluster.postgresql[name].start()
        cluster.wait_until_healthy()
    for name in WORKER_MACHINES:
        for process in PROCESS_NAMES:
            stopped_cleanly = cluster.units[name].restart(process) and stopped_cleanly
            _wait_for_process(cluster, name, process)
    return lambda: stopped_cleanly


def run_rolling_upgrade(cluster: SimulatedCluster) -> RepairFunction:
    """Simulate a rolling upgrade by moving each machine in turn to a new copy of the code."""
    code = cluster.home / "next"
    if not code.exists():
        for package in _SOURCE_PACKAGES:
            unwanted = shutil.ignore_patterns("__pycache__")
            shutil.copytree(SOURCE_ROOT / package, code / package, ignore=unwanted)
        shutil.copy(SOURCE_ROOT / "cli.py", code)
    for name in WORKER_MACHINES:
        units = cluster.units[name]
        units.source = code
        for process in PROCESS_NAMES:
            units.restart(process)
            _wait_for_process(cluster, name, process)

    def repair() -> bool:
        return all(
            _find_source_folder(cluster.units[name].get_process_id(process)) == code
            for name in WORKER_MACHINES
            for process in PROCESS_NAMES
        )

    return repair


def _wait_for_process(cluster: SimulatedCluster, name: str, process: str) -> None:
    units = cluster.units[name]
    wait_for_condition(lambda: units.get_process_id(process) is not None, process, units.machine)
    if process in SINGLETON_PROCESSES:
        wait_for_condition(
            lambda: is_role_lock_held(cluster.engine, process), process, units.machine
        )


def _find_source_folder(process_id: int | None) -> Path | None:
    """Return the source folder from which a process is running."""
    try:
        environment = Path(f"/proc/{process_id}/environ").read_bytes().split(b"\0")
    except OSError:
        return None
    paths = [variable for variable in environment if variable.startswith(b"PYTHONPATH=")]
    return Path(paths[0].partition(b"=")[2].decode()) if paths else None


#: All faults in the order in which they run. Each starts on a healthy cluster.
CLUSTER_FAULTS: Final[Mapping[str, Callable[[SimulatedCluster], RepairFunction]]] = {
    "gateway killed": create_kill_fault("gateway"),
    "relay killed": create_kill_fault("relay"),
    "courier killed": create_kill_fault("courier"),
    "hub killed": create_kill_fault("hub"),
    "notary killed, standby takes over": create_kill_fault("notary"),
    "clock killed, standby takes over": create_kill_fault("clock"),
    "RabbitMQ node killed": kill_rabbitmq,
    "object store node killed": kill_swift,
    "PostgreSQL standby killed": kill_standby,
    "PostgreSQL primary killed, standby promoted": kill_primary,
    "replication stalled, primary killed": stall_and_kill_primary,
    "etcd stopped": stop_etcd,
    "minority cut off": disconnect_minority,
    "machine of the primary cut off": disconnect_primary,
    "machine lost": crash_worker_machine,
    **{f"machine of the {name} vanishes": create_vanishing_fault(name) for name in PROCESS_NAMES},
    "machine of the primary lost": crash_primary_machine,
    "rolling restart": run_rolling_restart,
    "rolling upgrade": run_rolling_upgrade,
}
