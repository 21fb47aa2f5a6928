"""Export offices as a CSV file or Excel workbook that can be imported again."""

from __future__ import annotations

import io
from collections.abc import Iterator
from datetime import datetime
from itertools import chain

from axis.directory.office_rows import OPTIONAL_OFFICE_COLUMNS, REQUIRED_OFFICE_COLUMNS
from axis.directory.records import find_valid_fact, get_office_at
from axis.directory.snapshot import Directory
from axis.directory.values import OfficeState, from_micros, to_micros
from axis.formats.writing import BYTE_ORDER_MARK, create_workbook, write_csv, write_sheet


def export_offices(directory: Directory, at: datetime, *, as_workbook: bool = False) -> bytes:
    """Export the offices that exist at a given time as CSV or as an Excel workbook.

    The CSV file is compatible with Excel.

    Closed and planned offices are omitted.
    """
    columns = [*REQUIRED_OFFICE_COLUMNS, *OPTIONAL_OFFICE_COLUMNS]
    rows = ([row[name] for name in columns] for row in _iter_office_rows(directory, at))
    if as_workbook:
        file = io.BytesIO()
        with create_workbook(file) as book:
            write_sheet(book, "offices", columns, rows, fixed=1)
        return file.getvalue()
    text = io.StringIO(newline="")
    text.write(BYTE_ORDER_MARK)
    write_csv(text, chain([columns], rows), line_end="\n")
    return text.getvalue().encode()


def _iter_office_rows(directory: Directory, at: datetime) -> Iterator[dict[str, str]]:
    t = to_micros(at)
    for record in directory.iter_records():
        office = get_office_at(record, t)
        if office.state in (OfficeState.CLOSED, OfficeState.PLANNED):
            continue
        codes = [fact for fact in record.codes if fact.start <= t < fact.end]
        first = next(fact for fact in codes if fact.code == office.code)
        parent = directory.get_office(office.parent_id, at) if office.parent_id else None
        start = from_micros(first.start)
        contact = find_valid_fact(record.contacts, t)
        yield {
            "code": office.code,
            "name": office.name,
            "level": office.level,
            "parent_code": parent.code if parent else "",
            "kind": office.kind,
            "scheme": first.scheme,
            "other_codes": " ".join(f"{f.scheme}:{f.code}" for f in codes if f is not first),
            "state": office.state,
            "valid_from": start.isoformat() if start else "",
            "valid_to": "",
            "email": contact.email if contact else "",
            "phone": contact.phone if contact else "",
            "address": contact.address if contact else "",
        }
