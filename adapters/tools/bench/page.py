"""Render benchmark results as a self-contained HTML page without scripts."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from html import escape
from typing import Any, Final

from adapters.tools.bench.differences import MetricDifference, flatten_results
from adapters.tools.bench.plots import render_bar_chart, render_line_chart

_STYLE: Final = """
body{font:16px/1.5 system-ui,sans-serif;max-width:60rem;margin:2rem auto;padding:0 1rem;color:#222}
table{border-collapse:collapse;margin:.5rem 0 1.5rem}td,th{padding:.15rem .8rem;text-align:left;
border-bottom:1px solid #ddd}td:not(:first-child){text-align:right;
font-variant-numeric:tabular-nums}h1{font-size:1.5rem}h2{font-size:1.15rem;margin-top:2rem}
svg{width:100%;height:auto}figure{margin:1rem 0}figcaption{font-weight:600}
.wrong{background:#fdecea;border-left:4px solid #c1121f;padding:.5rem 1rem}
.legend span{margin-right:1rem;white-space:nowrap}.legend b{display:inline-block;width:.8em;
height:.8em;margin-right:.3em}@media print{body{margin:0;max-width:none}}
"""
#: Metrics that are drawn as bar charts: name suffix → unit.
_BAR_CHART_UNITS: Final = {
    "cpu_ms": "ms",
    "stage_ms": "ms",
    "cpu_us": "µs",
    "peak_mib": "MiB",
    "cores": "",
}


def render_results_page(
    figures: Mapping[str, Any],
    *,
    title: str,
    words: Mapping[str, str],
    compared: Sequence[MetricDifference] = (),
) -> str:
    """Render benchmark results as an HTML page.

    Args:
        figures: results of one run, with ``machine``, ``wrong`` and ``series``.
        title: title of the page.
        words: headings in the reader's language: ``wrong``, ``machine``, ``figures``, ``before``,
            ``now``, ``change``, ``figure``.
        compared: differences from an earlier run.
    """
    parts = [
        f"<!doctype html><html><head><meta charset='utf-8'><title>{escape(title)}</title>",
        f"<style>{_STYLE}</style></head><body><h1>{escape(title)}</h1>",
    ]
    if wrong := figures.get("wrong"):
        reasons = "".join(f"<li>{escape(str(reason))}</li>" for reason in wrong)
        parts.append(f"<div class='wrong'><b>{escape(words['wrong'])}</b><ul>{reasons}</ul></div>")
    parts += [
        f"<h2>{escape(words['machine'])}</h2>",
        _render_table(figures.get("machine", {}).items()),
    ]
    parts += [render_line_chart(series) for series in figures.get("series", ())]
    parts += [
        render_bar_chart(name, unit, values) for name, unit, values in _find_bar_charts(figures, "")
    ]
    parts += [
        f"<h2>{escape(words['figures'])}</h2>",
        _render_table(flatten_results(figures).items()),
    ]
    if compared:
        heads = (words["figure"], words["before"], words["now"], words["change"])
        parts += [
            f"<h2>{escape(words['change'])}</h2>",
            _render_table(
                (
                    (difference.figure, difference.before, difference.now, difference.change)
                    for difference in compared
                ),
                heads,
            ),
        ]
    return "\n".join([*parts, "</body></html>"])


def _find_bar_charts(value: object, name: str) -> Iterator[tuple[str, str, Mapping[str, float]]]:
    if isinstance(value, list | tuple):
        for row in value:
            if isinstance(row, Mapping) and "at" not in row and row:
                first, label = next(iter(row.items()))
                yield from _find_bar_charts(row, f"{name} {first}={label}".strip())
    elif isinstance(value, Mapping):
        for key, item in value.items():
            unit = next(
                (unit for end, unit in _BAR_CHART_UNITS.items() if str(key).endswith(end)), None
            )
            if unit is not None and isinstance(item, Mapping) and item:
                yield f"{name} {key}".strip(), unit, item
            elif key not in ("machine", "series"):
                yield from _find_bar_charts(item, f"{name} {key}".strip() if name else str(key))


def _render_table(rows: Iterable[Sequence[object]], heads: Sequence[str] = ()) -> str:
    head = "".join(f"<th>{escape(heading)}</th>" for heading in heads)
    cells = [
        "<tr>" + "".join(f"<td>{escape(_format_value(cell))}</td>" for cell in row) + "</tr>"
        for row in rows
    ]
    return f"<table>{f'<tr>{head}</tr>' if head else ''}{''.join(cells)}</table>"


def _format_value(value: object) -> str:
    return f"{value:,.6g}" if isinstance(value, float) else str(value)
