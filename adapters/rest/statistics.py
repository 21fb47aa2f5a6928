"""The REST operation that returns traffic statistics by office, level, type and hour."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

from adapters.gateway.request import RestRequest
from adapters.gateway.response import ApiResponse, make_json_response
from adapters.rest.operation import ApiContent, ApiOperation, ApiParameter
from adapters.rest.schemas import ApiSchema
from axis.envelope.filenames import format_content_disposition
from axis.errors import AxisError
from axis.formats.days import add_duration_clamped, is_date_only
from axis.formats.writing import BYTE_ORDER_MARK
from axis.services.reports.statistics.feed import (
    Row,
    StatisticsGrouping,
    extend_to_whole_hours,
    format_statistics_csv,
    load_hourly_statistics,
)
from axis.trust.access.values import AccessScope

CSV_MEDIA_TYPE: Final = "text/csv"


class Statistics(ApiSchema, frozen=True):
    """Traffic statistics for a time range, counted in whole hours."""

    since: datetime  #: The start of the first hour.
    until: datetime  #: The end of the last hour.
    counted_at: datetime  #: When the figures were counted.
    items: list[Row]  #: One row for each hour, message type, and office or level.


async def get_statistics(call: RestRequest) -> ApiResponse:
    """Return the traffic statistics for a time range as JSON or CSV."""
    now = call.now
    until = call.get_query_time("until") or now
    since = call.get_query_time("since") or add_duration_clamped(until, timedelta(0)) - timedelta(
        hours=1
    )
    if since == until and is_date_only(
        call.get_query_text("until") or ""
    ):  # an empty range is never meant
        until = add_duration_clamped(until, timedelta(days=1))
    by = call.get_query_text("by") or StatisticsGrouping.OFFICE.value
    if by not in set(StatisticsGrouping):
        raise AxisError("http.parameter", name="by", reason=" | ".join(StatisticsGrouping))
    since, until = extend_to_whole_hours(since, until)

    def read() -> list[Row]:
        return load_hourly_statistics(
            call.installation.engine,
            call.installation.offices.current().directory,
            since=since,
            until=until,
            by=StatisticsGrouping(by),
            kind=call.get_query_text("type", most=16),
            code=call.get_query_text("office", most=64),
            at=now,
        )

    form = call.get_query_text("format")
    if form not in (None, "csv"):
        raise AxisError("http.parameter", name="format", reason="expected csv")
    rows = await call.installation.in_thread(read)
    headers = {"content-type": "text/csv; charset=utf-8", "cache-control": "no-store"}
    if form:  # a download for Excel; programs use Accept and expect no byte order mark
        name = f"statistics-{since:%Y%m%dT%H}-{until:%Y%m%dT%H}.csv"
        headers["content-disposition"] = format_content_disposition(name)
        return ApiResponse(
            body=BYTE_ORDER_MARK.encode() + format_statistics_csv(rows), headers=headers
        )
    if CSV_MEDIA_TYPE in (call.get_header("accept") or ""):
        return ApiResponse(body=format_statistics_csv(rows), headers=headers)
    whole = Statistics(since=since, until=until, counted_at=now, items=rows)
    return make_json_response(whole, headers={"cache-control": "no-store"})


OPERATIONS: Final = (
    ApiOperation(
        method="GET",
        path="/statistics",
        name="showStatistics",
        group="Statistics",
        summary="Get the number of messages sent and received, by hour, office or level, and "
        "message type",
        handler=get_statistics,
        scope=AccessScope.STATISTICS,
        query=(
            ApiParameter(
                name="since",
                meaning="Start of the period, as a date or time. Defaults to one hour before "
                "`until`.",
            ),
            ApiParameter(
                name="until",
                meaning="End of the period (exclusive). If it is the same date as `since`, that "
                "whole day is included. Defaults to now.",
            ),
            ApiParameter(
                name="by",
                meaning="How to group the rows, in addition to hour and message type",
                schema={
                    "type": "string",
                    "enum": [each.value for each in StatisticsGrouping],
                    "default": "office",
                },
            ),
            ApiParameter(
                name="type", meaning="Count only messages of this type", example="dossier"
            ),
            ApiParameter(
                name="office",
                meaning="Count only messages of the office with this code",
                example="H41",
            ),
            ApiParameter(
                name="format",
                meaning="Set to `csv` to download a CSV file for Excel, with a byte order mark",
                schema={"type": "string", "enum": ["csv"]},
            ),
        ),
        answers={200: ApiContent(meaning="The message counts", shape=Statistics)},
        description=(
            "The maximum period is 31 days, or 2 days if the result has separate rows for "
            "all offices. Send `Accept: text/csv` to get the same rows as UTF-8 CSV."
        ),
    ),
)
