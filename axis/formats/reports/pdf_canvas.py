"""Measure, wrap and draw the text of a PDF report. All lengths are in millimetres."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, Literal, NamedTuple, cast

from fpdf.fonts import TTFFont

from axis.formats.pdf import FONT, ReportPdf
from axis.formats.reports.document import ReportDocument
from axis.formats.reports.layout import Strip
from axis.formats.unicode import normalize_unicode

PdfStrip = Strip[float]
Alignment = Literal["left", "centre", "right"]

LEFT_MM: Final = 22.0
WIDTH_MM: Final = 173.0
_MM_PER_PT: Final = 25.4 / 72
_ALIGNMENT_FACTORS: Final = {"left": 0.0, "centre": 0.5, "right": 1.0}


class TextStyle(NamedTuple):
    """The size, weight, alignment and colour of a text."""

    size_pt: float
    emphasis: Literal["", "B", "I"] = ""
    alignment: Alignment = "left"
    colour: str = ""  #: default: black

    @property
    def line_height(self) -> float:
        """The distance between two lines."""
        return self.size_pt * _MM_PER_PT * 1.28


class TextCanvas(ReportPdf):
    """A PDF file on which every text is placed explicitly."""

    def _find_font(self, style: TextStyle) -> TTFFont:
        return cast("TTFFont", self.fonts[FONT.lower() + style.emphasis])

    def measure(self, text: str, style: TextStyle) -> float:
        """Return the width of a line of text."""
        widths = self._find_font(style).cw  # in thousandths of the font size
        return sum([widths[ord(letter)] for letter in text]) * style.size_pt * _MM_PER_PT / 1000

    def wrap(self, text: str, width: float, style: TextStyle) -> list[str]:
        """Break a text into lines. A word is divided only if it is wider than a line.

        Characters that the font lacks are replaced with U+FFFD, so that the reader sees the gap.
        """
        text = " ".join(normalize_unicode("NFC", text).split())
        if not text.isascii():
            known = self._find_font(style).cmap
            text = "".join([letter if ord(letter) in known else "\ufffd" for letter in text])
        lines: list[str] = []
        space, used = self.measure(" ", style), 0.0
        for word in text.split():
            needed = self.measure(word, style)
            if lines and used + space + needed <= width:
                lines[-1] += f" {word}"
                used += space + needed
            else:
                lines += [word] if needed <= width else self._divide_word(word, width, style)
                used = self.measure(lines[-1], style)
        return lines

    def _divide_word(self, word: str, width: float, style: TextStyle) -> list[str]:
        lines, used = [""], 0.0
        for letter in word:
            needed = self.measure(letter, style)
            if used + needed > width:
                lines.append("")
                used = 0.0
            lines[-1] += letter
            used += needed
        return lines

    def draw_lines(
        self, lines: Sequence[str], x: float, y: float, width: float, style: TextStyle
    ) -> None:
        """Draw lines of text in a box whose top left corner is at ``x`` and ``y``."""
        if lines:
            self.set_font(FONT, style=style.emphasis, size=style.size_pt)
        if style.colour:
            self.set_text_color(style.colour)
        factor = _ALIGNMENT_FACTORS[style.alignment]
        for number, line in enumerate(lines):
            indent = (width - self.measure(line, style)) * factor if factor else 0
            self.text(x + indent, y + (number + 0.77) * style.line_height, line)
        if style.colour:
            self.set_text_color(0)

    def draw_rule(self, x1: float, y1: float, x2: float, y2: float, *, grey: int = 0) -> None:
        """Draw a thin line."""
        self.set_draw_color(grey)
        self.line(x1, y1, x2, y2)

    def fill_box(self, x: float, y: float, width: float, height: float, colour: str) -> None:
        """Draw a filled rectangle without changing the colour of later text."""
        with self.local_context(fill_color=colour):
            self.rect(x, y, width, height, style="F")


class ReportCanvas(TextCanvas):
    """The portrait pages of a report."""

    def __init__(self, document: ReportDocument) -> None:
        """Start the first page of a report."""
        super().__init__(document.title, lang=document.lang, made_at=document.issued_at)
        self.set_margins(LEFT_MM, 0, self.w - LEFT_MM - WIDTH_MM)

    def lay_out_text(self, text: str, style: TextStyle) -> list[PdfStrip]:
        """Return one strip for each line of a paragraph."""

        def lay_out_line(line: str) -> PdfStrip:
            return Strip(
                style.line_height, lambda y: self.draw_lines([line], LEFT_MM, y, WIDTH_MM, style)
            )

        return [lay_out_line(line) for line in self.wrap(text, WIDTH_MM, style)]
