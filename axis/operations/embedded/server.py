"""The common base of the private servers: start, stop, join and remove."""

from __future__ import annotations

import json
import os
import shutil
import sys
import time
from abc import ABC, abstractmethod
from pathlib import Path
from types import TracebackType
from typing import Any, ClassVar, Self

from axis.errors import AxisError
from axis.operations.embedded.lease import ServerLease, is_keeper_running, wait_for_keeper_exit

_STATE_FILE_NAME = "server.json"
_MAX_START_ATTEMPTS = 3


def list_programs(name: str) -> list[Path]:
    """Return the programs of a name on the PATH, and then the one beside this Python.

    The latter finds the servers of a conda environment that is not activated, and those that
    ``./run`` has installed without privileges.
    """
    folders = [*os.get_exec_path(), str(Path(sys.executable).parent)]
    found = (shutil.which(name, path=folder) for folder in folders)
    return [Path(program).absolute() for program in found if program]


class PrivateServer(ABC):
    """The base class for embedded servers that listen on localhost only.

    Each server has its own folder and stops when its last lease is released. As a context manager
    it starts on entry and stops on exit. The data stays in the folder and is used again at the next
    start; ports may differ between starts.

    Args:
        folder: created if missing; at most one server runs in it.
        disposable: the data is not needed after the last lease holder has exited. The server is
            then killed (SIGKILL) and the folder is deleted.
    """

    name: ClassVar[str]
    start_timeout_s: ClassVar[float] = 300.0  #: a busy machine needs minutes

    def __init__(self, folder: Path, *, disposable: bool = False) -> None:
        self.folder = folder.absolute()
        self.disposable = disposable
        self._lease: ServerLease | None = None
        self._logged: dict[Path, int] = {}  # sizes of the log files at the last start
        self._state: dict[str, Any] = {}

    def __enter__(self) -> Self:
        self.start()
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        trace: TracebackType | None,
    ) -> None:
        if self.disposable:
            self.remove()
        else:
            self.stop()

    @property
    @abstractmethod
    def url(self) -> str:
        """The server URL, including the administrator's credentials."""

    @property
    @abstractmethod
    def log(self) -> Path:
        """The log file of the server."""

    @abstractmethod
    def _launch(self) -> ServerLease:
        """Choose ports, write the configuration and start the server under a supervisor.

        The chosen ports are stored in ``self._state``.
        """

    @abstractmethod
    def _is_ready(self) -> bool:
        """Return whether the server responds to requests."""

    @property
    def is_running(self) -> bool:
        """Return whether the server is running and this process holds a lease on it."""
        return self._lease is not None and self._lease.is_keeper_running()

    def start(self) -> None:
        """Start the server and wait until it is ready.

        Raises:
            NoRabbitMQError: RabbitMQ is not installed.
            NoPostgreSQLError: PostgreSQL is not installed.
            AxisError: ``sandbox.in-use``: another process runs a server in the folder.
            AxisError: ``sandbox.not-started``: the server exited during start-up, or was not ready
                in time.
        """
        self.folder.mkdir(parents=True, exist_ok=True)
        self._state = self._read_state()
        for attempt in range(1, _MAX_START_ATTEMPTS + 1):
            self._logged = {
                path: path.stat().st_size for path in self._list_log_files() if path.exists()
            }
            self._lease = self._launch()
            try:
                reason = self._wait_until_ready()
                if reason is None:
                    self._write_state()
                    return
            except BaseException:
                self.kill()
                raise
            tail = self.read_log_tail()
            self.kill()
            lost_port = "eaddrinuse" in tail or "Address already in use" in tail
            if not lost_port or attempt == _MAX_START_ATTEMPTS:
                raise AxisError(
                    "sandbox.not-started",
                    server=self.name,
                    folder=str(self.folder),
                    reason=reason,
                    log=tail,
                )

    def join(self) -> bool:
        """Attach to the server that another process started in the same folder.

        Return False if no server is running there.
        """
        lease = ServerLease.join(self.folder)
        if lease is None:
            return False
        self._lease, self._state = lease, self._read_state()
        return True

    def stop(self) -> None:
        """Shut the server down gracefully and wait for it to exit.

        Its data is kept.
        """
        lease, self._lease = self._lease, None
        if lease is not None:
            lease.stop()

    def kill(self) -> None:
        """Kill all server processes with SIGKILL, simulating a power failure.

        The server's data is kept.
        """
        lease, self._lease = self._lease, None
        if lease is not None:
            lease.kill()

    def restart(self) -> None:
        """Restart the server with its existing data.

        The ports may change, but RabbitMQ keeps its AMQP port if that is still free.
        """
        self.stop()
        self.start()

    def leave(self) -> None:
        """Release this process's lease on the server.

        The server keeps running as long as another process holds a lease.
        """
        lease, self._lease = self._lease, None
        if lease is not None:
            lease.leave()

    def remove(self) -> None:
        """Kill the server and delete the folder with all data.

        Raises:
            TimeoutError: another process still holds the server.
        """
        self.kill()
        if is_keeper_running(self.folder):
            wait_for_keeper_exit(self.folder)
        shutil.rmtree(self.folder, ignore_errors=True)

    def read_log_tail(self, lines: int = 60) -> str:
        """Return the last lines that the server has logged since it was started."""
        text = ""
        for path in self._list_log_files():
            if path.exists():
                with path.open(encoding="utf-8", errors="replace") as log:
                    log.seek(self._logged.get(path, 0))
                    text += log.read()
        return "\n".join([line for line in text.splitlines() if line.strip()][-lines:])

    def _list_log_files(self) -> list[Path]:
        return [self.folder / "output.log", *({self.log} - {self.folder / "output.log"})]

    def _wait_until_ready(self) -> str | None:
        """Wait until the server is ready.

        Return None on success, or the reason why it failed to start.
        """
        deadline = time.monotonic() + self.start_timeout_s
        while time.monotonic() < deadline:
            if not self.is_running:
                return "the server exited during startup"
            if self._is_ready():
                return None
            time.sleep(0.05)
        return f"the server was not ready after {self.start_timeout_s:.0f} s"

    def _require_running(self) -> None:
        if not self.is_running:
            raise AxisError("sandbox.stopped", server=self.name, folder=str(self.folder))

    def _read_state(self) -> dict[str, Any]:
        path = self.folder / _STATE_FILE_NAME
        state: dict[str, Any] = json.loads(path.read_text()) if path.exists() else {}
        return state

    def _write_state(self) -> None:
        path = self.folder / _STATE_FILE_NAME
        path.touch(mode=0o600)
        path.write_text(json.dumps(self._state))
