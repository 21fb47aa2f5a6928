"""Run the servers of a simulated machine, such as RabbitMQ.

Each server has its own folder and listens on the address of its machine. It stops when the test run
ends, even if the run is killed. See ``axis/operations/embedded/keeper.py``.
"""

from __future__ import annotations

import json
import secrets
import socket
import subprocess
from collections.abc import Callable, Sequence
from pathlib import Path
from signal import SIGTERM
from time import monotonic, sleep
from typing import Final

from adapters.tools.chaos.errors import ClusterError
from adapters.tools.chaos.network import SimulatedMachine
from adapters.tools.chaos.shipped_files import read_shipped_file
from axis.operations.embedded.lease import ProgramSpec, ServerLease
from axis.operations.embedded.rabbitmq import (
    build_node_environment,
    find_epmd,
    find_rabbitmq,
)

START_TIMEOUT_S: Final = 120.0
SEARCH_PATH: Final = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
SERVER_USER: Final = "axis"

#: In place of the guide's ``rabbitmqctl add_user`` and ``add_vhost``.
_RABBITMQ_ACCOUNT: Final = (
    "default_user = {user}\ndefault_pass = {password}\ndefault_vhost = axis\n"
)


def wait_for_condition(condition: Callable[[], bool], what: str, machine: SimulatedMachine) -> None:
    """Wait until the condition is true.

    Raises:
        ClusterError: the condition is still false after two minutes.
    """
    end = monotonic() + START_TIMEOUT_S
    while not condition():
        if monotonic() > end:
            raise ClusterError(
                what=what, machine=machine.name, reason=f"timed out after {START_TIMEOUT_S:.0f} s"
            )
        sleep(0.1)


class ServerNode:
    """A server on a simulated machine."""

    name = ""
    stop_signal = SIGTERM

    def __init__(self, machine: SimulatedMachine, folder: Path) -> None:
        self.machine = machine
        self.folder = folder
        self._lease: ServerLease | None = None
        folder.mkdir(parents=True, exist_ok=True)

    @property
    def is_running(self) -> bool:
        """Return whether the server's processes are running."""
        return self._lease is not None and self._lease.is_keeper_running()

    def start(self) -> None:
        """Start the server with its existing data.

        This method does not wait until the server is ready.
        """
        self._lease = ServerLease.start(
            self.folder,
            self._list_programs(),
            server=f"{self.name} of {self.machine.name}",
            stop_signal=self.stop_signal,
            disposable=True,
        )

    def kill(self) -> None:
        """Kill all processes of the server with SIGKILL."""
        lease, self._lease = self._lease, None
        if lease is not None:
            lease.kill()

    def stop(self) -> None:
        """Shut the server down gracefully."""
        lease, self._lease = self._lease, None
        if lease is not None:
            lease.stop()

    def _list_programs(self) -> list[ProgramSpec]:
        raise NotImplementedError

    def _build_program(self, *argv: str, env: dict[str, str]) -> ProgramSpec:
        return ProgramSpec(
            argv=self.machine.wrap_command(*argv),
            env=env,
            folder=str(self.folder),
            output=str(self.folder / "output.log"),
        )

    def _run(self, *argv: str, env: dict[str, str]) -> str:
        done = subprocess.run(
            self.machine.wrap_command(*argv),
            env=env,
            cwd=self.folder,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            check=False,
            timeout=START_TIMEOUT_S,
        )
        if done.returncode:
            reason = (done.stderr or done.stdout).strip()[-400:]
            raise ClusterError(what=argv[0], machine=self.machine.name, reason=reason)
        return done.stdout


class RabbitMQNode(ServerNode):
    """A RabbitMQ cluster node that pauses while it is in a minority partition."""

    name = "RabbitMQ"

    def __init__(
        self,
        machine: SimulatedMachine,
        folder: Path,
        peers: Sequence[SimulatedMachine],
        cookie: str,
        password: str,
    ) -> None:
        super().__init__(machine, folder)
        self._password = password
        for part in ("home", "log", "data", "conf.d"):
            (folder / part).mkdir(exist_ok=True)
        secret = folder / "home" / ".erlang.cookie"
        secret.write_text(cookie)
        secret.chmod(0o400)
        names = {f"rabbit@axis{n}": _get_node_name(peer) for n, peer in enumerate(peers, 1)}
        (folder / "rabbitmq.conf").write_text(
            read_shipped_file("rabbitmq.conf", names)
            + _RABBITMQ_ACCOUNT.format(user=SERVER_USER, password=password)
        )
        (folder / "environment.conf").touch()
        (folder / "enabled_plugins").write_text("[rabbitmq_management].\n")

    def is_ready(self) -> bool:
        """Return whether the node responds on its AMQP port."""
        try:
            with socket.create_connection((self.machine.address, 5672), timeout=2) as probe:
                probe.sendall(b"AMQP\x00\x00\x09\x01")
                return probe.recv(1) == b"\x01"
        except OSError:
            return False

    def count_running_nodes(self) -> int:
        """Return the number of cluster nodes that this node reports as running."""
        return len(
            json.loads(self.run_rabbitmqctl("--formatter", "json", "cluster_status"))[
                "running_nodes"
            ]
        )

    def run_rabbitmqctl(self, *words: str) -> str:
        """Run ``rabbitmqctl`` and return its output."""
        return self._run(
            str(find_rabbitmq() / "rabbitmqctl"), *words, env=self._build_environment()
        )

    def _list_programs(self) -> list[ProgramSpec]:
        env = self._build_environment()
        return [
            self._build_program(find_epmd(env["PATH"]), env=env),
            self._build_program(str(find_rabbitmq() / "rabbitmq-server"), env=env),
        ]

    def _build_environment(self) -> dict[str, str]:
        return build_node_environment(self.folder) | {
            "RABBITMQ_NODENAME": _get_node_name(self.machine),
            # One scheduler without busy waiting: three nodes share the cores of one machine.
            "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+S 1:1 +sbwt none",
            "RABBITMQ_USE_LONGNAME": "true",
        }


def _get_node_name(machine: SimulatedMachine) -> str:
    return f"axis@{machine.address}"


def generate_password() -> str:
    """Return a random password."""
    return secrets.token_hex(12)
