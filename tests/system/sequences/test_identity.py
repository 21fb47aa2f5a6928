"""References find the right document, and its recipients get what the sender intends."""

from __future__ import annotations

from datetime import timedelta

import pytest
from msgspec import structs

from adapters.tools import documents
from axis.delivery.transport.states import OperatorAction
from axis.envelope.dates import format_edxml_date
from axis.envelope.values import BusinessInfo, BusinessType, DocumentId, ResponseFor, StatusCode
from axis.envelope.writer import encode_package
from tests.support.batch_axis import BUILDING, MINISTRY, OTHER, PROVINCE, change_of
from tests.support.documents import document

RECALL, UPDATE = BusinessType.RECALL, BusinessType.UPDATE


def refer_by_number(paper, *, days_earlier=0):
    day = paper.promulgation_info.promulgation_date.date - timedelta(days=days_earlier)
    return ResponseFor(code=paper.code.sign, promulgation_date=format_edxml_date(day))


def build_change(kind, *references, to=(PROVINCE,)):
    change = document(99, to=to)
    return structs.replace(change, business=BusinessInfo(doc_type=kind), response_for=references)


def issue_earlier(paper, days):
    day = refer_by_number(paper, days_earlier=days).promulgation_date
    issued = structs.replace(paper.promulgation_info, promulgation_date=day)
    return structs.replace(paper, promulgation_info=issued, document_id=DocumentId(f"id-{days}"))


@pytest.mark.parametrize(
    ("days_earlier", "state"), [(0, "recalled"), (1, "recalled"), (366, "routed")]
)
def test_a_recall_by_number_never_stops_a_document_of_another_year(world, days_earlier, state):
    paper = document(12, to=(PROVINCE,))
    first = world.send(paper)
    recall = world.send(build_change(RECALL, refer_by_number(paper, days_earlier=days_earlier)))
    assert (world.answer(recall), world.states(first)) == ("accepted", {PROVINCE: state})


def test_the_date_of_issue_chooses_between_documents_with_one_number(world):
    new = document(12, to=(PROVINCE,))
    old = issue_earlier(new, 366)
    sent = [world.send(old), world.send(new)]
    world.send(build_change(RECALL, refer_by_number(old)))
    assert [world.states(package)[PROVINCE] for package in sent] == ["recalled", "routed"]


@pytest.mark.parametrize(
    ("kind", "second_to", "answer", "state"),
    [
        (RECALL, PROVINCE, "accepted", "recalled"),
        (RECALL, OTHER, "change.not-addressed", "routed"),
        (UPDATE, PROVINCE, "change.ambiguous", "routed"),
    ],
)
def test_a_change_that_names_two_documents_applies_to_both_or_neither(
    world, kind, second_to, answer, state
):
    papers = [document(1, to=(PROVINCE,)), document(2, to=(second_to,))]
    sent = [world.send(paper) for paper in papers]
    change = world.send(build_change(kind, *map(refer_by_number, papers)))
    assert world.answer(change) == answer
    assert [[*world.states(package).values()] for package in sent] == [[state], [state]]


@pytest.mark.parametrize(
    ("years_earlier", "answer"), [(0, "accepted"), (1, "status.unknown-document")]
)
def test_a_status_with_a_rebuilt_id_is_matched_by_number_and_date(world, years_earlier, answer):
    paper = document(12, to=(PROVINCE,))
    first = world.send(paper)
    day = refer_by_number(paper, days_earlier=366 * years_earlier).promulgation_date.date
    status = documents.build_status_envelope(
        StatusCode("03"), paper, reporter=PROVINCE, target=MINISTRY
    )
    rebuilt = DocumentId(f"{MINISTRY},{day:%Y-%m-%d},{paper.code.sign}")
    reference = structs.replace(status.response_for, document_id=rebuilt, code=paper.code.sign)
    data = encode_package(structs.replace(status, response_for=reference), {})
    (report,) = world.relay(world.axis.sign(PROVINCE, data), system="nghean")
    assert world.answer(report) == answer
    assert (world.deliveries(first)[PROVINCE].status_code == "03") == (answer == "accepted")


def test_an_added_office_gets_the_document_and_not_an_update_without_attachments(world):
    paper = document(to=(PROVINCE,))
    first = world.send(paper)
    for number, code in enumerate((OTHER, BUILDING)):
        update = change_of(paper, UPDATE, to=[PROVINCE], added=[code], number=number)
        sent = world.send_bare(update)
        assert world.states(sent) == {PROVINCE: "routed"}
    assert world.states(first) == dict.fromkeys((PROVINCE, OTHER, BUILDING), "routed")


@pytest.mark.parametrize(("added_again", "state"), [(False, "recalled"), (True, "routed")])
def test_a_resubmission_reaches_only_the_offices_that_the_sender_still_wants(
    world, added_again, state
):
    paper = document(to=(PROVINCE, OTHER))
    data = world.sign(paper)
    (first,) = world.relay(data)
    world.send_bare(change_of(paper, UPDATE, to=[PROVINCE], removed=[OTHER]))
    if added_again:
        world.send_bare(change_of(paper, UPDATE, to=[PROVINCE], added=[OTHER], number=100))
    world.order(OperatorAction.GIVE_UP, world.deliveries(first)[PROVINCE])
    world.relay(data)
    assert world.states(first) == {PROVINCE: "routed", OTHER: state}
