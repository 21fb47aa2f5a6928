"""Write export rows as a workbook for human readers."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from datetime import datetime
from pathlib import Path
from typing import Final

from axis.bilingual import BilingualText, localize
from axis.errors import Lang
from axis.formats.writing import create_workbook, write_sheet
from axis.services.audit.rows import ExportFilter, ExportRow
from axis.services.audit.texts import describe_period, say
from axis.store.checkpoints import SignedCheckpoint
from axis.trust.weaknesses import mark_sender

#: The columns that are printed, with their headings and their widths.
_PRINTED_COLUMNS: Final = {
    "index": (localize("Ledger index"), 10),
    "local_time": (localize("Time (Vietnam)"), 20),
    "sign": (localize("Document number"), 20),
    "kind_label": (localize("Message type"), 17),
    "event_label": (localize("Event"), 30),
    "sender_name": (localize("Sender", context="audit trail"), 32),
    "served_name": (localize("Receiving office"), 32),
    "state_label": (localize("Delivery state at export"), 22),
    "status_label": (localize("Status"), 22),
    "reason_label": (localize("Cause"), 40),
}
#: The columns that follow them, for filtering and for finding a row's proof.
_REFERENCE_COLUMNS: Final = {
    "weak_label": (localize("Weak signature"), 22),
    "sender": (localize("Sender's code", context="audit trail"), 16),
    "served_code": (localize("Receiving office's code"), 16),
    "recipient": (localize("Code as addressed"), 16),
    "recipient_name": (localize("Office as addressed"), 36),
    "document_id": (localize("Document ID", context="audit trail"), 44),
    "package_id": (localize("Package ID"), 38),
    "delivery_id": (localize("Delivery ID"), 38),
    "body": (localize("Package hash"), 68),
    "entry_id": (localize("Entry ID"), 38),
    "leaf_hash": (localize("Entry hash"), 68),
    "proof": (localize("Ledger year and index"), 16),
}
_COLUMNS: Final = _PRINTED_COLUMNS | _REFERENCE_COLUMNS
#: Kept for programs written against 1.2.0.
XLSX_COLUMNS: Final = {name: (text.en, text.vi, width) for name, (text, width) in _COLUMNS.items()}
_TIME_COLUMN: Final = list(_COLUMNS).index("local_time")


def write_readable_xlsx(
    path: Path, rows: Iterable[ExportRow], *, lang: Lang, notes: Sequence[str]
) -> None:
    """Write rows that have readable columns to a workbook, below a title and ``notes``."""
    title = localize("Audit trail of documents").in_language(lang)
    with create_workbook(str(path), constant_memory=True) as book:
        write_sheet(
            book,
            localize("Ledger").in_language(lang),
            [heading.in_language(lang) for heading, _ in _COLUMNS.values()],
            _iter_cells(rows, lang),
            above=[title, *notes],
            widths=[width for _, width in _COLUMNS.values()],
            printed=len(_PRINTED_COLUMNS),
        )


def _iter_cells(rows: Iterable[ExportRow], lang: Lang) -> Iterator[list[object]]:
    for row in rows:
        named = row | {  # an office that is not in the directory is shown by its code
            "sender_name": row["sender_name"] or row["sender"],
            "served_name": row["served_name"] or row["recipient_name"] or row["recipient"],
        }
        if row["weak"]:
            named["sender_name"] = mark_sender(str(named["sender_name"]), str(row["weak"]), lang)
        cells: list[object] = [named[name] for name in _COLUMNS]
        if row["local_time"]:
            cells[_TIME_COLUMN] = datetime.fromisoformat(str(row["local_time"]))
        yield cells


def describe_selection(
    choice: ExportFilter,
    *,
    operator: str,
    checkpoints: Sequence[SignedCheckpoint],
    filters: BilingualText,
    lang: Lang,
) -> list[str]:
    """Return the lines that tell a reader which rows an export contains."""
    lines = [describe_period(*choice.time_bounds), say("filters", filters=filters)]
    lines = lines[: 1 + bool(filters.en)]
    lines += [say("source", log=each.log, size=str(each.size)) for each in checkpoints]
    return [*filter(None, [operator]), *(line.in_language(lang) for line in lines)]
