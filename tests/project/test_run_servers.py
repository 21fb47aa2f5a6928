"""``./run`` chooses the way to obtain a server that the machine and the account allow.

The installers are stand-ins here, because real ones would change the machine. The deployment test
``test_readme.py`` uses the real ones.
"""

from __future__ import annotations

import os
import pty
import shutil
import subprocess
from itertools import product

import pytest

from tests.support.paths import CHECKOUT

TOOLS = "cat cksum cp cut dirname env grep ln mkdir rm sed sleep tail tr"
#: The server exists once an installer has put it on the system, or ./run has linked it.
PYTHON = 'test -e "$MACHINE/system" || test -e .venv/bin/rabbitmq-server'
SUDO = """
case $1 in
-n) shift; [ "$SUDO" = free ] || exit 1 ;;
-v) echo prompt >>"$MACHINE/log"; [ "$SUDO" = accepted ]; exit ;;
esac
"$@"
"""
RECORD = 'echo {0} >>"$MACHINE/log"; [ "$BROKEN" != {0} ] || exit 1\n'
INSTALL = RECORD + ': >"$MACHINE/system"'
UNPACK = RECORD.format("unpack") + (
    'set -- "$1/usr/lib/rabbitmq/lib/server/sbin"; mkdir -p "$1"; cp run "$1/rabbitmq-server"'
)
CONDA = RECORD.format("conda") + 'mkdir -p "$4/bin"; cp run "$4/bin/rabbitmq-server"'
MANAGERS = {
    "apt-get": "exit 1",
    "dnf": INSTALL.format("dnf"),
    "brew": INSTALL.format("brew"),
    "mamba": CONDA,
}


class Machine:
    def __init__(self, folder, managers, *, sudo=None, is_root=False):
        self.folder, self.checkout, self.sudo = folder, folder / "a checkout", sudo
        self.write("a checkout/.venv/bin/python", PYTHON)
        self.write("a checkout/.venv/bin/axis", "echo started")
        self.write("a checkout/deploy/checkout/install-packages", INSTALL.format("apt"))
        self.write("a checkout/deploy/checkout/unpack-packages", UNPACK)
        self.write("bin/id", f"echo {0 if is_root else 1000}")
        for name in managers:
            self.write(f"bin/{name}", MANAGERS[name])
        if sudo:
            self.write("bin/sudo", SUDO)
        for name in TOOLS.split():
            (folder / "bin" / name).symlink_to(shutil.which(name))
        for name in ("run", "deploy/checkout/programs.sh"):
            shutil.copy(CHECKOUT / name, self.checkout / name)
        for name in ("setup.cfg", "pyproject.toml", "constraints.txt"):
            (self.checkout / name).touch()

    def write(self, name, script):
        (path := self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"#!/bin/sh\n{script}\n")
        path.chmod(0o755)

    def run_demo(self, *, has_terminal=False, broken=""):
        """Return the exit code, and the installers and prompts that were used."""
        stamp = f"4294967295 0 {self.checkout.resolve()} \n"  # the checksum of the empty files
        (self.checkout / ".venv/axis-installed").write_text(stamp)
        (log := self.folder / "log").write_text("")
        variables = {"PATH": str(self.folder / "bin"), "MACHINE": str(self.folder)}
        variables |= {"SUDO": self.sudo or "", "BROKEN": broken}
        controller, terminal = pty.openpty()
        stream = terminal if has_terminal else subprocess.DEVNULL
        try:
            done = subprocess.run(
                [self.checkout / "run", "demo"],
                env=variables,
                stdin=stream,
                stdout=subprocess.PIPE,
                stderr=stream,
                check=False,
            )
        finally:
            os.close(controller)
            os.close(terminal)
        assert (done.stdout == b"started\n") == (done.returncode == 0)
        return done.returncode, log.read_text().split()


@pytest.mark.parametrize(
    ("managers", "account", "options", "expected"),
    [
        ("apt-get mamba", {"is_root": True}, {}, "apt"),
        ("apt-get mamba", {"sudo": "free"}, {}, "apt"),
        ("apt-get", {"sudo": "accepted"}, {"has_terminal": True}, "prompt apt"),
        ("apt-get", {"sudo": "refused"}, {"has_terminal": True}, "prompt unpack"),
        ("apt-get", {"sudo": "accepted"}, {}, "unpack"),
        ("apt-get mamba", {}, {}, "unpack"),
        ("apt-get", {"is_root": True}, {"broken": "apt"}, "apt unpack"),
        ("apt-get mamba", {}, {"broken": "unpack"}, "unpack conda"),
        ("dnf mamba", {"sudo": "accepted"}, {"has_terminal": True}, "prompt dnf"),
        ("dnf mamba", {}, {}, "conda"),
        ("brew mamba", {"sudo": "accepted"}, {"has_terminal": True}, "brew"),
        ("brew mamba", {}, {"broken": "brew"}, "brew conda"),
    ],
)
def test_a_server_is_installed_once_in_the_first_possible_way(
    tmp_path, managers, account, options, expected
):
    machine = Machine(tmp_path, managers.split(), **account)
    assert machine.run_demo(**options) == (0, expected.split())
    assert machine.run_demo(**options) == (0, [])


@pytest.mark.parametrize(("managers", "sudo"), list(product([[], ["dnf"]], [None, "accepted"])))
def test_without_any_way_the_result_is_indeterminate(tmp_path, managers, sudo):
    assert Machine(tmp_path, managers, sudo=sudo).run_demo() == (3, [])


def test_a_private_server_outlives_the_virtual_environment_but_not_a_move(tmp_path):
    machine = Machine(tmp_path, ["mamba"])
    assert machine.run_demo() == (0, ["conda"])
    (machine.checkout / ".venv/bin/rabbitmq-server").unlink()
    assert machine.run_demo() == (0, [])
    machine.checkout = machine.checkout.rename(tmp_path / "moved")
    assert machine.run_demo() == (0, ["conda"])
