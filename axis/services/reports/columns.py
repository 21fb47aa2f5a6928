"""Titles and descriptions of all report columns, in both languages."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from axis.bilingual import (
    BilingualText,
    VietnameseFirstText,
    keep_former_fields,
    localize,
    untranslated,
)
from axis.errors import Lang

_NO_DESCRIPTION: Final = untranslated("")


@keep_former_fields(heading="", description="about_")
@dataclass(frozen=True, slots=True, kw_only=True)
class ReportColumn:
    """A report column with its heading and description in Vietnamese and English."""

    key: str
    heading: BilingualText
    description: BilingualText = _NO_DESCRIPTION
    is_problem: bool = False  #: any count other than zero is highlighted

    def title(self, lang: Lang) -> str:
        """Return the column heading in the given language."""
        return self.heading.in_language(lang)

    def about(self, lang: Lang) -> str:
        """Return the column description in the given language."""
        return self.description.in_language(lang)


@keep_former_fields(heading="")
@dataclass(frozen=True, slots=True, kw_only=True)
class ColumnGroup:
    """A titled group of report columns."""

    heading: BilingualText
    columns: tuple[ReportColumn, ...]

    def title(self, lang: Lang) -> str:
        """Return the heading of the column group in the given language."""
        return self.heading.in_language(lang)


def _make_column(key: str, heading: BilingualText, description: BilingualText) -> ReportColumn:
    return ReportColumn(key=key, heading=heading, description=description)


def _make_problem_column(
    key: str, heading: BilingualText, description: BilingualText
) -> ReportColumn:
    return replace(_make_column(key, heading, description), is_problem=True)


def find_problem_columns(columns: Iterable[ReportColumn]) -> list[int]:
    """Return the positions of the columns that count problems."""
    return [place for place, column in enumerate(columns) if column.is_problem]


SENT_COLUMNS: Final = ColumnGroup(
    heading=localize("Outgoing documents"),
    columns=(
        _make_column(
            "documents",
            localize("Documents sent"),
            localize("document packages accepted during the reporting period"),
        ),
        _make_column(
            "changes",
            localize("Changes", context="report column"),
            localize("sent documents that are recalls, updates or replacements"),
        ),
        _make_column(
            "sent_in_time",
            localize("Sent on time"),
            localize(
                "documents sent by noon on the first working day after signing (QĐ 28/2018/QĐ-TTg)"
            ),
        ),
        _make_problem_column(
            "sent_late",
            localize("Sent late"),
            localize("documents sent after noon on the first working day after signing"),
        ),
        _make_column(
            "undated",
            localize("Undated"),
            localize("documents without a date of issue"),
        ),
        _make_column(
            "strong",
            localize("Strong signature"),
            localize("documents whose signature meets the requirements"),
        ),
        _make_column(
            "weak",
            localize("Weak signature", context="report column"),
            localize("documents with a weak signature (SHA-1), accepted under an exception"),
        ),
        _make_column(
            "unsigned",
            localize("Unsigned"),
            localize("unsigned documents accepted under an exception"),
        ),
        _make_column(
            "sends",
            localize("Outgoing", context="report column"),
            localize("outgoing deliveries, counted once for each recipient of a document"),
        ),
    ),
)
RECEIVED_COLUMNS: Final = ColumnGroup(
    heading=localize("Incoming documents"),
    columns=(
        _make_column(
            "came",
            localize("Incoming", context="report column"),
            localize("deliveries routed to the office during the reporting period"),
        ),
        _make_column(
            "express",
            localize("Urgent", context="report column"),
            localize("incoming deliveries that are marked as urgent"),
        ),
        _make_column(
            "in_time",
            localize("Received on time"),
            localize(
                "deliveries confirmed by noon on the next working day or, if urgent, within the "
                "configured time limit"
            ),
        ),
        _make_problem_column(
            "late",
            localize("Received late"),
            localize("deliveries confirmed after the deadline but before the report was closed"),
        ),
        _make_problem_column(
            "not_taken",
            localize("Overdue, not received"),
            localize(
                "overdue deliveries in the mailbox that were unconfirmed when the report was closed"
            ),
        ),
        _make_column(
            "under_way",
            localize("Not due yet"),
            localize("unconfirmed deliveries that are not due yet, including held and parked ones"),
        ),
        _make_column(
            "recalled",
            localize("Recalled"),
            localize("deliveries recalled before the recipient fetched them"),
        ),
        _make_problem_column(
            "refused",
            localize("Refused by system"),
            localize("deliveries refused by the recipient's system"),
        ),
        _make_problem_column(
            "lapsed",
            localize("Expired or cancelled"),
            localize("deliveries that expired or were cancelled"),
        ),
        _make_column(
            "redirected",
            localize("Redirected"),
            localize(
                "deliveries redirected to another office; these are not counted as incoming "
                "deliveries"
            ),
        ),
    ),
)
DUE_DATE_COLUMNS: Final = ColumnGroup(
    heading=localize("Incoming documents with a due date"),
    columns=(
        _make_column(
            "asked",
            localize("With due date"),
            localize(
                "the office's tasks: incoming documents that are due within the reporting period"
            ),
        ),
        _make_column(
            "answered_in_time",
            localize("Answered on time"),
            localize(
                "tasks reported as completed (status 06) or answered by the end of the due date"
            ),
        ),
        _make_problem_column(
            "answered_late",
            localize("Answered late"),
            localize("tasks answered after the due date"),
        ),
        _make_problem_column(
            "declined",
            localize("Declined", context="report column"),
            localize("tasks returned with status 02 or refused"),
        ),
        _make_problem_column(
            "unanswered",
            localize("Not answered"),
            localize("tasks that were still unanswered when the report was closed"),
        ),
        _make_column(
            "awaited",
            localize("Answer not due yet"),
            localize("unanswered tasks that are not due yet (provisional reports only)"),
        ),
    ),
)
#: Delivery times in seconds, by lane and percentile.
DELIVERY_TIME_COLUMNS: Final = ColumnGroup(
    heading=localize("Delivery time"),
    columns=tuple(
        _make_column(
            f"{lane}_p{share}",
            untranslated("{name} {share}%").format(name=name, share=share),
            localize("{share}% of {lane} deliveries were confirmed within this time").format(
                share=share, lane=name.map(str.lower)
            ),
        )
        for lane, name in (("normal", localize("Normal")), ("express", localize("Urgent")))
        for share in (50, 90, 99)
    ),
)
PDF_SIGNATURE_COLUMNS: Final = ColumnGroup(
    heading=localize("Signatures of sent PDF files"),
    columns=(
        _make_column(
            "pdf_valid",
            localize("Valid"),
            localize("PDF files whose signatures were all valid at the time of signing"),
        ),
        _make_problem_column(
            "pdf_invalid",
            localize("Invalid"),
            localize(
                "PDF files with a broken signature, modified content or an invalid certificate"
            ),
        ),
        _make_column(
            "pdf_unsigned",
            localize("Unsigned file"),
            localize("PDF files that have no signature"),
        ),
        _make_column(
            "pdf_indeterminate",
            localize("Indeterminate"),
            localize("PDF files that have not been checked yet or whose check was inconclusive"),
        ),
    ),
)
RECEIPT_COLUMNS: Final = ColumnGroup(
    heading=localize("Same-day receipt"),
    columns=(
        _make_column(
            "receipt_due",
            localize("Receipts due"),
            localize(
                "incoming documents whose receipt must be reported (Decree 30/2020/NĐ-CP, Article "
                "21), except unreported ones whose day is not over"
            ),
        ),
        _make_column(
            "receipt_same_day",
            localize("Reported same day"),
            localize(
                "documents for which the recipient sent a status (01 to 06) on the day of arrival "
                "or, after a day off, before noon on the next working day"
            ),
        ),
        _make_column(
            "receipt_share",
            localize("Same-day receipt (%)"),
            localize(
                "the percentage of due receipts that were reported on the same day, rounded down"
            ),
        ),
    ),
)
COLUMN_GROUPS: Final = (
    SENT_COLUMNS,
    RECEIVED_COLUMNS,
    DUE_DATE_COLUMNS,
    DELIVERY_TIME_COLUMNS,
    PDF_SIGNATURE_COLUMNS,
    RECEIPT_COLUMNS,
)

DAILY_COLUMNS: Final = ColumnGroup(
    heading=localize("Outstanding at 17:00"),
    columns=(
        _make_column(
            "sent",
            localize("Outgoing", context="report column"),
            localize("deliveries sent by the office during the day"),
        ),
        _make_problem_column(
            "refused",
            localize("Refused by axis"),
            localize("packages that the axis refused during the day and that have not been resent"),
        ),
        _make_column(
            "arose",
            localize("Incoming", context="report column"),
            localize(
                "incoming deliveries from 17:00 on the previous day to 17:00 on the reporting day"
            ),
        ),
        _make_column(
            "delivered",
            localize("Received", context="report column"),
            localize("the day's incoming deliveries that have been confirmed"),
        ),
        _make_column(
            "ended",
            localize("Ended otherwise"),
            localize("deliveries that ended for another reason, such as a recall or refusal"),
        ),
        _make_column(
            "left",
            localize("Remaining"),
            localize("the day's incoming deliveries that are still in transit"),
        ),
        _make_column(
            "backlog",
            localize("Backlog", context="report column"),
            localize("deliveries still pending from previous days"),
        ),
        _make_column(
            "due",
            localize("Due", context="report column"),
            localize(
                "deliveries due that day; depending on the message type, the deadline is 17:00 or "
                "the assigned due date, including extensions"
            ),
        ),
        _make_column(
            "in_time",
            localize("On time"),
            localize("deliveries due that day that were completed by the deadline"),
        ),
        _make_problem_column(
            "late",
            localize("Missed the day's deadline"),
            localize("deliveries due that day that were not completed by the deadline"),
        ),
        _make_column(
            "awaited",
            localize("Open until 17:00"),
            localize("the day's incomplete deliveries before 17:00 (provisional reports only)"),
        ),
        _make_column(
            "why",
            localize("Causes"),
            localize("pending, refused and overdue deliveries, counted by cause"),
        ),
        _make_column(
            "owners",
            localize("Responsible"),
            localize("the parties responsible for the next step"),
        ),
        _make_problem_column(
            "overdue",
            localize("Overdue backlog"),
            localize(
                "deliveries of any day in the mailbox that were not confirmed by noon on the next "
                "working day or, if urgent, within the configured time limit"
            ),
        ),
    ),
)

#: The columns of the daily report by key. The audit report has some of the same figures.
DAILY_COLUMNS_BY_KEY: Final = {column.key: column for column in DAILY_COLUMNS.columns}

LEVEL_NAMES: Final[Mapping[str, BilingualText]] = {
    "central": VietnameseFirstText.from_text(localize("Central")),
    "provincial": VietnameseFirstText.from_text(localize("Provincial")),
    "district": VietnameseFirstText.from_text(localize("District (former)")),
    "commune": VietnameseFirstText.from_text(localize("Commune")),
    "": VietnameseFirstText.from_text(localize("Not known")),
}

#: The column with the message type, in daily reports.
MESSAGE_TYPE_COLUMN: Final = ReportColumn(
    key="type", heading=localize("Type", context="report column")
)

#: The label columns for each kind of grouping.
LABEL_COLUMNS: Final[Mapping[str, Sequence[ReportColumn]]] = {
    "office": (
        ReportColumn(key="code", heading=localize("Office code")),
        ReportColumn(key="name", heading=localize("Office")),
        ReportColumn(key="level", heading=localize("Level")),
        ReportColumn(key="province", heading=localize("Province")),
        ReportColumn(key="remark", heading=localize("Remark")),
    ),
    "level": (ReportColumn(key="level", heading=localize("Level")),),
    "type": (),
    "province": (
        ReportColumn(key="code", heading=localize("Office code")),
        ReportColumn(key="name", heading=localize("Province")),
    ),
}
