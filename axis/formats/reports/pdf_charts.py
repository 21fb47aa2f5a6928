"""Lay out the charts of a PDF report."""

from __future__ import annotations

from typing import Final

from axis.errors import Lang
from axis.formats.reports.document import SERIES_COLOURS, BarChart, ColumnChart, format_value
from axis.formats.reports.layout import Strip, compute_label_interval, compute_scale
from axis.formats.reports.pdf_canvas import LEFT_MM, WIDTH_MM, PdfStrip, ReportCanvas, TextStyle

_LABEL: Final = TextStyle(8.5)
_NUMBER: Final = TextStyle(8.5, "B", "right")
_TICK: Final = TextStyle(7.5, "", "centre")
_GRID_GREY: Final = 210
_GAP_MM: Final = 2.0
_BAR_LABEL_MM: Final = 68.0
_BAR_MM: Final = 3.6
_PLOT_HEIGHT_MM: Final = 44.0
_MAX_COLUMN_MM: Final = 14.0


def lay_out_bar_chart(canvas: ReportCanvas, chart: BarChart, lang: Lang) -> PdfStrip:
    """Return a chart in which the labels, the numbers and the bars each have their own column."""
    ticks = compute_scale(max(number for _, number in chart.bars))
    number_width = canvas.measure(format_value(ticks[-1], lang), _NUMBER) + _GAP_MM
    left = LEFT_MM + _BAR_LABEL_MM + number_width + _GAP_MM
    unit = (LEFT_MM + WIDTH_MM - number_width / 2 - left) / ticks[-1]
    labels = [canvas.wrap(label, _BAR_LABEL_MM, _LABEL) for label, _ in chart.bars]
    heights = [len(lines) * _LABEL.line_height + _GAP_MM for lines in labels]

    def draw(y: float) -> None:
        bottom = y + sum(heights)
        for tick in ticks:
            x = left + tick * unit
            canvas.draw_rule(x, y, x, bottom, grey=_GRID_GREY if tick else 0)
            canvas.draw_lines([format_value(tick, lang)], x, bottom + 0.5, 0, _TICK)
        for lines, height, (_, number) in zip(labels, heights, chart.bars, strict=True):
            canvas.draw_lines(lines, LEFT_MM, y + _GAP_MM / 2, _BAR_LABEL_MM, _LABEL)
            top = y + (height - _NUMBER.line_height) / 2
            canvas.draw_lines([format_value(number, lang)], left - _GAP_MM, top, 0, _NUMBER)
            top = y + (height - _BAR_MM) / 2
            canvas.fill_box(left, top, number * unit, _BAR_MM, SERIES_COLOURS[0])
            y += height

    return Strip(sum(heights) + _TICK.line_height + 0.5, draw)


def lay_out_column_chart(canvas: ReportCanvas, chart: ColumnChart, lang: Lang) -> PdfStrip:
    """Return a stacked column chart with a scale and a legend."""
    ticks = compute_scale(max(sum(numbers) for _, numbers in chart.columns))
    unit = _PLOT_HEIGHT_MM / ticks[-1]
    label_width = max(canvas.measure(label, _TICK) for label, _ in chart.columns) + _GAP_MM
    left = LEFT_MM + canvas.measure(format_value(ticks[-1], lang), _TICK) + _GAP_MM
    right = LEFT_MM + WIDTH_MM
    step = (right - left) / len(chart.columns)
    width = min(step * 0.75, _MAX_COLUMN_MM)
    interval = compute_label_interval(len(chart.columns), int((right - left) / label_width))

    def draw(y: float) -> None:
        base = y + _GAP_MM + _PLOT_HEIGHT_MM
        for tick in ticks:
            level = base - tick * unit
            canvas.draw_rule(left, level, right, level, grey=_GRID_GREY if tick else 0)
            top, style = level - _TICK.line_height / 2, _TICK._replace(alignment="right")
            canvas.draw_lines([format_value(tick, lang)], left - 1, top, 0, style)
        for index, (label, numbers) in enumerate(chart.columns):
            centre, top = left + (index + 0.5) * step, base
            for number, colour in zip(numbers, SERIES_COLOURS, strict=True):
                top -= number * unit
                if number:
                    canvas.fill_box(centre - width / 2, top, width, number * unit, colour)
            if index % interval == 0:
                canvas.draw_rule(centre, base, centre, base + 0.8)
                canvas.draw_lines([label], centre, base + 1, 0, _TICK)
        _draw_legend(canvas, chart, left, base + _TICK.line_height + _GAP_MM)

    return Strip(_PLOT_HEIGHT_MM + 2 * _GAP_MM + _TICK.line_height + _LABEL.line_height, draw)


def _draw_legend(canvas: ReportCanvas, chart: ColumnChart, x: float, y: float) -> None:
    for name, colour in zip(chart.series, SERIES_COLOURS, strict=True):
        canvas.fill_box(x, y + 0.4, 3, 3, colour)
        canvas.draw_lines([name], x + 4, y, 0, _LABEL)
        x += canvas.measure(name, _LABEL) + 10
