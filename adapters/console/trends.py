"""The trend beside a figure: a sparkline, and the change since an earlier value."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from axis.services.reports.statistics.traffic import TrafficOverview

#: The drawing area of a sparkline; it must match the ``viewBox`` in the template.
_WIDTH: Final = 100
_HEIGHT: Final = 24


@dataclass(frozen=True, slots=True, kw_only=True)
class Trend:
    """A current value with its recent history."""

    value: float | None
    points: str  #: for an SVG polyline; empty if fewer than two values are known
    difference: float | None  #: None if the earlier value is unknown
    percent: int | None  #: None if the earlier value is unknown or zero


def build_trend(values: Sequence[float | None], earlier: float | None) -> Trend:
    """Build the trend of a series that ends with the current value. Its scale starts at zero."""
    known = [(place, value) for place, value in enumerate(values) if value is not None]
    top = max((value for _, value in known), default=0) or 1
    points = [
        f"{_WIDTH * place / max(1, len(values) - 1):.1f},{_HEIGHT * (1 - value / top):.1f}"
        for place, value in known
    ]
    value = values[-1]
    difference = None if value is None or earlier is None else value - earlier
    return Trend(
        value=value,
        points=" ".join(points) if len(points) > 1 else "",
        difference=difference,
        percent=round(100 * difference / earlier) if difference is not None and earlier else None,
    )


def build_traffic_trends(found: TrafficOverview, backlog: int) -> dict[str, Trend]:
    """Build the trends of the live backlog, of the documents and of the median delivery time."""
    days, week_ago = found.days, found.week_ago
    left = [hour.left for hour in found.hours]
    return {
        "backlog": build_trend([*left, backlog], found.left_day_ago),
        "documents": build_trend([day.documents for day in days], week_ago.documents),
        "median": build_trend([day.percentiles[0] for day in days], week_ago.percentiles[0]),
    }
