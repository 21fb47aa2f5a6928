"""A system's last requests and connection checks show whether it is reachable."""

from __future__ import annotations

from datetime import timedelta

import pytest

from axis.directory.reach import LastSystemActivity, compute_reachability
from tests.delivery.builders import NOW


def ago(minutes: int | None):
    return None if minutes is None else NOW - timedelta(minutes=minutes)


@pytest.mark.parametrize(
    ("answers_checks", "times", "state", "active"),
    [
        (False, {"at": 60}, "reached", 60),
        (False, {"at": 61}, "unknown", 61),
        (True, {"at": 61}, "silent", 61),
        (False, {"at": 90, "fetched_at": 30}, "reached", 30),
        (False, {"at": 1, "checked_at": 10}, "reached", 1),
        (True, {"at": 1, "checked_at": 9}, "reached", 1),
        (True, {"at": 1, "checked_at": 10}, "silent", None),
        (True, {"at": 1, "checked_at": 10, "confirmed_at": 11}, "silent", 11),
        (True, {"at": 1, "checked_at": 10, "answered_at": 10}, "reached", 1),
        (True, {"at": 3, "checked_at": 2, "missed_at": 1}, "silent", None),
        (True, {"at": 3, "checked_at": 2, "missed_at": 30}, "reached", 3),
    ],
)
def test_a_system_is_reachable_if_it_was_active_and_missed_no_check(
    answers_checks, times, state, active
) -> None:
    moments = {name: ago(minutes) for name, minutes in times.items()}
    activity = LastSystemActivity(door="rest", answers_checks=answers_checks, **moments)
    assert compute_reachability(activity, now=NOW, patience=timedelta(minutes=10)) == (
        state,
        ago(active),
    )


@pytest.mark.parametrize(
    ("active", "waited", "state"),
    [(None, 1, "unknown"), (None, 2, "silent"), (61, 2, "silent"), (60, 500, "reached")],
)
def test_an_inactive_system_is_disconnected_once_a_delivery_waits(active, waited, state) -> None:
    call = active and LastSystemActivity(at=ago(active), door="vxp")
    found = compute_reachability(call, now=NOW, patience=timedelta(0), waiting_since=ago(waited))
    assert found[0] == state


def test_a_system_that_never_called_is_unknown() -> None:
    assert compute_reachability(None, now=NOW, patience=timedelta(0)) == ("unknown", None)
