"""Start the processes of an axis, restart them when they exit, and stop them on request.

A crash of a process loses nothing: its unfinished work is redelivered. A process that keeps exiting
at once is restarted with exponential back-off, so that a wrong setting does not load the machine.
"""

from __future__ import annotations

import ctypes
import gc
import logging
import multiprocessing
import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import nullcontext, suppress
from ctypes import c_double
from dataclasses import dataclass
from functools import partial
from multiprocessing.process import BaseProcess
from multiprocessing.sharedctypes import RawValue
from pathlib import Path
from types import ModuleType

from axis.errors import AxisError
from axis.operations.alerts.direct import DirectAlerter
from axis.services.installation.process_failures import describe_exit
from axis.settings import Settings
from axis.tracing import stop_tracing
from axis.workers.memory import DEFAULT_GC_THRESHOLD, release_unused_memory
from axis.workers.process import can_fork
from axis.workers.serve.reporting import (
    REPORT_INTERVAL_S,
    alert_about_scheduler,
    report_exit,
    report_process,
)
from axis.workers.serve.startup import log_startup_error

log = logging.getLogger(__name__)

#: The importable function that each process runs, by process name.
ProcessTargets = Mapping[str, Callable[[Settings], None]]

WATCH_INTERVAL_S = 0.2
ON_DEMAND_CHECK_INTERVAL_S = 10.0
MAX_RESTART_DELAY_S = 30.0
STOP_TIMEOUT_S = 20.0
#: A process that has not run at all for this long is killed and restarted.
HANG_TIMEOUT_S = 90.0
_PULSE_INTERVAL_S = 1.0
#: After running this long, a process is restarted without back-off.
STABLE_UPTIME_S = 10.0
#: After running this long, the scheduler has sent its own alerts again.
_RECOVERY_UPTIME_S = 30.0
#: The exit code of a process that has logged why it cannot work.
STARTUP_ERROR_EXIT_CODE = 3
_PR_SET_PDEATHSIG = 1


@dataclass(slots=True)
class _SupervisedProcess:
    target: Callable[[Settings], None]
    process: BaseProcess
    started: float
    pause_s: float = 0.1
    due: float | None = None  #: time of the next start; None while it runs
    exit_code: int | None = None  #: of the last exit, until the process has recovered


class ProcessSupervisor:
    """A supervisor that keeps named processes running and restarts them with back-off."""

    def __init__(
        self,
        settings: Settings,
        targets: ProcessTargets,
        *,
        before: Callable[[Settings, str], None] | None = None,
        on_demand: Callable[[Settings], ProcessTargets] | None = None,
        is_reporting: bool = False,
    ) -> None:
        """Store the processes to run, without starting them.

        Args:
            settings: passed to each process.
            targets: the importable function that each process runs, by process name.
            before: runs first in each process, such as
                :func:`axis.workers.serve.startup.initialize_process`; importable.
            on_demand: called periodically; returns further processes that are needed now.
            is_reporting: whether failures are stored, and the scheduler's raise an alert.
        """
        self._is_reporting = is_reporting
        self._settings = settings
        self._before = before
        self._targets = targets
        self._on_demand = on_demand
        self._children: dict[str, _SupervisedProcess] = {}
        self._silences: dict[str, c_double] = {}  #: seconds, which each process keeps resetting

    def start(self, *, fork: bool = False) -> None:
        """Start all supervised processes.

        With ``fork``, they share the memory of the modules that are imported so far, if the
        platform allows it. The caller must not have an open connection. Later starts always use a
        new interpreter, because by then there are threads, and the code may have been upgraded.
        """
        if not (fork and can_fork()):
            self._start(self._targets)
            return
        gc.freeze()  # a collection would write to the shared pages, and so copy them
        # Until a fork has reset our handler, it would lose the signal.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGTERM})
        try:
            self._start(self._targets, fork=True)
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)

    def watch(self, stop: threading.Event, *, also: Callable[[], None] | None = None) -> None:
        """Keep the processes running until ``stop`` is set, and start on-demand processes.

        ``also`` is called periodically; an exception from it ends the loop.
        """
        wanted: dict[str, Callable[[Settings], None]] = {}
        on_demand = self._on_demand or _get_no_targets

        def look() -> None:
            while not stop.wait(ON_DEMAND_CHECK_INTERVAL_S):
                wanted.update(on_demand(self._settings))

        def alert() -> None:
            alerter = DirectAlerter(self._settings)
            while not stop.wait(REPORT_INTERVAL_S) and (child := self._children.get("clock")):
                alert_about_scheduler(self._settings, alerter, child.exit_code)

        if self._is_reporting:
            threading.Thread(target=alert, name="scheduler monitor", daemon=True).start()
        # In a thread, because an unavailable database would block the restarts.
        threading.Thread(target=look, name="on-demand process monitor", daemon=True).start()
        while not stop.wait(WATCH_INTERVAL_S):
            self._kill_hung()
            self.restart_exited()
            if also is not None:
                also()
            new = wanted.keys() - self._children.keys()
            self._start({name: wanted[name] for name in sorted(new)})

    def _kill_hung(self) -> None:
        """Count this loop's own turns, so that a pause of the whole machine kills nothing."""
        for name, child in self._children.items():
            self._silences[name].value += WATCH_INTERVAL_S
            if self._silences[name].value > HANG_TIMEOUT_S:
                child.process.kill()

    def restart_exited(self) -> None:
        """Restart the processes that have exited and whose back-off delay has elapsed."""
        now = time.monotonic()
        for name, child in self._children.items():
            if child.due is None and not child.process.is_alive():
                steady = now - child.started > STABLE_UPTIME_S
                child.pause_s = 0.1 if steady else min(child.pause_s * 2, MAX_RESTART_DELAY_S)
                child.due = now + child.pause_s
                has_hung = self._silences[name].value > HANG_TIMEOUT_S
                log.error(
                    "a process stopped responding" if has_hung else "a process exited unexpectedly",
                    extra={"worker": name, "exit": child.process.exitcode, "pause": child.pause_s},
                )
                child.exit_code = code = child.process.exitcode or 0
                if code < 0 and self._is_reporting:  # otherwise it has stored its own reason
                    cause = AxisError("process.hung") if has_hung else describe_exit(code)
                    report_exit(self._settings, name, cause, wait_s=0)
            elif child.due is None and now - child.started > _RECOVERY_UPTIME_S:
                child.exit_code = None
            elif child.due is not None and now >= child.due:
                child.process, child.started = self._spawn(name, child.target), now
                child.due = None

    def _start(self, targets: ProcessTargets, *, fork: bool = False) -> None:
        for name, target in targets.items():
            self._children[name] = _SupervisedProcess(
                target=target, process=self._spawn(name, target, fork), started=time.monotonic()
            )

    def stop(self, timeout_s: float | None = None) -> None:
        """Stop all processes: first with SIGTERM, and after ``timeout_s`` with SIGKILL."""
        for child in self._children.values():
            child.process.terminate()
        until = time.monotonic() + (timeout_s or STOP_TIMEOUT_S)
        for child in self._children.values():
            child.process.join(max(0.1, until - time.monotonic()))
            if child.process.is_alive():
                child.process.kill()
                child.process.join()
        self._children.clear()

    def process_ids(self) -> Mapping[str, int]:
        """Return the ids of the running processes, by name."""
        return {
            name: child.process.pid
            for name, child in self._children.items()
            if child.process.pid and child.process.is_alive()
        }

    def _spawn(
        self, name: str, target: Callable[[Settings], None], fork: bool = False
    ) -> BaseProcess:
        self._silences[name] = silence = RawValue(c_double)
        run = partial(
            _run_child_process,
            target,
            self._settings,
            name,
            self._before,
            self._is_reporting,
            silence,
        )
        process: BaseProcess
        if fork:
            process = multiprocessing.get_context("fork").Process(
                target=_run_forked_process, args=(run, name), name=name
            )
        else:
            process = multiprocessing.get_context("spawn").Process(target=run, name=name)
        process.start()
        return process


def _get_no_targets(_settings: Settings) -> ProcessTargets:
    """Return an empty set of on-demand processes.

    This is the default callback of a supervisor.
    """
    return {}


def _set_process_title(title: str) -> None:
    """Overwrite the command line that Linux shows for this process, as far as the title fits."""
    with suppress(OSError):  # /proc is not mounted
        start, end = map(int, Path("/proc/self/stat").read_bytes().split(b")")[-1].split()[45:47])
        size = max(0, end - start - 1)
        ctypes.memmove(start, title.encode().ljust(size, b"\0"), size)


def _run_forked_process(run: Callable[[], None], name: str) -> None:
    """Run a fork with the signal handling and garbage collection of a new interpreter."""
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGTERM})
    # Later forks inherit the pipe whose end would otherwise announce the supervisor's death.
    ctypes.CDLL(None).prctl(_PR_SET_PDEATHSIG, signal.SIGTERM, 0, 0, 0)
    # Scripts tell workers from the supervisor by this word, which new interpreters show too.
    _set_process_title(f"axis {name} spawn_main")
    gc.set_threshold(DEFAULT_GC_THRESHOLD)
    # Otherwise each validation process would import the command line.
    sys.modules["__main__"] = ModuleType("__main__")
    try:
        run()
    finally:
        stop_tracing()  # a fork does not run exit handlers


def _keep_resetting(silence: c_double) -> None:
    while True:
        silence.value = 0
        time.sleep(_PULSE_INTERVAL_S)


def _run_child_process(
    target: Callable[[Settings], None],
    settings: Settings,
    name: str,
    before: Callable[[Settings, str], None] | None,
    is_reporting: bool,
    silence: c_double,
) -> None:
    """Run a supervised process that shuts down if its supervisor dies.

    Expected errors are logged on one line; only bugs show a traceback.
    """
    parent = multiprocessing.parent_process()
    assert parent is not None  # noqa: S101  a supervisor started us
    if name == "clock":
        release_unused_memory()  # each of the threads below would add a heap

    def watch() -> None:
        parent.join()
        os.kill(os.getpid(), signal.SIGTERM)

    threading.Thread(target=watch, name="supervisor monitor", daemon=True).start()
    # The supervisor gets the signal too, and stops this process.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    threading.Thread(target=_keep_resetting, args=[silence], name="pulse", daemon=True).start()
    try:
        with report_process(settings, name) if is_reporting else nullcontext():
            if before is not None:
                before(settings, name)
            target(settings)
    except AxisError as error:
        log_startup_error(name, error.refusal)
        sys.exit(STARTUP_ERROR_EXIT_CODE)
    except Exception:  # the interpreter's own traceback would show the passwords in addresses
        log.exception("the process has crashed")
        sys.exit(1)
