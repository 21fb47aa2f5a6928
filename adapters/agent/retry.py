"""Decide when the agent retries, and whether an error is permanent for a package."""

from __future__ import annotations

import random
import time
from datetime import timedelta
from typing import Final

from adapters.agent.settings import AgentSettings
from adapters.client.errors import ProblemError
from axis.delivery.transport.backoff import RetryPolicy, compute_backoff
from axis.errors import AxisError, FaultCategory

#: HTTP statuses that concern the package itself, if the response has an axis error code. All others
#: concern our credentials, the network, a proxy or the axis, and must not refuse a document.
_PACKAGE_ERROR_STATUSES: Final = frozenset({413, 422})


def is_permanent_error(error: AxisError) -> bool:
    """Return whether an error is permanent, meaning that a retry cannot succeed."""
    if isinstance(error, ProblemError):
        problem = error.problem
        is_refusal = problem.status in _PACKAGE_ERROR_STATUSES and problem.code != ""
        return is_refusal and error.fault is FaultCategory.INPUT
    is_about_agent = error.code.startswith(("client.", "key.", "agent.settings"))
    return error.fault is FaultCategory.INPUT and not is_about_agent


def compute_retry_time(settings: AgentSettings, tries: int, error: object = None) -> float:
    """Return the time of the next retry after ``tries`` failures, in epoch seconds."""
    policy = RetryPolicy(
        first=timedelta(seconds=settings.retry_first_s),
        most=timedelta(seconds=settings.retry_most_s),
    )
    wait = compute_backoff(tries, policy, chance=random.random())  # noqa: S311  not for security: spreads retries
    asked_s = error.retry_after_s if isinstance(error, ProblemError) else 0.0
    return time.time() + asked_s + wait.total_seconds()
