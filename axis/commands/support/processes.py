"""Start a long-running process from its command."""

from __future__ import annotations

import gc
import os
from collections.abc import Iterator
from contextlib import contextmanager

from axis.commands.support.output import print_refusal
from axis.commands.support.session import CommandSession
from axis.errors import AxisError


def is_unit_process() -> bool:
    """Return whether this is the main process of a systemd unit."""
    return os.environ.get("SYSTEMD_EXEC_PID") == str(os.getpid())


@contextmanager
def prevent_restart(session: CommandSession) -> Iterator[None]:
    """In a unit's main process, turn an error into the exit code that systemd does not retry."""
    try:
        yield
    except AxisError as error:
        if not is_unit_process():
            raise
        print_refusal(error.refusal, session.lang)
        raise SystemExit(os.EX_CONFIG) from error


@contextmanager
def run_as_process(session: CommandSession, process: str) -> Iterator[None]:
    """Validate the settings, wait for the database, and report the failures of a block."""
    from axis.workers.memory import DEFAULT_GC_THRESHOLD
    from axis.workers.process import restrict_file_permissions
    from axis.workers.serve.reporting import report_process
    from axis.workers.serve.startup import initialize_process
    from axis.workers.serve.validation import validate_settings

    with prevent_restart(session):
        validate_settings(session.settings, session.adapters, process)
    restrict_file_permissions()
    gc.set_threshold(DEFAULT_GC_THRESHOLD)  # as in the processes of axis serve
    with report_process(session.settings, process):
        initialize_process(session.settings, process)
        yield
