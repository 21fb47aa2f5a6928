"""The state of a document says what the sender decided and what each recipient did."""

from __future__ import annotations

from dataclasses import replace
from datetime import timedelta

import pytest

from axis.delivery.document_state import derive_document_state
from axis.envelope.dates import format_edxml_date
from tests.delivery.builders import FILE, TODAY, document, recall, replacement, status, update


def derive(exchange, package):
    documents = exchange.load()
    return derive_document_state(documents, documents.get_owner(package.id))


def summarize(state):
    return {
        " ".join(r.addresses): (
            r.is_wanted,
            r.reception,
            r.status_code,
            [f"{request.kind} {request.outcome}" for request in r.requests],
        )
        for r in state.recipients
    }


@pytest.mark.parametrize("name", [None, "doc-1"])
def test_a_recall_has_an_outcome_at_each_recipient(exchange, name) -> None:
    letter = exchange.send(document("A B C D"))
    exchange.advance(letter, "A B C", "fetch", "confirm")
    notice = exchange.deliver(recall("A B C D", name=name))
    for code, office in (("15", "A"), ("16", "B"), ("03", "B"), ("04", "B")):
        exchange.send(status(code, office))
    state = derive(exchange, letter)
    assert (state.outcome, state.withdrawals) == ("recalled", (notice,))
    assert summarize(state) == {
        "A": (False, "recalled", None, ["recall agreed"]),
        "B": (False, "received", "04", ["recall refused"]),
        "C": (False, "received", None, ["recall pending"]),
        "D": (False, "recalled", None, ["recall stopped"]),
    }


def test_a_resubmission_overrides_a_recall(exchange) -> None:
    letter = exchange.send(document("A B"))
    exchange.send(recall("A"))
    assert derive(exchange, letter).outcome == "partly-recalled"
    exchange.resend(letter)
    state = derive(exchange, letter)
    assert state.outcome == "in-force"
    assert state.recipients[0].requests[0].is_overridden


def test_a_recalled_update_takes_its_version_and_due_date_with_it(exchange) -> None:
    days = [TODAY + timedelta(days=count) for count in (3, 9)]
    letter = exchange.deliver(document(due_date=format_edxml_date(days[0])))
    change = exchange.deliver(update(attachments=(FILE,), due_date=format_edxml_date(days[1])))
    state = derive(exchange, letter)
    assert (state.version, state.due_on, state.recipients[0].version) == (change, days[1], change)
    exchange.deliver(recall(of="doc-92"))
    exchange.send(status("15", about="doc-91"))
    state = derive(exchange, letter)
    (recipient,) = state.recipients
    assert (state.outcome, state.version, state.due_on) == ("in-force", letter, days[0])
    assert (recipient.version, recipient.due_on) == (letter, days[0])
    assert recipient.requests[-1].concerns_update


def test_a_recall_of_the_document_leaves_its_latest_version(exchange) -> None:
    letter = exchange.deliver(document())
    change = exchange.deliver(update(attachments=(FILE,)))
    exchange.send(recall())
    assert derive(exchange, letter).version == change


def test_a_document_is_replaced_until_the_replacement_is_recalled(exchange) -> None:
    letter, other = exchange.deliver(document()), exchange.send(replacement())
    state = derive(exchange, letter)
    assert (state.outcome, state.withdrawals) == ("replaced", (other,))
    exchange.send(recall(of="doc-93"))
    assert derive(exchange, letter).outcome == "in-force"


def test_a_redirected_recipient_is_listed_once(exchange) -> None:
    letter = exchange.send(document("A"))
    exchange.redirect(letter, "A", "C")
    exchange.advance(letter, "C", "fetch", "confirm")
    exchange.deliver(update("A"))
    assert summarize(derive(exchange, letter)) == {
        "C": (True, "received", None, ["update pending"])
    }


def test_an_update_for_a_successor_belongs_to_the_office_that_has_the_letter(exchange) -> None:
    letter = exchange.deliver(document("B C"))
    exchange.reorganise(closed={"B": "A", "C": "A"})
    change = exchange.deliver(update("A", attachments=(FILE,)))
    state = derive(exchange, letter)
    assert [(r.office_id, r.version) for r in state.recipients] == [("b", change), ("c", change)]


def test_a_regenerated_file_makes_good_a_failure_and_a_refusal(exchange) -> None:
    letter = exchange.send(document("A B"))
    exchange.advance(letter, "A", "refuse")
    exchange.advance(letter, "B", "fetch", "confirm")
    exchange.send(status("02", "B"))
    assert [r.reception for r in derive(exchange, letter).recipients] == ["failed", "returned"]
    exchange.deliver(document("A B"))
    assert [r.reception for r in derive(exchange, letter).recipients] == ["received"] * 2


def test_a_status_that_an_earlier_release_stored_with_the_recall_counts(exchange) -> None:
    letter = exchange.deliver(document())
    notice = exchange.get(exchange.deliver(recall(name="doc-1", number=1)))
    exchange.deliveries[notice.id] = replace(notice, status_code="04")
    assert derive(exchange, letter).recipients[0].status_code == "04"
