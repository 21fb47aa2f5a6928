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

from tests.system.deploy.debian_root import CACHE
from tests.system.deploy.systemd_root import (
    NSPAWN,
    copy_source,
    create_cgroup,
    get_server_root,
    get_wheels,
)

SOURCE = "/usr/src/axis"
PATIENCE_S = 900.0
#: The answers to password prompts. The guide's example password is used unchanged.
_PASSWORDS = "MAT-KHAU\nMAT-KHAU\n"
_VARIABLES = (
    "LANG=C.UTF-8",
    "DEBIAN_FRONTEND=noninteractive",
    "PIP_NO_INDEX=1",
    "PIP_FIND_LINKS=/mnt/wheels",
)
#: The working folder and the umask carry over to the next block, as in an operator's terminal.
_SCRIPT = """\
. /var/tmp/terminal
trap 'echo "cd $PWD; umask $(umask)" > /var/tmp/terminal' EXIT
{block}"""


class Guest:
    """A running system with a root shell."""

    runs_root_steps = True

    def __init__(self, root: Path, init_pid: int) -> None:
        self.root, self.init_pid = root, init_pid
        self._has_power = True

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
            timeout=PATIENCE_S,
        )

    def cut_power(self) -> None:
        """Kill all processes at once. The files remain in ``root``."""
        if not self._has_power:
            return  # the process ID may belong to another process by now
        self._has_power = False
        with suppress(ProcessLookupError):
            os.kill(self.init_pid, signal.SIGKILL)
        _wait_until(lambda: not Path(f"/proc/{self.init_pid}").exists(), "the guest has stopped")

    def _read_journal(self) -> str:
        return self.call("journalctl", "--no-pager", "--lines=60").stdout


@contextmanager
def boot_guest() -> Iterator[Guest]:
    """Boot a new system that has the source in ``SOURCE``, and delete the system afterwards."""
    template, wheels = get_server_root(), get_wheels()
    with ExitStack() as stack:
        folder = Path(tempfile.mkdtemp(prefix="guest-", dir=CACHE))
        stack.callback(shutil.rmtree, folder)
        root, log = folder / "root", folder / "console.log"
        subprocess.run(["cp", "-a", "--reflink=auto", template, root], check=True)
        copy_source(root / SOURCE.lstrip("/"))
        (root / "var/tmp/terminal").write_text(f"cd {SOURCE}\n")
        (root / "etc" / "hostname").write_text("truc\n")
        (root / "etc" / "hosts").write_text("127.0.0.1 localhost truc truc.example.vn\n")
        nspawn = subprocess.Popen(
            [
                *("setpriv", "--pdeathsig=TERM", *stack.enter_context(create_cgroup(folder.name))),
                *(*NSPAWN, "--boot", "--private-network", "--console=read-only"),
                *(f"--directory={root}", f"--machine=axis-{folder.name.replace('_', '0')}"),
                f"--bind-ro={wheels}:/mnt/wheels",
            ],
            stdin=subprocess.DEVNULL,
            stdout=stack.enter_context(log.open("wb")),
            stderr=subprocess.STDOUT,
        )
        stack.callback(nspawn.wait, PATIENCE_S)
        stack.callback(nspawn.terminate)
        _wait_until(lambda: nspawn.poll() is not None or _find_init(nspawn.pid), "systemd runs")
        guest = Guest(root, _find_init(nspawn.pid))
        assert guest.init_pid, log.read_text()
        stack.callback(guest.cut_power)
        _wait_until(
            lambda: (
                guest.call("systemctl", "is-system-running").stdout.strip()
                in {"running", "degraded"}
            ),
            "the guest has booted",
        )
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
