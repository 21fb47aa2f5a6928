"""Write reports as A4 PDF files with embedded Vietnamese fonts and page numbers.

This module is slow to import.
"""

from __future__ import annotations

from datetime import datetime
from importlib.resources import files
from typing import Final

from fpdf import FPDF

from axis.errors import Lang

FONT: Final = "Roboto"
_MARGIN_MM: Final = 12
_FOOTER_HEIGHT_MM: Final = 10
_FOOTER_FONT_PT: Final = 7


class ReportPdf(FPDF):
    """A PDF report with a title and numbered pages."""

    def __init__(
        self, title: str, *, lang: Lang, made_at: datetime, landscape: bool = False
    ) -> None:
        """Start the first page of the report.

        The same title, text and time always produce the same bytes.
        """
        super().__init__(orientation="landscape" if landscape else "portrait", format="A4")
        self.set_creation_date(made_at)
        self.set_lang(lang)
        self.set_title(title)
        self.set_margin(_MARGIN_MM)
        fonts = files("axis.formats") / "fonts"
        for style, name in (("", "Regular"), ("B", "Bold"), ("I", "Italic")):
            self.add_font(FONT, style=style, fname=str(fonts / f"Roboto-{name}.ttf"))
        self._running_title = title
        self.add_page()

    def footer(self) -> None:
        """Print the report title and page number in the footer.

        FPDF calls this method for each page.
        """
        self.set_y(-_FOOTER_HEIGHT_MM)
        self.set_font(FONT, size=_FOOTER_FONT_PT)
        self.cell(0, 4, self._running_title)
        self.set_x(self.l_margin)
        self.cell(0, 4, f"{self.page_no()}/{self.str_alias_nb_pages}", align="R")

    def add_paragraph(self, text: str, size_pt: float, *, bold: bool = False) -> None:
        """Print a paragraph."""
        self.set_font(FONT, style="B" if bold else "", size=size_pt)
        self.multi_cell(0, size_pt * 0.55, text, new_x="LMARGIN", new_y="NEXT")
