"""Tasks whose due day was put off, in the league and in the report of 17:00."""

from __future__ import annotations

import json
from dataclasses import replace
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.values import Package
from axis.errors import FaultCategory, Refusal
from axis.ledger.entry import EntrySealer
from axis.ledger.events import LedgerEvent
from axis.services.deliveries.due import DeliveryScheduler
from axis.services.reports.daily import DailyTally
from axis.services.reports.days import get_daily_report
from axis.services.reports.messages import AnswerStatus, rank_offices_by_answer
from axis.services.reports.periods import PeriodKind, parse_period
from axis.settings import SchedulerSettings
from axis.store.assignments import list_due_assignments, select_assignments
from axis.store.engine import transaction
from axis.store.tables.delivery_tracking import REMINDER
from axis.store.tables.directory import SUCCESSION
from axis.store.tables.ledger import LEDGER_INBOX
from axis.store.types import load_type_registry, select_type_roles
from tests.support.report_rows import at, delivery, keep, package, status
from tests.support.tasks import KEY, added, said


def day_of(engine: sa.Engine, day: str, now: datetime) -> dict[tuple[str, str], DailyTally]:
    report = get_daily_report(engine, parse_period(PeriodKind.DAILY, f"2026-11-{day}"), now=now)
    return {(line.place.office_id, line.type): line.tally for line in report.lines}


def test_more_time_moves_the_due_day_and_completed_means_an_answer_or_status_06(
    engine: sa.Engine,
) -> None:
    added(engine, "task")
    _, sent = said(engine, "assign", "vpcp", ("h41", "h14", "h37"), "09 09:00", due="20 17:00")
    said(engine, "give-extension", "vpcp", ("h41",), "18 09:00", due="25 17:00")
    said(engine, "give-extension", "h37", ("h37",), "18 09:00", due="30 17:00")  # not its to give
    keep(engine, status("05", sent[0], at("19 09:00")), status("06", sent[0], at("25 16:59")))
    said(engine, "complete", "h14", ("vpcp",), "20 17:01")
    with transaction(engine) as connection:
        rules = load_type_registry(connection).ruling("task")
        found = {
            assignment.office_id: assignment
            for assignment in select_assignments(connection, rules, [KEY])
        }
        before = select_assignments(connection, rules, [KEY], as_of=at("17 12:00"))
        soon = list_due_assignments(
            connection, rules, since=at("18 12:00"), until=at("21 12:00"), as_of=at("18 12:00")
        )
        assert select_type_roles(connection).papers == ("document", "task")
        assert select_type_roles(connection).letters == ("document",)
    assert {assignment.due_at for assignment in before} == {at("20 17:00")}
    assert {assignment.office_id for assignment in soon} == {"h14", "h37"}
    assert (found["h41"].asked_due_at, found["h41"].due_at) == (at("20 17:00"), at("25 17:00"))
    assert found["h41"].answered_at == at("25 16:59")
    standings = {
        one.office_id: (place, how)
        for place, one, how in rank_offices_by_answer(found.values(), now=at("26 09:00"))
    }
    assert standings == {
        "h41": (1, AnswerStatus.IN_TIME),
        "h14": (2, AnswerStatus.LATE),
        "h37": (None, AnswerStatus.MISSING),
    }
    # The report of 17:00 has each on the day on which it is due, as it was known then.
    day = day_of(engine, "20", at("27 09:00"))
    assert ("h41", "task") not in day
    assert (day["h14", "task"].due, day["h14", "task"].late) == (1, 1)
    assert day["h37", "task"].why == {"not-answered": 1}
    day = day_of(engine, "25", at("27 09:00"))
    assert (day["h41", "task"].due, day["h41", "task"].in_time) == (1, 1)
    assert all(name != "status" for _, name in day)


def test_the_office_that_took_another_s_place_answers_for_it(engine: sa.Engine) -> None:
    added(engine, "task")
    said(engine, "assign", "vpcp", ("h41", "h14"), "09 09:00", due="20 17:00")
    said(engine, "complete", "h37", ("vpcp",), "19 09:00")
    merged = {
        "office_id": "h41",
        "succession_id": "merged",
        "kind": "merge",
        "successor_id": "h37",
        "effective_at": at("12 00:00"),
        "legal_basis": "NQ 1/2026",
        "since_version": 1,
    }
    with transaction(engine) as connection:
        connection.execute(sa.insert(SUCCESSION).values(merged))
        rules = load_type_registry(connection).ruling("task")
        found = {
            assignment.office_id: assignment.answered_at
            for assignment in select_assignments(connection, rules, [KEY])
        }
    assert found == {"h41": at("19 09:00"), "h14": None}


def test_who_got_more_time_is_reminded_of_the_new_day_too(engine: sa.Engine) -> None:
    added(engine, "task")
    _, (first, second) = said(engine, "assign", "vpcp", ("h41", "h14"), "09 09:00", due="20 17:00")

    def remind(now: str) -> set[tuple[UUID, str]]:
        """Let the clock look at an instant; return whom it has reminded so far, and of what."""
        due = DeliveryScheduler(
            engine=engine,
            settings=SchedulerSettings(),
            sealer=EntrySealer(bytes(32)),
            clock=lambda: at(now),
        )
        due.send_reminders()
        with transaction(engine) as connection:
            rows = connection.execute(sa.select(REMINDER.c.delivery_id, REMINDER.c.kind))
            return {(row.delivery_id, row.kind) for row in rows}

    assert remind("17 09:00") == set()
    both = {(first.id, "due-soon"), (second.id, "due-soon")}
    assert remind("18 09:00") == both
    said(engine, "give-extension", "vpcp", ("h41",), "18 10:00", due="25 17:00")
    assert remind("19 09:00") == both
    assert remind("23 09:00") == remind("24 09:00") == both | {(first.id, "due 2026-11-25")}
    # Some hours more: the last reminder was within the three days before them.
    said(engine, "give-extension", "vpcp", ("h41",), "25 10:00", due="26 08:00")
    assert remind("25 20:00") == both | {(first.id, "due 2026-11-25")}
    with transaction(engine) as connection:
        leaves = connection.scalars(sa.select(LEDGER_INBOX.c.leaf)).all()
    events = [json.loads(leaf)["event"] for leaf in leaves]
    assert events.count(LedgerEvent.DEADLINE_REMINDER.value) == 3


def test_what_was_refused_is_told_until_it_is_sent_again(engine: sa.Engine) -> None:
    added(engine, "dossier")

    def refused(document_id: str, when: str, code: str) -> Package:
        own = package("h41", at(when), kind="dossier", business_type=None)
        refusal = Refusal(code=code, fault=FaultCategory.INPUT, facts={})
        facts = {"document_id": document_id, "accepted": False, "refusal": refusal}
        return replace(own, sender="H41", sender_office=None, **facts)  # type: ignore[arg-type]

    again = package("h41", at("20 11:00"), kind="dossier", business_type=None, document_id="D-1")
    keep(
        engine,
        refused("D-1", "20 10:00", "order.revision-early"),
        again,
        delivery(again, "g99", confirmed_at=at("20 11:05")),
        refused("D-2", "20 10:00", "order.revision-early"),
        refused("D-2", "20 12:00", "schema.element-missing"),
        refused("D-3", "20 12:00", "order.revision-known"),
    )
    day = day_of(engine, "20", at("20 18:00"))
    assert day["H41", "dossier"].refused == 1
    assert day["H41", "dossier"].why == {"schema.element-missing": 1}
    assert (day["h41", "dossier"].sent, day["g99", "dossier"].in_time) == (1, 1)
