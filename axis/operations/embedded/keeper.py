"""A supervisor process that runs a private server as long as some process holds its lease.

This process, the keeper, is started by path, uses only the standard library, and detaches at once
from the process that started it. Its standard input is the reading end of a FIFO (the lease). Every
process that uses the server holds the writing end open. Bytes on the FIFO are commands. End of file
means that the last holder has exited, even by SIGKILL. The keeper exits only when none of the
processes it started is left.

The keeper inherits the descriptor of a locked file and holds it until it exits: the lock is free
exactly when there is no keeper, and so no server, in the folder.
"""

from __future__ import annotations

import ctypes
import json
import os
import select
import shutil
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

COMMAND_STOP = b"s"  #: shut the server down in an orderly way; kill it only after the grace period
COMMAND_KILL = b"k"  #: kill all processes (SIGKILL), as in a power failure

_LEASE_FD = 0
_PR_SET_CHILD_SUBREAPER = 36


def main() -> int:
    """Run and supervise a server's processes, and return the server's exit code.

    ``argv[1]`` is the path of a JSON file that lists the programs to run.
    """
    spec = json.loads(Path(sys.argv[1]).read_text(encoding="utf-8"))
    if os.fork():  # detach: the process that started us need not reap us
        os._exit(0)
    os.setsid()
    _adopt_orphans()
    wake = _listen_for_signals()
    programs: list[subprocess.Popen[bytes]] = []
    abandoned = False
    try:
        for program in spec["programs"]:
            programs.append(_start_program(program))  # noqa: PERF401 - those already started must be known
        command = _wait_for_command(programs, wake)
        abandoned = command == b""
        if command == COMMAND_STOP or (abandoned and not spec["disposable"]):
            _stop_gracefully(programs[-1], int(spec["stop_signal"]), float(spec["grace_s"]))
    finally:
        _kill_all_descendants(programs)
        for folder in spec["temporary"] + (spec["remove"] if abandoned else []):
            shutil.rmtree(folder, ignore_errors=True)
    return programs[-1].returncode or 0


def _start_program(program: dict[str, Any]) -> subprocess.Popen[bytes]:
    account: dict[str, Any] = {}
    if program["user"]:
        account = {"user": program["user"], "group": program["group"], "extra_groups": []}
    with Path(program["output"]).open("ab") as output:
        return subprocess.Popen(
            program["argv"],
            env=program["env"],
            cwd=program["folder"],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
            start_new_session=True,
            **account,
        )


def _wait_for_command(programs: list[subprocess.Popen[bytes]], wake: int) -> bytes | None:
    """Wait for a one-byte command on the supervisor's control pipe and return it.

    The result is empty if the last lease holder has exited, and None if the server has exited.
    """
    while programs[-1].poll() is None:
        ready, _, _ = select.select([_LEASE_FD, wake], [], [])
        if wake in ready and signal.SIGTERM in os.read(wake, 512):
            return COMMAND_STOP
        if _LEASE_FD in ready:
            return os.read(_LEASE_FD, 1)
        _reap_orphans([program.pid for program in programs])
    return None


def _stop_gracefully(server: subprocess.Popen[bytes], stop_signal: int, grace_s: float) -> None:
    """Send the stop signal repeatedly until the server exits or the grace period ends.

    The signal is repeated because a server that is just starting may miss it.
    """
    deadline = time.monotonic() + grace_s
    while time.monotonic() < deadline:
        server.send_signal(stop_signal)
        try:
            server.wait(2)
        except subprocess.TimeoutExpired:
            continue
        return


def _kill_all_descendants(programs: list[subprocess.Popen[bytes]]) -> None:
    """Kill and reap all descendant processes, including daemonised ones."""
    program_ids = [program.pid for program in programs]
    deadline = time.monotonic() + 30
    while time.monotonic() < deadline:
        for program in programs:
            if program.poll() is None:
                os.killpg(program.pid, signal.SIGKILL)
        strays = _list_descendants()
        for pid, is_zombie in strays.items():
            if not is_zombie:
                _kill_process(pid)
        if not strays and all(program.poll() is not None for program in programs):
            return
        _reap_orphans(program_ids)
        time.sleep(0.01)


def _list_processes() -> dict[int, tuple[int, bool]]:
    """Return each process's parent PID and zombie status, keyed by PID.

    The result is empty on systems without ``/proc``.
    """
    processes: dict[int, tuple[int, bool]] = {}
    for stat in Path("/proc").glob("[0-9]*/stat"):
        try:
            state, parent = stat.read_text(errors="replace").rpartition(")")[2].split()[:2]
        except (OSError, ValueError):
            continue  # the process has just exited
        processes[int(stat.parent.name)] = (int(parent), state == "Z")
    return processes


def _list_descendants() -> dict[int, bool]:
    """Return whether each descendant process is a zombie, keyed by PID."""
    processes = _list_processes()
    descendants: dict[int, bool] = {}
    for pid, (parent, is_zombie) in processes.items():
        ancestor = parent
        while ancestor not in (os.getpid(), 0):
            ancestor = processes.get(ancestor, (0, False))[0]
        if ancestor == os.getpid():
            descendants[pid] = is_zombie
    return descendants


def _reap_orphans(program_ids: list[int]) -> None:
    """Reap orphaned processes that this process has adopted.

    Programs that it started directly are skipped, because Popen needs their exit codes.
    """
    for pid, (parent, is_zombie) in _list_processes().items():
        if is_zombie and parent == os.getpid() and pid not in program_ids:
            try:
                os.waitpid(pid, os.WNOHANG)
            except ChildProcessError:
                continue


def _kill_process(pid: int) -> None:
    try:
        os.kill(pid, signal.SIGKILL)
    except ProcessLookupError:
        return


def _adopt_orphans() -> None:
    """Make this process adopt its orphaned descendants (Linux child subreaper)."""
    if sys.platform == "linux":
        ctypes.CDLL(None).prctl(_PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)


def _listen_for_signals() -> int:
    """Return a file descriptor that delivers the number of each received signal."""
    reading, writing = os.pipe()
    os.set_blocking(writing, False)
    signal.set_wakeup_fd(writing, warn_on_full_buffer=False)
    # Use handlers instead of SIG_IGN, which the server would inherit.
    for number in (signal.SIGTERM, signal.SIGCHLD, signal.SIGINT, signal.SIGHUP):
        signal.signal(number, lambda *_: None)
    return reading


if __name__ == "__main__":
    sys.exit(main())
