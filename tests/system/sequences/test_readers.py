"""Histories, lists, holds and mailboxes follow the document, and not one of its packages."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest
from msgspec import structs

from axis.delivery.errors import DeliveryUnknownError
from axis.delivery.transport.operator_actions import ActionRequest
from axis.delivery.transport.states import OperatorAction
from axis.delivery.visibility import DocumentAccess
from axis.directory.values import ReceiveMethod
from axis.envelope.values import BusinessType, EnvelopeOrganization
from axis.errors import AxisError
from axis.services.accounts.access_log import list_document_accesses, record_access
from axis.services.attachments.inspection.quarantine import block_file, list_file_recipients
from axis.services.deliveries.actions import apply_operator_action
from axis.services.deliveries.mailbox import refuse_delivery
from axis.services.deliveries.stuck import (
    DeliveryFilter,
    list_stuck_deliveries,
    list_unanswered_requests,
)
from axis.services.documents.history import load_document_history, load_unambiguous_history
from axis.services.ledger.receipts import iter_document_receipts
from axis.services.packages.results import add_states, find_verdict
from axis.services.retention.hold import lift_legal_hold, place_legal_hold
from axis.services.search.queries import SearchQuery, search_documents
from axis.services.status.timeline import build_timelines
from axis.store.engine import transaction
from axis.store.retention import list_purgeable_bodies
from tests.support.batch_axis import MINISTRY, OTHER, PROVINCE, World, change_of
from tests.support.documents import document

RECALL, UPDATE = BusinessType.RECALL, BusinessType.UPDATE


def take_all(world: World, *packages) -> None:
    for package in packages:
        for delivery in world.deliveries(package).values():
            world.take(delivery)


def listed(world: World, system: str) -> list:
    return [item.delivery.package_id for item in world.mailbox(system)]


def stuck(world: World) -> list:
    found = list_stuck_deliveries(
        world.engine, DeliveryFilter(), world.axis.settings, now=world.now, lang="en", limit=99
    )
    return [(match.delivery.package_id, match.delivery.held_reason) for match in found.deliveries]


def purgeable(world: World) -> set:
    later = world.now + timedelta(days=1)
    with transaction(world.engine) as connection:
        return {
            body.package_id
            for kind in ("document", "status")
            for body in list_purgeable_bodies(
                connection, kind=kind, accepted=True, before=later, limit=99
            )
        }


def test_all_readers_agree_about_a_declined_recall(world: World) -> None:
    paper = document(5, to=(PROVINCE, OTHER))
    letter = world.send(paper)
    take_all(world, letter)
    notice = change_of(paper, RECALL, to=(PROVINCE, OTHER), number=5)
    recall = world.send(notice)
    take_all(world, recall)
    unanswered, _ = list_unanswered_requests(world.engine, DeliveryFilter(), now=world.now, limit=9)
    assert [(r.package_id, r.target.delivery.address) for r in unanswered] == [
        (recall, PROVINCE),
        (recall, OTHER),
    ]
    for code, office in (("15", PROVINCE), ("16", OTHER), ("03", OTHER)):
        world.report(code, paper, by=office)
    assert not list_unanswered_requests(world.engine, DeliveryFilter(), now=world.now, limit=9)[0]

    history = load_document_history(world.engine, str(recall))
    (state,) = history.derive_states()
    assert (state.document.id, state.outcome) == (letter, "recalled")
    timelines = build_timelines(history, lang="en", name_of=str, states=[state])
    events = {
        chapter.package.id: [line.event for line in chapter.lines if " reports " in line.text]
        for chapter in timelines
    }
    assert (len(events[letter]), len(events[recall])) == (1, 2)
    verdicts = add_states(world.engine, [find_verdict(world.engine, p) for p in (letter, recall)])
    for shown in (verdicts, timelines[:2]):
        codes = [[delivery.status_code for delivery in item.deliveries] for item in shown]
        assert codes == [[None, "03"], ["15", "16"]]
    assert verdicts[0].document == state
    found = search_documents(world.engine, SearchQuery(text=paper.code.sign))
    assert found.only
    assert (found.named[0].outcome, found.named[0].sum) == ("recalled", "recalled")


@pytest.mark.parametrize("second_sender", [MINISTRY, OTHER])
def test_a_shared_document_id_joins_nothing(world: World, second_sender: str) -> None:
    papers = [
        structs.replace(document(number, sender=sender), document_id="N/A")
        for number, sender in ((101, MINISTRY), (202, second_sender))
    ]
    first, second = map(world.send, papers)
    take_all(world, first, second)
    report = world.report("03", papers[0], by=PROVINCE)
    engine, sealer = world.engine, world.axis.sealer
    for name in (str(first), papers[0].code.sign):
        assert [p.id for p in load_unambiguous_history(engine, name).packages] == [first, report]
    hold = {"who": "Lan", "why": "thanh tra", "now": world.now}
    for read in (
        lambda: load_unambiguous_history(engine, "N/A"),
        lambda: list(iter_document_receipts(engine, world.axis.settings, "N/A", PROVINCE)),
        lambda: place_legal_hold(engine, sealer, "N/A", **hold),
    ):
        with pytest.raises(AxisError) as caught:
            read()
        assert caught.value.code == "document.ambiguous"
        assert caught.value.facts["candidates"] == f"{first}; {second}"
    assert search_documents(engine, SearchQuery(text="N/A")).only is None
    assert place_legal_hold(engine, sealer, str(first), **hold) == [first]
    assert purgeable(world) == {second}
    access = DocumentAccess(who="Lan", action="trace", document=str(second))
    record_access(engine, sealer, access, now=world.now)
    assert not list_document_accesses(engine, str(first), limit=9)
    assert list_document_accesses(engine, str(second), limit=9)


def test_a_hold_keeps_earlier_and_later_packages_of_the_document(world: World) -> None:
    paper = document(5)
    letter, update = world.send(paper), world.send(change_of(paper, UPDATE, to=[PROVINCE]))
    hold = {"who": "Lan", "why": "thanh tra", "now": world.now}
    place_legal_hold(world.engine, world.axis.sealer, paper.code.sign, **hold)
    later = world.send(change_of(paper, UPDATE, to=[PROVINCE], number=98))
    take_all(world, letter, update, later)
    report = world.report("03", paper, by=PROVINCE)
    take_all(world, report)
    assert purgeable(world) == set()
    lift_legal_hold(world.engine, world.axis.sealer, str(later), **hold)
    assert purgeable(world) == {letter, update, later, report}


@pytest.mark.parametrize("fails_first", [True, False])
def test_a_failure_is_not_stuck_if_another_file_has_arrived(world: World, fails_first) -> None:
    paper = document(5)
    (first,) = world.relay(world.sign(paper, b"large scan"))

    def refuse() -> None:
        facts = {"delivery_id": world.deliveries(first)[PROVINCE].id, "system_id": "nghean"}
        refuse_delivery(world.engine, world.axis.sealer, **facts, why="too large", now=world.now)

    if fails_first:
        refuse()
        assert stuck(world) == [(first, "refused-by-system")]
    take_all(world, *world.relay(world.sign(paper, b"small scan")))
    refuse()
    assert stuck(world) == []


def test_an_update_waits_for_a_blocked_letter(world: World) -> None:
    paper = document(5)
    (letter,) = world.relay(world.sign(paper, b"harmful"))
    update = world.send(change_of(paper, UPDATE, to=[PROVINCE]))
    (attachment,) = load_document_history(world.engine, str(letter)).attachments[letter]
    digest = bytes.fromhex(attachment.sha256)
    block_file(world.engine, world.axis.sealer, digest, who="Lan", why="virus", now=world.now)
    world.scheduler().release_deliveries()
    assert stuck(world) == [(letter, "quarantined"), (update, "earlier-version")]

    def release(package):
        request = ActionRequest(act=OperatorAction.RELEASE, who="Lan", why="checked")
        ids = [world.deliveries(package)[PROVINCE].id]
        facts = {"chosen": {"ids": []}, "act_id": package, "now": world.now}
        return apply_operator_action(world.engine, world.axis.sealer, request, ids, **facts)

    assert [refusal.code for _, refusal in release(update).refused] == ["dispatch.earlier-version"]
    assert release(letter).moved
    world.scheduler(after=timedelta(seconds=1)).release_deliveries()
    assert listed(world, "nghean") == [letter, update]


def test_notices_announce_a_letter_before_its_urgent_update(world: World) -> None:
    paper = document(5)
    letter = world.send(paper)
    urgent = structs.replace(
        change_of(paper, UPDATE, to=[PROVINCE]), other_info=document(priority=3).other_info
    )
    update = world.send(urgent)
    notices = [(notice.package_id, notice.lane) for _, notice in world.last_batch.deliveries]
    assert notices == [(letter, "express"), (update, "express")]


def test_a_redirection_takes_the_updates_and_their_requests_along(world: World) -> None:
    paper = document(5)
    letter, update = world.send(paper), world.send(change_of(paper, UPDATE, to=[PROVINCE]))
    world.order(OperatorAction.REDIRECT, world.deliveries(letter)[PROVINCE], to=OTHER)
    assert (listed(world, "nghean"), listed(world, "khac")) == ([], [letter, update])
    take_all_of = [world.deliveries(package)[OTHER] for package in (letter, update)]
    for delivery in take_all_of:
        world.take(delivery)
    assert world.answer(world.report("15", paper, by=OTHER)) == "accepted"
    (state,) = load_document_history(world.engine, str(letter)).derive_states()
    (recipient,) = state.recipients
    assert (recipient.addresses, recipient.requests[0].outcome) == ((OTHER,), "agreed")


@pytest.mark.parametrize("mistake", ["merger", "assignment"])
def test_the_right_office_gets_what_the_wrong_one_confirmed(world: World, mistake: str) -> None:
    paper = document(5)
    letter, update = world.send(paper), world.send(change_of(paper, UPDATE, to=[PROVINCE]))
    own = world.send(document(6, to=(OTHER,)))
    if mistake == "merger":
        world.reorganise("merge", PROVINCE, OTHER)
    else:
        world.assign("khac", PROVINCE)
    scheduler = world.scheduler()
    scheduler.release_deliveries()
    take_all(world, letter, update, own)
    world.revoke_last_change()
    scheduler.release_deliveries()
    assert (listed(world, "nghean"), listed(world, "khac")) == ([letter, update], [])
    take_all(world, letter, update)
    world.scheduler().release_deliveries()
    assert listed(world, "nghean") == []


def test_a_former_system_can_only_finish_what_it_has_fetched(world: World) -> None:
    confirmed, fetched, waiting = (world.send(document(number)) for number in (1, 2, 3))
    world.take(world.deliveries(confirmed)[PROVINCE])
    world.take(world.deliveries(fetched)[PROVINCE], keep=False)
    world.now = datetime.now(UTC)  # mailboxes use the real clock
    world.connect("moi", PROVINCE, by=ReceiveMethod.POLL)
    assert listed(world, "nghean") == [fetched]
    for package in (confirmed, waiting):
        with pytest.raises(DeliveryUnknownError):
            world.take(world.deliveries(package)[PROVINCE])
    world.take(world.deliveries(fetched)[PROVINCE])


@pytest.mark.parametrize("is_divided_first", [True, False])
@pytest.mark.parametrize(
    ("fields", "system"),
    [
        ({"organ_name": "thôn đông"}, "nghean"),
        ({"organ_add": "Số 5, Thôn Đông, xã Cũ"}, "nghean"),
        ({"organ_add": "Thôn Đông Nam"}, "vpcp"),
    ],
)
def test_a_subunit_rule_routes_a_letter(world: World, fields, system, is_divided_first) -> None:
    def divide() -> None:
        rules = {"subunits": {"Thôn Đông": PROVINCE}, "default": "000.00.00.A80"}
        world.reorganise("split", OTHER, PROVINCE, "000.00.00.A80", **rules)

    to = EnvelopeOrganization(organ_id=OTHER, **fields)
    if is_divided_first:
        divide()
    letter = world.send(structs.replace(document(5), recipients=(to,)))
    if not is_divided_first:
        divide()
    for _ in range(2):
        world.scheduler().release_deliveries()
        assert listed(world, system) == [letter]


def test_a_block_names_the_copies_that_have_left_for_a_peer(world: World) -> None:
    world.connect("truc-tinh", OTHER, by=ReceiveMethod.PEER)
    (letter,) = world.relay(world.sign(document(9, to=(PROVINCE, OTHER)), b"harmful"))
    for delivery in world.deliveries(letter).values():
        world.take(delivery, keep=False)
    (attachment,) = load_document_history(world.engine, str(letter)).attachments[letter]
    found = list_file_recipients(world.engine, bytes.fromhex(attachment.sha256), now=world.now)
    assert {r.delivery.address: r.is_at_peer for r in found} == {PROVINCE: False, OTHER: True}
