"""Filter and paginate a stream of rows for the VXP list operations."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Sequence
from typing import TypeVar

T = TypeVar("T")


async def filter_and_paginate(
    pages: AsyncIterator[Sequence[T]],
    fits: Callable[[T], bool],
    passed: int,
    wanted: int | None,
) -> AsyncIterator[list[T]]:
    """Yield pages of the rows that match a filter, applying an offset and a limit.

    ``passed`` is the number of matching rows to skip. ``wanted`` is the maximum number of rows, or
    None for all.
    """
    async for page in pages:
        found = [item for item in page if fits(item)]
        skipped = min(passed, len(found))
        passed -= skipped
        found = found[skipped:]
        if wanted is not None:
            found = found[:wanted]
            wanted -= len(found)
        yield found
        if wanted == 0:
            return
