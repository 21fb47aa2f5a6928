"""Derive directory facts from the data files of the 1 July 2025 reform.

- A province whose QĐ 20 code survives continues as the same office; the others are merged into it.
- A commune that was not merged continues under its province; all others close, and the new ones are
  founded on that day, even if a new one was given the code of an old one. From that day on the code
  belongs to the new one.
- The old communes also have the full code of the old list, ``01.001.00007`` (province, district,
  commune). It is never given to a new one, so it identifies the old one unambiguously.
- Districts close without a successor, except the islands that became special zones.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping

from axis.directory.office_rows import derive_office_id
from axis.directory.records import SnapshotFact
from axis.directory.values import (
    MAX_TIMESTAMP,
    MIN_TIMESTAMP,
    CodeFact,
    CodeScheme,
    NameFact,
    OfficeFact,
    OfficeKind,
    OfficeLevel,
    OfficeState,
    ParentFact,
    StandingFact,
    SuccessionFact,
    SuccessionKind,
)
from axis.directory.vn2025 import (
    CITY_LEGAL_BASIS,
    COMMUNES_LEGAL_BASIS,
    DONG_NAI_CITY_TIME,
    NEW_NAME_COLUMN,
    REFORM_LEGAL_BASIS,
    REFORM_TIME,
    ReformDataFiles,
    is_renamed_city,
)
from axis.formats.problems import TableLine


def iter_reform_facts(files: ReformDataFiles) -> Iterator[SnapshotFact]:
    """Yield the directory records derived from the 2025 administrative reform data."""
    yield from _iter_province_facts(files)
    yield from _iter_district_facts(files)
    yield from _iter_old_commune_facts(files)
    yield from _iter_new_commune_facts(files)
    yield from _iter_succession_facts(files)


def derive_province_key(h_code: str) -> str:
    """Derive the office id of an old or new province from its QĐ 20 code."""
    return derive_office_id(h_code, MIN_TIMESTAMP)


def derive_district_key(cells: Mapping[str, str]) -> str:
    """Derive the office id of the district named in a row of the succession file."""
    return derive_office_id(
        f"{cells['old_province_code']}.{cells['old_district_code']}", MIN_TIMESTAMP
    )


def derive_old_office_key(cells: Mapping[str, str]) -> str:
    """Derive the office id of the former commune named in a row of the succession file.

    For an island district, which has no communes, return the district's id.
    """
    if not cells["old_commune_code"]:
        return derive_district_key(cells)
    return derive_office_id(_format_full_code(cells), MIN_TIMESTAMP)


def derive_new_commune_keys(files: ReformDataFiles) -> dict[str, str]:
    """Map each new commune's code in the succession file to its office id."""
    keys = {}
    for line in files.succession:
        code = line.cells["new_commune_code"]
        continues = line.cells["is_merged"] == "False"
        keys[code] = (
            derive_old_office_key(line.cells) if continues else derive_office_id(code, REFORM_TIME)
        )
    for succession_code, listed in files.same_commune.items():
        keys[listed] = keys[succession_code]
    return keys


def _format_full_code(cells: Mapping[str, str]) -> str:
    return ".".join(cells[f"old_{part}_code"] for part in ("province", "district", "commune"))


def _iter_province_facts(files: ReformDataFiles) -> Iterator[SnapshotFact]:
    spelled = {line.cells["new_province_code"]: line.cells for line in files.succession}
    for line in files.provinces:
        cells = line.cells
        h, old_gso, new_gso = cells["old_h_code"], cells["old_gso_code"], cells["new_gso_code"]
        key = derive_province_key(h)
        yield OfficeFact(key, OfficeKind.COMMITTEE)
        survives = cells["new_h_code"] == h
        end = MAX_TIMESTAMP if survives else REFORM_TIME
        yield StandingFact(key, OfficeLevel.PROVINCIAL, OfficeState.ACTIVE, MIN_TIMESTAMP, end)
        yield CodeFact(key, h, CodeScheme.QD20, MIN_TIMESTAMP, end)
        yield CodeFact(key, f"000.00.00.{h}", CodeScheme.QCVN102, MIN_TIMESTAMP, end)
        if not survives:
            yield StandingFact(
                key, OfficeLevel.PROVINCIAL, OfficeState.CLOSED, REFORM_TIME, MAX_TIMESTAMP
            )
            yield NameFact(key, cells["old_name"], False, MIN_TIMESTAMP, MAX_TIMESTAMP)
            yield CodeFact(key, old_gso, CodeScheme.STATISTICS, MIN_TIMESTAMP, REFORM_TIME)
            continue
        reform_name = spelled[new_gso]["new_province"] if new_gso in spelled else cells["old_name"]
        yield from _iter_name_facts(
            key, cells["old_name"], reform_name, cells[NEW_NAME_COLUMN], cells["old_name"]
        )
        if old_gso == new_gso:
            yield CodeFact(key, old_gso, CodeScheme.STATISTICS, MIN_TIMESTAMP, MAX_TIMESTAMP)
        else:
            yield CodeFact(key, old_gso, CodeScheme.STATISTICS, MIN_TIMESTAMP, REFORM_TIME)
            yield CodeFact(key, new_gso, CodeScheme.STATISTICS, REFORM_TIME, MAX_TIMESTAMP)


def _iter_district_facts(files: ReformDataFiles) -> Iterator[SnapshotFact]:
    h_codes = {line.cells["old_gso_code"]: line.cells["old_h_code"] for line in files.provinces}
    seen: set[str] = set()
    for line in files.succession:
        cells = line.cells
        key = derive_district_key(cells)
        if key in seen:
            continue
        seen.add(key)
        yield OfficeFact(key, OfficeKind.COMMITTEE)
        yield StandingFact(
            key, OfficeLevel.DISTRICT, OfficeState.ACTIVE, MIN_TIMESTAMP, REFORM_TIME
        )
        yield StandingFact(
            key, OfficeLevel.DISTRICT, OfficeState.CLOSED, REFORM_TIME, MAX_TIMESTAMP
        )
        yield NameFact(key, cells["old_district"], False, MIN_TIMESTAMP, MAX_TIMESTAMP)
        path = f"{cells['old_province_code']}.{cells['old_district_code']}"
        for code in (cells["old_district_code"], path):
            yield CodeFact(key, code, CodeScheme.STATISTICS, MIN_TIMESTAMP, REFORM_TIME)
        yield ParentFact(
            key,
            derive_province_key(h_codes[cells["old_province_code"]]),
            MIN_TIMESTAMP,
            REFORM_TIME,
        )
        if cells["old_commune_code"]:
            yield SuccessionFact(
                key, f"vn2025-{path}", SuccessionKind.CLOSE, None, REFORM_TIME, REFORM_LEGAL_BASIS
            )


def _iter_old_commune_facts(files: ReformDataFiles) -> Iterator[SnapshotFact]:
    seen: set[str] = set()
    for line in files.succession:
        cells = line.cells
        key, code = derive_old_office_key(cells), cells["old_commune_code"]
        if key in seen or not code:
            continue
        seen.add(key)
        yield OfficeFact(key, OfficeKind.COMMITTEE)
        yield CodeFact(
            key, _format_full_code(cells), CodeScheme.STATISTICS, MIN_TIMESTAMP, REFORM_TIME
        )
        yield ParentFact(key, derive_district_key(cells), MIN_TIMESTAMP, REFORM_TIME)
        if cells["is_merged"] == "False":  # continues: see _new_communes
            continue
        yield StandingFact(key, OfficeLevel.COMMUNE, OfficeState.ACTIVE, MIN_TIMESTAMP, REFORM_TIME)
        yield StandingFact(key, OfficeLevel.COMMUNE, OfficeState.CLOSED, REFORM_TIME, MAX_TIMESTAMP)
        yield NameFact(key, cells["old_commune"], False, MIN_TIMESTAMP, MAX_TIMESTAMP)
        yield CodeFact(key, code, CodeScheme.STATISTICS, MIN_TIMESTAMP, REFORM_TIME)


def _iter_new_commune_facts(files: ReformDataFiles) -> Iterator[SnapshotFact]:
    lines: dict[str, TableLine] = {}
    for line in files.succession:
        code = line.cells["new_commune_code"]
        lines.setdefault(files.same_commune.get(code, code), line)
    other_code = {listed: succession_code for succession_code, listed in files.same_commune.items()}
    keys = derive_new_commune_keys(files)
    for commune in files.communes:
        code = commune.cells["commune_code"]
        cells = lines[code].cells
        key = keys[code]
        continues = cells["is_merged"] == "False"
        start = MIN_TIMESTAMP if continues else REFORM_TIME
        if not continues:
            yield OfficeFact(key, OfficeKind.COMMITTEE)
        yield StandingFact(key, OfficeLevel.COMMUNE, OfficeState.ACTIVE, start, MAX_TIMESTAMP)
        before = cells["old_commune"] if continues else None
        listed = commune.cells["full_name"]
        yield from _iter_name_facts(
            key, before, cells["new_commune"], listed, cells["new_province"]
        )
        if continues and cells["old_commune_code"] != code:
            yield CodeFact(
                key, cells["old_commune_code"], CodeScheme.STATISTICS, MIN_TIMESTAMP, REFORM_TIME
            )
            start = REFORM_TIME
        yield CodeFact(key, code, CodeScheme.STATISTICS, start, MAX_TIMESTAMP)
        if code in other_code:
            yield CodeFact(key, other_code[code], CodeScheme.STATISTICS, REFORM_TIME, MAX_TIMESTAMP)
        yield ParentFact(
            key, derive_province_key(commune.cells["province_h_code"]), REFORM_TIME, MAX_TIMESTAMP
        )


def _iter_name_facts(
    key: str, before: str | None, reform_name: str, listed: str, province: str
) -> Iterator[NameFact | SuccessionFact]:
    """Yield the name records for an office that exists after the 2025 reform.

    ``reform_name`` is its name on the day of the reform. ``listed`` is its name a year later, which
    may be another spelling, or a new name as a city or ward.
    """
    renamed = (
        reform_name != listed
        and is_renamed_city(province, reform_name, listed)
        and reform_name[:2] != listed[:2]
    )
    official = reform_name if renamed else _capitalize_first(listed)
    if before == official:
        start = MIN_TIMESTAMP
    else:
        start = REFORM_TIME
        if before is not None:
            yield NameFact(key, before, False, MIN_TIMESTAMP, REFORM_TIME)
            yield SuccessionFact(
                key,
                f"vn2025-name-{key}",
                SuccessionKind.RENAME,
                key,
                REFORM_TIME,
                COMMUNES_LEGAL_BASIS,
            )
    if before is None:
        start = REFORM_TIME
    yield NameFact(key, official, False, start, DONG_NAI_CITY_TIME if renamed else MAX_TIMESTAMP)
    if renamed:
        yield NameFact(key, listed, False, DONG_NAI_CITY_TIME, MAX_TIMESTAMP)
        yield SuccessionFact(
            key,
            f"vn2026-name-{key}",
            SuccessionKind.RENAME,
            key,
            DONG_NAI_CITY_TIME,
            CITY_LEGAL_BASIS,
        )
    elif reform_name != official:
        yield NameFact(key, reform_name, True, REFORM_TIME, MAX_TIMESTAMP)


def _iter_succession_facts(files: ReformDataFiles) -> Iterator[SuccessionFact]:
    for line in files.provinces:
        cells = line.cells
        old, new = cells["old_h_code"], cells["new_h_code"]
        succession_id = f"vn2025-{new}"
        if old != new:
            into = derive_province_key(new)
            yield SuccessionFact(
                derive_province_key(old),
                succession_id,
                SuccessionKind.MERGE,
                into,
                REFORM_TIME,
                REFORM_LEGAL_BASIS,
            )
        elif cells["old_gso_code"] != cells["new_gso_code"]:
            key = derive_province_key(old)
            basis = "QĐ 19/2025/QĐ-TTg"
            yield SuccessionFact(
                key, f"{succession_id}-code", SuccessionKind.RECODE, key, REFORM_TIME, basis
            )
    keys = derive_new_commune_keys(files)
    for line in files.succession:
        cells = line.cells
        code = cells["new_commune_code"]
        kind = SuccessionKind.MERGE
        if cells["is_divided"] == "True":
            kind = SuccessionKind.SPLIT
        elif cells["is_merged"] == "False":
            kind = SuccessionKind.MOVE
        succession_id = hashlib.sha256(f"vn2025|{code}".encode()).hexdigest()[:20]
        yield SuccessionFact(
            derive_old_office_key(cells),
            succession_id,
            kind,
            keys[code],
            REFORM_TIME,
            COMMUNES_LEGAL_BASIS,
        )


def _capitalize_first(name: str) -> str:
    return name[:1].upper() + name[1:]
