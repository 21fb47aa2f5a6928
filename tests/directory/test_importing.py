"""Importing offices from CSV is atomic and idempotent, and reports every problem."""

from __future__ import annotations

from datetime import datetime

import pytest
from msgspec import structs

from axis.directory.change import DirectoryChange, DirectoryFacts
from axis.directory.errors import DirectoryRefusedError
from axis.directory.importing import plan_office_import
from axis.directory.snapshot import Directory
from axis.directory.values import CodeFact
from tests.support.directory import COUNTRY

EMPTY = Directory.build(0, DirectoryFacts())
HEADER = "code,name,level,parent_code,kind,scheme,other_codes,state,valid_from,valid_to\n"


def problems_of(text: str | bytes, now: datetime, directory: Directory = EMPTY) -> list[tuple]:
    data = text if isinstance(text, bytes) else text.encode()
    with pytest.raises(DirectoryRefusedError) as caught:
        plan_office_import(directory, data, now, source="offices.csv")
    assert caught.value.code == "directory.refused"
    assert caught.value.facts["count"] == len(caught.value.problems)
    return [
        (problem.code, problem.place and problem.place.line, problem.place and problem.place.column)
        for problem in caught.value.problems
    ]


def test_the_country_is_imported_with_codes_names_levels_and_parents(country, before):
    commune = country.find("H44.1", before)
    assert (commune.name, commune.level, commune.kind) == ("Xã Hy Cương", "commune", "committee")
    province = country.get_office(commune.parent_id, before)
    assert (province.code, province.name) == ("H44", "Tỉnh Phú Thọ")
    assert country.find("000.00.00.H44", before) == province
    assert country.find("25", before) == province
    assert country.find("G22", before).kind == "central-body"


def test_importing_again_is_no_change(country, before):
    plan = plan_office_import(country, COUNTRY.encode(), before, source="country.csv")
    assert not plan.change
    assert (plan.added, plan.unchanged) == (0, 5)


def test_a_byte_order_mark_and_crlf_are_no_difference(country, before):
    data = b"\xef\xbb\xbf" + COUNTRY.replace("\n", "\r\n").encode()
    assert not plan_office_import(country, data, before, source="country.csv").change


def test_lines_may_stand_in_any_order(before):
    lines = COUNTRY.splitlines()
    text = "\n".join([lines[0], *reversed(lines[1:])])
    plan = plan_office_import(EMPTY, text.encode(), before, source="x.csv")
    assert EMPTY.advance(plan.change, 1).find("H62.1", before).parent_id is not None


def test_an_encoding_that_cannot_be_told_is_refused_with_the_line(before):
    assert problems_of(b"code,name,level\nG22,V\xe3n,central\n", before) == [
        ("directory.wrong-encoding", 2, None)
    ]


@pytest.mark.parametrize(
    "header",
    ["code,name", "code,name,level,code", ""],
)
def test_wrong_columns_are_refused(header, before):
    assert problems_of(header + "\nG22,Văn phòng,central\n", before) == [
        ("directory.wrong-columns", 1, None)
    ]


def test_a_line_with_too_few_cells_is_refused(before):
    assert problems_of("code,name,level\nG22,Văn phòng\n", before) == [
        ("directory.wrong-columns", 2, 3)
    ]


def test_every_problem_is_listed_with_line_and_column(before):
    text = (
        HEADER
        + "G22,,central,,,,,,,\n"
        + "H01,Tỉnh,province,,,,,,,\n"
        + "H02,Tỉnh,provincial,H99,,,,,,\n"
        + "H03,Tỉnh,provincial,,village,,,,,\n"
        + "H04,Tỉnh,provincial,,,,statistics-04,,,\n"
        + "H05,Tỉnh,provincial,,,,,,2025-13-01,\n"
        + "H06,Tỉnh,provincial,,,,,,2025-07-01,2025-06-01\n"
        + "H07,Tỉnh A,provincial,,,,,,,\n"
        + "H07,Tỉnh B,provincial,,,,,,,\n"
    )
    assert problems_of(text, before) == [
        ("directory.missing-value", 2, 2),
        ("directory.unknown-value", 3, 3),
        ("directory.parent-missing", 4, 4),
        ("directory.unknown-value", 5, 5),
        ("directory.unknown-value", 6, 7),
        ("directory.unknown-value", 7, 9),
        ("directory.span-reversed", 8, 10),
        ("directory.duplicate-code", 10, 1),
    ]


def test_an_office_under_itself_is_refused(before):
    text = "code,name,level,parent_code\nA,A,central,C\nB,B,central,A\nC,C,central,B\n"
    assert problems_of(text, before) == [("directory.parent-cycle", 2, 4)]
    text = "code,name,level,parent_code\nA,A,central,A\n"
    assert problems_of(text, before) == [("directory.parent-cycle", 2, 4)]


def test_a_line_that_contradicts_the_directory_is_refused(country, before):
    text = COUNTRY.replace("Tỉnh Vĩnh Phúc", "Tỉnh Phúc Vĩnh").replace("H62.1,", "H62.2,")
    assert problems_of(text, before, country) == [("directory.differs", 4, 2)]


def test_a_code_of_another_office_is_refused(country, before):
    text = "code,name,level,other_codes\nH99,Tỉnh mới,provincial,statistics:25\n"
    assert problems_of(text, before, country) == [("directory.code-taken", 2, 4)]


def test_codes_may_follow_each_other_in_one_file(before, after):
    text = HEADER + ("05,Cũ,provincial,,,,,,,2025-07-01\n" + "05,Mới,provincial,,,,,,2025-07-01,\n")
    directory = EMPTY.advance(
        plan_office_import(EMPTY, text.encode(), before, source="x").change, 1
    )
    assert directory.find("05", before).name == "Cũ"
    assert directory.find("05", after).name == "Mới"


def test_both_forms_of_a_code_are_one_office(before):
    text = (
        "code,name,level,parent_code\n000.00.00.H41,Nghệ An,provincial,\n"
        "H41,Nghệ An,provincial,\n000.01.01.H41,Xã Kim Liên,commune,H41\n"
    )
    plan = plan_office_import(EMPTY, text.encode(), before, source="x")
    assert [remark.code for remark in plan.warnings] == ["directory.one-office"]
    both = EMPTY.advance(plan.change, 1)
    assert len(list(both.iter_records())) == plan.added == 2
    province = both.find("H41", before)
    assert both.find("000.00.00.H41", before) == province
    assert both.find("000.01.01.H41", before).parent_id == province.office_id
    assert not plan_office_import(both, text.encode(), before, source="x").change
    # A list that writes the other form finds the office, and so does an address.
    short = "code,name,level\nH41,Nghệ An,provincial\n"
    one = EMPTY.advance(plan_office_import(EMPTY, short.encode(), before, source="x").change, 1)
    again = plan_office_import(
        one, short.replace("H41", "000.00.00.H41").encode(), before, source="x"
    )
    assert (again.added, again.unchanged) == (0, 1)
    assert one.resolve("000.00.00.H41", before).office_id == one.find("H41", before).office_id
    assert one.find("000.00.01.H41", before) is None


def test_an_odd_code_is_a_warning_and_works(before):
    text = "code,name,level\nvxp.saas.03,Nền tảng,central\n"
    plan = plan_office_import(EMPTY, text.encode(), before, source="x")
    assert [warning.code for warning in plan.warnings] == ["directory.odd-code"]
    assert EMPTY.advance(plan.change, 1).find("vxp.saas.03", before) is not None


@pytest.mark.parametrize("code", ["../../agent", "a/b", "a\\b", ".x", "Hà", "a\x1bb", "x" * 65])
def test_an_import_refuses_the_codes_that_a_form_refuses(code, before):
    rows = f"{code},A,central,,,,,,,\nG1,B,central,,,,other:{code}2,,,\n"
    expected = [("directory.bad-code", 2, 1), ("directory.bad-code", 3, 7)]
    assert problems_of(HEADER + rows, before) == expected


def test_other_codes_are_stored_in_the_spelling_of_a_form(before):
    data = f"{HEADER}G1,B,central,,,,qd20:h14.1 other:abc,,,\n".encode()
    plan = plan_office_import(EMPTY, data, before, source="offices.csv")
    codes = [fact.code for fact in plan.change.added if isinstance(fact, CodeFact)]
    assert codes == ["G1", "H14.1", "abc"]


def test_codes_that_an_earlier_release_has_stored_can_be_imported_again(before):
    data = f"{HEADER}a-1,A,central,,,,other:a-2,,,\n".encode()
    change = plan_office_import(EMPTY, data, before, source="offices.csv").change
    facts = tuple(
        structs.replace(fact, code=fact.code.replace("-", "/")) if hasattr(fact, "code") else fact
        for fact in change.added
    )
    old = EMPTY.advance(DirectoryChange(added=facts), 1)
    data = data.replace(b"a-", b"a/") + b"G2,B,central,a/1,,,,,,\n"
    plan = plan_office_import(old, data, before, source="offices.csv")
    assert (plan.added, plan.unchanged) == (1, 1)
