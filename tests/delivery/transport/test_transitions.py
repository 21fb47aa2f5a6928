"""Each transition of a delivery has a ledger entry and a time not before the previous one."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta
from uuid import UUID

import pytest

from axis.delivery.model.values import Delivery
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import TRANSITIONS, DeliveryEvent, DeliveryState
from axis.delivery.transport.transitions import LEDGER_EVENTS, apply_event, assign_ordered_times
from axis.errors import AxisError
from tests.delivery.builders import SEALER, build_delivery, refused


def delivery(now, state: DeliveryState = DeliveryState.ROUTED, *, fetched_at=None) -> Delivery:
    return Delivery(
        id=UUID(int=2),
        package_id=UUID(int=1),
        position=0,
        address="H41",
        office_id="office",
        system_id="system",
        lane=PriorityLane.NORMAL,
        state=state,
        held_reason=None,
        routed_at=now,
        last_entry=UUID(int=3),
        fetched_at=fetched_at,
    )


@pytest.mark.parametrize(
    ("state", "event"), [(state, event) for state, row in TRANSITIONS.items() for event in row]
)
def test_every_step_that_is_news_has_its_evidence(
    now, state: DeliveryState, event: DeliveryEvent
) -> None:
    before = delivery(now, state, fetched_at=now if event is DeliveryEvent.CONFIRM else None)
    moved = apply_event(before, event, sealer=SEALER, now=now, reason="by-operator")
    after = TRANSITIONS[state][event]
    assert moved.delivery.state is after
    if moved.entry is None:
        assert moved.delivery.last_entry == before.last_entry
    else:
        assert f'"event":"{LEDGER_EVENTS[event].value}"' in moved.entry.leaf.decode()
        assert moved.delivery.last_entry == moved.entry.entry_id
    assert (moved.entry is None) == (
        event is DeliveryEvent.OFFER
        or (
            after is state
            and event not in {DeliveryEvent.RELEASE, DeliveryEvent.FETCH, DeliveryEvent.SEND_AGAIN}
        )
        or (event is DeliveryEvent.RELEASE and state is DeliveryState.FETCHED)
        or (event is DeliveryEvent.FETCH and state is DeliveryState.CONFIRMED)
    )


def test_a_clock_that_was_set_back_makes_no_step_before_the_last(now) -> None:
    fetched = apply_event(
        delivery(now), DeliveryEvent.FETCH, sealer=SEALER, now=now + timedelta(hours=1)
    ).delivery
    confirmed = apply_event(
        fetched, DeliveryEvent.CONFIRM, sealer=SEALER, now=now - timedelta(days=9)
    ).delivery
    assert confirmed.confirmed_at == fetched.fetched_at == now + timedelta(hours=1)
    early = apply_event(
        delivery(now), DeliveryEvent.FETCH, sealer=SEALER, now=now - timedelta(hours=5)
    ).delivery
    assert early.fetched_at == now


def test_what_is_fetched_before_its_mark_counts_as_told(now) -> None:
    later = now + timedelta(hours=1)
    fetched = apply_event(delivery(now), DeliveryEvent.FETCH, sealer=SEALER, now=later).delivery
    assert fetched.offered_at == later
    offered = replace(delivery(now), offered_at=now)
    assert (
        apply_event(offered, DeliveryEvent.FETCH, sealer=SEALER, now=later).delivery.offered_at
        == now
    )


@pytest.mark.parametrize(
    "state", [DeliveryState.PARKED, DeliveryState.EXPIRED, DeliveryState.REFUSED]
)
def test_a_late_confirmation_counts_where_the_system_fetched(now, state: DeliveryState) -> None:
    moved = apply_event(
        delivery(now, state, fetched_at=now), DeliveryEvent.CONFIRM, sealer=SEALER, now=now
    )
    assert moved.delivery.state is DeliveryState.CONFIRMED
    assert moved.delivery.ended_at is None
    with pytest.raises(AxisError):
        apply_event(delivery(now, state), DeliveryEvent.CONFIRM, sealer=SEALER, now=now)


def test_what_was_held_waits_from_the_instant_of_its_release(now) -> None:
    later = now + timedelta(days=59)
    for state in (DeliveryState.HELD, DeliveryState.PARKED):
        moved = apply_event(delivery(now, state), DeliveryEvent.RELEASE, sealer=SEALER, now=later)
        assert moved.delivery.routed_at == later
    told_again = apply_event(delivery(now), DeliveryEvent.RELEASE, sealer=SEALER, now=later)
    assert told_again.delivery.routed_at == now


@pytest.mark.parametrize(
    ("state", "status_code", "is_fetch_kept"),
    [("expired", "01", True), ("expired", "02", False), ("confirmed", "03", False)],
)
def test_a_reopened_delivery_starts_afresh(now, state, status_code, is_fetch_kept) -> None:
    later = now + timedelta(days=1)
    times = dict.fromkeys(("offered_at", "fetched_at", "confirmed_at", "ended_at"), now)
    before = build_delivery(
        state, status_code=status_code, tries=3, carried_by=UUID(int=9), **times
    )
    after = apply_event(before, DeliveryEvent.SEND_AGAIN, sealer=SEALER, now=later).delivery
    assert after == build_delivery(
        routed_at=later, last_entry=after.last_entry, fetched_at=now if is_fetch_kept else None
    )


def test_a_release_resets_the_notifications(now) -> None:
    before = build_delivery("offered", tries=3, offered_at=now)
    after = apply_event(
        before, DeliveryEvent.RELEASE, sealer=SEALER, now=now, reason="rule"
    ).delivery
    assert after == build_delivery(last_entry=after.last_entry)


@pytest.mark.parametrize(("routed_after", "has_entry"), [(0, False), (1, True)])
def test_only_the_first_fetch_after_routing_is_recorded(now, routed_after, has_entry) -> None:
    before = build_delivery(fetched_at=now, routed_at=now + timedelta(hours=routed_after))
    moved = apply_event(before, DeliveryEvent.FETCH, sealer=SEALER, now=now + timedelta(days=1))
    assert (moved.event, moved.entry is not None) == (DeliveryEvent.FETCH, has_entry)


@pytest.mark.parametrize(("cause", "has_entry"), [("by-operator", True), ("quarantined", False)])
def test_a_parked_delivery_enters_quarantine_once(now, cause, has_entry) -> None:
    before = build_delivery("parked", held_reason=cause)
    moved = apply_event(before, DeliveryEvent.PARK, sealer=SEALER, now=now, reason="quarantined")
    assert (moved.delivery.held_reason, moved.entry is not None) == ("quarantined", has_entry)


@pytest.mark.parametrize(("state", "code"), [("routed", "transition"), ("expired", "over")])
def test_an_unfetched_delivery_cannot_be_confirmed(now, state, code) -> None:
    with refused(f"delivery.{code}", state=state, event="confirm"):
        apply_event(build_delivery(state), DeliveryEvent.CONFIRM, sealer=SEALER, now=now)


def test_deliveries_that_are_released_together_keep_their_order(now) -> None:
    older, newer = build_delivery(), build_delivery(id=UUID(int=1), routed_at=now + timedelta(1))
    step = timedelta(microseconds=1)
    assert assign_ordered_times([newer, older], now) == [(older, now), (newer, now + step)]
    assert assign_ordered_times([older], now, first=2) == [(older, now + 2 * step)]
