"""A failing system is retried at growing intervals, and then with a single delivery."""

from __future__ import annotations

from datetime import timedelta

import pytest

from axis.delivery.transport.backoff import (
    HEALTHY,
    CircuitState,
    FailureClass,
    RetryPolicy,
    classify_fault,
    compute_backoff,
    get_circuit_state,
    register_failure,
)
from axis.delivery.transport.causes import DELIVERY_CAUSES, ResponsibleParty
from axis.errors import FaultCategory

PACE = RetryPolicy(first=timedelta(seconds=10), most=timedelta(minutes=5), threshold=3)


@pytest.mark.parametrize(
    ("failures", "seconds"), [(1, 10), (2, 20), (3, 40), (5, 160), (6, 300), (400, 300)]
)
def test_the_wait_doubles_up_to_its_most(failures: int, seconds: int) -> None:
    middle = timedelta(seconds=seconds)
    assert compute_backoff(failures, PACE, chance=0.5) == middle
    assert compute_backoff(failures, PACE, chance=0.0) == middle / 2
    assert middle < compute_backoff(failures, PACE, chance=0.99) < middle * 1.5


def test_the_breaker_opens_after_so_many_failures_and_tries_one_when_the_wait_is_over(now) -> None:
    health = HEALTHY
    assert get_circuit_state(health, now=now) is CircuitState.CLOSED
    for _ in range(2):
        health = register_failure(health, PACE, now=now, chance=lambda: 0.5)
        assert get_circuit_state(health, now=now) is CircuitState.OPEN
        assert get_circuit_state(health, now=now + timedelta(minutes=1)) is CircuitState.CLOSED
    health = register_failure(health, PACE, now=now, chance=lambda: 0.5)
    assert health.opened_at == now
    assert get_circuit_state(health, now=now + timedelta(seconds=39)) is CircuitState.OPEN
    assert get_circuit_state(health, now=now + timedelta(seconds=40)) is CircuitState.HALF_OPEN
    later = register_failure(health, PACE, now=now + timedelta(seconds=40), chance=lambda: 0.5)
    assert later.opened_at == now


def test_a_clock_that_jumps_back_does_not_try_at_once(now) -> None:
    health = register_failure(HEALTHY, PACE, now=now, chance=lambda: 0.0)
    assert get_circuit_state(health, now=now - timedelta(hours=3)) is CircuitState.OPEN


def test_each_fault_says_who_must_act() -> None:
    assert {fault: classify_fault(fault) for fault in FaultCategory} == {
        FaultCategory.INPUT: FailureClass.PERMANENT,
        FaultCategory.OUTAGE: FailureClass.TRANSIENT,
        FaultCategory.AXIS: FailureClass.OPERATOR,
    }


def test_every_cause_has_an_owner_and_a_next_step_in_both_languages() -> None:
    for code, cause in DELIVERY_CAUSES.items():
        assert cause.owner in ResponsibleParty
        assert cause.en.isascii(), code
        assert not cause.vi.isascii(), code
        assert not cause.next_vi.isascii(), code
