"""Settle the codes that the lines of a list mean before they are compared with the directory."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import datetime

from axis.directory.codes import full_code, other_form, readings_of, scheme_of
from axis.directory.office_rows import OfficeRow
from axis.directory.records import code_at, name_at, standing_at
from axis.directory.snapshot import Directory
from axis.directory.values import Level, Scheme, State, micros
from axis.errors import AxisError, Refusal
from axis.formats.spelling import comparable


def settle_codes(
    rows: Sequence[OfficeRow], directory: Directory
) -> tuple[list[OfficeRow], list[Refusal]]:
    """Return the rows with the codes that are meant, and a remark for each that lacked zeros.

    A code of digits whose scheme is not named belongs to the level of its office: ``6172`` of a
    commune is ``06172``, unless the directory has such an office under the short code.
    """
    settled, remarks = [], []
    for row in rows:
        code = "".join(row.code.split())
        if scheme_of(code.upper()) == Scheme.OTHER:
            code = row.code
        if code.isdecimal() and not row.line.cells.get("scheme"):
            code = full_code(code, row.level)
            if code != row.code and _has(directory, row.code, row.level):
                code = row.code
        elif not code.isupper() and scheme_of(code.upper()) != Scheme.OTHER:
            code = code.upper()
        if code != row.code and code.isdecimal():
            place = row.line.place("code")
            remark = AxisError("table.restored-zeros", place=place, got=row.code, code=code)
            remarks.append(remark.refusal)
        settled.append(row if code == row.code else replace(row, code=code, scheme=scheme_of(code)))
    return settled, remarks


def settle_parents(
    rows: Sequence[OfficeRow], directory: Directory, now: datetime
) -> list[OfficeRow]:
    """Return the rows with the codes of the offices above, which a list may call by their names."""
    settled = list(rows)
    codes = {row.code for row in rows}
    names: dict[str, set[str]] = {}
    for index, row in enumerate(rows):
        above = row.parent_code
        if not above or above in codes or directory.holders(above):
            continue
        meant = next((code for code in readings_of(above) if code in codes), "")
        if not meant and " " in above:
            for code, name in () if names else _names(rows, directory, micros(now)):
                names.setdefault(comparable(name), set()).add(code)
            named = names.get(comparable(above), set())
            meant = next(iter(named)) if len(named) == 1 else ""
        if meant:
            settled[index] = replace(row, parent_code=meant)
    return settled


def _names(rows: Sequence[OfficeRow], directory: Directory, t: int) -> Iterator[tuple[str, str]]:
    """Yield code and name of every office of the list and of the directory."""
    yield from ((row.code, row.name) for row in rows)
    for record in directory.records():
        standing = standing_at(record, t)
        if standing and standing.state != State.CLOSED:
            yield code_at(record, t), name_at(record, t)


def fold_forms(rows: Sequence[OfficeRow]) -> tuple[list[OfficeRow], list[Refusal]]:
    """Return each office once that the file has under both forms of its code, and a remark."""
    kept: list[OfficeRow] = []
    places: dict[str, int] = {}
    meant: dict[str, str] = {}
    remarks = []
    for row in rows:
        at = places.get(other_form(row.code))
        twin = None if at is None else kept[at]
        if at is None or twin is None or twin.end <= row.start or row.end <= twin.start:
            places[row.code] = len(kept)
            kept.append(row)
            continue
        codes = dict.fromkeys((*twin.other_codes, (row.scheme, row.code), *row.other_codes))
        codes.pop((twin.scheme, twin.code), None)
        kept[at] = replace(twin, other_codes=tuple(codes))
        meant[row.code] = twin.code
        place = row.line.place("code")
        remark = AxisError("directory.one-office", place=place, code=row.code, same=twin.code)
        remarks.append(remark.refusal)
    for index, row in enumerate(kept):
        if row.parent_code in meant:
            kept[index] = replace(row, parent_code=meant[row.parent_code])
    return kept, remarks


def _has(directory: Directory, code: str, level: Level) -> bool:
    records = (directory.record(f.office_id) for f in directory.holders(code) if f.code == code)
    return any(fact.level == level for record in records if record for fact in record.standings)
