"""Recalls and updates stop, ask and add the recipients of a document."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

import pytest

from axis.delivery.document_state import derive_document_state
from axis.delivery.model.document import RecipientAddress
from axis.delivery.model.ids import derive_delivery_id
from axis.delivery.transport.lanes import PriorityLane
from tests.delivery.builders import (
    FILE,
    build_delivery,
    build_group,
    document,
    recall,
    refused,
    replacement,
    status,
    update,
)


def test_a_recall_stops_or_asks_only_the_offices_that_it_addresses(exchange) -> None:
    original = exchange.send(document("A B C D"))
    exchange.advance(original, "B", "fetch")
    exchange.advance(original, "C", "expire")
    change = exchange.send(recall("A B C"))
    assert exchange.asked(change) == {
        "A": "recall stopped",
        "B": "recall pending",
        "C": "recall moot",
    }
    assert exchange.states(original) == {
        "A": "recalled",
        "B": "fetched",
        "C": "expired",
        "D": "routed",
    }
    assert exchange.last_entry(original, "A") == {
        "event": "ConsignmentRecalled",
        "reason": "recalled",
    }
    assert exchange.last_entry(original, "B") == {
        "event": "ChangeRequest",
        "reason": "pending",
        "facts": {"kind": "recall"},
    }
    assert {request.asked_at for request in exchange.list_requests(change)} == {exchange.now}
    assert exchange.addresses(original)["a"] == [RecipientAddress("A", recalled_by=change.id)]
    assert exchange.addresses(original)["d"] == [RecipientAddress("D")]
    assert exchange.owner(original).change_ids == [change.id]
    assert exchange.owner(change).id == change.id


def test_an_office_that_may_have_an_expired_document_is_asked(exchange) -> None:
    original = exchange.send(document("A B"))
    exchange.advance(original, "A", "fetch", "expire")
    exchange.send(status("01", "B"))
    assert exchange.asked(exchange.send(recall("A B"))) == dict.fromkeys("AB", "recall pending")


def test_a_second_recall_finds_the_delivery_stopped(exchange) -> None:
    original = exchange.send(document())
    exchange.send(recall())
    assert exchange.asked(exchange.send(recall())) == {"A": "recall stopped"}
    assert exchange.last_entry(original)["event"] == "ChangeRequest"


def test_a_recall_with_the_id_of_its_target_is_part_of_the_document(exchange) -> None:
    original = exchange.send(document())
    change = exchange.send(recall("A B", name="doc-1"))
    owner = exchange.owner(original)
    assert (owner.package_ids, owner.change_ids) == ([original.id, change.id], [])
    assert exchange.addresses(original)["b"] == [RecipientAddress("B", recalled_by=change.id)]


def test_a_regenerated_recall_joins_the_first_one(exchange) -> None:
    exchange.send(document("all"))
    first, second = exchange.send(recall("A")), exchange.send(recall("all"))
    assert exchange.owner(first).package_ids == [first.id, second.id]
    assert exchange.addresses(first) == {
        "a": [RecipientAddress("A", "all")],
        "b": [RecipientAddress("B", "all")],
    }


@pytest.mark.parametrize("address", ["A", "B"])
def test_the_successor_answers_a_recall_for_a_merged_office(exchange, address) -> None:
    exchange.deliver(document("B"))
    exchange.reorganise(closed={"B": "A"})
    change = exchange.send(recall(address))
    assert [request.office_id for request in exchange.list_requests(change)] == ["a"]
    assert exchange.states(change) == {address: "routed"}


def test_a_recall_follows_redirections(exchange) -> None:
    original = exchange.send(document("A"))
    exchange.redirect(original, "A", "B")
    exchange.redirect(original, "B", "C")
    exchange.advance(original, "C", "fetch")
    change = exchange.send(recall("A"))
    assert exchange.asked(change) == {"C": "recall pending"}
    assert exchange.states(change) == {"A": "routed", "C": "routed"}
    assert exchange.last_entry(change, "C") == {
        "event": "ContentConsignment",
        "system": "sys-c",
        "facts": {"receiver": "holder"},
    }


def test_a_recall_goes_to_the_successor_that_holds_the_document(exchange) -> None:
    exchange.reorganise(closed={"C": "A B"})
    exchange.deliver(document("C", type_name="Decision"))
    change = exchange.send(recall("C"))
    assert exchange.get(change, "C").office_id == "b"
    assert [request.office_id for request in exchange.list_requests(change)] == ["b"]


def test_a_recall_to_a_group_reaches_its_former_members(exchange) -> None:
    exchange.deliver(document("all C"))
    exchange.groups = build_group("A")
    change = exchange.send(recall("all"))
    assert exchange.asked(change) == dict.fromkeys("AB", "recall pending")
    assert exchange.states(change) == dict.fromkeys("AB", "routed")


def test_an_update_adds_and_removes_offices_and_asks_the_others(exchange) -> None:
    original = exchange.send(document("A B D", priority=1))
    change = exchange.send(update("A B", add="A C", remove="B"))
    assert exchange.asked(change) == {"A": "update pending", "B": "removal stopped"}
    assert exchange.states(change) == dict.fromkeys("AB", "routed")
    added = exchange.get(original, "C")
    assert added == replace(
        build_delivery(address="C", office_id="c", system_id="sys-c", position=3),
        id=derive_delivery_id(original.id, "C"),
        package_id=original.id,
        lane=PriorityLane.EXPRESS,
        routed_at=exchange.now,
        last_entry=added.last_entry,
    )
    assert exchange.last_entry(original, "C") == {
        "event": "ContentConsignment",
        "system": "sys-c",
        "facts": {"receiver": "added"},
    }
    assert exchange.addresses(change) == {
        "a": [RecipientAddress("A")],
        "b": [RecipientAddress("B", removed_by=change.id)],
        "c": [RecipientAddress("C", added_by=change.id)],
        "d": [RecipientAddress("D")],
    }
    assert exchange.changes.list_opened() == [added.id]


def test_an_added_office_is_routed_like_an_addressed_one(exchange) -> None:
    exchange.reorganise(closed={"C": "D"})
    original = exchange.send(document("A"))
    change = exchange.send(update("A", add="N C all"))
    assert exchange.states(original) == dict.fromkeys("ABC", "routed") | {"N": "held"}
    assert exchange.get(original, "N").held_reason == "no-system"
    assert exchange.last_entry(original, "N") == {
        "event": "ConsignmentHeld",
        "reason": "no-system",
        "facts": {"receiver": "added"},
    }
    assert exchange.last_entry(original, "C")["served"] == "D"
    assert exchange.addresses(original)["b"] == [RecipientAddress("B", "all", added_by=change.id)]


def test_an_office_that_is_listed_as_removed_and_added_stays(exchange) -> None:
    original = exchange.send(document("A B"))
    change = exchange.send(update("A", add="B", remove="B"))
    assert exchange.asked(change) == dict.fromkeys("AB", "update pending")
    assert exchange.addresses(original)["b"] == [RecipientAddress("B")]


def test_a_group_member_that_has_the_document_is_asked_and_not_added(exchange) -> None:
    original = exchange.send(document("A C"))
    change = exchange.send(update("C", add="all"))
    assert exchange.asked(change) == dict.fromkeys("AC", "update pending")
    assert exchange.addresses(original)["a"] == [RecipientAddress("A")]


def test_an_office_that_is_added_under_a_second_code_gets_no_second_copy(exchange) -> None:
    exchange.reorganise(closed={"B": "A"})
    original = exchange.send(document("A"))
    exchange.send(update("A", add="B"))
    assert (exchange.states(original)["A"], exchange.carriers(original)) == ("routed", {"B": "A"})


def test_an_added_office_gets_the_latest_version(exchange) -> None:
    original = exchange.send(document())
    version = exchange.send(update(attachments=(FILE,)))
    note = exchange.send(update(number=94))
    recalled = exchange.send(recall(name="doc-1", attachments=(FILE,)))
    change = exchange.send(update(number=95, add="B"))
    packages = (original, version, note, recalled, change)
    assert [package for package in packages if "B" in exchange.states(package)] == [version, note]


@pytest.mark.parametrize(
    ("sender", "added", "fields"),
    [("S", "B", {"attachments": (FILE,)}), ("S", "P", {}), ("P", "B", {})],
)
def test_an_added_office_also_gets_an_update_that_it_needs(exchange, sender, added, fields) -> None:
    original = exchange.send(document(sender=sender))
    change = exchange.send(update(sender=sender, add=added, **fields))
    assert exchange.states(original) == exchange.states(change) == {"A": "routed", added: "routed"}


@pytest.mark.parametrize("attachments", [(), (FILE,)])
@pytest.mark.parametrize("loss", ["expire", "refuse", "removal", "02", "15"])
def test_a_former_recipient_that_is_added_gets_the_content_again(
    exchange, loss, attachments
) -> None:
    original = exchange.send(document("A B"))
    if loss in {"expire", "refuse"}:
        exchange.advance(original, "B", loss)
    elif loss == "removal":
        exchange.send(update(number=90, remove="B"))
    else:
        exchange.advance(original, "B", "fetch", "confirm")
        if loss == "15":
            exchange.send(recall("B"))
        exchange.send(status(loss, "B"))
    change = exchange.send(update(add="B", attachments=attachments))
    assert exchange.states(change)["B"] == "routed"
    assert (exchange.states(original)["B"] == "routed") is (not attachments)
    (address,) = exchange.addresses(original)["b"]
    added_by = change.id if loss in {"removal", "15"} else None  # else it has stayed a recipient
    assert (address.code, address.added_by, address.is_wanted) == ("B", added_by, True)


def test_an_office_that_fetched_an_expired_document_is_not_sent_it_again(exchange) -> None:
    original = exchange.send(document("A B"))
    exchange.advance(original, "B", "fetch", "expire")
    exchange.send(update(add="B"))
    assert exchange.states(original)["B"] == "expired"


def test_an_update_needs_attachments_if_the_content_was_deleted(exchange) -> None:
    original = exchange.deliver(document())
    exchange.purged.add(original.id)
    with refused("change.content-purged", address="B"):
        exchange.send(update(add="B"))
    change = exchange.send(update(add="B", attachments=(FILE,)))
    assert (list(exchange.states(original)), list(exchange.states(change))) == (["A"], ["A", "B"])


def test_a_peers_update_is_delivered_even_if_the_content_was_deleted(exchange) -> None:
    original = exchange.deliver(document(sender="P"))
    exchange.purged.add(original.id)
    change = exchange.send(update(sender="P", add="B Q"))
    assert (list(exchange.states(original)), list(exchange.states(change))) == (["A"], ["A", "B"])


def test_a_removed_office_is_not_asked_about_later_updates(exchange) -> None:
    original = exchange.deliver(document("A B"))
    removal = exchange.send(update(remove="B"))
    assert exchange.states(removal) == dict.fromkeys("AB", "routed")
    assert exchange.asked(exchange.send(update("A B", number=94)), original) == {
        "A": "update pending"
    }


def test_stopping_a_delivery_closes_the_requests_about_it(exchange) -> None:
    exchange.send(document("A B"))
    change = exchange.send(update("A B"))
    exchange.send(recall("B"))
    assert exchange.asked(change) == {"A": "update pending", "B": "update moot"}


def test_the_recall_of_an_update_spares_the_original(exchange) -> None:
    original = exchange.deliver(document())
    first, second = exchange.send(update()), exchange.send(update(number=94))
    change = exchange.send(recall(of="doc-92"))
    assert exchange.targets(change) == {first, second}
    assert exchange.asked(first) == {"A": "update moot"}
    assert exchange.addresses(original) == {"a": [RecipientAddress("A")]}


@pytest.mark.parametrize(
    ("to", "stopped"), [("A B", "CD"), ("A", ""), ("A C", "C"), ("D", "D"), ("A B C", "CD")]
)
def test_the_recall_of_an_update_removes_the_offices_that_it_added(exchange, to, stopped) -> None:
    original = exchange.deliver(document("A B"))
    added = exchange.send(update("A B C", add="C D"))
    change = exchange.send(recall(to, of="doc-92"), received_at=added.received_at)
    assert exchange.asked(change, original) == dict.fromkeys(stopped, "recall stopped")
    removed = [
        a.code for (a,) in exchange.addresses(original).values() if a.removed_by == change.id
    ]
    assert removed == list(stopped)


def test_a_recall_to_a_group_restores_the_member_that_the_update_removed(exchange) -> None:
    original = exchange.send(document("all"))
    exchange.send(update("B", remove="A"))
    exchange.send(recall("all", of="doc-92"))
    assert exchange.states(original) == {"A": "routed", "B": "routed"}
    assert exchange.addresses(original)["a"][0].is_wanted


def test_a_recall_that_overtakes_an_update_undoes_its_addition(exchange) -> None:
    original = exchange.send(document("A B"))
    change = exchange.send(recall("C", of="doc-92"))
    exchange.send(update("A B", add="C"), received_at=change.received_at - timedelta(minutes=1))
    assert exchange.states(original) == {"A": "routed", "B": "routed"}


def test_the_recall_of_an_update_gives_nobody_a_file_that_left_them_out(exchange) -> None:
    exchange.deliver(document("A B"))
    regenerated = exchange.send(document("A"))
    exchange.send(update("A B", add="A B"))
    exchange.send(recall("A", of="doc-92"))
    assert exchange.states(regenerated).keys() == {"A"}


def test_listing_a_recipient_as_added_does_not_extend_a_recall_to_it(exchange) -> None:
    exchange.send(document("A B"))
    first = exchange.send(update("A B"))
    exchange.send(update("A B", add="A B", number=94))
    exchange.send(recall("A", of="doc-92"))
    assert exchange.states(first) == {"A": "recalled", "B": "routed"}


@pytest.mark.parametrize(("to", "state"), [("A", "recalled"), ("A B", "routed")])
def test_a_late_update_does_not_undo_what_the_sender_decided_after_a_recall(
    exchange, to, state
) -> None:
    exchange.send(document("A B"))
    first = exchange.send(update("A B"))
    change = exchange.send(recall(to, of="doc-92"))
    if state == "routed":
        exchange.resend(first)
    exchange.send(update("A B", add="A B C", number=95))
    before = exchange.states(first)
    arrival = change.received_at - timedelta(minutes=1)
    late = exchange.send(update("A B", number=94), received_at=arrival)
    assert exchange.states(first) == before == {"A": state, "B": "routed", "C": "routed"}
    assert exchange.states(late)["A"] == "recalled"


def test_a_peers_removal_of_an_unfetched_document_is_recorded_and_stopped(exchange) -> None:
    original = exchange.send(document("A B", sender="P"))
    change = exchange.send(update("A", sender="P", remove="B"), forwarded_to=("A", "B"))
    assert exchange.states(original) == exchange.states(change) == {"A": "routed", "B": "recalled"}
    assert exchange.resend(change) == []
    assert exchange.states(change)["B"] == "recalled"


def test_a_local_removal_of_an_unfetched_document_is_not_delivered(exchange) -> None:
    exchange.send(document("A B"))
    assert exchange.states(exchange.send(update("A", remove="B"))) == {"A": "routed"}


@pytest.mark.parametrize(("listed", "extra"), [(("A", "B"), {"B": "recalled"}), (("A",), {})])
def test_a_peer_gets_a_delivery_for_each_address_that_it_lists(exchange, listed, extra) -> None:
    exchange.send(document("all", sender="P"))
    exchange.groups = build_group("A")
    change = exchange.send(recall("all", sender="P"), forwarded_to=listed)
    assert exchange.states(change) == {"A": "routed"} | extra


def test_a_peers_update_reaches_an_office_that_an_earlier_update_added(exchange) -> None:
    exchange.send(update("A", sender="P", add="B", number=90))
    change = exchange.send(update("Q", sender="P"), forwarded_to=("B", "C"))
    assert list(exchange.states(change)) == ["B"]


def test_a_peers_change_that_concerns_no_local_office_is_refused(exchange) -> None:
    with refused("recipient.not-here", system_id="peer", addresses="Q"):
        exchange.send(recall("Q", sender="P"))


def test_an_office_that_has_the_document_does_not_hide_the_next_added_one(exchange) -> None:
    original = exchange.deliver(document())
    exchange.purged.add(original.id)
    with refused("change.content-purged"):
        exchange.send(update(add="A B"))


def test_a_successor_is_added_under_the_address_of_its_removed_predecessor(exchange) -> None:
    original = exchange.send(document("D B"))
    exchange.send(update("D", number=90, remove="B"))
    exchange.reorganise(closed={"B": "A"})
    change = exchange.send(update("D", add="B"))
    assert exchange.get(original, "B").office_id == "a"
    assert exchange.addresses(original)["a"] == [RecipientAddress("B", added_by=change.id)]


def test_an_update_adds_an_office_again_whose_delivery_was_redirected(exchange) -> None:
    original = exchange.send(document("A B"))
    exchange.redirect(original, "B", "C")
    exchange.send(update(add="B"))
    assert exchange.states(original) == dict.fromkeys("ABC", "routed")


def test_a_peer_gets_a_delivery_of_an_update_for_each_added_office_that_it_lists(exchange) -> None:
    exchange.deliver(document("A B C", sender="P"))
    change = exchange.send(update("A", sender="P", add="B"), forwarded_to=("A", "B"))
    assert exchange.states(change) == dict.fromkeys("AB", "routed")


def test_a_peers_removal_is_delivered_to_an_office_that_has_the_document(exchange) -> None:
    exchange.deliver(document("A B", sender="P"))
    change = exchange.send(update("A", sender="P", remove="B"))
    assert exchange.states(change) == dict.fromkeys("AB", "routed")


def test_a_recall_to_an_office_without_a_system_is_held(exchange) -> None:
    original = exchange.send(document("all D"))
    exchange.advance(original, "B", "fetch", "park")
    exchange.reorganise(disconnected="sys-b")
    exchange.groups = build_group("A")
    held = exchange.get(exchange.send(recall("all")), "B")
    assert (held.state, held.held_reason) == ("held", "no-system")


@pytest.mark.parametrize("later", [update(), replacement(number=94), update(add="C"), status("02")])
def test_a_recalled_replacement_stays_stopped(exchange, later) -> None:
    exchange.deliver(document())
    wrong = exchange.send(replacement())
    exchange.send(recall(of="doc-93"))
    exchange.send(later)
    assert exchange.states(wrong) == {"A": "recalled"}
    assert exchange.asked(wrong) == {"A": "replace moot"}


def test_a_replacement_does_not_go_to_an_office_that_has_only_got_a_note(exchange) -> None:
    exchange.deliver(document())
    exchange.deliver(update("C"))
    assert exchange.states(exchange.send(replacement())) == {"A": "routed"}


@pytest.mark.parametrize("is_fetched", [False, True])
@pytest.mark.parametrize("withdrawal", [recall("C"), update("B", remove="C")])
def test_a_substitute_can_be_named_in_a_withdrawal(exchange, withdrawal, is_fetched) -> None:
    original = exchange.send(document("A B"))
    exchange.redirect(original, "A", "C")
    exchange.advance(original, "C" * is_fetched, "fetch", "confirm")
    change = exchange.send(withdrawal)
    state = "confirmed" if is_fetched else "recalled"
    assert exchange.states(original) == {"A": "redirected", "B": "routed", "C": state}
    assert exchange.asked(change)["C"].endswith("pending" if is_fetched else "stopped")
    assert "A" not in exchange.states(change)


def test_the_recall_of_another_update_does_not_restore_a_removed_office(exchange) -> None:
    original = exchange.send(document("A B"))
    exchange.send(update(remove="B"))
    exchange.send(recall(of="doc-92"))
    exchange.send(update("A B", number=94))
    exchange.send(recall("A B", of="doc-94", number=95))
    assert exchange.states(original) == {"A": "routed", "B": "recalled"}


def test_the_plan_of_a_replaced_document_leaves_the_recall_of_its_replacement_alone(exchange):
    exchange.deliver(document())
    exchange.deliver(replacement())
    change = exchange.send(recall(of="doc-93"))
    before = exchange.get(change)
    exchange.send(update())
    assert exchange.get(change).last_entry == before.last_entry
    assert exchange.states(change) == {"A": "routed"}


def test_an_office_that_has_declined_a_recall_still_has_the_letter_when_it_is_added_again(exchange):
    original = exchange.deliver(document())
    exchange.deliver(recall())
    exchange.send(status("16"))
    exchange.send(update(add="A"))
    (recipient,) = derive_document_state(exchange.load(), exchange.owner(original)).recipients
    assert (exchange.states(original), recipient.reception) == ({"A": "routed"}, "received")


def test_a_recall_from_the_substitute_for_an_update_leaves_the_letter_of_the_source(exchange):
    original = exchange.send(document("A C", attachments=(FILE,)))
    change = exchange.send(update("A", attachments=(FILE,)))
    exchange.redirect(change, "A", "C")
    exchange.send(recall("C"))
    assert exchange.states(original) == {"A": "routed", "C": "recalled"}
    assert exchange.states(change) == {"A": "redirected", "C": "recalled"}


def test_the_removal_of_a_successor_can_be_recalled_from_the_former_office(exchange):
    original = exchange.deliver(document())
    exchange.reorganise(closed={"A": "B"})
    exchange.send(update("B", remove="B"))
    exchange.send(recall("A", of="doc-92"))
    assert derive_document_state(exchange.load(), exchange.owner(original)).outcome == "in-force"
