"""Real packages through the real relay, taken, reported on and answered; then counted."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta

import pytest
from msgspec.structs import replace

from axis import VIETNAM_TIMEZONE
from axis.delivery.workdays import WorkdayCalendar
from axis.envelope.dates import format_edxml_date
from axis.envelope.values import ResponseFor, StatusCode
from axis.services.deliveries.mailbox import (
    confirm_delivery,
    fetch_delivery,
    list_pending_deliveries,
)
from axis.services.reports.closing import get_period_report
from axis.services.reports.periods import PeriodKind, get_period_containing
from axis.services.reports.tally import TALLY_COUNT_FIELDS
from tests.support.documents import G22, H14, H41, document, package, status
from tests.support.installation import Installation

NOT_CONNECTED = "000.09.09.H41"


@pytest.mark.usefixtures("same_hour")
async def test_a_circular_its_receipts_and_its_answers_are_counted(axis: Installation) -> None:
    today = datetime.now(VIETNAM_TIMEZONE).date()
    asks = replace(
        document(to=(H41, H14, NOT_CONNECTED), priority=1), due_date=format_edxml_date(today)
    )
    replies = replace(
        document(1, sender=H14, to=(G22,)),
        response_for=(ResponseFor(document_id=asks.document_id),),
    )
    async with axis.running():

        async def goes_through(code: str, paper: bytes, system: str) -> None:
            ticket = await axis.submit(axis.sign(code, paper), system=system)
            assert (await axis.verdict(ticket.package_id)).accepted

        await goes_through(G22, package(asks), "vpcp")
        for system in ("nghean", "khac"):
            (waiting_delivery,) = list_pending_deliveries(axis.engine, system)
            now, mine = (
                datetime.now(UTC),
                {"delivery_id": waiting_delivery.delivery.id, "system_id": system},
            )
            fetch_delivery(axis.engine, axis.bodies, axis.sealer, now=now, **mine)
            confirm_delivery(axis.engine, axis.sealer, now=now, **mine)
        for code in (StatusCode.REGISTERED, StatusCode.COMPLETED):
            await goes_through(H41, status(code, asks, reporter=H41, target=G22), "nghean")
        await goes_through(H14, package(replies), "khac")
    now = datetime.now(UTC)
    report = get_period_report(
        axis.engine,
        get_period_containing(PeriodKind.MONTHLY, today),
        now=now,
        express=timedelta(hours=1),
        days=WorkdayCalendar(),
    )
    figures = {
        line.place.code: {
            name: n for name in TALLY_COUNT_FIELDS if (n := getattr(line.tally, name))
        }
        for line in report.lines
    }
    # Signed in 2015, so sent late; the answer is addressed to G22 and waits there.
    assert figures == {
        G22: {
            "documents": 1, "sent_late": 1, "strong": 1, "sends": 3, "pdf_indeterminate": 1,
            "came": 1, "under_way": 1,
        },
        H41: {
            "came": 1, "express": 1, "in_time": 1, "asked": 1, "answered_in_time": 1,
            "receipt_due": 1, "receipt_same_day": 1,
        },
        H14: {
            "documents": 1, "sent_late": 1, "strong": 1, "sends": 1, "pdf_indeterminate": 1,
            "came": 1, "express": 1, "in_time": 1, "asked": 1, "answered_in_time": 1,
        },
        NOT_CONNECTED: {"came": 1, "express": 1, "under_way": 1},
    }  # fmt: skip
    assert {line.place.province for line in report.lines} == {"", H41, H14}
