"""After a redirection, a change can name the former office or its substitute."""

from __future__ import annotations

import pytest

from tests.delivery.builders import FILE, build_group, document, recall, update


def test_an_update_that_removes_the_substitute_and_adds_the_source_undoes_a_redirection(exchange):
    original = exchange.send(document("A C"))
    exchange.redirect(original, "A", "B")
    exchange.send(update("C", add="A", remove="B"))
    assert exchange.states(original) == {"A": "routed", "B": "recalled", "C": "routed"}


@pytest.mark.parametrize("withdrawal", [recall("A"), recall("B"), update("C", remove="B")])
@pytest.mark.parametrize(
    "gift", [update("C", add="A", number=95), update("A C", number=95, attachments=(FILE,))]
)
def test_a_new_package_after_a_withdrawal_ends_the_redirection(exchange, withdrawal, gift):
    original = exchange.send(document("A C"))
    exchange.redirect(original, "A", "B")
    exchange.send(withdrawal)
    change = exchange.send(gift)
    assert exchange.states(original)["B"] == "recalled"
    assert exchange.states(change) == {"A": "routed", "C": "routed"}


def test_a_resubmission_overrides_a_recall_from_the_substitute(exchange):
    original = exchange.send(document("A"))
    exchange.redirect(original, "A", "B")
    withdrawal = exchange.send(recall("B"))
    exchange.resend(original)
    assert exchange.states(original) == {"A": "redirected", "B": "routed"}
    assert exchange.states(withdrawal) == {"B": "recalled"}


def test_a_removed_substitute_gets_no_later_update(exchange):
    exchange.redirect(exchange.send(document("A C")), "A", "B")
    exchange.send(update("C", remove="B"))
    assert exchange.states(exchange.send(update("A C", number=95))).keys() == {"A", "C"}


def test_a_recall_from_the_substitute_spares_a_source_that_was_added_again(exchange):
    original = exchange.send(document("A C"))
    exchange.redirect(original, "A", "B")
    exchange.send(update("C", add="A"))
    exchange.send(recall("B"))
    assert exchange.states(original) == {"A": "routed", "B": "recalled", "C": "routed"}


def test_a_redirected_removal_reaches_the_substitute(exchange):
    exchange.deliver(document("A C"))
    removal = exchange.send(update("C", remove="A"))
    exchange.redirect(removal, "A", "B")
    assert exchange.states(removal) == {"A": "redirected", "B": "routed", "C": "routed"}


def test_a_recall_stops_a_redirected_text_that_once_removed_the_office(exchange):
    removal = exchange.send(update("B", remove="A", attachments=(FILE,)))
    addition = exchange.send(update("B", add="A", number=93, attachments=(FILE,)))
    exchange.redirect(removal, "A", "C")
    exchange.send(recall("A"))
    assert exchange.states(removal)["C"] == exchange.states(addition)["C"] == "recalled"


def test_a_recall_still_awaits_the_answer_of_the_substitute_after_a_new_addition(exchange):
    original = exchange.send(document("A C"))
    exchange.redirect(original, "A", "B")
    exchange.advance(original, "B", "fetch", "confirm")
    withdrawal = exchange.send(recall("A"))
    exchange.send(update("C", add="A"))
    assert exchange.states(withdrawal)["B"] == "routed"
    assert exchange.asked(withdrawal)["B"] == "recall pending"


def test_the_recall_of_a_removal_restores_the_substitute(exchange):
    original = exchange.send(document("A C"))
    exchange.redirect(original, "A", "B")
    exchange.send(update("B C", remove="B"))
    exchange.send(recall("B C", of="doc-92"))
    assert exchange.states(original) == {"A": "redirected", "B": "routed", "C": "routed"}


def test_an_update_to_the_substitute_needs_an_answer(exchange):
    exchange.redirect(exchange.send(document("A")), "A", "B")
    assert exchange.asked(exchange.send(update("B"))) == {"B": "update pending"}


@pytest.mark.parametrize("recalled", ["doc-1", "doc-92"])
def test_a_recall_from_the_source_stops_a_text_that_addressed_the_substitute(exchange, recalled):
    exchange.redirect(exchange.send(document("A")), "A", "B")
    change = exchange.send(update("B", attachments=(FILE,)))
    exchange.send(recall("A", of=recalled))
    assert exchange.states(change) == {"B": "recalled"}


def test_a_redirected_update_can_be_recalled_from_its_substitute(exchange):
    original = exchange.deliver(document("A"))
    change = exchange.send(update("A", attachments=(FILE,)))
    exchange.redirect(change, "A", "B")
    exchange.send(recall("B", of="doc-92"))
    assert exchange.states(change) == {"A": "redirected", "B": "recalled"}
    assert exchange.states(original) == {"A": "confirmed"}


def test_a_source_that_is_added_again_gets_the_text_in_force(exchange):
    exchange.redirect(exchange.send(document("A C")), "A", "B")
    change = exchange.send(update("B C", attachments=(FILE,)))
    exchange.send(update("C", add="A", number=95))
    assert exchange.states(change) == dict.fromkeys("ABC", "routed")


def test_the_removal_of_a_group_takes_what_was_redirected_from_a_member(exchange):
    exchange.groups = build_group("A")
    original = exchange.send(document("all C"))
    exchange.redirect(original, "A", "B")
    exchange.send(update("B C", remove="all"))
    assert exchange.states(original) == {"A": "redirected", "B": "recalled", "C": "routed"}
