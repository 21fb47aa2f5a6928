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

from axis.addresses import redact_values
from axis.bilingual import BilingualText, keep_former_fields
from axis.errors import AxisError, Fact, load_error_catalogue
from axis.settings import Settings

if TYPE_CHECKING:
    from axis.operations.doctor.broker import BrokerState


class CheckStatus(StrEnum):
    """The status of a health check, determined by its worst finding."""

    GOOD = "good"
    REMARK = "remark"  #: no action is needed
    WARNING = "warning"  #: nothing is lost yet, but action is needed soon
    WRONG = "wrong"  #: something does not work, or data could be lost
    UNKNOWN = "unknown"  #: the check could not run


#: From best to worst.
STATUS_ORDER = (
    CheckStatus.GOOD,
    CheckStatus.REMARK,
    CheckStatus.UNKNOWN,
    CheckStatus.WARNING,
    CheckStatus.WRONG,
)


def get_problem_status(error: AxisError) -> CheckStatus:
    """Return the severity of a health check problem.

    Errors that have no severity in the catalogue are treated as ``WRONG``.
    """
    return CheckStatus(load_error_catalogue()[error.code].verdict or CheckStatus.WRONG)


def get_problem_subject(error: AxisError) -> str:
    """Return the name of the object that a health check problem affects.

    Problems with the same code and subject form one alarm.
    """
    return str(error.facts.get(load_error_catalogue()[error.code].about or "") or "axis")


@dataclass(slots=True)
class CheckFindings:
    """The measurements and problems that a health check collects."""

    facts: dict[str, Fact] = field(default_factory=dict)
    troubles: list[AxisError] = field(default_factory=list)

    def note(self, **facts: Fact) -> None:
        """Record values that the health check measured."""
        self.facts.update(redact_values(facts))

    def add(self, problem: AxisError) -> None:
        """Record a problem that the health check found."""
        self.troubles.append(problem)


class CheckContext:
    """The settings, read-only database engine and clock that health checks use."""

    def __init__(self, settings: Settings, engine: sa.Engine, now: Callable[[], datetime]) -> None:
        self.settings = settings
        self.engine = engine  #: read-only
        self.now = now
        self._lock = Lock()

    @property
    def broker(self) -> BrokerState:
        """The state of RabbitMQ and its queues, cached after the first read.

        Raises:
            BusUnavailableError: RabbitMQ cannot be reached.
        """
        with self._lock:
            return self._broker

    @cached_property
    def _broker(self) -> BrokerState:
        from axis.operations.doctor.broker import read_broker_state

        return read_broker_state(self.settings, self.engine, self.now)

    def set_broker_state(self, broker: BrokerState) -> None:
        """Use the given RabbitMQ state instead of reading it from the server."""
        vars(self)["_broker"] = broker


@keep_former_fields(description="", why="why_")
@dataclass(frozen=True, slots=True, kw_only=True)
class HealthCheck:
    """The definition of a health check."""

    name: str
    look: Callable[[CheckContext, CheckFindings], None]
    description: BilingualText
    why: BilingualText  #: the reason why the check matters
    needs: tuple[str, ...] = ()  #: checks that must pass before this one can run
    is_watched: bool = True  #: False if the scheduler does not repeat it, and raises no alert


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckOutcome:
    """The outcome of a health check, with its status, measurements and problems."""

    check: HealthCheck
    verdict: CheckStatus
    facts: Mapping[str, Fact]
    troubles: tuple[AxisError, ...]
    took_s: float
    is_complete: bool = True  #: False if the check stopped before it had examined everything
