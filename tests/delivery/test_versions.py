"""An office gets the versions of a document in order, and ends with the version in force."""

from __future__ import annotations

import random
from contextlib import suppress
from datetime import timedelta

import pytest

from axis.delivery.document_state import derive_document_state
from axis.delivery.forwarding import list_blocked_deliveries
from axis.delivery.invariants import find_violations
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.mailboxes import list_mailbox
from axis.delivery.transport.states import DeliveryEvent
from axis.delivery.transport.transitions import apply_event
from axis.delivery.versions import index_version_chains
from axis.envelope.dates import format_edxml_date
from axis.errors import AxisError
from tests.delivery.builders import (
    FILE,
    SEALER,
    TODAY,
    build_group,
    document,
    recall,
    refer,
    replacement,
    status,
    update,
)


def due(days):
    return format_edxml_date(TODAY + timedelta(days=days))


def act(exchange, package, event, address="A", reason=None):
    """Apply an operator's event, which is followed by the rules for the whole document."""
    with exchange.event() as documents:
        delivery = exchange.get(package, address)
        done = apply_event(
            delivery, DeliveryEvent(event), sealer=SEALER, now=exchange.now, reason=reason
        )
        documents.changes.record(delivery, done)


def release_waiting(exchange):
    """Do what the scheduler does for the updates that need not wait any longer."""
    documents = exchange.load()
    chains = index_version_chains(documents, exchange.deliveries.values())
    for key, delivery in list(exchange.deliveries.items()):
        if delivery.held_reason == "earlier-version" and not chains[key].must_wait(delivery):
            act(exchange, exchange.packages[delivery.package_id], "release", delivery.address)


def mailbox(exchange, address="A"):
    waiting = [
        d for d in exchange.deliveries.values() if d.address == address and d.state == "routed"
    ]
    waiting.sort(key=lambda d: (d.lane is not PriorityLane.EXPRESS, d.routed_at, d.id))
    return [exchange.packages[delivery.package_id] for delivery in waiting]


def test_an_urgent_update_takes_its_letter_into_the_express_lane(exchange) -> None:
    letter = exchange.send(document("A B"))
    change = exchange.send(update("A", priority=3))
    assert mailbox(exchange) == [letter, change]
    assert [exchange.get(letter, code).lane for code in "AB"] == ["express", "normal"]


@pytest.mark.parametrize("ending", ["release", "give-up"])
def test_an_update_waits_for_its_parked_letter(exchange, ending) -> None:
    letter = exchange.send(document("A B"))
    act(exchange, letter, "park", reason="by-operator")
    change = exchange.send(update("A B", attachments=(FILE,)))
    release_waiting(exchange)
    assert exchange.states(change) == {"A": "parked", "B": "routed"}
    act(exchange, letter, ending)
    release_waiting(exchange)
    assert mailbox(exchange) == ([letter, change] if ending == "release" else [change])


def test_parking_a_letter_also_parks_its_waiting_update(exchange) -> None:
    letter, change = exchange.send(document()), exchange.send(update())
    act(exchange, letter, "park", reason="by-operator")
    assert exchange.get(change).held_reason == "earlier-version"


@pytest.mark.parametrize("successor", [document(), replacement()])
def test_a_released_letter_does_not_follow_the_file_that_replaced_it(exchange, successor) -> None:
    letter = exchange.send(document())
    act(exchange, letter, "park", reason="by-operator")
    exchange.deliver(successor)
    act(exchange, letter, "release")
    assert (exchange.get(letter).state, exchange.get(letter).held_reason) == (
        "undeliverable",
        "superseded",
    )


def test_a_late_letter_is_followed_by_its_update_again(exchange) -> None:
    letter = exchange.send(document())
    exchange.advance(letter, "A", "refuse")
    change = exchange.deliver(update(due_date=due(9)))
    exchange.resend(letter)
    assert mailbox(exchange) == [letter, change]


def test_a_returned_letter_comes_back_with_its_current_version(exchange) -> None:
    letter = exchange.deliver(document())
    change = exchange.deliver(update(attachments=(FILE,)))
    exchange.send(status("02"))
    exchange.resend(letter)
    assert mailbox(exchange) == [letter, change]


@pytest.mark.parametrize("other", [document("A B"), update("A B", attachments=(FILE,))])
def test_a_resubmission_skips_an_office_that_another_file_has_reached(exchange, other) -> None:
    letter = exchange.send(document("A B"))
    exchange.advance(letter, "A B", "refuse")
    second = exchange.send(other)
    exchange.advance(second, "A", "fetch", "confirm")
    exchange.advance(second, "B", "refuse")
    exchange.resend(letter)
    assert exchange.states(letter) == {"A": "refused", "B": "routed"}


def test_a_new_group_member_gets_the_updates_with_a_resubmitted_letter(exchange) -> None:
    letter, change = exchange.send(document("all")), exchange.send(update("all", due_date=due(9)))
    exchange.groups = build_group("A B C")
    exchange.resend(letter)
    assert mailbox(exchange, "C") == [letter, change]


@pytest.mark.parametrize("fate", ["recalled", "recalled too late", "cancelled"])
def test_an_added_office_does_not_get_an_update_that_is_not_in_force(exchange, fate) -> None:
    letter = exchange.deliver(document())
    wrong = exchange.send(update(attachments=(FILE,)))
    if fate == "recalled too late":
        exchange.advance(wrong, "A", "fetch", "confirm")
    if fate == "cancelled":
        act(exchange, wrong, "give-up", reason="given-up")
    else:
        exchange.send(recall(of="doc-92"))
    exchange.send(update(number=95, add="B"))
    assert mailbox(exchange, "B") == [letter]


def test_an_added_office_gets_the_due_date_in_force(exchange) -> None:
    letter = exchange.deliver(document(due_date=due(3)))
    exchange.send(update(number=92, due_date=due(10)))
    moved = exchange.send(update(number=93, due_date=due(30)))
    exchange.send(update(number=94, add="C"))
    exchange.send(update(number=95, add="B"))
    assert mailbox(exchange, "B") == [letter, moved]
    last = exchange.send(update(number=96, add="D", due_date=due(40)))
    assert mailbox(exchange, "D") == [letter, last]


def test_adding_an_office_again_clears_a_refusal_that_preceded_the_fetch(exchange) -> None:
    letter = exchange.send(document("A B"))
    exchange.send(status("02", "B"))
    exchange.send(update(add="B"))
    assert exchange.get(letter, "B").status_code is None


def test_updates_cross_a_link_in_order(exchange) -> None:
    first = exchange.send(update("P", of="doc-7", number=92))
    second = exchange.send(update("Q", of="doc-7", number=93, priority=3))
    ids = [exchange.get(first, "P").id, exchange.get(second, "Q").id]
    assert list_blocked_deliveries(exchange.load(), ids) == {ids[1]}


@pytest.mark.parametrize("seed", range(60))
def test_the_last_file_that_an_office_gets_is_the_latest(exchange, seed) -> None:
    """The oracle is the order of sending, and the order in which the office empties its mailbox."""
    chance, taken = random.Random(seed), []
    sent = [exchange.send(document())]

    def take(count):
        for package in mailbox(exchange)[:count]:
            exchange.advance(package, "A", "fetch", "confirm")
            taken.append(sent.index(package))

    for number in range(100, 112):
        package, step = chance.choice(sent), chance.choice("uuptrfsw")
        with suppress(AxisError):  # the delivery's state does not allow the step
            if step == "u":
                fields = {"attachments": (FILE,), "priority": chance.choice((0, 3))}
                sent.append(exchange.send(update(number=number, **fields)))
            elif step == "p" and exchange.get(package).state == "routed":
                act(exchange, package, "park", reason="by-operator")
            elif step == "r" and exchange.get(package).held_reason == "by-operator":
                act(exchange, package, "release")
            elif step == "f" and exchange.get(package).state == "routed":
                exchange.advance(package, "A", "refuse")
            elif step == "s":
                exchange.resend(package)
            elif step == "t":
                take(1)
            release_waiting(exchange)
    for package in chance.sample(sent, len(sent)):
        if exchange.get(package).held_reason == "by-operator":
            act(exchange, package, "release")
        exchange.resend(package)
        release_waiting(exchange)
        take(chance.randrange(3))
    take(len(sent))
    assert taken == sorted(set(taken))
    assert taken[-1] == len(sent) - 1


def test_a_cancelled_recall_is_still_delivered_if_it_recalls_another_document_too(exchange):
    first, second = exchange.send(document()), exchange.send(document(number=2))
    both = exchange.send(recall(of=None, response_for=(refer("doc-1"), refer("doc-2"))))
    assert exchange.targets(both) == {first, second}
    exchange.resend(first)
    assert mailbox(exchange) == [both, first]


def test_an_urgent_update_follows_the_replacement_that_it_corrects(exchange):
    letter, new = exchange.send(document()), exchange.send(replacement())
    change = exchange.send(update(of="doc-93", attachments=(FILE,), priority=3))
    assert mailbox(exchange) == [letter, new, change]


def test_a_cancelled_recall_brings_no_update_that_left_the_office_out(exchange):
    letter = exchange.send(document("A B"))
    exchange.send(update("A", attachments=(FILE,)))
    exchange.send(recall("B"))
    exchange.resend(letter)
    assert mailbox(exchange, "B") == [letter]


def test_a_new_file_without_a_due_date_does_not_bring_back_the_recalled_one(exchange):
    exchange.send(document(due_date=due(3)))
    withdrawal, corrected = exchange.send(recall()), exchange.send(document())
    assert mailbox(exchange) == [withdrawal, corrected]
    documents = exchange.load()
    owner = documents.get_owner(corrected.id)
    exchange.advance(corrected, "A", "fetch", "confirm")
    assert find_violations(exchange.load(), owner, exchange.directory, exchange.now) == []


def test_the_recall_of_a_removal_makes_its_addressee_a_recipient_again(exchange):
    letter = exchange.deliver(document("A B"))
    removal = exchange.send(update("A", remove="B"))
    withdrawal = exchange.send(recall("A B", of="doc-92"))
    assert exchange.addresses(letter)["b"][0].is_wanted
    assert (exchange.states(removal)["B"], mailbox(exchange, "B")) == ("recalled", [withdrawal])


def test_status_13_for_an_update_leaves_the_document_with_the_office(exchange):
    letter, change = exchange.deliver(document()), exchange.deliver(update(attachments=(FILE,)))
    take_back = exchange.deliver(status("13", "S", to="A", about="doc-92"))
    exchange.send(status("15", about="doc-92"))
    assert exchange.addresses(letter)["a"][0].is_wanted
    assert exchange.asked(take_back, change) == {"A": "take-back agreed"}


def test_a_letter_is_not_sent_again_after_the_replacement_of_its_replacement(exchange):
    letter, first = exchange.send(document()), exchange.send(replacement())
    for package in (letter, first):
        exchange.advance(package, "A", "refuse")
    exchange.deliver(replacement(of={"doc-93": ""}, number=94))
    exchange.resend(letter, first)
    assert mailbox(exchange) == []


def test_an_urgent_change_does_not_overtake_a_fetched_letter(exchange):
    letter = exchange.send(document())
    exchange.advance(letter, "A", "fetch")
    change = exchange.send(recall(priority=3))
    listed = list_mailbox(exchange.deliveries.values(), "sys-a", exchange.directory, exchange.now)
    assert [delivery.package_id for delivery in listed] == [letter.id, change.id]


def test_an_office_that_gets_only_an_extension_is_not_shown_as_having_the_letter(exchange):
    letter = exchange.deliver(document())
    exchange.deliver(update("A B", due_date=due(9)))
    state = derive_document_state(exchange.load(), exchange.owner(letter))
    assert [recipient.office_id for recipient in state.recipients] == ["a"]


@pytest.mark.parametrize("code", ["01", "03", "15"])
def test_an_office_can_answer_an_update_whose_repetition_is_parked(exchange, code) -> None:
    letter = exchange.send(document())
    exchange.advance(letter, "A", "expire")
    change = exchange.deliver(update())
    exchange.resend(letter)
    act(exchange, letter, "park", reason="by-operator")
    assert (exchange.get(change).state, exchange.get(change).fetched_at) == ("parked", None)
    assert exchange.send(status(code, about=change.document_id)).accepted


@pytest.mark.parametrize(("to", "state"), [("A", "recalled"), ("A C", "routed")])
def test_a_recall_follows_the_redirection_of_an_early_addition(exchange, to, state) -> None:
    early = exchange.send(update("A", add="B"))
    exchange.redirect(early, "B", "C")
    letter = exchange.send(document(to))
    exchange.send(update("A C", number=94, priority=3))
    exchange.send(recall("B"))
    assert exchange.states(letter)["C"] == state


def test_an_addressee_keeps_its_letter_if_an_early_addition_is_redirected_to_it(exchange) -> None:
    early, letter = exchange.send(update("A", add="B")), exchange.send(document("A C"))
    exchange.redirect(early, "B", "C")
    exchange.send(recall("B"))
    assert exchange.states(letter)["C"] == "routed"
