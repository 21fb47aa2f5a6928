"""Search a list that is in memory, and divide it into pages."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Final, Generic, TypeVar

from adapters.console.request import ConsoleRequest
from axis.formats.spelling import fold_diacritics

PAGE_SIZE: Final = 50
T = TypeVar("T")
#: The same names are searched again and again.
_fold_name: Final = lru_cache(maxsize=32_768)(fold_diacritics)


@dataclass(frozen=True, slots=True, kw_only=True)
class ListPage(Generic[T]):
    """One page of a list."""

    rows: Sequence[T]
    total: int  #: rows on all pages
    number: int  #: the first page is 1
    last: int


def select_page(request: ConsoleRequest, rows: Sequence[T], size: int = PAGE_SIZE) -> ListPage[T]:
    """Return the page that the field ``page`` selects, or the nearest page that exists."""
    last = max(1, -(-len(rows) // size))
    number = min(max(1, request.get_integer("page", 1, most=1_000_000)), last)
    shown = rows[(number - 1) * size : number * size]
    return ListPage(rows=shown, total=len(rows), number=number, last=last)


def read_search(request: ConsoleRequest) -> Callable[..., bool] | None:
    """Return a test of whether some texts contain all words in the field ``q``, if it is set.

    Case and diacritics are ignored.
    """
    words = fold_diacritics(request.text("q")).split()

    def matches(*texts: str) -> bool:
        folded = " ".join(map(_fold_name, texts))
        return all(word in folded for word in words)

    return matches if words else None
