"""Export the incoming and outgoing registers as XLSX or PDF files."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from datetime import date
from pathlib import Path

from adapters.agent.register_layout import (
    INCOMING_COLUMNS,
    OUTGOING_COLUMNS,
    RegisterCell,
    RegisterColumn,
    RegisterLayout,
)
from axis.errors import Lang


@dataclass(frozen=True, slots=True, kw_only=True)
class IncomingRegisterRow:
    """A document in the incoming register."""

    arrived_on: date
    number: int  #: the incoming number, which the office assigned
    author: str
    sign: str  #: the document number, such as 12/BC-UBND
    issued_on: date | None
    type_name: str
    subject: str
    handler: str
    forwarded_on: date | None
    remark: str


@dataclass(frozen=True, slots=True, kw_only=True)
class OutgoingRegisterRow:
    """A document in the outgoing register."""

    sign: str  #: the document number, such as 12/BC-UBND
    issued_on: date | None
    type_name: str
    subject: str
    signer: str
    recipients: str
    sent_on: date
    remark: str


@dataclass(frozen=True, slots=True, kw_only=True)
class RegisterHeading:
    """The office, period and language of a register."""

    office_name: str
    first_day: date
    last_day: date
    lang: Lang


def write_incoming_register(
    path: Path, heading: RegisterHeading, rows: Iterable[IncomingRegisterRow]
) -> None:
    """Write the incoming register in the format that the suffix of ``path`` names.

    The rows are read once and must be in the order of registration, because the cover names the
    first and the last one. If writing fails, the incomplete file is deleted.

    Raises:
        ValueError: the suffix is neither ``.xlsx`` nor ``.pdf``.
        AxisError: ``export.too-large``: the rows do not fit in an Excel sheet.
        OSError: the file cannot be written.
    """
    layout = _build_layout(heading, "incoming", INCOMING_COLUMNS, number_column=1)
    _write_register(path, layout, map(_list_incoming_cells, rows))


def write_outgoing_register(
    path: Path, heading: RegisterHeading, rows: Iterable[OutgoingRegisterRow]
) -> None:
    """Write the outgoing register. See :func:`write_incoming_register` for the rules and errors."""
    layout = _build_layout(heading, "outgoing", OUTGOING_COLUMNS, number_column=0)
    _write_register(path, layout, map(_list_outgoing_cells, rows))


def _list_incoming_cells(row: IncomingRegisterRow) -> list[RegisterCell]:
    return [
        row.arrived_on,
        row.number,
        row.author,
        row.sign,
        row.issued_on,
        _join_type_and_subject(row.type_name, row.subject),
        row.handler,
        row.forwarded_on,
        None,  # signature on receipt
        row.remark,
    ]


def _list_outgoing_cells(row: OutgoingRegisterRow) -> list[RegisterCell]:
    return [
        row.sign,
        row.issued_on,
        _join_type_and_subject(row.type_name, row.subject),
        row.signer,
        row.recipients,
        None,  # holder of the file copy
        None,  # number of copies
        row.sent_on,
        None,  # signature on receipt
        row.remark,
    ]


def _join_type_and_subject(type_name: str, subject: str) -> str:
    """Prefix a subject with the document type, unless the subject already begins with it."""
    type_name, subject = type_name.strip(), subject.strip()
    if not type_name or f"{subject} ".casefold().startswith(f"{type_name} ".casefold()):
        return subject
    return f"{type_name}: {subject}" if subject else type_name


def _build_layout(
    heading: RegisterHeading,
    title_key: str,
    columns: tuple[RegisterColumn, ...],
    *,
    number_column: int,
) -> RegisterLayout:
    return RegisterLayout(
        title_key=title_key,
        columns=columns,
        number_column=number_column,
        office_name=heading.office_name,
        first_day=heading.first_day,
        last_day=heading.last_day,
        lang=heading.lang,
    )


def _write_register(
    path: Path, layout: RegisterLayout, rows: Iterable[Sequence[RegisterCell]]
) -> None:
    """Write a register, importing only the library for its format."""
    suffix = path.suffix.lower()
    if suffix == ".xlsx":
        from adapters.agent.register_xlsx import write_register_xlsx as write
    elif suffix == ".pdf":
        from adapters.agent.register_pdf import write_register_pdf as write
    else:
        raise ValueError(f"cannot export a register as {path.name}; use the suffix .xlsx or .pdf")
    file, is_complete = path.open("wb"), False
    try:
        with file:
            write(file, layout, rows)
        is_complete = True
    finally:
        if not is_complete:
            path.unlink(missing_ok=True)
