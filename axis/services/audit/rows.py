"""Build and filter export rows, each a ledger entry with its values and log index."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta
from functools import cached_property
from typing import Final
from uuid import UUID

import msgspec

from axis import VIETNAM_TIMEZONE
from axis.delivery.selection import Selection
from axis.delivery.visibility import DocumentScope
from axis.directory.codes import list_code_spellings
from axis.directory.selection import OfficeSet
from axis.ledger.entry import StoredLedgerEntry, format_entry_time, parse_leaf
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
_NO_CONTEXT: Final = LedgerEntryContext()


@dataclass(frozen=True, kw_only=True)
class ExportFilter:
    """A filter that selects the rows of an audit export.

    A field that is not set matches every row. Several values in one field are alternatives.
    """

    #: codes that match the sender, the addressee or the receiving office
    offices: frozenset[str] = frozenset()
    branch: DirectoryBranch | None = None  #: matches like offices; either match is enough
    begin: date | None = None  #: the first day in Vietnam's time, or an instant
    end: date | None = None  #: the last day in Vietnam's time, or the exclusive end
    document: str | None = None  #: DocumentId or number/notation
    kind: str | Sequence[str] | None = None  #: the message type
    event: str | Sequence[str] | None = None  #: last word of the event's URI
    state: str | Sequence[str] | None = None  #: the present transport state; the query checks it
    selection: Selection = field(default_factory=Selection)  #: without a period
    scope: DocumentScope | None = None  #: what the reader may see; it replaces ``branch``

    @property
    def utc_bounds(self) -> tuple[datetime, datetime]:
        """The start and the exclusive end of the period, in UTC."""
        return _get_bound(self.begin or _FIRST_DAY, 0), _get_bound(self.end or _LAST_DAY, 1)

    @cached_property
    def time_bounds(self) -> tuple[str, str]:
        """The same bounds in the form that entries have."""
        since, until = map(format_entry_time, self.utc_bounds)
        return since, until

    @property
    def is_period_only(self) -> bool:
        """Whether every entry of the period matches."""
        return self == ExportFilter(begin=self.begin, end=self.end)

    def matches(self, row: ExportRow, context: LedgerEntryContext = _NO_CONTEXT) -> bool:
        """Return whether a row matches the filter, apart from its state."""
        at, selection = datetime.fromisoformat(str(row["time"])), self.selection
        systems, ids = selection.system_ids, selection.package_ids
        return (
            self.time_bounds[0] <= format_entry_time(at) < self.time_bounds[1]
            and (self.document is None or self.document in (row["document_id"], row["sign"]))
            and (not self.kind or row["kind"] in list_values(self.kind))
            and (not self.event or row["event"] in list_values(self.event))
            and (ids is None or UUID(str(row["package_id"])) in ids)
            and (not systems or bool(systems & {context.system_id, context.receiving_system}))
            and (not selection.priorities or _get_priority(context) in selection.priorities)
            and (not selection.senders or _is_sender(selection.senders, row, context))
            and (not selection.recipients or _is_recipient(selection.recipients, row, context))
            and self._is_visible(context)
            and self._matches_offices(row, context, at)
        )

    def includes_office(self, office_id: str | None, code: str | None, at: datetime) -> bool:
        """Return whether a sender or recipient is among the selected offices, if there are any."""
        offices, branch = self.selection.offices, self.branch
        if offices and offices.includes(office_id, code):
            return True
        return branch.has_office(office_id or code or "", at) if branch else offices is None

    def _is_visible(self, context: LedgerEntryContext) -> bool:
        return (scope := self.scope) is None or (
            not scope.office_ids.isdisjoint((context.sender_office, context.office_id))
            or (context.accepted is False and context.system_id in scope.system_ids)
        )

    def _matches_offices(self, row: ExportRow, context: LedgerEntryContext, at: datetime) -> bool:
        offices, branch = self.selection.offices, None if self.scope else self.branch
        if offices and (_is_sender(offices, row, context) or _is_recipient(offices, row, context)):
            return True
        if not self.offices and branch is None:
            return offices is None
        own = (row["sender"], row["recipient"], row["served"], context.sender_office)
        names = {str(name) for name in (*own, context.office_id, *context.claimed) if name}
        if any(list_code_spellings(code) & names for code in self.offices):
            return True
        return branch is not None and any(branch.has_office(name, at) for name in names)


def list_values(chosen: str | Sequence[str] | None) -> Sequence[str]:
    """Return the alternatives in a field of a filter."""
    return [chosen] if isinstance(chosen, str) else chosen or ()


def _get_bound(at: date, days: int) -> datetime:
    if not isinstance(at, datetime):
        day = min(max(at, _FIRST_DAY), _LAST_DAY) + timedelta(days=days)
        at = datetime.combine(day, time(), VIETNAM_TIMEZONE)
    return at.astimezone(UTC)


def _get_priority(context: LedgerEntryContext) -> int | None:
    return None if context.accepted is None else context.priority or 0


def _is_sender(offices: OfficeSet, row: ExportRow, context: LedgerEntryContext) -> bool:
    return offices.includes(context.sender_office, context.sender or str(row["sender"] or ""))


def _is_recipient(offices: OfficeSet, row: ExportRow, context: LedgerEntryContext) -> bool:
    return (
        offices.includes(context.office_id, str(row["recipient"] or ""))
        or row["served"] in offices.ids  # the target of a redirection
        or any(map(offices.has_code, context.claimed))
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


def _unset_to_none(value: str | msgspec.UnsetType) -> str | None:
    return None if isinstance(value, msgspec.UnsetType) else value
