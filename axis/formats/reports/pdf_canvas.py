"""Measure, wrap and draw the text of a PDF report. All lengths are in millimetres."""

from __future__ import annotations

import unicodedata
from collections.abc import Sequence
from typing import Final, Literal, NamedTuple

from axis.formats.pdf import FONT, ReportPdf
from axis.formats.reports.document import ReportDocument
from axis.formats.reports.layout import Strip

PdfStrip = Strip[float]
Alignment = Literal["left", "centre", "right"]

LEFT_MM: Final = 22.0
WIDTH_MM: Final = 173.0
_MM_PER_PT: Final = 25.4 / 72
_ALIGNMENT_FACTORS: Final = {"left": 0.0, "centre": 0.5, "right": 1.0}


class TextStyle(NamedTuple):
    """The size, weight and alignment of a text."""

    size_pt: float
    emphasis: Literal["", "B", "I"] = ""
    alignment: Alignment = "left"

    @property
    def line_height(self) -> float:
        """The distance between two lines."""
        return self.size_pt * _MM_PER_PT * 1.28


class ReportCanvas(ReportPdf):
    """A PDF file on which every text is placed explicitly."""

    def __init__(self, document: ReportDocument) -> None:
        """Start the first page of a report."""
        super().__init__(document.title, lang=document.lang, made_at=document.issued_at)
        self.set_margins(LEFT_MM, 0, self.w - LEFT_MM - WIDTH_MM)
        self._widths: dict[tuple[str, str], float] = {}

    def measure(self, text: str, style: TextStyle) -> float:
        """Return the width of a line of text."""
        key = (text, style.emphasis)
        if key not in self._widths:
            self.set_font(FONT, style=style.emphasis, size=style.size_pt)
            self._widths[key] = self.get_string_width(text) / style.size_pt
        return self._widths[key] * style.size_pt

    def wrap(self, text: str, width: float, style: TextStyle) -> list[str]:
        """Break a text into lines. A word is divided only if it is wider than a line."""
        lines: list[str] = []
        for word in unicodedata.normalize("NFC", text).split():
            if lines and self.measure(f"{lines[-1]} {word}", style) <= width:
                lines[-1] += f" {word}"
            elif self.measure(word, style) <= width:
                lines.append(word)
            else:
                lines.append("")
                for letter in word:
                    if self.measure(lines[-1] + letter, style) > width:
                        lines.append("")
                    lines[-1] += letter
        return lines

    def draw_lines(
        self, lines: Sequence[str], x: float, y: float, width: float, style: TextStyle
    ) -> None:
        """Draw lines of text in a box whose top left corner is at ``x`` and ``y``."""
        for number, line in enumerate(lines):
            indent = (width - self.measure(line, style)) * _ALIGNMENT_FACTORS[style.alignment]
            self.set_font(FONT, style=style.emphasis, size=style.size_pt)
            self.text(x + indent, y + (number + 0.77) * style.line_height, line)

    def draw_rule(self, x1: float, y1: float, x2: float, y2: float, *, grey: int = 0) -> None:
        """Draw a thin line."""
        self.set_draw_color(grey)
        self.line(x1, y1, x2, y2)

    def fill_box(self, x: float, y: float, width: float, height: float, colour: str) -> None:
        """Draw a filled rectangle without changing the colour of later text."""
        with self.local_context(fill_color=colour):
            self.rect(x, y, width, height, style="F")

    def lay_out_text(self, text: str, style: TextStyle) -> list[PdfStrip]:
        """Return one strip for each line of a paragraph."""

        def lay_out_line(line: str) -> PdfStrip:
            return Strip(
                style.line_height, lambda y: self.draw_lines([line], LEFT_MM, y, WIDTH_MM, style)
            )

        return [lay_out_line(line) for line in self.wrap(text, WIDTH_MM, style)]
