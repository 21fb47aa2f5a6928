"""Deadlines and the report of 17:00, counted from lines."""

from __future__ import annotations

import json
from datetime import date, datetime, timedelta
from pathlib import Path
from uuid import uuid4

import msgspec
import pytest
from click.testing import CliRunner

from axis import VIETNAM_TIMEZONE
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.delivery.workdays import WorkdayCalendar
from axis.services.reports.daily import (
    DailyTallies,
    add_due_requests,
    add_refused_packages,
    count_daily_deliveries,
)
from axis.services.reports.deadlines import DeadlineCompliance, measure_deadline_compliance
from axis.store.assignments import OfficeAssignment
from axis.store.messages import RefusedPackageCount
from axis.store.reports import ReportDeliveryRow
from cli import axis as command
from tests.support.bulk_deliveries import put
from tests.support.documents import H14
from tests.support.installation import Installation

FRIDAY = date(2026, 11, 20)


def at(text: str) -> datetime:
    return datetime.fromisoformat(f"2026-11-{text}").replace(tzinfo=VIETNAM_TIMEZONE)


def line(routed: str, **facts: object) -> ReportDeliveryRow:
    values: dict[str, object] = {
        "office_id": "receiver",
        "address": "H14",
        "type": "document",
        "sender_office": "sender",
        "sender": "G22",
        "document_id": "G22,2026/11/20,7/VPCP",
        "sign": "7/VPCP",
        "lane": PriorityLane.NORMAL,
        "state": DeliveryState.ROUTED,
        "cause": None,
        "received_at": at(routed),
        "routed_at": at(routed),
        "confirmed_at": None,
    }
    return ReportDeliveryRow(**(values | facts))  # type: ignore[arg-type]


def kept(*lines: ReportDeliveryRow, now: str) -> dict[str, DeadlineCompliance]:
    return measure_deadline_compliance(
        lines, now=at(now), express=timedelta(hours=1), days=WorkdayCalendar()
    )


def test_each_office_is_measured_by_what_it_sent_and_what_it_took() -> None:
    confirmed = {"state": DeliveryState.CONFIRMED}
    figures = kept(
        line("20 09:00", confirmed_at=at("20 17:00"), **confirmed),
        line("20 09:00", confirmed_at=at("23 13:00"), **confirmed),
        line("20 09:00", lane=PriorityLane.EXPRESS, confirmed_at=at("20 10:30"), **confirmed),
        line("20 09:00", lane=PriorityLane.EXPRESS),
        line("23 12:30"),
        line("20 09:00", state=DeliveryState.EXPIRED),
        now="23 11:59",
    )
    assert figures["sender"] == DeadlineCompliance(sent=6, sent_late=1)
    assert figures["receiver"] == DeadlineCompliance(came=6, in_time=1, late=2, open_late=1)


@pytest.mark.parametrize(
    ("document_id", "sent_late"),
    [
        ("000.00.00.G22,2015/09/30,7816/VPCP-TTĐT", 1),
        ("000.00.00.G22,2014/02/30,7806/VPCP-TTĐT", 0),
        ("9fbfbad2-f1f8-4256-a2eb-50fb1061cddb", 0),
        (None, 0),
    ],
)
def test_the_day_of_signing_stands_in_the_documents_name(document_id, sent_late) -> None:
    figures = kept(line("20 09:00", document_id=document_id), now="20 12:00")
    assert figures["sender"].sent_late == sent_late


def test_what_is_left_at_five_has_a_cause_and_an_owner() -> None:
    days = count_daily_deliveries(
        [
            line("20 09:00", state=DeliveryState.CONFIRMED),
            line("20 10:00", state=DeliveryState.RECALLED),
            line("20 11:00"),
            line("20 12:00", state=DeliveryState.HELD, cause="no-successor", has_arrived=False),
            line("19 17:00", state=DeliveryState.CONFIRMED),  # arose after 17:00: of this day
            line("20 17:00"),  # of the next
            line("19 10:00", state=DeliveryState.PARKED, cause="not-taken"),
            line("19 10:00", state=DeliveryState.CONFIRMED),
            line("20 09:00", type="task"),
        ],
        day=FRIDAY,
        day_close=["document"],
    )
    day = days["receiver", "document"]
    assert (day.arose, day.delivered, day.ended, day.left, day.backlog) == (5, 2, 1, 2, 2)
    assert (day.due, day.in_time, day.late) == (3, 2, 1)
    assert day.why == {"waits-routed": 2, "no-successor": 1, "not-taken": 1}
    assert day.owners == {"receiver": 2, "operator": 1, "axis": 1}
    assert days["sender", "document"].sent == 5
    task = days["receiver", "task"]
    assert (task.arose, task.left, task.due) == (1, 1, 0)


def test_nothing_is_late_before_its_deadline() -> None:
    lines = [line("20 09:00", state=DeliveryState.CONFIRMED), line("20 10:00")]
    for now, late, awaited in (("20 16:59", 0, 1), ("20 17:00", 1, 0)):
        days = count_daily_deliveries(lines, day=FRIDAY, day_close=["document"], as_of=at(now))
        day = days["receiver", "document"]
        assert (day.due, day.in_time, day.late, day.awaited) == (2, 1, late, awaited), now


def test_what_was_asked_for_is_in_time_or_late_and_what_was_refused_is_its_senders() -> None:
    def asked(
        due: str, answered: str | None, state: DeliveryState = DeliveryState.CONFIRMED
    ) -> OfficeAssignment:
        return OfficeAssignment(
            story="T",
            office_id="receiver",
            address="H14",
            delivery_id=uuid4(),
            package_id=uuid4(),
            sender_office="sender",
            state=state,
            asked_at=at("10 09:00"),
            due_at=at(due),
            answered_at=at(answered) if answered else None,
        )

    days: DailyTallies = {}
    add_due_requests(
        days,
        "task",
        [
            asked("20 17:00", "20 17:00"),
            asked("20 17:00", "20 17:01"),
            asked("20 17:00", None),
            asked("20 17:00", None, DeliveryState.ROUTED),
            asked("20 17:00", None, DeliveryState.RECALLED),
        ],
    )
    refused = [
        RefusedPackageCount(type="task", sender="H14", code="order.revision-early", packages=2)
    ]
    add_refused_packages(days, refused, {"H14": "receiver"})
    day = days["receiver", "task"]
    assert (day.due, day.in_time, day.late, day.refused) == (4, 1, 3, 2)
    assert day.why == {"not-answered": 1, "order.revision-early": 2}
    assert day.owners == {"receiver": 1, "sender": 2}


def test_the_reports_are_read_from_the_records(axis: Installation) -> None:
    now = datetime.now(VIETNAM_TIMEZONE)
    put(axis, 3, at=now - timedelta(days=3), system="khac", address=H14)
    config = Path(axis.settings.home) / "axis.toml"
    config.write_bytes(msgspec.toml.encode(axis.settings))

    def call(*words: str) -> list[dict[str, object]]:
        done = CliRunner().invoke(command, ["--config", str(config), "report", *words, "--json"])
        assert done.exit_code == 0, done.output
        return [json.loads(line) for line in done.stdout.splitlines()]

    assert sum(row["backlog"] for row in call("daily")) == 3
    (row,) = call("daily", "--by", "province")
    assert (row["type"], row["why"]) == ("document", {"waits-routed": 3})
    (by_type,) = call("daily", "--by", "type")
    assert (by_type["type"], by_type["backlog"]) == ("document", 3)
    since = f"{now - timedelta(days=4):%Y-%m-%d}"
    figures = call("deadlines", "--from", since, "--to", f"{now:%Y-%m-%d}")
    assert sum(row["came"] for row in figures) == 3
