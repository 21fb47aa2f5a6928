"""Compare an office's document register with the deliveries to its system.

The register is a table as the office saves it. A line identifies a document by ``delivery_id``, by
the ``sha256`` of its exact bytes, or by ``document_id``. The first non-empty column is used. A
register without these columns, such as a book of incoming documents, is compared by number and
notation.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from typing import Final

import sqlalchemy as sa

from axis.delivery.transport.states import DeliveryState
from axis.errors import Refusal
from axis.formats.problems import TableErrorCollector, TableRefusedError
from axis.formats.reading import read_table
from axis.formats.spelling import to_comparison_key
from axis.store.engine import transaction
from axis.store.mailbox import list_system_deliveries

_ID_COLUMNS: Final = ("delivery_id", "sha256", "document_id")
#: Alternative column headings, including the headings of the axis's own exports.
_COLUMN_ALIASES: Final = {
    "delivery_id": "mã lượt gửi; mã lượt nhận",
    "sha256": "mã băm; mã băm gói tin; body",
    "document_id": "mã định danh văn bản; mã văn bản; mã định danh",
    "sign": "số, ký hiệu; số ký hiệu; số và ký hiệu; số hiệu",
    "subject": "trích yếu; trích yếu nội dung; nội dung",
}


class RegisterRefusedError(TableRefusedError):
    """Raised when an office's document register file cannot be parsed.

    ``problems`` lists the reasons.
    """

    code = "reconcile.unreadable"


class DiscrepancyKind(StrEnum):
    """A kind of discrepancy between an office's register and the recorded deliveries."""

    MISSING = "missing"  #: the axis has a confirmation, but the register has no line
    UNCONFIRMED = "unconfirmed"  #: in the register, but not confirmed to the axis yet
    NEVER_GIVEN = "never-given"  #: in the register, but recalled, held or ended by the axis
    UNKNOWN = "unknown"  #: in the register, but never delivered to this system
    TWICE = "twice"  #: two lines in the register for one delivery


@dataclass(frozen=True, slots=True, kw_only=True)
class RegisterLine:
    """One line of an office's document register."""

    line: int
    column: str
    value: str


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveredDocument:
    """A delivery as recorded in the database, for comparison with an office's register."""

    delivery_id: str
    sha256: str
    document_id: str
    sign: str | None
    address: str
    state: DeliveryState


@dataclass(frozen=True, slots=True, kw_only=True)
class ReconciliationResult:
    """The result of comparing an office's register with the recorded deliveries."""

    differences: list[RegisterDiscrepancy]
    lines: int  #: the number of lines in the register
    deliveries: int  #: the number of deliveries to the system in the period
    remarks: tuple[Refusal, ...]  #: notes on how the register was parsed


@dataclass(frozen=True, slots=True, kw_only=True)
class RegisterDiscrepancy:
    """One discrepancy between an office's register and the recorded deliveries."""

    difference: DiscrepancyKind
    name: str  #: the document's identifier in the register or at the axis
    line: int | None  #: line number in the register
    given: DeliveredDocument | None


def reconcile_register(
    engine: sa.Engine,
    system_id: str,
    register: bytes,
    *,
    source: str,
    since: datetime | None,
    until: datetime | None,
) -> ReconciliationResult:
    """Compare a document register with a system's deliveries for a given period.

    Raises:
        RegisterRefusedError: the register cannot be read.
        DatabaseUnavailableError: the database cannot be reached.
    """
    lines, remarks = read_register(register, source=source)
    with transaction(engine) as connection:
        rows = list_system_deliveries(connection, system_id, since=since, until=until)
    delivered = [
        DeliveredDocument(
            delivery_id=str(row.id),
            sha256=bytes(row.digest).hex(),
            document_id=row.document_id or "",
            sign=row.sign,
            address=row.address,
            state=DeliveryState(row.state),
        )
        for row in rows
    ]
    return ReconciliationResult(
        differences=find_discrepancies(lines, delivered),
        lines=len(lines),
        deliveries=len(delivered),
        remarks=remarks,
    )


def read_register(data: bytes, *, source: str) -> tuple[list[RegisterLine], tuple[Refusal, ...]]:
    """Parse a document register and return its lines and any warnings.

    Lines without a value in any known column are omitted.

    Raises:
        RegisterRefusedError: it has no known column, or a line cannot be read.
    """
    problems = TableErrorCollector()
    table = read_table(
        data, problems, one_of=_ID_COLUMNS, optional=("sign", "subject"), names=_COLUMN_ALIASES
    )
    if not table.columns:
        by_sign = TableErrorCollector()
        other = read_table(
            data, by_sign, one_of=("sign",), optional=("subject",), names=_COLUMN_ALIASES
        )
        if other.columns:
            table, problems = other, by_sign
    if problems:
        raise RegisterRefusedError.from_problems(problems.sorted(), source=source)
    register = []
    for line in table.lines:
        column = next(name for name in (*_ID_COLUMNS, "sign") if line.cells.get(name))
        register.append(RegisterLine(line=line.number, column=column, value=line.cells[column]))
    return register, table.remarks


def find_discrepancies(
    register: Sequence[RegisterLine], given: Sequence[DeliveredDocument]
) -> list[RegisterDiscrepancy]:
    """Return the discrepancies between register lines and deliveries, in line order.

    Confirmed deliveries that are missing from the register come last.
    """
    known: dict[tuple[str, str], list[DeliveredDocument]] = {}
    for delivery in given:
        for column in (*_ID_COLUMNS, "sign"):
            value = to_comparison_key(getattr(delivery, column) or "")
            known.setdefault((column, value), []).append(delivery)
    differences: list[RegisterDiscrepancy] = []
    match_counts: Counter[str] = Counter()
    for entry in register:
        matches = known.get((entry.column, to_comparison_key(entry.value)))
        if not matches:
            differences.append(_build_discrepancy(DiscrepancyKind.UNKNOWN, entry, None))
            continue
        # Several deliveries may have the same name; assign each line to one without a line yet.
        delivery = min(
            matches,
            key=lambda match: (match_counts[match.delivery_id], match.state is not CONFIRMED),
        )
        match_counts[delivery.delivery_id] += 1
        if match_counts[delivery.delivery_id] > 1:
            differences.append(_build_discrepancy(DiscrepancyKind.TWICE, entry, delivery))
        elif delivery.state in _IN_TRANSIT_STATES:
            differences.append(_build_discrepancy(DiscrepancyKind.UNCONFIRMED, entry, delivery))
        elif delivery.state is not CONFIRMED:
            differences.append(_build_discrepancy(DiscrepancyKind.NEVER_GIVEN, entry, delivery))
    differences += [
        RegisterDiscrepancy(
            difference=DiscrepancyKind.MISSING,
            name=delivery.sign or delivery.document_id or delivery.delivery_id,
            line=None,
            given=delivery,
        )
        for delivery in given
        if delivery.state is CONFIRMED and not match_counts[delivery.delivery_id]
    ]
    return differences


CONFIRMED: Final = DeliveryState.CONFIRMED
_IN_TRANSIT_STATES: Final = frozenset(
    {DeliveryState.ROUTED, DeliveryState.OFFERED, DeliveryState.FETCHED}
)


def _build_discrepancy(
    difference: DiscrepancyKind, entry: RegisterLine, given: DeliveredDocument | None
) -> RegisterDiscrepancy:
    return RegisterDiscrepancy(
        difference=difference, name=entry.value, line=entry.line, given=given
    )
