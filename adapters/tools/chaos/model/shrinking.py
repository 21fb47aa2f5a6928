"""Reduce a failing event sequence to the events that reproduce the failure."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TypeVar

T = TypeVar("T")


def shrink_sequence(history: Sequence[T], breaks: Callable[[Sequence[T]], bool]) -> list[T]:
    """Reduce a failing sequence to a minimal one that still fails (delta debugging).

    Large pieces are left out first, then ever smaller ones, so that long histories need few trials.
    """
    left = list(history)
    size = max(len(left) // 2, 1)
    while True:
        start, was_shortened = 0, False
        while start < len(left):
            rest = left[:start] + left[start + size :]
            if breaks(rest):
                left, was_shortened = rest, True
            else:
                start += size
        if size == 1 and not was_shortened:
            return left
        size = max(size // 2, 1)
