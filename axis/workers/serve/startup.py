"""Start a process of the axis, waiting for unavailable servers and refusing unsafe settings.

An unavailable server usually comes back by itself, so the process logs the outage once and waits. A
setting under which accepted data could be lost needs an operator, so the process names it and
exits.
"""

from __future__ import annotations

import asyncio
import sys
import threading
import time
from collections.abc import Callable
from concurrent.futures import Future
from contextlib import suppress
from ctypes import c_bool
from multiprocessing import RawValue
from typing import Final

import sqlalchemy as sa

from axis.background import BackgroundCall
from axis.broker.connection import open_channel, open_connection
from axis.broker.errors import BusUnavailableError
from axis.broker.topology import declare_topology
from axis.errors import AxisError, Refusal, describe_io_error
from axis.formats.sanitizing import to_single_line
from axis.metrics import start_metrics
from axis.services.ledger.rollback import find_rollback
from axis.settings import Settings
from axis.store.bodies.errors import BodyStoreFullError
from axis.store.bodies.opening import check_bucket_safety
from axis.store.engine import open_engine, require_durability
from axis.store.errors import DatabaseUnavailableError
from axis.store.migrate import check_schema_revision
from axis.tracing import start_tracing
from axis.workers.process import restrict_file_permissions
from axis.workers.serve.logs import configure_logging

_INITIAL_RETRY_DELAY_S: Final = 0.5
_MAX_RETRY_DELAY_S: Final = 10.0
_STOP_CHECK_INTERVAL_S: Final = 2.0
#: Timeout of the queue check. Each process waits for RabbitMQ later, while doing its other work.
_QUEUE_CHECK_TIMEOUT_S: Final = 5.0


class ServerWaiter:
    """The supervisor's wait for its servers, which reports each cause of an outage once.

    The checks run in a thread, so that a server that hangs cannot delay a stop.
    """

    def __init__(self, stop: threading.Event, report: Callable[[AxisError], None]) -> None:
        self._stop, self._report = stop, report
        self._reported: set[object] = set()
        self.is_waiting: c_bool = RawValue(c_bool)  #: shared with the supervised processes

    def wait_for_database(
        self, engine: sa.Engine, alert: Callable[[list[AxisError]], None] = lambda _: None
    ) -> bool:
        """Wait for a database that cannot lose commits. Return False if stopped first.

        No scheduler runs yet, so ``alert`` gets the problems of each attempt.
        """

        def check() -> None:
            try:
                require_durability(engine)
            except DatabaseUnavailableError as error:
                alert([error])
                raise
            alert([])

        return self._wait(lambda: self._repeat(check))

    def check_queues_once(self, settings: Settings) -> None:
        """Refuse unsafe queues, or report that RabbitMQ is unavailable."""
        self._wait(lambda: self._attempt(lambda: asyncio.run(check_queues(settings))))

    def repeat_queue_check(self, settings: Settings) -> Future[bool]:
        """If RabbitMQ was unavailable, repeat the check in the background until it answers."""
        return BackgroundCall[bool]("server check").start(
            lambda: not self.is_waiting or self._repeat(lambda: asyncio.run(check_queues(settings)))
        )

    def _wait(self, check: Callable[[], bool]) -> bool:
        result = BackgroundCall[bool]("server check").start(check)
        while not (result.done() or self._stop.is_set()):
            time.sleep(0.05)
        return result.done() and result.result()

    def _repeat(self, check: Callable[[], None]) -> bool:
        while not self._attempt(check):
            if self._stop.wait(_STOP_CHECK_INTERVAL_S):
                return False
        return True

    def _attempt(self, check: Callable[[], None]) -> bool:
        try:
            check()
        except (BusUnavailableError, DatabaseUnavailableError) as error:
            if (problem := error.facts.get("problem")) not in self._reported:
                self._report(error)
            self._reported.add(problem)
            self.is_waiting.value = True
            return False
        self._reported.clear()
        self.is_waiting.value = False
        return True


def initialize_process(
    settings: Settings,
    process: str,
    *,
    sleep: Callable[[float], None] = time.sleep,
    is_waiting: c_bool | None = None,
) -> None:
    """Set up logging and metrics, wait for the database, and check that storage is safe.

    Args:
        settings: the settings of the installation.
        process: the name of this process in the log.
        sleep: waits between two attempts.
        is_waiting: true while the supervisor waits for RabbitMQ and reports its outage.

    Raises:
        SchemaOutdatedError: the database schema is of another version.
        AxisError: ``store.unsafe``: a commit could be lost.
        UnsafeQueueError: an existing queue could lose messages.
        AxisError: ``body.store-unsafe``: the body store ignores conditional writes, or is used
            without TLS.
        AxisError: the body store cannot be opened.
        AxisError: ``settings.invalid``: the settings of the log are wrong.
        AxisError: ``telemetry.absent``: tracing is enabled, but the library is not installed.
    """
    restrict_file_permissions()
    configure_logging(settings.logs, process, is_waiting)
    if settings.metrics.port:
        start_metrics(settings.path(settings.metrics.folder), process)
    if settings.telemetry.endpoint:
        start_tracing(settings.telemetry.endpoint, process)
    wait_for_database(settings, process, sleep=sleep)
    if process.startswith(("relay", "notary")):
        _wait_for_current_database(settings, process, sleep)
    with suppress(BodyStoreFullError):  # an outage is reported when the store is used
        check_bucket_safety(settings)
    with suppress(BusUnavailableError):
        asyncio.run(check_queues(settings))


def _wait_for_current_database(
    settings: Settings, process: str, sleep: Callable[[float], None]
) -> None:
    """Wait while the database is older than a signed checkpoint.

    Packages that are still in the queues would get a verdict that the notary cannot sign. The
    notary waits only for a stop that is stored, because it verifies the files and stores it.
    """
    engine, is_waiting = open_engine(settings.database_url), False
    try:
        while True:
            try:
                problem = find_rollback(engine, settings, is_stored=process == "notary")
            except DatabaseUnavailableError as error:
                problem = error
            if problem is None:
                return
            if not is_waiting:
                _print_error_line(process, "waiting", problem.refusal)
            is_waiting = True
            sleep(_STOP_CHECK_INTERVAL_S)
    finally:
        engine.dispose()


async def check_queues(settings: Settings) -> None:
    """Check that no RabbitMQ queue can lose messages, and declare any missing queues.

    Raises:
        UnsafeQueueError: a queue could lose messages.
        BusUnavailableError: RabbitMQ is unavailable.
    """
    url, timeout_s = settings.amqp.url, _QUEUE_CHECK_TIMEOUT_S
    try:
        async with (
            open_connection(url, name="axis: queue check", timeout_s=timeout_s) as connection,
            asyncio.timeout(timeout_s),
        ):
            await declare_topology(await open_channel(connection, confirms=False))
    except TimeoutError as error:
        raise BusUnavailableError(reason=describe_io_error(error)) from error


def wait_for_database(
    settings: Settings,
    process: str,
    *,
    tables: bool = True,
    sleep: Callable[[float], None] = time.sleep,
) -> None:
    """Wait until the database responds, and check that it cannot lose commits.

    Args:
        settings: the settings of the installation.
        process: the name of this process in the log, where an outage is reported once.
        tables: whether the schema must be of this version.
        sleep: waits between two attempts.

    Raises:
        SchemaOutdatedError: the database schema is of another version.
        AxisError: ``store.unsafe``: a commit could be lost.
    """
    engine = open_engine(settings.database_url)
    pause_s, is_waiting = _INITIAL_RETRY_DELAY_S, False
    try:
        while True:
            try:
                require_durability(engine)
                if tables:
                    check_schema_revision(engine)
            except DatabaseUnavailableError as error:
                if not is_waiting:
                    _print_error_line(process, "waiting", error.refusal)
                is_waiting = True
                sleep(pause_s)
                pause_s = min(pause_s * 2, _MAX_RETRY_DELAY_S)
            else:
                break
    finally:
        engine.dispose()
    if is_waiting:
        sys.stderr.write(f"axis {process}: the database is available; starting\n")
        sys.stderr.flush()


def log_startup_error(process: str, refusal: Refusal) -> None:
    """Log a one-line explanation of why a process cannot start."""
    _print_error_line(process, "cannot start", refusal)


def _print_error_line(process: str, what: str, refusal: Refusal) -> None:
    text = f"{refusal.code}: {refusal.text()} → {refusal.hint()}"
    sys.stderr.write(to_single_line(f"axis {process} {what}: {text}") + "\n")
    sys.stderr.flush()
