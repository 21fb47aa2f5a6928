"""Describe the machine on which a benchmark runs."""

from __future__ import annotations

import os
import platform
from pathlib import Path

from axis import __version__


def describe_machine() -> dict[str, object]:
    """Describe this machine's processor, memory, operating system and software versions.

    Memory is given in KiB.
    """
    return {
        "axis": __version__,
        "python": platform.python_version(),
        "system": platform.platform(terse=True),
        "processor": _read_proc_field("/proc/cpuinfo", "model name") or platform.processor(),
        "cores": os.cpu_count(),
        "memory_kib": int((_read_proc_field("/proc/meminfo", "MemTotal") or "0 kB").split()[0]),
    }


def _read_proc_field(path: str, key: str) -> str | None:
    file = Path(path)
    if not file.exists():
        return None
    for line in file.read_text().splitlines():
        name, _, value = line.partition(":")
        if name.strip() == key:
            return value.strip()
    return None
