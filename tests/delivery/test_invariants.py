"""Rows that contradict a delivery invariant are found, and correct histories raise no alarm."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from typing import Any

import pytest
from msgspec import structs

from axis.delivery.invariant_names import DeliveryInvariant
from axis.delivery.invariants import (
    CORRECTION_TIME,
    INVARIANT_LABELS,
    find_violations,
)
from axis.delivery.model.status_rules import ChangeOutcome
from axis.delivery.model.values import Package
from axis.delivery.transport.states import DeliveryState
from axis.envelope.dates import format_edxml_date
from tests.delivery.builders import FILE, TODAY, build_directory, document, recall, status, update
from tests.delivery.exchange import Exchange

Story = Callable[[Exchange], None]
LATER = TODAY + timedelta(days=30)


def check(exchange: Exchange, after: timedelta = timedelta(hours=1)) -> set[tuple[str, str]]:
    documents, now = exchange.load(), exchange.now + after
    return {
        (violation.invariant.value, violation.office_id)
        for paper in documents.documents.values()
        for violation in find_violations(documents, paper, exchange.directory, now)
    }


def edit(exchange: Exchange, package: Package, address: str = "A", /, **fields: Any) -> None:
    delivery = exchange.get(package, address)
    exchange.deliveries[delivery.id] = replace(delivery, **fields)


def edit_requests(exchange: Exchange, change: Package, **fields: Any) -> None:
    for request in exchange.list_requests(change):
        exchange.requests[change.id, request.delivery_id] = replace(request, **fields)


def hand_over(exchange: Exchange, package: Package, address: str = "A", **fields: Any) -> None:
    now = exchange.now = exchange.now + timedelta(hours=1)
    done = {"state": DeliveryState.CONFIRMED, "fetched_at": now, "confirmed_at": now}
    edit(exchange, package, address, **done, carried_by=None, held_reason=None, **fields)


def resend_without_correction(exchange: Exchange, **changed: Any) -> None:
    letter = exchange.send(document("A B"))
    correction = exchange.send(update("A B", **changed or {"attachments": (FILE,)}))
    withdrawal = exchange.send(recall("A"))
    stopped = exchange.get(correction)
    exchange.resend(letter)
    exchange.deliveries[stopped.id] = stopped
    key = withdrawal.id, stopped.id
    exchange.requests[key] = replace(exchange.requests[key], cancelled_at=None)
    exchange.advance(letter, "A", "fetch", "confirm")


def resend_without_due_date(exchange: Exchange) -> None:
    resend_without_correction(exchange, due_date=format_edxml_date(LATER))


def recall_from_wrong_office(exchange: Exchange) -> None:
    exchange.deliver(document("A"))
    withdrawal = exchange.send(recall("A"))
    hand_over(exchange, withdrawal, office_id="b", system_id="sys-b")
    edit_requests(exchange, withdrawal, office_id="b")


def deliver_to_wrong_office(exchange: Exchange) -> None:
    hand_over(exchange, exchange.send(document("A")), office_id="b", system_id="sys-b")


def deliver_twice(exchange: Exchange) -> None:
    exchange.directory = build_directory(closed={"B": "A"})
    hand_over(exchange, exchange.deliver(document("A B")), "B")


def deliver_old_text_last(exchange: Exchange) -> None:
    letter = exchange.deliver(document("A"))
    exchange.deliver(update("A", attachments=(FILE,)))
    hand_over(exchange, letter, routed_at=exchange.now + timedelta(minutes=1))


def deliver_cancelled_recall_last(exchange: Exchange) -> None:
    letter = exchange.send(document("A", priority=2))
    withdrawal = exchange.send(recall("A"))
    exchange.resend(letter)
    exchange.advance(letter, "A", "fetch", "confirm")
    hand_over(exchange, withdrawal, routed_at=exchange.now)


def deliver_stopped_letter(exchange: Exchange) -> None:
    letter = exchange.send(document("A"))
    exchange.send(recall("A"))
    hand_over(exchange, letter)


def leave_recalled_letter_waiting(exchange: Exchange) -> None:
    letter = exchange.send(document("A"))
    exchange.send(recall("A"))
    edit(exchange, letter, state=DeliveryState.ROUTED)
    exchange.requests.clear()


def omit_request(exchange: Exchange) -> None:
    exchange.deliver(document("A"))
    exchange.send(recall("A"))
    exchange.requests.clear()


def omit_recall(exchange: Exchange) -> None:
    exchange.deliver(document("A"))
    del exchange.deliveries[exchange.get(exchange.send(recall("A"))).id]


def omit_update(exchange: Exchange) -> None:
    exchange.deliver(document("A B"))
    del exchange.deliveries[exchange.get(exchange.send(update("A B"))).id]


def show_fetched_letter_as_stopped(exchange: Exchange) -> None:
    letter = exchange.deliver(document("A"))
    exchange.send(recall("A"))
    edit(exchange, letter, state=DeliveryState.RECALLED)


def count_refusal_as_agreement(exchange: Exchange) -> None:
    exchange.deliver(document("A"))
    withdrawal = exchange.deliver(recall("A"))
    exchange.send(status("16", about="doc-91"))
    edit_requests(exchange, withdrawal, outcome=ChangeOutcome.AGREED)


def ignore_addition(exchange: Exchange) -> None:
    letter = exchange.deliver(document("A B"))
    withdrawal = exchange.send(recall("A"))
    exchange.send(update("B", add="A"))
    recipients = exchange.owner(letter).recipients
    address = structs.replace(recipients["a"].addresses[0], recalled_by=withdrawal.id)
    recipients["a"] = structs.replace(recipients["a"], addresses=(address,))


def let_copies_carry_each_other(exchange: Exchange) -> None:
    exchange.directory = build_directory(closed={"B": "A"})
    letter = exchange.send(document("A B"))
    edit(exchange, letter, state=DeliveryState.REDIRECTED, carried_by=exchange.get(letter, "B").id)


FAULTS: dict[Story, tuple[str, str]] = {
    resend_without_correction: ("arrival", "a"),
    resend_without_due_date: ("arrival", "a"),
    recall_from_wrong_office: ("right-office", "b"),
    deliver_to_wrong_office: ("right-office", "b"),
    deliver_twice: ("once", "a"),
    deliver_old_text_last: ("order", "a"),
    deliver_cancelled_recall_last: ("order", "a"),
    deliver_stopped_letter: ("recall-stops", "a"),
    leave_recalled_letter_waiting: ("recall-stops", "a"),
    omit_request: ("recall-reaches", "a"),
    omit_recall: ("recall-reaches", "a"),
    omit_update: ("able-to-act", "a"),
    show_fetched_letter_as_stopped: ("true-reception", "a"),
    count_refusal_as_agreement: ("true-answers", "a"),
    ignore_addition: ("true-intent", "a"),
    let_copies_carry_each_other: ("rest", "a"),
}


@pytest.mark.parametrize("fault", FAULTS)
def test_a_fault_is_found_with_its_invariant_and_office(exchange: Exchange, fault: Story) -> None:
    fault(exchange)
    assert check(exchange) == {FAULTS[fault]}


def test_every_invariant_has_a_fault_and_a_label() -> None:
    assert {name for name, _ in FAULTS.values()} == set(DeliveryInvariant) == set(INVARIANT_LABELS)


def test_the_scheduler_has_time_to_correct_a_misdelivery(exchange: Exchange) -> None:
    deliver_to_wrong_office(exchange)
    assert not check(exchange, CORRECTION_TIME)


def test_deleted_content_cannot_arrive(exchange: Exchange) -> None:
    resend_without_correction(exchange)
    exchange.purged.update(exchange.packages)
    assert not check(exchange)


def test_deliveries_to_a_peer_are_not_judged(exchange: Exchange) -> None:
    exchange.deliver(document("P"))
    exchange.send(recall("P"))
    exchange.requests.clear()
    assert not check(exchange)


def test_a_system_may_fetch_out_of_order(exchange: Exchange) -> None:
    letter = exchange.send(document("A"))
    exchange.deliver(update("A", attachments=(FILE,)))
    exchange.advance(letter, "A", "fetch", "confirm")
    assert not check(exchange)


def test_an_office_may_answer_a_recall_that_it_has_not_fetched(exchange: Exchange) -> None:
    exchange.deliver(document("A"))
    exchange.send(recall("A"))
    exchange.send(status("15"))
    assert not check(exchange)


def test_a_backdated_merger_leaves_both_copies_right(exchange: Exchange) -> None:
    exchange.deliver(document("A B"))
    exchange.reorganise(closed={"B": "A"})
    exchange.deliver(recall("A B"))
    assert not check(exchange)


def test_no_step_of_an_eventful_history_raises_an_alarm(exchange: Exchange) -> None:
    letter = exchange.send(document("A B C N", priority=2))
    steps = (
        lambda: exchange.advance(letter, "B", "fetch", "confirm"),
        lambda: exchange.advance(letter, "C", "expire"),
        lambda: exchange.send(update("A B", attachments=(FILE,))),
        lambda: exchange.send(recall("A B")),
        lambda: exchange.resend(letter),
        lambda: exchange.redirect(letter, "N", "D"),
        lambda: exchange.send(update("A", add="B", remove="C", number=94)),
    )
    for step in steps:
        step()
        assert not check(exchange)
    for delivery in sorted(exchange.deliveries.values(), key=lambda item: item.routed_at):
        if delivery.state is DeliveryState.ROUTED:
            package = exchange.packages[delivery.package_id]
            exchange.advance(package, delivery.address, "fetch", "confirm")
            assert not check(exchange)
