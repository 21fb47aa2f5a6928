"""Run and restart the axis processes on a simulated machine, as systemd does."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import threading
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Final

import axis
from adapters.tools.chaos.network import SimulatedMachine

_POLL_INTERVAL_S: Final = 0.1
#: As ``RestartSec=`` in the units of ``deploy/systemd``.
RESTART_DELAY_S: Final = 1.0
_STOP_TIMEOUT_S: Final = 30.0
_KILL_WITH_PARENT: Final = ("setpriv", "--pdeathsig", "KILL")
#: Folder of the code of this version.
SOURCE_ROOT: Final = Path(axis.__file__).parent.parent


@dataclass(slots=True)
class _SupervisedProcess:
    argv: tuple[str, ...]
    wanted: bool = False
    process: subprocess.Popen[bytes] | None = None
    due: float = 0.0
    starts: int = 0


class MachineSupervisor:
    """A supervisor for the processes of one simulated machine.

    Call :meth:`close` at the end.

    Args:
        machine: where the processes run.
        home: folder with ``axis.toml``, for logs too.
        names: processes of the axis, by the name of their command.
        beside: other programs: name → command line.
    """

    def __init__(
        self,
        machine: SimulatedMachine,
        home: Path,
        names: tuple[str, ...],
        beside: dict[str, tuple[str, ...]],
    ) -> None:
        self.machine = machine
        self.home = home
        self.names = names
        self.source = SOURCE_ROOT
        self._units = {
            name: _SupervisedProcess((sys.executable, "-m", "cli", name)) for name in names
        }
        self._units |= {name: _SupervisedProcess(argv) for name, argv in beside.items()}
        self._over = threading.Event()
        # --pdeathsig kills a process when the thread that started it ends, so one thread that lives
        # as long as the run starts them all.
        self._thread = threading.Thread(target=self._supervise, name=f"units of {machine.name}")
        self._thread.daemon = True
        self._thread.start()

    def close(self) -> None:
        """Kill all processes and stop supervising."""
        self._over.set()
        self._thread.join()
        for unit in self._units.values():
            if unit.process is not None:
                unit.process.kill()
                unit.process.wait()

    def start(self, *names: str) -> None:
        """Start the named processes, or all if none are named, and keep them running."""
        for name in names or tuple(self._units):
            unit = self._units[name]
            unit.due, unit.wanted = -1.0, True  # at once

    def kill(self, name: str, *, stay: bool = False) -> int:
        """Kill a process and return its id, or 0 if it was not running.

        The process is restarted unless ``stay`` is true.
        """
        unit = self._units[name]
        unit.wanted = not stay
        process = unit.process
        if process is None:
            return 0
        process.kill()
        process.wait()
        return process.pid

    def kill_all(self) -> None:
        """Kill all processes without restarting them, as if the machine had failed."""
        for name in self._units:
            self.kill(name, stay=True)

    def restart(self, name: str) -> bool:
        """Restart a process and return whether it shut down cleanly on SIGTERM."""
        unit = self._units[name]
        unit.wanted = False
        process = unit.process
        stopped_cleanly = True
        if process is not None:
            process.send_signal(signal.SIGTERM)
            try:
                process.wait(_STOP_TIMEOUT_S)
            except subprocess.TimeoutExpired:
                stopped_cleanly = False
                process.kill()
                process.wait()
        self.start(name)
        return stopped_cleanly

    def get_process_id(self, name: str) -> int | None:
        """Return the id of a running process, or None."""
        process = self._units[name].process
        return process.pid if process is not None and process.poll() is None else None

    def _supervise(self) -> None:
        while not self._over.wait(_POLL_INTERVAL_S):
            now = time.monotonic()
            for name, unit in self._units.items():
                is_over = unit.process is None or unit.process.poll() is not None
                if not (is_over and unit.wanted):
                    continue
                if unit.process is not None and unit.due == 0.0 and unit.starts:
                    unit.due = now + RESTART_DELAY_S
                if now >= unit.due:
                    unit.process = self._spawn(name, unit)
                    unit.starts += 1
                    unit.due = 0.0

    def run_command(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Run a command of the axis on the machine, and return its result."""
        return subprocess.run(
            self.machine.wrap_command(sys.executable, "-m", "cli", *words),
            env=self._build_environment(),
            cwd=self.home,
            capture_output=True,
            text=True,
            check=False,
        )

    def _build_environment(self) -> dict[str, str]:
        return {
            **{key: value for key, value in os.environ.items() if not key.startswith("AXIS_")},
            "AXIS_CONFIG": str(self.home / "axis.toml"),
            "PYTHONPATH": str(self.source),
        }

    def _spawn(self, name: str, unit: _SupervisedProcess) -> subprocess.Popen[bytes]:
        with (self.home / f"{name}.log").open("ab") as log:
            return subprocess.Popen(
                self.machine.wrap_command(*_KILL_WITH_PARENT, *unit.argv),
                env=self._build_environment(),
                cwd=self.home,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
