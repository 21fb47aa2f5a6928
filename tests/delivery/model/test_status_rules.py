"""Every cell of the tables of business statuses."""

from __future__ import annotations

from uuid import UUID

import pytest

from axis.delivery.model.status_rules import (
    ANSWER_RULES,
    NOT_HANDED_OVER_STATES,
    STATUS_RULES,
    ChangeKind,
    ChangeOutcome,
    ChangeRequestRecord,
    StatusEffect,
    evaluate_change_answer,
    evaluate_status,
    get_initial_outcome,
)
from axis.delivery.transport.states import FINAL_STATES, DeliveryState
from axis.errors import AxisError
from tests.delivery.builders import NOW

#: Rows: the current status; columns: the incoming one. Cells: advance, repeat, or the error code.
TABLE = """
      01       02                 03              04                  05                  06
none  advance  advance            advance         before-registration before-registration before-registration
01    repeat   advance            advance         before-registration before-registration before-registration
02    repeat   repeat             refused-before  refused-before      refused-before      refused-before
03    repeat   registered-before  repeat          advance             advance             advance
04    repeat   registered-before  repeat          repeat              advance             advance
05    repeat   registered-before  repeat          repeat              repeat              advance
06    repeat   registered-before  repeat          repeat              repeat              repeat
"""  # noqa: E501
_HEAD, *_ROWS = TABLE.strip().splitlines()
CELLS = [
    (None if row.split()[0] == "none" else row.split()[0], comes, cell)
    for row in _ROWS
    for comes, cell in zip(_HEAD.split(), row.split()[1:], strict=True)
]
ANSWER_CELLS = [
    (None, "15", "no-request"),
    (None, "16", "no-request"),
    ("pending", "15", "advance"),
    ("unknown", "15", "advance"),
    ("pending", "16", "advance"),
    ("unknown", "16", "advance"),
    ("stopped", "15", "repeat"),
    ("stopped", "16", "repeat"),
    ("agreed", "15", "repeat"),
    ("agreed", "16", "answered-before"),
    ("refused", "15", "answered-before"),
    ("refused", "16", "repeat"),
    ("moot", "15", "repeat"),
    ("moot", "16", "repeat"),
]


def request(outcome: str, number: int = 1) -> ChangeRequestRecord:
    package_id = UUID(int=number)
    return ChangeRequestRecord(
        package_id=package_id,
        target_package_id=package_id,
        delivery_id=package_id,
        office_id="a",
        asked_at=NOW,
        kind=ChangeKind.RECALL,
        outcome=ChangeOutcome(outcome),
    )


@pytest.mark.parametrize(("before", "comes", "cell"), CELLS)
def test_a_status_advances_repeats_or_is_refused(before: str | None, comes: str, cell: str) -> None:
    facts = {"state": DeliveryState.CONFIRMED, "document_id": "d", "reporter": "H41"}
    if cell in set(StatusEffect):
        assert evaluate_status(before, comes=comes, **facts) is StatusEffect(cell)
        return
    with pytest.raises(AxisError) as caught:
        evaluate_status(before, comes=comes, **facts)
    assert caught.value.code == f"status.{cell}"


@pytest.mark.parametrize(("outcome", "comes", "cell"), ANSWER_CELLS)
def test_an_answer_answers_a_request_or_is_refused(
    outcome: str | None, comes: str, cell: str
) -> None:
    requests = [request(outcome)] if outcome else []
    if cell in set(StatusEffect):
        effect, meant = evaluate_change_answer(
            requests, comes=comes, document_id="d", reporter="H41"
        )
        assert (effect, meant) == (StatusEffect(cell), requests[0])
        return
    with pytest.raises(AxisError) as caught:
        evaluate_change_answer(requests, comes=comes, document_id="d", reporter="H41")
    assert caught.value.code == f"status.{cell}"


def test_the_tables_have_no_other_cells() -> None:
    assert len(CELLS) == sum(len(row) for row in STATUS_RULES.values())
    assert len(ANSWER_CELLS) == sum(len(row) for row in ANSWER_RULES.values())


def test_the_latest_request_that_waits_is_answered_first() -> None:
    requests = [request("pending", 1), request("pending", 2), request("agreed", 3)]
    assert (
        evaluate_change_answer(requests, comes="16", document_id="d", reporter="H41")[1]
        == requests[1]
    )


def test_the_same_answer_again_is_a_repeat_whatever_else_was_answered() -> None:
    requests = [request("refused", 1), request("agreed", 2)]
    for comes in ("15", "16"):
        assert (
            evaluate_change_answer(requests, comes=comes, document_id="d", reporter="H41")[0]
            is StatusEffect.REPEAT
        )


@pytest.mark.parametrize("state", sorted(NOT_HANDED_OVER_STATES))
def test_no_status_on_what_was_never_given_out(state: DeliveryState) -> None:
    with pytest.raises(AxisError) as caught:
        evaluate_status(None, comes="01", state=state, document_id="d", reporter="H41")
    assert caught.value.code == "status.never-given"
    assert evaluate_status("03", comes="04", state=state, document_id="d", reporter="H41")


@pytest.mark.parametrize(
    ("state", "status_code", "expected"),
    [
        (DeliveryState.HELD, None, ChangeOutcome.STOPPED),
        (DeliveryState.ROUTED, None, ChangeOutcome.STOPPED),
        (DeliveryState.OFFERED, None, ChangeOutcome.STOPPED),
        (DeliveryState.PARKED, None, ChangeOutcome.STOPPED),
        (DeliveryState.RECALLED, None, ChangeOutcome.STOPPED),
        (DeliveryState.FETCHED, None, ChangeOutcome.PENDING),
        (DeliveryState.CONFIRMED, None, ChangeOutcome.PENDING),
        (DeliveryState.CONFIRMED, "06", ChangeOutcome.PENDING),
        (DeliveryState.ROUTED, "01", ChangeOutcome.PENDING),
        (DeliveryState.EXPIRED, None, ChangeOutcome.MOOT),
        (DeliveryState.REFUSED, None, ChangeOutcome.MOOT),
        (DeliveryState.UNDELIVERABLE, None, ChangeOutcome.MOOT),
        (DeliveryState.REDIRECTED, None, ChangeOutcome.MOOT),
    ],
)
def test_a_recall_stops_what_nobody_has_and_asks_who_has_it(
    state: DeliveryState, status_code: str | None, expected: ChangeOutcome
) -> None:
    assert get_initial_outcome(ChangeKind.RECALL, state, status_code) is expected
    assert get_initial_outcome(ChangeKind.TAKE_BACK, state, status_code) is expected


@pytest.mark.parametrize(
    ("state", "expected"),
    [
        (DeliveryState.ROUTED, ChangeOutcome.PENDING),
        (DeliveryState.HELD, ChangeOutcome.PENDING),
        (DeliveryState.CONFIRMED, ChangeOutcome.PENDING),
        (DeliveryState.RECALLED, ChangeOutcome.MOOT),
        (DeliveryState.EXPIRED, ChangeOutcome.MOOT),
    ],
)
def test_an_update_stops_nothing(state: DeliveryState, expected: ChangeOutcome) -> None:
    assert get_initial_outcome(ChangeKind.UPDATE, state, None) is expected


def test_every_final_state_has_an_outcome() -> None:
    assert {get_initial_outcome(ChangeKind.RECALL, state, None) for state in FINAL_STATES} == {
        ChangeOutcome.STOPPED,
        ChangeOutcome.PENDING,
        ChangeOutcome.MOOT,
    }
