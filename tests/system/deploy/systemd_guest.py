"""A Debian system that runs real systemd in ``systemd-nspawn``, with only a loopback network."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from tests.system.deploy.debian_root import CACHE, SUITES
from tests.system.deploy.systemd_root import (
    NSPAWN,
    copy_source,
    create_cgroup,
    export_revision,
    get_server_root,
    get_wheels,
)

SOURCE = "/usr/src/axis"
PATIENCE_S = 600.0
#: The answers to password prompts. The guide's example password is used unchanged.
_PASSWORDS = "MAT-KHAU\nMAT-KHAU\n"
_VARIABLES = (
    "LANG=C.UTF-8",
    "DEBIAN_FRONTEND=noninteractive",
    "PIP_NO_INDEX=1",
    "PIP_FIND_LINKS=/mnt/wheels",
)
#: The working folder, umask and caller carry over to the next block, as in a terminal.
_SCRIPT = """\
. /var/tmp/terminal
trap 'echo "cd $PWD; umask $(umask); export SUDO_UID=$SUDO_UID" > /var/tmp/terminal' EXIT
{block}"""


class Guest:
    """A running system with a root shell."""

    runs_root_steps = True

    def __init__(self, root: Path, command: list[str]) -> None:
        self.root, self.init_pid, self._command = root, 0, command
        self._nspawn: subprocess.Popen[bytes] | None = None

    def boot(self) -> None:
        """Start the system, and wait until all of its services have started."""
        with (log := self.root.with_name("console.log")).open("wb") as file:
            self._nspawn = nspawn = subprocess.Popen(
                self._command, stdin=subprocess.DEVNULL, stdout=file, stderr=subprocess.STDOUT
            )
        _wait_until(lambda: nspawn.poll() is not None or _find_init(nspawn.pid), "systemd runs")
        self.init_pid = _find_init(nspawn.pid)
        assert self.init_pid, log.read_text()

        def has_booted() -> bool:
            assert nspawn.poll() is None, log.read_text()
            state = self.call("systemctl", "is-system-running").stdout.strip()
            return state in {"running", "degraded"}

        _wait_until(has_booted, "the guest has booted")

    def reboot(self) -> None:
        """Shut the system down in an orderly way, and start it again."""
        assert self._nspawn
        self.call("systemctl", "poweroff")
        self._nspawn.wait(PATIENCE_S)
        self.boot()

    def follow(self, block: str, *, instead: dict[str, str] | None = None) -> str:
        """Run a code block as root and return its output. The test fails if any line fails."""
        for before, after in (instead or {}).items():
            assert before in block, f"{before} is not in the block:\n{block}"
            block = block.replace(before, after)
        (self.root / "var/tmp/block").write_text(_SCRIPT.format(block=block), encoding="utf-8")
        done = self.call(
            *("systemd-run", "--quiet", "--wait", "--pipe", "--collect", "--uid=root"),
            *(f"--setenv={variable}" for variable in _VARIABLES),
            *("bash", "-eu", "/var/tmp/block"),
        )
        print(f"# {block}{done.stdout}", flush=True)
        assert done.returncode == 0, f"{block}\n{done.stdout}\n{self._read_journal()}"
        return done.stdout

    def call(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Run a program in the guest, and return its exit code and combined output."""
        return subprocess.run(
            ["nsenter", f"--target={self.init_pid}", "--all", *words],
            env={"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LANG": "C.UTF-8"},
            input=_PASSWORDS,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            encoding="utf-8",
            check=False,
            timeout=3 * PATIENCE_S,  # one command upgrades the whole system
        )

    def add_source(self, revision: str | None = None) -> None:
        """Put the working tree or a revision in ``SOURCE``, with its wheels, and change to it."""
        target = self.root / SOURCE.lstrip("/")
        if revision:
            export_revision(revision, target)
        else:
            copy_source(target)
        shutil.copytree(get_wheels(target, revision or "current"), self.root / "mnt/wheels")
        self.follow(f"cd {SOURCE}\n")

    def cut_power(self) -> None:
        """Kill all processes at once. The files remain in ``root``."""
        if self._nspawn and self._nspawn.poll() is None:
            with suppress(ProcessLookupError):
                os.kill(self.init_pid or self._nspawn.pid, signal.SIGKILL)
            self._nspawn.wait(PATIENCE_S)

    def _read_journal(self) -> str:
        return self.call("journalctl", "--no-pager", "--lines=60").stdout


@contextmanager
def boot_guest(
    suite: str = SUITES[0], *, packages: Path | None = None, disk: Path | None = None
) -> Iterator[Guest]:
    """Boot a new system, and delete it afterwards. The two folders appear in ``/mnt``."""
    template = get_server_root(suite)
    with ExitStack() as stack:
        folder = Path(tempfile.mkdtemp(prefix="guest-", dir=CACHE))
        stack.callback(shutil.rmtree, folder)
        root = folder / "root"
        subprocess.run(["cp", "-a", "--reflink=auto", template, root], check=True)
        (root / "var/tmp/terminal").write_text("cd /root; export SUDO_UID=0\n")
        (root / "etc/apt/apt.conf.d/yes").write_text("APT::Get::Assume-Yes true;\n")
        (root / "etc" / "hostname").write_text("truc\n")
        (root / "etc" / "hosts").write_text("127.0.0.1 localhost truc truc.example.vn\n")
        command = [
            *("setpriv", "--pdeathsig=TERM", *stack.enter_context(create_cgroup(folder.name))),
            *("env", "SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1"),  # Debian 13 needs control groups v2
            *(*NSPAWN, "--boot", "--private-network", "--console=read-only"),
            *(f"--directory={root}", f"--machine=axis-{folder.name.replace('_', '0')}"),
            *([f"--bind-ro={packages}:/mnt/packages"] if packages else []),
            *([f"--bind={disk}:/mnt/disk"] if disk else []),
        ]
        guest = Guest(root, command)
        stack.callback(guest.cut_power)
        guest.boot()
        yield guest


def _find_init(nspawn_pid: int) -> int:
    """Return the process ID of the guest's systemd, or 0 if it has not started yet."""
    found = subprocess.run(
        ["pgrep", "--parent", str(nspawn_pid), "--exact", "systemd"],
        capture_output=True,
        check=False,
    )
    return int(found.stdout or 0)


def _wait_until(condition: Callable[[], object], description: str) -> None:
    end = time.monotonic() + PATIENCE_S
    while not condition():
        assert time.monotonic() < end, f"timed out waiting until {description}"
        time.sleep(0.2)
