"""Run the checks in parallel, each with a time-out."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from functools import lru_cache, partial
from typing import Final

import sqlalchemy as sa
from msgspec.structs import replace

from axis.background import BackgroundCall
from axis.errors import AxisError
from axis.operations.doctor.checks import ALL_CHECKS, CHECKS
from axis.operations.doctor.errors import CheckIncompleteError
from axis.operations.doctor.values import (
    STATUS_ORDER,
    CheckContext,
    CheckFindings,
    CheckOutcome,
    CheckStatus,
    HealthCheck,
    get_problem_status,
)
from axis.settings import Settings
from axis.store.engine import open_read_only_engine

log = logging.getLogger(__name__)

#: The share of the total time for the checks that others depend on.
_PREREQUISITE_TIME_SHARE: Final = 0.6
#: Nobody waits for the scheduler's checks, and a machine that is merely busy needs no alert.
_WATCHED_TIME_FACTOR: Final = 3
#: The share of that time in which they run in turn, and so need only one database connection.
_SERIAL_TIME_SHARE: Final = 0.1


def run_watched_checks(settings: Settings) -> list[CheckOutcome]:
    """Run the health checks that raise alerts."""
    doctor = replace(settings.doctor, answer_s=settings.doctor.answer_s * _WATCHED_TIME_FACTOR)
    names = [check.name for check in ALL_CHECKS if check.is_watched]
    serial_s = doctor.answer_s * _SERIAL_TIME_SHARE
    return run_checks(replace(settings, doctor=doctor), names, serial_s=serial_s)


def run_checks(
    settings: Settings,
    only: Collection[str] = (),
    *,
    now: Callable[[], datetime] = lambda: datetime.now(UTC),
    serial_s: float = 0.0,
) -> list[CheckOutcome]:
    """Run the read-only health checks and return their results in definition order.

    A check that timed out in an earlier call and still runs is awaited again, not repeated.

    Args:
        settings: the settings of the installation.
        only: the names of the checks to run; empty means all. Their prerequisites also run, but
            those results are not returned.
        now: returns the current time.
        serial_s: for this long, a check starts only after the previous one has ended.

    Raises:
        AxisError: ``doctor.no-such-check``: there is no such check.
    """
    for name in only:
        if name not in CHECKS:
            raise AxisError("doctor.no-such-check", name=name, known=", ".join(CHECKS))
    wanted = [check for check in ALL_CHECKS if not only or check.name in only]
    needed = {name for check in wanted for name in check.needs}
    resources = _get_resources(settings.home, settings.database_url, settings.doctor.answer_s)
    context = CheckContext(settings, resources.engine, now)
    until = time.monotonic() + settings.doctor.answer_s
    first_until = time.monotonic() + settings.doctor.answer_s * _PREREQUISITE_TIME_SHARE
    first = [check for check in ALL_CHECKS if check.name in needed]
    independent = [check for check in wanted if not check.needs and check.name not in needed]
    serial_until = time.monotonic() + serial_s

    def start(check: HealthCheck) -> _CheckThread:
        run = _CheckThread(check, context, resources)
        if time.monotonic() < serial_until:
            run.wait_for_outcome(serial_until)
        return run

    with resources.hold():
        runs = {check.name: start(check) for check in (*first, *independent)}
        outcomes = {check.name: runs[check.name].wait_for_outcome(first_until) for check in first}
        unavailable = {name for name, outcome in outcomes.items() if _is_blocking(outcome)}
        later = [check for check in wanted if check.needs]
        for check in later:
            if not unavailable & set(check.needs):
                runs[check.name] = start(check)
        for check in wanted:
            if check.name in outcomes:
                continue
            blocked = sorted(unavailable & set(check.needs))
            outcomes[check.name] = (
                _build_skipped_outcome(check, blocked[0])
                if blocked
                else runs[check.name].wait_for_outcome(until)
            )
    return [outcomes[check.name] for check in wanted]


def get_worst_status(answers: Sequence[CheckOutcome]) -> CheckStatus:
    """Return the worst status among the check results."""
    return max(
        (outcome.verdict for outcome in answers), key=STATUS_ORDER.index, default=CheckStatus.GOOD
    )


class _CheckResources:
    """The threads and database connections that all rounds of checks in a process share.

    Each check has at most one thread, and all checks use one pool, however many of them hang.
    """

    def __init__(self, engine: sa.Engine) -> None:
        self.engine = engine
        self._calls: dict[str, BackgroundCall[CheckOutcome]] = {}
        self.findings: dict[str, CheckFindings] = {}  #: of the running checks, so far
        self._lock = threading.Lock()
        self._users = 0

    def get_call(self, name: str) -> BackgroundCall[CheckOutcome]:
        """Return the call that runs the check with this name."""
        return self._calls.setdefault(name, BackgroundCall(f"check {name}"))

    @contextmanager
    def hold(self) -> Iterator[None]:
        """Use the engine for the duration of a block. Its last user closes its connections.

        Disposing of the engine any earlier would replace its pool, and nothing would close the
        connections that running checks return to the former pool.
        """
        with self._lock:
            self._users += 1
        try:
            yield
        finally:
            with self._lock:
                self._users -= 1
                if not self._users:
                    self.engine.dispose()


@lru_cache(maxsize=1)
def _get_resources(_home: str, url: str, answer_s: float) -> _CheckResources:
    """Return an installation's resources. The engine keeps its compiled statements."""
    return _CheckResources(open_read_only_engine(url, answer_s=answer_s / 2))


class _CheckThread:
    """One health check that runs in the background, and is abandoned if it hangs."""

    def __init__(
        self, check: HealthCheck, context: CheckContext, resources: _CheckResources | None = None
    ) -> None:
        resources = resources or _CheckResources(context.engine)
        self._check, self._findings = check, resources.findings
        self._call = resources.get_call(check.name)
        self._outcome = self._call.start(partial(_run_check, check, context, resources))

    def wait_for_outcome(self, until: float) -> CheckOutcome:
        """Wait for the health check to finish and return its outcome.

        ``until`` is a deadline on the monotonic clock. If it passes, the outcome reports a timeout.
        """
        try:
            return self._outcome.result(max(0.0, until - time.monotonic()))
        except TimeoutError:
            waited = self._call.elapsed_s
            late = _build_incomplete_error(self._check, f"timed out after {waited:.1f} s")
            found = self._findings.get(self._check.name, CheckFindings())
            copy = CheckFindings(dict(found.facts), list(found.troubles))
            return _build_outcome(self._check, copy, waited, stopped_by=late)


def _run_check(
    check: HealthCheck, context: CheckContext, resources: _CheckResources
) -> CheckOutcome:
    findings, began, stopped_by = CheckFindings(), time.monotonic(), None
    resources.findings[check.name] = findings
    try:
        with resources.hold():
            check.look(context, findings)
    except AxisError as error:
        stopped_by = error
    except Exception as error:
        # Catch everything: a bug in one check must not hide the results of the others.
        log.exception("health check failed with an exception", extra={"check": check.name})
        stopped_by = _build_incomplete_error(check, f"{type(error).__name__}: {error}")
    del resources.findings[check.name]
    return _build_outcome(check, findings, time.monotonic() - began, stopped_by=stopped_by)


def _build_outcome(
    check: HealthCheck, findings: CheckFindings, took_s: float, *, stopped_by: AxisError | None
) -> CheckOutcome:
    if stopped_by is not None:
        findings.add(stopped_by)
    statuses = [get_problem_status(problem) for problem in findings.troubles]
    return CheckOutcome(
        check=check,
        verdict=max(statuses, key=STATUS_ORDER.index, default=CheckStatus.GOOD),
        facts=dict(findings.facts),
        troubles=tuple(findings.troubles),
        took_s=took_s,
        is_complete=stopped_by is None,
    )


def _is_blocking(outcome: CheckOutcome) -> bool:
    """Return whether a check result prevents the dependent checks from running.

    ``doctor.*`` problems leave a server usable, unless the check itself did not finish.
    """
    return any(
        not problem.code.startswith("doctor.") or isinstance(problem, CheckIncompleteError)
        for problem in outcome.troubles
    )


def _build_incomplete_error(check: HealthCheck, reason: str) -> CheckIncompleteError:
    return CheckIncompleteError(check=check.name, reason=reason.split("\n", 1)[0][:200])


def _build_skipped_outcome(check: HealthCheck, needs: str) -> CheckOutcome:
    error = AxisError("doctor.skipped", check=check.name, needs=needs)
    return _build_outcome(check, CheckFindings(), 0.0, stopped_by=error)
