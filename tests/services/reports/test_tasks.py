"""Tasks follow signed packages through validation, routing, changes and reorganisations."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, date, datetime, time, timedelta
from pathlib import Path
from typing import Any
from uuid import UUID

import pytest
import sqlalchemy as sa
from msgspec.structs import replace

from axis import VIETNAM_TIMEZONE
from axis.delivery.tasks.derivation import OfficeTask
from axis.delivery.transport.states import DeliveryState, OperatorAction
from axis.delivery.workdays import WorkdayCalendar
from axis.envelope.dates import format_edxml_date
from axis.envelope.values import (
    BusinessInfo,
    BusinessType,
    DocumentEnvelope,
    ReplacementInfo,
    ResponseFor,
)
from axis.services.offices.queries import load_current_directory
from axis.services.reports.closing import compute_period_report
from axis.services.reports.deadlines import list_deadline_compliance
from axis.services.reports.periods import PeriodKind, get_period_containing
from axis.services.reports.tally import PeriodTally
from axis.services.reports.tasks import list_tasks
from axis.store.engine import transaction
from axis.store.tables.delivery import DELIVERY
from tests.support import report_rows as rows
from tests.support.batch_axis import BUILDING, UNCONNECTED, World, build_country, change_of
from tests.support.commands import call
from tests.support.documents import G22, H14, H41, document
from tests.support.installation import Installation

A80 = "000.00.00.A80"
TODAY = datetime.now(VIETNAM_TIMEZONE).date()
DUE, LATER = TODAY + timedelta(days=3), TODAY + timedelta(days=9)
MIDNIGHT = datetime.combine(DUE + timedelta(days=1), time(), VIETNAM_TIMEZONE)


@pytest.fixture(scope="module")
def country(tmp_path_factory: pytest.TempPathFactory) -> Installation:
    return build_country(tmp_path_factory.mktemp("country"))


@pytest.fixture
def world(country: Installation, tmp_path: Path) -> Iterator[World]:
    world = World(country, tmp_path)
    yield world
    world.engine.dispose()


def due(envelope: DocumentEnvelope, day: date = DUE) -> DocumentEnvelope:
    return replace(envelope, due_date=format_edxml_date(day))


def deliver(world: World, envelope: DocumentEnvelope, content: bytes = b"%PDF-1.4") -> UUID:
    """Send a document from the ministry, and let every system fetch it."""
    (package_id,) = world.relay(world.sign(envelope, content))
    assert world.answer(package_id) == "accepted"
    for system in ("nghean", "khac"):
        for listed in world.mailbox(system):
            world.take(listed.delivery)
    return package_id


def report(world: World, about: DocumentEnvelope, by: str, *codes: str) -> None:
    for code in codes:
        assert world.answer(world.report(code, about, by=by)) == "accepted"


def reply(world: World, number: int, by: str, *, to: str = G22, **cited: Any) -> DocumentEnvelope:
    envelope = replace(document(number, sender=by, to=(to,)), response_for=(ResponseFor(**cited),))
    assert world.answer(world.send(envelope)) == "accepted"
    return envelope


def read(world: World, value: str = "state", *, of: str = "", **options: Any) -> dict[str, Any]:
    """Return a value of each task by office code, and check that no office has two tasks."""
    directory, now = load_current_directory(world.engine), options.pop("now", world.now)
    if of:
        options["office_ids"] = {directory.get_code_holders(of)[0].office_id}
    tasks: list[OfficeTask] = list_tasks(world.engine, directory, now=now, **options)
    found = {directory.get_office(t.office_id, now).code: getattr(t, value) for t in tasks}
    assert len(found) == len(tasks)
    return found


def test_statuses_advance_a_task_and_late_ones_do_not_move_it_back(world: World) -> None:
    paper = due(document(to=(H41, H14, UNCONNECTED)))
    deliver(world, paper)
    deliver(world, document(1))
    report(world, paper, H41, "03", "04")
    assert read(world, "progress") == {H41: "assigned", H14: "received"}
    report(world, paper, H41, "05", "01")
    assert world.answer(world.report("06", paper, by=H14)) == "status.before-registration"
    assert read(world, "progress")[H41] == "in_progress"
    assert set(read(world).values()) == {"open"}
    report(world, paper, H14, "03", "06", "04")
    assert (read(world)[H14], read(world, "progress")[H14]) == ("completed", "reported_complete")


def test_a_task_is_due_at_midnight_in_vietnam_and_all_reports_agree(world: World) -> None:
    paper = due(document(to=(H41, H14, BUILDING)))
    deliver(world, paper)
    report(world, paper, H41, "03")
    world.now = (MIDNIGHT - timedelta(seconds=2)).astimezone(UTC)
    report(world, paper, H41, "06")
    assert read(world) == {H41: "completed", H14: "open", BUILDING: "open"}
    reply(world, 1, H14, document_id=paper.document_id)
    assert world.now == MIDNIGHT
    assert read(world) == {H41: "completed", H14: "completed_late", BUILDING: "overdue"}

    terms = {"now": world.now, "express": timedelta(hours=1), "days": WorkdayCalendar()}
    week = get_period_containing(PeriodKind.WEEKLY, DUE)
    lines = compute_period_report(world.engine, week, **terms).lines
    total = PeriodTally.sum(line.tally for line in lines)
    assert (total.asked, total.answered_in_time, total.answered_late) == (3, 1, 1)
    offices = list_deadline_compliance(world.engine, first=TODAY, last=DUE, **terms)
    counts = {code: (found.due, found.done) for code, _, found in offices if found.due}
    assert counts == {H41: (1, 1), H14: (1, 1), BUILDING: (1, 0)}

    next_year = world.now + timedelta(days=365)
    assert read(world, now=next_year) == {BUILDING: "overdue"}
    assert len(read(world, now=next_year, first=DUE, last=DUE)) == 3
    assert read(world, first=LATER) == read(world, last=TODAY) == {}


def test_a_due_date_before_the_date_of_issue_is_ignored(world: World) -> None:
    early = deliver(world, due(document(1), date(2015, 9, 29)))
    deliver(world, due(document(2, to=(H14,)), date(2015, 9, 30)))
    assert world.package(early).due_on is None
    assert read(world) == {H14: "overdue"}


def test_only_a_reply_of_the_office_itself_completes_its_task(world: World) -> None:
    paper = due(document(to=(H41, H14)))
    reply(world, 1, H41, document_id=paper.document_id)  # to an earlier document with this id
    deliver(world, paper)
    reply(world, 2, A80, document_id=paper.document_id)
    answer = reply(world, 3, H14, document_id=paper.document_id)
    assert read(world) == {H41: "open", H14: "completed"}
    recall = change_of(answer, BusinessType.RECALL, to=[G22])
    world.send(replace(document(4, sender=H14, to=(G22,)), business=recall.business))
    assert read(world) == {H41: "open", H14: "open"}


def test_a_reply_to_a_withdrawn_file_does_not_complete_the_corrected_one(world: World) -> None:
    deliver(world, paper := due(document(to=(H14,))))
    reply(world, 1, H14, document_id=paper.document_id)
    world.take(world.deliveries(world.report("13", paper, by=G22, to=H14))[H14])
    report(world, paper, H14, "15")
    business = BusinessInfo(doc_type=BusinessType.UPDATE, document_id=paper.document_id)
    deliver(world, replace(paper, business=business), b"%PDF-1.4 corrected")
    assert read(world) == {H14: "open"}
    reply(world, 2, H14, document_id=paper.document_id)
    assert read(world) == {H14: "completed"}


def test_a_reply_can_cite_the_number_and_date(world: World) -> None:
    paper = due(document(7))
    deliver(world, paper)
    issued = paper.promulgation_info.promulgation_date
    reply(world, 1, H41, code=paper.sign, promulgation_date=format_edxml_date(date(2014, 9, 30)))
    reply(world, 2, H41, code=paper.sign, promulgation_date=issued, to=H14)
    assert read(world) == {H41: "open"}
    reply(world, 3, H41, code="07/vpcp - TTDT", promulgation_date=issued)
    assert read(world, "progress") == {H41: "replied"}
    assert world.package(read(world, "reply_id")[H41]).sign == "3/VPCP-TTĐT"


def test_a_returned_task_is_reopened_by_resending_and_copies_count_once(world: World) -> None:
    paper = due(document(to=(H41, H14)))
    signed = world.sign(paper)
    (package_id,) = world.relay(signed)
    for delivery in world.deliveries(package_id).values():
        world.take(delivery)
    report(world, paper, H41, "02")
    assert read(world) == {H41: "returned", H14: "open"}
    world.relay(signed)
    assert read(world) == {H41: "open", H14: "open"}
    deliver(world, paper, b"%PDF-1.4 generated again")
    report(world, paper, H14, "03", "06")
    assert read(world) == {H41: "open", H14: "completed"}
    terms = {
        "now": MIDNIGHT + timedelta(days=20),
        "express": timedelta(),
        "days": WorkdayCalendar(),
    }
    offices = list_deadline_compliance(world.engine, first=TODAY, last=DUE, **terms)
    assert {code: found.receipt_due for code, _, found in offices} == {G22: 0, H41: 1, H14: 1}


def test_a_recall_cancels_a_task_unless_the_office_refuses(world: World) -> None:
    everyone = (H41, H14, BUILDING)
    paper = due(document(to=everyone))
    sent = world.deliveries(world.send(paper))
    world.take(sent[H41])
    world.take(sent[H14])
    before, world.now = world.now, world.now + timedelta(hours=1)
    recall = due(change_of(paper, BusinessType.RECALL, to=everyone))
    deliver(world, recall)
    assert read(world) == {}
    assert read(world, "progress", now=before) == {
        H41: "received",
        H14: "received",
        BUILDING: "not_received",
    }
    report(world, recall, H41, "15")
    report(world, recall, H14, "16")
    assert read(world) == {H14: "open"}


def test_a_replacement_is_a_new_task(world: World) -> None:
    paper = due(document(to=(H41, H14)))
    deliver(world, paper)
    replaced = ReplacementInfo(document_id=paper.document_id)
    business = BusinessInfo(doc_type=BusinessType.REPLACE, replacements=(replaced,))
    deliver(world, due(replace(document(2, to=(H41, H14)), business=business), LATER))
    assert read(world, "due_on") == {H41: LATER, H14: LATER}


def test_an_update_changes_the_due_date_and_the_recipients(world: World) -> None:
    paper = due(document(to=(H41, H14, A80)))
    deliver(world, paper)
    report(world, paper, H41, "03", "05")
    update = change_of(paper, BusinessType.UPDATE, to=[H41], added=[BUILDING], removed=[H14])
    deliver(world, due(update, LATER))
    expected = {H41: LATER, BUILDING: LATER, A80: DUE}
    assert read(world, "due_on") == expected
    assert read(world, "progress")[H41] == "in_progress"
    assert read(world, "due_on", of=BUILDING, first=LATER) == {BUILDING: LATER}
    assert read(world, last=DUE) == {A80: "open"}
    deliver(world, change_of(paper, BusinessType.UPDATE, to=[H41], number=100))
    assert read(world, "due_on") == expected


def test_a_redirected_task_moves_to_the_new_recipient(world: World) -> None:
    paper = due(document(to=(UNCONNECTED,)))
    package_id = deliver(world, paper)
    world.order(OperatorAction.REDIRECT, world.deliveries(package_id)[UNCONNECTED], to=H41)
    assert read(world) == {H41: "open"}
    reply(world, 1, H41, document_id=paper.document_id)
    assert read(world) == {H41: "completed"}


@pytest.mark.parametrize("by_reply", [False, True])
def test_a_successor_continues_the_task_of_a_merged_office(world: World, by_reply: bool) -> None:
    paper = due(document(to=(H41,)))
    deliver(world, paper)
    world.reorganise("merge", H41, H14)
    deliver(world, due(change_of(paper, BusinessType.UPDATE, to=[H41]), LATER))
    assert read(world, "due_on") == read(world, "due_on", of=H41) == {H41: LATER}
    if by_reply:
        reply(world, 1, H14, document_id=paper.document_id)
    else:
        report(world, paper, H14, "03", "06")
    assert read(world) == {H41: "completed"}


def test_each_member_of_a_group_has_one_task(world: World) -> None:
    result = call(world.axis, "group", "set", "tinh", "--rule", "level=provincial")
    assert result.exit_code == 0, result.output
    world.now = datetime.now(UTC)
    deliver(world, due(document(to=("tinh", H41))))
    assert read(world) == {H41: "open", H14: "open"}


def wait(world: World) -> datetime:
    """Let an hour pass, and return the time before it."""
    before, world.now = world.now, world.now + timedelta(hours=1)
    return before


def test_a_task_begins_when_the_document_reaches_the_mailbox(world: World) -> None:
    sent = world.deliveries(world.send(due(document(to=(H41, H14, BUILDING, UNCONNECTED)))))
    world.order(OperatorAction.PARK, sent[H41], sent[H14])
    world.order(OperatorAction.GIVE_UP, sent[H14])
    assert read(world, now=MIDNIGHT) == {BUILDING: "overdue"}
    before = wait(world)
    world.order(OperatorAction.RELEASE, sent[H41])
    assert read(world, "progress") == {H41: "not_received", BUILDING: "not_received"}
    assert read(world, now=before) == {BUILDING: "open"}


def test_a_due_date_counts_while_its_update_is_with_the_office(world: World) -> None:
    paper = due(document(to=(H41, H14)))
    deliver(world, paper)
    update = due(change_of(paper, BusinessType.UPDATE, to=[H41, H14]), LATER)
    sent = world.deliveries(world.send(update))
    world.order(OperatorAction.PARK, sent[H14])
    assert read(world, "due_on") == {H41: LATER, H14: DUE}
    world.order(OperatorAction.RELEASE, sent[H14])
    for delivery in sent.values():
        world.take(delivery)
    before = wait(world)
    recall = change_of(update, BusinessType.RECALL, to=[H41, H14], number=100)
    deliver(world, recall)
    report(world, recall, H14, "16")
    assert read(world, "due_on") == {H41: DUE, H14: LATER}
    assert read(world, "due_on", now=before) == {H41: LATER, H14: LATER}


def test_a_task_returns_if_its_replacement_is_declined_or_recalled(world: World) -> None:
    paper = due(document(to=(H41, H14)))
    deliver(world, paper)
    replaced = ReplacementInfo(document_id=paper.document_id)
    business = BusinessInfo(doc_type=BusinessType.REPLACE, replacements=(replaced,))
    replacement = replace(document(2, to=(H41, H14)), business=business)
    deliver(world, replacement)
    assert read(world) == {}
    report(world, replacement, H41, "16")
    assert read(world) == {H41: "open"}
    deliver(world, change_of(replacement, BusinessType.RECALL, to=[H41, H14]))
    assert read(world) == {H41: "open", H14: "open"}


def test_earlier_lists_ignore_later_statuses_and_resubmissions(world: World) -> None:
    paper = due(document(to=(H41, H14)))
    signed = world.sign(paper)
    for delivery in world.deliveries(world.relay(signed)[0]).values():
        world.take(delivery)
    report(world, paper, H14, "03", "04")
    started = wait(world)
    report(world, paper, H41, "02")
    report(world, paper, H14, "06")
    returned = wait(world)
    world.relay(signed)
    assert read(world, "progress", now=started)[H14] == "assigned"
    assert read(world, now=returned) == {H41: "returned", H14: "completed"}
    assert read(world) == {H41: "open", H14: "completed"}


def test_one_status_of_a_successor_completes_the_tasks_of_all_merged_offices(world: World) -> None:
    paper = due(document(to=(H41, H14)))
    deliver(world, paper)
    for code in (H41, H14):
        report(world, paper, code, "03")
        world.reorganise("merge", code, A80)
    before = wait(world)
    report(world, paper, A80, "06")
    assert read(world, "completed_at") == {H41: world.now, H14: world.now}
    for code in (H41, H14):
        assert read(world, "completed_at", of=code) == {code: world.now}
    assert read(world, now=before) == {H41: "open", H14: "open"}


def test_a_status_follows_a_redirection_by_a_peer(engine: sa.Engine) -> None:
    letter = rows.package("a", rows.at("09 08:00"), due_on=date(2026, 11, 12))
    repeated = rows.at("13 08:00")
    old = rows.delivery(letter, "b", state=DeliveryState.REDIRECTED, ended_at=repeated)
    new = rows.delivery(letter, "c", 1, redirect_of=old.id, routed_at=repeated)
    rows.keep(engine, letter, old, new, rows.status("06", old, rows.at("12 16:00")))
    with transaction(engine) as connection:
        connection.execute(sa.update(DELIVERY).values(status_code=None))
        connection.execute(sa.update(DELIVERY).filter_by(id=new.id).values(status_code="06"))
    for offices in (None, {"c"}):
        directory = load_current_directory(engine)
        (task,) = list_tasks(engine, directory, now=rows.at("14 08:00"), office_ids=offices)
        assert (task.office_id, task.state) == ("c", "completed")
        assert task.completed_at == rows.at("12 16:00")


def test_a_reply_counts_only_while_it_is_with_the_office_that_asked(world: World) -> None:
    paper = due(document(to=(H41,)))
    deliver(world, paper)
    reply(world, 1, H41, to=BUILDING, document_id=paper.document_id)
    assert read(world) == {H41: "open"}
    answer = reply(world, 2, H41, document_id=paper.document_id)
    delivery = world.deliveries(read(world, "reply_id")[H41])[G22]
    world.order(OperatorAction.PARK, delivery)
    assert read(world) == {H41: "open"}
    world.order(OperatorAction.RELEASE, delivery)
    assert read(world) == {H41: "completed"}
    world.take(delivery)
    assert world.answer(world.report("02", answer, by=G22, to=H41)) == "accepted"
    assert read(world) == {H41: "open"}
    world.reorganise("merge", G22, H14)
    reply(world, 3, H41, to=H14, document_id=paper.document_id)
    assert read(world) == {H41: "completed"}


def test_a_reply_to_a_shared_document_id_completes_one_task(world: World) -> None:
    papers = [
        replace(due(document(number, sender=sender)), document_id="X1")
        for number, sender in ((1, G22), (2, G22), (3, G22), (4, H14))
    ]
    for paper in papers:
        assert world.answer(world.send(paper)) == "accepted"

    def list_completed() -> set[str | None]:
        tasks = list_tasks(world.engine, load_current_directory(world.engine), now=world.now)
        assert len(tasks) == len(papers)
        return {task.package.sign for task in tasks if task.completed_at}

    issued = papers[0].promulgation_info.promulgation_date
    reply(world, 11, H41, document_id="X1", code=papers[0].sign, promulgation_date=issued)
    assert list_completed() == {papers[0].sign}
    reply(world, 12, H41, document_id="X1")
    assert list_completed() == {papers[0].sign, papers[2].sign}
    reply(world, 13, H41, to=H14, document_id="X1")
    assert list_completed() == {papers[0].sign, papers[2].sign, papers[3].sign}
