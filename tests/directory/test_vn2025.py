"""The real files of 1 July 2025: import, identical export, and a result for every old code."""

from __future__ import annotations

from collections import Counter
from datetime import UTC, datetime
from pathlib import Path

import pytest
import sqlalchemy as sa

from axis.directory.change import DirectoryChange, DirectoryFacts
from axis.directory.errors import DirectoryRefusedError
from axis.directory.national_list import ListedOffice
from axis.directory.snapshot import Directory
from axis.directory.values import HeldAddress, OfficeState, ResolvedAddress
from axis.directory.vn2025 import (
    COLUMNS_BY_FILE,
    COMMUNES_FILE,
    PROVINCES_FILE,
    SUCCESSION_FILE,
    ReformDataFiles,
    read_reform_files,
)
from axis.directory.vn2025_export import iter_source_rows
from axis.directory.vn2025_facts import iter_reform_facts
from axis.errors import AxisError
from axis.formats.problems import TableErrorCollector
from axis.services.peers.links import PeerRecord, add_peer
from axis.services.peers.office_list import apply_office_list
from axis.store.directory import load_directory
from axis.store.directory_source import export_vn2025_files, import_vn2025_files
from axis.store.engine import transaction

pytestmark = pytest.mark.system

SECOND_OF_JULY = datetime(2025, 7, 2, 3, tzinfo=UTC)
LAST_OF_JUNE = datetime(2025, 6, 30, 3, tzinfo=UTC)
TODAY = datetime(2026, 8, 1, tzinfo=UTC)


@pytest.fixture(scope="module")
def contents(shared: Path) -> dict[str, bytes]:
    return {name: (shared / "data" / "directory" / name).read_bytes() for name in COLUMNS_BY_FILE}


@pytest.fixture(scope="module")
def files(contents) -> ReformDataFiles:
    problems = TableErrorCollector()
    files = read_reform_files(contents, problems)
    assert not problems
    return files


@pytest.fixture(scope="module")
def directory(files) -> Directory:
    empty = Directory.build(0, DirectoryFacts())
    return empty.advance(DirectoryChange(added=tuple(iter_reform_facts(files))), 1)


def old_codes(files: ReformDataFiles) -> dict[str, str]:
    """Each old commune's code and the same code written in full."""
    return {
        cells["old_commune_code"]: ".".join(
            cells[f"old_{part}_code"] for part in ("province", "district", "commune")
        )
        for line in files.succession
        if (cells := line.cells)["old_commune_code"]
    }


def test_every_difference_between_the_files_is_explained(files):
    assert files.explained == {
        "commune divided, held until a rule is set": 471,
        "tone mark or capital written differently": 193,
        "province merged into another": 29,
        "renamed on 2026-04-30": 11,
        "province with a new statistics code, its seat's": 7,
        "island district without communes": 5,
        "one commune under two codes, both kept": 1,
    }


def test_a_code_that_a_form_refuses_is_refused(contents):
    changed = {name: data.replace(b"H02", b"../H02") for name, data in contents.items()}
    with pytest.raises(AxisError) as raised:
        read_reform_files(changed, TableErrorCollector())
    assert raised.value.code == "directory.bad-code"


def test_a_letter_to_every_old_commune_is_accounted_for(directory, files, capsys):
    """Documents for each of the 10,035 full codes of the old list are delivered or held."""
    counts: Counter[str] = Counter()
    for full in old_codes(files).values():
        before = directory.resolve(full, LAST_OF_JUNE)
        assert isinstance(before, ResolvedAddress)
        assert before.via == ()
        answer = directory.resolve(full, SECOND_OF_JULY)
        if isinstance(answer, HeldAddress):
            assert answer.reason == "divided"
            assert len(answer.candidates) >= 2
            counts["held: divided"] += 1
        else:
            assert (
                directory.get_office(answer.office_id, SECOND_OF_JULY).state == OfficeState.ACTIVE
            )
            assert directory.find(answer.code, SECOND_OF_JULY).office_id == answer.office_id
            kind = "the same office" if answer.office_id == before.office_id else "its successor"
            counts[f"served: {kind}"] += 1
    with capsys.disabled():
        print(f"\nold commune codes in full at 2025-07-02: {dict(counts)}")
    assert sum(counts.values()) == 10_035
    assert counts == {
        "served: its successor": 9_437,
        "served: the same office": 127,
        "held: divided": 471,
    }


def test_a_short_code_that_was_given_to_a_new_commune_names_the_new_one(directory, files, capsys):
    """A 5-digit code means its current holder; 151 of 471 split communes lost theirs."""
    counts: Counter[str] = Counter()
    for code in old_codes(files):
        answer = directory.resolve(code, SECOND_OF_JULY)
        if isinstance(answer, HeldAddress):
            counts["held: divided"] += 1
            continue
        former = answer.formerly
        counts["served: its successor"] += former is None and bool(answer.via)
        counts["served: the same office"] += former is None and not answer.via
        if former:
            counts["served: the new office that has the code now"] += 1
            record = directory.get_record(former)
            assert answer.office_id in {fact.successor_id for fact in record.successions}
    with capsys.disabled():
        print(f"\nold commune codes, 5 digits alone, at 2025-07-02: {dict(counts)}")
    assert sum(counts.values()) == 10_035
    assert counts["held: divided"] == 320


def test_every_office_of_today_is_found_by_its_codes(directory, files):
    for line in files.communes:
        cells = line.cells
        office = directory.find(cells["commune_code"], TODAY)
        province = directory.find(cells["province_h_code"], TODAY)
        assert office.level == "commune"
        assert office.parent_id == province.office_id
    levels = Counter(
        directory.get_office(record.office_id, TODAY).level
        for record in directory.iter_records()
        if directory.get_office(record.office_id, TODAY).state == OfficeState.ACTIVE
    )
    assert levels == {"provincial": 34, "commune": 3_321}


def test_the_country_before_the_reform_is_whole(directory):
    levels = Counter(
        office.level
        for record in directory.iter_records()
        if (office := directory.get_office(record.office_id, LAST_OF_JUNE)).state
        == OfficeState.ACTIVE
    )
    assert levels == {"provincial": 63, "district": 696, "commune": 10_035}


def test_closed_provinces_lead_to_the_one_that_kept_its_name(directory):
    for code in ("H62", "000.00.00.H28", "26", "H44"):
        assert directory.resolve(code, SECOND_OF_JULY).code == "H44"
    assert directory.resolve("91", LAST_OF_JUNE).code == "91"  # Kiên Giang
    assert directory.find("91", SECOND_OF_JULY).code == "H01"  # An Giang, by its seat
    assert directory.resolve("89", SECOND_OF_JULY).code == "H01"


def test_an_abolished_district_is_held_and_an_island_is_served(directory):
    assert directory.resolve("001", SECOND_OF_JULY).reason == "no-successor"
    served = directory.resolve("755", SECOND_OF_JULY)
    assert directory.get_office(served.office_id, SECOND_OF_JULY).name == "Đặc khu Côn Đảo"


def test_names_change_when_the_law_says(directory):
    assert directory.find("H19", SECOND_OF_JULY).name == "Tỉnh Đồng Nai"
    assert directory.find("H19", TODAY).name == "Thành phố Đồng Nai"
    assert directory.find("26368", SECOND_OF_JULY).name == "Xã Long Thành"
    assert directory.find("26368", TODAY).name == "Phường Long Thành"


def test_only_remarks_and_spellings_are_kept_beside_the_facts(directory, files):
    kept = Counter(
        (source.file, column)
        for source in iter_source_rows(directory, files)
        for column in source.rest
    )
    remarks = ("old_hdnd_k_code_inferred", "h_code_status_under_QD09_2025", "h_code_evidence")
    assert all(kept.pop((PROVINCES_FILE, column)) == 63 for column in remarks)
    assert kept == {(COMMUNES_FILE, "commune_code"): 1, (COMMUNES_FILE, "full_name"): 1}


@pytest.mark.slow
def test_the_files_are_recorded_and_given_back_to_the_byte(engine: sa.Engine, contents):
    done = import_vn2025_files(engine, contents, by="test", at=TODAY, dry_run=False)
    assert (done.provinces, done.communes, done.edges) == (63, 3_321, 10_602)
    assert (done.facts, done.version) == (103_079, 1)
    again = import_vn2025_files(engine, contents, by="test", at=TODAY, dry_run=False)
    assert (again.facts, again.version) == (0, 1)
    with transaction(engine) as connection:
        assert len(load_directory(connection)) == 13_988
        assert export_vn2025_files(connection) == contents
    other = contents[COMMUNES_FILE].replace(
        "Phường Hoàn Kiếm".encode(), "Phường Hoàn kiếm".encode(), 1
    )
    with pytest.raises(DirectoryRefusedError) as caught:
        import_vn2025_files(
            engine, {**contents, COMMUNES_FILE: other}, by="test", at=TODAY, dry_run=False
        )
    (problem,) = caught.value.problems
    assert (problem.code, problem.place.line) == ("directory.contradiction", 5)


@pytest.mark.parametrize(
    ("name", "old", "new", "code"),
    [
        (PROVINCES_FILE, "H02,K02,24", "H01,K02,24", "directory.duplicate-code"),
        (
            PROVINCES_FILE,
            "24,Tỉnh Bắc Giang,H05",
            "24,Tỉnh Bắc Giang,H99",
            "directory.parent-missing",
        ),
        (PROVINCES_FILE, "H01,91,Tỉnh An Giang", "H01,91,Tỉnh Giang An", "directory.contradiction"),
        (COMMUNES_FILE, "00004,Phường Ba Đình", "00008,Phường Ba Đình", "directory.duplicate-code"),
        (COMMUNES_FILE, "Phường,01,", "Phường,03,", "directory.parent-missing"),
        (COMMUNES_FILE, "Phường,01,", "Xã,01,", "directory.contradiction"),
        (SUCCESSION_FILE, "00097,Thành phố", "99999,Thành phố", "directory.parent-missing"),
        (SUCCESSION_FILE, "Phường Hồng Hà", "Phường Hà Hồng", "directory.contradiction"),
        (SUCCESSION_FILE, "True,True", "True,False", "directory.contradiction"),
        (SUCCESSION_FILE, "old_district_code", "district", "directory.wrong-columns"),
        (SUCCESSION_FILE, "00001,Thành phố", ",Thành phố", "directory.contradiction"),
    ],
)
@pytest.mark.slow
def test_a_contradiction_is_refused_with_its_place(contents, name, old, new, code):
    changed = {**contents, name: contents[name].replace(old.encode(), new.encode(), 1)}
    assert changed[name] != contents[name]
    problems = TableErrorCollector()
    read_reform_files(changed, problems)
    reported = problems.sorted()
    assert code in {problem.code for problem in reported}
    assert all(problem.place and problem.place.line for problem in reported)


def test_a_folder_without_one_of_the_files_is_refused(contents):
    problems = TableErrorCollector()
    read_reform_files({name: contents[name] for name in (PROVINCES_FILE, COMMUNES_FILE)}, problems)
    assert [problem.code for problem in problems.sorted()] == ["directory.file-missing"]


def test_codes_that_another_office_has_are_refused(sqlite_engine, contents):
    from axis.directory.importing import plan_office_import
    from axis.store.directory_changes import update_directory

    text = "code,name,level\n00004,Cơ quan khác,commune\n"
    update_directory(
        sqlite_engine,
        lambda directory: plan_office_import(directory, text.encode(), TODAY, source="x"),
        kind="import",
        by="test",
        at=TODAY,
    )
    with pytest.raises(DirectoryRefusedError) as caught:
        import_vn2025_files(sqlite_engine, contents, by="test", at=TODAY, dry_run=False)
    assert {problem.code for problem in caught.value.problems} == {"directory.code-taken"}


@pytest.mark.slow
def test_provinces_from_the_national_list_keep_their_ids(sqlite_engine: sa.Engine, contents):
    values = {"url": "http://vdxp.invalid", "token_file": "secret", "ca_file": None}
    link = PeerRecord(system_id="vdxp", added_at=TODAY, vxp_system_id="h41", **values)
    add_peer(sqlite_engine, link, name="VDXP", by="test")
    listed = [
        ListedOffice("000.00.00.H41", "UBND tỉnh Nghệ An"),
        ListedOffice("H49", "UBND tỉnh Quảng Ninh"),
        ListedOffice("H41.11", "UBND xã Một", "H41"),
    ]
    apply_office_list(sqlite_engine, "vdxp", listed, by="test", clock=lambda: TODAY)
    import_vn2025_files(sqlite_engine, contents, by="test", at=TODAY, dry_run=False)
    with transaction(sqlite_engine) as connection:
        directory = load_directory(connection)
        assert export_vn2025_files(connection) == contents
    province_id = directory.find("H41.11", TODAY).parent_id
    assert directory.find("H41", TODAY).office_id == province_id
    assert directory.get_office_system(province_id, TODAY).system_id == "vdxp"
    assert len(list(directory.iter_children(province_id, TODAY))) == 130 + 1
