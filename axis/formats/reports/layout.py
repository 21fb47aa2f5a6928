"""Divide a report into pages, and choose the scale of a chart."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import count
from typing import Final, Generic, TypeVar

PositionT = TypeVar("PositionT")

_MAX_SCALE_STEPS: Final = 5
_MIN_ROWS_ON_PAGE: Final = 4


@dataclass(frozen=True, slots=True)
class Strip(Generic[PositionT]):
    """A part of a page that cannot be divided, such as a line of text, a table row or a chart."""

    height: float
    draw: Callable[[PositionT], object] | None = None  #: None for blank space
    keeps_with_next: bool = False
    header: Strip[PositionT] | None = None  #: repeated if the strip is the first of a page


def keep_with_next(strips: Iterable[Strip[PositionT]]) -> list[Strip[PositionT]]:
    """Return strips that share a page with each other and with the strip that follows them."""
    return [replace(strip, keeps_with_next=True) for strip in strips]


def allows_break_after(number: int, rows: int) -> bool:
    """Return whether a page may end after a table's row, counted from 1, without stray rows."""
    return number == rows or min(number, rows - number) >= _MIN_ROWS_ON_PAGE


def append_signature(
    body: Sequence[Strip[PositionT]], signature: Sequence[Strip[PositionT]]
) -> list[Strip[PositionT]]:
    """Append the signature block, and keep text of at least half its height on the same page."""
    first, wanted = len(body) - 1, _sum_heights(signature) / 2
    while first and (body[first].draw is None or _sum_heights(body[first:]) < wanted):
        first -= 1
    return [*body[:first], *keep_with_next([*body[first:], *signature])]


def paginate(
    strips: Iterable[Strip[PositionT]], page_height: float
) -> Iterator[list[Strip[PositionT]]]:
    """Yield the strips of each page."""
    page: list[Strip[PositionT]] = []
    for run in _iter_runs(strips, page_height):
        if page and _sum_heights([*page, *run]) > page_height:
            yield page
            page = [run[0].header] if run[0].header else []
        page += run
    yield page


def _iter_runs(
    strips: Iterable[Strip[PositionT]], page_height: float
) -> Iterator[list[Strip[PositionT]]]:
    """Yield the strips that share a page. A run that is too high loses its first strips."""
    run: list[Strip[PositionT]] = []
    for strip in strips:
        run.append(strip)
        while len(run) > 1 and _sum_heights([run[0].header, *run]) > page_height:
            yield [run.pop(0)]
        if not strip.keeps_with_next:
            yield run
            run = []
    if run:
        yield run


def _sum_heights(strips: Iterable[Strip[PositionT] | None]) -> float:
    return sum(strip.height for strip in strips if strip is not None)


def compute_scale(largest: int) -> range:
    """Return the ticks of a scale of round numbers from zero to at least ``largest``."""
    steps = (factor * 10**power for power in count() for factor in (1, 2, 5))
    step = next(step for step in steps if step * _MAX_SCALE_STEPS >= largest)
    return range(0, max(largest, 1) + step, step)


def compute_label_interval(columns: int, max_labels: int) -> int:
    """Return how many columns of a chart share one label, so that labels do not overlap."""
    return max(1, -(-columns // max_labels))
