"""A replacement has a place in its own document and in each document that it replaces."""

from __future__ import annotations

import pytest

from axis.delivery.document_state import derive_document_state
from tests.delivery.builders import FILE, document, recall, replacement, status

BOTH = {"doc-1": "", "doc-2": ""}


def test_the_recall_of_a_replacement_closes_its_requests_at_once(exchange):
    exchange.deliver(document())
    change = exchange.send(replacement())
    exchange.send(recall(of="doc-93"))
    assert exchange.asked(change) == {"A": "replace moot"}


@pytest.mark.parametrize("office", "AB")
def test_the_recall_of_a_redirected_replacement_leaves_the_letter_in_force(exchange, office):
    original = exchange.deliver(document())
    change = exchange.send(replacement())
    exchange.redirect(change, "A", "B")
    exchange.send(recall(office, of="doc-93"))
    assert exchange.asked(change) == {"A": "replace moot"}
    assert derive_document_state(exchange.load(), exchange.owner(original)).outcome == "in-force"


def test_the_recall_of_a_replacement_leaves_the_letter_in_its_place(exchange):
    original = exchange.send(document())
    before = exchange.get(original)
    exchange.send(replacement())
    exchange.send(recall(of="doc-93"))
    assert exchange.get(original).routed_at == before.routed_at


def test_a_replacement_stays_with_the_successor_that_it_addresses(exchange):
    exchange.send(document())
    exchange.reorganise(closed={"A": "B"})
    change = exchange.send(replacement("B"))
    assert exchange.states(change) == {"B": "routed"}
    exchange.send(recall("A"))
    assert exchange.states(change) == {"B": "routed"}
    exchange.reorganise()
    assert exchange.states(change) == {"B": "routed"}


def test_an_answer_that_names_one_replaced_letter_leaves_the_other_open(exchange):
    first, second = exchange.deliver(document()), exchange.deliver(document(number=2))
    change = exchange.deliver(replacement(of=BOTH))
    exchange.send(status("15", about="doc-1"))
    assert exchange.asked(change, second) == {"A": "replace pending"}
    exchange.send(status("16", about="doc-2"))
    assert exchange.asked(change, first) == {"A": "replace agreed"}
    assert exchange.asked(change, second) == {"A": "replace refused"}


def test_an_answer_that_names_the_replacement_settles_all_replaced_letters(exchange):
    exchange.deliver(document())
    exchange.deliver(document(number=2))
    change = exchange.deliver(replacement(of=BOTH))
    exchange.send(status("15", about="doc-93"))
    assert [request.outcome for request in exchange.list_requests(change)] == ["agreed"] * 2


@pytest.mark.parametrize("length", [2, 3])
def test_a_released_letter_does_not_follow_the_end_of_a_chain_of_replacements(exchange, length):
    original = exchange.send(document(attachments=(FILE,)))
    exchange.advance(original, "A", "park")
    for number in range(2, length + 2):
        last = exchange.send(
            replacement(of={f"doc-{number - 1}": ""}, number=number, attachments=(FILE,))
        )
    exchange.advance(last, "A", "fetch", "confirm")
    exchange.advance(original, "A", "release")
    with exchange.event() as documents:
        documents.reviewed.add(exchange.get(original).id)
    assert exchange.get(original).held_reason == "superseded"


def test_a_replacement_can_be_recalled_from_the_successor_of_a_holder(exchange):
    exchange.deliver(document())
    exchange.reorganise(closed={"A": "B"})
    change = exchange.send(replacement("C"))
    exchange.send(recall("B C", of="doc-93"))
    assert exchange.states(change) == {"A": "recalled", "C": "recalled"}
