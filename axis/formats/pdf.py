"""Write reports as A4 PDF files with embedded Vietnamese fonts and page numbers.

This module is slow to import.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime
from importlib.resources import files
from typing import Final, Literal

from fpdf import FPDF

from axis.errors import Lang

FONT: Final = "Roboto"
#: Colours of bars, as in the console.
BLUE: Final = (0x2F, 0x6F, 0xAB)
RED: Final = (0xB3, 0x26, 0x1E)
_FOOTER_HEIGHT_MM: Final = 10
_FOOTER_FONT_PT: Final = 7
_LABEL_WIDTH_MM: Final = 75.0
_NUMBER_WIDTH_MM: Final = 16.0


class ReportPdf(FPDF):
    """A PDF report with a title and numbered pages."""

    def __init__(
        self,
        title: str,
        *,
        lang: Lang,
        made_at: datetime,
        orientation: Literal["portrait", "landscape"] = "portrait",
        margin_mm: float = 12,
    ) -> None:
        """Start the first page of the report.

        The same title, text and time always produce the same bytes.
        """
        super().__init__(orientation=orientation, format="A4")
        self.set_creation_date(made_at)
        self.set_lang(lang)
        self.set_title(title)
        self.set_margin(margin_mm)
        fonts = files("font_roboto") / "files"
        for style, name in (("", "Regular"), ("B", "Bold")):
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
        self.cell(0, 4, f"{self.page_no()}/{{nb}}", align="R")

    def add_paragraph(self, text: str, size_pt: float, *, bold: bool = False) -> None:
        """Print a paragraph."""
        self.set_font(FONT, style="B" if bold else "", size=size_pt)
        self.multi_cell(0, size_pt * 0.55, text, new_x="LMARGIN", new_y="NEXT")

    def draw_bar(
        self, x: float, y: float, width: float, height: float, colour: Sequence[int]
    ) -> None:
        """Draw a filled rectangle without changing the fill colour of later content."""
        with self.local_context(fill_color=tuple(colour)):
            self.rect(x, y, width, height, style="F")

    def draw_bar_chart(self, rows: Sequence[tuple[str, int]], size_pt: float) -> None:
        """Draw a labelled horizontal bar for each number."""
        largest = max((number for _, number in rows), default=0) or 1
        height = size_pt * 0.55
        available_width = self.epw - _LABEL_WIDTH_MM - _NUMBER_WIDTH_MM
        self.set_font(FONT, size=size_pt)
        for label, number in rows:
            if self.will_page_break(height):
                self.add_page()
            y = self.get_y()
            self.cell(_LABEL_WIDTH_MM, height, label)
            self.draw_bar(
                self.get_x(),
                y + 0.6,
                max(0.2, available_width * number / largest),
                height - 1.2,
                BLUE,
            )
            self.set_x(self.get_x() + available_width * number / largest)
            self.cell(_NUMBER_WIDTH_MM, height, str(number), new_x="LMARGIN", new_y="NEXT")
