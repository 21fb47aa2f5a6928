"""A high-availability installation on three simulated machines.

Each machine runs a RabbitMQ node, a PostgreSQL server (one is the primary) and a Swift node. Two
machines also run a gateway, a relay, a webhook sender, a notary and a scheduler. One notary and one
scheduler are active, and the others stand by. All run as separate processes in the network
namespace of their machine.
"""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from time import monotonic, sleep
from typing import Final

import msgspec

from adapters.tools.chaos.endpoint import SimulatedWebhookEndpoint
from adapters.tools.chaos.errors import ClusterError
from adapters.tools.chaos.installation import SYSTEM_BY_COMMUNE, ChaosInstallation, prepare_offices
from adapters.tools.chaos.network import EXTERNAL_ADDRESS, SimulatedMachine, SimulatedNetwork
from adapters.tools.chaos.nodes import (
    SERVER_USER,
    PostgreSQLNode,
    RabbitMQNode,
    generate_password,
    wait_for_condition,
)
from adapters.tools.chaos.reform import ReorganisationSimulator
from adapters.tools.chaos.units import MachineSupervisor
from adapters.tools.servers.swift import PrivateSwift
from axis.operations.embedded.errors import ServerCommandError
from axis.sections import BodiesSettings, MetricSettings
from axis.settings import (
    AmqpSettings,
    DatabaseSettings,
    GatewaySettings,
    RelaySettings,
    SchedulerSettings,
    Settings,
    WebhookSenderSettings,
)
from axis.store.engine import open_engine
from axis.workers.serve.prepare import prepare_installation

MACHINE_NAMES: Final = ("m1", "m2", "m3")
#: Machines with processes of the axis; the third one only gives the servers a majority.
WORKER_MACHINES: Final = ("m1", "m2")
PROCESS_NAMES: Final = ("gateway", "relay", "courier", "notary", "clock")
GATEWAY_PORT: Final = 8080
_SWIFT_PORT: Final = 6208
_BALANCER_PORT: Final = 6300
_BUCKET: Final = "axis"


@dataclass(slots=True, kw_only=True)
class SimulatedCluster(ChaosInstallation):
    """A cluster of three simulated machines with their servers and processes."""

    home: Path
    network: SimulatedNetwork
    rabbitmq: dict[str, RabbitMQNode]
    postgresql: dict[str, PostgreSQLNode]
    swift: dict[str, PrivateSwift]
    units: dict[str, MachineSupervisor]
    primary: str  #: machine of the PostgreSQL primary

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
                and self.postgresql[self.primary].list_streaming_standbys() >= set(self.standbys)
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
        """Promote the most up-to-date PostgreSQL standby and return its machine's name.

        The other standby then follows it. This is the procedure in ``docs/operate/cluster.md`` for
        a primary that is permanently lost.
        """
        # 1. The most advanced standby has every acknowledged COMMIT, as each waited for a standby.
        candidates = [name for name in self.standbys if self.postgresql[name].is_running]
        promoted = max(candidates, key=lambda name: self.postgresql[name].get_received_position())
        # 2. It becomes the primary, and requires no synchronous copy until a standby follows it.
        self.postgresql[promoted].promote()
        self.postgresql[promoted].require_sync_replication([])
        self.primary = promoted
        # 3. The other standby follows it, and each COMMIT is on two machines again.
        for name in candidates:
            if name != promoted:
                self.postgresql[name].switch_primary(self.postgresql[promoted])
                wait_for_condition(
                    lambda name=name: name in self.postgresql[promoted].list_streaming_standbys(),  # type: ignore[misc]
                    "replication to the remaining standby",
                    self.get_machine(name),
                )
        self.require_sync_replication()
        return promoted

    def rejoin(self, name: str) -> None:
        """Turn a former primary into a standby by cloning the current primary."""
        node = self.postgresql[name]
        node.kill()
        node.clone_primary(self.postgresql[self.primary])
        node.start()
        wait_for_condition(node.is_ready, "PostgreSQL", node.machine)

    def require_sync_replication(self) -> None:
        """Make each COMMIT wait for confirmation from one of the two standbys."""
        following = [self.postgresql[name] for name in self.standbys]
        self.postgresql[self.primary].require_sync_replication(following)


@contextmanager
def run_cluster(home: Path) -> Iterator[SimulatedCluster]:
    """Create and start the cluster, and remove it at the end of the block.

    Raises:
        AxisError: ``chaos.no-network``: network namespaces cannot be created here.
        NoRabbitMQError, NoPostgreSQLError, NoSwiftError: the server is not installed.
        ClusterError: a server does not start.
    """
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
        postgresql = {
            machine.name: PostgreSQLNode(machine, home / machine.name / "postgresql", password)
            for machine in machines
        }
        swift = {
            machine.name: PrivateSwift(
                home / machine.name / "swift",
                address=machine.address,
                nodes=[peer.address for peer in machines],
                before=machine.wrap_command(),
            )
            for machine in machines
        }
        for nodes in (rabbitmq, postgresql, swift):
            for node in nodes.values():
                stack.callback(node.kill)
        primary = MACHINE_NAMES[0]
        # The first start of each server uses a whole core, so the kinds start one after the other.
        for rabbit in rabbitmq.values():
            rabbit.start()
        postgresql[primary].initialise()
        postgresql[primary].start()
        wait_for_condition(postgresql[primary].is_ready, "PostgreSQL", machines[0])
        for name in MACHINE_NAMES[1:]:
            postgresql[name].clone_primary(postgresql[primary])
            postgresql[name].start()
        for object_store in swift.values():
            object_store.start()
        postgresql[primary].execute("create database axis")
        wait_for_condition(partial(_try_create_bucket, swift[primary]), "Swift", machines[0])
        wait_for_condition(
            lambda: all(node.is_ready() for node in rabbitmq.values()), "RabbitMQ", machines[0]
        )
        settings = _build_shared_settings(network, password, home / "outside")
        _start_outside_balancer(stack, network, home / "outside")
        endpoint = SimulatedWebhookEndpoint(home / "endpoint", 8443, host=EXTERNAL_ADDRESS)
        settings = msgspec.structs.replace(
            settings,
            courier=msgspec.structs.replace(settings.courier, ca=str(endpoint.certificate)),
        )
        swift[primary].write_credentials(settings.path("s3.credentials"))
        prepare_installation(settings)
        engine = open_engine(settings.database_url, pool_size=10)
        stack.callback(engine.dispose)
        signer, tokens = prepare_offices(engine, settings, endpoint)
        units = {}
        for name in WORKER_MACHINES:
            units[name] = _configure_machine(network, name, settings)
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
            swift=swift,
            units=units,
            primary=primary,
        )
        cluster.require_sync_replication()
        cluster.wait_until_healthy()
        for unit in units.values():
            unit.start()
        yield cluster


def _try_create_bucket(server: PrivateSwift) -> bool:
    try:
        server.create_bucket(_BUCKET)
    except ServerCommandError:
        return False
    return True


def _build_shared_settings(network: SimulatedNetwork, password: str, home: Path) -> Settings:
    """Return the base settings shared by all machines in the cluster.

    Each machine adds its own folder and addresses.
    """
    home.mkdir(parents=True)
    addresses = [machine.address for machine in network.machines.values()]
    hosts = "&".join(f"host={address}:5432" for address in addresses)
    # With these options a server that vanished is noticed within seconds, not minutes.
    timeouts = (
        "target_session_attrs=read-write&connect_timeout=2&tcp_user_timeout=6000"
        "&keepalives_idle=3&keepalives_interval=1&keepalives_count=3"
    )
    return Settings(
        home=str(home),
        database=DatabaseSettings(
            url=f"postgresql://{SERVER_USER}:{password}@/axis?{hosts}&{timeouts}"
        ),
        amqp=AmqpSettings(url=_build_amqp_url(addresses, password), publish_timeout_s=5),
        bodies=BodiesSettings(
            url=f"s3://{_BUCKET}/bodies",
            endpoint=f"http://127.0.0.1:{_BALANCER_PORT}",
            credentials="s3.credentials",
            timeout_s=10,
        ),
        relay=RelaySettings(batch=50),
        gateway=GatewaySettings(port=GATEWAY_PORT, rate="1000000/minute"),
        metrics=MetricSettings(port=0),
        courier=WebhookSenderSettings(
            allow=(f"{EXTERNAL_ADDRESS}/32",), lease_s=5, retry_first_s=1, retry_most_s=5
        ),
        clock=SchedulerSettings(
            interval_s=1,
            untold_after_s=4,
            unanswered_after_s=20,
            retry_first_s=1,
            retry_most_s=5,
            tries=1000,
        ),
    )


def _build_amqp_url(addresses: list[str], password: str) -> str:
    hosts = ",".join(f"{address}:5672" for address in addresses)
    return f"amqp://{SERVER_USER}:{password}@{hosts}/?heartbeat=6"


def _configure_machine(
    network: SimulatedNetwork, name: str, outside: Settings
) -> MachineSupervisor:
    """Write a machine's settings and give it the shared keys and certificates."""
    machine = network.machines[name]
    home = Path(outside.home).parent / name / "axis"
    shutil.copytree(outside.home, home)
    # The servers of this machine come first; others are used only if these do not answer.
    addresses = [
        machine.address,
        *(other.address for other in network.machines.values() if other is not machine),
    ]
    password = outside.amqp.url.split(":")[2].partition("@")[0]
    settings = msgspec.structs.replace(
        outside,
        home=str(home),
        amqp=msgspec.structs.replace(outside.amqp, url=_build_amqp_url(addresses, password)),
        gateway=msgspec.structs.replace(outside.gateway, host=machine.address),
    )
    written = home / "axis.toml"
    written.touch(mode=0o600)
    written.write_bytes(msgspec.toml.encode(settings))
    return MachineSupervisor(
        machine, home, PROCESS_NAMES, {"balancer": _build_balancer_command(addresses)}
    )


def _build_balancer_command(addresses: list[str]) -> tuple[str, ...]:
    servers = (f"{address}:{_SWIFT_PORT}" for address in addresses)
    return ("-m", "adapters.tools.chaos.balancer", str(_BALANCER_PORT), *servers)


def _start_outside_balancer(stack: ExitStack, network: SimulatedNetwork, home: Path) -> None:
    """Start a load balancer that lets offices outside the cluster read the body store."""
    outside = ExternalHost()
    beside = {
        "balancer": _build_balancer_command(
            [machine.address for machine in network.machines.values()]
        )
    }
    units = MachineSupervisor(outside, home, (), beside)
    stack.callback(units.close)
    units.start()
    sleep(1)


class ExternalHost(SimulatedMachine):
    """The host outside the cluster on which the simulated offices run.

    It uses the network namespace of the current process.
    """

    def __init__(self) -> None:
        super().__init__("outside", EXTERNAL_ADDRESS, "", "")

    def wrap_command(self, *argv: str) -> list[str]:
        """Return the command unchanged, because it runs in the namespace of this process."""
        return list(argv)
