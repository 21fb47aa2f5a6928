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
from axis.operations.doctor.checks import ALL, CHECKS
from axis.operations.doctor.errors import NoAnswerError
from axis.operations.doctor.values import (
    ORDER,
    Answer,
    Check,
    CheckContext,
    Findings,
    Verdict,
    verdict_of,
)
from axis.settings import Settings
from axis.store.engine import open_reader

log = logging.getLogger(__name__)

#: The share of the total time for the checks that others depend on.
_FIRST_SHARE: Final = 0.6


def examine(
    settings: Settings,
    only: Collection[str] = (),
    *,
    now: Callable[[], datetime] = lambda: datetime.now(UTC),
) -> list[Answer]:
    """Run read-only health checks and return their results in the order of definition.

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
    wanted = [check for check in ALL if not only or check.name in only]
    needed = {name for check in wanted for name in check.needs}
    engine = _reader(settings.database_url, settings.doctor.answer_s / 2)
    context = CheckContext(settings, engine, now)
    until = time.monotonic() + settings.doctor.answer_s
    first_until = time.monotonic() + settings.doctor.answer_s * _FIRST_SHARE
    first = [check for check in ALL if check.name in needed]
    independent = [check for check in wanted if not check.needs and check.name not in needed]
    try:
        runs = {check.name: _Run(check, context) for check in (*first, *independent)}
        outcomes = {check.name: runs[check.name].answer(first_until) for check in first}
        unavailable = {name for name, outcome in outcomes.items() if _is_away(outcome)}
        later = [check for check in wanted if check.needs]
        for check in later:
            if not unavailable & set(check.needs):
                runs[check.name] = _Run(check, context)
        for check in wanted:
            if check.name in outcomes:
                continue
            blocked = sorted(unavailable & set(check.needs))
            outcomes[check.name] = (
                _skipped(check, blocked[0]) if blocked else runs[check.name].answer(until)
            )
    finally:
        engine.dispose()
    return [outcomes[check.name] for check in wanted]


@lru_cache(maxsize=1)
def _reader(url: str, answer_s: float) -> sa.Engine:
    """Return a cached read-only engine, which keeps compiled statements but no connections."""
    return open_reader(url, answer_s=answer_s)


def worst(answers: Sequence[Answer]) -> Verdict:
    """Return the worst status among the check results."""
    return max((outcome.verdict for outcome in answers), key=ORDER.index, default=Verdict.GOOD)


class _Run:
    """One check in its own daemon thread, which is abandoned if a library hangs."""

    def __init__(self, check: Check, context: CheckContext) -> None:
        self._check = check
        self._findings = Findings()
        self._began = time.monotonic()
        self._took_s = 0.0
        self._done = threading.Event()
        threading.Thread(
            target=self._look, args=(context,), name=f"check {check.name}", daemon=True
        ).start()

    def _look(self, context: CheckContext) -> None:
        try:
            self._check.look(context, self._findings)
        except AxisError as error:
            self._findings.add(error)
        except Exception as error:
            # Catch everything: a bug in one check must not hide the results of the others.
            log.exception("a check failed", extra={"check": self._check.name})
            self._findings.add(_no_answer(self._check, f"{type(error).__name__}: {error}"))
        self._took_s = time.monotonic() - self._began
        self._done.set()

    def answer(self, until: float) -> Answer:
        """Wait for the check's result until a monotonic deadline, or report a time-out."""
        if not self._done.wait(max(0.0, until - time.monotonic())):
            waited = time.monotonic() - self._began
            late = _no_answer(self._check, f"none within {waited:.1f} s")
            return _answer(self._check, Findings(troubles=[late]), waited)
        return _answer(self._check, self._findings, self._took_s)


def _answer(check: Check, findings: Findings, took_s: float) -> Answer:
    statuses = [verdict_of(problem) for problem in findings.troubles]
    return Answer(
        check=check,
        verdict=max(statuses, key=ORDER.index, default=Verdict.GOOD),
        facts=dict(findings.facts),
        troubles=tuple(findings.troubles),
        took_s=took_s,
    )


def _is_away(outcome: Answer) -> bool:
    """Return whether a check result prevents the dependent checks from running.

    ``doctor.*`` problems leave a server usable, unless the check itself did not finish.
    """
    return any(
        not problem.code.startswith("doctor.") or isinstance(problem, NoAnswerError)
        for problem in outcome.troubles
    )


def _no_answer(check: Check, reason: str) -> NoAnswerError:
    return NoAnswerError(check=check.name, reason=reason.split("\n", 1)[0][:200])


def _skipped(check: Check, needs: str) -> Answer:
    error = AxisError("doctor.skipped", check=check.name, needs=needs)
    return _answer(check, Findings(troubles=[error]), 0.0)
