"""Documents that are sent again, changed or recalled reach the right receivers."""

from __future__ import annotations

import unicodedata
from datetime import timedelta

import pytest
from msgspec import structs

from adapters.tools import documents
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryEvent, OperatorAction
from axis.delivery.transport.transitions import apply_event
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    DocumentId,
    DocumentNumber,
    OrganId,
    OtherInfo,
    ReplacementInfo,
    ResponseFor,
    StatusCode,
)
from axis.envelope.writer import encode_package
from axis.errors import AxisError
from axis.services.deliveries.mailbox import confirm_delivery, refuse_delivery
from axis.services.packages.urgency import PriorityScanner
from axis.services.retention.classes import build_retention_rules
from axis.services.retention.purge import purge_expired_bodies
from axis.settings import RetentionSettings
from axis.store.deliveries import lock_deliveries, save_deliveries
from axis.store.engine import transaction
from axis.store.ledger import append_ledger_entries, list_package_entries
from axis.store.reminders import lock_deliveries_to_remind
from tests.support.batch_axis import BUILDING, MINISTRY, OTHER, PROVINCE, World, change_of
from tests.support.documents import document, package, status
from tests.support.installation import certify

RECALL, UPDATE = BusinessType.RECALL, BusinessType.UPDATE


# --- sent again ---


@pytest.mark.parametrize("how", ["expired", "refused", "given up", "recalled", "returned by 02"])
def test_what_ended_without_the_document_is_delivered_when_it_is_sent_again(
    world: World, how: str
) -> None:
    paper = document(to=(PROVINCE, OTHER))
    data = world.sign(paper)
    (first,) = world.relay(data)
    delivery = world.deliveries(first)[PROVINCE]
    if how == "expired":
        world.scheduler(after=timedelta(days=61)).expire_deliveries()
    elif how == "refused":
        facts = {"delivery_id": delivery.id, "system_id": "nghean", "now": world.now}
        refuse_delivery(world.engine, world.axis.sealer, why="disk full", **facts)
    elif how == "given up":
        world.order(OperatorAction.GIVE_UP, delivery)
    elif how == "recalled":
        world.send(change_of(paper, RECALL, to=[PROVINCE]))
    else:
        world.take(delivery)
        assert world.answer(world.report("02", paper, by=PROVINCE)) == "accepted"
    assert not [
        waiting for waiting in world.mailbox("nghean") if waiting.delivery.id == delivery.id
    ]
    told: list = []
    assert world.relay(data, told=told) == [first]
    assert world.states(first)[PROVINCE] == "routed"
    assert ("nghean", delivery.id) in told
    assert world.take(world.deliveries(first)[PROVINCE]) == data


def test_repeating_a_call_whose_answer_was_lost_delivers_nothing_twice(world: World) -> None:
    data = world.sign(document(to=(PROVINCE, OTHER)))
    (first,) = world.relay(data)
    world.take(world.deliveries(first)[PROVINCE])
    told: list = []
    world.relay(data, told=told)
    assert world.states(first) == {PROVINCE: "confirmed", OTHER: "routed"}
    assert told == []


def test_a_second_document_under_one_id_is_accepted_with_a_word(world: World) -> None:
    first = world.send(document(to=(PROVINCE,)))
    second = world.relay(world.sign(document(to=(PROVINCE,)), b"%PDF-1.4 made anew"))[0]
    assert world.package(first).earlier_package_id is None
    assert world.package(second).earlier_package_id == first
    assert {waiting.earlier_package_id for waiting in world.mailbox("nghean")} == {None, first}


# --- validated again ---


def test_a_refusal_ends_when_its_cause_is_put_right(world: World) -> None:
    axis = world.axis
    signer = certify(
        world.engine, axis.settings.path("certs"), BUILDING, now=world.now, register=False
    )
    axis.signers = {**axis.signers, BUILDING: signer}
    data = world.sign(document(sender=BUILDING, to=(MINISTRY,)))
    (first,) = world.relay(data, system="khac")
    assert world.answer(first).startswith("certificate.")
    assert world.relay(data, system="khac") == [first]
    with transaction(world.engine) as connection:
        assert len(list_package_entries(connection, [first])) == 1, "the same refusal is no news"
    axis.signers[BUILDING] = certify(
        world.engine, axis.settings.path("certs"), BUILDING, now=world.now
    )
    data = world.sign(document(sender=BUILDING, to=(MINISTRY,)))
    (second,) = world.relay(data, system="khac")
    assert world.answer(second) == "accepted"


def test_a_status_that_came_too_early_is_accepted_when_it_comes_again(world: World) -> None:
    paper = document(to=(PROVINCE,))
    world.send(paper)
    done = status(StatusCode("06"), paper, reporter=PROVINCE, target=MINISTRY)
    data = world.axis.sign(PROVINCE, done)
    (early,) = world.relay(data, system="nghean")
    assert world.answer(early) == "status.before-registration"
    world.report("03", paper, by=PROVINCE)
    world.relay(data, system="nghean")
    assert world.answer(early) == "accepted"


# --- changes ---


def test_an_update_that_writes_the_whole_list_anew_asks_who_stays(world: World) -> None:
    paper = document(to=(PROVINCE, OTHER))
    first = world.send(paper)
    update = world.send(
        change_of(paper, UPDATE, to=[PROVINCE], removed=[PROVINCE, OTHER], added=[PROVINCE, OTHER])
    )
    assert world.answer(update) == "accepted"
    assert {request.kind.value for request in world.requests(update)} == {"update"}
    assert world.states(first) == {PROVINCE: "routed", OTHER: "routed"}


@pytest.mark.parametrize("how", ["expired", "asked back", "redirected"])
def test_an_update_reaches_the_office_that_missed_the_document(world: World, how: str) -> None:
    paper = document(to=(PROVINCE, OTHER))
    first = world.send(paper)
    world.take(world.deliveries(first)[PROVINCE])
    if how == "expired":
        world.scheduler(after=timedelta(days=61)).expire_deliveries()
    elif how == "asked back":
        world.report("13", paper, by=MINISTRY, to=OTHER)
    else:
        world.order(OperatorAction.REDIRECT, world.deliveries(first)[OTHER], to=BUILDING)
    update = world.send(change_of(paper, UPDATE, to=[PROVINCE], added=[OTHER]))
    papers = [waiting.delivery for waiting in world.mailbox("khac") if waiting.kind == "document"]
    assert [delivery.package_id for delivery in papers if delivery.address == OTHER] == [update]


@pytest.mark.parametrize("how", ["fetched, then expired", "returned by 02"])
def test_an_update_that_adds_an_office_which_had_the_document_reaches_it_once(
    world: World, how: str
) -> None:
    paper = document(to=(PROVINCE, OTHER))
    first = world.send(paper)
    world.take(world.deliveries(first)[OTHER], keep=how != "fetched, then expired")
    if how == "returned by 02":
        world.report("02", paper, by=OTHER)
    world.scheduler(after=timedelta(days=61)).expire_deliveries()
    update = world.send(change_of(paper, UPDATE, to=[PROVINCE], added=[OTHER]))
    assert world.states(update) == {PROVINCE: "routed", OTHER: "routed"}


def test_who_is_added_after_the_bytes_were_removed_gets_the_update_itself(world: World) -> None:
    paper = document(to=(PROVINCE,))
    first = world.send(paper)
    world.take(world.deliveries(first)[PROVINCE])
    world.now += timedelta(days=31)
    kept = build_retention_rules(RetentionSettings(documents_days=30), {"document": "documents"})
    done = purge_expired_bodies(
        world.engine,
        world.axis.bodies,
        world.axis.sealer,
        kept,
        now=world.now,
        wall=world.now.timestamp,
    )
    assert done.recorded == 1
    update = world.send(change_of(paper, UPDATE, to=[PROVINCE], added=[OTHER]))
    assert world.take(world.deliveries(update)[OTHER])


def test_a_recall_leaves_what_was_sent_after_it(world: World) -> None:
    wrong = document(to=(PROVINCE,))
    recall = change_of(wrong, RECALL, to=[PROVINCE])
    corrected = structs.replace(wrong, subject="V/v thử nghiệm (bản đúng)")
    first, _, last = world.relay(*map(world.sign, (wrong, recall, corrected)))
    assert world.states(first) == {PROVINCE: "recalled"}
    assert world.states(last) == {PROVINCE: "routed"}


def test_a_recall_that_was_judged_before_its_document_stops_it(world: World) -> None:
    paper = document(to=(PROVINCE, OTHER))
    world.now += timedelta(seconds=10)
    recall = world.send(change_of(paper, RECALL, to=[PROVINCE]))
    assert world.answer(recall) == "accepted"
    world.now -= timedelta(seconds=10)
    told: list = []
    (late,) = world.relay(world.sign(paper), told=told)
    assert world.states(late) == {PROVINCE: "recalled", OTHER: "routed"}
    assert [system for system, _ in told] == ["khac"]
    assert world.outcomes(recall) == ["stopped"]


def test_early_recall_from_a_merged_office_leaves_the_copy_of_its_successor(world: World) -> None:
    world.reorganise("merge", OTHER, PROVINCE)
    paper = document(to=(PROVINCE, OTHER))
    world.now += timedelta(seconds=20)
    world.send(change_of(paper, RECALL, to=[OTHER]))
    world.now -= timedelta(seconds=10)
    assert world.states(world.send(paper)) == {PROVINCE: "routed", OTHER: "recalled"}


@pytest.mark.parametrize(("kind", "lane"), [(BusinessType.NEW, "express"), (RECALL, "normal")])
def test_an_urgent_recall_does_not_overtake_its_document(kind: BusinessType, lane: str) -> None:
    urgent = structs.replace(document(business=kind), other_info=OtherInfo(priority=2))
    scanner = PriorityScanner()
    scanner.feed(package(urgent))
    assert scanner.lane.value == lane


def meetings() -> list:
    """Two documents of the same day without a number."""
    letters = [
        structs.replace(
            document("N/A", to=(OTHER,)),
            code=DocumentNumber(number="N/A", notation="N/A"),
            subject=f"V/v họp giao ban {day}",
        )
        for day in ("thứ hai", "thứ năm")
    ]
    return [structs.replace(letter, document_id=letters[0].document_id) for letter in letters]


def test_a_recall_of_one_of_two_documents_with_one_id_is_refused_or_exact(world: World) -> None:
    monday, thursday = meetings()
    first, second = world.send(monday), world.send(thursday)
    recall = change_of(monday, RECALL, to=[OTHER])
    assert world.answer(world.send(recall)) == "change.ambiguous"
    assert world.states(first) == world.states(second) == {OTHER: "routed"}
    named = structs.replace(
        recall, business=structs.replace(recall.business, document_id=str(second)), subject="khác"
    )
    assert world.answer(world.send(named)) == "accepted"
    assert (world.states(first), world.states(second)) == ({OTHER: "routed"}, {OTHER: "recalled"})


@pytest.mark.parametrize("together", [False, True])
def test_a_recall_that_overtook_two_documents_with_one_id_stops_the_first(world, together):
    monday, thursday = (world.sign(letter) for letter in meetings())
    world.now += timedelta(seconds=10)
    world.send(change_of(meetings()[0], RECALL, to=[OTHER]))
    world.now -= timedelta(seconds=10)
    sent = (
        world.relay(monday, thursday) if together else world.relay(monday) + world.relay(thursday)
    )
    states = [world.states(package_id)[OTHER] for package_id in sent]
    assert states == ["recalled", "routed"]


@pytest.mark.parametrize("code", ["01", "02"])
def test_a_status_is_about_the_fetched_one_of_two_documents_with_one_id(world, code):
    monday, thursday = meetings()
    first = world.send(monday)
    world.take(world.deliveries(first)[OTHER])
    second = world.send(thursday)
    for text in ("lần đầu", "lần nữa"):
        report = documents.build_status_envelope(StatusCode(code), monday, reporter=OTHER)
        data = world.axis.sign(OTHER, encode_package(structs.replace(report, description=text)))
        assert world.answer(world.relay(data, system="khac")[0]) == "accepted"
    assert [world.deliveries(sent)[OTHER].status_code for sent in (first, second)] == [code, None]


# --- fetched and never confirmed ---


def test_what_a_system_took_counts_as_taken_whatever_became_of_the_delivery(world: World) -> None:
    paper = document(to=(PROVINCE,))
    first = world.send(paper)
    delivery = world.deliveries(first)[PROVINCE]
    world.take(delivery, keep=False)
    with transaction(world.engine) as connection:
        (locked,) = lock_deliveries(connection, [delivery.id]).values()
        facts = {"sealer": world.axis.sealer, "now": world.now, "reason": "not-confirmed"}
        parked = apply_event(locked, DeliveryEvent.PARK, **facts)
        append_ledger_entries(connection, [parked.entry])
        save_deliveries(connection, [parked.delivery])
    assert world.answer(world.report("03", paper, by=PROVINCE)) == "accepted"
    assert world.outcomes(world.send(change_of(paper, RECALL, to=[PROVINCE]))) == ["pending"]
    facts = {"delivery_id": delivery.id, "system_id": "nghean", "now": world.now}
    confirm_delivery(world.engine, world.axis.sealer, **facts)
    assert world.states(first) == {PROVINCE: "confirmed"}


def test_a_system_cannot_refuse_for_one_office_what_it_keeps_for_another(world: World) -> None:
    first = world.send(document(to=(OTHER, BUILDING)))
    kept, copy = (world.deliveries(first)[code] for code in (OTHER, BUILDING))
    world.take(kept)
    facts = {"delivery_id": copy.id, "system_id": "khac", "now": world.now}
    with pytest.raises(AxisError) as caught:
        refuse_delivery(world.engine, world.axis.sealer, why="a duplicate", **facts)
    assert caught.value.code == "delivery.copy"
    assert world.states(first) == {OTHER: "confirmed", BUILDING: "routed"}


def test_an_update_reaches_whom_it_lists_and_who_has_not_fetched(world: World) -> None:
    paper = document(to=(PROVINCE, OTHER))
    world.send(paper)
    update = world.send(change_of(paper, UPDATE, to=[PROVINCE], added=[OTHER]))
    assert world.states(update) == {PROVINCE: "routed", OTHER: "routed"}


def test_a_confirmation_counts_after_the_document_was_sent_again(world: World) -> None:
    data = world.sign(document(to=(PROVINCE,)))
    (first,) = world.relay(data)
    delivery = world.deliveries(first)[PROVINCE]
    world.take(delivery, keep=False)
    world.scheduler(after=timedelta(days=61)).expire_deliveries()
    world.relay(data)
    confirm_delivery(
        world.engine,
        world.axis.sealer,
        delivery_id=delivery.id,
        system_id="nghean",
        now=world.now,
    )
    assert world.states(first) == {PROVINCE: "confirmed"}


# --- returned, sent again, recalled again ---


def test_a_document_that_was_given_back_is_not_delivered_again(world: World) -> None:
    paper = document(to=(PROVINCE,))
    data = world.sign(paper)
    (first,) = world.relay(data)
    world.take(world.deliveries(first)[PROVINCE])
    world.send(change_of(paper, RECALL, to=[PROVINCE]))
    world.relay(data)
    assert world.states(first) == {PROVINCE: "confirmed"}, "it has not answered yet"
    world.report("15", paper, by=PROVINCE)
    world.relay(data)
    assert world.states(first) == {PROVINCE: "confirmed"}


def test_what_a_clerk_refused_before_the_system_confirmed_can_be_registered_anew(
    world: World,
) -> None:
    paper = document(to=(PROVINCE,))
    data = world.sign(paper)
    (first,) = world.relay(data)
    world.take(world.deliveries(first)[PROVINCE], keep=False)
    world.report("02", paper, by=PROVINCE)
    world.relay(data)
    world.take(world.deliveries(first)[PROVINCE])
    assert world.answer(world.report("03", paper, by=PROVINCE)) == "accepted"


@pytest.mark.parametrize("together", [True, False])
def test_a_repeated_call_from_before_a_recall_does_not_undo_it(
    world: World, together: bool
) -> None:
    paper = document(to=(PROVINCE,))
    data, recall = world.sign(paper), world.sign(change_of(paper, RECALL, to=[PROVINCE]))
    (first,) = world.relay(data)
    if together:
        world.relay(data, recall)
    else:
        world.now += timedelta(seconds=20)
        world.relay(recall)
        world.now -= timedelta(seconds=10)
        world.relay(data)
    assert world.states(first) == {PROVINCE: "recalled"}


def test_a_returned_document_is_as_new_when_it_is_sent_again(world: World) -> None:
    paper = document(to=(OTHER,))
    data = world.sign(paper)
    (first,) = world.relay(data)
    world.take(world.deliveries(first)[OTHER])
    world.report("02", paper, by=OTHER)
    world.relay(data)
    world.connect("eoffice-moi", OTHER)
    world.scheduler().release_deliveries()
    assert first in {waiting.delivery.package_id for waiting in world.mailbox("eoffice-moi")}
    recall = world.send(change_of(paper, RECALL, to=[OTHER], number=100))
    assert (world.states(first), world.outcomes(recall)) == ({OTHER: "recalled"}, ["stopped"])


def test_changes_apply_to_what_was_sent_again_just_before_them(world: World) -> None:
    papers = [document(number, to=(OTHER,)) for number in (1, 2, 3)]
    sent = [world.sign(paper) for paper in papers]
    first, second, third = world.relay(*sent)
    world.scheduler(after=timedelta(days=61)).expire_deliveries()
    recall, update = (
        change_of(papers[0], RECALL, to=[OTHER]),
        change_of(papers[1], UPDATE, to=[OTHER]),
    )
    recalled, updated = world.relay(*sent, world.sign(recall), world.sign(update))[3:]
    assert (world.states(first), world.outcomes(recalled)) == ({OTHER: "recalled"}, ["stopped"])
    waiting = [waits.delivery.package_id for waits in world.mailbox("khac")]
    assert waiting == [second, third, recalled, updated]


def test_a_call_from_before_a_recall_does_not_reopen_what_had_expired(world: World) -> None:
    paper = document(to=(OTHER,))
    data = world.sign(paper)
    (first,) = world.relay(data)
    world.scheduler(after=timedelta(days=61)).expire_deliveries()
    world.now += timedelta(minutes=5)
    world.send(change_of(paper, RECALL, to=[OTHER]))
    world.now -= timedelta(seconds=20)
    world.relay(data)
    assert world.states(first) == {OTHER: "expired"}
    world.now += timedelta(seconds=40)
    world.relay(data)
    assert world.states(first) == {OTHER: "routed"}


def test_a_recall_that_is_sent_again_recalls_what_was_sent_again(world: World) -> None:
    paper = document(to=(PROVINCE,))
    data, recall = world.sign(paper), world.sign(change_of(paper, RECALL, to=[PROVINCE]))
    first, asked = world.relay(data, recall)
    world.relay(data)
    world.relay(recall)
    assert (world.states(first), world.outcomes(asked)) == ({PROVINCE: "recalled"}, ["stopped"])
    world.relay(data)
    world.take(world.deliveries(first)[PROVINCE])
    assert world.states(asked) == {PROVINCE: "recalled"}
    world.relay(recall)
    assert (world.states(asked), world.outcomes(asked)) == ({PROVINCE: "routed"}, ["pending"])


def test_an_update_that_is_sent_again_reaches_the_removed_office_that_has_the_document(world):
    paper = document(to=(PROVINCE, OTHER))
    data = world.sign(paper)
    removal = structs.replace(change_of(paper, UPDATE, to=[PROVINCE], removed=[OTHER]), manifest=())
    update = world.axis.sign(MINISTRY, encode_package(removal))
    first, asked = world.relay(data, update)
    assert OTHER not in world.states(asked)
    world.send_bare(change_of(paper, UPDATE, to=[PROVINCE], added=[OTHER], number=100))
    world.relay(data)
    world.take(world.deliveries(first)[OTHER])
    told = []
    world.relay(update, told=told)
    delivery = world.deliveries(asked)[OTHER]
    assert told == [("khac", delivery.id)]
    assert world.take(delivery) == update
    assert world.answer(world.report("15", paper, by=OTHER)) == "accepted"
    assert "agreed" in world.outcomes(asked)


def test_an_office_is_reminded_of_what_was_sent_again(world: World) -> None:
    data = world.sign(document(to=(OTHER,)))
    (first,) = world.relay(data)
    reminders = world.scheduler(after=timedelta(days=12)).send_reminders()
    assert (reminders, world.scheduler().send_reminders()) == (2, 0)
    world.scheduler(after=timedelta(days=61)).expire_deliveries()
    world.relay(data)
    assert world.scheduler(after=timedelta(days=12)).send_reminders() == 2
    assert world.states(first) == {OTHER: "routed"}


def test_what_an_office_registered_counts_as_received(world: World) -> None:
    paper = document(to=(PROVINCE,))
    first = world.send(paper)
    world.take(world.deliveries(first)[PROVINCE], keep=False)
    world.report("03", paper, by=PROVINCE)
    scheduler = world.scheduler(after=timedelta(days=61))
    with transaction(world.engine) as connection:
        facts = {"before": world.now, "limit": 10}
        late = lock_deliveries_to_remind(connection, "remind", PriorityLane.NORMAL, **facts)
    assert first not in {delivery.package_id for delivery in late}
    scheduler.expire_deliveries()
    assert world.states(first) == {PROVINCE: "confirmed"}


# --- names, order and what waits ---


def test_a_document_is_found_by_its_number_and_by_letters_that_look_alike(world: World) -> None:
    paper = document(to=(PROVINCE,))
    paper = structs.replace(paper, document_id=DocumentId("7816/QĐ-SỞ, 2015"))
    first = world.send(paper)
    world.take(world.deliveries(first)[PROVINCE])
    named = documents.build_status_envelope(
        StatusCode("03"), paper, reporter=PROVINCE, target=MINISTRY
    )
    for answered in (
        ResponseFor(organ_id=OrganId(MINISTRY), code=paper.code.sign),
        structs.replace(
            named.response_for,
            document_id=DocumentId(unicodedata.normalize("NFD", paper.document_id)),
        ),
    ):
        report = encode_package(structs.replace(named, response_for=answered), {})
        (said,) = world.relay(world.axis.sign(PROVINCE, report), system="nghean")
        found = (world.answer(said), world.package(said).document_id)
        assert found == ("accepted", paper.document_id), answered
    recall = structs.replace(
        document(99, to=(PROVINCE,)),
        business=BusinessInfo(doc_type=RECALL),
        response_for=(ResponseFor(organ_id=OrganId(PROVINCE), code=paper.code.sign),),
    )
    assert world.outcomes(world.send(recall)) == ["pending"]


def test_a_mailbox_keeps_the_order_in_which_packages_arrived_together(world: World) -> None:
    for number in range(3):
        paper = document(number, to=(PROVINCE,))
        sent = world.relay(
            world.sign(paper),
            world.sign(change_of(paper, UPDATE, to=[PROVINCE], number=number + 50)),
        )
        waiting = [waits.delivery for waits in world.mailbox("nghean")]
        assert [delivery.package_id for delivery in waiting] == sent
        for delivery in waiting:
            world.take(delivery)


def test_statuses_that_arrive_together_are_applied_in_their_order(world: World) -> None:
    paper = document(to=(PROVINCE,))
    first = world.send(paper)
    world.take(world.deliveries(first)[PROVINCE])
    reports = [
        world.axis.sign(
            PROVINCE, status(StatusCode(code), paper, reporter=PROVINCE, target=MINISTRY)
        )
        for code in ("06", "05", "03")
    ]
    said = world.relay(*reports, system="nghean")
    assert {world.answer(package_id) for package_id in said} == {"accepted"}
    assert [waiting.status_code for waiting in world.mailbox("vpcp")] == ["03", "05", "06"]


def test_an_update_of_a_document_from_elsewhere_reaches_who_is_added(world: World) -> None:
    update = change_of(document(), UPDATE, to=[PROVINCE], added=[OTHER, BUILDING])
    sent = world.deliveries(world.send(update))
    assert {delivery.address: delivery.position for delivery in sent.values()} == {
        PROVINCE: 0,
        OTHER: 1,
        BUILDING: 2,
    }


def test_an_office_that_is_added_under_another_code_gets_no_second_copy(world: World) -> None:
    paper = document(to=(PROVINCE,))
    first = world.send(paper)
    world.take(world.deliveries(first)[PROVINCE])
    update = world.send(change_of(paper, UPDATE, to=[PROVINCE], added=["H41"]))
    assert world.states(first) == {PROVINCE: "confirmed", "H41": "redirected"}
    assert [waiting.delivery.package_id for waiting in world.mailbox("nghean")] == [update]


def test_nobody_is_waited_for_who_cannot_answer(world: World) -> None:
    paper = document(to=(PROVINCE, OTHER))
    first = world.send(paper)
    world.take(world.deliveries(first)[OTHER])
    update = change_of(paper, UPDATE, to=[PROVINCE, OTHER])
    changed = world.send(update)
    world.send(change_of(paper, RECALL, to=[PROVINCE, OTHER], number=100))
    assert sorted(world.outcomes(changed)) == ["moot", "moot", "stopped", "stopped"]
    assert world.states(changed) == {PROVINCE: "recalled", OTHER: "recalled"}


def test_a_replacement_and_its_update_stay_in_order_when_the_replaced_letter_is_updated(world):
    paper = document(to=(PROVINCE,))
    replaced = (ReplacementInfo(document_id=paper.document_id),)
    business = BusinessInfo(doc_type=BusinessType.REPLACE, replacements=replaced)
    new = structs.replace(document(2, to=(PROVINCE,)), business=business)
    letter, replacement = world.send(paper), world.send(new)
    correction = world.send(change_of(new, UPDATE, to=[PROVINCE], number=100))
    late = world.send(change_of(paper, UPDATE, to=[PROVINCE], number=101))
    listed = [waiting.delivery.package_id for waiting in world.mailbox("nghean")]
    assert listed == [letter, late, replacement, correction]
