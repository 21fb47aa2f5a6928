"""Inject faults reproducibly at a chosen step of the production code."""

from __future__ import annotations

import sqlite3
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import timedelta
from enum import StrEnum
from typing import Final


class SimulatedCrash(BaseException):
    """A simulated process crash.

    Uncommitted and unacknowledged work is undone.
    """


class InjectionPoint(StrEnum):
    """A point in the production code at which a fault can be injected."""

    BEGIN = "begin"  #: a transaction begins
    COMMIT = "commit"  #: a transaction is about to be committed
    COMMITTED = "committed"  #: a transaction is committed, but the client has no response yet
    PUBLISH = "publish"  #: notices are about to be published
    PUBLISHED = "published"  #: RabbitMQ has the notices, the publisher has no confirm yet
    ACKNOWLEDGE = "acknowledge"
    BODY = "body"  #: the body store is used


class ModelFaultKind(StrEnum):
    """A kind of injected fault.

    Each value is the description that appears in reports.
    """

    DIES = "the process crashes"
    AWAY = "the database is unavailable"
    UNANSWERED = "the response to a COMMIT is lost"
    REFUSES = "RabbitMQ rejects notifications"
    UNCONFIRMED = "the publisher confirm for notifications is lost"
    NO_STORE = "the content store is unavailable"
    BEHIND = "the system clock is one day behind"
    AHEAD = "the system clock is one day ahead"


#: The clock's error during each clock fault.
CLOCK_ERRORS: Final = {
    ModelFaultKind.AHEAD: timedelta(days=1),
    ModelFaultKind.BEHIND: timedelta(days=-1),
}
#: The steps at which each fault can happen; a wrong clock is wrong during the whole event.
_POINTS_BY_FAULT: Final = {
    ModelFaultKind.DIES: frozenset(InjectionPoint),
    ModelFaultKind.AWAY: frozenset({InjectionPoint.BEGIN}),
    ModelFaultKind.UNANSWERED: frozenset({InjectionPoint.COMMITTED}),
    ModelFaultKind.REFUSES: frozenset({InjectionPoint.PUBLISH}),
    ModelFaultKind.UNCONFIRMED: frozenset({InjectionPoint.PUBLISHED}),
    ModelFaultKind.NO_STORE: frozenset({InjectionPoint.BODY}),
    ModelFaultKind.BEHIND: frozenset[InjectionPoint](),
    ModelFaultKind.AHEAD: frozenset[InjectionPoint](),
}


@dataclass(frozen=True, slots=True)
class InjectedFault:
    """A planned fault and the number of the step at which it occurs.

    Only the steps at which this kind of fault is possible are counted.
    """

    fault: ModelFaultKind
    at: int  #: number of the step, from 1

    def __str__(self) -> str:
        return f"{self.fault.value} ({self.at})"


class FaultInjector:
    """A fault injector that triggers a planned fault once, at a chosen step of an event."""

    def __init__(self) -> None:
        """Start without a planned fault."""
        self._planned: InjectedFault | None = None
        self._passed = 0
        self.fault_count = 0  #: number of faults that have happened

    @contextmanager
    def plan_fault(self, injected: InjectedFault | None) -> Iterator[None]:
        """Schedule a fault to occur within the ``with`` block."""
        self._planned, self._passed = injected, 0
        try:
            yield
        finally:
            self._planned = None

    @contextmanager
    def pause_injection(self) -> Iterator[None]:
        """Suspend fault injection within the block, so the model can read the database."""
        planned, self._planned = self._planned, None
        try:
            yield
        finally:
            self._planned = planned

    def count_step(self, point: InjectionPoint) -> bool:
        """Count an injection point and return whether the planned fault occurs there.

        Raises:
            ProcessDied: the fault is that the process is killed at this step.
        """
        if self._planned is None or point not in _POINTS_BY_FAULT[self._planned.fault]:
            return False
        self._passed += 1
        if self._passed != self._planned.at:
            return False
        fault, self._planned = self._planned.fault, None
        self.fault_count += 1
        if fault is ModelFaultKind.DIES:
            raise SimulatedCrash(point.value)
        return True

    def count_database_step(self, point: InjectionPoint) -> None:
        """Count a database operation and raise an error if it is planned to fail.

        Raises:
            sqlite3.OperationalError: the fault is a lost connection, as the driver reports it.
            ProcessDied: the fault is that the process is killed at this step.
        """
        if self.count_step(point):
            raise sqlite3.OperationalError(f"the server closed the connection at {point.value}")
