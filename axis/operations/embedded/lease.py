"""Start, join, control and release the supervisor (keeper) of a private server."""

from __future__ import annotations

import contextlib
import fcntl
import json
import os
import subprocess
import sys
import time
from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from signal import Signals

from axis.errors import AxisError
from axis.operations.embedded import keeper

_FIFO_NAME = "lease"
_LOCK_FILE_NAME = "keeper.lock"


@dataclass(frozen=True, slots=True, kw_only=True)
class ProgramSpec:
    """The specification of a process that the supervisor runs."""

    argv: Sequence[str]
    env: Mapping[str, str]  #: the whole environment; nothing is inherited
    folder: str  #: working directory
    output: str  #: file to which standard output and error are appended
    user: int | None = None  #: account to run as; None means the current account
    group: int | None = None


class ServerLease:
    """A handle that keeps an embedded server running.

    The server runs until the last lease holder calls :meth:`leave`.
    """

    def __init__(self, folder: Path, descriptor: int) -> None:
        self._folder = folder
        self._descriptor: int | None = descriptor
        os.register_at_fork(after_in_child=self.leave)  # a fork must not keep the server running

    @classmethod
    def start(
        cls,
        folder: Path,
        programs: Sequence[ProgramSpec],
        *,
        server: str,
        stop_signal: Signals,
        grace_s: float = 20.0,
        disposable: bool = False,
        remove: Sequence[str] = (),
        temporary: Sequence[str] = (),
    ) -> ServerLease:
        """Start ``programs`` under a supervisor process and return a lease on the server.

        The last program in the list is the server.

        Args:
            folder: an existing folder; at most one keeper runs in it.
            programs: the programs in the order of their start.
            server: name of the server in error messages.
            stop_signal: signal for an orderly shutdown.
            grace_s: seconds that an orderly shutdown may take before the server is killed.
            disposable: kill the server at once if the last holder exits without a command.
            remove: folders that the keeper deletes if the last holder exits without a command.
            temporary: folders that the keeper deletes however the server ends.

        Raises:
            AxisError: ``sandbox.in-use``: another keeper runs in the folder.
        """
        lock = _lock_folder(folder, patience_s=1.0)  # is_kept() also holds it for a moment
        if lock is None:
            raise AxisError("sandbox.in-use", server=server, folder=str(folder))
        fifo = folder / _FIFO_NAME
        fifo.unlink(missing_ok=True)
        os.mkfifo(fifo, 0o600)
        reading = os.open(fifo, os.O_RDONLY | os.O_NONBLOCK)
        lease = cls(folder, os.open(fifo, os.O_WRONLY))
        os.set_blocking(reading, True)
        spec = {
            "programs": [asdict(program) for program in programs],
            "stop_signal": int(stop_signal),
            "grace_s": grace_s,
            "disposable": disposable,
            "remove": list(remove),
            "temporary": list(temporary),
        }
        spec_file = folder / "keeper.json"
        spec_file.write_text(json.dumps(spec), encoding="utf-8")
        # -I ignores PYTHONUTF8, but the keeper must encode paths as this process does.
        options = ["-I", "-S", f"-Xutf8={sys.flags.utf8_mode}"]
        try:
            with (folder / "keeper.log").open("ab") as output:
                subprocess.run(
                    [sys.executable, *options, keeper.__file__, str(spec_file)],
                    stdin=reading,
                    stdout=output,
                    stderr=output,
                    pass_fds=[lock],
                    start_new_session=True,
                    check=True,
                )
        except BaseException:
            lease.leave()
            raise
        finally:
            os.close(reading)
            os.close(lock)
        return lease

    @classmethod
    def join(cls, folder: Path) -> ServerLease | None:
        """Acquire a lease on the server that another process started in ``folder``.

        Return None if no server is running there.
        """
        if not is_keeper_running(folder):
            return None
        try:
            return cls(folder, os.open(folder / _FIFO_NAME, os.O_WRONLY | os.O_NONBLOCK))
        except OSError:  # the keeper has just exited
            return None

    def is_keeper_running(self) -> bool:
        """Return whether the server's supervisor process is still running."""
        return is_keeper_running(self._folder)

    def stop(self) -> None:
        """Shut the server down gracefully and wait for all its processes to exit."""
        self._send_command(keeper.COMMAND_STOP)

    def kill(self) -> None:
        """Kill all server processes with SIGKILL, simulating a power failure."""
        self._send_command(keeper.COMMAND_KILL)

    def leave(self) -> None:
        """Release the lease.

        The server stops when its last lease is released.
        """
        if self._descriptor is not None:
            os.close(self._descriptor)
            self._descriptor = None

    def _send_command(self, command: bytes) -> None:
        if self._descriptor is not None:
            with contextlib.suppress(BrokenPipeError):
                os.write(self._descriptor, command)
        self.leave()
        wait_for_keeper_exit(self._folder)


def is_keeper_running(folder: Path) -> bool:
    """Return whether a supervisor process is running in ``folder``."""
    if not (folder / _LOCK_FILE_NAME).exists():
        return False
    lock = _lock_folder(folder)
    if lock is None:
        return True
    os.close(lock)
    return False


def wait_for_keeper_exit(folder: Path, timeout_s: float = 90.0) -> None:
    """Wait until no supervisor process is running in ``folder``.

    Raises:
        TimeoutError: the supervisor is still running after the time-out.
    """
    deadline = time.monotonic() + timeout_s
    while is_keeper_running(folder):
        if time.monotonic() > deadline:
            raise TimeoutError(
                f"the supervisor process for {folder} did not exit within {timeout_s} s"
            )
        time.sleep(0.02)


def _lock_folder(folder: Path, patience_s: float = 0.0) -> int | None:
    """Lock a server's folder and return the lock's file descriptor.

    Return None if another supervisor holds the lock.
    """
    descriptor = os.open(folder / _LOCK_FILE_NAME, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    deadline = time.monotonic() + patience_s
    while True:
        try:
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            if time.monotonic() < deadline:
                time.sleep(0.02)
                continue
            os.close(descriptor)
            return None
        return descriptor
