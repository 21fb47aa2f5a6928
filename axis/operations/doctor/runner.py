"""Run the checks in parallel, each with a time-out."""

from __future__ import annotations

import logging
import threading
import time
from collections.abc import Callable, Collection, Sequence
from datetime import UTC, datetime
from functools import lru_cache
from typing import Final

import sqlalchemy as sa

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


def run_watched_checks(settings: Settings) -> list[CheckOutcome]:
    """Run the health checks that raise alerts."""
    return run_checks(settings, [check.name for check in ALL_CHECKS if check.is_watched])


def run_checks(
    settings: Settings,
    only: Collection[str] = (),
    *,
    now: Callable[[], datetime] = lambda: datetime.now(UTC),
) -> list[CheckOutcome]:
    """Run the read-only health checks and return their results in definition order.

    Args:
        settings: the settings of the installation.
        only: the names of the checks to run; empty means all. Their prerequisites also run, but
            those results are not returned.
        now: returns the current time.

    Raises:
        AxisError: ``doctor.no-such-check``: there is no such check.
    """
    for name in only:
        if name not in CHECKS:
            raise AxisError("doctor.no-such-check", name=name, known=", ".join(CHECKS))
    wanted = [check for check in ALL_CHECKS if not only or check.name in only]
    needed = {name for check in wanted for name in check.needs}
    engine = _get_read_only_engine(settings.database_url, settings.doctor.answer_s / 2)
    context = CheckContext(settings, engine, now)
    until = time.monotonic() + settings.doctor.answer_s
    first_until = time.monotonic() + settings.doctor.answer_s * _PREREQUISITE_TIME_SHARE
    first = [check for check in ALL_CHECKS if check.name in needed]
    independent = [check for check in wanted if not check.needs and check.name not in needed]
    try:
        runs = {check.name: _CheckThread(check, context) for check in (*first, *independent)}
        outcomes = {check.name: runs[check.name].wait_for_outcome(first_until) for check in first}
        unavailable = {name for name, outcome in outcomes.items() if _is_blocking(outcome)}
        later = [check for check in wanted if check.needs]
        for check in later:
            if not unavailable & set(check.needs):
                runs[check.name] = _CheckThread(check, context)
        for check in wanted:
            if check.name in outcomes:
                continue
            blocked = sorted(unavailable & set(check.needs))
            outcomes[check.name] = (
                _build_skipped_outcome(check, blocked[0])
                if blocked
                else runs[check.name].wait_for_outcome(until)
            )
    finally:
        engine.dispose()
    return [outcomes[check.name] for check in wanted]


@lru_cache(maxsize=1)
def _get_read_only_engine(url: str, answer_s: float) -> sa.Engine:
    """Return a cached read-only database engine.

    The engine keeps its compiled statements but does not keep connections open.
    """
    return open_read_only_engine(url, answer_s=answer_s)


def get_worst_status(answers: Sequence[CheckOutcome]) -> CheckStatus:
    """Return the worst status among the check results."""
    return max(
        (outcome.verdict for outcome in answers), key=STATUS_ORDER.index, default=CheckStatus.GOOD
    )


class _CheckThread:
    """A daemon thread that runs one health check.

    The thread is abandoned if the check hangs.
    """

    def __init__(self, check: HealthCheck, context: CheckContext) -> None:
        self._check = check
        self._findings = CheckFindings()
        self._began = time.monotonic()
        self._took_s = 0.0
        self._done = threading.Event()
        threading.Thread(
            target=self._run_check, args=(context,), name=f"check {check.name}", daemon=True
        ).start()

    def _run_check(self, context: CheckContext) -> None:
        try:
            self._check.look(context, self._findings)
        except AxisError as error:
            self._findings.add(error)
        except Exception as error:
            # Catch everything: a bug in one check must not hide the results of the others.
            log.exception(
                "health check failed with an exception", extra={"check": self._check.name}
            )
            self._findings.add(
                _build_incomplete_error(self._check, f"{type(error).__name__}: {error}")
            )
        self._took_s = time.monotonic() - self._began
        self._done.set()

    def wait_for_outcome(self, until: float) -> CheckOutcome:
        """Wait for the health check to finish and return its outcome.

        ``until`` is a deadline on the monotonic clock. If it passes, the outcome reports a timeout.
        """
        if not self._done.wait(max(0.0, until - time.monotonic())):
            waited = time.monotonic() - self._began
            late = _build_incomplete_error(self._check, f"timed out after {waited:.1f} s")
            return _build_outcome(self._check, CheckFindings(troubles=[late]), waited)
        return _build_outcome(self._check, self._findings, self._took_s)


def _build_outcome(check: HealthCheck, findings: CheckFindings, took_s: float) -> CheckOutcome:
    statuses = [get_problem_status(problem) for problem in findings.troubles]
    return CheckOutcome(
        check=check,
        verdict=max(statuses, key=STATUS_ORDER.index, default=CheckStatus.GOOD),
        facts=dict(findings.facts),
        troubles=tuple(findings.troubles),
        took_s=took_s,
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
    return _build_outcome(check, CheckFindings(troubles=[error]), 0.0)
