"""Export the data files of the 1 July 2025 reform, byte for byte as they were imported.

The cells come from the directory: codes and names of the offices at the dates of the files. In
addition, the axis stores the order of the lines and the cells that are not facts: remarks about
evidence, inferred codes, and alternative spellings.
"""

from __future__ import annotations

import io
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain

from axis.directory.records import OfficeRecord, get_name_at
from axis.directory.snapshot import Directory
from axis.directory.values import CodeScheme
from axis.directory.vn2025 import (
    COLUMNS_BY_FILE,
    COMMUNES_FILE,
    NAMES_AS_OF_TIME,
    NEW_NAME_COLUMN,
    PROVINCES_FILE,
    REFORM_TIME,
    SUCCESSION_FILE,
    ReformDataFiles,
)
from axis.directory.vn2025_facts import (
    derive_district_key,
    derive_new_commune_keys,
    derive_old_office_key,
    derive_province_key,
)
from axis.formats.problems import TableLine
from axis.formats.writing import write_csv

BEFORE_REFORM_TIME = REFORM_TIME - 1


@dataclass(frozen=True, slots=True, kw_only=True)
class ImportedSourceRow:
    """The data needed to reconstruct one row of an imported file.

    It consists of the row's offices and the cells that cannot be derived from the directory.
    """

    file: str
    line: int  #: 1 is the header
    offices: Mapping[str, str]
    rest: Mapping[str, str] = field(default_factory=dict)


def iter_source_rows(
    directory: Directory, files: ReformDataFiles, ids: Mapping[str, str] | None = None
) -> Iterator[ImportedSourceRow]:
    """Yield the extra data that reconstructs each imported row. ``ids`` replaces derived ids."""
    for name, line, keys in _iter_rows_with_offices(files):
        offices = {role: (ids or {}).get(key, key) for role, key in keys.items()}
        derived = _derive_cells(directory, name, offices)
        rest = {key: cell for key, cell in line.cells.items() if derived.get(key) != cell}
        yield ImportedSourceRow(file=name, line=line.number, offices=offices, rest=rest)


def export_reform_rows(
    directory: Directory, sources: Iterable[ImportedSourceRow]
) -> dict[str, list[dict[str, str]]]:
    """Rebuild the rows of each imported data file, in their original order."""
    rows: dict[str, list[dict[str, str]]] = {name: [] for name in COLUMNS_BY_FILE}
    for source in sources:
        rows[source.file].append(
            {**_derive_cells(directory, source.file, source.offices), **source.rest}
        )
    return rows


def encode_csv_rows(columns: Sequence[str], rows: Iterable[Mapping[str, str]]) -> bytes:
    """Encode rows as CSV in the same format as the imported files.

    The format is UTF-8 without a byte order mark, with CRLF line endings.
    """
    text = io.StringIO(newline="")
    write_csv(text, chain([columns], ([row.get(name, "") for name in columns] for row in rows)))
    return text.getvalue().encode()


def _iter_rows_with_offices(
    files: ReformDataFiles,
) -> Iterator[tuple[str, TableLine, dict[str, str]]]:
    keys = derive_new_commune_keys(files)
    for line in files.provinces:
        old, new = line.cells["old_h_code"], line.cells["new_h_code"]
        yield (
            PROVINCES_FILE,
            line,
            {"old": derive_province_key(old), "new": derive_province_key(new)},
        )
    for line in files.communes:
        yield COMMUNES_FILE, line, {"office": keys[line.cells["commune_code"]]}
    for line in files.succession:
        offices = {
            "old": derive_old_office_key(line.cells),
            "district": derive_district_key(line.cells),
            "new": keys[line.cells["new_commune_code"]],
        }
        yield SUCCESSION_FILE, line, offices


def _derive_cells(directory: Directory, file: str, offices: Mapping[str, str]) -> dict[str, str]:
    records = {role: directory.get_record(key) for role, key in offices.items()}
    by_role = {role: record for role, record in records.items() if record is not None}
    if len(by_role) < len(offices):
        return {}
    if file == PROVINCES_FILE:
        return _derive_province_cells(by_role["old"], by_role["new"])
    if file == COMMUNES_FILE:
        return _derive_commune_cells(directory, by_role["office"])
    return _derive_succession_cells(directory, by_role)


def _derive_province_cells(old: OfficeRecord, new: OfficeRecord) -> dict[str, str]:
    return {
        "old_h_code": _get_code(old, CodeScheme.QD20, BEFORE_REFORM_TIME),
        "old_gso_code": _get_code(old, CodeScheme.STATISTICS, BEFORE_REFORM_TIME),
        "old_name": get_name_at(old, BEFORE_REFORM_TIME),
        "new_h_code": _get_code(new, CodeScheme.QD20, REFORM_TIME),
        "new_gso_code": _get_code(new, CodeScheme.STATISTICS, REFORM_TIME),
        NEW_NAME_COLUMN: get_name_at(new, NAMES_AS_OF_TIME),
    }


def _derive_commune_cells(directory: Directory, record: OfficeRecord) -> dict[str, str]:
    province = _get_parent(directory, record, REFORM_TIME)
    name = get_name_at(record, NAMES_AS_OF_TIME)
    kind = "Đặc khu" if name.startswith("Đặc khu") else name.partition(" ")[0]
    return {
        "commune_code": _get_code(record, CodeScheme.STATISTICS, REFORM_TIME),
        "full_name": name,
        "type": kind,
        "province_gso_code": _get_code(province, CodeScheme.STATISTICS, REFORM_TIME),
        "province_name": get_name_at(province, NAMES_AS_OF_TIME) if province else "",
        "province_h_code": _get_code(province, CodeScheme.QD20, REFORM_TIME),
    }


def _derive_succession_cells(
    directory: Directory, by_role: Mapping[str, OfficeRecord]
) -> dict[str, str]:
    old, new, district = by_role["old"], by_role["new"], by_role["district"]
    before, after = (
        _get_parent(directory, district, BEFORE_REFORM_TIME),
        _get_parent(directory, new, REFORM_TIME),
    )
    successors = {fact.successor_id for fact in old.successions if fact.effective == REFORM_TIME}
    alone = old.office_id == district.office_id
    return {
        "old_province_code": _get_code(before, CodeScheme.STATISTICS, BEFORE_REFORM_TIME),
        "old_district_code": _get_code(district, CodeScheme.STATISTICS, BEFORE_REFORM_TIME),
        "old_commune_code": ""
        if alone
        else _get_code(old, CodeScheme.STATISTICS, BEFORE_REFORM_TIME),
        "old_province": get_name_at(before, BEFORE_REFORM_TIME) if before else "",
        "old_district": get_name_at(district, BEFORE_REFORM_TIME),
        "old_commune": "" if alone else get_name_at(old, BEFORE_REFORM_TIME),
        "new_province_code": _get_code(after, CodeScheme.STATISTICS, REFORM_TIME),
        "new_commune_code": _get_code(new, CodeScheme.STATISTICS, REFORM_TIME),
        "new_province": _get_succession_file_name(after) if after else "",
        "new_commune": _get_succession_file_name(new),
        "is_merged": str(old.office_id != new.office_id),
        "is_divided": str(len(successors) > 1),
    }


def _get_succession_file_name(record: OfficeRecord) -> str:
    """Return an office's name as it is spelled in ``commune_succession.csv``."""
    for fact in record.names:
        if fact.variant and fact.start == REFORM_TIME:
            return fact.name
    return get_name_at(record, REFORM_TIME)


def _get_parent(directory: Directory, record: OfficeRecord, t: int) -> OfficeRecord | None:
    for fact in record.parents:
        if fact.start <= t < fact.end:
            return directory.get_record(fact.parent_id)
    return None


def _get_code(record: OfficeRecord | None, scheme: CodeScheme, t: int) -> str:
    """Return an office's shortest code in a numbering scheme at the given time."""
    if record is None:
        return ""
    codes = [f.code for f in record.codes if f.scheme == scheme and f.start <= t < f.end]
    return min(codes, key=len, default="")
