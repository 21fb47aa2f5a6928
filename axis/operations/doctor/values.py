"""The input and the results of a check."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from enum import StrEnum
from functools import cached_property
from threading import Lock
from typing import TYPE_CHECKING

import sqlalchemy as sa

from axis.errors import AxisError, Fact, catalogue
from axis.settings import Settings

if TYPE_CHECKING:
    from axis.operations.doctor.broker import Broker


class Verdict(StrEnum):
    """The result of a check: its worst finding."""

    GOOD = "good"
    REMARK = "remark"  #: no action is needed
    WARNING = "warning"  #: nothing is lost yet, but action is needed soon
    WRONG = "wrong"  #: something does not work, or data could be lost
    UNKNOWN = "unknown"  #: the check could not run


#: From best to worst.
ORDER = (Verdict.GOOD, Verdict.REMARK, Verdict.UNKNOWN, Verdict.WARNING, Verdict.WRONG)


def verdict_of(error: AxisError) -> Verdict:
    """Return how bad a problem is; errors that are no results of checks count as ``WRONG``."""
    return Verdict(catalogue()[error.code].verdict or Verdict.WRONG)


def subject_of(error: AxisError) -> str:
    """Return the affected thing; problems with the same code and subject are one alarm."""
    return str(error.facts.get(catalogue()[error.code].about or "") or "axis")


@dataclass(slots=True)
class Findings:
    """The facts and problems that one check collects."""

    facts: dict[str, Fact] = field(default_factory=dict)
    troubles: list[AxisError] = field(default_factory=list)

    def note(self, **facts: Fact) -> None:
        """Add facts."""
        self.facts.update(facts)

    def add(self, trouble: AxisError) -> None:
        """Add a problem."""
        self.troubles.append(trouble)


class CheckContext:
    """Read-only access of the checks to an installation."""

    def __init__(self, settings: Settings, engine: sa.Engine, now: Callable[[], datetime]) -> None:
        self.settings = settings
        self.engine = engine  #: read-only
        self.now = now
        self._lock = Lock()

    @property
    def broker(self) -> Broker:
        """The state of RabbitMQ and of the axis's queues, read once.

        Raises:
            BusUnavailableError: it cannot be reached.
        """
        with self._lock:
            return self._broker

    @cached_property
    def _broker(self) -> Broker:
        from axis.operations.doctor.broker import look

        return look(self.settings, self.engine, self.now)

    def seen(self, broker: Broker) -> None:
        """Use this state of RabbitMQ instead of reading it."""
        vars(self)["_broker"] = broker


@dataclass(frozen=True, slots=True, kw_only=True)
class Check:
    """A check of the table."""

    name: str
    look: Callable[[CheckContext, Findings], None]
    en: str  #: what is checked
    vi: str
    why_en: str  #: why it matters
    why_vi: str
    needs: tuple[str, ...] = ()  #: checks that must pass before this one can run


@dataclass(frozen=True, slots=True, kw_only=True)
class Answer:
    """The result of a check."""

    check: Check
    verdict: Verdict
    facts: Mapping[str, Fact]
    troubles: tuple[AxisError, ...]
    took_s: float
