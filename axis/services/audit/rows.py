"""Build and filter export rows, each a ledger entry with its values and log index."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import UTC, date, datetime, time, timedelta
from typing import Final

import msgspec

from axis import VIETNAM_TIMEZONE
from axis.directory.codes import list_code_spellings
from axis.ledger.entry import StoredLedgerEntry, parse_leaf
from axis.services.audit.branch import DirectoryBranch
from axis.store.packages import LedgerEntryContext

#: The columns with the recorded values, and their headings.
EXPORT_COLUMNS: Final[Mapping[str, str]] = {
    "log": "Sổ cái (năm)",
    "index": "Số thứ tự",
    "time": "Thời điểm (UTC)",
    "event": "Sự kiện",
    "kind": "Loại gói tin",
    "document_id": "Mã định danh văn bản",
    "sign": "Số, ký hiệu",
    "sender": "Đơn vị gửi",
    "recipient": "Đơn vị nhận (như ghi)",
    "served": "Đơn vị được phục vụ",
    "state": "Trạng thái gửi nhận",
    "status": "Trạng thái xử lý",
    "reason": "Lý do",
    "weak": "Chữ ký yếu",
    "package_id": "Mã gói tin",
    "delivery_id": "Mã lượt gửi",
    "body": "Mã băm gói tin",
    "entry_id": "Mã mục sổ cái",
    "leaf_hash": "Mã băm mục sổ cái",
    "proof": "Tham chiếu chứng minh",
}
#: The columns that follow them. Labels are in the reader's language; the headings never change.
READABLE_COLUMNS: Final[Mapping[str, str]] = {
    "local_time": "Thời điểm (giờ Việt Nam)",
    "event_label": "Diễn giải sự kiện",
    "kind_label": "Tên loại gói tin",
    "sender_name": "Tên đơn vị gửi",
    "recipient_name": "Tên đơn vị nhận (như ghi)",
    "served_code": "Mã đơn vị được phục vụ",
    "served_name": "Tên đơn vị được phục vụ",
    "state_label": "Diễn giải trạng thái gửi nhận",
    "status_label": "Diễn giải trạng thái xử lý",
    "reason_label": "Diễn giải lý do",
    "weak_label": "Diễn giải chữ ký yếu",
}

ExportRow = dict[str, str | int | None]

#: No entry is outside these days, and date arithmetic cannot overflow within them.
_FIRST_DAY, _LAST_DAY = date(1970, 1, 1), date(9998, 12, 31)


@dataclass(frozen=True, slots=True, kw_only=True)
class ExportFilter:
    """A filter that selects the rows of an audit export.

    A field that is not set matches every row.
    """

    #: matches the sender, the addressee or the receiving office
    offices: frozenset[str] = frozenset()
    branch: DirectoryBranch | None = None  #: matches like ``offices``; either match is enough
    begin: date | None = None  #: first day, in Vietnam's time
    end: date | None = None  #: last day, in Vietnam's time
    document: str | None = None  #: DocumentId or number/notation
    kind: str | None = None  #: the message type
    event: str | None = None  #: last word of the event's URI
    state: str | None = None

    @property
    def utc_bounds(self) -> tuple[datetime, datetime]:
        """The start and the exclusive end of the period, in UTC."""
        first, last = (
            min(max(day, _FIRST_DAY), _LAST_DAY)
            for day in (self.begin or _FIRST_DAY, self.end or _LAST_DAY)
        )
        since, until = (
            datetime.combine(day, time(), VIETNAM_TIMEZONE).astimezone(UTC)
            for day in (first, last + timedelta(days=1))
        )
        return since, until

    @property
    def is_period_only(self) -> bool:
        """Whether every entry of the period matches."""
        return self == ExportFilter(begin=self.begin, end=self.end)

    def matches(self, row: ExportRow) -> bool:
        """Return whether a row matches the filter."""
        at = datetime.fromisoformat(str(row["time"]))
        day = at.astimezone(VIETNAM_TIMEZONE).date()
        return (
            self._matches_offices(_get_row_offices(row), at)
            and (self.begin is None or day >= self.begin)
            and (self.end is None or day <= self.end)
            and (self.document is None or self.document in (row["document_id"], row["sign"]))
            and (self.kind is None or self.kind == row["kind"])
            and (self.event is None or self.event == row["event"])
            and (self.state is None or self.state == row["state"])
        )

    def _matches_offices(self, offices: set[str], at: datetime) -> bool:
        if not self.offices and self.branch is None:
            return True
        if any(list_code_spellings(code) & offices for code in self.offices):
            return True
        return self.branch is not None and any(
            self.branch.has_office(office, at) for office in offices
        )


def build_export_row(entry: StoredLedgerEntry, context: LedgerEntryContext) -> ExportRow:
    """Build the export row for a ledger entry that has been appended to the log.

    Raises:
        AxisError: ``ledger.entry-malformed``: the stored entry was modified.
    """
    leaf = parse_leaf(entry.leaf)
    opened = msgspec.json.decode(entry.opening, type=dict[str, str])
    return {
        "log": entry.log,
        "index": entry.leaf_index,
        "time": leaf.time,
        "event": get_event_name(leaf.event),
        "kind": context.kind,
        "document_id": context.document_id or opened.get("doc"),
        "sign": context.sign,
        "sender": opened.get("from") or context.sender,
        "recipient": opened.get("to") or context.address,
        "served": opened.get("served") or context.office_id,
        "state": context.state,
        "status": _unset_to_none(leaf.status),
        "reason": _unset_to_none(leaf.reason),
        "weak": _unset_to_none(leaf.weak),
        "package_id": str(entry.package_id),
        "delivery_id": str(entry.delivery_id) if entry.delivery_id else None,
        "body": opened.get("body"),
        "entry_id": str(entry.entry_id),
        "leaf_hash": entry.leaf_hash.hex(),
        "proof": f"{entry.log}/{entry.leaf_index}",
    }


def get_event_name(uri: str) -> str:
    """Return the last word of an event's URI, such as ``ContentHandover``."""
    return uri.rsplit("/", 1)[-1].rsplit(":", 1)[-1]


def _get_row_offices(row: ExportRow) -> set[str]:
    return {str(row[name]) for name in ("sender", "recipient", "served") if row[name] is not None}


def _unset_to_none(value: str | msgspec.UnsetType) -> str | None:
    return None if isinstance(value, msgspec.UnsetType) else value
