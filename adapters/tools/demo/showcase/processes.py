"""Run the processes of the showcase's axis, and the systems that use it."""

from __future__ import annotations

import multiprocessing
import os
import threading
import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from datetime import timedelta
from functools import partial
from multiprocessing.synchronize import Event
from typing import Final

import sqlalchemy as sa

from adapters import processes as adapter_processes
from adapters.tools.demo.showcase.traffic import LiveTraffic
from axis.errors import AxisError
from axis.settings import Settings
from axis.workers.serve.processes import get_on_demand_targets, get_process_targets
from axis.workers.serve.startup import initialize_process
from axis.workers.serve.supervise import ProcessSupervisor

LOG_FILE: Final = "axis.log"
START_TIMEOUT_S: Final = 300.0


@contextmanager
def run_processes(
    engine: sa.Engine, settings: Settings, traffic: LiveTraffic, clock_shift: timedelta
) -> Iterator[None]:
    """Run the processes of ``axis serve`` and the traffic, and wait for the first new document.

    Raises:
        AxisError: ``sandbox.not-started``: the gateway or the relay does not work.
    """
    context = multiprocessing.get_context("spawn")
    listening, relaying = context.Event(), context.Event()
    supervisor = ProcessSupervisor(
        settings,
        get_process_targets(settings, adapter_processes, listening=listening),
        before=partial(_initialize_process, clock_shift, relaying),
        on_demand=partial(get_on_demand_targets, adapters=adapter_processes, engine=engine),
    )
    with ExitStack() as stack:
        stack.callback(supervisor.stop)
        supervisor.start()
        stop = threading.Event()
        watcher = threading.Thread(target=supervisor.watch, args=(stop,), name="supervisor")
        watcher.start()
        stack.callback(watcher.join)
        stack.callback(stop.set)
        _wait_for_start(listening, "gateway", settings)
        stack.enter_context(traffic.run_in_thread())
        _wait_for_start(traffic.has_begun, "relay", settings)
        relaying.set()
        yield


def shift_clock(shift: timedelta) -> AbstractContextManager[object]:
    """Return a context in which the clock of this process is shifted."""
    if not shift:
        return nullcontext()
    import time_machine

    return time_machine.travel(time.time() + shift.total_seconds())


def detach_process(settings: Settings, clock_shift: timedelta) -> None:
    """Detach a process from the terminal, so that its log does not hide the sign-in links."""
    os.setsid()  # Ctrl-C then reaches only the showcase, which stops its systems before the axis
    with settings.path(LOG_FILE).open("ab") as log:
        os.dup2(log.fileno(), 2)
    shift_clock(clock_shift).__enter__()  # until the process exits


def build_start_error(settings: Settings, process: str, reason: str) -> AxisError:
    """Return the error for a process that did not start, with the end of the log."""
    log = settings.path(LOG_FILE).read_text(encoding="utf-8")[-4000:]
    return AxisError(
        "sandbox.not-started", server=process, folder=settings.home, reason=reason, log=log
    )


def _wait_for_start(started: Event | threading.Event, process: str, settings: Settings) -> None:
    if not started.wait(START_TIMEOUT_S):
        reason = f"the server was not ready after {START_TIMEOUT_S:.0f} s"
        raise build_start_error(settings, process, reason)


def _initialize_process(
    clock_shift: timedelta, relaying: Event, settings: Settings, process: str
) -> None:
    detach_process(settings, clock_shift)
    initialize_process(settings, process)
    if process == "clock":
        relaying.wait()  # or its first health check could report the starting relay as failed
