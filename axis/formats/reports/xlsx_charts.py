"""Create the charts of a report workbook, and the sheet that holds their data."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, Final

from axis.formats.reports.document import SERIES_COLOURS, BarChart, ColumnChart
from axis.formats.reports.layout import compute_label_interval, compute_scale

FONT: Final = "Times New Roman"
_TEXT: Final = {"name": FONT, "size": 11}
_COLUMN_CHART_PX: Final = 340
_BAR_PX: Final = 40  #: enough for a label of two lines
_TITLE_PX, _SCALE_PX = 50, 36
_MAX_COLUMN_LABELS: Final = 12


class ChartWriter:
    """Creates charts whose scale starts at zero."""

    def __init__(self, book: Any, sheet_name: str) -> None:
        """Prepare to write the data of the charts to a sheet with the given name."""
        self._book, self._sheet_name = book, sheet_name
        self._next_row = 0

    def create_chart(self, block: BarChart | ColumnChart, *, width_px: int) -> tuple[Any, int]:
        """Return a chart and its height in pixels."""
        if isinstance(block, BarChart):
            height = _TITLE_PX + _BAR_PX * len(block.bars) + _SCALE_PX
            chart = self._create_bar_chart(block, height)
        else:
            height, chart = _COLUMN_CHART_PX, self._create_column_chart(block)
        chart.set_title({"name": block.title, "name_font": {**_TEXT, "size": 12, "bold": True}})
        chart.set_chartarea({"border": {"none": True}})
        chart.set_size({"width": width_px, "height": height})
        return chart, height

    def _create_bar_chart(self, block: BarChart, height: int) -> Any:
        chart = self._book.add_chart({"type": "bar"})
        (series,) = self._write_series(block.title, [""], block.bars)
        labels = {"value": True, "position": "outside_end", "font": _TEXT, "num_format": "#,##0"}
        chart.add_series({**series, "data_labels": labels, "gap": 80})
        chart.set_y_axis({"reverse": True, "num_font": _TEXT, "interval_unit": 1})
        # The scale leaves room for the number at the end of the longest bar.
        scale = _build_scale(max(number for _, number in block.bars) * 6 // 5 + 1)
        chart.set_x_axis({**scale, "label_position": "high"})
        chart.set_legend({"none": True})
        plot_height = (height - _TITLE_PX - _SCALE_PX) / height
        layout = {"x": 0.46, "y": _TITLE_PX / height, "width": 0.49, "height": plot_height}
        chart.set_plotarea({"layout": layout})
        return chart

    def _create_column_chart(self, block: ColumnChart) -> Any:
        chart = self._book.add_chart({"type": "column", "subtype": "stacked"})
        rows = [(label, *numbers) for label, numbers in block.columns]
        for series in self._write_series(block.title, block.series, rows):
            chart.add_series({**series, "gap": 35})
        interval = compute_label_interval(len(rows), _MAX_COLUMN_LABELS)
        chart.set_x_axis({"num_font": _TEXT, "interval_unit": interval})
        chart.set_y_axis(_build_scale(max(sum(numbers) for _, numbers in block.columns)))
        chart.set_legend({"position": "bottom", "font": _TEXT})
        return chart

    def _write_series(
        self, title: str, names: Sequence[str], rows: Sequence[Sequence[str | int]]
    ) -> list[dict[str, object]]:
        """Write the data of a chart, and return a series for each name."""
        name, top = self._sheet_name, self._next_row
        sheet = self._book.get_worksheet_by_name(name) or self._book.add_worksheet(name)
        sheet.set_column(0, 0, 70, self._book.add_format({"text_wrap": True}))
        sheet.set_column(1, 2, 14, self._book.add_format({"num_format": "#,##0"}))
        sheet.set_paper(9)
        sheet.fit_to_pages(1, 0)
        sheet.write_row(top, 0, [title, *names], self._book.add_format({"bold": True}))
        for row, (label, *numbers) in enumerate(rows, start=top + 1):
            sheet.write_string(row, 0, label)
            sheet.write_row(row, 1, numbers)
        last = top + len(rows)
        self._next_row = last + 2
        return [
            {
                "name": series or title,
                "categories": [name, top + 1, 0, last, 0],
                "values": [name, top + 1, column, last, column],
                "fill": {"color": SERIES_COLOURS[column - 1]},
            }
            for column, series in enumerate(names, start=1)
        ]


def _build_scale(largest: int) -> dict[str, object]:
    ticks = compute_scale(largest)
    return {
        "min": 0,
        "max": ticks[-1],
        "major_unit": ticks.step,
        "num_format": "#,##0",
        "num_font": _TEXT,
        "major_gridlines": {"visible": True, "line": {"color": "#D2D2D2"}},
    }
