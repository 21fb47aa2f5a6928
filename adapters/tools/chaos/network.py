"""Simulate networked machines as Linux network namespaces with their own addresses.

This process enters a new namespace with a bridge that connects the machines. Unplugging a machine
sets its link down. The network of the host is not affected. Needs root and Linux.
"""

from __future__ import annotations

import ctypes
import os
import subprocess
import sys
from pathlib import Path
from types import TracebackType
from typing import Final, Self

from axis.errors import AxisError

_CLONE_NEWNET: Final = 0x40000000
_BRIDGE: Final = "axis"
#: The addresses of the shipped cluster files. They exist only inside the namespaces.
_ADDRESS_PREFIX: Final = "10.0.0."
EXTERNAL_ADDRESS: Final = f"{_ADDRESS_PREFIX}10"  #: the load balancer and the offices


class SimulatedMachine:
    """A simulated machine with its own network namespace."""

    def __init__(self, name: str, address: str, namespace: str, plug: str) -> None:
        self.name = name
        self.address = address  #: in the network of the run
        self.namespace = namespace
        self.link = plug  #: name of its link at the bridge

    def wrap_command(self, *argv: str) -> list[str]:
        """Return the command that runs a program on this machine."""
        return ["ip", "netns", "exec", self.namespace, *argv]

    def disconnect(self) -> None:
        """Disconnect the machine from the network without stopping its processes."""
        _run_ip("link", "set", self.link, "down")

    def reconnect(self) -> None:
        """Reconnect the machine to the network."""
        _run_ip("link", "set", self.link, "up")


class SimulatedNetwork:
    """A context manager that creates the simulated machines and their network.

    Enter it before any thread is started.

    Raises:
        AxisError: ``chaos.no-network``: this process may not create namespaces, or the system has
            none.
    """

    def __init__(self, names: tuple[str, ...]) -> None:
        self.machines = {
            name: SimulatedMachine(
                name, f"{_ADDRESS_PREFIX}{11 + number}", f"axis{os.getpid()}{name}", f"plug-{name}"
            )
            for number, name in enumerate(names)
        }

    def __enter__(self) -> Self:
        _remove_stale_namespaces()
        _unshare_network()
        try:
            _run_ip("link", "set", "lo", "up")
            _run_ip("link", "add", _BRIDGE, "type", "bridge")
            _run_ip("address", "add", f"{EXTERNAL_ADDRESS}/24", "dev", _BRIDGE)
            _run_ip("link", "set", _BRIDGE, "up")
            for machine in self.machines.values():
                namespace = machine.namespace
                _run_ip("netns", "add", namespace)
                _run_ip(
                    "link", "add", machine.link, "type", "veth", "peer", "eth0", "netns", namespace
                )
                _run_ip("link", "set", machine.link, "master", _BRIDGE, "up")
                for arguments in (
                    ("address", "add", f"{machine.address}/24", "dev", "eth0"),
                    ("link", "set", "eth0", "up"),
                    ("link", "set", "lo", "up"),
                ):
                    _run_ip("-n", namespace, *arguments)
        except BaseException:
            self.__exit__(None, None, None)
            raise
        return self

    def __exit__(
        self,
        _kind: type[BaseException] | None,
        _error: BaseException | None,
        _trace: TracebackType | None,
    ) -> None:
        for machine in self.machines.values():
            _delete_namespace(machine.namespace)


def _unshare_network() -> None:
    if sys.platform != "linux" or os.geteuid() != 0:
        raise AxisError(
            "chaos.no-network",
            reason="creating network namespaces requires Linux and root privileges",
        )
    if ctypes.CDLL(None, use_errno=True).unshare(_CLONE_NEWNET):
        raise AxisError("chaos.no-network", reason=os.strerror(ctypes.get_errno()))


def _remove_stale_namespaces() -> None:
    """Remove the network namespaces left behind by killed test runs."""
    for path in Path("/run/netns").glob("axis[0-9]*m[0-9]"):
        owner = path.name.removeprefix("axis").rpartition("m")[0]
        if owner.isdigit() and not Path(f"/proc/{owner}").exists():
            _delete_namespace(path.name)


def _delete_namespace(namespace: str) -> None:
    arguments = ["ip", "netns", "delete", namespace]
    subprocess.run(arguments, capture_output=True, check=False)


def _run_ip(*arguments: str) -> None:
    try:
        subprocess.run(["ip", *arguments], check=True, capture_output=True, text=True)
    except FileNotFoundError as error:
        raise AxisError(
            "chaos.no-network", reason="the ip command (from iproute2) is not installed"
        ) from error
    except subprocess.CalledProcessError as error:
        raise AxisError(
            "chaos.no-network", reason=f"ip {' '.join(arguments)} failed: {error.stderr.strip()}"
        ) from error
