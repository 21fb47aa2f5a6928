"""The REST operation that returns traffic statistics by office, level, type and hour."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from adapters.rest.operation import Content, Operation, Parameter
from adapters.rest.request import Call
from adapters.rest.response import Answer, as_json
from adapters.rest.schemas import Shape
from axis.errors import AxisError
from axis.formats.days import add_clamped, is_whole_day
from axis.formats.writing import BYTE_ORDER_MARK
from axis.services.reports.statistics.feed import By, Row, as_csv, whole_hours
from axis.services.reports.statistics.feed import statistics as count
from axis.trust.access.values import Scope

CSV: Final = "text/csv"


class Statistics(Shape, frozen=True):
    """The counts of whole hours."""

    since: datetime
    until: datetime
    counted_at: datetime
    items: list[Row]


async def statistics(call: Call) -> Answer:
    """Return the traffic statistics for a time range as JSON or CSV."""
    now = call.now
    until = call.instant("until") or now
    since = call.instant("since") or add_clamped(until, timedelta(0)) - timedelta(hours=1)
    if since == until and is_whole_day(call.text("until") or ""):  # an empty range is never meant
        until = add_clamped(until, timedelta(days=1))
    by = call.text("by") or By.OFFICE.value
    if by not in set(By):
        raise AxisError("http.parameter", name="by", reason=" | ".join(By))
    since, until = whole_hours(since, until)

    def read() -> list[Row]:
        return count(
            call.installation.engine,
            call.installation.offices.current().directory,
            since=since,
            until=until,
            by=By(by),
            kind=call.text("type", most=16),
            code=call.text("office", most=64),
            at=now,
        )

    form = call.text("format")
    if form not in (None, "csv"):
        raise AxisError("http.parameter", name="format", reason="csv")
    rows = await call.installation.in_thread(read)
    headers = {"content-type": "text/csv; charset=utf-8", "cache-control": "no-store"}
    if form:  # a download for Excel; programs use Accept and expect no byte order mark
        name = f"statistics-{since:%Y%m%dT%H}-{until:%Y%m%dT%H}.csv"
        headers["content-disposition"] = f'attachment; filename="{name}"'
        return Answer(body=BYTE_ORDER_MARK.encode() + as_csv(rows), headers=headers)
    if CSV in (call.header("accept") or ""):
        return Answer(body=as_csv(rows), headers=headers)
    whole = Statistics(since=since, until=until, counted_at=now, items=rows)
    return as_json(whole, headers={"cache-control": "no-store"})


OPERATIONS: Final = (
    Operation(
        method="GET",
        path="/statistics",
        name="showStatistics",
        group="Statistics",
        summary="Count what offices sent and got, by hour, level and message type",
        handler=statistics,
        scope=Scope.STATISTICS,
        query=(
            Parameter(name="since", meaning="A day or an instant; default: an hour before `until`"),
            Parameter(
                name="until", meaning="Exclusive end, unless it is the day of `since`; default: now"
            ),
            Parameter(
                name="by",
                meaning="What makes a row, beside hour and type",
                schema={"type": "string", "enum": [each.value for each in By], "default": "office"},
            ),
            Parameter(name="type", meaning="One message type only", example="dossier"),
            Parameter(name="office", meaning="One office only, by its code", example="H41"),
            Parameter(
                name="format",
                meaning="`csv`: a file for Excel, with a byte order mark",
                schema={"type": "string", "enum": ["csv"]},
            ),
        ),
        answers={200: Content(meaning="The counts", shape=Statistics)},
        description=(
            "At most 31 days; two where all offices have rows of their own. With "
            "`Accept: text/csv` the same rows come as CSV in UTF-8."
        ),
    ),
)
