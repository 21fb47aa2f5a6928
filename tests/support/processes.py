"""Find the processes that a test has left behind."""

from __future__ import annotations

import os
from pathlib import Path


def processes_below(folder: Path) -> list[str]:
    """Return the command lines of processes that use a folder."""
    found = []
    for entry in Path("/proc").iterdir():
        if not entry.name.isdigit() or int(entry.name) == os.getpid():
            continue
        try:
            command = (entry / "cmdline").read_bytes().replace(b"\0", b" ").decode(errors="replace")
        except OSError:
            continue
        if str(folder) in command:
            found.append(command)
    return found
