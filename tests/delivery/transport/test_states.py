"""Every cell of the table of delivery states."""

from __future__ import annotations

import pytest

from axis.delivery.errors import DeliveryEndedError, TransitionRefusedError
from axis.delivery.transport.lanes import PriorityLane, get_priority_lane
from axis.delivery.transport.progress import DocumentProgress, summarize_progress
from axis.delivery.transport.states import (
    ENDED_STATES,
    FINAL_STATES,
    OPEN_STATES,
    TRANSITIONS,
    UNDELIVERED_STATES,
    DeliveryEvent,
    DeliveryState,
    get_next_state,
)

#: Rows: states; columns: events; a dash means that the event is refused.
TABLE = """
               release  offer      fetch      confirm    refuse   expire   recall    redirect    park    give-up        hold  send-again
held           routed   -          -          confirmed  -        expired  recalled  redirected  parked  undeliverable  held  -
routed         routed   offered    fetched    confirmed  refused  expired  recalled  redirected  parked  undeliverable  held  routed
offered        routed   offered    fetched    confirmed  refused  expired  recalled  redirected  parked  undeliverable  held  routed
fetched        fetched  fetched    fetched    confirmed  refused  expired  -         -           parked  undeliverable  -     routed
confirmed      -        confirmed  confirmed  confirmed  -        -        -         -           -       -              -     routed
refused        -        -          -          confirmed  refused  -        -         -           -       -              -     routed
expired        -        -          -          confirmed  -        -        -         -           -       -              -     routed
recalled       -        -          -          -          -        -        recalled  -           -       -              -     routed
undeliverable  -        -          -          confirmed  -        -        -         -           -       undeliverable  -     routed
redirected     -        -          -          confirmed  -        -        recalled  -           -       -              -     routed
parked         routed   -          -          confirmed  -        expired  recalled  redirected  parked  undeliverable  -     -
"""  # noqa: E501
_HEAD, *_ROWS = TABLE.strip().splitlines()
CELLS = {
    (DeliveryState(row.split()[0]), DeliveryEvent(event)): cell
    for row in _ROWS
    for event, cell in zip(_HEAD.split(), row.split()[1:], strict=True)
}


@pytest.mark.parametrize("state", DeliveryState)
@pytest.mark.parametrize("event", DeliveryEvent)
def test_each_step_leads_where_the_table_says_or_is_refused(
    state: DeliveryState, event: DeliveryEvent
) -> None:
    after = CELLS[state, event]
    if after != "-":
        assert get_next_state(state, event) is DeliveryState(after)
        return
    with pytest.raises((TransitionRefusedError, DeliveryEndedError)) as caught:
        get_next_state(state, event)
    assert caught.value.code == (
        "delivery.over" if state in ENDED_STATES else "delivery.transition"
    )


def test_every_state_stands_in_the_table() -> None:
    assert set(TRANSITIONS) == set(DeliveryState)
    assert len(CELLS) == len(DeliveryState) * len(DeliveryEvent)


def test_the_axis_waits_for_nobody_in_a_final_state() -> None:
    assert {state.value for state in FINAL_STATES} == {
        "confirmed",
        "refused",
        "expired",
        "recalled",
        "undeliverable",
        "redirected",
    }
    assert not FINAL_STATES & (OPEN_STATES | UNDELIVERED_STATES)
    assert set(DeliveryState) == FINAL_STATES | OPEN_STATES | UNDELIVERED_STATES


def test_what_is_not_delivered_can_be_recalled_and_what_was_given_out_cannot() -> None:
    for state in DeliveryState:
        recallable = TRANSITIONS[state].get(DeliveryEvent.RECALL) is DeliveryState.RECALLED
        # A redirected delivery can be recalled while another one carries it.
        is_unfetched = state in {DeliveryState.RECALLED, DeliveryState.REDIRECTED}
        assert recallable == (state in UNDELIVERED_STATES or is_unfetched)


@pytest.mark.parametrize(
    ("states", "expected"),
    [
        ("", DocumentProgress.NOWHERE),
        ("routed", DocumentProgress.UNDER_WAY),
        ("held parked", DocumentProgress.STUCK),
        ("fetched recalled", DocumentProgress.UNDER_WAY),
        ("confirmed routed", DocumentProgress.PARTLY),
        ("confirmed parked expired", DocumentProgress.STUCK),
        ("confirmed", DocumentProgress.DELIVERED),
        ("confirmed redirected confirmed", DocumentProgress.DELIVERED),
        ("confirmed expired", DocumentProgress.ENDED),
        ("confirmed recalled", DocumentProgress.ENDED),
        ("refused expired", DocumentProgress.FAILED),
        ("undeliverable", DocumentProgress.FAILED),
        ("recalled expired", DocumentProgress.FAILED),
        ("recalled recalled", DocumentProgress.RECALLED),
        ("redirected", DocumentProgress.NOWHERE),
        ("redirected held", DocumentProgress.STUCK),
    ],
)
def test_a_document_is_the_sum_of_its_deliveries(states: str, expected: DocumentProgress) -> None:
    assert summarize_progress([DeliveryState(state) for state in states.split()]) is expected


@pytest.mark.parametrize(
    ("priority", "lane"),
    [
        (0, PriorityLane.NORMAL),
        (1, PriorityLane.EXPRESS),
        (2, PriorityLane.EXPRESS),
        (3, PriorityLane.EXPRESS),
        (4, PriorityLane.EXPRESS),
    ],
)
def test_whatever_is_urgent_goes_express(priority: int, lane: PriorityLane) -> None:
    assert get_priority_lane(priority) is lane
