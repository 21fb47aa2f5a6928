"""An operator retries, releases, parks, redirects and cancels deliveries."""

from __future__ import annotations

from dataclasses import replace

import pytest

from axis.delivery.model.change_set import DeliveryChanges
from axis.delivery.model.document import RecipientAddress
from axis.delivery.model.ids import derive_delivery_id
from axis.delivery.transport.operator_actions import ActionContext, ActionRequest, apply_action
from axis.delivery.transport.routing import RoutingFacts
from axis.delivery.transport.states import OperatorAction
from tests.delivery.builders import (
    NOW,
    SEALER,
    build_delivery,
    build_directory,
    describe_entry,
    document,
    refused,
)

SIGNED = {"who": "lan", "why": "typo"}
QUARANTINED = build_delivery("parked", held_reason="quarantined")


def act(action: str, delivery, **chosen) -> DeliveryChanges:
    context = ActionContext(
        request=ActionRequest(act=OperatorAction(action), **SIGNED),
        directory=build_directory(closed={"C": "A B"}),
        sealer=SEALER,
        now=NOW,
        facts=RoutingFacts(document_type="Decision"),
    )
    changes = DeliveryChanges()
    apply_action(changes, delivery, context, chosen)
    return changes


@pytest.mark.parametrize(
    ("action", "before", "after", "fields"),
    [
        ("give-up", build_delivery(), "undeliverable", {"reason": "given-up"}),
        ("park", build_delivery(), "parked", {"reason": "by-operator"}),
        ("retry", build_delivery("offered", system_id="old"), "routed", {"system": "old"}),
        ("release", build_delivery("held", system_id=None), "routed", {"system": "sys-a"}),
        (
            "retry",
            build_delivery("parked", address="C"),
            "routed",
            {"system": "sys-b", "served": "B"},
        ),
    ],
)
def test_an_action_is_recorded_in_the_operators_name(action, before, after, fields) -> None:
    changes = act(action, before)
    (entry,) = map(describe_entry, changes.take_entries())
    assert entry == {"event": entry["event"]} | SIGNED | fields
    assert (changes.get_current(before).state, changes.entries) == (after, [])
    assert changes.list_opened() == ([before.id] if after == "routed" else [])


def test_retrying_a_fetched_delivery_changes_nothing() -> None:
    assert act("retry", build_delivery("fetched")) == DeliveryChanges()


def test_a_held_delivery_is_neither_parked_nor_released_without_a_route() -> None:
    held = build_delivery("held", address="N")
    with refused("delivery.transition", state="held", event="park"):
        act("park", held)
    with refused("dispatch.no-way", address="N"):
        act("release", held)


@pytest.mark.parametrize(
    ("action", "chosen"),
    [("retry", {"ids": 1}), ("release", {"office": "A"}), ("release", {"cause": "rule"})],
)
def test_a_broad_action_leaves_a_quarantine_in_place(action, chosen) -> None:
    with refused("dispatch.quarantined", address="A"):
        act(action, QUARANTINED, **chosen)


@pytest.mark.parametrize("key", ["ids", "package_id", "document", "cause"])
def test_an_explicit_release_ends_a_quarantine(key) -> None:
    changes = act("release", replace(QUARANTINED, address="N"), **{key: "quarantined"})
    released = changes.get_current(QUARANTINED)
    assert (released.state, released.held_reason, released.system_id) == ("held", "no-system", None)


def test_a_redirection_replaces_a_delivery(exchange) -> None:
    exchange.reorganise(closed={"C": "D"})
    original = exchange.send(document("all"))
    before = exchange.get(original)
    target = exchange.redirect(original, "A", "C")
    assert (
        target
        == exchange.get(original, "C")
        == replace(
            before,
            id=derive_delivery_id(original.id, "C"),
            position=2,
            address="C",
            office_id="d",
            system_id="sys-d",
            routed_at=exchange.now,
            last_entry=target.last_entry,
            redirect_of=before.id,
        )
    )
    assert list(map(describe_entry, exchange.changes.entries)) == [
        {"event": "ConsignmentRedirected", "reason": "redirected", "served": "C"} | SIGNED,
        {"event": "ContentConsignment", "system": "sys-d", "served": "D"},
    ]
    assert exchange.addresses(original)["d"] == [RecipientAddress("C")]


def test_a_redirection_reopens_an_ended_delivery_to_the_same_address(exchange) -> None:
    original = exchange.send(document("A B"))
    exchange.advance(original, "B", "expire")
    exchange.reorganise(closed={"B": "C"})
    assert exchange.redirect(original, "A", "B") == exchange.get(original, "B")
    assert exchange.states(original) == {"A": "redirected", "B": "routed"}
    assert exchange.last_entry(original, "B") == {
        "event": "ContentConsignment",
        "system": "sys-c",
        "served": "C",
    }


@pytest.mark.parametrize(
    ("to", "code", "facts"),
    [
        ("N", "no-way", {}),
        ("unknown", "no-way", {}),
        ("A", "already-addressed", {}),
        ("B", "already-addressed", {}),
        ("C", "already-addressed", {}),
        ("P", "other-axis", {"system_id": "peer"}),
    ],
)
def test_an_impossible_redirection_is_refused(exchange, to, code, facts) -> None:
    exchange.reorganise(closed={"C": "B"})
    original = exchange.send(document("A B"))
    with refused(f"dispatch.{code}", address=to, **facts):
        exchange.redirect(original, "A", to)


def test_a_peer_takes_redirections_of_held_deliveries_and_to_signed_addresses(exchange) -> None:
    original = exchange.send(document("A N P"))
    exchange.advance(original, "P", "expire")
    targets = [exchange.redirect(original, "A", "P"), exchange.redirect(original, "N", "Q")]
    assert [target.system_id for target in targets] == ["peer"] * 2
