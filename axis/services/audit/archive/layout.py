"""Define the manifest and the tables of an audit file, and the cells that follow from an entry."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Mapping
from datetime import datetime
from typing import IO, Any, Final, NamedTuple

import msgspec

from axis.bilingual import BilingualText
from axis.formats.writing import BYTE_ORDER_MARK, unescape_csv_cell
from axis.ledger.checkpoint import Checkpoint, parse_checkpoint
from axis.ledger.entry import parse_leaf
from axis.ledger.gap import GapStatement, read_gap
from axis.ledger.logs import parse_log_number
from axis.ledger.note import parse_note
from axis.services.audit.rows import get_event_name
from axis.services.audit.selection import describe_filter
from axis.services.audit.texts import describe_period, format_local_time, say

ARCHIVE_KIND: Final = "axis-audit/v1"
PROOFS_FILE: Final = "proofs.jsonl"
#: The receipt for the record of the export, if the exporter could not use the ledger's key.
RECEIPT_FILE: Final = "manifest.tlog-proof"
#: A verifier remembers at least this many acceptances. An earlier one must be given again.
REMEMBERED_ACCEPTANCES: Final = 100_000
#: The first step of a delivery with one of these events has a row of documents.
ROUTING_EVENTS: Final = ("ContentConsignment", "ConsignmentHeld", "ConsignmentReleased")
MAX_LINE_BYTES: Final = 8 * 1024 * 1024
#: The csv module accepts ambiguous quoting, and its limit for a cell is a global setting.
_CSV_CELL: Final = r'("[^"]*+(?:""[^"]*+)*+"|[^",\r\n]*+)'
#: The columns that show a committed value, with the name of the commitment.
OPENED_COLUMNS: Final = {
    "package_id": "package",
    "delivery_id": "delivery",
    "document_id": "doc",
    "sender": "from",
    "recipient": "to",
    "served": "served",
    "body": "body",
    "who": "who",
    "why": "why",
}
#: The columns that a row of documents or changes repeats from its step.
SHARED_COLUMNS: Final = {
    "documents": "proof local_time document_id sender recipient served package_id delivery_id",
    "changes": "proof local_time who why package_id",
}
#: The columns of each table.
TABLES: Final = {
    name: f"{SHARED_COLUMNS.get(name, '')} {columns}".split()
    for name, columns in {
        "documents": "received_at delay_s sign subject kind is_status kind_label sender_name "
        "office_code office_name state state_label status status_label reason_label counted",
        "steps": f"proof time local_time event status reason weak late entry_id "
        f"{' '.join(OPENED_COLUMNS)} sign kind kind_label event_label sender_name "
        "office_code office_name state status_label reason_label",
        "changes": "time role command arguments approved_by proven failure description",
        "access": "id time who action package_id criteria words why local_time sign",
    }.items()
}

Position = tuple[int, int]  #: a log and an index
Leaf = Mapping[str, Any]  #: the JSON object of an entry


class Acceptance(NamedTuple):
    """What the entry of an acceptance proves for all later entries of its package."""

    position: Position
    document_id: str
    sender: str


class ProofLine(msgspec.Struct, frozen=True, omit_defaults=True, forbid_unknown_fields=True):
    """A line of the proofs: the next entry or node of a log, or a supporting entry."""

    log: int
    index: int  #: of the entry, or of the first leaf below the node
    entry: str = ""
    open: dict[str, tuple[str, str]] | None = None  #: salts and values; None if it is not a row
    hash: bytes = b""
    level: int = 0
    path: list[bytes] | None = None  #: the inclusion proof of a supporting entry


class ArchivedLog(msgspec.Struct, frozen=True):
    """A log's checkpoint, and its first entry, which names the end of the log before it."""

    note: str
    entry: str
    path: list[bytes]

    @property
    def checkpoint(self) -> Checkpoint:
        """The checkpoint, which is not verified."""
        return parse_checkpoint(parse_note(self.note).text)

    @property
    def number(self) -> int:
        """The log's number."""
        return parse_log_number(self.note.partition("\n")[0])


class SeriesPosition(msgspec.Struct, frozen=True):
    """Where the next file of a series begins."""

    start: Position  #: every earlier entry is a row already, or precedes the series
    head: Position  #: the entries of the period before this position are rows already
    since: str
    until: str
    cutoff: str  #: an entry with an earlier time was recorded late

    def selects(self, position: Position, time: str) -> bool:
        """Return whether an entry belongs in the next file."""
        is_exported = position < self.head and self.since <= time < self.until
        return position >= self.start and not is_exported


class AuditManifest(msgspec.Struct, frozen=True, kw_only=True):
    """The signed description of an audit file. Its times have the form that entries have."""

    kind: str
    key: str  #: the ledger's verifier key with its handovers
    operator: str
    created_at: str
    who: str
    why: str
    since: str
    until: str  #: exclusive
    filters: dict[str, str]
    logs: list[ArchivedLog]  #: all that are signed, oldest first
    next_start: Position
    after: SeriesPosition | None
    unsigned: int
    totals: dict[str, int]
    omitted_sheets: list[str] = []
    files: dict[str, str] = {}  #: the SHA-256 of each other file

    def selects(self, position: Position, time: str) -> bool:
        """Return whether an entry is in the period of this file."""
        return self.after.selects(position, time) if self.after else self.since <= time < self.until

    def build_series_position(self) -> SeriesPosition:
        """Return where the file after this one begins."""
        head = self.logs[-1].number, self.logs[-1].checkpoint.size
        cutoff = min(self.until, self.created_at)
        return SeriesPosition(self.next_start, head, self.since, self.until, cutoff)

    def list_gaps(self) -> list[GapStatement]:
        """Return the gaps that the first entries of the logs state."""
        gaps = (read_gap(parse_leaf(log.entry.encode()), log.number) for log in self.logs)
        return list(filter(None, gaps))

    def describe(self) -> list[BilingualText]:
        """Return the lines that name the period, the filters and the export."""
        period = describe_period(self.since, self.until)
        if self.after:
            period = say("after", time=format_local_time(self.after.cutoff))
        if self.created_at < self.until:
            period = say("cut", period=period, time=format_local_time(self.created_at))
        return [
            period,
            say("filters" if self.filters else "unfiltered", filters=describe_filter(self.filters)),
            say("created", time=format_local_time(self.created_at), who=self.who, why=self.why),
        ]

    def list_omissions(self) -> list[BilingualText]:
        """Return a sentence for everything that the file is known to lack."""
        return [
            *(
                say(
                    "dismissal" if gap.is_dismissal else "gap",
                    since=format_local_time(str(gap.since)),
                    until=format_local_time(str(gap.until)),
                    known=",".join(gap.known),
                )
                for gap in self.list_gaps()
            ),
            *([say("unsigned", count=self.unsigned)] if self.unsigned else []),
            *([say("no-records")] if self.filters else []),
            *(say("no-sheet", table=table) for table in self.omitted_sheets),
        ]


def iter_table_rows(file: IO[bytes], table: str) -> Iterator[dict[str, str] | None]:
    """Yield the rows of a CSV part without their formula escapes, and None for a malformed one."""
    columns = TABLES[table]
    pattern = re.compile(",".join([_CSV_CELL] * len(columns)) + "\r\n")
    if file.readline(MAX_LINE_BYTES) != f"{BYTE_ORDER_MARK}{','.join(columns)}\r\n".encode():
        yield None
    while record := bytearray(file.readline(MAX_LINE_BYTES)):
        quotes = record.count(b'"')
        while quotes % 2 and (line := file.readline(MAX_LINE_BYTES - len(record))):
            record += line
            quotes += line.count(b'"')
        match = pattern.fullmatch(text := record.decode(errors="replace"))
        cells = (
            [c[1:-1].replace('""', '"') if c[:1] == '"' else c for c in match.groups()]
            if match
            else []
        )
        yield match and dict(
            zip(columns, map(unescape_csv_cell, cells) if "'" in text else cells, strict=True)
        )


def get_access_period(
    since: str, until: str, after: SeriesPosition | None
) -> tuple[datetime, datetime]:
    """Return the bounds of the access records. A series repeats the day that was not sealed."""
    since = f"{format_local_time(after.cutoff)[:10]}T00:00:00+07:00" if after else since
    return datetime.fromisoformat(since), datetime.fromisoformat(until)


def derive_step_cells(
    position: Position,
    leaf: Leaf,
    values: Mapping[str, str],
    acceptance: Acceptance | None,
    after: SeriesPosition | None,
) -> dict[str, str]:
    """Return the cells of a step that its entry and the acceptance of its package prove."""
    cells = {column: values.get(name, "") for column, name in OPENED_COLUMNS.items()}
    if acceptance:
        cells["document_id"] = values.get("doc", acceptance.document_id)
        cells["sender"] = values.get("from", acceptance.sender)
    return cells | {
        "proof": f"{position[0]}/{position[1]}",
        "time": leaf["time"],
        "local_time": format_local_time(leaf["time"]),
        "event": get_event_name(leaf["event"]),
        "status": leaf.get("status", ""),
        "reason": leaf.get("reason", ""),
        "weak": leaf.get("weak", ""),
        "late": "yes" if after and leaf["time"] < after.cutoff else "",
        "entry_id": leaf["id"],
    }


def compute_delay(sent_at: str, received_at: str) -> str:
    """Return the seconds between two local times, or an empty cell if the second is empty."""
    if not received_at:
        return ""
    delay = datetime.fromisoformat(received_at) - datetime.fromisoformat(sent_at)
    return str(int(delay.total_seconds()))


def count_row(totals: Counter[str], table: str, row: Mapping[str, str]) -> None:
    """Add a row to the totals, which are counted as in the audit report."""
    totals["statuses" if row.get("is_status") and table == "documents" else table] += 1
    if table == "steps":
        totals[f"event:{row['event']}"] += 1
        totals["accepted"] += row["event"] == "SubmissionAcceptance"
        totals["late"] += bool(row["late"])
    elif table == "documents" and row["counted"]:
        totals["incoming" if row["delivery_id"] else "refused"] += 1
        totals["received"] += row["state"] == "confirmed" and bool(row["received_at"])
