"""A recall, update or replacement finds its target among the sender's own documents."""

from __future__ import annotations

from dataclasses import replace
from datetime import UTC, datetime, timedelta
from uuid import UUID, uuid5

import pytest
from msgspec import structs

from axis.delivery.changes import ChangeContext, ChangePlan, list_referenced_documents, plan_change
from axis.delivery.documents import DocumentDelivery
from axis.delivery.states import DeliveryState
from axis.delivery.status_rules import ChangeKind
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    DocumentEnvelope,
    DocumentId,
    OrganId,
    ReceiverChange,
    ReceiverType,
    ReplacementInfo,
    ResponseFor,
)
from axis.errors import AxisError
from tests.support.documents import document

OLD, OTHER = DocumentId("old"), DocumentId("other")


def sent(
    address: str, *, document_id: str = OLD, by: str = "g22", package: str = "first", business=0
) -> DocumentDelivery:
    package_id = uuid5(UUID(int=3), f"{document_id} {package}")
    return DocumentDelivery(
        package_id=package_id,
        delivery_id=uuid5(package_id, address),
        document_id=document_id,
        sender_office=by,
        business_type=business,
        office_id=f"office of {address}",
        address=address,
        type="document",
    )


def change(kind: BusinessType, *, to=("H41", "H14"), answers=(), **business) -> DocumentEnvelope:
    return structs.replace(
        document(to=to),
        document_id=DocumentId("own"),
        business=BusinessInfo(doc_type=kind, **business),
        response_for=tuple(ResponseFor(document_id=document_id) for document_id in answers),
    )


def plan(
    envelope: DocumentEnvelope, *sent: DocumentDelivery, senders=("g22",), **known
) -> ChangePlan:
    by_id: dict[str, list[DocumentDelivery]] = {}
    for delivery in sent:
        by_id.setdefault(delivery.document_id, []).append(delivery)
    return plan_change(envelope, senders=senders, known=ChangeContext(deliveries=by_id, **known))


def concerned(plan: ChangePlan) -> dict[str, str]:
    return {asked.target.address: asked.kind.value for asked in plan.asked}


def test_a_recall_concerns_the_receivers_that_it_is_sent_to() -> None:
    recall = change(BusinessType.RECALL, document_id=OLD, to=("H41", "H14"))
    changes = plan(recall, sent("H41"), sent("H14"), sent("H99"))
    assert concerned(changes) == {"H41": "recall", "H14": "recall"}


def test_a_recall_follows_a_receiver_whose_code_has_changed() -> None:
    recall = change(BusinessType.RECALL, document_id=OLD, to=("H41-new",))
    assert concerned(plan(recall, sent("H41"), offices={"H41-new": {"office of H41"}})) == {
        "H41": "recall"
    }


def test_a_recall_reaches_the_delivery_that_stands_in_for_another() -> None:
    first = sent("H41")
    instead = replace(sent("H50"), redirect_of=first.delivery_id)
    recall = change(BusinessType.RECALL, document_id=OLD, to=("H41",))
    assert set(concerned(plan(recall, first, instead))) == {"H41", "H50"}


def test_a_recall_of_a_recall_is_none() -> None:
    recall = change(BusinessType.RECALL, document_id=OLD)
    earlier = sent("H41", package="recall", business=1)
    assert concerned(plan(recall, sent("H41"), earlier)) == {"H41": "recall"}
    with pytest.raises(AxisError) as caught:
        plan(recall, earlier)
    assert caught.value.code == "change.not-sender"


@pytest.mark.parametrize(
    ("named", "answers", "known", "target"),
    [
        (OLD, (), (sent("H41"),), OLD),
        (OLD, (OTHER,), (sent("H41"), sent("H41", document_id=OTHER)), OLD),
        (OLD, (OTHER,), (sent("H41", document_id=OTHER),), OTHER),
        (None, (OTHER,), (sent("H41", document_id=OTHER),), OTHER),
        (None, (OTHER,), (sent("H41", document_id="own"),), "own"),
        (OLD, (), (sent("H41", document_id="own"),), "own"),
        (None, (OTHER,), (sent("H41", document_id=OTHER, by="h14"),), None),
        (OLD, (), (sent("H41", document_id="own", by="h14"),), None),
        (OLD, (), (), None),
        (None, (), (), None),
    ],
)
def test_a_target_is_named_or_answered_or_the_documents_own(
    named: DocumentId | None,
    answers: tuple,
    known: tuple[DocumentDelivery, ...],
    target: str | None,
) -> None:
    changes = plan(change(BusinessType.RECALL, document_id=named, answers=answers), *known)
    if target is None:
        assert (changes.asked, changes.waits_for) == ((), named or (answers or ("own",))[0])
    else:
        assert {asked.target.document_id for asked in changes.asked} == {target}


@pytest.mark.parametrize("kind", [BusinessType.RECALL, BusinessType.UPDATE])
@pytest.mark.parametrize(
    ("named", "known"),
    [
        (OLD, sent("H41", by="h14")),
        (None, sent("H41", document_id="own", by="h14")),
    ],
)
def test_somebody_elses_document_is_neither_recalled_nor_updated(
    kind: BusinessType, named: DocumentId | None, known: DocumentDelivery
) -> None:
    with pytest.raises(AxisError) as caught:
        plan(change(kind, document_id=named), known)
    assert caught.value.code == "change.not-sender"


def test_a_name_that_another_office_took_first_changes_nothing_of_its_document() -> None:
    recall = change(BusinessType.RECALL)
    name = DocumentId(f"{recall.sender.organ_id},2015/09/30,7816/VPCP-TTĐT")
    theirs = sent("H41", document_id=name, by="h14")
    assert not plan(structs.replace(recall, document_id=name), theirs).asked


def test_an_update_adds_and_removes_receivers_and_asks_the_others() -> None:
    update = change(
        BusinessType.UPDATE,
        document_id=OLD,
        to=("H41", "H14", "H77"),
        receivers=(
            ReceiverChange(organ_id=OrganId("H14"), receiver_type=ReceiverType.REMOVED),
            ReceiverChange(organ_id=OrganId("H77"), receiver_type=ReceiverType.ADDED),
            ReceiverChange(organ_id=OrganId("H41"), receiver_type=ReceiverType.ADDED),
        ),
    )
    original = sent("H41")
    changes = plan(update, original, sent("H14"))
    assert concerned(changes) == {"H14": "removal", "H41": "update"}
    assert [(delivery.package_id, code) for delivery, code in changes.added] == [
        (original.package_id, "H77")
    ]


def test_who_was_taken_off_and_is_added_again_gets_the_version_of_now() -> None:
    gone, there = sent("H14"), sent("H41")
    update = change(
        BusinessType.UPDATE,
        to=("H41",),
        document_id=OLD,
        receivers=(
            ReceiverChange(organ_id=OrganId("H14"), receiver_type=ReceiverType.ADDED),
            ReceiverChange(organ_id=OrganId("H41"), receiver_type=ReceiverType.ADDED),
            ReceiverChange(organ_id=OrganId("G17"), receiver_type=ReceiverType.ADDED),
        ),
    )
    changes = plan(update, gone, there, taken_off={gone.delivery_id})
    assert changes.back == ("H14",)
    assert changes.added == ((there, "G17"),)
    assert concerned(changes) == {"H41": "update"}


@pytest.mark.parametrize("kind", [BusinessType.RECALL, BusinessType.UPDATE, BusinessType.REPLACE])
def test_only_the_office_that_goes_on_with_a_closed_one_changes_its_documents(
    kind: BusinessType,
) -> None:
    named = {"replacements": (ReplacementInfo(document_id=OLD),)}
    envelope = change(kind, **(named if kind is BusinessType.REPLACE else {"document_id": OLD}))
    theirs = sent("H41", by="ended")
    changes = plan(envelope, theirs, senders={"heir", "ended"})
    assert [asked.target.address for asked in changes.asked] == ["H41"]
    with pytest.raises(AxisError) as caught:
        plan(envelope, theirs, senders={"other", "something else"})
    assert caught.value.code == "change.not-sender"


def test_a_replacement_concerns_whom_it_names_of_each_document() -> None:
    replacement = change(
        BusinessType.REPLACE,
        replacements=(
            ReplacementInfo(document_id=OLD, organ_ids=(OrganId("H41"),)),
            ReplacementInfo(document_id=OTHER),
            ReplacementInfo(document_id=DocumentId("never seen")),
        ),
    )
    changes = plan(
        replacement,
        sent("H41"),
        sent("H14"),
        sent("H41", document_id=OTHER),
        sent("H14", document_id=OTHER),
    )
    assert [(a.target.document_id, a.target.address, a.kind) for a in changes.asked] == [
        (OLD, "H41", ChangeKind.REPLACE),
        (OTHER, "H41", ChangeKind.REPLACE),
        (OTHER, "H14", ChangeKind.REPLACE),
    ]


def test_somebody_elses_document_is_not_replaced() -> None:
    replacement = change(BusinessType.REPLACE, replacements=(ReplacementInfo(document_id=OLD),))
    with pytest.raises(AxisError) as caught:
        plan(replacement, sent("H41", by="h14"))
    assert caught.value.code == "change.not-sender"


def test_every_name_that_may_be_meant_is_looked_up() -> None:
    update = change(BusinessType.UPDATE, document_id=OLD, answers=(OTHER, None))
    assert list_referenced_documents(update) == ("own", OLD, OTHER)


def test_an_update_that_lists_an_office_as_removed_and_added_leaves_it_there() -> None:
    both = tuple(
        ReceiverChange(organ_id=OrganId("H14"), receiver_type=kind) for kind in ReceiverType
    )
    update = change(BusinessType.UPDATE, document_id=OLD, to=("H41",), receivers=both)
    changes = plan(update, sent("H41"), sent("H14"))
    assert concerned(changes) == {"H41": "update", "H14": "update"}
    assert (changes.added, changes.back) == ((), ())


@pytest.mark.parametrize(
    "state", [DeliveryState.EXPIRED, DeliveryState.REFUSED, DeliveryState.RECALLED]
)
def test_an_update_gives_its_own_package_to_who_missed_the_document(state: DeliveryState) -> None:
    added = (ReceiverChange(organ_id=OrganId("H14"), receiver_type=ReceiverType.ADDED),)
    update = change(BusinessType.UPDATE, document_id=OLD, to=("H41",), receivers=added)
    changes = plan(update, sent("H41"), replace(sent("H14"), state=state))
    assert (changes.added, changes.back) == ((), ("H14",))


def test_an_update_gives_its_own_package_where_the_earlier_bytes_were_removed() -> None:
    added = (ReceiverChange(organ_id=OrganId("H14"), receiver_type=ReceiverType.ADDED),)
    update = change(BusinessType.UPDATE, document_id=OLD, to=("H41",), receivers=added)
    there = sent("H41")
    assert plan(update, there).added == ((there, "H14"),)
    assert plan(update, there, purged={there.package_id}).back == ("H14",)


def test_an_update_adds_nobody_whom_this_axis_does_not_serve() -> None:
    added = tuple(
        ReceiverChange(organ_id=OrganId(code), receiver_type=ReceiverType.ADDED)
        for code in ("H14", "G17")
    )
    update = change(BusinessType.UPDATE, document_id=OLD, to=("H41",), receivers=added)
    there = sent("H41")
    known = ChangeContext(deliveries={OLD: [there]})
    changes = plan_change(update, senders={"g22"}, known=known, reachable=["H14"])
    assert changes.added == ((there, "H14"),)


def two_meetings(**changed) -> tuple[DocumentDelivery, DocumentDelivery]:
    """Two documents without a number, to one office."""
    first, second = (
        replace(sent("H41", package=day), sign="N/A/N/A", subject=day, **changed)
        for day in ("Monday", "Thursday")
    )
    return first, second


def test_a_recall_that_fits_several_documents_is_refused_and_names_them() -> None:
    recall = change(BusinessType.RECALL, document_id=OLD, to=("H41",))
    first, second = two_meetings()
    with pytest.raises(AxisError) as caught:
        plan(recall, first, second)
    assert caught.value.code == "change.ambiguous"
    assert {str(first.package_id), str(second.package_id)} == set(
        str(caught.value.facts["candidates"]).split(", ")
    )


def test_of_several_documents_the_subject_or_the_receiver_tells_which_is_recalled() -> None:
    first, second = two_meetings()
    recall = change(BusinessType.RECALL, document_id=OLD, to=("H41",))
    by_subject = structs.replace(recall, subject="Thursday")
    assert [asked.target for asked in plan(by_subject, first, second).asked] == [second]
    elsewhere = replace(first, address="H14", office_id="office of H14")
    assert [asked.target for asked in plan(recall, elsewhere, second).asked] == [second]


def test_what_was_recalled_before_is_not_meant_by_the_next_recall() -> None:
    first, second = two_meetings()
    recall = change(BusinessType.RECALL, document_id=OLD, to=("H41",))
    changes = plan(recall, first, second, asked_back={first.delivery_id})
    assert [asked.target for asked in changes.asked] == [second]


def test_the_same_document_made_anew_is_recalled_with_the_first() -> None:
    papers = [
        replace(sent("H41", package=name), sign="12/CV", subject="one", contents=name)
        for name in ("first", "anew")
    ]
    recall = change(BusinessType.RECALL, document_id=OLD, to=("H41",))
    assert [asked.target for asked in plan(recall, *papers).asked] == papers


def test_a_recall_concerns_only_what_came_before_it() -> None:
    recall = change(BusinessType.RECALL, document_id=OLD, to=("H41",))
    at = datetime(2026, 7, 1, tzinfo=UTC)
    wrong = replace(sent("H41"), received_at=at)
    corrected = replace(sent("H41", package="corrected"), received_at=at + timedelta(seconds=2))
    known = ChangeContext(deliveries={OLD: [wrong, corrected]})
    sent_between = at + timedelta(seconds=1)
    changes = plan_change(recall, senders={"g22"}, known=known, received_at=sent_between)
    assert [asked.target for asked in changes.asked] == [wrong]


def test_a_recall_to_nobody_who_has_the_document_is_refused() -> None:
    recall = change(BusinessType.RECALL, document_id=OLD, to=("H77",))
    with pytest.raises(AxisError) as caught:
        plan(recall, sent("H41"))
    assert caught.value.code == "change.not-addressed"


def test_a_recall_to_a_group_reaches_who_got_the_document_as_its_member() -> None:
    recall = change(BusinessType.RECALL, document_id=OLD, to=("all-provinces",))
    left = sent("H14")
    changes = plan(recall, left, sent("H41"), by_group={"all-provinces": {left.delivery_id}})
    assert [asked.target for asked in changes.asked] == [left]
