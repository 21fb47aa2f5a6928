"""Draw line and bar charts as inline SVG."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from html import escape
from typing import Any, Final

_WIDTH: Final = 760
_HEIGHT: Final = 220
_LEFT_MARGIN: Final = 56
_BOTTOM_MARGIN: Final = 24
#: Colours that colour-blind readers can tell apart (Okabe and Ito).
_COLOURS: Final = (
    "#0072b2", "#d55e00", "#009e73", "#cc79a7", "#e69f00", "#56b4e9", "#000000", "#999999",
)  # fmt: skip


def render_line_chart(series: Mapping[str, Any]) -> str:
    """Render a series of measurements as an SVG line chart.

    Args:
        series: ``name``, ``unit``, ``at`` (x values; seconds, or the unit in ``across``) and
            ``lines`` (name → y values).
    """
    at: Sequence[float] = series["at"]
    lines: Mapping[str, Sequence[float]] = series["lines"]
    across, unit = max(at, default=0.0) or 1.0, series.get("across", "s")
    maximum = max((value for line in lines.values() for value in line), default=0.0) or 1.0
    drawn = []
    for number, (name, line) in enumerate(lines.items()):
        points = " ".join(
            f"{_scale_x(position, across):.1f},{_scale_y(value, maximum):.1f}"
            for position, value in zip(at, line, strict=False)
        )
        colour = _COLOURS[number % len(_COLOURS)]
        drawn.append(
            f"<polyline points='{points}' fill='none' stroke='{colour}' stroke-width='1.6'>"
            f"<title>{escape(name)}</title></polyline>"
        )
    corner = _render_text(_WIDTH - 4, _HEIGHT - 6, f"{across:g} {unit}", "end")
    title = f"{series['name']} ({series['unit']})"
    return _render_figure(title, [*_render_grid(maximum), *drawn, corner], list(lines))


def render_bar_chart(title: str, unit: str, values: Mapping[str, float]) -> str:
    """Return a bar chart with one labelled bar for each value."""
    maximum = max(values.values(), default=0.0) or 1.0
    row, left = 22, 220
    drawn = []
    for number, (name, value) in enumerate(values.items()):
        y = number * row
        long = max(0.0, value) / maximum * (_WIDTH - left - 110)
        size = f"width='{long:.1f}' height='{row - 6}'"
        drawn += [
            _render_text(left - 8, y + 15, name, "end"),
            f"<rect x='{left}' y='{y + 3}' {size} fill='{_COLOURS[0]}'/>",
            _render_text(left + long + 6, y + 15, f"{value:,.4g} {unit}", "start"),
        ]
    return _render_figure(title, drawn, [], height=max(row, len(values) * row))


def _render_grid(maximum: float) -> list[str]:
    parts = []
    for quarter in range(5):
        value = maximum * quarter / 4
        y = _scale_y(value, maximum)
        parts.append(
            f"<line x1='{_LEFT_MARGIN}' x2='{_WIDTH}' y1='{y:.1f}' y2='{y:.1f}' stroke='#ddd'/>"
        )
        parts.append(_render_text(_LEFT_MARGIN - 6, y + 4, f"{value:.3g}", "end"))
    return parts


def _render_figure(
    title: str, drawn: Sequence[str], names: Sequence[str], *, height: int = _HEIGHT
) -> str:
    legend = " ".join(
        f"<span><b style='background:{_COLOURS[number % len(_COLOURS)]}'></b>{escape(name)}</span>"
        for number, name in enumerate(names)
    )
    return (
        f"<figure><figcaption>{escape(title)}</figcaption><svg viewBox='0 0 {_WIDTH} {height}'"
        f" role='img' aria-label='{escape(title, quote=True)}'>{''.join(drawn)}</svg>"
        f"<p class='legend'>{legend}</p></figure>"
    )


def _render_text(x: float, y: float, text: str, anchor: str) -> str:
    return (
        f"<text x='{x:.1f}' y='{y:.1f}' text-anchor='{anchor}' font-size='12'>{escape(text)}</text>"
    )


def _scale_x(value: float, across: float) -> float:
    return _LEFT_MARGIN + value / across * (_WIDTH - _LEFT_MARGIN)


def _scale_y(value: float, maximum: float) -> float:
    return (1 - value / maximum) * (_HEIGHT - _BOTTOM_MARGIN - 8) + 8
