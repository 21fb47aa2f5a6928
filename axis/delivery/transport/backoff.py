"""Retry notifications with exponential backoff, jitter and a circuit breaker per system.

The breaker is closed while a system's queue accepts notifications. After ``threshold`` consecutive
failures it opens: nothing is tried until ``next_try_at``, then a single delivery (half-open). Its
success closes the breaker.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from enum import StrEnum
from typing import Final

from axis.errors import FaultCategory


class CircuitState(StrEnum):
    """State of a system's circuit breaker."""

    CLOSED = "closed"  #: deliveries are tried without restriction
    OPEN = "open"  #: nothing is tried before ``next_try_at``
    HALF_OPEN = "half-open"  #: one delivery is tried


class FailureClass(StrEnum):
    """The classification of a failure as permanent, transient or requiring an operator."""

    PERMANENT = "permanent"  #: the delivery ends
    TRANSIENT = "transient"  #: the delivery is retried automatically
    OPERATOR = "operator"  #: the delivery is parked until an operator acts


@dataclass(frozen=True, slots=True, kw_only=True)
class RetryPolicy:
    """Retry settings for a system."""

    first: timedelta = timedelta(seconds=30)
    most: timedelta = timedelta(hours=1)
    threshold: int = 5  #: consecutive failures that open the breaker


@dataclass(frozen=True, slots=True, kw_only=True)
class NotificationHealth:
    """The failure count and next retry time for a system's circuit breaker."""

    failures: int = 0  #: consecutive failures
    next_try_at: datetime | None = None
    opened_at: datetime | None = None


HEALTHY: Final = NotificationHealth()


#: Longest possible wait: a later ``next_try_at`` was written by a clock that ran ahead.
MAX_RETRY_DELAY: Final = timedelta(days=1)


def classify_fault(fault: FaultCategory) -> FailureClass:
    """Classify a fault as permanent, transient or requiring an operator."""
    return {
        FaultCategory.INPUT: FailureClass.PERMANENT,
        FaultCategory.OUTAGE: FailureClass.TRANSIENT,
        FaultCategory.AXIS: FailureClass.OPERATOR,
    }[fault]


def compute_backoff(failures: int, policy: RetryPolicy, *, chance: float) -> timedelta:
    """Return the backoff delay after one or more consecutive failures.

    Args:
        failures: consecutive failures.
        policy: the initial and the maximum delay.
        chance: random number in [0, 1) for the jitter: the wait is 0.5 to 1.5 times the exponential
            one, so that many systems are not retried at the same moment.
    """
    doubled: timedelta = policy.first * (1 << min(failures - 1, 20))
    return min(doubled, policy.most) * (0.5 + chance)


def register_failure(
    health: NotificationHealth, policy: RetryPolicy, *, now: datetime, chance: Callable[[], float]
) -> NotificationHealth:
    """Return a system's updated circuit breaker data after a failed notification."""
    failures = health.failures + 1
    opened = health.opened_at or (now if failures >= policy.threshold else None)
    return replace(
        health,
        failures=failures,
        next_try_at=now + compute_backoff(failures, policy, chance=chance()),
        opened_at=opened,
    )


def get_circuit_state(health: NotificationHealth, *, now: datetime) -> CircuitState:
    """Return the current state of a system's circuit breaker."""
    if health.next_try_at is not None and now < health.next_try_at <= now + MAX_RETRY_DELAY:
        return CircuitState.OPEN
    return CircuitState.HALF_OPEN if health.opened_at is not None else CircuitState.CLOSED
