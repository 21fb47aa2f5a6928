"""Limit the resources of the current process, as far as the operating system allows.

A system may refuse a limit: macOS has none for memory, Windows has none at all, and a sandbox may
forbid the call. The process then continues without that limit.
"""

from __future__ import annotations

import os
import sys
from contextlib import suppress


def limit_parser_process(*, memory_bytes: int, cpu_s: int | None = None) -> None:
    """Limit a process that reads untrusted files, and disable core dumps, which would hold them."""
    _set_limit("RLIMIT_CORE", 0)
    _set_limit("RLIMIT_AS", memory_bytes)
    if cpu_s is not None:
        _set_limit("RLIMIT_CPU", cpu_s)


def set_cpu_deadline(total_s: int) -> None:
    """End the process when its total CPU time reaches ``total_s``. A later call may raise it."""
    _set_limit("RLIMIT_CPU", total_s, is_final=False)


def lower_priority() -> None:
    """Let other processes use the CPU first."""
    if sys.platform != "win32":
        with suppress(OSError):
            os.nice(10)


def raise_open_file_limit() -> None:
    """Allow as many connections as the system does. A process often starts with only 1,024."""
    _set_limit("RLIMIT_NOFILE", sys.maxsize, is_final=False)


def _set_limit(name: str, value: int, *, is_final: bool = True) -> None:
    """Set a limit to ``value``, or to the hard limit if that is lower."""
    if sys.platform != "win32":
        import resource

        kind = getattr(resource, name)
        with suppress(ValueError, OSError):
            _, hard = resource.getrlimit(kind)
            allowed = value if hard == resource.RLIM_INFINITY else min(value, hard)
            resource.setrlimit(kind, (allowed, allowed if is_final else hard))
