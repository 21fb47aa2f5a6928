"""The auditor's report has the right counts, and escapes all text."""

from __future__ import annotations

from datetime import UTC, date, datetime, timedelta
from io import BytesIO
from pathlib import Path
from unicodedata import normalize
from uuid import UUID
from xml.etree import ElementTree as ET

import pytest
import sqlalchemy as sa
from click.testing import CliRunner
from openpyxl import load_workbook
from pypdf import PdfReader

from axis.delivery.states import DeliveryState
from axis.delivery.values import Package
from axis.errors import FaultCategory, Refusal
from axis.ledger.entry import EntrySealer
from axis.services.audit.report import (
    build_report_sections,
    format_chart_legend,
    format_report_period,
    get_report_heading,
    render_html_report,
)
from axis.services.audit.report_pdf import render_pdf_report
from axis.services.audit.report_xlsx import render_xlsx_report
from axis.services.installation.key_files import create_notary_key, create_salt_key
from axis.settings import Settings
from axis.store import ledger
from axis.store.audit_statistics import AuditStatistics, get_local_midnight, select_audit_statistics
from axis.store.engine import transaction
from axis.store.packages import insert_packages
from axis.trust.values import SignatureWeakness
from axis.workers.notary.process import sequence_pending_entries
from cli import axis
from tests.support.ledger import sealed

AT = datetime(2026, 7, 1, 18, 0, tzinfo=UTC)  # already 2 July in Vietnam


def record(number: int, **rest: object) -> Package:
    values: dict[str, object] = {
        "id": UUID(int=number),
        "system_id": "s",
        "digest": number.to_bytes(32),
        "size_bytes": 1,
        "door": "test",
        "received_at": AT,
        "decided_at": AT,
        "accepted": True,
        "kind": "document",
        "document_id": f"doc {number}",
    }
    return Package(**(values | rest))  # type: ignore[arg-type]


RECORDS = [
    record(1, due_on=date(2026, 7, 3)),
    record(2, kind="status", document_id="doc 1", status_code="06"),
    record(3, due_on=date(2026, 7, 1)),
    record(4, kind="status", document_id="doc 3", status_code="06"),
    record(5, due_on=date(2026, 7, 2)),
    record(6, weak="rsa-sha1"),
    record(
        7,
        accepted=False,
        refusal=Refusal(code="signature.missing", fault=FaultCategory.INPUT),
        decided_at=AT - timedelta(days=1),
    ),
    record(8, decided_at=AT - timedelta(days=40)),
]


def counted(engine: sa.Engine) -> AuditStatistics:
    with transaction(engine) as connection:
        insert_packages(connection, RECORDS)
    with transaction(engine) as connection:
        return select_audit_statistics(
            connection,
            get_local_midnight(date(2026, 7, 1)),
            get_local_midnight(date(2026, 7, 4)),
            AT + timedelta(days=10),
        )


def test_the_figures_are_those_of_the_period_by_the_clock_of_vietnam(engine: sa.Engine) -> None:
    figures = counted(engine)
    assert figures.days == {date(2026, 7, 1): (0, 1), date(2026, 7, 2): (6, 0)}
    assert figures.refusals == {"signature.missing": 1}
    assert figures.weak == {"rsa-sha1": 1}
    assert (figures.due_kept, figures.due_missed) == (1, 2)


def test_the_report_is_well_formed_and_shows_markup_as_text() -> None:
    page = render_html_report(
        AuditStatistics(
            days={date(2026, 7, 1): (3, 1)},
            refusals={"<script>alert(1)</script>": 1},
            weak={},
            deliveries={},
            held={},
            due_kept=0,
            due_missed=0,
        ),
        begin=date(2026, 7, 1),
        end=date(2026, 7, 1),
        ledger={"Năm": 2026},
    )
    assert "<script>" not in page
    body = page[page.index("<body>") : page.index("</html>")]
    assert "3 / 1" in "".join(ET.fromstring(body).itertext())


def test_the_pdf_says_the_same_in_vietnamese_letters() -> None:
    figures = AuditStatistics(
        days={date(2026, 7, 1) + timedelta(days=n): (n, n % 3) for n in range(92)},
        refusals={"signature.missing": 31},
        weak={"rsa-sha1": 7},
        deliveries={"Đã nhận": 12},
        held={},
        due_kept=5,
        due_missed=2,
    )
    ledger: dict[str, str | int | None] = {"Số mục đã ký": 4567, "Mã băm gốc": "ab" * 32}
    begin, end = date(2026, 7, 1), date(2026, 9, 30)
    pdf = render_pdf_report(figures, begin=begin, end=end, ledger=ledger, made_at=AT)
    reader = PdfReader(BytesIO(pdf))
    text = " ".join(word for page in reader.pages for word in page.extract_text().split())
    for section in build_report_sections(figures, ledger):
        assert section.title in text
        for name, value in section.rows:
            assert name in text
            assert str(value) in text
    for said in (
        get_report_heading(),
        format_report_period(begin, end),
        format_chart_legend(figures.days),
        "Không có.",
    ):
        assert said in text
    assert render_pdf_report(figures, begin=begin, end=end, ledger=ledger, made_at=AT) == pdf


def test_the_reader_sees_words_and_only_the_plot_is_coloured() -> None:
    day = date(2026, 7, 1)
    figures = AuditStatistics(
        days={day: (3, 1), day + timedelta(days=1): (2, 0)},
        refusals={"signature.missing": 1},
        weak={SignatureWeakness.SHA1: 1},
        deliveries={DeliveryState.HELD.value: 2},
        held={"no-system": 2},
        due_kept=0,
        due_missed=0,
    )
    for lang, said in (
        ("vi", ("đang tạm giữ", "hệ thống của nơi nhận chưa kết nối")),
        ("en", ("held", "the recipient's system is not connected yet")),
    ):
        options = {"begin": day, "end": day, "ledger": {}, "made_at": AT, "lang": lang}
        (page,) = PdfReader(BytesIO(render_pdf_report(figures, **options))).pages
        content = page.get_contents()
        assert content is not None
        assert content.get_data().count(b" re f") == 3  # two days, one of them with refusals
        book = load_workbook(BytesIO(render_xlsx_report(figures, **options)))
        cells = [cell.value for row in book.worksheets[0] for cell in row]
        for words in said:
            assert words in page.extract_text()
            assert words in cells
        assert not {"held", "no-system", "legacy-sha1"} & set(cells) - set(said)


def test_the_font_of_the_pdf_has_every_vietnamese_letter() -> None:
    bases = "aăâeêioôơuưy"
    tones = ("", "\u0300", "\u0301", "\u0303", "\u0309", "\u0323")
    letters = "đ" + "".join(normalize("NFC", base + tone) for base in bases for tone in tones)
    ledger: dict[str, str | int | None] = {"chữ": letters, "CHỮ": letters.upper()}
    nothing = AuditStatistics(
        days={}, refusals={}, weak={}, deliveries={}, held={}, due_kept=0, due_missed=0
    )
    day = date(2026, 7, 1)
    pdf = render_pdf_report(nothing, begin=day, end=day, ledger=ledger, made_at=AT)
    text = "".join("".join(page.extract_text() for page in PdfReader(BytesIO(pdf)).pages).split())
    assert letters in text
    assert letters.upper() in text


def test_the_command_writes_a_file(
    sqlite_engine: sa.Engine, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    settings = Settings(home=str(tmp_path))
    create_notary_key(settings.path(settings.notary.key))
    create_salt_key(settings.path(settings.notary.salt_key))
    with transaction(sqlite_engine) as connection:
        insert_packages(connection, RECORDS)
        ledger.append_ledger_entries(connection, sealed(EntrySealer(b"k" * 32), 5))
    sequence_pending_entries(sqlite_engine, settings)
    monkeypatch.setenv("AXIS_HOME", settings.home)
    monkeypatch.setenv("AXIS_DATABASE_URL", str(sqlite_engine.url))
    out = tmp_path / "july.html"
    words = [
        "audit",
        "report",
        str(out),
        "--from",
        "2026-07-01",
        "--until",
        "2026-07-31",
        "--why",
        "monthly",
    ]
    made = CliRunner().invoke(axis, words)
    assert made.exit_code == 0, made.output
    assert "signature.missing" in out.read_text(encoding="utf-8")
    made = CliRunner().invoke(axis, [*words, "--format", "pdf"])
    assert made.exit_code == 0, made.output
    assert "signature.missing" in PdfReader(out).pages[0].extract_text()
