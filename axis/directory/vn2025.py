"""Read and cross-check the three data files of the reorganisation of 1 July 2025.

===========================  ======================================================================
``provinces.csv``            the 63 provinces before and which of the 34 each became: codes of
                             QĐ 20/2020 as closed or kept by QĐ 09/2025, statistics codes before and
                             after QĐ 19/2025
``communes_2025.csv``        the 3,321 communes, wards and special zones, as of a later day
``commune_succession.csv``   the successor of each old commune: a line for each pair, so a divided
                             commune has several; an island district that had no communes is listed
                             with empty cells
===========================  ======================================================================

Some differences between the files are known and explained by a rule; these are counted. Any other
difference is a problem, and then nothing is imported.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from datetime import datetime
from typing import Final

from axis import VIETNAM_TIMEZONE
from axis.directory.codes import normalize_new_code
from axis.directory.values import to_micros
from axis.errors import AxisError
from axis.formats.problems import TableErrorCollector, TableLine
from axis.formats.reading import read_table
from axis.formats.spelling import is_same_name

PROVINCES_FILE: Final = "provinces.csv"
COMMUNES_FILE: Final = "communes_2025.csv"
SUCCESSION_FILE: Final = "commune_succession.csv"

COLUMNS_BY_FILE: Final[Mapping[str, tuple[str, ...]]] = {
    PROVINCES_FILE: (
        "old_h_code",
        "old_hdnd_k_code_inferred",
        "old_gso_code",
        "old_name",
        "new_h_code",
        "new_gso_code",
        "new_name_as_of_2026-08",
        "h_code_status_under_QD09_2025",
        "h_code_evidence",
    ),
    COMMUNES_FILE: (
        "commune_code",
        "full_name",
        "type",
        "province_gso_code",
        "province_name",
        "province_h_code",
    ),
    SUCCESSION_FILE: (
        "old_province_code",
        "old_district_code",
        "old_commune_code",
        "old_province",
        "old_district",
        "old_commune",
        "new_province_code",
        "new_commune_code",
        "new_province",
        "new_commune",
        "is_merged",
        "is_divided",
    ),
}
NEW_NAME_COLUMN: Final = "new_name_as_of_2026-08"

#: The day on which the reform takes effect.
REFORM_TIME: Final = to_micros(datetime(2025, 7, 1, tzinfo=VIETNAM_TIMEZONE))
#: Đồng Nai becomes a city and ten of its communes become wards (NQ 30/2026/QH16, 237/NQ-UBTVQH16).
DONG_NAI_CITY_TIME: Final = to_micros(datetime(2026, 4, 30, tzinfo=VIETNAM_TIMEZONE))
#: The day for which ``provinces.csv`` and ``communes_2025.csv`` give the names.
NAMES_AS_OF_TIME: Final = to_micros(datetime(2026, 8, 1, tzinfo=VIETNAM_TIMEZONE))

REFORM_LEGAL_BASIS: Final = "NQ 202/2025/QH15"
COMMUNES_LEGAL_BASIS: Final = "NQ 202/2025/QH15; QĐ 19/2025/QĐ-TTg"
CITY_LEGAL_BASIS: Final = "NQ 30/2026/QH16; 237/NQ-UBTVQH16"


@dataclass(frozen=True, slots=True)
class ReformDataFiles:
    """The contents of the three data files for Vietnam's 2025 administrative reform.

    The known discrepancies between the files are recorded too.
    """

    provinces: Sequence[TableLine]
    communes: Sequence[TableLine]
    succession: Sequence[TableLine]
    explained: Counter[str] = field(default_factory=Counter)
    #: code in the succession file → code in the list of communes, where they differ
    same_commune: dict[str, str] = field(default_factory=dict)


def read_reform_files(
    contents: Mapping[str, bytes], problems: TableErrorCollector
) -> ReformDataFiles:
    """Read and cross-check the data files for the 2025 administrative reform.

    Errors are added to ``problems``.
    """
    lines: dict[str, Sequence[TableLine]] = {}
    for name, columns in COLUMNS_BY_FILE.items():
        if name not in contents:
            problems.add(AxisError("directory.file-missing", file=name))
            continue
        filled = columns
        if name == SUCCESSION_FILE:
            filled = tuple(c for c in columns if c not in ("old_commune_code", "old_commune"))
        file_problems = TableErrorCollector()
        lines[name] = read_table(
            contents[name], file_problems, required=columns, filled=filled
        ).lines
        problems.add_from_file(file_problems, file=name)
    if problems:
        return ReformDataFiles((), (), ())
    files = ReformDataFiles(lines[PROVINCES_FILE], lines[COMMUNES_FILE], lines[SUCCESSION_FILE])
    for line in (*files.provinces, *files.communes, *files.succession):
        for code in (code for name, code in line.cells.items() if code and name.endswith("_code")):
            normalize_new_code(code)
    _check_provinces(files, problems)
    _check_communes(files, problems)
    _check_succession(files, problems)
    return files


def is_renamed_city(province: str, old: str, new: str) -> bool:
    """Return whether two place names differ only because Đồng Nai became a city.

    That change replaced the prefixes of the province's name and of some commune names.
    """
    return province.endswith("Đồng Nai") and is_same_name(
        old.removeprefix("Tỉnh ").removeprefix("Xã "),
        new.removeprefix("Thành phố ").removeprefix("Phường "),
    )


class _FileProblemCollector:
    """A collector that records the problems in one data file by line and column."""

    def __init__(self, file: str, problems: TableErrorCollector) -> None:
        self.file = file
        self.problems = problems

    def add_contradiction(self, line: TableLine, column: str, got: str, expected: str) -> None:
        self.problems.add(
            AxisError(
                "directory.contradiction",
                place=line.place(column),
                file=self.file,
                column=column,
                got=got,
                expected=expected,
            )
        )

    def add_duplicate(self, line: TableLine, column: str, code: str, first: TableLine) -> None:
        self.problems.add(
            AxisError(
                "directory.duplicate-code",
                place=line.place(column),
                file=self.file,
                code=code,
                first_line=first.number,
            )
        )

    def add_missing(self, line: TableLine, column: str, code: str) -> None:
        self.problems.add(
            AxisError(
                "directory.parent-missing", place=line.place(column), file=self.file, code=code
            )
        )


def _check_provinces(files: ReformDataFiles, problems: TableErrorCollector) -> None:
    notes = _FileProblemCollector(PROVINCES_FILE, problems)
    seen: dict[tuple[str, str], TableLine] = {}
    for line in files.provinces:
        for column in ("old_h_code", "old_gso_code"):
            code = line.cells[column]
            first = seen.setdefault((column, code), line)
            if first is not line:
                notes.add_duplicate(line, column, code, first)
    by_code = {line.cells["old_h_code"]: line for line in files.provinces}
    for line in files.provinces:
        cells = line.cells
        into = by_code.get(cells["new_h_code"])
        if into is None:
            notes.add_missing(line, "new_h_code", cells["new_h_code"])
            continue
        if into.cells["new_h_code"] != cells["new_h_code"]:
            notes.add_contradiction(
                line, "new_h_code", cells["new_h_code"], into.cells["new_h_code"]
            )
        for column in ("new_gso_code", NEW_NAME_COLUMN):
            if cells[column] != into.cells[column]:
                notes.add_contradiction(line, column, cells[column], into.cells[column])
    for line in files.provinces:
        cells = line.cells
        if cells["old_h_code"] != cells["new_h_code"]:
            files.explained["province merged into another"] += 1
            continue
        old, new = cells["old_name"], cells[NEW_NAME_COLUMN]
        if cells["old_gso_code"] != cells["new_gso_code"]:
            files.explained["province with a new statistics code, its seat's"] += 1
        if old == new:
            continue
        if is_same_name(old, new):
            files.explained["tone mark or capital written differently"] += 1
        elif is_renamed_city(old, old, new):
            files.explained["renamed on 2026-04-30"] += 1
        else:
            notes.add_contradiction(line, NEW_NAME_COLUMN, new, old)


def _check_communes(files: ReformDataFiles, problems: TableErrorCollector) -> None:
    notes = _FileProblemCollector(COMMUNES_FILE, problems)
    provinces = {line.cells["new_gso_code"]: line.cells for line in files.provinces}
    seen: dict[str, TableLine] = {}
    for line in files.communes:
        cells = line.cells
        first = seen.setdefault(cells["commune_code"], line)
        if first is not line:
            notes.add_duplicate(line, "commune_code", cells["commune_code"], first)
        province = provinces.get(cells["province_gso_code"])
        if province is None:
            notes.add_missing(line, "province_gso_code", cells["province_gso_code"])
            continue
        if province["new_h_code"] != cells["province_h_code"]:
            notes.add_contradiction(
                line, "province_h_code", cells["province_h_code"], province["new_h_code"]
            )
        if not is_same_name(province[NEW_NAME_COLUMN], cells["province_name"]):
            notes.add_contradiction(
                line, "province_name", cells["province_name"], province[NEW_NAME_COLUMN]
            )
        if not cells["full_name"].casefold().startswith(cells["type"].casefold()):
            notes.add_contradiction(line, "type", cells["type"], cells["full_name"])


def _check_succession(files: ReformDataFiles, problems: TableErrorCollector) -> None:
    notes = _FileProblemCollector(SUCCESSION_FILE, problems)
    old_provinces = {line.cells["old_gso_code"]: line.cells for line in files.provinces}
    communes = {line.cells["commune_code"]: line for line in files.communes}
    named = {
        (line.cells["province_gso_code"], line.cells["full_name"]): code
        for code, line in communes.items()
    }
    successor_codes = {line.cells["new_commune_code"] for line in files.succession}
    pairs: dict[tuple[str, str], TableLine] = {}
    successor_counts = Counter(
        line.cells["old_commune_code"]
        for line in files.succession
        if line.cells["old_commune_code"]
    )
    full = {
        line.cells["old_district_code"]
        for line in files.succession
        if line.cells["old_commune_code"]
    }
    names_seen: dict[tuple[str, str], str] = {}
    explained: set[str] = set()
    for line in files.succession:
        cells = line.cells
        old, new = cells["old_commune_code"], cells["new_commune_code"]
        first = pairs.setdefault((old or cells["old_district_code"], new), line)
        if first is not line:
            notes.add_duplicate(line, "old_commune_code", f"{old} → {new}", first)
        province = old_provinces.get(cells["old_province_code"])
        if province is None:
            notes.add_missing(line, "old_province_code", cells["old_province_code"])
            continue
        if province["new_gso_code"] != cells["new_province_code"]:
            notes.add_contradiction(
                line, "new_province_code", cells["new_province_code"], province["new_gso_code"]
            )
        if not is_same_name(cells["old_province"], province["old_name"]):
            notes.add_contradiction(
                line, "old_province", cells["old_province"], province["old_name"]
            )
        for kind, code, column in (
            ("district", cells["old_district_code"], "old_district"),
            ("old", old, "old_commune"),
            ("new", new, "new_commune"),
        ):
            before = names_seen.setdefault((kind, code), cells[column]) if code else cells[column]
            if before != cells[column]:
                notes.add_contradiction(line, column, cells[column], before)
        if (successor_counts[old] > 1) != (cells["is_divided"] == "True") and old:
            notes.add_contradiction(
                line, "is_divided", cells["is_divided"], str(successor_counts[old] > 1)
            )
        if bool(old) != bool(cells["old_commune"]) or (
            not old and cells["old_district_code"] in full
        ):
            notes.add_contradiction(
                line, "old_commune_code", old or "–", cells["old_commune"] or "–"
            )
        if not old:
            files.explained["island district without communes"] += 1
        if new in explained:
            continue
        explained.add(new)
        if new not in communes:
            same_code = named.get((cells["new_province_code"], cells["new_commune"]))
            if same_code is None or same_code in successor_codes:
                notes.add_missing(line, "new_commune_code", new)
                continue
            files.same_commune[new] = same_code
            files.explained["one commune under two codes, both kept"] += 1
        _check_commune_name(files, notes, line, communes[files.same_commune.get(new, new)])
    lacking = set(communes) - successor_codes - set(files.same_commune.values())
    for code in sorted(lacking):
        _FileProblemCollector(COMMUNES_FILE, problems).add_missing(
            communes[code], "commune_code", code
        )
    files.explained["commune divided, held until a rule is set"] += sum(
        count > 1 for count in successor_counts.values()
    )


def _check_commune_name(
    files: ReformDataFiles, notes: _FileProblemCollector, line: TableLine, commune: TableLine
) -> None:
    stated, listed = line.cells["new_commune"], commune.cells["full_name"]
    if stated == listed:
        return
    if is_same_name(stated, listed):
        files.explained["tone mark or capital written differently"] += 1
    elif is_renamed_city(line.cells["new_province"], stated, listed):
        files.explained["renamed on 2026-04-30"] += 1
    else:
        notes.add_contradiction(line, "new_commune", stated, listed)
