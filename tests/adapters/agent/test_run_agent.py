"""The agent as a service runs it: in a thread, without a console."""

from __future__ import annotations

import socket
import subprocess
import sys
from pathlib import Path

import pytest

from tests.support.agent import Office

SERVICE = """
import pathlib, sys, threading
from adapters.agent.run import run_agent
stop, sys.stdout, sys.stderr = threading.Event(), None, None
thread = threading.Thread(target=run_agent, args=(pathlib.Path(sys.argv[1]), stop))
thread.start()
sys.stdin.read()
was_running = thread.is_alive()
stop.set()
thread.join()
sys.exit(0 if was_running else 1)
"""


@pytest.mark.slow
@pytest.mark.system
def test_the_agent_stops_while_the_axis_hangs(sender: Office) -> None:
    settings: Path = sender.home / "agent.toml"
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(60)
        url = f"http://127.0.0.1:{silent.getsockname()[1]}"
        settings.write_text(settings.read_text().replace(sender.agent.settings.url, url))
        command = [sys.executable, "-c", SERVICE, str(sender.home)]
        with subprocess.Popen(command, stdin=subprocess.PIPE) as service, silent.accept()[0]:
            service.communicate(timeout=30)  # a request would wait for 60 s
    assert service.returncode == 0
