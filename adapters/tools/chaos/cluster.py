"""A high-availability installation on three simulated machines.

Each machine runs a RabbitMQ node, etcd, PostgreSQL under Patroni and a Swift node. Two
machines also run a gateway, a relay, a webhook sender, an AMQP hub, a notary and a scheduler. One
notary and one scheduler are active, and the others stand by. All run as separate processes in the
network namespace of their machine, with the configuration files of ``deploy/cluster``.
"""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from time import monotonic, sleep
from typing import Final
from urllib.parse import quote, urlsplit

import httpx
import msgspec
import sqlalchemy as sa

from adapters.tools.chaos.database_nodes import (
    BackupReceiver,
    EtcdNode,
    PostgreSQLNode,
    create_cluster_certificate,
    find_program,
    get_member_name,
)
from adapters.tools.chaos.endpoint import SimulatedWebhookEndpoint, create_endpoint_certificate
from adapters.tools.chaos.errors import ClusterError
from adapters.tools.chaos.installation import (
    FAST_SCHEDULER,
    SYSTEM_BY_COMMUNE,
    ChaosInstallation,
    prepare_offices,
)
from adapters.tools.chaos.network import EXTERNAL_ADDRESS, SimulatedMachine, SimulatedNetwork
from adapters.tools.chaos.nodes import (
    START_TIMEOUT_S,
    RabbitMQNode,
    generate_password,
    wait_for_condition,
)
from adapters.tools.chaos.reform import ReorganisationSimulator
from adapters.tools.chaos.shipped_files import find_haproxy, read_shipped_file
from adapters.tools.chaos.units import MachineSupervisor
from adapters.tools.servers.swift import PrivateSwift
from axis.directory.values import ReceiveMethod
from axis.operations.embedded.errors import ServerCommandError
from axis.sections import DoctorSettings
from axis.services.offices.queries import load_current_directory
from axis.settings import (
    Settings,
    WebhookSenderSettings,
)
from axis.store.engine import open_engine
from axis.structs import prepare_struct_type
from axis.trust.tls import create_client_context
from axis.workers.serve.initialization import initialize_installation

MACHINE_NAMES: Final = ("m1", "m2", "m3")
#: Machines with processes of the axis; the third one only gives the servers a majority.
WORKER_MACHINES: Final = ("m1", "m2")
PROCESS_NAMES: Final = ("gateway", "relay", "courier", "hub", "notary", "clock")
GATEWAY_PORT: Final = 8040
_SWIFT_PORT: Final = 6208
_STORAGE_TLS_PORT: Final = 6443
_BUCKET: Final = "axis-bodies"


@dataclass(slots=True, kw_only=True)
class SimulatedCluster(ChaosInstallation):
    """A cluster of three simulated machines with their servers and processes."""

    home: Path
    network: SimulatedNetwork
    rabbitmq: dict[str, RabbitMQNode]
    postgresql: dict[str, PostgreSQLNode]
    etcd: dict[str, EtcdNode]
    swift: dict[str, PrivateSwift]
    units: dict[str, MachineSupervisor]
    primary: str  #: machine of the PostgreSQL primary
    failover_s: float | None = None  #: set by a fault that measures the failover of one role

    def get_machine(self, name: str) -> SimulatedMachine:
        """Return the machine with this name."""
        return self.network.machines[name]

    @property
    def standbys(self) -> list[str]:
        """The names of the machines that run a PostgreSQL standby."""
        return [name for name in MACHINE_NAMES if name != self.primary]

    def is_healthy(self) -> bool:
        """Return whether all servers are running, connected and replicating."""
        try:
            # The most expensive check is last: each call of rabbitmqctl starts an Erlang VM.
            return (
                all(node.is_ready() for node in self.rabbitmq.values())
                and all(node.is_responding() for node in self.swift.values())
                and self._is_replicating()
                and self.rabbitmq[self.primary].count_running_nodes() == len(MACHINE_NAMES)
            )
        except ClusterError:
            return False

    def wait_until_healthy(self) -> float:
        """Wait until the cluster is healthy and return the elapsed seconds.

        Raises:
            ClusterError: the cluster is not healthy after two minutes.
        """
        began = monotonic()
        wait_for_condition(
            self.is_healthy, "the cluster health check", self.get_machine(self.primary)
        )
        return monotonic() - began

    def fail_over(self) -> str:
        """Wait until Patroni has promoted a standby, and return its machine's name."""
        candidates = [self.postgresql[name] for name in self.standbys]
        self.primary = _wait_for_primary(candidates)
        return self.primary

    def rejoin(self, name: str) -> None:
        """Start a former primary, which Patroni turns into a standby."""
        self.postgresql[name].start()

    def _is_replicating(self) -> bool:
        """Return whether both standbys and the backup follow the primary, whichever that is now."""
        if not self.postgresql[self.primary].is_primary():
            self.primary = _wait_for_primary(list(self.postgresql.values()))
        primary = self.postgresql[self.primary]
        standbys = {get_member_name(self.get_machine(name)) for name in self.standbys}
        has_quorum = primary.list_streaming_standbys(is_in_quorum=True) == standbys
        return has_quorum and "axis_backup" in primary.list_streaming_standbys()


def _wait_for_primary(nodes: list[PostgreSQLNode]) -> str:
    found: list[str] = []

    def look() -> bool:
        sleep(0.4)  # each attempt costs a login
        found.extend(node.machine.name for node in nodes if node.is_primary())
        return bool(found)

    wait_for_condition(look, "the election of a primary", nodes[0].machine)
    return found[0]


@contextmanager
def run_cluster(home: Path) -> Iterator[SimulatedCluster]:
    """Create and start the cluster, and remove it at the end of the block.

    Raises:
        AxisError: ``chaos.no-network``: network namespaces cannot be created here.
        NoRabbitMQError, NoPostgreSQLError, NoSwiftError: the server is not installed.
        ClusterError: a server does not start.
    """
    find_haproxy()
    for program in ("etcd", "patroni"):
        find_program(program)
    home.chmod(0o755)  # the account of PostgreSQL must be able to enter it
    with ExitStack() as stack:
        network = stack.enter_context(SimulatedNetwork(MACHINE_NAMES))
        machines = list(network.machines.values())
        cookie, password = generate_password(), generate_password()
        rabbitmq = {
            machine.name: RabbitMQNode(
                machine, home / machine.name / "rabbitmq", machines, cookie, password
            )
            for machine in machines
        }
        keys = create_cluster_certificate(home / "cluster-tls", machines)
        etcd = {m.name: EtcdNode(m, home / m.name / "etcd", keys) for m in machines}
        postgresql = {
            m.name: PostgreSQLNode(m, home / m.name / "postgresql", password, keys)
            for m in machines
        }
        backup = BackupReceiver(ExternalHost(), home / "backup", password)
        stack.callback(backup.kill)
        swift = {
            machine.name: PrivateSwift(
                home / machine.name / "swift",
                address=machine.address,
                nodes=[peer.address for peer in machines],
                before=machine.wrap_command(),
            )
            for machine in machines
        }
        for nodes in (rabbitmq, etcd, postgresql, swift):
            for node in nodes.values():
                stack.callback(node.kill)
        primary = MACHINE_NAMES[0]
        # The first start of each server uses a whole core, so the kinds start one after the other.
        for server in (*etcd.values(), postgresql[primary], *rabbitmq.values()):
            server.start()
        _wait_for_primary([postgresql[primary]])
        for name in MACHINE_NAMES[1:]:
            postgresql[name].start()
        for object_store in swift.values():
            object_store.start()
        has_standby = partial(postgresql[primary].list_streaming_standbys, is_in_quorum=True)
        wait_for_condition(lambda: bool(has_standby()), "replication", machines[0])
        postgresql[primary].execute(f"create role axis login password '{password}'")
        postgresql[primary].execute("create database axis owner axis")
        backup.start()
        wait_for_condition(partial(_try_create_bucket, swift[primary]), "Swift", machines[0])
        wait_for_condition(
            lambda: all(node.is_ready() for node in rabbitmq.values()), "RabbitMQ", machines[0]
        )
        certificates = _create_certificates(home / "tls")
        for machine in machines:
            _start_storage_tls(stack, machine, home / machine.name / "storage", certificates)
        settings = _build_shared_settings(password, home / "outside")
        endpoint = SimulatedWebhookEndpoint(home / "endpoint", 8443, host=EXTERNAL_ADDRESS)
        settings = msgspec.structs.replace(
            settings,
            courier=msgspec.structs.replace(settings.courier, ca=str(endpoint.certificate)),
        )
        swift[primary].write_credentials(settings.path("s3.credentials"))
        _start_haproxy(
            stack, ExternalHost(), home / "balancer", _build_haproxy_config(certificates)
        )
        initialize_installation(settings, wait_s=START_TIMEOUT_S)
        engine = open_engine(settings.database_url, pool_size=10)
        stack.callback(engine.dispose)
        signer, tokens = prepare_offices(engine, settings, endpoint)
        units = {}
        for name in WORKER_MACHINES:
            units[name] = _configure_machine(network, name, settings, certificates)
            stack.callback(units[name].close)
        cluster = SimulatedCluster(
            settings=settings,
            signer=signer,
            engine=engine,
            gateways=tuple(
                f"http://{network.machines[name].address}:{GATEWAY_PORT}"
                for name in WORKER_MACHINES
            ),
            tokens=tokens,
            reform=ReorganisationSimulator(SYSTEM_BY_COMMUNE),
            endpoint=endpoint,
            home=home,
            network=network,
            rabbitmq=rabbitmq,
            postgresql=postgresql,
            etcd=etcd,
            swift=swift,
            units=units,
            primary=primary,
        )
        cluster.wait_until_healthy()
        cluster.hub_urls = _provision_systems(units[primary], engine, settings.amqp.url)
        for unit in units.values():
            unit.start()
        wait_for_condition(partial(_is_balancer_ready, certificates), "HAProxy", machines[0])
        yield cluster


def _provision_systems(units: MachineSupervisor, engine: sa.Engine, url: str) -> dict[str, str]:
    """Create the RabbitMQ accounts of the systems that use AMQP, and return their URLs."""
    parts, urls = urlsplit(url), {}
    nodes = parts.netloc.rpartition("@")[2]
    for system in load_current_directory(engine).get_systems().values():
        if system.receives_by == ReceiveMethod.AMQP:
            done = units.run_command("system", "provision", system.system_id, "--yes", "--json")
            if done.returncode:
                raise ClusterError(what="RabbitMQ", machine=units.machine.name, reason=done.stderr)
            created = json.loads(done.stdout)
            name, password = created["account"], quote(created["password"], safe="")
            urls[system.system_id] = f"amqp://{name}:{password}@{nodes}/{name}?{parts.query}"
    return urls


def _try_create_bucket(server: PrivateSwift) -> bool:
    try:
        server.create_bucket(_BUCKET)
    except ServerCommandError:
        return False
    return True


def _build_shared_settings(password: str, home: Path) -> Settings:
    """Return the shipped settings, with shorter retry intervals and without a rate limit."""
    home.mkdir(parents=True)
    text = read_shipped_file("axis.toml", {"MAT-KHAU": password, "/var/lib/axis": str(home)})
    # Not load_settings, because the environment may point to a real installation.
    shipped = msgspec.toml.decode(text, type=prepare_struct_type(Settings))
    return msgspec.structs.replace(
        shipped,
        gateway=msgspec.structs.replace(shipped.gateway, rate="1000000/minute"),
        doctor=DoctorSettings(answer_s=60),  # all three machines share the cores of one
        courier=WebhookSenderSettings(
            allow=(f"{EXTERNAL_ADDRESS}/32",), lease_s=5, retry_first_s=1, retry_most_s=5
        ),
        clock=FAST_SCHEDULER,
    )


def _configure_machine(
    network: SimulatedNetwork, name: str, outside: Settings, certificates: Path
) -> MachineSupervisor:
    """Write a machine's settings and give it the shared keys and certificates."""
    machine = network.machines[name]
    home = Path(outside.home).parent / name / "axis"
    shutil.copytree(outside.home, home, ignore=shutil.ignore_patterns("root.key", "issuing.key"))
    # The RabbitMQ node of this machine comes first; others are used only if it does not answer.
    own, first = f"{machine.address}:", f"{network.machines[MACHINE_NAMES[0]].address}:"
    url = own.join(part.replace(own, first) for part in outside.amqp.url.split(first))
    settings = msgspec.structs.replace(
        outside,
        home=str(home),
        amqp=msgspec.structs.replace(outside.amqp, url=url),
        gateway=msgspec.structs.replace(outside.gateway, host=machine.address),
    )
    (home / "axis.toml").touch(mode=0o600)
    (home / "axis.toml").write_bytes(msgspec.toml.encode(settings))
    haproxy = _write_haproxy_config(home, _build_haproxy_config(certificates))
    return MachineSupervisor(machine, home, (*PROCESS_NAMES, "metrics"), {"haproxy": haproxy})


def _create_certificates(folder: Path) -> Path:
    """Create one TLS certificate with its key, which all storage nodes and balancers present."""
    files = create_endpoint_certificate(folder, EXTERNAL_ADDRESS)
    combined = folder / "combined.pem"
    combined.write_bytes(b"".join(path.read_bytes() for path in files))
    return combined


def _build_haproxy_config(certificates: Path) -> str:
    nodes = {f"s3-{n}.storage.example:443": f"10.0.0.1{n}:{_STORAGE_TLS_PORT}" for n in (1, 2, 3)}
    files = dict.fromkeys(("/etc/axis/storage-ca.pem", "/etc/axis/doors.pem"), str(certificates))
    return read_shipped_file("haproxy.cfg", nodes | files)


def _start_storage_tls(
    stack: ExitStack, machine: SimulatedMachine, folder: Path, certificates: Path
) -> None:
    """Put TLS in front of a machine's Swift node, as a storage service would have."""
    config = (
        f"listen tls\n bind :{_STORAGE_TLS_PORT} ssl crt {certificates}\n timeout connect 1s\n"
        f" timeout client 75s\n timeout server 75s\n server swift {machine.address}:{_SWIFT_PORT}\n"
    )
    _start_haproxy(stack, machine, folder, config)


def _write_haproxy_config(folder: Path, config: str) -> tuple[str, ...]:
    """Write a configuration file for HAProxy, and return the command that runs it."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "haproxy.cfg").write_text(config)
    return find_haproxy(), "-db", "-n", "1000", "-f", str(folder / "haproxy.cfg")


def _start_haproxy(stack: ExitStack, machine: SimulatedMachine, folder: Path, config: str) -> None:
    units = MachineSupervisor(
        machine, folder, (), {"haproxy": _write_haproxy_config(folder, config)}
    )
    stack.callback(units.close)
    units.start()


def _is_balancer_ready(certificates: Path) -> bool:
    """Return whether a gateway responds through the load balancer and TLS."""
    context = create_client_context(certificates)
    try:
        with httpx.Client(verify=context, trust_env=False) as client:
            return client.get(f"https://{EXTERNAL_ADDRESS}/ready").is_success
    except httpx.HTTPError:
        return False


class ExternalHost(SimulatedMachine):
    """The host outside the cluster on which the simulated offices run.

    It uses the network namespace of the current process.
    """

    def __init__(self) -> None:
        super().__init__("outside", EXTERNAL_ADDRESS, "", "")

    def wrap_command(self, *argv: str) -> list[str]:
        """Return the command unchanged, because it runs in the namespace of this process."""
        return list(argv)
