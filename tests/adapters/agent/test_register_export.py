"""Test the exported registers by reading them with openpyxl and pypdf."""

import re
from dataclasses import replace
from datetime import date, datetime

import openpyxl
import pytest
from pypdf import PdfReader

from adapters.agent import register_xlsx
from adapters.agent.register_export import (
    IncomingRegisterRow,
    OutgoingRegisterRow,
    RegisterHeading,
    write_incoming_register,
    write_outgoing_register,
)
from adapters.agent.register_layout import INCOMING_COLUMNS
from axis.errors import AxisError

HEADING = RegisterHeading(
    office_name="Xã Tân Hòa", first_day=date(2026, 3, 1), last_day=date(2026, 3, 31), lang="vi"
)
INCOMING = IncomingRegisterRow(
    arrived_on=date(2026, 3, 4),
    number=7,
    author="Sở Nội vụ",
    sign="12/BC-SNV",
    issued_on=date(2026, 3, 2),
    type_name="Báo cáo",
    subject="Kết quả quý I",
    handler="Văn phòng",
    forwarded_on=None,
    remark="Khẩn",
)
OUTGOING = OutgoingRegisterRow(
    sign="5/KH-UBND",
    issued_on=date(2026, 3, 2),
    type_name="Kế hoạch",
    subject="Kế hoạch tuyển dụng",
    signer="Lê Văn Mẫu",
    recipients="Sở Nội vụ",
    sent_on=date(2026, 3, 3),
    remark="",
)


def read_table(path):
    return list(openpyxl.load_workbook(path).worksheets[1].values)[2:]


def read_pages(path):
    """Return the text of each page or sheet."""
    if path.suffix == ".pdf":
        return [page.extract_text() for page in PdfReader(path).pages]
    return [
        " ".join(str(value) for row in sheet.values for value in row if value)
        for sheet in openpyxl.load_workbook(path)
    ]


def test_workbooks_have_typed_cells_in_the_prescribed_order(tmp_path):
    path = tmp_path / "register.xlsx"
    second, third, fourth = (datetime.fromisoformat(f"2026-03-0{day}") for day in (2, 3, 4))
    write_incoming_register(path, HEADING, iter([INCOMING]))
    [row] = read_table(path)
    assert row[:5] == (fourth, 7, "Sở Nội vụ", "12/BC-SNV", second)
    assert row[5:] == ("Báo cáo: Kết quả quý I", "Văn phòng", None, None, "Khẩn")
    write_outgoing_register(path, HEADING, iter([OUTGOING]))
    [row] = read_table(path)
    assert row[:5] == ("5/KH-UBND", second, "Kế hoạch tuyển dụng", "Lê Văn Mẫu", "Sở Nội vụ")
    assert row[5:] == (None, None, third, None, None)
    sheet = openpyxl.load_workbook(path).worksheets[1]
    assert (sheet.page_setup.orientation, sheet.page_setup.paperSize) == ("landscape", 9)
    assert sheet.print_title_rows == "$1:$2"


def test_pdf_has_a_cover_and_repeats_the_header_on_numbered_pages(tmp_path):
    path = tmp_path / "register.pdf"
    write_incoming_register(path, HEADING, (replace(INCOMING, number=n) for n in range(701, 741)))
    cover, *pages = read_pages(path)
    assert "XÃ TÂN HÒA" in cover
    assert re.findall(r"\b7\d\d\b", cover) == ["701", "740"]
    assert len(pages) > 1
    for number, page in enumerate(pages, start=2):
        assert INCOMING_COLUMNS[0].vi in page
        assert page.rstrip().endswith(f"{number}/{len(pages) + 1}")
    assert re.findall(r"\b7\d\d\b", " ".join(pages)) == [str(n) for n in range(701, 741)]


def test_text_from_users_stays_text_in_a_workbook(tmp_path):
    path = tmp_path / "register.xlsx"
    row = replace(
        OUTGOING,
        sign="=1+1",
        issued_on=date(26, 3, 2),
        signer="a\x00\u202e\ud800b\r\nc",
        recipients="<r>A & B</r>",
        remark="公文 😀",
    )
    write_outgoing_register(path, HEADING, [row])
    cells = openpyxl.load_workbook(path).worksheets[1][3]
    assert [(cells[n].data_type, cells[n].value.strip()) for n in (0, 1, 3, 4, 9)] == [
        ("s", text) for text in ("=1+1", "02/03/0026", "ab c", "<r>A & B</r>", "公文 😀")
    ]


@pytest.mark.parametrize("suffix", [".xlsx", ".pdf"])
def test_long_and_unusual_text_is_exported_completely(tmp_path, suffix):
    path = tmp_path / f"register{suffix}"
    codes = [f"H41.{number:06}" for number in range(3000)]
    row = replace(OUTGOING, recipients="; ".join(codes), subject="w" * 40_000, remark="公\x00 {nb}")
    write_outgoing_register(path, replace(HEADING, office_name="公" * 40_000), [row])
    text = " ".join(read_pages(path)[1:])
    assert re.findall(r"H41\.\d+", text) == codes
    assert text.count("w") == 40_000
    assert ("\ufffd {nb}" if suffix == ".pdf" else "公 {nb}") in text


@pytest.mark.parametrize("suffix", [".xlsx", ".pdf"])
def test_an_empty_register_says_so(tmp_path, suffix):
    path = tmp_path / f"register{suffix}"
    write_incoming_register(path, replace(HEADING, lang="en"), iter([]))
    cover, table = read_pages(path)
    assert "31/03/2026" in cover
    assert "No documents" in table


def test_a_failed_export_leaves_no_file(tmp_path, monkeypatch):
    monkeypatch.setattr(register_xlsx, "_MAX_SHEET_ROWS", 4)
    with pytest.raises(AxisError) as caught:
        write_incoming_register(tmp_path / "register.xlsx", HEADING, [INCOMING] * 3)
    assert caught.value.code == "export.too-large"
    with pytest.raises(ValueError, match=r"register\.csv"):
        write_incoming_register(tmp_path / "register.csv", HEADING, [])
    assert not list(tmp_path.iterdir())
