"""The documents of an earlier release are rebuilt from their packages and requests."""

from __future__ import annotations

from dataclasses import replace

import pytest

from axis.delivery.model.document import RecipientAddress, build_document, is_change
from axis.delivery.planning.adoption import adopt_change
from axis.delivery.planning.placement import place_document
from tests.delivery.builders import document, recall, replacement, update


def adopt(exchange, unknown=None) -> None:
    """Forget all documents, and build them again."""
    exchange.documents.clear()
    with exchange.event() as documents:
        for package in exchange.packages.values():
            deliveries = documents.list_deliveries([package])
            own = build_document(package, deliveries, groups={}, contents=None)
            if is_change(package):
                adopt_change(documents, package, own, unknown or {})
            else:
                place_document(documents, own)
    assert (exchange.changes.updated, exchange.changes.entries) == ({}, [])


@pytest.mark.parametrize("change", [recall("A"), update("A", remove="B"), replacement("A B")])
def test_adoption_gives_the_same_documents_as_the_rules(exchange, change) -> None:
    for envelope in (document("A B"), document("A B"), document("A", number=2)):
        exchange.deliver(envelope)
    package = exchange.send(change)

    def describe():
        return {
            key: (
                replace(item, recipients={}, statements=()),
                exchange.addresses(exchange.packages[key]),
            )
            for key, item in exchange.documents.items()
        }

    expected = describe()
    adopt(exchange, {package.id: "doc-1"})
    assert describe() == expected


def test_a_later_resubmission_or_addition_cancels_a_withdrawal(exchange) -> None:
    original = exchange.send(document("A B C"))
    exchange.send(recall("A"))
    exchange.resend(original)
    removal = exchange.send(update("A", remove="B C"))
    exchange.send(update("A", add="B", number=94))
    adopt(exchange)
    assert exchange.addresses(original) == {
        "a": [RecipientAddress("A")],
        "b": [RecipientAddress("B")],
        "c": [RecipientAddress("C", removed_by=removal.id)],
    }


def test_changes_of_an_unknown_document_get_one_stub_for_each_sender(exchange) -> None:
    envelopes = (
        recall("A"),
        replacement("B"),
        recall("A", sender="C"),
        recall(number=90, of="lost"),
    )
    first, second, third, _ = map(exchange.send, envelopes)
    adopt(exchange, {package.id: "doc-1" for package in (first, second, third)})
    own, other = (d for d in exchange.documents.values() if d.is_stub)
    assert list(own.recipients) == ["a"]
    assert (own.name, own.change_ids, other.change_ids) == (
        "doc-1",
        [first.id, second.id],
        [third.id],
    )
    assert [r.addresses for r in own.recipients.values()] == [
        (RecipientAddress("A", recalled_by=first.id),)
    ]
