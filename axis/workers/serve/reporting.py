"""Report the failures and the clock of a long-running process to the database.

systemd runs this module with a process name and a signal name after it has lost a process.
"""

from __future__ import annotations

import logging
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from datetime import UTC, datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.background import BackgroundCall
from axis.errors import AxisError
from axis.operations.alerts.direct import DirectAlerter
from axis.operations.alerts.recipients import load_mail_settings
from axis.outages import get_current_failure
from axis.services.installation import process_failures as failures
from axis.services.installation.resources import use_database
from axis.services.installation.system_clock import find_wrong_clock, load_trusted_time, record_time
from axis.settings import Settings, load_settings
from axis.store.checks import select_server_time
from axis.store.engine import read_transaction, transaction, use_local_commits
from axis.workers.serve.startup import log_startup_error

log = logging.getLogger(__name__)

REPORT_INTERVAL_S: Final = 10.0
_EXIT_TIMEOUT_S: Final = 5.0
_DATABASE_ERRORS: Final = (AxisError, OSError, sa.exc.SQLAlchemyError)


@contextmanager
def report_process(settings: Settings, process: str) -> Iterator[None]:
    """Report periodically while a block runs, and store the exception that ends it."""
    stop = threading.Event()
    BackgroundCall[None]("process report").start(lambda: _keep_reporting(settings, process, stop))
    try:
        yield
    except Exception as error:
        stop.set()
        report_exit(settings, process, failures.describe_crash(error))
        raise
    finally:
        stop.set()


def report_exit(
    settings: Settings, process: str, error: AxisError, *, wait_s: float = _EXIT_TIMEOUT_S
) -> None:
    """Store why a process has ended, if the database is available."""

    def save() -> None:
        with _open_database(settings) as engine, transaction(engine) as connection:
            failures.save_failure(connection, process, error, _read_shared_time(connection))

    with suppress(*_DATABASE_ERRORS):  # including the timeout
        BackgroundCall[None]("exit report").run(save, timeout_s=wait_s)


def retry_with_alerts(
    settings: Settings, prepare: Callable[[Settings], None], stop: threading.Event
) -> bool:
    """Repeat a step of the start, and alert while it fails. Return False if stopped first."""
    alerter, recipients = None, settings
    while not stop.is_set():
        try:
            prepare(settings)
        except (AxisError, OSError) as error:
            cause = failures.describe_crash(error).describe_cause()
            problem = AxisError("process.not-started", path=str(settings.path("")), **cause)
            log_startup_error("serve", problem.refusal)
            with suppress(*_DATABASE_ERRORS), use_database(settings.database_url) as engine:
                recipients = load_mail_settings(engine, settings)
            (alerter := alerter or DirectAlerter(recipients)).report([problem])
            stop.wait(REPORT_INTERVAL_S)
        else:
            if alerter:
                alerter.report([])
            return True
    return False


def alert_about_scheduler(settings: Settings, alerter: DirectAlerter, code: int | None) -> None:
    """Alert in place of a scheduler that keeps exiting with ``code``. None ends the alert."""
    problems = []
    if code is not None:
        cause = failures.describe_exit(code).describe_cause()
        problems = [failures.build_failure_error("clock", socket.gethostname(), cause)]
        with (
            suppress(*_DATABASE_ERRORS),
            use_database(settings.database_url) as engine,
            read_transaction(engine) as connection,
        ):
            problems = failures.list_failures(connection, datetime.now(UTC), "clock") or problems
    alerter.report(problems)


@contextmanager
def _open_database(settings: Settings) -> Iterator[sa.Engine]:
    with use_database(settings.database_url) as engine, use_local_commits(engine) as local:
        yield local


def _read_shared_time(connection: sa.Connection) -> datetime:
    """Return a time on which the processes agree, even if one of them has a wrong clock."""
    trusted = load_trusted_time(connection)
    return select_server_time(connection) or (trusted.at if trusted else datetime.now(UTC))


def _keep_reporting(settings: Settings, process: str, stop: threading.Event) -> None:
    last_offset, has_worked = None, False
    with _open_database(settings) as engine:
        while not stop.is_set():
            try:
                with transaction(engine) as connection:
                    now = datetime.now(UTC)
                    offset = now.timestamp() - time.monotonic()
                    jump = timedelta(seconds=offset - (last_offset or offset))
                    record_time(connection, now, jump)
                    wrong_clock = find_wrong_clock(connection, now)
                    if error := wrong_clock or get_current_failure():
                        failures.save_failure(
                            connection, process, error, _read_shared_time(connection)
                        )
                    elif has_worked and not stop.is_set():
                        failures.clear_failure(connection, process, _read_shared_time(connection))
                last_offset, has_worked = None if wrong_clock else offset, True
            except _DATABASE_ERRORS:
                log.debug("could not report the state of this process", exc_info=True)
            stop.wait(REPORT_INTERVAL_S)


if __name__ == "__main__":
    number = signal.Signals[f"SIG{sys.argv[2]}"]
    report_exit(load_settings(None), sys.argv[1], failures.describe_exit(-number))
