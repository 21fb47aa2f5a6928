"""Deliveries go to a peer in the right order, and end as the peer reports."""

from __future__ import annotations

from dataclasses import replace

import pytest

from axis.delivery.forwarding import (
    PeerDeliveryReport,
    apply_peer_outcome,
    fetch_for_peer,
    follow_peer_redirection,
    is_being_withdrawn,
    list_blocked_deliveries,
)
from tests.delivery.builders import describe_entry, document, recall, replacement, status, update


def forward(exchange, package):
    with exchange.event() as documents:
        return fetch_for_peer(documents, exchange.get(package, "P"), exchange.now)


def report(exchange, package, state, cause=None) -> None:
    outcome = PeerDeliveryReport(state=state, cause=cause, holder="P")
    assert outcome.is_final
    with exchange.event() as documents:
        apply_peer_outcome(documents, exchange.get(package, "P"), outcome, exchange.now)


def follow(exchange, package, holder):
    with exchange.event() as documents:
        delivery = exchange.get(package, "P")
        return follow_peer_redirection(
            documents, delivery, holder, exchange.directory, exchange.now
        )


def test_a_change_waits_until_the_peer_has_its_document(exchange) -> None:
    original, change = exchange.send(document("P")), exchange.send(update("P"))
    first, second = (exchange.get(package, "P").id for package in (original, change))
    assert list_blocked_deliveries(exchange.load(), {first, second}) == {second}
    assert list_blocked_deliveries(exchange.load(), {second}) == set()


def test_a_document_waits_for_a_recall_that_was_sent_before_it(exchange) -> None:
    change, original = exchange.send(recall("P")), exchange.send(document("P"))
    first, second = (exchange.get(package, "P").id for package in (change, original))
    assert list_blocked_deliveries(exchange.load(), {first, second}) == {second}
    assert list_blocked_deliveries(exchange.load(), {second}) == set()


def test_a_document_for_an_added_office_waits_for_the_update(exchange) -> None:
    original, change = exchange.send(document("A")), exchange.send(update("A", add="P"))
    first, second = (exchange.get(package, "P").id for package in (original, change))
    assert list_blocked_deliveries(exchange.load(), {first, second}) == {first}
    assert list_blocked_deliveries(exchange.load(), {first}) == set()


def test_the_link_fetches_in_the_name_of_the_peer(exchange) -> None:
    original = exchange.send(document("P"))
    assert forward(exchange, original).state == "fetched"
    body = f"sha256:{original.digest.hex()}"
    assert exchange.last_entry(original, "P") == {
        "event": "ContentFetch",
        "system": "peer",
        "body": body,
    }
    report(exchange, original, "confirmed", "expired")
    assert exchange.last_entry(original, "P") == {
        "event": "ContentHandover",
        "system": "peer",
        "body": body,
    }


@pytest.mark.parametrize(
    ("state", "cause", "reason"),
    [
        ("refused", None, "refused-by-system"),
        ("expired", "unconfirmed", "unconfirmed"),
        ("undeliverable", "unknown", "given-up"),
    ],
)
def test_a_failure_at_the_peer_ends_the_delivery_once(exchange, state, cause, reason) -> None:
    original = exchange.send(document("P"))
    forward(exchange, original)
    report(exchange, original, state, cause)
    report(exchange, original, "recalled")
    entry = exchange.last_entry(original, "P")
    assert (exchange.states(original), entry["reason"]) == ({"P": state}, reason)
    assert (cause or state) in entry["why"]
    assert "body" not in entry


def test_the_peer_stops_a_forwarded_document(exchange) -> None:
    original = exchange.send(document("P"))
    delivery = forward(exchange, original)
    assert not is_being_withdrawn(exchange.load(), delivery)
    change = exchange.send(recall("P"))
    assert is_being_withdrawn(exchange.load(), delivery)
    report(exchange, original, "recalled")
    assert not is_being_withdrawn(exchange.load(), delivery)
    assert exchange.asked(change) == {"P": "recall stopped"}
    assert (exchange.states(original), exchange.get(original, "P").fetched_at) == (
        {"P": "recalled"},
        None,
    )
    assert [describe_entry(entry)["reason"] for entry in exchange.changes.entries] == [
        "recalled"
    ] * 2


def test_a_peers_redirection_moves_the_status_and_the_pending_requests(exchange) -> None:
    original = exchange.send(document("P"))
    forward(exchange, original)
    exchange.send(status("01", "P"))
    change = exchange.send(recall("P"))
    target = follow(exchange, original, "Q")
    assert (target.address, target.state, target.status_code) == ("Q", "fetched", "01")
    assert (exchange.states(original)["P"], exchange.get(original, "P").status_code) == (
        "redirected",
        None,
    )
    assert exchange.asked(change) == {"P": "recall moot", "Q": "recall pending"}
    parked, redirected, *_ = map(describe_entry, exchange.changes.entries)
    assert (parked["reason"], redirected["who"], "why" in redirected) == (
        "redirected",
        "peer",
        True,
    )


@pytest.mark.parametrize(("holder", "is_fetched"), [("A", True), ("unknown", True), ("Q", False)])
def test_a_redirection_that_cannot_be_repeated_changes_nothing(
    exchange, holder, is_fetched
) -> None:
    original = exchange.send(document("P"))
    before = forward(exchange, original) if is_fetched else exchange.get(original, "P")
    assert (follow(exchange, original, holder), exchange.changes.updated) == (before, {})


def test_a_confirmed_delivery_stays_confirmed(exchange) -> None:
    original = exchange.deliver(document("P"))
    report(exchange, original, "expired")
    assert exchange.states(original) == {"P": "confirmed"}


def test_a_stop_at_the_peer_settles_only_the_requests_since_the_last_routing(exchange) -> None:
    original = exchange.send(document("P"))
    exchange.advance(original, "P", "expire")
    old = exchange.send(recall("P"))
    exchange.resend(original)
    forward(exchange, original)
    withheld = exchange.send(recall("P", number=90))
    forward(exchange, withheld)
    report(exchange, withheld, "recalled")
    assert exchange.asked(withheld) == {"P": "recall moot"}
    report(exchange, original, "recalled")
    assert [exchange.asked(c)["P"] for c in (old, withheld)] == ["recall moot", "recall stopped"]


def test_a_later_update_does_not_wait_for_the_update_that_added_the_office(exchange) -> None:
    exchange.send(document("A"))
    added = exchange.send(update("A", add="P"))
    later = exchange.send(replacement("P", name="doc-1", of={"doc-1": "A"}))
    waiting = {exchange.get(package, "P").id for package in (added, later)}
    assert list_blocked_deliveries(exchange.load(), waiting) == set()


def test_an_update_and_the_document_that_it_changes_never_wait_for_each_other(exchange) -> None:
    original, change = exchange.send(document("A")), exchange.send(update("A", add="P"))
    first, second = (exchange.get(package, "P").id for package in (original, change))
    documents = exchange.load()
    (request,) = exchange.list_requests(change)
    documents.load_requests([replace(request, delivery_id=first, office_id="p")])
    assert list_blocked_deliveries(documents, {first, second}) == {second}
