"""Same-day receipt in the reports, on both databases."""

from __future__ import annotations

import csv
import io
import json
from dataclasses import replace
from datetime import datetime, timedelta

import msgspec
import openpyxl
import sqlalchemy as sa

from axis.delivery.transport.states import DeliveryState
from axis.delivery.workdays import WorkdayCalendar
from axis.services.reports.closing import correct_closed_report, get_period_report
from axis.services.reports.deadlines import list_deadline_compliance
from axis.services.reports.periods import PeriodKind, parse_period
from axis.services.reports.rendering import ReportFormat, render_report, sheet_to_dicts
from axis.services.reports.scope import ReportGrouping, ReportScope
from axis.services.reports.sheets import ReportSheet, build_period_sheet
from axis.store.engine import transaction
from axis.store.reports import ClosedReport, insert_closed_report
from tests.support.report_rows import at, delivery, keep, package, status

WEEK = parse_period(PeriodKind.WEEKLY, "2026-W46")  # Monday 9 to Sunday 15
TERMS = {"express": timedelta(hours=1), "days": WorkdayCalendar()}
LATER = at("22 10:00")


def count(engine: sa.Engine, now: datetime = LATER) -> dict[str, tuple[int, int]]:
    """Return the due and timely receipts by office, on which both reports must agree."""
    lines = get_period_report(engine, WEEK, now=now, **TERMS).lines
    offices = list_deadline_compliance(engine, first=WEEK.first, last=WEEK.last, now=now, **TERMS)
    weekly, deadlines = (
        {name: (n.receipt_due, n.receipt_same_day) for name, n in pairs if n.receipt_due}
        for pairs in (
            [(line.place.office_id, line.tally) for line in lines],
            [(name, counts) for name, _, counts in offices],
        )
    )
    assert weekly == deadlines
    return weekly


def load_sheet(engine: sa.Engine) -> ReportSheet:
    report = get_period_report(engine, WEEK, now=LATER, **TERMS)
    return build_period_sheet(report, WEEK, scope=ReportScope(), by=ReportGrouping.LEVEL, lang="en")


def test_a_receipt_is_a_status_before_the_end_of_the_day_in_vietnam(engine: sa.Engine) -> None:
    paper, saturday = package("a", at("10 00:00")), package("a", at("14 09:00"))
    b, c, d, e = (delivery(paper, name, confirmed_at=at("10 01:00")) for name in "bcde")
    f, g = (delivery(saturday, name) for name in "fg")
    keep(
        engine,
        *(paper, saturday, b, c, d, e, f, g),
        status("01", b, at("10 23:59:59.999")),
        status("03", b, at("12 09:00")),
        status("03", c, at("11 00:00")),
        replace(status("01", d, at("10 09:00")), accepted=False),
        status("02", e, at("10 09:00")),
        status("03", f, at("16 11:59:59")),
        status("03", g, at("16 12:00")),
    )
    assert count(engine, at("10 23:00")) == {"e": (1, 1)}
    working_day = {"b": (1, 1), "c": (1, 0), "d": (1, 0), "e": (1, 1)}
    assert count(engine, at("16 11:00")) == working_day
    assert count(engine) == working_day | {"f": (1, 1), "g": (1, 0)}
    assert load_sheet(engine).total.values["receipt_share"] == 50


def test_only_documents_that_an_office_could_receive_count(engine: sa.Engine) -> None:
    papers = [package("a", at("10 09:00"), business_type=kind) for kind in (0, 1, 2, 3)]
    ended = [DeliveryState.RECALLED, DeliveryState.REDIRECTED, DeliveryState.REFUSED]
    keep(
        engine,
        *papers,
        *(delivery(paper, "b") for paper in papers),
        *(delivery(papers[0], state, state=state, ended_at=at("10 10:00")) for state in ended),
        delivery(papers[0], "held", state=DeliveryState.HELD, system_id=None),
        delivery(papers[0], "quarantined", state=DeliveryState.PARKED),
        delivery(
            papers[0], "cancelled", state=DeliveryState.UNDELIVERABLE, ended_at=at("10 10:00")
        ),
    )
    assert count(engine) == {"b": (2, 0)}


def test_a_report_of_an_earlier_release_has_no_figure_until_it_is_corrected(
    engine: sa.Engine,
) -> None:
    paper = package("a", at("10 09:00"))
    keep(engine, paper, delivery(paper, "b"))
    stored = msgspec.to_builtins(get_period_report(engine, WEEK, now=LATER, **TERMS))
    del stored["has_receipts"]
    for line in stored["lines"]:
        del line["tally"]["receipt_due"], line["tally"]["receipt_same_day"]
    content = json.dumps(stored).encode()
    with transaction(engine) as connection:
        closed = ClosedReport(period=WEEK.key, revision=1, made_at=LATER, content=content)
        insert_closed_report(connection, closed)

    sheet = load_sheet(engine)
    (row,) = sheet_to_dicts(sheet)
    assert (row["came"], row["receipt_due"], row["receipt_same_day"]) == (1, None, None)
    rows = list(csv.reader(io.StringIO(render_report(sheet, ReportFormat.CSV).decode())))
    assert rows[1][-3:] == ["", "", ""]
    book = openpyxl.load_workbook(io.BytesIO(render_report(sheet, ReportFormat.XLSX)))
    assert list(book["Figures"].values)[-1][-3:] == (None, None, None)
    assert b"Not counted" in render_report(sheet, ReportFormat.HTML)

    correct_closed_report(engine, WEEK, now=LATER, who="lan", why="new figure", **TERMS)
    (row,) = sheet_to_dicts(load_sheet(engine))
    assert (row["receipt_due"], row["receipt_same_day"], row["receipt_share"]) == (1, 0, 0)
