"""Each office is one recipient, gets the full document once, and can answer what it receives."""

from __future__ import annotations

from datetime import timedelta

import pytest
import sqlalchemy as sa
from msgspec import structs

from axis.delivery.transport.states import OperatorAction
from axis.directory.values import ReceiveMethod
from axis.envelope.values import BusinessInfo, BusinessType, ReplacementInfo
from axis.services.packages.results import find_verdict
from axis.services.retention.classes import build_retention_rules
from axis.services.retention.purge import purge_expired_bodies
from axis.settings import RetentionSettings
from axis.store import documents as document_store
from axis.store.directory_groups import save_office_group
from axis.store.engine import transaction
from axis.store.tables.documents import RECIPIENT
from tests.support.batch_axis import BUILDING, MINISTRY, OTHER, PROVINCE, change_of
from tests.support.documents import document

RECALL, UPDATE = BusinessType.RECALL, BusinessType.UPDATE
GROUP, PEER = "nhom.cac-tinh", "truc-quoc-gia"


def view(world, package_id):
    """Return what the sender reads for each address."""
    deliveries = find_verdict(world.engine, package_id).deliveries
    return {d.address: (d.state.value, d.status_code) for d in deliveries}


def waiting(world, system):
    return [item.delivery.package_id for item in world.mailbox(system)]


def count_recipients(world):
    with transaction(world.engine) as connection:
        return connection.scalar(sa.select(sa.func.count()).select_from(RECIPIENT))


@pytest.mark.parametrize("merged", ["before", "after"])
def test_the_successor_of_three_addresses_gets_one_copy_and_reports_for_all(world, merged):
    paper = document(to=(OTHER, BUILDING, PROVINCE))
    first = world.send(paper) if merged == "after" else None
    for code in (OTHER, BUILDING):
        world.reorganise("merge", code, PROVINCE)
    first = first or world.send(paper)
    world.scheduler().release_deliveries()
    (copy,) = world.mailbox("nghean")
    assert (copy.delivery.address, count_recipients(world)) == (PROVINCE, 1)
    world.take(copy.delivery)
    for code in ("03", "06"):
        world.report(code, paper, by=PROVINCE)
    assert view(world, first) == dict.fromkeys((OTHER, BUILDING, PROVINCE), ("confirmed", "06"))


def test_two_codes_of_one_office_give_one_copy_and_one_notice(world):
    told = []
    (first,) = world.relay(world.sign(document(to=("H41", PROVINCE))), told=told)
    assert (waiting(world, "nghean"), len(told)) == ([first], 1)
    assert view(world, first) == dict.fromkeys(("H41", PROVINCE), ("routed", None))


@pytest.mark.parametrize("fetched", [False, True])
def test_a_revoked_merger_gives_each_office_its_own_copy(world, fetched):
    world.reorganise("merge", OTHER, PROVINCE)
    first = world.send(document(to=(OTHER, PROVINCE)))
    if fetched:
        world.take(world.deliveries(first)[PROVINCE])
    world.revoke_last_change()
    world.scheduler().release_deliveries()
    assert waiting(world, "khac") == [first]
    assert waiting(world, "nghean") == ([] if fetched else [first])


def test_a_second_merger_does_not_separate_the_copies(world):
    world.reorganise("merge", OTHER, PROVINCE)
    first = world.send(document(to=(OTHER, PROVINCE)))
    world.reorganise("merge", PROVINCE, BUILDING)
    world.scheduler().release_deliveries()
    assert waiting(world, "khac") == [first]


def test_recalling_the_carrying_address_leaves_the_other_one(world):
    for code in (OTHER, BUILDING):
        world.reorganise("merge", code, PROVINCE)
    paper = document(to=(OTHER, BUILDING))
    first = world.send(paper)
    recall = world.send(change_of(paper, RECALL, to=[OTHER]))
    assert world.states(first) == {OTHER: "recalled", BUILDING: "routed"}
    assert sorted(waiting(world, "nghean")) == sorted([first, recall])


@pytest.mark.parametrize("fetched", [False, True])
def test_an_office_with_two_addresses_gets_a_recall_once(world, fetched):
    paper = document(to=("H41", PROVINCE))
    first = world.send(paper)
    if fetched:
        world.take(world.deliveries(first)["H41"])
    recall = world.send(change_of(paper, RECALL, to=["H41", PROVINCE]))
    assert waiting(world, "nghean") == [recall]
    assert world.outcomes(recall) == (["pending"] if fetched else ["stopped"] * 2)


def test_the_next_system_resubmits_only_to_wanted_offices_that_lack_the_document(world):
    paper = document(to=(PROVINCE, OTHER, BUILDING))
    data = world.sign(paper)
    (first,) = world.relay(data)
    world.take(world.deliveries(first)[PROVINCE])
    world.order(OperatorAction.GIVE_UP, world.deliveries(first)[OTHER])
    world.send(change_of(paper, UPDATE, to=[PROVINCE], removed=[BUILDING]))
    world.connect("eoffice-moi", MINISTRY)
    (second,) = world.relay(data, system="eoffice-moi")
    states = {address: state for address, (state, _) in view(world, second).items()}
    assert states == {PROVINCE: "confirmed", OTHER: "routed", BUILDING: "recalled"}


def test_a_resubmission_reaches_a_new_member_of_the_group(world):
    facts = {"by": "test", "name": "Các tỉnh", "rule": "level=provincial", "at": world.now}
    start = world.now - timedelta(days=1)
    save_office_group(world.engine, GROUP, start=start, left_out=[OTHER], **facts)
    data = world.sign(document(to=(GROUP,)))
    (first,) = world.relay(data)
    save_office_group(world.engine, GROUP, start=world.now, left_out=[], **facts)
    world.relay(data)
    assert world.states(first) == {PROVINCE: "routed", OTHER: "routed"}


def test_a_resubmission_that_is_no_longer_valid_reopens_nothing(world):
    data = world.sign(document(to=(PROVINCE,)))
    (first,) = world.relay(data)
    world.order(OperatorAction.GIVE_UP, world.deliveries(first)[PROVINCE])
    world.connect("eoffice-moi", MINISTRY)
    world.relay(data)
    assert world.last_batch.results[first][0].refusal.code == "sender.not-of-system"
    delivery = world.deliveries(first)[PROVINCE]
    assert (delivery.state.value, delivery.held_reason) == ("undeliverable", "resubmission-refused")
    assert world.answer(first) == "accepted"


def test_an_office_that_is_added_again_gets_the_document_and_not_only_the_update(world):
    paper = document(to=(PROVINCE, OTHER))
    first = world.send(paper)
    world.send_bare(change_of(paper, UPDATE, to=[PROVINCE], removed=[OTHER]))
    update = world.send_bare(change_of(paper, UPDATE, to=[PROVINCE], added=[OTHER], number=100))
    assert set(waiting(world, "khac")) == {first, update}


def test_an_office_cannot_be_added_without_content_after_the_purge(world):
    paper = document(to=(PROVINCE,))
    world.take(world.deliveries(world.send(paper))[PROVINCE])
    world.now += timedelta(days=31)
    kept = build_retention_rules(RetentionSettings(documents_days=30), {"document": "documents"})
    axis = world.axis
    purge_expired_bodies(
        world.engine, axis.bodies, axis.sealer, kept, now=world.now, wall=world.now.timestamp
    )
    update = world.send_bare(change_of(paper, UPDATE, to=[PROVINCE], added=[OTHER]))
    assert world.answer(update) == "change.content-purged"


@pytest.mark.parametrize("is_validated_first", [False, True])
def test_an_office_that_an_early_update_adds_gets_the_document(world, is_validated_first):
    paper = document(to=(PROVINCE,))
    update = change_of(paper, UPDATE, to=[PROVINCE], added=[OTHER])
    if is_validated_first:
        _, first = world.relay(world.sign(update), world.sign(paper))
    else:
        world.send_bare(update)
        first = world.send(paper)
    world.scheduler().release_deliveries()
    assert first in waiting(world, "khac")


@pytest.mark.parametrize("to", [(PROVINCE,), (PROVINCE, OTHER), (OTHER,)])
def test_recalling_an_update_removes_the_office_that_it_added(world, to):
    paper = document(to=(PROVINCE,))
    data = world.sign(paper)
    (first,) = world.relay(data)
    update = change_of(paper, UPDATE, to=[PROVINCE], added=[OTHER])
    world.send_bare(update)
    assert world.answer(world.send(change_of(update, RECALL, to=to, number=100))) == "accepted"
    world.relay(data)
    assert world.states(first) == {PROVINCE: "routed", OTHER: "recalled"}


@pytest.mark.parametrize("kind", [RECALL, UPDATE])
@pytest.mark.parametrize("named", ["document", "change"])
def test_a_change_of_a_document_from_before_the_axis_can_be_answered(world, kind, named):
    on_paper = document(to=(PROVINCE,))
    change = change_of(on_paper, kind, to=[PROVINCE])
    sent = world.send(change)
    world.take(world.deliveries(sent)[PROVINCE])
    about = on_paper if named == "document" else change
    assert world.answer(world.report("15", about, by=OTHER)) == "status.not-addressed"
    answer = world.report("15", about, by=PROVINCE)
    assert (waiting(world, "vpcp"), world.outcomes(sent)) == ([answer], ["agreed"])
    assert world.answer(world.report("16", about, by=PROVINCE)) == "status.answered-before"


def test_a_peer_cannot_forward_a_document_to_an_office_that_the_sender_has_not_added(world):
    world.connect(PEER, MINISTRY, OTHER, by=ReceiveMethod.PEER)
    paper = document(to=(OTHER,))
    data, notice = world.sign(paper), {"system": PEER, "forwarded_to": (PROVINCE,)}
    (first,) = world.relay(data, **notice)
    assert world.answer(first) == "recipient.not-here"
    world.send_bare(change_of(paper, UPDATE, to=[OTHER], added=[PROVINCE]), **notice)
    world.relay(data, **notice)
    assert world.states(first) == {PROVINCE: "routed"}


def test_a_retry_of_a_peer_reopens_nothing_but_its_resubmission_does(world):
    world.connect(PEER, MINISTRY, by=ReceiveMethod.PEER)
    data, routed_at = world.sign(document(to=(PROVINCE,))), world.now
    (first,) = world.relay(data, system=PEER, routed_at=routed_at)
    world.order(OperatorAction.GIVE_UP, world.deliveries(first)[PROVINCE])
    world.relay(data, system=PEER, routed_at=routed_at)
    assert world.states(first) == {PROVINCE: "undeliverable"}
    world.relay(data, system=PEER, routed_at=world.now)
    assert world.states(first) == {PROVINCE: "routed"}


@pytest.mark.parametrize("code", ["03", "13", "15"])
def test_a_status_loads_only_the_deliveries_of_its_own_office(world, monkeypatch, code):
    paper = document(to=(PROVINCE, OTHER, BUILDING))
    world.take(world.deliveries(world.send(paper))[PROVINCE])
    world.send(change_of(paper, UPDATE, to=[PROVINCE, OTHER, BUILDING]))
    loaded, convert = set(), document_store.row_to_delivery
    monkeypatch.setattr(
        document_store, "row_to_delivery", lambda row: loaded.add(row.address) or convert(row)
    )
    by, to = (MINISTRY, PROVINCE) if code == "13" else (PROVINCE, MINISTRY)
    assert world.answer(world.report(code, paper, by=by, to=to)) == "accepted"
    assert loaded == {PROVINCE}


def test_an_office_that_has_the_document_on_paper_can_answer_its_replacement(world):
    paper = document(to=(OTHER,))
    world.send(paper)
    replaced = ReplacementInfo(document_id=paper.document_id, organ_ids=(PROVINCE,))
    business = BusinessInfo(doc_type=BusinessType.REPLACE, replacements=(replaced,))
    world.send(structs.replace(document(99, to=(PROVINCE,)), business=business))
    assert world.answer(world.report("15", paper, by=PROVINCE)) == "accepted"
