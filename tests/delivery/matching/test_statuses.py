"""A status finds the delivery that it refers to, or is refused with the reason."""

from __future__ import annotations

from dataclasses import replace
from datetime import date

import pytest

from axis.delivery.model.document import RecipientAddress
from axis.delivery.model.status_rules import StatusEffect
from tests.delivery.builders import (
    NOW,
    document,
    recall,
    refer,
    refused,
    replacement,
    status,
    update,
)


@pytest.mark.parametrize("code", ["01", "02", "03"])
def test_a_recipient_reports_on_its_own_delivery(exchange, code) -> None:
    original = exchange.deliver(document("A B"))
    exchange.send(status(code))
    assert (exchange.match.effect, exchange.match.document_id) == (StatusEffect.ADVANCE, "doc-1")
    assert [exchange.get(original, to).status_code for to in "AB"] == [code, None]


def test_a_late_status_is_recorded_and_changes_nothing(exchange) -> None:
    original = exchange.deliver(document())
    for code in ("03", "06", "01"):
        exchange.send(status(code))
    assert exchange.match.effect is StatusEffect.REPEAT
    assert exchange.get(original).status_code == "06"


@pytest.mark.parametrize(
    ("earlier", "report", "code", "facts"),
    [
        ("", status("03", about="lost"), "unknown-document", {"document_id": "lost"}),
        ("", status("13", "S", "lost", to="A"), "unknown-document", {}),
        ("", status("03", "B"), "not-addressed", {"document_id": "doc-1", "reporter": "B"}),
        ("", status("03", "S", to="A"), "not-addressed", {}),
        ("", status("15", "B"), "not-addressed", {}),
        ("", status("13", "A"), "not-sender", {}),
        ("", status("13", "B", to="A"), "not-sender", {}),
        ("", status("13", "S", to="B"), "not-addressed", {}),
        ("", status("15"), "no-request", {"document_id": "doc-1", "reporter": "A", "status": "15"}),
        ("", status("06"), "before-registration", {"document_id": "doc-1", "reporter": "A"}),
        ("02", status("03"), "refused-before", {"before": "02", "status": "03"}),
        ("03 05", status("02"), "registered-before", {"before": "05"}),
    ],
)
def test_a_status_that_fits_no_delivery_is_refused(exchange, earlier, report, code, facts) -> None:
    exchange.deliver(document())
    for earlier_code in earlier.split():
        exchange.send(status(earlier_code))
    with refused(f"status.{code}", **facts):
        exchange.send(report)


def test_progress_on_the_correction_of_a_returned_letter_is_early_and_not_wrong(exchange) -> None:
    exchange.deliver(document())
    exchange.send(status("02"))
    exchange.deliver(update(number=1))
    with refused("status.before-registration"):
        exchange.send(status("05"))


def test_a_parked_delivery_has_statuses_only_if_it_was_fetched(exchange) -> None:
    original = exchange.send(document("A B"))
    exchange.advance(original, "A", "fetch", "park")
    exchange.advance(original, "B", "park")
    assert exchange.send(status("03", "A")).about_package_id == original.id
    with refused(
        "status.never-given", document_id="doc-1", reporter="B", status="03", state="parked"
    ):
        exchange.send(status("03", "B"))


def test_a_document_that_is_known_only_from_its_recall_has_no_progress(exchange) -> None:
    exchange.deliver(recall())
    with refused("status.unknown-document"):
        exchange.send(status("03"))


@pytest.mark.parametrize("name", [None, "rebuilt", "S,2026/01/01,1"])
def test_the_number_is_used_if_the_document_id_is_unknown(exchange, name) -> None:
    original = exchange.deliver(document())
    exchange.deliver(document(name="older", issued_on=date(2025, 1, 1)))
    stated = date(2025, 1, 1) if name and "," in name else date(2026, 1, 1)
    exchange.send(status("03", about=name, number="1/CV", on=stated))
    assert (exchange.match.delivery.package_id, exchange.match.document_id) == (
        original.id,
        "doc-1",
    )


def test_a_placeholder_number_identifies_no_document(exchange) -> None:
    exchange.deliver(document(number="NA"))
    with refused("status.unknown-document"):
        exchange.send(status("03", about="rebuilt", number="NA/CV"))


def test_progress_applies_to_all_received_packages_with_the_name(exchange) -> None:
    first, latest = exchange.deliver(document()), exchange.deliver(update(name="doc-1"))
    assert exchange.send(status("03")).about_package_id == first.id
    with refused("status.registered-before"):
        exchange.send(status("02"))
    exchange.send(status("04"))
    assert [exchange.get(package).status_code for package in (first, latest)] == ["04", "04"]
    assert exchange.last_entry(latest)["status"] == "04"


def test_a_refusal_applies_to_the_document_before_its_update(exchange) -> None:
    first, latest = exchange.deliver(document()), exchange.deliver(update(name="doc-1"))
    assert [exchange.send(status("02")).about_package_id for _ in "12"] == [first.id, latest.id]


def test_a_recall_with_the_documents_name_gets_none_of_its_statuses(exchange) -> None:
    letter = exchange.deliver(document())
    notice = exchange.deliver(recall(name="doc-1", number=1))
    for code in ("01", "01", "16", "03", "03", "04"):
        exchange.send(status(code))
    assert (exchange.get(letter).status_code, exchange.get(notice).status_code) == ("04", "01")


def test_a_successor_reports_once_for_all_its_predecessors(exchange) -> None:
    letter = exchange.deliver(document("B C"))
    exchange.send(status("03", "B"))
    exchange.reorganise(closed={"B": "A", "C": "A"})
    exchange.send(status("04", "B"))
    assert [exchange.get(letter, code).status_code for code in "BC"] == ["04", None]
    exchange.send(status("06", "A"))
    assert [exchange.get(letter, code).status_code for code in "BC"] == ["06", "06"]


def test_an_update_with_its_own_id_has_its_own_statuses(exchange) -> None:
    original, change = exchange.deliver(document("A")), exchange.deliver(update("A B"))
    exchange.deliver(recall("A B", name="doc-1", number=90), received_at=NOW.replace(year=2027))
    assert exchange.send(status("03", "A", "doc-92")).about_package_id == change.id
    assert exchange.send(status("03", "A", str(original.id))).about_package_id == original.id
    assert exchange.send(status("03", "B", str(original.id))).about_package_id == change.id


def test_of_several_documents_the_latest_fetched_one_is_registered(exchange) -> None:
    first, second = (exchange.deliver(document(subject=day)) for day in ("Monday", "Tuesday"))
    exchange.send(document(subject="Friday"))
    with refused("status.ambiguous", document_id="doc-1", candidates=f"{first.id}, {second.id}"):
        exchange.send(status("02"))
    assert exchange.send(status("03")).about_package_id == second.id
    assert exchange.send(status("02")).about_package_id == first.id


@pytest.mark.parametrize(("code", "by", "to"), [("03", "A", "S"), ("13", "S", "A")])
def test_the_number_selects_one_of_several_documents(exchange, code, by, to) -> None:
    first, _ = (exchange.deliver(document(number=number, name="doc-1")) for number in (1, 2))
    assert exchange.send(status(code, by, number="1/CV", to=to)).about_package_id == first.id


@pytest.mark.parametrize("addresses", ["A B", "B A"])
def test_a_successor_reports_on_the_delivery_whose_code_it_uses(exchange, addresses) -> None:
    original = exchange.deliver(document(addresses))
    exchange.reorganise(closed={"B": "A"})
    for code in "BA":
        assert (
            exchange.send(status("03", code)).about_delivery_id == exchange.get(original, code).id
        )


def test_a_successor_reports_on_its_predecessors_delivery(exchange) -> None:
    original = exchange.deliver(document("B C"))
    exchange.reorganise(closed={"B": "A"})
    exchange.send(status("03", "A"))
    assert exchange.get(original, "B").status_code == "03"


def test_a_status_applies_to_the_carrier(exchange) -> None:
    exchange.reorganise(closed={"B": "A"})
    original = exchange.deliver(document("A B"))
    assert exchange.send(status("03", "B")).about_delivery_id == exchange.get(original, "A").id


def test_the_sender_takes_back_every_version_from_one_office(exchange) -> None:
    original, change = exchange.deliver(document("A B")), exchange.send(update("A B"))
    exchange.send(recall("B", name="doc-1"))
    request = exchange.send(status("13", "S", to="A"))
    assert exchange.asked(request, original) == {"A": "take-back pending"}
    assert exchange.asked(request, change) == {"A": "take-back stopped"}
    assert (exchange.match.effect, exchange.match.document_id) == (StatusEffect.ADVANCE, "doc-92")
    assert exchange.get(change).status_code is None
    assert exchange.addresses(original)["a"] == [RecipientAddress("A", recalled_by=request.id)]
    assert {item.asked_at for item in exchange.list_requests(request)} == {exchange.now}


def test_a_take_back_spares_packages_that_arrived_later(exchange) -> None:
    first, _ = exchange.send(document()), exchange.send(document())
    request = exchange.send(status("13", "S", to="A"), received_at=first.received_at)
    assert exchange.targets(request) == {first}


def test_a_take_back_prefers_documents_that_the_office_may_have(exchange) -> None:
    first, second, third = (exchange.send(document(subject=day)) for day in "123")
    exchange.advance(third, "A", "expire")
    with refused("status.ambiguous", candidates=f"{first.id}, {second.id}"):
        exchange.send(status("13", "S", to="A"))
    exchange.advance(second, "A", "expire")
    assert exchange.targets(exchange.send(status("13", "S", to="A"))) == {first}
    assert exchange.targets(exchange.send(status("13", "S", to="A"))) == {third}


def test_a_take_back_reaches_the_office_that_holds_the_document(exchange) -> None:
    original = exchange.send(document("A"))
    exchange.redirect(original, "A", "B")
    exchange.advance(original, "B", "fetch")
    assert list(exchange.states(exchange.send(status("13", "S", to="A")))) == ["A", "B"]


def test_the_successor_answers_a_take_back(exchange) -> None:
    exchange.deliver(document("B"))
    exchange.reorganise(closed={"B": "A"})
    request = exchange.send(status("13", "S", to="B"))
    assert [item.office_id for item in exchange.list_requests(request)] == ["a"]


def test_a_take_back_withdraws_only_the_address_of_an_unfetched_copy(exchange) -> None:
    exchange.reorganise(closed={"B": "A"})
    original = exchange.send(document("A B"))
    exchange.send(status("13", "S", to="B"))
    assert exchange.states(original) == {"A": "routed", "B": "recalled"}


def test_a_peer_vouches_for_an_office_that_was_not_addressed(exchange) -> None:
    original = exchange.deliver(document("P A"))
    exchange.send(status("03", "Q"), reports_for="P")
    assert exchange.get(original, "P").status_code == "03"
    for vouched in ("A", None):
        with refused("status.not-addressed"):
            exchange.send(status("03", "Q"), reports_for=vouched)


def test_a_status_that_only_the_peer_can_judge_is_relayed(exchange) -> None:
    exchange.send(document("B", sender="P"))
    exchange.send(update("B", sender="P"))
    for report in (status("03", about="lost", to="P"), status("03", "A", to="P")):
        assert exchange.states(exchange.send(report)) == {"P": "routed"}
        assert exchange.match is None
    assert exchange.send(status("03", "Q", "lost"), reports_for="Q").about_delivery_id is None
    with refused("status.unknown-document"):
        exchange.send(status("03", "Q", "lost"))
    with refused("status.before-registration"):
        exchange.send(status("06", "B", to="P"))


@pytest.mark.parametrize("about", ["doc-1", "doc-91"])
@pytest.mark.parametrize(
    ("code", "other", "outcome"), [("15", "16", "agreed"), ("16", "15", "refused")]
)
def test_an_answer_settles_the_request_to_its_office(exchange, about, code, other, outcome) -> None:
    original = exchange.deliver(document("A B"))
    change = exchange.send(recall("A B"))
    asked, untouched = exchange.list_requests(change)
    answer = exchange.send(status(code, about=about))
    settled = replace(asked, outcome=outcome, answered_at=exchange.now, answer_package_id=answer.id)
    assert (exchange.match.document_id, exchange.get(original).status_code) == (about, None)
    exchange.send(status(code, about=about))
    assert exchange.match.effect is StatusEffect.REPEAT
    assert exchange.list_requests(change) == [settled, untouched]
    with refused("status.answered-before", before=outcome):
        exchange.send(status(other, about=about))


def test_one_answer_settles_all_withdrawals_of_the_same_document(exchange) -> None:
    exchange.deliver(document())
    exchange.deliver(document(number=2))
    changes = [
        exchange.deliver(envelope)
        for envelope in (
            update(),
            recall(),
            recall(of="doc-2", number=90),
            status("13", "S", to="A"),
        )
    ]
    exchange.send(status("15"))
    outcomes = [{r.outcome.value for r in exchange.list_requests(change)} for change in changes]
    assert outcomes == [{"moot"}, {"agreed"}, {"pending"}, {"agreed"}]


@pytest.mark.parametrize(
    "change", [recall(), status("13", "S", to="A"), update(remove="A"), replacement()]
)
@pytest.mark.parametrize(("answer", "outcome"), [("15", "moot"), ("16", "pending")])
def test_giving_up_a_document_ends_the_updates_of_that_office(exchange, change, answer, outcome):
    exchange.deliver(document("A B"))
    updates = [exchange.deliver(update("A B", number=number)) for number in (80, 81)]
    exchange.deliver(change)
    exchange.send(status(answer))
    for package in updates:
        asked = {(r.office_id, r.outcome.value) for r in exchange.list_requests(package)}
        assert asked == {("a", outcome), ("b", "pending")}


def test_later_changes_ask_nothing_of_an_office_that_gave_the_document_back(exchange) -> None:
    exchange.deliver(document("A B"))
    exchange.deliver(recall())
    changes = [exchange.deliver(update("A B", number=80))]
    exchange.send(status("15", about="doc-91"))
    changes += [exchange.deliver(update("A B", number=81)), exchange.send(replacement("B"))]
    for package in changes:
        asked = {(r.office_id, r.outcome.value) for r in exchange.list_requests(package)}
        assert asked == {("a", "moot"), ("b", "pending")}
    assert exchange.states(changes[-1]) == {"B": "routed"}


def test_a_successor_answers_its_predecessors_requests(exchange) -> None:
    exchange.deliver(document("A B"))
    change = exchange.deliver(recall("A B"))
    exchange.reorganise(closed={"B": "A"})
    exchange.send(status("15", "A"))
    assert exchange.asked(change) == dict.fromkeys("AB", "recall agreed")


def test_an_answer_that_fits_several_documents_needs_the_number(exchange) -> None:
    changes = []
    for number in (1, 2):
        original = exchange.deliver(document(number=number, name="doc-1"))
        changes.append(exchange.send(recall(of=str(original.id), number=90 + number)))
    with refused("status.ambiguous", document_id="doc-1", count=2):
        exchange.send(status("15"))
    exchange.send(status("15", number="1/CV"))
    assert [exchange.asked(c)["A"] for c in changes] == ["recall agreed", "recall pending"]


@pytest.mark.parametrize("about", ["doc-1", "own"])
@pytest.mark.parametrize("build", [recall, update])
def test_an_office_answers_a_change_of_a_paper_document(exchange, build, about) -> None:
    change = exchange.send(build("A B N", name="own"))
    exchange.advance(change, "B", "fetch", "park")
    for office in "AB":
        exchange.send(status("15", office, about))
    assert exchange.asked(change, change) == dict.fromkeys("AB", f"{build.__name__} agreed")
    assert {request.asked_at for request in exchange.list_requests(change)} == {change.decided_at}
    with refused("status.answered-before"):
        exchange.send(status("16", "A", about))


def test_the_latest_change_of_a_paper_document_is_answered(exchange) -> None:
    first, second = exchange.send(replacement()), exchange.send(recall())
    exchange.send(status("15"))
    assert (exchange.asked(first), exchange.asked(second)) == ({}, {"A": "recall agreed"})


def test_a_change_that_was_not_handed_over_cannot_be_answered(exchange) -> None:
    exchange.advance(exchange.send(recall()), "A", "park")
    with refused("status.no-request"):
        exchange.send(status("15"))


def test_an_answer_about_an_update_ignores_the_changes_of_the_original(exchange) -> None:
    exchange.deliver(replacement())
    exchange.send(status("16"))
    exchange.deliver(update())
    exchange.send(status("15", about="doc-92"))
    with refused("status.answered-before"):
        exchange.send(status("16", about="doc-92"))


def test_a_status_that_repeats_an_earlier_package_is_accepted(exchange) -> None:
    first = exchange.deliver(document())
    for code in ("03", "04"):
        exchange.send(status(code))
    exchange.deliver(document())
    assert exchange.send(status("04")).about_package_id == first.id
    assert exchange.match.effect is StatusEffect.REPEAT


def test_one_answer_settles_a_recall_of_several_documents(exchange) -> None:
    for number in (1, 2):
        exchange.deliver(document(number=number))
    change = exchange.send(recall(of=None, response_for=(refer("doc-1"), refer("doc-2"))))
    exchange.send(status("15"))
    assert [request.outcome for request in exchange.list_requests(change)] == ["agreed"] * 2


def test_a_repeated_answer_is_not_taken_for_an_answer_to_the_same_change(exchange) -> None:
    original = exchange.deliver(document())
    change = exchange.deliver(recall())
    reports = [exchange.send(status("15")) for _ in range(2)]
    assert [report.about_package_id for report in reports] == [original.id] * 2
    assert exchange.targets(change) == {original}


def test_the_latest_of_several_pending_updates_is_answered_first(exchange) -> None:
    exchange.deliver(document())
    changes = [exchange.deliver(update(number=number)) for number in (92, 94, 95)]
    for code in ("16", "15"):
        exchange.send(status(code))
    outcomes = [{r.outcome.value for r in exchange.list_requests(change)} for change in changes]
    assert outcomes == [{"pending"}, {"agreed"}, {"refused"}]


def test_a_peer_vouches_for_the_answer_of_an_office_that_was_not_addressed(exchange) -> None:
    exchange.deliver(document("P"))
    change = exchange.deliver(recall("P"))
    exchange.send(status("15", "Q"), reports_for="P")
    assert exchange.asked(change) == {"P": "recall agreed"}


def test_an_office_that_has_one_of_several_documents_is_a_recipient(exchange) -> None:
    exchange.deliver(document("A"))
    exchange.deliver(document("B", subject="Other"))
    with refused("status.no-request"):
        exchange.send(status("15"))
