"""The layout of administrative reports in HTML, PDF and XLSX."""

from __future__ import annotations

from datetime import UTC, datetime
from io import BytesIO
from unicodedata import normalize

import pytest
from lxml import html
from openpyxl import load_workbook
from pypdf import PdfReader

from axis.formats.reports.document import (
    BarChart,
    Block,
    ColumnChart,
    Letterhead,
    Paragraph,
    ReportDocument,
    Section,
    Table,
    TableRow,
    build_heading,
)
from axis.formats.reports.layout import Strip, append_signature, compute_scale, paginate
from axis.formats.reports.pdf_canvas import ReportCanvas, TextStyle
from axis.formats.reports.rendering import render_document

MARKUP = "=1+1 <script>alert(1)</script>"


def build(*blocks: Block, issuer: str = "Văn phòng") -> ReportDocument:
    return ReportDocument(
        lang="vi",
        letterhead=Letterhead(issuer=issuer, place="Hà Nội", signer="Lê Văn C"),
        issued_at=datetime(2026, 1, 31, 18, tzinfo=UTC),
        title="title",
        subject="subject",
        subtitles=[],
        sections=[Section(title="section", blocks=blocks)],
    )


def build_table(*labels: str) -> Table:
    rows = [TableRow(label=label, values=[1234567]) for label in labels]
    return Table(label_heading="Cơ quan", headings=["Số lượt"], rows=rows)


def read_pages(document: ReportDocument) -> list[str]:
    reader = PdfReader(BytesIO(render_document(document, "pdf")))
    return [page.extract_text() for page in reader.pages]


def test_report_is_dated_in_vietnam_time() -> None:
    assert build_heading(build()).place_and_date == "Hà Nội, ngày 01 tháng 02 năm 2026"


@pytest.mark.parametrize(
    ("largest", "ticks"),
    [(0, [0, 1]), (3, [0, 1, 2, 3]), (341, [0, 100, 200, 300, 400]), (6, [0, 2, 4, 6])],
)
def test_scale_runs_from_zero_in_round_steps(largest: int, ticks: list[int]) -> None:
    assert list(compute_scale(largest)) == ticks


@pytest.mark.parametrize("is_one_table", [False, True])
def test_signature_shares_its_page_with_text_at_any_length(is_one_table: bool) -> None:
    line, signature = Strip(5, str, keeps_with_next=is_one_table), Strip(30, repr)
    for lines in range(3, 70):
        pages = list(paginate(append_signature([line] * lines, [signature]), 100))
        assert [strip.draw for strip in pages[-1][-4:]] == [str, str, str, repr]
        assert sum(map(len, pages)) == lines + 1
        assert all(sum(strip.height for strip in page) <= 100 for page in pages)


def test_pdf_repeats_the_header_and_moves_rows_to_the_signature() -> None:
    labels = [f"Xã {number:02}" for number in range(42)]  # the rows alone fit on the first page
    first, last = read_pages(build(build_table(*labels)))
    assert all((first + last).count(label) == 1 for label in labels)
    assert all(words in last for words in ("Cơ quan", labels[-3], "1.234.567", "Lê Văn C"))


def test_pdf_has_every_vietnamese_letter_even_from_decomposed_text() -> None:
    tones = ("", "\u0300", "\u0301", "\u0303", "\u0309", "\u0323")
    letters = "đ" + "".join(
        normalize("NFC", base + tone) for base in "aăâeêioôơuưy" for tone in tones
    )
    (page,) = read_pages(build(Paragraph(normalize("NFD", letters)), issuer=letters))
    assert letters in "".join(page.split())
    assert letters.upper() in "".join(page.split())


def test_wrapped_text_stays_within_its_column() -> None:
    canvas, style = ReportCanvas(build()), TextStyle(9)
    text = f"Ban Quản lý dự án đầu tư xây dựng {'x' * 90} tỉnh Nghệ An"
    lines = canvas.wrap(text, 30, style)
    assert max(canvas.measure(line, style) for line in lines) <= 30
    assert "".join(lines).replace(" ", "") == text.replace(" ", "")
    canvas.output()  # closes the font files


def test_workbook_charts_start_at_zero() -> None:
    document = build(
        ColumnChart(title="days", series=("a", "b"), columns=[("01/07", (311, 30))]),
        BarChart(title="causes", bars=[("a", 300), ("b", 311)]),
    )
    sheet = load_workbook(BytesIO(render_document(document, "xlsx"))).worksheets[0]
    scales = [chart.y_axis.scaling for chart in sheet._charts]
    assert [(scale.min, scale.max) for scale in scales] == [(0, 400), (0, 400)]


def test_names_stay_text_in_every_part_of_a_report() -> None:
    chart = BarChart(title="causes", bars=[(MARKUP, 1)])
    document = build(build_table(MARKUP, "{=1+1}"), chart, Paragraph(MARKUP), issuer=MARKUP)
    page = html.fromstring(render_document(document, "html"))
    assert not page.xpath("//script")
    assert page.text_content().count(MARKUP) == 3
    book = load_workbook(BytesIO(render_document(document, "xlsx")))
    cells = [cell for sheet in book for row in sheet for cell in row]
    assert [cell.data_type for cell in cells if cell.value == MARKUP] == ["s"] * 3
    assert "f" not in {cell.data_type for cell in cells}
