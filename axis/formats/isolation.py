"""Run a parser in a process with limits, so that no file can stall or exhaust the caller."""

from __future__ import annotations

import pickle
import subprocess
import sys
from collections.abc import Callable
from typing import Final, TypeVar, cast

from axis.errors import AxisError
from axis.resource_limits import limit_parser_process

T = TypeVar("T")

MAX_MEMORY_BYTES: Final = 1024 * 1024 * 1024
MAX_CPU_SECONDS: Final = 60


def build_isolated_command(module: str) -> list[str]:
    """Return the command that calls a module's ``_main`` with this process's import path."""
    program = f"import sys; sys.path = sys.argv[1:]; import {module} as m; sys.exit(m._main())"
    return [sys.executable, "-I", "-c", program, *filter(None, sys.path)]


def run_isolated(parse: Callable[[], T]) -> T:
    """Return the result of a function that can be pickled, from a process of its own.

    Raises:
        AxisError: ``table.too-large``: the process has exceeded a limit.
    """
    process = subprocess.run(
        build_isolated_command(__name__),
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
    limit_parser_process(memory_bytes=MAX_MEMORY_BYTES, cpu_s=MAX_CPU_SECONDS)
    try:
        pickle.dump(pickle.load(sys.stdin.buffer)(), sys.stdout.buffer)  # noqa: S301
    except MemoryError:
        sys.exit(1)
