"""A resubmitted package reaches the offices that lack it and that the sender still wants."""

from __future__ import annotations

from datetime import timedelta

import pytest

from axis.delivery.model.document import RecipientAddress
from axis.delivery.planning.retries import MAX_CLOCK_SKEW
from tests.delivery.builders import FILE, build_group, document, recall, status, update

INSTANT = timedelta(microseconds=1)


def test_a_repeated_request_changes_nothing(exchange) -> None:
    original = exchange.send(document("A B N"))
    exchange.advance(original, "A", "fetch", "confirm")
    assert exchange.resend(original) == exchange.resend(original, is_valid=False) == []
    assert (exchange.changes.updated, exchange.changes.restored) == ({}, set())


@pytest.mark.parametrize("failure", ["expire", "refuse", "give-up"])
def test_a_failed_delivery_is_reopened_on_its_current_route(exchange, failure) -> None:
    original = exchange.send(document("A B N"))
    exchange.advance(original, "B", failure)
    exchange.advance(original, "N", "expire")
    exchange.reorganise(closed={"B": "C"})
    assert exchange.resend(original) == []
    reopened = exchange.get(original, "B")
    assert (reopened.state, reopened.office_id, reopened.system_id) == ("routed", "c", "sys-c")
    assert exchange.last_entry(original, "B") == {
        "event": "ContentConsignment",
        "system": "sys-c",
        "served": "C",
    }
    assert exchange.last_entry(original, "N") == {"event": "ConsignmentHeld", "reason": "no-system"}
    assert set(exchange.changes.list_opened()) == {reopened.id, exchange.get(original, "N").id}
    assert exchange.changes.restored == {original.id}


@pytest.mark.parametrize(("delay", "state"), [(timedelta(0), "expired"), (INSTANT, "routed")])
def test_a_submission_from_before_the_expiry_is_a_retry(exchange, delay, state) -> None:
    original = exchange.send(document())
    exchange.advance(original, "A", "expire")
    exchange.resend(original, received_at=exchange.now - MAX_CLOCK_SKEW + delay)
    assert exchange.states(original) == {"A": state}


@pytest.mark.parametrize("loss", ["stopped", "02"])
def test_a_withdrawn_or_returned_document_is_reopened_by_a_later_submission(exchange, loss) -> None:
    original = (exchange.send if loss == "stopped" else exchange.deliver)(document())
    last = exchange.send(recall() if loss == "stopped" else status(loss))
    exchange.resend(original, received_at=last.received_at)
    assert exchange.states(original)["A"] != "routed"
    exchange.resend(original, received_at=last.received_at + INSTANT)
    assert exchange.states(original) == {"A": "routed"}
    assert exchange.addresses(original) == {"a": [RecipientAddress("A")]}
    exchange.advance(original, "A", "fetch", "confirm")
    exchange.resend(original)
    assert exchange.states(original) == {"A": "confirmed"}


@pytest.mark.parametrize("withdrawal", [recall("A"), status("13", "S", to="A"), update(remove="A")])
def test_no_resubmission_reaches_an_office_that_gave_the_document_back(exchange, withdrawal):
    original = exchange.deliver(document("A B"))
    fetched = exchange.deliver(update("A B", number=80, attachments=(FILE,)))
    expired = exchange.send(update("A B", number=81))
    exchange.advance(expired, "A B", "expire")
    stopped = exchange.send(update("A B", number=82))
    exchange.deliver(withdrawal)
    exchange.send(status("15"))
    late = exchange.send(update("A B", number=83))
    exchange.advance(late, "A", "expire")
    parts = original, fetched, expired, stopped, late
    before = [exchange.get(package) for package in parts]
    exchange.resend(*parts)
    assert [exchange.get(package) for package in parts] == before
    assert exchange.states(expired)["B"] == "routed"
    assert not exchange.addresses(original)["a"][0].is_wanted


def test_a_peer_cannot_resubmit_a_document_for_an_office_that_gave_it_back(exchange) -> None:
    original = exchange.deliver(document("A", sender="P"))
    exchange.deliver(recall("A", sender="P"))
    exchange.send(status("15", to="P"))
    exchange.resend(original, forwarded_to=("A",), routed_at=exchange.now + INSTANT)
    assert exchange.states(original) == {"A": "confirmed"}


def test_a_resubmission_for_a_new_group_member_skips_one_that_gave_the_document_back(exchange):
    exchange.deliver(document("A C"))
    change = exchange.deliver(update("all"))
    exchange.deliver(recall("C"))
    exchange.send(status("15", "C"))
    exchange.groups = build_group("A B C D")
    exchange.resend(change)
    assert set(exchange.states(change)) == set("ABD")


def test_the_next_system_cannot_bring_back_a_document_that_was_given_back(exchange) -> None:
    original = exchange.deliver(document("A B"))
    exchange.deliver(recall("A"))
    exchange.send(status("15"))
    exchange.reorganise(systems={"S": "sys-b"})
    again = exchange.send(document("A B"), digest=original.digest)
    assert (again.id != original.id, exchange.states(again)["A"]) == (True, "recalled")


def test_an_update_that_was_given_back_alone_is_not_reopened(exchange) -> None:
    exchange.deliver(document())
    change = exchange.deliver(update())
    exchange.deliver(recall(of="doc-92"))
    exchange.send(status("15", about="doc-91"))
    exchange.resend(change)
    assert (exchange.states(change), exchange.asked(change)) == (
        {"A": "confirmed"},
        {"A": "update moot"},
    )


@pytest.mark.parametrize("way", [document(), update(add="A")])
def test_a_new_file_or_an_addition_gives_an_office_the_document_again(exchange, way) -> None:
    original = exchange.deliver(document())
    exchange.deliver(recall())
    exchange.send(status("15"))
    sent = exchange.send(way)
    version = original if way.is_change else sent
    exchange.advance(version, "A", "expire")
    exchange.resend(version)
    assert exchange.states(version) == {"A": "routed"}
    assert exchange.asked(exchange.send(update(number=80)), version) == {"A": "update pending"}


def test_an_office_that_refused_a_recall_or_agreed_to_an_update_keeps_its_copy(exchange) -> None:
    original = exchange.deliver(document("A B"))
    for envelope in (recall("A"), status("16", "A"), update("B"), status("15", "B")):
        exchange.send(envelope)
    exchange.resend(original)
    assert exchange.states(original) == dict.fromkeys("AB", "confirmed")


def test_a_removed_or_redirected_office_does_not_get_the_package_again(exchange) -> None:
    original = exchange.send(document("A B C"))
    exchange.send(update(remove="B"))
    exchange.redirect(original, "C", "D")
    exchange.resend(original)
    assert exchange.changes.updated == {}


def test_a_removed_office_gets_the_removal_and_the_recall_again(exchange) -> None:
    exchange.deliver(document("A B"))
    changes = [exchange.send(recall("B", name="doc-1")), exchange.send(update("A B", remove="B"))]
    for change in changes:
        exchange.advance(change, "B", "expire")
    exchange.resend(*changes)
    assert [exchange.states(change)["B"] for change in changes] == ["routed"] * 2


def test_an_invalid_package_is_refused_if_it_would_be_delivered_again(exchange) -> None:
    exchange.reorganise(closed={"B": "A"})
    first, second = (exchange.send(document("A B C", number=number)) for number in (1, 2))
    for package in (first, second):
        exchange.advance(package, "A", "expire")
    exchange.advance(first, "C", "fetch", "confirm")
    exchange.send(status("02", "C"))
    assert exchange.resend(second, first, is_valid=False) == [first, second]
    causes = [exchange.get(first, to).held_reason for to in "ABC"]
    assert causes == ["resubmission-refused", "same-office", None]


def test_a_carried_address_stays_carried(exchange) -> None:
    exchange.reorganise(closed={"B": "A"})
    original = exchange.send(document("B A"))
    exchange.advance(original, "A", "expire")
    exchange.resend(original)
    assert exchange.states(original) == {"A": "routed", "B": "redirected"}
    assert list(exchange.changes.updated) == [exchange.get(original).id]


def test_a_document_is_reopened_before_its_update(exchange) -> None:
    original, change = exchange.send(document()), exchange.send(update())
    for package in (original, change):
        exchange.advance(package, "A", "expire")
    exchange.resend(change, original)
    times = [exchange.get(package).routed_at for package in (original, change)]
    assert times == [exchange.now, exchange.now + INSTANT]


def test_a_peer_reopens_only_the_addresses_that_it_has_routed_again(exchange) -> None:
    original = exchange.send(document("A B", sender="P"))
    exchange.advance(original, "A B", "expire")
    exchange.resend(original, routed_at=original.decided_at)
    assert exchange.states(original) == dict.fromkeys("AB", "expired")
    exchange.resend(original, forwarded_to=("B",), routed_at=exchange.now)
    assert exchange.states(original) == {"A": "expired", "B": "routed"}


def test_new_members_of_a_group_get_the_package(exchange) -> None:
    original = exchange.send(document("all"))
    exchange.groups = build_group("A B C")
    exchange.resend(original)
    assert exchange.last_entry(original, "C") == {
        "event": "ContentConsignment",
        "system": "sys-c",
        "facts": {"group": "all"},
    }
    assert exchange.addresses(original)["c"] == [RecipientAddress("C", "all")]


def test_new_members_get_nothing_that_was_withdrawn_from_the_group(exchange) -> None:
    first, second = (exchange.send(document("all D", number=number)) for number in (1, 2))
    exchange.send(update("D", remove="all"))
    withdrawal = exchange.send(recall("all", of="doc-2"))
    exchange.groups = build_group("A B C")
    exchange.resend(first, second, received_at=withdrawal.received_at)
    assert exchange.changes.added == {}


@pytest.mark.parametrize("is_purged", [False, True])
def test_new_members_of_an_added_group_get_the_version_and_the_update(exchange, is_purged) -> None:
    original = exchange.send(document("D"))
    version = exchange.send(update("D", number=90, attachments=(FILE,)))
    change = exchange.send(update("D", add="all", attachments=(FILE,)))
    exchange.purged |= {version.id} if is_purged else set()
    exchange.groups = build_group("A B C")
    exchange.resend(change)
    added = [(d.package_id, d.address) for d in exchange.changes.added.values()]
    assert added == [(version.id, "C"), (change.id, "C")][is_purged:]
    assert exchange.addresses(original)["c"] == [RecipientAddress("C", "all", added_by=change.id)]


def test_a_peer_resubmits_a_package_for_the_added_offices_that_it_lists(exchange) -> None:
    change = exchange.send(update("Q", sender="P", add="B C all"))
    original = exchange.send(document("D", sender="P"))
    exchange.groups = build_group("A N")
    exchange.resend(original, change, forwarded_to=("B",))
    assert [(d.package_id, d.address) for d in exchange.changes.added.values()] == [
        (original.id, "B")
    ]


@pytest.mark.parametrize(
    ("events", "outcome", "state"),
    [((), "stopped", "recalled"), (("fetch",), "pending", "fetched")],
)
def test_a_resubmitted_recall_applies_to_the_reopened_document(
    exchange, events, outcome, state
) -> None:
    original, change = exchange.send(document()), exchange.deliver(recall())
    exchange.resend(original)
    exchange.advance(original, "A", *events)
    exchange.resend(change, is_valid=False)
    exchange.resend(change, routed_at=change.decided_at)
    assert exchange.changes.requests == {}
    exchange.resend(change, routed_at=exchange.now)
    assert (exchange.asked(change), exchange.states(original)) == (
        {"A": f"recall {outcome}"},
        {"A": state},
    )
    assert exchange.addresses(original) == {"a": [RecipientAddress("A", recalled_by=change.id)]}
    assert exchange.states(change) == {"A": "routed" if events else "confirmed"}
    assert exchange.changes.restored == ({change.id} if events else set())
    exchange.resend(change)
    assert exchange.changes.requests == {}


def test_the_later_of_a_resubmitted_document_and_its_recall_wins(exchange) -> None:
    original, change = exchange.send(document("A B")), exchange.send(recall("A B"))
    exchange.resend(change, original)
    assert exchange.states(original) == dict.fromkeys("AB", "routed")
    exchange.resend(original, change, received_at=exchange.now + INSTANT)
    assert exchange.states(original) == dict.fromkeys("AB", "recalled")


def test_a_resubmitted_update_asks_nobody_again(exchange) -> None:
    original, change = exchange.send(document()), exchange.send(update())
    exchange.advance(original, "A", "expire", "send-again")
    exchange.resend(change)
    assert exchange.changes.requests == {}


def test_a_resubmitted_removal_reaches_an_office_that_has_the_document_again(exchange) -> None:
    original, removal = exchange.send(document("A B")), exchange.send(update(remove="B"))
    exchange.send(update(number=94, add="B"))
    exchange.advance(original, "B", "fetch")
    exchange.resend(removal)
    assert exchange.asked(removal, original)["B"] == "removal pending"
    assert exchange.states(removal) == dict.fromkeys("AB", "routed")
    assert exchange.last_entry(removal, "B")["facts"] == {"receiver": "holder"}
    assert exchange.addresses(original)["b"][0].removed_by == removal.id


def test_a_failure_after_a_withdrawal_counts_from_the_end_of_the_delivery(exchange) -> None:
    original = exchange.send(document())
    exchange.send(recall())
    exchange.resend(original)
    retried_at = exchange.now
    exchange.advance(original, "A", "expire")
    exchange.resend(original, received_at=retried_at)
    assert exchange.states(original) == {"A": "expired"}


def test_a_group_that_a_later_update_removed_gains_no_members(exchange) -> None:
    exchange.send(document("D"))
    added = exchange.send(update("D", add="all"))
    exchange.send(update("D", number=94, remove="all"))
    exchange.groups = build_group("A B C")
    exchange.resend(added)
    assert exchange.changes.added == {}


def test_a_peer_forwards_a_stored_package_for_an_office_that_was_added_later(exchange) -> None:
    original = exchange.send(document("A", sender="P"))
    exchange.send(update("A", sender="P", number=90, attachments=(FILE,)))
    exchange.send(update("A", sender="P", add="B C"))
    exchange.resend(original, forwarded_to=("B", "D"))
    assert exchange.states(original) == dict.fromkeys("AB", "routed")


def test_a_resubmitted_recall_goes_to_the_successor_that_must_answer(exchange) -> None:
    original = exchange.deliver(document("B"))
    exchange.reorganise(closed={"B": "A"})
    change = exchange.deliver(recall("A"))
    exchange.send(status("16"))
    exchange.send(status("02"))
    exchange.resend(original)
    exchange.advance(original, "B", "fetch")
    exchange.resend(change)
    (request,) = exchange.list_requests(change)
    assert (request.office_id, request.outcome) == ("a", "pending")
    assert (exchange.get(change).state, exchange.get(change).system_id) == ("routed", "sys-a")


def test_a_resubmitted_recall_follows_its_address_to_the_next_office(exchange) -> None:
    original, change = exchange.send(document("D B")), exchange.send(recall("D B"))
    exchange.reorganise(closed={"B": "A"})
    exchange.resend(original)
    exchange.advance(original, "B", "fetch")
    exchange.resend(change)
    assert exchange.asked(change) == {"D": "recall stopped", "B": "recall pending"}
    assert [request.office_id for request in exchange.list_requests(change)] == ["d", "a"]
