"""Run a parser in a process with limits, so that no file can stall or exhaust the caller."""

from __future__ import annotations

import pickle
import subprocess
import sys
from collections.abc import Callable
from typing import Final, TypeVar, cast

from axis.errors import AxisError

T = TypeVar("T")

MAX_MEMORY_BYTES: Final = 1024 * 1024 * 1024
MAX_CPU_SECONDS: Final = 60
_PROGRAM: Final = f"import sys; sys.path = sys.argv[1:]; import {__name__} as m; m._main()"


def run_isolated(parse: Callable[[], T]) -> T:
    """Return the result of a function that can be pickled, from a process of its own.

    Raises:
        AxisError: ``table.too-large``: the process has exceeded a limit.
    """
    process = subprocess.run(
        [sys.executable, "-I", "-c", _PROGRAM, *filter(None, sys.path)],
        input=pickle.dumps(parse),
        stdout=subprocess.PIPE,
        check=False,
    )
    if process.returncode:
        raise AxisError(
            "table.too-large", limit=f"{MAX_MEMORY_BYTES >> 20} MB, {MAX_CPU_SECONDS} s"
        )
    return cast("T", pickle.loads(process.stdout))  # noqa: S301  this program has written it


def _main() -> None:
    if sys.platform != "win32":
        import resource

        for kind, limit in (
            (resource.RLIMIT_AS, MAX_MEMORY_BYTES),
            (resource.RLIMIT_CPU, MAX_CPU_SECONDS),
            (resource.RLIMIT_CORE, 0),
        ):
            _, hard = resource.getrlimit(kind)
            allowed = limit if hard == resource.RLIM_INFINITY else min(limit, hard)
            resource.setrlimit(kind, (allowed, allowed))
    try:
        pickle.dump(pickle.load(sys.stdin.buffer)(), sys.stdout.buffer)  # noqa: S301
    except MemoryError:
        sys.exit(1)
