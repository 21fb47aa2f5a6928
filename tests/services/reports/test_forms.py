"""Reports in each file format: the content, and the escaping of texts."""

from __future__ import annotations

import csv
import io
import json
from datetime import timedelta

import openpyxl
import pypdf
import pytest
from lxml import html
from openpyxl.styles import Color

from axis.bilingual import untranslated
from axis.delivery.workdays import WorkdayCalendar
from axis.errors import AxisError, Lang
from axis.services.offices.locations import OfficeSnapshot
from axis.services.reports.columns import COLUMN_GROUPS
from axis.services.reports.daily import DailyReport, DailyReportLine, DailyTally
from axis.services.reports.figures import PeriodReport, PeriodReportLine
from axis.services.reports.periods import PeriodKind, parse_period
from axis.services.reports.rendering import ReportFormat, render_report
from axis.services.reports.scope import ReportGrouping, ReportScope
from axis.services.reports.sheets import (
    ReportSheet,
    build_daily_sheet,
    build_period_sheet,
    format_report_duration,
)
from axis.services.reports.tally import PeriodTally
from axis.services.reports.task_tables import TaskTable, render_task_table

WEEK = parse_period(PeriodKind.WEEKLY, "2026-W46")
CLOSES = WEEK.closes_at(WorkdayCalendar())
HOSTILE = '=HYPERLINK("http://x","y")'
TAG = "<script>alert(1)</script>"
CSV_HEADINGS = {
    "vi": [
        (
            'Mã,Cơ quan,Cấp,Tỉnh,Ghi chú,Văn bản gửi,"Thu hồi, cập nhật, thay thế",Gửi đúng '
            "hạn,Gửi muộn,Không rõ ngày ký,Ký số mạnh,Ký số yếu,Không ký,Lượt gửi,Lượt đến,Trong "
            "đó khẩn,Nhận đúng hạn,Nhận muộn,Quá hạn chưa nhận,Chưa đến hạn,Đã thu hồi,Hệ thống "
            "từ chối,Hết thời hạn lưu,Chuyển nơi khác,Có hạn trong kỳ,Trả lời đúng hạn,Trả lời "
            "muộn,Trả lại,Chưa trả lời,Chưa đến hạn,Thường p50,Thường p90,Thường p99,Khẩn "
            "p50,Khẩn p90,Khẩn p99,Hợp lệ,Không hợp lệ,Chưa ký số,Chưa xác định,"
            "Phải báo nhận,Báo nhận trong ngày,Tỷ lệ báo nhận trong ngày (%)"
        ),
        (
            "Mã,Tỉnh,Loại,Lượt gửi,Trục từ chối,Phát sinh,Đã nhận,Kết thúc khác,Còn lại,Tồn từ "
            "trước,Đến hạn,Đúng hạn,Quá hạn,Chưa đến hạn,Lý do,Ai xử lý"
        ),
    ],
    "en": [
        (
            "Code,Office,Level,Province,Remark,Documents,Changes,Sent in time,Sent "
            "late,Undated,Strong,Weak,Unsigned,Deliveries sent,Came,Urgent,Taken in time,Taken "
            "late,Not taken,Not due yet,Recalled,Refused,Lapsed,Redirected,Asked,In "
            "time,Late,Declined,Not answered,Not due yet,Normal p50,Normal p90,Normal p99,Urgent "
            "p50,Urgent p90,Urgent p99,Valid,Invalid,Unsigned,Indeterminate,"
            "Receipts due,Reported same day,Same-day receipt (%)"
        ),
        (
            "Code,Province,Type,Sent,Refused,Arose,Delivered,Ended,Left,Backlog,Due,In "
            "time,Late,Not due yet,Why,Owners"
        ),
    ],
}


def report(*names: str, **facts: object) -> PeriodReport:
    values: dict[str, object] = {
        "period": WEEK.key,
        "as_of": CLOSES,
        "made_at": CLOSES + timedelta(minutes=1),
        "closed": True,
        "directory_version": 7,
        "revision": 1,
        "lines": [
            PeriodReportLine(
                place=OfficeSnapshot(office_id=f"o{n}", code=f"H{n}", name=name, level="commune"),
                tally=PeriodTally(documents=1000 * n, came=7, times={"normal": {5: 3}}),
            )
            for n, name in enumerate(names, start=1)
        ],
    }
    return PeriodReport(**(values | facts))  # type: ignore[arg-type]


def sheet(*names: str, lang: Lang = "vi", **facts: object) -> ReportSheet:
    return build_period_sheet(
        report(*names, **facts), WEEK, scope=ReportScope(), by=ReportGrouping.OFFICE, lang=lang
    )


def test_a_page_loads_nothing_and_shows_hostile_names_as_they_are() -> None:
    page = render_report(sheet("UBND xã Hòa Sơn", TAG), ReportFormat.HTML)
    tree = html.fromstring(page)
    assert tree.get("lang") == "vi"
    assert not tree.xpath("//script | //link | //img | //@src | //@href | //@onclick")
    texts = [cell.text_content() for cell in tree.xpath("(//table)[2]/tbody/tr/th")]
    assert texts == ["UBND xã Hòa Sơn", TAG, "Tổng cộng"]
    assert tree.xpath("(//table)[1]/tbody//td[text()='3.000']")
    assert "Từ ngày 09/11/2026 đến ngày 15/11/2026" in tree.text_content()
    english = render_report(sheet("x", lang="en"), ReportFormat.HTML).decode()
    assert "Weekly report 2026-W46" in english
    assert "1,000" in english


def build_troubled_sheet() -> ReportSheet:
    """Return a report whose only problem is the count 37. Its other problem columns are zero."""
    place = OfficeSnapshot(office_id="o1", code="H1", name="UBND xã Hòa Sơn", level="commune")
    tally = PeriodTally(came=95, in_time=58, not_taken=37)
    return sheet(lines=[PeriodReportLine(place=place, tally=tally)])


def list_highlighted_cells(content: bytes) -> list[list[object]]:
    """Return the bold and red values of each sheet of a workbook."""
    return [
        [c.value for row in page for c in row if c.font.b and is_red(c.font.color)]
        for page in openpyxl.load_workbook(io.BytesIO(content))
    ]


def is_red(colour: Color | None) -> bool:
    return colour is not None and colour.rgb == "FFB3261E"


def test_a_page_and_a_workbook_highlight_only_problems_that_occurred() -> None:
    page = html.fromstring(render_report(build_troubled_sheet(), ReportFormat.HTML))
    assert page.xpath("//td[@class='problem']/text()") == ["37", "37"]
    book = render_report(build_troubled_sheet(), ReportFormat.XLSX)
    assert list_highlighted_cells(book)[:3] == [[37], [37, 37], []]


def test_a_pdf_highlights_only_problems_that_occurred() -> None:
    red, fills = [], [(0,)]

    def track_fill(operator: bytes, operands: list[float], *_: object) -> None:
        if operator == b"q":
            fills.append(fills[-1])
        elif operator == b"Q":
            fills.pop()
        elif operator in (b"g", b"rg"):
            fills[-1] = tuple(operands)

    def collect(text: str, _cm: object, _tm: object, font: dict[str, str], _size: float) -> None:
        if text.strip() and fills[-1][0] > fills[-1][-1]:
            red.append((text.strip(), "Bold" in font["/BaseFont"]))

    content = render_report(build_troubled_sheet(), ReportFormat.PDF)
    for page in pypdf.PdfReader(io.BytesIO(content)).pages:
        page.extract_text(visitor_operand_before=track_fill, visitor_text=collect)
    assert red == [("37", True)] * 2


def test_the_task_workbook_highlights_late_and_returned_tasks() -> None:
    row = {"office": "H1", "name": "x", "open": 1, "overdue": 2, "completed_late": 0, "returned": 3}
    table = TaskTable({key: untranslated(key) for key in row}, [row])
    assert list_highlighted_cells(render_task_table(table, "xlsx", lang="vi", now=CLOSES)) == [
        [2, 3]
    ]


def test_no_cell_is_a_formula() -> None:
    for name in (HOSTILE, "+1", "-1", "@x", "\tx"):
        text = render_report(sheet(name), ReportFormat.CSV).decode("utf-8-sig")
        rows = list(csv.reader(io.StringIO(text)))
        assert rows[1][1] == f"'{name}"
        assert rows[1][5] == "1000"
        assert rows[-1][0] == "Tổng cộng"
        book = openpyxl.load_workbook(io.BytesIO(render_report(sheet(name), ReportFormat.XLSX)))
        assert book.sheetnames == ["Báo cáo", "Số liệu", "Giải thích"]
        cells = [cell for row in book["Số liệu"] for cell in row if cell.value == name]
        assert [cell.data_type for cell in cells] == ["s"]
        assert not [cell for row in book["Số liệu"] for cell in row if cell.data_type == "f"]


def test_a_pdf_has_vietnamese_letters_and_every_table() -> None:
    content = render_report(sheet("UBND xã Hòa Sơn", "Thượng tọa Ữ ỹ"), ReportFormat.PDF)
    pages = pypdf.PdfReader(io.BytesIO(content)).pages
    text = "\n".join(page.extract_text() for page in pages)
    for words in ("Báo cáo tuần 2026-W46", "Thượng tọa Ữ ỹ", "Tổng cộng"):
        assert words in text
    assert all(part.vi in text for part in COLUMN_GROUPS)


def test_a_pdf_that_nobody_would_print_is_refused() -> None:
    with pytest.raises(AxisError, match=r"^report\.too-long-for-pdf:") as caught:
        render_report(sheet(*(["x"] * 1001)), ReportFormat.PDF)
    assert caught.value.code == "report.too-long-for-pdf"


@pytest.mark.parametrize("form", ReportFormat)
def test_the_same_figures_give_the_same_bytes(form: ReportFormat) -> None:
    assert render_report(sheet("a", "b"), form) == render_report(sheet("a", "b"), form)


def test_programs_get_keys_that_do_not_depend_on_the_language() -> None:
    lines = render_report(sheet("a"), ReportFormat.JSON).splitlines()
    (row,) = [json.loads(line) for line in lines]
    assert row | {"level": "commune", "documents": 1000, "closed": True, "revision": 1} == row
    assert row["as_of"] == "2026-11-16T05:00:00.000Z"
    assert 10 <= row["normal_p50"] <= 30
    assert row["express_p50"] is None


@pytest.mark.parametrize("lang", ["vi", "en"])
def test_csv_keeps_the_headings_of_the_first_release(lang: Lang) -> None:
    day = parse_period(PeriodKind.DAILY, "2026-11-20")
    times = {"as_of": day.begin, "made_at": day.begin}
    daily = DailyReport(period=day.key, closed=False, directory_version=1, lines=[], **times)
    by_province = build_daily_sheet(
        daily, day, scope=ReportScope(), by=ReportGrouping.PROVINCE, lang=lang
    )
    files = (render_report(each, ReportFormat.CSV) for each in (sheet(lang=lang), by_province))
    assert [file.decode("utf-8-sig").splitlines()[0] for file in files] == CSV_HEADINGS[lang]


def test_a_report_says_what_it_lacks() -> None:
    assert sheet().notes == ["Không phát sinh văn bản trong kỳ báo cáo."]
    provisional = sheet("a", closed=False, lang="en")
    assert any("PROVISIONAL" in line for line in provisional.under)
    corrected = sheet("a", revision=3, why="one office stood elsewhere", lang="en")
    assert "Correction 2: one office stood elsewhere" in corrected.under


def test_a_day_tells_causes_and_owners_in_words() -> None:
    day = parse_period(PeriodKind.DAILY, "2026-11-20")
    report = DailyReport(
        period=day.key,
        as_of=day.end,
        made_at=day.end,
        closed=True,
        directory_version=1,
        lines=[
            DailyReportLine(
                place=OfficeSnapshot(office_id="o", code="H1", name="a", level="central"),
                type="document",
                tally=DailyTally(
                    left=2, why={"waits-routed": 1, "no-system": 1}, owners={"receiver": 2}
                ),
            ),
            DailyReportLine(
                place=OfficeSnapshot(office_id="o", code="H1", name="a", level="central"),
                type="dossier",
                tally=DailyTally(arose=3, delivered=3, due=3, in_time=3),
            ),
        ],
        types={"document": ("Văn bản", "Document"), "dossier": ("Hồ sơ", "Dossier")},
    )
    told = build_daily_sheet(report, day, scope=ReportScope(), by=ReportGrouping.OFFICE, lang="vi")
    assert told.rows[0].values["why"] == (
        "hệ thống của nơi nhận chưa kết nối: 1, chờ hệ thống của nơi nhận tải về: 1"
    )
    assert told.rows[0].values["owners"] == "nơi nhận: 2"
    assert [(row.labels["code"], row.labels["type"]) for row in told.rows] == [
        ("H1", "Văn bản"),
        ("H1", "Hồ sơ"),
    ]
    short = "Hồ sơ: lượt đến 3, đã nhận 3, còn lại 0; đến hạn trong ngày 3, đúng hạn 3, trễ hạn 0."
    assert short in told.under
    assert "Từ 17:00 ngày 19/11/2026 đến 17:00 ngày 20/11/2026" in told.under
    by_type = build_daily_sheet(report, day, scope=ReportScope(), by=ReportGrouping.TYPE, lang="en")
    assert [(row.facts["type"], row.values["in_time"]) for row in by_type.rows] == [
        ("document", 0),
        ("dossier", 3),
    ]
    for form in ReportFormat:
        name = b"Dossier" if form in (ReportFormat.HTML, ReportFormat.CSV) else b""
        assert name in render_report(by_type, form)


@pytest.mark.parametrize(
    ("seconds", "text"),
    [
        (None, "–"),
        (12.4, "12 giây"),
        (600, "10 phút"),
        (7500, "2 giờ 05 phút"),
        (93600, "1 ngày 2 giờ"),
    ],
)
def test_times_are_told_in_words(seconds: float | None, text: str) -> None:
    assert format_report_duration(seconds, "vi") == text
