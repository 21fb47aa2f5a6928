"""Lay out an invented document as a PDF file, after the model in Decree 30/2020.

This module is slow to import.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime
from typing import Final

from adapters.tools.demo.showcase.country import OFFICES
from axis import VIETNAM_TIMEZONE
from axis.envelope.values import DocumentEnvelope
from axis.formats.pdf import FONT, ReportPdf

#: The places of the visible signatures, in points from the lower left corner of the page.
OFFICIAL_BOX: Final = (353, 398, 513, 433)
SEAL_BOX: Final = (353, 358, 513, 393)
_LEFT_MM, _RIGHT_MM, _TOP_MM, _CLOSING_MM = 25, 18, 20, 135
_LEFT_COLUMN_MM, _RIGHT_COLUMN_MM, _LINE_MM = 72, 95, 6
_MAX_LISTED_RECIPIENTS: Final = 5


def create_letter(envelope: DocumentEnvelope, paragraphs: Sequence[str], now: datetime) -> bytes:
    """Return an unsigned page with the document's heading, text, recipients and signer."""
    office, day = OFFICES[envelope.sender.organ_id], now.astimezone(VIETNAM_TIMEZONE)
    pdf = ReportPdf(envelope.sign, lang="vi", made_at=now)
    pdf.set_margins(_LEFT_MM, _TOP_MM, _RIGHT_MM)
    pdf.set_y(_TOP_MM)
    motto = "CỘNG HÒA XÃ HỘI CHỦ NGHĨA VIỆT NAM\nĐộc lập - Tự do - Hạnh phúc"
    _add_columns(pdf, office.name.upper().replace("UBND ", "ỦY BAN NHÂN DÂN\n"), motto, "B")
    dated = f"{office.place}, ngày {day:%d} tháng {day.month} năm {day.year}"
    _add_columns(pdf, f"Số: {envelope.sign}", f"__{dated}__")
    _add_title(pdf, envelope)
    pdf.set_font(FONT, size=12)
    for paragraph in paragraphs:
        pdf.multi_cell(0, _LINE_MM, paragraph, align="J", new_x="LMARGIN", new_y="NEXT")
        pdf.ln(3)
    pdf.set_y(_CLOSING_MM)
    names = [each.organ_name or each.organ_id for each in envelope.recipients]
    listed = names if len(names) <= _MAX_LISTED_RECIPIENTS else ["Theo danh sách"]
    pdf.set_font(FONT, size=10)
    lines = "**Nơi nhận:**", *(f"- {name};" for name in listed), "- Lưu: VT."
    pdf.multi_cell(_LEFT_COLUMN_MM + 18, 5, "\n".join(lines), align="L", markdown=True, new_y="TOP")
    pdf.set_font(FONT, style="B", size=12)
    signer = envelope.signer_info
    closing = (signer.position or "").upper() + "\n" * 7 + signer.full_name
    pdf.multi_cell(0, _LINE_MM, closing, align="C")
    return bytes(pdf.output())


def _add_columns(pdf: ReportPdf, left: str, right: str, style: str = "") -> None:
    pdf.set_font(FONT, style=style, size=11.5)
    pdf.multi_cell(_LEFT_COLUMN_MM, _LINE_MM, left, align="C", new_y="TOP")
    pdf.multi_cell(
        _RIGHT_COLUMN_MM, _LINE_MM, right, align="C", markdown=True, new_x="LMARGIN", new_y="NEXT"
    )
    pdf.ln(4)


def _add_title(pdf: ReportPdf, envelope: DocumentEnvelope) -> None:
    """Print the type and the subject. An official letter (công văn) does not name its type."""
    kind = envelope.document_type.type_name or ""
    subject = envelope.subject.removeprefix(f"{kind} ")
    title = subject[0].upper() + subject[1:]
    pdf.ln(6)
    pdf.set_font(FONT, style="B", size=13)
    text = title if kind == "Công văn" else f"{kind.upper()}\n{title}"
    pdf.multi_cell(0, _LINE_MM + 1, text, align="C", new_x="LMARGIN", new_y="NEXT")
    pdf.ln(8)
