"""Define and write the workbook of an audit file, which shows its CSV rows to readers."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import datetime, timedelta
from typing import IO, Final, NamedTuple

from axis.bilingual import BilingualText, localize
from axis.errors import Lang
from axis.formats.spelling import capitalize_first
from axis.formats.writing import MarkedCell, create_workbook, write_sheet
from axis.ledger.note import parse_verifier_key
from axis.services.audit.archive.layout import (
    STATED_COLUMNS,
    STATED_TOTALS,
    AuditManifest,
    ProofLimits,
)
from axis.services.audit.labels import describe_value
from axis.services.audit.texts import TEXTS, say

#: Excel's limit, less the title and the headings.
MAX_SHEET_ROWS: Final = 1_048_576 - 4
_TIME, _NUMBER = (localize("Time"), 22), (localize("Number"), 17)
_SENDER, _RECIPIENT = (localize("Sender"), 20), (localize("Recipient"), 20)
_ACCOUNT, _REASON = (localize("Account"), 14), (localize("Reason"), 40)
_ENTRY: Final = (localize("Ledger entry"), 14)
_WORDS: Final = {
    "yes": localize("yes"),
    "no": localize("no"),
    "sign-in": localize("sign-in"),
    "sign-in failed": localize("sign-in failed"),
    "sign-out": localize("sign-out"),
    "password changed": localize("password changed"),
    "password change failed": localize("password change failed"),
    "command refused": localize("command refused"),
    "account locked": localize("account locked"),
    "credentials reset": localize("credentials reset", context="audit workbook"),
}
#: For each table: the sheet's names, the number of printed columns, and the columns' headings.
SHEETS: Final[Mapping[str, tuple[BilingualText, int, Mapping[str, tuple[BilingualText, int]]]]] = {
    "documents": (
        localize("Documents"),
        8,
        {
            "sign": _NUMBER,
            "subject": (localize("Subject"), 34),
            "sender_name": _SENDER,
            "office_name": _RECIPIENT,
            "local_time": (localize("Sent", context="time"), 22),
            "received_at": (localize("Received"), 22),
            "delay_s": (localize("Delay"), 11),
            "state_label": (localize("State at export"), 15),
            "status_label": (localize("Last status"), 30),
            "reason_label": (localize("Cause"), 60),
            "kind_label": (localize("Message type"), 16),
            "counted": (localize("Counted in the totals"), 12),
            "sender": (localize("Sender's code"), 16),
            "office_code": (localize("Recipient's code"), 16),
            "proof": _ENTRY,
        },
    ),
    "steps": (
        localize("Steps"),
        7,
        {
            "local_time": _TIME,
            "sign": _NUMBER,
            "kind_label": (localize("Message type"), 12),
            "event_label": (localize("Event"), 26),
            "sender_name": _SENDER,
            "office_name": _RECIPIENT,
            "details": (localize("Details"), 28),
            "proof": _ENTRY,
            "late": (localize("Recorded late"), 10),
        },
    ),
    "changes": (
        localize("Administrative changes"),
        5,
        {
            "local_time": _TIME,
            "who": _ACCOUNT,
            "description": (localize("Change", context="audit workbook"), 80),
            "approved_by": (localize("Approver"), 14),
            "proof": _ENTRY,
            "why": _REASON,
            "command": (localize("Command"), 24),
            "proven": (localize("Matches the ledger"), 10),
        },
    ),
    "access": (
        localize("Access"),
        6,
        {
            "local_time": _TIME,
            "who": _ACCOUNT,
            "action": (localize("Action"), 24),
            "sign": _NUMBER,
            "criteria": (localize("Details"), 36),
            "why": _REASON,
        },
    ),
}


class Sheet(NamedTuple):
    """The content and the layout of a sheet."""

    name: str
    notes: Sequence[str]  #: the title and the lines below it
    headings: Sequence[str]
    rows: Iterable[Sequence[object]]
    widths: Sequence[int]
    printed: int = 0  #: the number of printed columns; default: all


def list_omitted_sheets(totals: Counter[str]) -> list[str]:
    """Return the tables that do not fit into a sheet."""
    return [table for table in SHEETS if totals[table] > MAX_SHEET_ROWS]


def list_sheets(
    manifest: AuditManifest,
    read_rows: Callable[[str], Iterator[dict[str, str]]],
    limits: ProofLimits,
    lang: Lang,
) -> list[Sheet]:
    """Return the totals, and a sheet for each table that the manifest does not omit."""
    legend = say("legend").in_language(lang)
    key = say("key", key=parse_verifier_key(manifest.key).fingerprint)
    notes = [line.in_language(lang) for line in manifest.describe()]
    others = [line.in_language(lang) for line in (key, *manifest.list_omissions())]
    title = " – ".join(filter(None, (localize("Audit file").in_language(lang), manifest.operator)))
    totals = Sheet(
        localize("Totals").in_language(lang),
        [title, *notes, *others, legend],
        [localize("Figure").in_language(lang), localize("Count").in_language(lang)],
        _list_totals(manifest.totals, lang),
        [110, 14],
    )
    return [totals] + [
        Sheet(
            name.in_language(lang),
            [name.in_language(lang), f"{'; '.join(notes[:2])}. {legend}"],
            [_get_heading(table, column, lang) for column in columns],
            _iter_cells(table, read_rows(table), limits, lang),
            [width for _, width in columns.values()],
            printed,
        )
        for table, (name, printed, columns) in SHEETS.items()
        if table not in manifest.omitted_sheets
    ]


def write_workbook(file: str | IO[bytes], sheets: Iterable[Sheet]) -> None:
    """Write sheets in bounded memory."""
    with create_workbook(file, constant_memory=True) as book:
        for name, notes, headings, rows, widths, printed in sheets:
            write_sheet(
                book, name, headings, rows, above=notes, widths=widths, printed=printed, wraps=True
            )


def _get_heading(table: str, column: str, lang: Lang) -> str:
    heading = SHEETS[table][2][column][0].in_language(lang)
    if column == "description":
        return say("partly-stated", heading=heading).in_language(lang)
    is_stated = column in STATED_COLUMNS[table].split()
    return say("stated", heading=heading).in_language(lang) if is_stated else heading


def _list_totals(totals: Mapping[str, int], lang: Lang) -> list[tuple[str, object]]:
    rows: list[tuple[str, object]] = []
    for name in (name.removeprefix("total:") for name in TEXTS if name.startswith("total:")):
        count = totals.get(name, 0)
        label = say(f"total:{name}").in_language(lang)
        rows.append((label, MarkedCell(count) if name in STATED_TOTALS else count))
    prefix = localize("Step", context="audit workbook").in_language(lang)
    for name, count in sorted(totals.items(), key=lambda item: (-item[1], item[0])):
        if name.startswith("event:"):
            event = describe_value("event", name.removeprefix("event:"), lang)
            rows.append((f"{prefix}: {event}", count))
    return rows


def _iter_cells(
    table: str, rows: Iterator[dict[str, str]], limits: ProofLimits, lang: Lang
) -> Iterator[list[object]]:
    words = {key: word.in_language(lang) for key, word in _WORDS.items()}
    columns = SHEETS[table][2]
    for row in rows:
        if row.get("is_status"):  # the sheet of steps has them
            continue
        if "details" in columns:
            weak = describe_value("weak", row["weak"] or None, lang)
            details = (row["status_label"], row["reason_label"], row["who"], row["why"])
            row["details"] = "; ".join(filter(None, (*details, weak)))
        cells = {name: _convert_cell(name, row[name], words) for name in columns}
        for name in limits.list_columns(table, row):
            if cells.get(name) is not None:
                cells[name] = MarkedCell(cells[name])
        yield list(cells.values())


def _convert_cell(column: str, text: str, words: Mapping[str, str]) -> object:
    if not text:
        return None
    if column in ("local_time", "received_at"):
        return datetime.fromisoformat(text)
    if column in ("counted", "late", "proven", "action"):
        return words.get(text, text)
    if column == "delay_s":
        return timedelta(seconds=max(int(text), 0))
    return capitalize_first(text) if column.endswith("_label") else text
