"""A recall, update or replacement finds its target among the sender's own documents."""

from __future__ import annotations

from datetime import date

import pytest

from axis.delivery.matching.change_targets import (
    MAX_STUBS_PER_CHANGE,
    list_referenced_documents,
    list_referenced_receivers,
)
from tests.delivery.builders import (
    NOW,
    TODAY,
    document,
    recall,
    refer,
    refused,
    replacement,
    update,
)

LAST_YEAR, JANUARY = date(2025, 3, 2), date(2026, 1, 5)


@pytest.mark.parametrize(
    ("named", "answers", "own", "target", "stubs"),
    [
        ("doc-1", "", "own", "doc-1", []),
        ("doc-1", "doc-2", "own", "doc-1", []),
        ("unknown", "doc-2 lost", "own", "doc-2", []),
        (None, "doc-2 lost", "doc-1", "doc-2", ["lost"]),
        (None, "lost", "doc-1", "doc-1", []),
        ("unknown", "", "doc-1", "doc-1", []),
        (None, "doc-3", "own", None, ["doc-3"]),
        ("unknown", "lost", "doc-3", None, ["unknown"]),
        (None, "", "own", None, ["own"]),
    ],
)
def test_the_target_is_the_named_or_answered_or_own_document_id(
    exchange, named, answers, own, target, stubs
) -> None:
    for number, sender in enumerate("SSB", 1):
        exchange.send(document(number=number, sender=sender))
    responses = tuple(map(refer, answers.split()))
    change = exchange.send(recall(of=named, name=own, response_for=responses))
    assert {package.document_id for package in exchange.targets(change)} == {target} - {None}
    assert exchange.stubs() == stubs


@pytest.mark.parametrize(
    "change",
    [
        recall(),
        update(),
        replacement(),
        recall(of=None, name="doc-1"),
        update(of=None, name="doc-1"),
    ],
)
def test_only_the_sender_or_its_successor_changes_a_document(exchange, change) -> None:
    original = exchange.deliver(document(sender="B"))
    with refused("change.not-sender", sender="S", document_id="doc-1"):
        exchange.send(change)
    exchange.reorganise(closed={"B": "S"})
    assert exchange.targets(exchange.send(change)) == {original}


def test_an_id_with_the_senders_code_is_its_own_even_if_another_office_used_it(exchange) -> None:
    name = "S,2026/03/02,1/CV"
    exchange.send(document(name=name, sender="B"))
    assert exchange.asked(exchange.send(recall(of=None, name=name))) == {}


def test_another_offices_stub_does_not_block_a_change(exchange) -> None:
    exchange.send(recall(sender="B"))
    exchange.send(recall())
    assert sorted(d.sender_office for d in exchange.documents.values() if d.is_stub) == ["b", "s"]


def test_a_recall_cannot_be_recalled(exchange) -> None:
    original = exchange.deliver(document())
    exchange.send(recall(name="doc-1"))
    assert exchange.targets(exchange.send(recall())) == {original}
    with refused("change.of-recall"):
        exchange.send(recall(of="doc-91"))


@pytest.mark.parametrize("build", [recall, update])
def test_a_change_that_fits_several_documents_is_refused_with_their_ids(exchange, build) -> None:
    first, second = (exchange.send(document(subject=day)) for day in ("Monday", "Friday"))
    candidates = f"{first.id}, {second.id}"
    with refused("change.ambiguous", document_id="doc-1", count=2, candidates=candidates):
        exchange.send(build())
    assert exchange.targets(exchange.send(build(of=str(first.id)))) == {first}


def test_an_ambiguous_replacement_is_refused(exchange) -> None:
    for day in ("Monday", "Friday"):
        exchange.send(document(subject=day))
    with refused("change.ambiguous", document_id="doc-1"):
        exchange.send(replacement())


@pytest.mark.parametrize(
    "change",
    [
        recall("A", subject="Monday"),
        recall("A", number=1, subject="Friday"),
        recall("A", response_for=(refer(code="1/CV"),)),
        recall("B"),
    ],
)
def test_number_subject_or_recipient_selects_one_of_several_documents(exchange, change) -> None:
    first = exchange.send(document("A B", subject="Monday"))
    exchange.send(document("A", number=2, name="doc-1", subject="Friday"))
    assert exchange.targets(exchange.send(change)) == {first}


@pytest.mark.parametrize("events", [(), ("fetch",)])
def test_a_recalled_document_is_not_the_target_of_the_next_recall(exchange, events) -> None:
    first, second, third = (exchange.send(document(subject=day)) for day in ("1", "2", "3"))
    for package in (first, second, third):
        exchange.advance(package, "A", *events)
    exchange.send(recall(subject="3"))
    exchange.send(recall(subject="2"))
    assert exchange.targets(exchange.send(recall())) == {first}
    assert exchange.targets(exchange.send(recall())) == {third}


def test_a_recall_applies_to_all_named_documents_but_an_update_to_one(exchange) -> None:
    sent = {exchange.send(document(number=number)) for number in (1, 2)}
    both = (refer("doc-1"), refer("doc-2"))
    with refused("change.ambiguous", document_id="doc-1", count=2):
        exchange.send(update(of=None, response_for=both))
    assert exchange.targets(exchange.send(recall(of=None, response_for=both))) == sent


@pytest.mark.parametrize(
    ("stated", "target"),
    [(TODAY, TODAY), (JANUARY, JANUARY), (date(2025, 7, 1), LAST_YEAR), (date(2024, 3, 2), None)],
)
def test_a_number_matches_the_stated_day_or_else_the_year(exchange, stated, target) -> None:
    for day in (LAST_YEAR, JANUARY, TODAY):
        exchange.send(document(issued_on=day))
    change = exchange.send(recall(of=None, response_for=(refer(code="1/CV", on=stated),)))
    assert {package.issued_on for package in exchange.targets(change)} == {target} - {None}


@pytest.mark.parametrize(("stated", "is_found"), [(TODAY, True), (LAST_YEAR, False)])
def test_the_number_of_an_update_has_the_date_of_the_update(exchange, stated, is_found) -> None:
    exchange.send(document(issued_on=LAST_YEAR))
    updated = exchange.send(update())
    change = exchange.send(recall(of=None, response_for=(refer(code="92/CV", on=stated),)))
    assert exchange.targets(change) == ({updated} if is_found else set())


@pytest.mark.parametrize("build", [recall, update])
def test_a_change_affects_only_packages_that_arrived_before_it(exchange, build) -> None:
    wrong = exchange.send(document())
    exchange.send(document())
    assert exchange.targets(exchange.send(build(), received_at=wrong.received_at)) == {wrong}


def test_a_later_document_of_another_office_does_not_block_a_change(exchange) -> None:
    exchange.send(document(sender="B"))
    assert exchange.asked(exchange.send(recall(), received_at=NOW)) == {}


def test_a_recall_that_names_no_recipient_is_refused(exchange) -> None:
    exchange.send(document("A"))
    with refused("change.not-addressed", document_id="doc-1"):
        exchange.send(recall("B"))


def test_a_peers_recall_may_name_an_office_that_lacks_the_document(exchange) -> None:
    exchange.send(document("A", sender="P", subject="Monday"))
    latest = exchange.send(document("A", sender="P"))
    change = exchange.send(recall("B", sender="P"))
    assert (exchange.asked(change), exchange.states(change)) == ({}, {"B": "routed"})
    assert exchange.owner(latest).change_ids == [change.id]


def test_a_replacement_concerns_the_named_offices_of_each_document(exchange) -> None:
    first, second, _ = (exchange.send(document("A B", number=number)) for number in (1, 2, 3))
    replaced = {"doc-1": "A", "doc-2": "", "doc-3": "C", "lost": ""}
    change = exchange.send(replacement("A B", of=replaced))
    assert exchange.asked(change, first) == {"A": "replace pending"}
    assert exchange.asked(change, second) == {"A": "replace pending", "B": "replace pending"}
    assert (exchange.targets(change), exchange.stubs()) == ({first, second}, ["lost"])


def test_the_number_of_stubs_is_limited(exchange) -> None:
    unknown = tuple(refer(f"lost-{index}") for index in range(30))
    exchange.send(update(of=None, response_for=unknown))
    assert exchange.stubs() == ["lost-0"]
    exchange.send(recall(of=None, response_for=unknown[1:]))
    assert len(exchange.stubs()) == 1 + MAX_STUBS_PER_CHANGE


def test_every_name_and_address_in_a_change_is_looked_up() -> None:
    change = update("A", add="B A", remove="C", response_for=(refer("doc-2"), refer()))
    assert list_referenced_documents(change) == ("doc-92", "doc-1", "doc-2")
    assert list_referenced_receivers(change) == ("A", "C", "B")
    assert list_referenced_documents(replacement()) == ("doc-93", "doc-1")
    assert list_referenced_receivers(replacement(of={"doc-1": "B"})) == ("A", "B")
