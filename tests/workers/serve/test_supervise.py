"""A supervisor keeps its processes running, and they stop with it even if it is killed."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from axis.settings import Settings
from axis.workers.serve import supervise
from axis.workers.serve.supervise import ProcessSupervisor
from tests.support.paths import CHECKOUT
from tests.workers.serve.waiting import until

pytestmark = pytest.mark.system


def linger(settings: Settings) -> None:
    """Write this process's id, then wait until stopped."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    Path(settings.home, f"{os.getpid()}.pid").touch()
    while True:
        time.sleep(1)


def started(home: Path) -> set[int]:
    return {int(path.stem) for path in home.glob("*.pid")}


def is_running(pid: int) -> bool:
    try:
        return Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()[0] != "Z"
    except OSError:
        return False


def test_a_process_that_died_is_restarted(tmp_path: Path) -> None:
    supervisor = ProcessSupervisor(Settings(home=str(tmp_path)), {"one": linger})
    supervisor.start()
    try:
        until(lambda: len(started(tmp_path)) == 1)
        (first,) = started(tmp_path)
        os.kill(first, signal.SIGKILL)

        def mended() -> bool:
            supervisor.restart_exited()
            return len(started(tmp_path)) == 2

        until(mended)
        assert supervisor.process_ids()["one"] != first
    finally:
        supervisor.stop()
    assert not any(map(is_running, started(tmp_path)))


def wanted(settings: Settings) -> dict[str, Callable[[Settings], None]]:
    """Return the processes that have work: those with a file of their name in the folder."""
    return {"late": linger} if Path(settings.home, "work").exists() else {}


def test_a_process_is_started_on_demand(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(supervise, "ON_DEMAND_CHECK_INTERVAL_S", 0.05)
    supervisor = ProcessSupervisor(Settings(home=str(tmp_path)), {"one": linger}, on_demand=wanted)
    supervisor.start()
    stop = threading.Event()
    watching = threading.Thread(target=supervisor.watch, args=(stop,))
    watching.start()
    try:
        until(lambda: len(started(tmp_path)) == 1)
        assert set(supervisor.process_ids()) == {"one"}
        Path(tmp_path, "work").touch()
        until(lambda: len(started(tmp_path)) == 2)
        assert set(supervisor.process_ids()) == {"one", "late"}
        Path(tmp_path, "work").unlink()
        time.sleep(0.2)
        assert set(supervisor.process_ids()) == {"one", "late"}  # it stops with the others
    finally:
        stop.set()
        watching.join(60)
        supervisor.stop()
    assert not any(map(is_running, started(tmp_path)))


@pytest.mark.parametrize("fork", [False, True])
def test_processes_end_with_a_supervisor_that_was_killed(tmp_path: Path, fork: bool) -> None:
    program = (
        "import threading; from tests.workers.serve.test_supervise import linger;"
        "from axis.workers.serve.supervise import ProcessSupervisor; from axis.settings "
        "import Settings;"
        f"s = ProcessSupervisor(Settings(home={str(tmp_path)!r}), "
        f"{{'one': linger, 'two': linger}});"
        f"s.start(fork={fork}); s.watch(threading.Event())"
    )
    supervisor = subprocess.Popen([sys.executable, "-c", program], cwd=CHECKOUT)
    until(lambda: len(started(tmp_path)) == 2)
    first, last = sorted(started(tmp_path))
    assert b"spawn_main" in Path(f"/proc/{first}/cmdline").read_bytes()
    os.kill(last, signal.SIGSTOP)  # a process that hangs does not keep the others running
    supervisor.kill()
    supervisor.wait()
    try:
        until(lambda: not is_running(first))
    finally:
        os.kill(last, signal.SIGCONT)
    until(lambda: not any(map(is_running, started(tmp_path))))
