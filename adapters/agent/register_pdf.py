"""Write a register as a PDF file on A4 landscape pages. This module is slow to import."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from itertools import accumulate
from typing import IO, Final

from adapters.agent.register_layout import RegisterCell, RegisterLayout, format_cell
from axis.formats.reports.layout import Strip, paginate
from axis.formats.reports.pdf_canvas import PdfStrip, TextCanvas, TextStyle

_TOP_MM: Final = 18.0  #: leaves room for binding
_PAGE_HEIGHT_MM: Final = 178.0
_PADDING_MM: Final = 1.0
_MIN_ROW_LINES: Final = 2  #: leaves room for a signature
_COVER_PADDING_MM: Final = 15.0
_BODY: Final = TextStyle(9)
_HEADING: Final = TextStyle(9, "B", "centre")
_NOTE: Final = TextStyle(9, "I", "centre")


def write_register_pdf(
    file: IO[bytes], layout: RegisterLayout, rows: Iterable[Sequence[RegisterCell]]
) -> None:
    """Write the cover and the table of a register, reading the rows once."""
    canvas = _RegisterCanvas(layout)
    canvas.draw_table(rows)
    canvas.draw_cover()
    file.write(canvas.output())


class _RegisterCanvas(TextCanvas):
    """The pages of a register. The first page is reserved for the cover."""

    def __init__(self, layout: RegisterLayout) -> None:
        super().__init__(layout.footer, lang=layout.lang, made_at=datetime.now(UTC), landscape=True)
        self.alias_nb_pages("{pages}")  # the default reserves room for only three digits
        self._layout = layout
        widths = [column.width_mm for column in layout.columns]
        self._edges = list(accumulate(widths, initial=self.l_margin))
        self._text_widths = [width - 2 * _PADDING_MM for width in widths]
        self._first_number: RegisterCell = None
        self._last_number: RegisterCell = None

    def footer(self) -> None:
        """Print the footer on every page except the cover."""
        if self.page > 1:
            super().footer()

    def draw_table(self, rows: Iterable[Sequence[RegisterCell]]) -> None:
        """Add the pages of the table, or one page that says that the register is empty."""
        for page in paginate(self._lay_out_table(rows), _PAGE_HEIGHT_MM):
            self.add_page()
            y = _TOP_MM
            for strip in page:
                if strip.draw is not None:
                    strip.draw(y)
                y += strip.height
            self.rect(self.l_margin, _TOP_MM, self.epw, y - _TOP_MM)
            for x in self._edges[1:-1]:
                self.line(x, _TOP_MM, x, y)
        if self._first_number is None:
            note = [self._layout.format_label("empty")]
            self.draw_lines(note, self.l_margin, y + 6, self.epw, _NOTE._replace(size_pt=11))

    def draw_cover(self) -> None:
        """Fill in the first page, whose range of numbers is known only after the last row."""
        last_page, self.page = self.page, 1
        self.rect(self.l_margin, _TOP_MM, self.epw, _PAGE_HEIGHT_MM)
        x, y = self.l_margin + _COVER_PADDING_MM, _TOP_MM
        width = self.epw - 2 * _COVER_PADDING_MM
        for line in self._layout.build_cover(self._first_number, self._last_number):
            style = TextStyle(line.size_pt, "B" if line.is_bold else "", "centre")
            lines = self.wrap(line.text, width, style)
            self.draw_lines(lines, x, y + line.space_above_mm, width, style)
            y += line.space_above_mm + len(lines) * style.line_height
        self.page = last_page

    def _lay_out_table(self, rows: Iterable[Sequence[RegisterCell]]) -> Iterator[PdfStrip]:
        """Yield the header and the rows. A row that is higher than a page is divided."""
        layout, header = self._layout, self._lay_out_header()
        yield header
        styles = [
            _BODY._replace(alignment="centre") if column.is_centred else _BODY
            for column in layout.columns
        ]
        max_lines = int((_PAGE_HEIGHT_MM - header.height - 2 * _PADDING_MM) / _BODY.line_height)
        for row in rows:
            self._last_number = row[layout.number_column]
            if self._first_number is None:
                self._first_number = self._last_number
            cells = self._wrap_cells(map(format_cell, row), _BODY)
            for start in range(0, max(map(len, cells)), max_lines):
                part = [lines[start : start + max_lines] for lines in cells]
                if start and not part[0]:
                    part[0] = [layout.format_label("continued")]
                yield replace(self._lay_out_row(part, styles, _MIN_ROW_LINES), header=header)

    def _lay_out_header(self) -> PdfStrip:
        count = len(self._layout.columns)
        names = self._lay_out_row(
            self._wrap_cells(self._layout.headings, _HEADING), [_HEADING] * count, 1
        )
        numbers = self._lay_out_row([[f"({n + 1})"] for n in range(count)], [_NOTE] * count, 1)

        def draw(y: float) -> None:
            for strip, top in ((names, y), (numbers, y + names.height)):
                if strip.draw is not None:
                    strip.draw(top)

        return Strip(names.height + numbers.height, draw)

    def _wrap_cells(self, texts: Iterable[str], style: TextStyle) -> list[list[str]]:
        return [
            self.wrap(text, width, style) if text else []
            for text, width in zip(texts, self._text_widths, strict=True)
        ]

    def _lay_out_row(
        self, cells: Sequence[Sequence[str]], styles: Sequence[TextStyle], min_lines: int
    ) -> PdfStrip:
        height = max(min_lines, *map(len, cells)) * _BODY.line_height + 2 * _PADDING_MM

        def draw(y: float) -> None:
            for lines, x, width, style in zip(
                cells, self._edges[:-1], self._text_widths, styles, strict=True
            ):
                self.draw_lines(lines, x + _PADDING_MM, y + _PADDING_MM, width, style)
            self.line(self._edges[0], y + height, self._edges[-1], y + height)

        return Strip(height, draw)
