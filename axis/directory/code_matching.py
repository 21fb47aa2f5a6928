"""Normalise the office codes in an imported list before comparing it with the directory."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from datetime import datetime

from axis.directory.codes import (
    get_equivalent_code,
    guess_code_scheme,
    list_code_corrections,
    normalize_new_code,
    restore_leading_zeros,
)
from axis.directory.office_rows import OfficeRow
from axis.directory.records import get_code_at, get_name_at, get_status_at
from axis.directory.snapshot import Directory
from axis.directory.values import CodeScheme, OfficeLevel, OfficeState, to_micros
from axis.errors import AxisError, Refusal
from axis.formats.problems import TableErrorCollector
from axis.formats.spelling import to_comparison_key


def normalize_codes(
    rows: Sequence[OfficeRow], directory: Directory, problems: TableErrorCollector | None = None
) -> tuple[list[OfficeRow], list[Refusal]]:
    """Normalise the office codes in imported rows, and add the invalid ones to ``problems``.

    Return the rows, and a warning for each code whose leading zeros were restored.

    A numeric code without a named scheme is padded for the level of its office. ``6172`` of a
    commune is ``06172``, unless the directory has such an office under the short code.
    """
    problems = TableErrorCollector() if problems is None else problems

    def check(row: OfficeRow, column: str, code: str) -> str:
        try:
            return normalize_new_code(code, directory.get_code_holders(code))
        except AxisError as error:
            problems.add_cell_error(row.line, column, error.code, got=code[:80])
            return code

    settled, remarks = [], []
    for row in problems.until_full(rows):
        code = "".join(row.code.split())
        if guess_code_scheme(code.upper()) == CodeScheme.OTHER:
            code = row.code
        if code.isdecimal() and not row.line.cells.get("scheme"):
            code = restore_leading_zeros(code, row.level)
            if code != row.code and _has_office_at_level(directory, row.code, row.level):
                code = row.code
        elif not code.isupper() and guess_code_scheme(code.upper()) != CodeScheme.OTHER:
            code = code.upper()
        if code != row.code and code.isdecimal():
            place = row.line.place("code")
            remark = AxisError("table.restored-zeros", place=place, got=row.code, code=code)
            remarks.append(remark.refusal)
        scheme = row.scheme if code == row.code else guess_code_scheme(code)
        others = tuple((kind, check(row, "other_codes", c)) for kind, c in row.other_codes)
        code = check(row, "code", code)
        settled.append(replace(row, code=code, scheme=scheme, other_codes=others))
    return settled, remarks


def resolve_parent_codes(
    rows: Sequence[OfficeRow], directory: Directory, now: datetime
) -> list[OfficeRow]:
    """Resolve the parent office in each imported row to an office code.

    A row may give its parent office by name.
    """
    settled = list(rows)
    codes = {row.code for row in rows}
    names: dict[str, set[str]] = {}
    for index, row in enumerate(rows):
        parent = row.parent_code
        if not parent or parent in codes or directory.get_code_holders(parent):
            continue
        resolved = next((code for code in list_code_corrections(parent) if code in codes), "")
        if not resolved and " " in parent:
            for code, name in () if names else _iter_office_names(rows, directory, to_micros(now)):
                names.setdefault(to_comparison_key(name), set()).add(code)
            named = names.get(to_comparison_key(parent), set())
            resolved = next(iter(named)) if len(named) == 1 else ""
        if resolved:
            settled[index] = replace(row, parent_code=resolved)
    return settled


def _iter_office_names(
    rows: Sequence[OfficeRow], directory: Directory, t: int
) -> Iterator[tuple[str, str]]:
    """Yield the codes and names of the imported offices and of all existing open offices."""
    yield from ((row.code, row.name) for row in rows)
    for record in directory.iter_records():
        standing = get_status_at(record, t)
        if standing and standing.state != OfficeState.CLOSED:
            yield get_code_at(record, t), get_name_at(record, t)


def merge_duplicate_code_forms(rows: Sequence[OfficeRow]) -> tuple[list[OfficeRow], list[Refusal]]:
    """Merge imported rows that list the same office under two equivalent codes.

    Return the rows, and a warning for each merge.
    """
    kept: list[OfficeRow] = []
    places: dict[str, int] = {}
    merged_codes: dict[str, str] = {}
    added: dict[int, list[tuple[CodeScheme, str]]] = {}
    remarks = []
    for row in rows:
        at = places.get(get_equivalent_code(row.code))
        duplicate = None if at is None else kept[at]
        if (
            at is None
            or duplicate is None
            or duplicate.end <= row.start
            or row.end <= duplicate.start
        ):
            places[row.code] = len(kept)
            kept.append(row)
            continue
        added.setdefault(at, []).extend(((row.scheme, row.code), *row.other_codes))
        merged_codes[row.code] = duplicate.code
        place = row.line.place("code")
        remark = AxisError("directory.one-office", place=place, code=row.code, same=duplicate.code)
        remarks.append(remark.refusal)
    for at, more in added.items():
        codes = dict.fromkeys((*kept[at].other_codes, *more))
        codes.pop((kept[at].scheme, kept[at].code), None)
        kept[at] = replace(kept[at], other_codes=tuple(codes))
    for index, row in enumerate(kept):
        if row.parent_code in merged_codes:
            kept[index] = replace(row, parent_code=merged_codes[row.parent_code])
    return kept, remarks


def _has_office_at_level(directory: Directory, code: str, level: OfficeLevel) -> bool:
    records = (
        directory.get_record(f.office_id)
        for f in directory.get_code_holders(code)
        if f.code == code
    )
    return any(fact.level == level for record in records if record for fact in record.standings)
