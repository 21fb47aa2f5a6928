"""A group stands for its present members, and for those that have got the document through it."""

from __future__ import annotations

import pytest

from tests.delivery.builders import FILE, build_group, document, recall, replacement, status, update


def test_an_update_to_a_group_reaches_a_former_member_that_has_the_letter(exchange):
    exchange.deliver(document("all"))
    exchange.groups = build_group("B")
    change = exchange.send(update("all"))
    assert exchange.states(change) == {"A": "routed", "B": "routed"}
    assert exchange.asked(change) == {"A": "update pending", "B": "update pending"}


def test_a_new_text_for_a_group_leaves_a_former_member_recalled(exchange):
    exchange.send(document("all"))
    exchange.send(recall("A"))
    exchange.groups = build_group("B")
    assert exchange.states(exchange.send(update("all", attachments=(FILE,)))) == {"B": "routed"}


@pytest.mark.parametrize("to", ["C", "B", "all C", "A B C"])
def test_the_removal_of_a_group_applies_whomever_the_update_addresses(exchange, to):
    original = exchange.send(document("all C"))
    exchange.send(update(to, remove="all"))
    assert exchange.states(original) == {"A": "recalled", "B": "recalled", "C": "routed"}


@pytest.mark.parametrize("members", ["A B", "B"])
def test_the_removal_of_a_group_spares_an_office_that_the_letter_has_named(exchange, members):
    exchange.groups = build_group(members)
    original = exchange.send(document("all A"))
    exchange.groups = build_group("A B")
    exchange.send(update("all", remove="all"))
    assert exchange.states(original) == {"A": "routed", "B": "recalled"}


def test_an_update_to_a_group_reaches_a_former_member_that_has_declined_a_recall(exchange):
    exchange.deliver(document("all"))
    exchange.deliver(recall("A"))
    exchange.send(status("16"))
    exchange.groups = build_group("B")
    assert exchange.states(exchange.send(update("all"))) == {"A": "routed", "B": "routed"}


def test_an_update_to_a_group_skips_a_former_member_that_has_never_got_the_letter(exchange):
    exchange.advance(exchange.send(document("all")), "A", "expire")
    exchange.groups = build_group("B")
    assert exchange.states(exchange.send(update("all"))) == {"B": "routed"}


def test_a_member_that_is_added_by_name_outlasts_the_removal_of_its_group(exchange):
    original = exchange.send(document("all"))
    exchange.send(update("A", add="A", remove="all"))
    assert exchange.states(original) == {"A": "routed", "B": "recalled"}


def test_a_resubmission_reaches_a_new_member_that_has_only_got_an_update(exchange):
    original = exchange.deliver(document("all", attachments=(FILE,)))
    exchange.groups = build_group("A B C")
    change = exchange.send(update("all"))
    exchange.resend(original)
    assert exchange.states(original)["C"] == "routed"
    assert exchange.get(original, "C").routed_at < exchange.get(change, "C").routed_at


def test_a_new_member_gets_a_resubmitted_replacement_after_the_letter(exchange):
    original = exchange.send(document("all", attachments=(FILE,)))
    change = exchange.send(replacement("all", attachments=(FILE,)))
    exchange.groups = build_group("A B C")
    exchange.resend(original)
    exchange.resend(change)
    assert exchange.get(original, "C").routed_at < exchange.get(change, "C").routed_at
