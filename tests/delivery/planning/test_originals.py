"""A package joins its document, even if a change of that document was validated first."""

from __future__ import annotations

from dataclasses import replace
from datetime import date

import pytest

from axis.delivery.model.document import (
    MAX_NAME_LENGTH,
    RecipientAddress,
    compute_fingerprint,
    get_issue_date,
    is_real_document_number,
    parse_issue_date,
)
from tests.delivery.builders import (
    FILE,
    NOW,
    TODAY,
    document,
    recall,
    refer,
    refused,
    status,
    update,
)


def test_a_package_starts_a_document_with_its_recipients(exchange) -> None:
    original = exchange.send(document("C all"))
    owner = exchange.owner(original)
    assert (owner.id, owner.sender_office, owner.name) == (original.id, "s", "doc-1")
    assert (owner.sign, owner.issued_on, len(owner.fingerprint)) == ("1/CV", TODAY, 16)
    assert exchange.addresses(original) == {
        "a": [RecipientAddress("A", "all")],
        "b": [RecipientAddress("B", "all")],
        "c": [RecipientAddress("C")],
    }


@pytest.mark.parametrize(
    ("number", "other", "is_same"),
    [
        (1, {}, True),
        (1, {"attachments": (FILE,)}, True),
        (1, {"subject": "Other"}, False),
        (1, {"sender": "B"}, False),
        (1, {"name": "other"}, False),
        (1, {"issued_on": date(2026, 1, 1)}, False),
        ("NA", {}, True),
        ("NA", {"attachments": (FILE,)}, False),
    ],
)
def test_a_regenerated_package_joins_its_document(exchange, number, other, is_same) -> None:
    first = exchange.send(document(number=number))
    second = exchange.send(document("A B", number=number, **other))
    assert (exchange.owner(first) is exchange.owner(second)) is is_same
    assert exchange.states(second) == dict.fromkeys("AB", "routed")
    assert exchange.addresses(second) == {
        "a": [RecipientAddress("A")],
        "b": [RecipientAddress("B")],
    }


def test_custom_messages_and_old_packages_have_an_identity(exchange) -> None:
    package = exchange.send(document(name="S, 2025/09/30 ,1"))
    assert compute_fingerprint(replace(package, business_type=None), None) == package.id.bytes
    assert get_issue_date(package) == TODAY
    assert get_issue_date(replace(package, issued_on=None)) == date(2025, 9, 30)
    assert [parse_issue_date(name) for name in (None, "S,2025/09/30", "S,x,1")] == [None] * 3


@pytest.mark.parametrize(
    ("sign", "is_real"), [("12a/CV", True), ("7", True), ("N/A/2026/CV", False), (None, False)]
)
def test_a_real_number_has_a_digit_before_its_notation(sign, is_real) -> None:
    assert is_real_document_number(sign) is is_real


def test_changes_of_an_unknown_document_share_one_stub(exchange) -> None:
    first, second = exchange.send(recall("all")), exchange.send(recall("C", number=90))
    (stub,) = (d for d in exchange.documents.values() if d.is_stub)
    assert (stub.name, stub.sender_office, stub.change_ids) == ("doc-1", "s", [first.id, second.id])
    (address,) = stub.recipients["a"].addresses
    assert (address.code, address.group, address.recalled_by) == ("A", "all", first.id)
    exchange.send(recall(of="x" * 300))
    assert exchange.stubs() == ["doc-1", "x" * MAX_NAME_LENGTH]


@pytest.mark.parametrize(
    "change", [recall(), recall(of=None, response_for=(refer(code="1/CV", on=date(2026, 1, 1)),))]
)
def test_a_recall_stops_a_document_that_it_has_overtaken(exchange, change) -> None:
    early = exchange.send(change)
    original = exchange.send(document("A B"), received_at=early.received_at)
    assert exchange.states(original) == {"A": "recalled", "B": "routed"}
    assert exchange.asked(early) == {"A": "recall stopped"}
    assert exchange.addresses(original)["a"] == [RecipientAddress("A", recalled_by=early.id)]
    owner = exchange.owner(original)
    assert (owner.name, owner.sign, owner.issued_on, exchange.stubs()) == (
        "doc-1",
        "1/CV",
        TODAY,
        [],
    )


@pytest.mark.parametrize(
    "change",
    [
        recall(of="doc-2"),
        recall(sender="B"),
        recall(of=None, response_for=(refer(code="1/CV"),)),
        recall(of=None, response_for=(refer(code="2/CV", on=TODAY),)),
        recall(of=None, response_for=(refer(code="1/CV", on=date(2025, 3, 2)),)),
    ],
)
def test_a_recall_of_another_document_stops_nothing(exchange, change) -> None:
    exchange.send(change)
    original = exchange.send(document(), received_at=NOW)
    assert (exchange.states(original), len(exchange.stubs())) == ({"A": "routed"}, 1)


def test_a_document_that_is_sent_after_its_recall_is_delivered(exchange) -> None:
    exchange.send(recall())
    original = exchange.send(document())
    assert (exchange.states(original), exchange.stubs()) == ({"A": "routed"}, ["doc-1"])


def test_an_early_recall_to_a_closed_office_stops_its_successors_copy(exchange) -> None:
    exchange.reorganise(closed={"B": "A"})
    exchange.send(recall("A"))
    assert exchange.states(exchange.send(document("B"), received_at=NOW)) == {"B": "recalled"}


def test_an_early_recall_to_a_closed_office_spares_its_successors_own_copy(exchange) -> None:
    exchange.reorganise(closed={"B": "A"})
    exchange.send(recall("B"))
    original = exchange.send(document("A B"), received_at=NOW)
    assert exchange.states(original) == {"A": "routed", "B": "recalled"}


@pytest.mark.parametrize(
    ("change", "kind"),
    [
        (recall(), "recall"),
        (update("B", remove="A"), "removal"),
        (status("13", "S", to="A"), "take-back"),
    ],
)
def test_a_withdrawal_stops_only_the_copies_that_arrived_before_it(exchange, change, kind) -> None:
    exchange.send(document("A B"))
    withdrawal = exchange.send(change)
    assert exchange.asked(withdrawal, exchange.send(document(), received_at=NOW)) == {
        "A": f"{kind} stopped"
    }
    later = exchange.send(document())
    assert exchange.states(later) == {"A": "routed"}
    assert exchange.addresses(later)["a"] == [RecipientAddress("A")]


def test_the_same_bytes_from_the_next_system_skip_removed_and_served_offices(exchange) -> None:
    first = exchange.send(document("A B C"))
    exchange.advance(first, "A", "fetch", "confirm")
    removal = exchange.send(update(remove="B"))
    exchange.send(recall("C"))
    exchange.reorganise(systems={"S": "next"})
    second = exchange.send(document("A B C"), digest=first.digest)
    assert exchange.states(second) == {"A": "redirected", "B": "recalled", "C": "routed"}
    assert exchange.get(second).carried_by == exchange.get(first).id
    assert exchange.addresses(second)["b"] == [RecipientAddress("B", removed_by=removal.id)]


def test_offices_that_an_early_update_added_get_the_original(exchange) -> None:
    change = exchange.send(update("A", add="B C N"))
    assert exchange.states(change) == dict.fromkeys("ABC", "routed") | {"N": "held"}
    original = exchange.send(document("A C"))
    assert exchange.owner(original) is exchange.owner(change)
    assert exchange.states(original) == {"A": "routed", "C": "routed", "B": "routed", "N": "held"}
    assert exchange.get(original, "N").held_reason == "no-system"
    assert exchange.last_entry(original, "B")["facts"] == {"receiver": "added"}
    assert exchange.addresses(original)["c"] == [RecipientAddress("C", added_by=change.id)]


@pytest.mark.parametrize(
    ("change", "original"),
    [
        (update(add="B"), document(number="NA", name="doc-1")),
        (update(add="B", name="doc-1"), document()),
    ],
)
def test_an_earlier_update_does_not_claim_a_document_that_reuses_an_id(
    exchange, change, original
) -> None:
    exchange.send(change)
    assert exchange.states(exchange.send(original)) == {"A": "routed"}


def test_a_peer_forwards_an_original_only_to_offices_that_an_update_added(exchange) -> None:
    exchange.send(update("Q", sender="P", add="A B", name="doc-1"))
    with refused("recipient.not-here", system_id="peer", addresses="Q"):
        exchange.send(document("Q", sender="P"), forwarded_to=("C",))
    original = exchange.send(document("Q", sender="P", priority=1), forwarded_to=("A", "C"))
    assert exchange.states(original) == {"A": "routed"}
    assert exchange.get(original).lane == "express"


def test_an_update_adds_offices_to_an_original_that_overtook_it(exchange) -> None:
    original = exchange.send(document("A C"))
    exchange.send(document(subject="Other"))
    change = exchange.send(update(add="B C"), received_at=NOW)
    assert exchange.owner(change) is exchange.owner(original)
    assert exchange.states(original) == dict.fromkeys("ABC", "routed")
    assert exchange.states(change) == dict.fromkeys("ABC", "routed")
    assert exchange.load().list_packages(exchange.owner(original)) == [original, change]


def test_an_office_added_by_a_second_early_update_gets_the_original(exchange) -> None:
    original = exchange.send(document())
    first = exchange.send(update(attachments=(FILE,)), received_at=NOW)
    exchange.send(update(number=94, add="B"), received_at=NOW)
    assert exchange.states(original) == exchange.states(first) == dict.fromkeys("AB", "routed")


def test_an_early_update_removes_only_added_offices_from_the_original(exchange) -> None:
    original = exchange.send(document("A C"))
    exchange.send(update(add="B C"), received_at=NOW)
    exchange.send(update(number=94, remove="B C"), received_at=NOW)
    assert exchange.states(original) == {"A": "routed", "B": "recalled", "C": "routed"}


@pytest.mark.parametrize(
    ("original", "change"),
    [
        (document(number="NA", name="doc-1"), update(add="B")),
        (document(), update(add="B", name="doc-1")),
        (document(sender="C"), update(add="B")),
    ],
)
def test_an_update_does_not_claim_a_later_document_that_reuses_an_id(
    exchange, original, change
) -> None:
    package = exchange.send(original)
    exchange.send(change, received_at=NOW)
    assert (exchange.states(package), exchange.stubs()) == ({"A": "routed"}, ["doc-1"])
