"""Compare a system's register with its deliveries in the database.

The register is a list as an office saves it. A line identifies a document by ``delivery_id``, by
``sha256`` of the exact bytes, or by ``document_id``; the first non-empty column is used. A register
without these columns, such as a book of incoming documents, is compared by number and notation.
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
#: Also the headings of the axis's own exports.
_NAMES: Final = {
    "delivery_id": "mã lượt gửi; mã lượt nhận",
    "sha256": "mã băm; mã băm gói tin; body",
    "document_id": "mã định danh văn bản; mã văn bản; mã định danh",
    "sign": "số, ký hiệu; số ký hiệu; số và ký hiệu; số hiệu",
    "subject": "trích yếu; trích yếu nội dung; nội dung",
}


class RegisterRefusedError(TableRefusedError):
    """A register cannot be read; ``problems`` says why."""

    code = "reconcile.unreadable"


class Difference(StrEnum):
    """The kinds of differences."""

    MISSING = "missing"  #: the axis has a confirmation, but the register has no line
    UNCONFIRMED = "unconfirmed"  #: in the register, but not confirmed to the axis yet
    NEVER_GIVEN = "never-given"  #: in the register, but recalled, held or ended by the axis
    UNKNOWN = "unknown"  #: in the register, but never delivered to this system
    TWICE = "twice"  #: two lines in the register for one delivery


@dataclass(frozen=True, slots=True, kw_only=True)
class Registered:
    """One line of an office's register."""

    line: int
    column: str
    value: str


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveredDocument:
    """One delivery to the system, from the database."""

    delivery_id: str
    sha256: str
    document_id: str
    sign: str | None
    address: str
    state: State


@dataclass(frozen=True, slots=True, kw_only=True)
class Comparison:
    """What a comparison found."""

    differences: list[Found]
    lines: int  #: in the register
    deliveries: int  #: to the system in the period
    remarks: tuple[Refusal, ...]  #: how the register was read


@dataclass(frozen=True, slots=True, kw_only=True)
class Found:
    """One difference."""

    difference: Difference
    name: str  #: its name in the register or at the axis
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
    """Compare a register with what was routed to the system in a period.

    Raises:
        RegisterRefusedError: the register cannot be read.
        DatabaseUnavailableError: the database cannot be reached.
    """
    lines, remarks = read_register(register, source=source)
    with transaction(engine) as connection:
        rows = given_to(connection, system_id, since=since, until=until)
    given = [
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
        differences=compare(lines, given),
        lines=len(lines),
        deliveries=len(given),
        remarks=remarks,
    )


def read_register(data: bytes, *, source: str) -> tuple[list[Registered], tuple[Refusal, ...]]:
    """Return the lines of a register, and remarks; lines without any known column are left out.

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
    """Return the differences: first those of the register, in the order of its lines. Pure."""
    known: dict[tuple[str, str], list[DeliveredDocument]] = {}
    for delivery in given:
        for column in (*_COLUMNS, "sign"):
            value = comparable(getattr(delivery, column) or "")
            known.setdefault((column, value), []).append(delivery)
    differences: list[Found] = []
    had: Counter[str] = Counter()
    for entry in register:
        matches = known.get((entry.column, comparable(entry.value)))
        if not matches:
            differences.append(_found(Difference.UNKNOWN, entry, None))
            continue
        # Several deliveries may have the same name; assign each line to one without a line yet.
        delivery = min(
            matches, key=lambda match: (had[match.delivery_id], match.state is not CONFIRMED)
        )
        had[delivery.delivery_id] += 1
        if had[delivery.delivery_id] > 1:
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
        if delivery.state is CONFIRMED and not had[delivery.delivery_id]
    ]
    return differences


CONFIRMED: Final = State.CONFIRMED
_ON_THEIR_WAY: Final = frozenset({State.ROUTED, State.OFFERED, State.FETCHED})


def _found(difference: Difference, entry: Registered, given: DeliveredDocument | None) -> Found:
    return Found(difference=difference, name=entry.value, line=entry.line, given=given)
