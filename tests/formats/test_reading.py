"""A list of offices is understood in every form in which people save it, or the cause is named."""

from __future__ import annotations

import io
import unicodedata
import zipfile
from datetime import UTC, date, datetime
from pathlib import Path

import openpyxl
import pytest

from axis.directory.change import DirectoryFacts
from axis.directory.errors import DirectoryRefusedError
from axis.directory.importing import OfficeImportPlan, plan_office_import
from axis.directory.snapshot import Directory
from axis.errors import AxisError
from axis.formats.old_fonts import LEGACY_CONVERSIONS
from axis.formats.problems import TableErrorCollector
from axis.formats.reading import read_table, read_table_file

EMPTY = Directory.build(0, DirectoryFacts())
NOW = datetime(2025, 12, 1, tzinfo=UTC)

#: The same two offices, as a list and as code, name, level and first day.
LIST = """\
code,name,level,parent_code,valid_from
H71,UBND tỉnh Bình Mẫu,provincial,,
H71.01,"UBND xã Đồng Mẫu, cơ sở 2",commune,H71,2025-07-01
"""
OFFICES = [
    ("H71", "UBND tỉnh Bình Mẫu", "provincial", None),
    ("H71.01", "UBND xã Đồng Mẫu, cơ sở 2", "commune", "2025-06-30"),  # 17:00 UTC
]
SEMICOLONS = LIST.replace(",", ";").replace("Mẫu; cơ", "Mẫu, cơ")
TABS = LIST.replace(",", "\t").replace("Mẫu\t cơ", "Mẫu, cơ")
VIETNAMESE = """\
DANH SÁCH CƠ QUAN TỈNH BÌNH MẪU,,,,,,
(kèm theo Quyết định 12/QĐ-UBND),,,,,,
,,,,,,
STT,Mã định danh,Tên cơ quan (đầy đủ),Cấp,Mã cấp trên,Hiệu lực từ,Ghi chú
(1),(2),(3),(4),(5),(6),(7)
1,H71,UBND tỉnh Bình Mẫu,Tỉnh,,,
,,,,,,
2,h71.01,"UBND xã Đồng Mẫu, cơ sở 2",Cấp xã,h71,01/07/2025,mới
3,,,,,,
"""


def imported(data: bytes) -> tuple[list[tuple[str, str, str, str | None]], OfficeImportPlan]:
    """Return code, name, level and first day of the offices of a list, and the plan."""
    plan = plan_office_import(EMPTY, data, NOW, source="list")
    directory = EMPTY.advance(plan.change, 1)
    offices = []
    for record in directory.iter_records():
        office = directory.get_office(record.office_id, NOW)
        assert office is not None
        start = record.codes[0].start
        day = datetime.fromtimestamp(start / 1e6, UTC).date().isoformat() if start > 0 else None
        offices.append((office.code, office.name, office.level.value, day))
    return sorted(offices), plan


def problems_of(data: bytes) -> list[tuple[str, int | None, int | None]]:
    with pytest.raises(DirectoryRefusedError) as caught:
        plan_office_import(EMPTY, data, NOW, source="list")
    return [
        (problem.code, problem.place and problem.place.line, problem.place and problem.place.column)
        for problem in caught.value.problems
    ]


def workbook(rows: list[list[object]], *, title: str = "Sheet", before: str = "") -> bytes:
    book = openpyxl.Workbook()
    sheet = book.active
    assert sheet is not None
    if before:
        sheet.title = before
        sheet["A1"] = "Hướng dẫn điền biểu"
        sheet = book.create_sheet(title)
    for row in rows:
        sheet.append(row)
    file = io.BytesIO()
    book.save(file)
    return file.getvalue()


def windows_1258(text: str) -> bytes:
    """Encode as Windows does: tones as marks behind the letter."""
    data = b""
    for char in text:
        parts = unicodedata.normalize("NFD", char)
        tones = "".join(part for part in parts if part in "\u0300\u0301\u0303\u0309\u0323")
        rest = unicodedata.normalize("NFC", "".join(part for part in parts if part not in tones))
        data += (rest + tones).encode("cp1258")
    return data


def zipped(files: dict[str, bytes]) -> bytes:
    file = io.BytesIO()
    with zipfile.ZipFile(file, "w") as archive:
        for name, data in files.items():
            archive.writestr(name, data)
    return file.getvalue()


@pytest.mark.parametrize(
    "data",
    [
        LIST.encode("utf-8-sig"),
        LIST.encode("utf-16"),
        LIST.encode("utf-16-le"),
        LIST.encode("utf-16-be"),
        windows_1258(LIST),
        SEMICOLONS.encode(),
        SEMICOLONS.replace("\n", "\r\n").encode("utf-8-sig"),
        TABS.encode("utf-16"),
        f"sep=;\n{SEMICOLONS}".encode(),
        LIST.replace("\n", "\r").encode(),
        LIST.replace("code,name", "CODE, Name ").encode(),
        VIETNAMESE.encode(),
        unicodedata.normalize("NFD", VIETNAMESE).encode(),
        LIST.replace("H71.01", "\u2060H71.01\u200b").replace("UBND xã", "UBND\u00a0xã").encode(),
        LIST.replace("H71.01", "\u041d71.01").encode(),  # a Cyrillic letter
        LIST.replace("UBND xã", "UBND\n xã").encode(),
        LIST.replace("2025-07-01", "2025/07/01").encode(),
        LIST.replace("2025-07-01", "45839").encode(),
        LIST.replace("2025-07-01", "1-Jul-25").encode(),
        LIST.replace("2025-07-01", "ngày 1 tháng 7 năm 2025").encode(),
        *(
            LIST.replace("2025-07-01", day).encode()
            for day in ("20250701", "1.7.25", "01/07/2025 12:00:00 SA", "01 Tháng Bảy 2025")
        ),
        LIST.replace("\n", ",,\n").encode() + b",,,,,,\n" * 3,
        LIST.replace("H71.01", '="H71.01"').encode(),  # how people keep the zeros of a code
        LIST.replace(",H71,", ",ubnd Tỉnh Bình Mẫu,").encode(),
        LIST.replace(
            "\nH71.01", "\nII. CẤP XÃ\ncode,name,level,parent_code,valid_from\nH71.01"
        ).encode()
        + "\nNgười lập biểu,,CHỦ TỊCH UBND\n".encode(),
        zipped({"danh sách.csv": LIST.encode(), "__MACOSX/._danh sách.csv": b"\0"}),
    ],
)
def test_every_form_of_a_list_gives_the_same_offices(data: bytes) -> None:
    assert imported(data)[0] == OFFICES


def test_a_workbook_is_read_with_its_days_and_zeros() -> None:
    rows: list[list[object]] = [
        ["Danh sách"],
        [],
        ["Mã", "Tên", "Cấp", "Từ ngày"],
        ["H71", "UBND tỉnh Bình Mẫu", "tỉnh", None],
        ["H71.01", "UBND xã Đồng Mẫu, cơ sở 2", "xã", datetime(2025, 7, 1)],  # noqa: DTZ001
    ]
    data = workbook(rows, title="Cơ quan", before="Đọc trước")
    offices, plan = imported(data)
    assert offices == OFFICES
    assert plan.table.encoding == "xlsx"
    assert plan.table.columns["valid_from"] == "Từ ngày"
    rows[4][3] = date(2025, 7, 1)
    assert imported(workbook(rows))[0] == OFFICES


def test_merged_cells_headings_and_several_sheets_are_read_as_they_look() -> None:
    book = openpyxl.Workbook()
    first = book.active
    assert first is not None
    first.title = "Cấp tỉnh"
    for row in (
        ["STT", "Cơ quan", None, "Cấp", "Cấp trên"],
        [None, "Mã", "Tên", None, None],
        ["I", "CẤP TỈNH"],
        [1, "H71", "UBND tỉnh Bình Mẫu", "tỉnh"],
        [],
        [None, "Người lập biểu", None, "CHỦ TỊCH UBND"],
    ):
        first.append(row)
    for cells in ("A1:A2", "B1:C1", "D1:D2", "E1:E2", "B3:E3"):
        first.merge_cells(cells)
    second = book.create_sheet("Cấp xã")
    for row in (
        ["Mã", "Tên", "Cấp", "Cấp trên", "Điện thoại"],
        ["H71.01", "Xã Một", "xã", "H71", 912345678],
        ["H71. 02", "Xã Hai"],
    ):
        second.append(row)
    second.merge_cells("C2:C3")
    second.merge_cells("D2:D3")
    second.row_dimensions[3].hidden = True
    book.create_sheet("Ghi chú")["A1"] = "Mẫu này do tỉnh ban hành"
    file = io.BytesIO()
    book.save(file)
    _, plan = imported(file.getvalue())
    directory = EMPTY.advance(plan.change, 1)
    for code in ("H71.01", "H71.02"):
        office = directory.find(code, NOW)
        assert office is not None
        assert office.parent_id == directory.find("H71", NOW).office_id  # type: ignore[union-attr]
    assert [record.contacts[0].phone for record in directory.iter_records() if record.contacts] == [
        "0912345678"
    ]
    remarks = {remark.code: remark.facts for remark in plan.warnings}
    assert remarks["table.sheets"] == {"read": "Cấp tỉnh, Cấp xã", "others": "Ghi chú"}
    assert remarks["table.hidden-rows"]["count"] == 1
    notes = [remark.facts["line"] for remark in plan.warnings if remark.code == "table.note"]
    assert notes == ["Cấp tỉnh:3", "Cấp tỉnh:6"]
    second["B3"] = None
    book.save(file := io.BytesIO())
    with pytest.raises(DirectoryRefusedError) as caught:
        plan_office_import(EMPTY, file.getvalue(), NOW, source="list")
    (problem,) = caught.value.problems
    assert (problem.facts["file"], problem.facts["column"]) == ("Cấp xã", "name")


@pytest.mark.parametrize("kind", ["xls", "ods"])
def test_workbooks_of_old_excel_and_of_libreoffice_are_read(kind: str) -> None:
    offices, plan = imported(Path(__file__).with_name(f"offices.{kind}").read_bytes())
    assert offices == OFFICES
    assert plan.table.encoding == kind


def test_a_workbook_whose_cells_would_fill_the_memory_is_refused() -> None:
    """One row is repeated a million times, in a few hundred bytes."""
    ods = Path(__file__).with_name("offices.ods").read_bytes()
    file = io.BytesIO()
    with (
        zipfile.ZipFile(io.BytesIO(ods)) as old,
        zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as new,
    ):
        for name in old.namelist():
            repeated = b'<table:table-row table:number-rows-repeated="1048576" '
            new.writestr(name, old.read(name).replace(b"<table:table-row ", repeated))
    problems = TableErrorCollector()
    read_table(file.getvalue(), problems, required=("code",))
    assert [problem.code for problem in problems.sorted()] == ["table.too-large"]


@pytest.mark.parametrize("font", ["TCVN3", "VNI", "UTF-8 read as Windows-1252"])
def test_old_fonts_and_misread_utf8_are_converted_with_a_remark(font: str) -> None:
    written = {
        "TCVN3": "UBND x· §ång MÉu",
        "VNI": "UBND xaõ Ñoàng Maãu",
        "UTF-8 read as Windows-1252": "UBND xÃ£ Ä\x90á»“ng Máº«u",
    }[font]
    assert LEGACY_CONVERSIONS[font](written) == "UBND xã Đồng Mẫu"
    text = f"code,name,level\nH71.01,{written},commune\n"
    files = [text.encode()] + (
        [text.encode("latin-1")] if font != "UTF-8 read as Windows-1252" else []
    )
    for data in files:
        offices, plan = imported(data)
        assert offices == [("H71.01", "UBND xã Đồng Mẫu", "commune", None)]
        codes = [warning.code for warning in plan.warnings]
        assert codes == ["table.converted", "directory.no-parents"]


def test_leading_zeros_that_a_spreadsheet_took_are_restored() -> None:
    text = "code,name,level,parent_code\n1,Hà Mẫu,provincial,\n6172,Xã Số Mẫu,commune,1\n"
    offices, plan = imported(text.encode() + "25,Phường Không Mẫu,commune,01\n".encode())
    assert [code for code, *_ in offices] == ["00025", "01", "06172"]
    assert [warning.code for warning in plan.warnings] == ["table.restored-zeros"] * 3
    directory = EMPTY.advance(plan.change, 1)
    commune = directory.find("06172", NOW)
    province = directory.find("01", NOW)
    assert commune is not None
    assert province is not None
    assert commune.parent_id == province.office_id
    assert not plan_office_import(directory, text.encode(), NOW, source="again").change


def test_the_same_list_saved_on_a_mac_is_no_change() -> None:
    directory = EMPTY.advance(plan_office_import(EMPTY, LIST.encode(), NOW, source="a").change, 1)
    for text in (unicodedata.normalize("NFD", LIST), LIST.replace("UBND xã", "ubnd  Xã")):
        assert not plan_office_import(directory, text.encode(), NOW, source="b").change


def test_columns_that_are_not_used_are_named() -> None:
    _, plan = imported(VIETNAMESE.encode())
    (remark,) = plan.warnings
    assert (remark.code, remark.facts["columns"]) == ("table.other-columns", "STT, Ghi chú")


def test_what_a_list_says_and_the_import_leaves_as_it_is_is_named() -> None:
    text = (
        "code,name,level,parent_code,phone\n"
        "H71,Tỉnh A,tỉnh,,0203\nH71.1,Xã A,xã,H71,\nH71.2,Xã B,xã,,\n"
    )
    plan = plan_office_import(EMPTY, text.encode(), NOW, source="a")
    assert [(w.code, w.facts["code"]) for w in plan.warnings] == [("directory.no-parent", "H71.2")]
    directory = EMPTY.advance(plan.change, 1)
    plan = plan_office_import(directory, text.replace("0203", "0204").encode(), NOW, source="b")
    assert not plan.change
    (remark,) = plan.warnings
    assert (remark.code, remark.facts["expected"]) == ("directory.kept", "0203")
    (remark,) = plan_office_import(EMPTY, b"code,name,level\n", NOW, source="c").warnings
    assert remark.code == "table.no-lines"


HEAD = "code,name,level,valid_from\n"


@pytest.mark.parametrize(
    ("text", "problems"),
    [
        ("H1,UBND ph??ng B?n,commune,\n", [("table.lost-letters", 2, 2)]),
        ("H1,UBND xã \ufffd\ufffdông,commune,\n", [("table.lost-letters", 2, 2)]),
        ("H1,Xã A,commune,########\n", [("table.lost-value", 2, 4)]),
        ("8.4E+10,Xã A,commune,\n", [("table.lost-value", 2, 1)]),
        ('H1,"Xã A,commune,\nH2,Xã B,commune,\n', [("table.open-quote", 2, None)]),
        ("H1,Xã A, cơ sở 2,commune,2025-07-01\n", [("directory.wrong-columns", 2, 5)]),
        ("H1,Xã A,thành phố,\n", [("directory.unknown-value", 2, 3)]),
        ("H1,Xã A,commune,31/02/2025\n", [("directory.unknown-value", 2, 4)]),
        (
            "H1,Xã A,commune,01/07/2025\nH2,Xã B,commune,07/15/2025\n",
            [("table.ambiguous-day", 2, 4)],
        ),
    ],
)
def test_what_cannot_be_known_is_refused_with_its_place(text: str, problems: list) -> None:
    assert [p for p in problems_of((HEAD + text).encode()) if p in problems] == problems


def test_a_damaged_byte_is_refused_with_its_line() -> None:
    data = LIST.encode().replace("tỉnh".encode(), b"t\xebnh")
    assert problems_of(data) == [("directory.wrong-encoding", 2, None)]


def test_letters_that_make_no_sense_are_refused() -> None:
    text = "code,name,level\nH1,x£¥ ¼§ng ¿½u,commune\n"
    assert problems_of(text.encode()) == [("table.misread-letters", None, None)]


@pytest.mark.parametrize(
    ("data", "kind"),
    [
        (b"%PDF-1.7\n", "PDF"),
        (b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1" + bytes(600), "Word / Excel 97-2003"),
        (b"<html><table><tr><td>code</td></tr></table></html>", "HTML / XML"),
        (
            b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1" + "EncryptedPackage".encode("utf-16-le"),
            "password-protected Excel workbook",
        ),
        (b"PK\x03\x04 broken", "ZIP"),
        (b"code,name\x00\x01\x02\x03 and no text", "binary"),
    ],
)
def test_another_kind_of_file_is_named(data: bytes, kind: str) -> None:
    problems = TableErrorCollector()
    read_table(data, problems, required=("code",))
    (problem,) = problems.sorted()
    assert (problem.code, problem.facts["kind"]) == ("table.other-file", kind)


@pytest.mark.parametrize(
    ("data", "code"),
    [
        (b"", "table.empty"),
        (b"\xff\xfe\r\0\n\0", "table.empty"),
        (workbook([]), "table.empty"),
        (zipped({"a.csv": b"code", "b.csv": b"code"}), "table.packed"),
        ("Mã,Mã số,Tên".encode(), "directory.wrong-columns"),
    ],
)
def test_a_file_without_one_list_is_refused_with_the_cause(data: bytes, code: str) -> None:
    problems = TableErrorCollector()
    read_table(data, problems, required=("code",), names={"code": "mã; mã số"})
    (problem,) = problems.sorted()
    assert problem.code == code
    if code == "directory.wrong-columns":
        assert (problem.facts["problem"], problem.facts["columns"]) == (
            "table.same-column",
            "Mã, Mã số",
        )


def test_a_workbook_that_unpacks_without_end_is_refused() -> None:
    data = workbook([["code"], ["H1"]])
    file = io.BytesIO()
    with (
        zipfile.ZipFile(io.BytesIO(data)) as old,
        zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED) as new,
    ):
        for name in old.namelist():
            if name != "xl/sharedStrings.xml":
                new.writestr(name, old.read(name))
        new.writestr("xl/sharedStrings.xml", b" " * (50 << 20))
    problems = TableErrorCollector()
    read_table(file.getvalue(), problems, required=("code",))
    assert [problem.code for problem in problems.sorted()] == ["table.too-large"]


def test_a_stray_value_far_below_the_list_is_named() -> None:
    book = openpyxl.Workbook()
    sheet = book.active
    assert sheet is not None
    sheet["A1"], sheet["Z1000000"] = "code", " "
    file = io.BytesIO()
    book.save(file)
    problems = TableErrorCollector()
    read_table(file.getvalue(), problems, required=("code",))
    (problem,) = problems.sorted()
    assert (problem.code, problem.facts["row"]) == ("table.empty-rows", 1_000_000)


@pytest.mark.parametrize(
    ("middle", "code"),
    [
        (b"".join(b'<c r="A%d" s="1"/>' % row for row in range(9, 1010)), "table.empty-rows"),
        (b" " * (6 << 20), "table.too-large"),
    ],
)
def test_a_sheet_that_is_long_but_says_nothing_is_refused(
    middle: bytes, code: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("axis.formats.workbooks.MAX_CELLS", 1000)
    file = io.BytesIO()
    with (
        zipfile.ZipFile(io.BytesIO(workbook([["code"], ["H1"]]))) as old,
        zipfile.ZipFile(file, "w", zipfile.ZIP_DEFLATED, compresslevel=1) as new,
    ):
        for name in old.namelist():
            new.writestr(name, old.read(name).replace(b"</sheetData>", middle + b"</sheetData>"))
    problems = TableErrorCollector()
    read_table(file.getvalue(), problems, required=("code",))
    assert [problem.code for problem in problems.sorted()] == [code]


def test_a_list_that_cannot_be_opened_is_named(tmp_path: Path) -> None:
    with pytest.raises(AxisError) as caught:
        read_table_file(tmp_path)
    assert caught.value.code == "table.not-opened"
    with pytest.raises(AxisError) as caught:
        read_table_file(tmp_path / "~$danh sách.xlsx")
    assert caught.value.code == "table.lock-file"


@pytest.mark.parametrize(
    "name", ["Đại sứ quán tại Zürich", "Zürich, Malmö", "Đội 👨\u200d🎨", "71 ℃, 20 µm"]
)
def test_foreign_names_and_signs_stay_as_they_are(name: str) -> None:
    text = f'code,name,level\nH1,"{name}",commune\n  \n'
    offices, plan = imported(text.encode())
    assert [office[1] for office in offices] == [name]
    assert not plan.table.remarks
