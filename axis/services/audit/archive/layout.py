"""Define the manifest and the tables of an audit file, and the cells that follow from an entry."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Container, Iterator, Mapping
from datetime import datetime, timedelta
from typing import IO, Annotated, Any, Final, NamedTuple

import msgspec

from axis.bilingual import BilingualText
from axis.directory.codes import TOP_LEVEL_PREFIX
from axis.formats.writing import BYTE_ORDER_MARK, unescape_csv_cell
from axis.ledger.checkpoint import Checkpoint, parse_checkpoint
from axis.ledger.entry import format_entry_time, parse_leaf
from axis.ledger.gap import GapStatement, read_gap
from axis.ledger.logs import parse_log_number
from axis.ledger.note import parse_note
from axis.services.audit.rows import get_event_name
from axis.services.audit.selection import describe_filter
from axis.services.audit.texts import describe_period, format_local_time, say

ARCHIVE_KIND: Final = "axis-audit/v1"
PROOFS_FILE: Final = "proofs.jsonl"
WORKBOOK_FILE: Final = "audit.xlsx"
PAGE_FILE: Final = "index.html"
#: The files that an audit file can have besides its tables.
OTHER_FILES: Final = re.compile(
    r"audit\.xlsx|index\.html|proofs\.jsonl|manifest\.(json|note|tlog-proof)"
    r"|(witnessed|stamped)-[0-9]+\.(checkpoint|tsr)"
)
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
#: The further columns that a row of documents repeats from its step.
REPEATED_COLUMNS: Final = ("sign", "office_code", "reason_label")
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
#: The columns that no entry proves. The verifiers compare all others with the ledger, apart from
#: the cells that :class:`ProofLimits` lists.
STATED_COLUMNS: Final = {
    "documents": "subject kind is_status kind_label sender_name office_name state state_label "
    "status status_label counted",
    "steps": "kind kind_label sender_name office_name state",
    "changes": "failure",
    "access": "sign",
}
#: The totals that depend on such columns.
STATED_TOTALS: Final = ("refused", "incoming", "received", "documents", "statuses")
#: The three questions of a verdict, each with the errors that answer it with no.
FAILED_QUESTIONS: Final = {
    "unchanged": "audit.access-mismatch audit.export-damaged audit.proof-invalid "
    "audit.receipt-mismatch audit.row-mismatch audit.total-mismatch audit.workbook-changed",
    "complete": "audit.rows-missing audit.series-broken",
    "independent": "audit.history-differs",
}

#: Times are compared as texts, so another spelling could select other rows than it seems to.
EntryTime = Annotated[str, msgspec.Meta(pattern=r"(?a)\A\d{4}(-\d\d){2}T[\d:]{8}\.\d{3}Z\Z")]
Position = tuple[int, int]  #: a log and an index
Leaf = Mapping[str, Any]  #: the JSON object of an entry


class Acceptance(NamedTuple):
    """What the entry of an acceptance proves for all later entries of its package."""

    position: Position
    document_id: str
    sender: str


class ProofLimits(NamedTuple):
    """The cells that are unproven, although their columns are compared with the ledger."""

    cited_receipts: Container[str]  #: the deliveries whose handover is not among the steps
    sealed_days: Container[str]  #: the days whose access records match a seal

    def list_columns(self, table: str, row: Mapping[str, str]) -> list[str]:
        """Return the columns in which a row has such cells."""
        if table == "access":
            return [] if row["local_time"][:10] in self.sealed_days else TABLES[table]
        if table == "changes":
            return [] if row["proven"] == "yes" else ["description", "approved_by"]
        is_cited = table == "documents" and row["delivery_id"] in self.cited_receipts
        return list_underived_columns(row) + ["received_at", "delay_s"] * is_cited


def list_underived_columns(step: Mapping[str, str]) -> list[str]:
    """Return ``sign`` and ``office_code`` unless they equal what the entry has.

    A sender may choose any DocumentId, and may address an office by any of its codes.
    """
    has_number = f",{step['document_id']}".endswith(f",{step['sign']}")
    # In a redirection, ``served`` is the next office. A status names the office as its sender.
    served = "" if step.get("event") == "ConsignmentRedirected" else step["served"]
    office = served or step["recipient"] or (step["delivery_id"] and step["sender"])
    codes = {code.upper().removeprefix(TOP_LEVEL_PREFIX) for code in (office, step["office_code"])}
    return ["sign"] * (not has_number) + ["office_code"] * (len(codes) > 1)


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
    since: EntryTime
    until: EntryTime
    cutoff: EntryTime  #: an entry with an earlier time was recorded late

    def selects(self, position: Position, time: str) -> bool:
        """Return whether an entry belongs in the next file."""
        is_exported = position < self.head and self.since <= time < self.until
        return position >= self.start and not is_exported


class AuditManifest(msgspec.Struct, frozen=True, kw_only=True):
    """The signed description of an audit file. Its times have the form that entries have."""

    kind: str
    key: str  #: the ledger's verifier key with its handovers
    operator: str
    created_at: EntryTime
    who: str
    why: str
    since: EntryTime
    until: EntryTime  #: exclusive
    filters: dict[str, str]
    logs: list[ArchivedLog]  #: all that are signed, oldest first
    next_start: Position
    after: SeriesPosition | None
    unsigned: int
    totals: dict[str, int]
    omitted_sheets: list[str] = []
    edition: str = ""  #: identifies the wording of its texts and its verifier page
    files: dict[str, str] = {}  #: the SHA-256 of each other file

    @property
    def end(self) -> str:
        """The time at which the rows end."""
        return min(self.until, self.created_at)

    @property
    def is_bounded(self) -> bool:
        """Whether the period has an end of its own, instead of ending at the export."""
        return self.until < "9998"

    def has_whole_day(self, day: str) -> bool:
        """Return whether the file should have all access records of a day."""
        since, until = get_access_period(self.since, self.end, self.after)
        start = datetime.fromisoformat(f"{day}T00:00:00+07:00")
        return since <= start <= until - timedelta(days=1) and not self.filters

    def selects(self, position: Position, time: str) -> bool:
        """Return whether an entry is in the period of this file."""
        return self.after.selects(position, time) if self.after else self.since <= time < self.until

    def build_series_position(self) -> SeriesPosition:
        """Return where the file after this one begins."""
        head = self.logs[-1].number, self.logs[-1].checkpoint.size
        return SeriesPosition(self.next_start, head, self.since, self.until, self.end)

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
        filters = describe_filter(dict(sorted(self.filters.items())))
        return [
            period,
            say("filters" if self.filters else "unfiltered", filters=filters),
            say("created", time=format_local_time(self.created_at), who=self.who, why=self.why),
        ]

    def describe_gaps(self, *, is_dismissal: bool) -> list[BilingualText]:
        """Return a sentence for each restore, or for each dismissal, that touches the period."""
        start = self.after.cutoff if self.after else self.since
        return [
            say(
                "dismissal" if is_dismissal else "gap",
                since=format_local_time(str(gap.since)),
                until=format_local_time(str(gap.until)),
                known=",".join(gap.known),
            )
            for gap in self.list_gaps()
            if gap.is_dismissal == is_dismissal
            and format_entry_time(gap.since) < self.until
            and format_entry_time(gap.until) >= start
        ]

    def list_omissions(self) -> list[BilingualText]:
        """Return a sentence for everything that the file is known to lack."""
        return [
            *self.describe_gaps(is_dismissal=False),
            *self.describe_gaps(is_dismissal=True),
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
