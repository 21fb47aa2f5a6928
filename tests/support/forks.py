"""Runs a module in a fork of a process that has loaded the axis: loading it takes a second.

The process that is forked belongs to this one, and ends with it.
"""

from __future__ import annotations

import atexit
import json
import os
import runpy
import signal
import socket
import subprocess
import sys
import traceback
from functools import cache
from importlib import import_module
from typing import Any

from tests.support.paths import CHECKOUT

#: Modules that tests run like this, and what these load only when they work.
_LOADED = (
    "adapters.gateway.installation",
    "adapters.apis",
    "aio_pika",
    "axis.services.deliveries.mailbox",
    "axis.workers.scheduler.process",
    "axis.workers.notary.process",
    "axis.workers.relay.worker",
    "signxml",
    "sqlalchemy.dialects.postgresql.psycopg",
    "sqlalchemy.dialects.sqlite",
    "tests.workers.webhooks.crashing",
    "tests.system.faults.crashing",
    "tests.adapters.agent.crashing",
    "tests.workers.relay.crashing",
    "tests.services.retention.crashing",
    "xmlschema",
)


class Fork:
    """A running module; the first argument is its name, as for ``python -m``."""

    def __init__(self, *words: str, output: int = 2, **variables: str) -> None:
        """Start it with the variables of this process, but other settings of the axis.

        Args:
            words: the module and its arguments.
            output: the file to which it writes.
            variables: the settings of the axis.
        """
        kept = {name: text for name, text in os.environ.items() if not name.startswith("AXIS_")}
        here, there = socket.socketpair()
        with there:
            socket.send_fds(_server(), [b"."], [there.fileno(), output])
        self._call, self._answers = here, here.makefile()
        here.sendall(json.dumps({"words": words, "variables": kept | variables}).encode() + b"\n")
        self._pid = int(self._answers.readline())

    def kill(self) -> None:
        """Kill it like a power failure."""
        os.kill(self._pid, signal.SIGKILL)

    def stop(self) -> None:
        """Ask it to end."""
        os.kill(self._pid, signal.SIGTERM)

    def wait(self, timeout_s: float = 120) -> int:
        """Return its exit code, negative for a signal, as ``subprocess`` does."""
        self._call.settimeout(timeout_s)
        with self._call, self._answers:
            return int(self._answers.readline())


@cache
def _server() -> socket.socket:
    here, there = socket.socketpair()
    with there:
        process = subprocess.Popen([sys.executable, "-m", __name__], cwd=CHECKOUT, stdin=there)
    atexit.register(process.wait)
    atexit.register(here.close)  # first, because it ends the process
    return here


def _serve(calls: socket.socket) -> None:
    """Answer calls until the process that makes them has ended."""
    for name in _LOADED:
        import_module(name)
    signal.signal(signal.SIGCHLD, signal.SIG_IGN)
    while True:
        _, received, _, _ = socket.recv_fds(calls, 1, 2)
        if not received:
            return
        call, output = received
        with socket.socket(fileno=call) as answers:
            if os.fork() == 0:
                calls.close()
                for stream in (1, 2):
                    os.dup2(output, stream)
                _answer(answers)
        os.close(output)


def _answer(call: socket.socket) -> None:
    """Fork again, so that there is one who waits for the module and tells its exit code."""
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)
    asked = json.loads(call.makefile().readline())
    pid = os.fork()
    if pid == 0:
        call.close()
        _run(asked)
    call.sendall(f"{pid}\n".encode())
    _, status = os.waitpid(pid, 0)
    call.sendall(f"{os.waitstatus_to_exitcode(status)}\n".encode())
    os._exit(0)


def _run(asked: dict[str, Any]) -> None:
    code = 1
    try:
        os.environ.clear()
        os.environ.update(asked["variables"])
        module, *words = asked["words"]
        sys.argv = [module, *words]
        sys.modules.pop(module, None)  # it runs under another name
        runpy.run_module(module, run_name="__main__", alter_sys=True)
        code = 0
    except SystemExit as end:
        code = end.code if isinstance(end.code, int) else 0
    except BaseException:
        traceback.print_exc()
    finally:
        sys.stdout.flush()
        sys.stderr.flush()
        os._exit(code)


if __name__ == "__main__":
    _serve(socket.socket(fileno=os.dup(0)))
