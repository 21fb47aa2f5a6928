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

from axis.delivery.states import State
from axis.errors import Refusal
from axis.formats.problems import Problems, TableRefusedError
from axis.formats.reading import read_table
from axis.formats.spelling import comparable
from axis.store.deliveries import given_to
from axis.store.engine import transaction

_COLUMNS: Final = ("delivery_id", "sha256", "document_id")
#: Alternative column headings, including the headings of the axis's own exports.
_NAMES: Final = {
    "delivery_id": "mã lượt gửi; mã lượt nhận",
    "sha256": "mã băm; mã băm gói tin; body",
    "document_id": "mã định danh văn bản; mã văn bản; mã định danh",
    "sign": "số, ký hiệu; số ký hiệu; số và ký hiệu; số hiệu",
    "subject": "trích yếu; trích yếu nội dung; nội dung",
}


class RegisterRefusedError(TableRefusedError):
    """A document register cannot be read; ``problems`` lists the reasons."""

    code = "reconcile.unreadable"


class Difference(StrEnum):
    """A kind of discrepancy between an office's register and the recorded deliveries."""

    MISSING = "missing"  #: the axis has a confirmation, but the register has no line
    UNCONFIRMED = "unconfirmed"  #: in the register, but not confirmed to the axis yet
    NEVER_GIVEN = "never-given"  #: in the register, but recalled, held or ended by the axis
    UNKNOWN = "unknown"  #: in the register, but never delivered to this system
    TWICE = "twice"  #: two lines in the register for one delivery


@dataclass(frozen=True, slots=True, kw_only=True)
class Registered:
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
    state: State


@dataclass(frozen=True, slots=True, kw_only=True)
class Comparison:
    """The result of comparing an office's register with the recorded deliveries."""

    differences: list[Found]
    lines: int  #: the number of lines in the register
    deliveries: int  #: the number of deliveries to the system in the period
    remarks: tuple[Refusal, ...]  #: notes on how the register was parsed


@dataclass(frozen=True, slots=True, kw_only=True)
class Found:
    """One discrepancy between an office's register and the recorded deliveries."""

    difference: Difference
    name: str  #: the document's identifier in the register or at the axis
    line: int | None  #: line number in the register
    given: DeliveredDocument | None


def reconcile(
    engine: sa.Engine,
    system_id: str,
    register: bytes,
    *,
    source: str,
    since: datetime | None,
    until: datetime | None,
) -> Comparison:
    """Compare a document register with the deliveries routed to a system in a period.

    Raises:
        RegisterRefusedError: the register cannot be read.
        DatabaseUnavailableError: the database cannot be reached.
    """
    lines, remarks = read_register(register, source=source)
    with transaction(engine) as connection:
        rows = given_to(connection, system_id, since=since, until=until)
    delivered = [
        DeliveredDocument(
            delivery_id=str(row.id),
            sha256=bytes(row.digest).hex(),
            document_id=row.document_id or "",
            sign=row.sign,
            address=row.address,
            state=State(row.state),
        )
        for row in rows
    ]
    return Comparison(
        differences=compare(lines, delivered),
        lines=len(lines),
        deliveries=len(delivered),
        remarks=remarks,
    )


def read_register(data: bytes, *, source: str) -> tuple[list[Registered], tuple[Refusal, ...]]:
    """Parse a document register, and return its lines and the parser's remarks.

    Lines without a value in any known column are omitted.

    Raises:
        RegisterRefusedError: it has no known column, or a line cannot be read.
    """
    problems = Problems()
    table = read_table(data, problems, one_of=_COLUMNS, optional=("sign", "subject"), names=_NAMES)
    if not table.columns:
        by_sign = Problems()
        other = read_table(data, by_sign, one_of=("sign",), optional=("subject",), names=_NAMES)
        if other.columns:
            table, problems = other, by_sign
    if problems:
        raise RegisterRefusedError.of(problems.sorted(), source=source)
    register = []
    for line in table.lines:
        column = next(name for name in (*_COLUMNS, "sign") if line.cells.get(name))
        register.append(Registered(line=line.number, column=column, value=line.cells[column]))
    return register, table.remarks


def compare(register: Sequence[Registered], given: Sequence[DeliveredDocument]) -> list[Found]:
    """Return the discrepancies between register lines and deliveries, in line order.

    Confirmed deliveries that are missing from the register come last.
    """
    known: dict[tuple[str, str], list[DeliveredDocument]] = {}
    for delivery in given:
        for column in (*_COLUMNS, "sign"):
            value = comparable(getattr(delivery, column) or "")
            known.setdefault((column, value), []).append(delivery)
    differences: list[Found] = []
    match_counts: Counter[str] = Counter()
    for entry in register:
        matches = known.get((entry.column, comparable(entry.value)))
        if not matches:
            differences.append(_found(Difference.UNKNOWN, entry, None))
            continue
        # Several deliveries may have the same name; assign each line to one without a line yet.
        delivery = min(
            matches, key=lambda match: (match_counts[match.delivery_id], match.state is not CONFIRMED)
        )
        match_counts[delivery.delivery_id] += 1
        if match_counts[delivery.delivery_id] > 1:
            differences.append(_found(Difference.TWICE, entry, delivery))
        elif delivery.state in _ON_THEIR_WAY:
            differences.append(_found(Difference.UNCONFIRMED, entry, delivery))
        elif delivery.state is not CONFIRMED:
            differences.append(_found(Difference.NEVER_GIVEN, entry, delivery))
    differences += [
        Found(
            difference=Difference.MISSING,
            name=delivery.sign or delivery.document_id or delivery.delivery_id,
            line=None,
            given=delivery,
        )
        for delivery in given
        if delivery.state is CONFIRMED and not match_counts[delivery.delivery_id]
    ]
    return differences


CONFIRMED: Final = State.CONFIRMED
_ON_THEIR_WAY: Final = frozenset({State.ROUTED, State.OFFERED, State.FETCHED})


def _found(difference: Difference, entry: Registered, given: DeliveredDocument | None) -> Found:
    return Found(difference=difference, name=entry.value, line=entry.line, given=given)
