"""Each office gets one copy of a package, however many addresses lead to it."""

from __future__ import annotations

from dataclasses import replace
from uuid import UUID

import pytest

from axis.delivery.events import RouteCheck
from axis.delivery.model.document import RecipientAddress
from axis.delivery.transport.carriers import show_carried_deliveries
from axis.delivery.transport.rerouting import is_still_carried
from axis.delivery.transport.routing import NO_ROUTING_FACTS
from tests.delivery.builders import (
    NOW,
    build_delivery,
    build_directory,
    document,
    recall,
    status,
    update,
)

MERGED = {"B": "A", "C": "A"}


@pytest.mark.parametrize("is_merged_first", [True, False])
def test_the_offices_own_address_carries_those_of_its_predecessors(
    exchange, is_merged_first
) -> None:
    exchange.reorganise(closed=MERGED if is_merged_first else {})
    original = exchange.send(document("B A C D"))
    exchange.reorganise(closed=MERGED)
    assert exchange.carriers(original) == {"B": "A", "C": "A"}
    assert exchange.last_entry(original, "B") == {
        "event": "ConsignmentRedirected",
        "reason": "same-office",
        "served": "A",
    }
    codes = {key: {a.code for a in known} for key, known in exchange.addresses(original).items()}
    assert codes == {"a": {"A", "B", "C"}, "d": {"D"}}


def test_a_fetched_copy_carries_the_others_and_is_never_carried(exchange) -> None:
    exchange.reorganise(systems={"B": "sys-a", "C": "sys-a"})
    original = exchange.send(document("A B C"))
    exchange.advance(original, "B C", "fetch")
    exchange.reorganise(closed=MERGED, systems={"B": "sys-a", "C": "sys-a"}, retired="sys-a")
    assert exchange.carriers(original) == {"A": "B"}


@pytest.mark.parametrize("events", [("park",), ("expire",), ("fetch", "expire")])
def test_a_stuck_or_failed_copy_carries_nothing(exchange, events) -> None:
    original = exchange.send(document("A B"))
    exchange.advance(original, "A", *events)
    exchange.reorganise(closed=MERGED)
    assert (exchange.carriers(original), exchange.states(original)["B"]) == ({}, "routed")


def test_a_routed_copy_carries_a_held_one(exchange) -> None:
    original = exchange.send(document("A B"))
    exchange.advance(original, "A", "hold")
    exchange.reorganise(closed=MERGED)
    assert exchange.carriers(original) == {"A": "B"}


def test_copies_of_different_changes_are_not_combined(exchange) -> None:
    exchange.reorganise(closed=MERGED)
    exchange.send(document())
    changes = [exchange.send(update("A B")) for _ in range(2)]
    assert [exchange.carriers(change) for change in changes] == [{"B": "A"}] * 2


def test_the_recall_of_the_carriers_address_leaves_the_office_one_copy(exchange) -> None:
    exchange.reorganise(closed=MERGED)
    original = exchange.send(document("B C"))
    exchange.send(recall("B"))
    assert exchange.states(original) == {"B": "recalled", "C": "routed"}
    assert exchange.last_entry(original, "C") == {
        "event": "ContentConsignment",
        "system": "sys-a",
        "served": "A",
    }


def test_an_office_that_has_fetched_its_copy_is_asked_about_the_carrier(exchange) -> None:
    exchange.reorganise(closed=MERGED)
    exchange.deliver(document("A B"))
    assert exchange.asked(exchange.send(recall("B"))) == {"A": "recall pending"}


def test_an_update_asks_about_the_carrier_and_a_removal_stops_the_address(exchange) -> None:
    exchange.reorganise(closed=MERGED)
    exchange.send(document("A B C"))
    change = exchange.send(update("B", remove="C"))
    assert exchange.asked(change) == {"A": "update pending", "C": "removal stopped"}


def test_an_address_gets_its_own_delivery_when_its_carrier_moves_away(exchange) -> None:
    exchange.reorganise(closed=MERGED)
    original = exchange.send(document("B C"))
    exchange.reorganise()
    separated = exchange.get(original, "C")
    assert (separated.state, separated.system_id) == ("routed", "sys-c")
    assert exchange.addresses(original) == {
        "b": [RecipientAddress("B")],
        "c": [RecipientAddress("C")],
    }


def test_a_pending_request_moves_with_the_delivery_of_its_change(exchange) -> None:
    exchange.deliver(document("B D"))
    change = exchange.send(recall("B D"))
    exchange.reorganise(closed=MERGED)
    assert [request.office_id for request in exchange.list_requests(change)] == ["a", "d"]


def test_an_address_stays_with_an_office_that_has_another_version(exchange) -> None:
    original = exchange.deliver(document("B"))
    exchange.send(update("B"))
    exchange.reorganise(closed=MERGED)
    assert exchange.addresses(original) == {key: [RecipientAddress("B")] for key in "ab"}


@pytest.mark.parametrize(
    ("closed", "address", "is_carried"),
    [(MERGED, "B", True), ({}, "B", False), ({}, "A", True), ({}, "unknown", True)],
)
def test_an_address_is_carried_until_its_merger_is_revoked(closed, address, is_carried) -> None:
    delivery, directory = build_delivery(address=address), build_directory(closed=closed)
    assert is_still_carried(delivery, directory, NOW, NO_ROUTING_FACTS) is is_carried


def separate(exchange, carried) -> None:
    """Revoke all mergers, and let the scheduler check a carried delivery."""
    exchange.directory = build_directory()
    with exchange.event() as documents:
        RouteCheck(carried.id, exchange.directory, NO_ROUTING_FACTS).apply(documents, exchange.now)


@pytest.mark.parametrize(
    ("obstacle", "state"), [("", "routed"), ("purge", "expired"), ("recall", "recalled")]
)
def test_a_separated_address_is_served_or_fails_unless_it_is_recalled(
    exchange, obstacle, state
) -> None:
    exchange.reorganise(closed=MERGED)
    original = exchange.deliver(document("A B"))
    if obstacle == "purge":
        exchange.purged.add(original.id)
    elif obstacle == "recall":
        exchange.send(recall("B"))
    separate(exchange, exchange.get(original, "B"))
    assert exchange.states(original)["B"] == state


def test_the_sender_sees_a_carried_address_in_the_state_of_its_carrier() -> None:
    carrier = build_delivery("redirected")
    target = build_delivery("confirmed", id=UUID(int=5), address="C", redirect_of=carrier.id)
    own = {"id": UUID(int=4), "position": 1, "address": "B", "carried_by": carrier.id}
    carried = build_delivery("redirected", **own)
    shown = replace(target, redirect_of=None, **own)
    assert show_carried_deliveries([carrier, carried, target]) == [carrier, shown, target]
    assert (
        show_carried_deliveries([carried], [build_delivery("fetched"), target])[0].state
        == "fetched"
    )
    assert show_carried_deliveries([carried], [carrier]) == [carried]
    assert show_carried_deliveries([carried]) == [carried]


def test_a_carrier_that_is_carried_itself_hands_over_its_addresses(exchange) -> None:
    exchange.reorganise(closed={"C": "B"})
    original = exchange.send(document("A B C"))
    exchange.reorganise(closed={"B": "A", "C": "B"})
    assert exchange.carriers(original) == {"B": "A", "C": "A"}


def test_an_office_that_has_reported_on_its_copy_is_asked_about_the_carrier(exchange) -> None:
    original = exchange.send(document("A B"))
    exchange.send(status("03", "B"))
    exchange.reorganise(closed=MERGED)
    assert exchange.carriers(original) == {"A": "B"}
    assert exchange.asked(exchange.send(recall("A B"))) == {"B": "recall pending"}


def test_a_resubmitted_recall_stops_the_carrier_and_the_address_that_it_carries(exchange) -> None:
    exchange.reorganise(closed=MERGED)
    original, change = exchange.send(document("A B")), exchange.send(recall("A B"))
    exchange.resend(original)
    exchange.resend(change)
    assert exchange.states(original) == dict.fromkeys("AB", "recalled")


def test_an_office_stays_asked_if_another_address_of_the_change_leaves_it(exchange) -> None:
    exchange.deliver(document("A"))
    exchange.reorganise(closed=MERGED)
    change = exchange.send(update("A B"))
    separate(exchange, exchange.get(change, "B"))
    assert exchange.get(change, "B").office_id == "b"
    assert [request.office_id for request in exchange.list_requests(change)] == ["a"]
