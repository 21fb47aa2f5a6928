"""Run ``axis serve`` in a process of its own."""

import os
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.support.paths import CHECKOUT


@contextmanager
def serving(
    home: Path, *options: str, **settings: str
) -> Iterator[tuple[subprocess.Popen[bytes], Path]]:
    """Run ``axis serve``; yields the process and its output."""
    log = home.with_suffix(".log")
    environment = {
        name: value for name, value in os.environ.items() if not name.startswith("AXIS_")
    }
    with log.open("wb") as output:
        process = subprocess.Popen(
            [sys.executable, CHECKOUT / "cli.py", "--lang", "en", "serve", *options],
            cwd=home.parent,
            env=environment | {"AXIS_HOME": str(home), "PYTHONPATH": str(CHECKOUT)} | settings,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
        )
    try:
        yield process, log
    finally:
        process.send_signal(signal.SIGTERM)
        process.wait(120)
