"""Search and sort a list that is in memory, and divide it into pages."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Any, Final, Generic, TypeVar

from adapters.console.request import ConsoleRequest
from axis.formats.spelling import fold_diacritics

PAGE_SIZE: Final = 50
T = TypeVar("T")
#: The same names are searched again and again.
_fold_name: Final = lru_cache(maxsize=32_768)(fold_diacritics)
#: The tone marks in dictionary order, and the changes that put a < ă < â and d < đ.
_TONES: Final = str.maketrans("\u0300\u0309\u0303\u0301\u0323", "\u0400\u0401\u0402\u0403\u0404")
_LETTERS: Final = dict.fromkeys(_TONES) | {0x306: "\u0301", ord("đ"): "d\u0301"}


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


def sort_rows(
    request: ConsoleRequest, rows: Iterable[T], list_values: Callable[[T], Sequence[Any]]
) -> list[T]:
    """Sort a whole list by the column in the field ``sort``, if that is set. Call it before paging.

    The first column is ``1``, and ``-1`` reverses it. ``list_values`` returns the values of a row
    in the order of the columns. Rows whose value is None or empty come last.
    """
    chosen = re.fullmatch(r"(-?)([1-9])", request.text("sort"))
    if chosen is None:
        return list(rows)
    keyed = [(dict(enumerate(list_values(row), 1)).get(int(chosen[2])), row) for row in rows]
    known = [(collate(v) if isinstance(v, str) else v, r) for v, r in keyed if v not in (None, "")]
    known.sort(key=lambda pair: pair[0], reverse=bool(chosen[1]))
    return [row for _, row in known] + [row for value, row in keyed if value in (None, "")]


@lru_cache(maxsize=32_768)
def collate(text: str) -> tuple[str, str]:
    """Return a key that sorts texts as a Vietnamese dictionary does, and their numbers by value."""
    text = re.sub(r"\d+", lambda n: n[0].zfill(20), unicodedata.normalize("NFD", text.casefold()))
    return text.translate(_LETTERS), text.translate(_TONES)


def read_search(request: ConsoleRequest) -> Callable[..., bool] | None:
    """Return a test of whether some texts contain all words in the field ``q``, if it is set.

    Case and diacritics are ignored.
    """
    words = fold_diacritics(request.text("q")).split()

    def matches(*texts: str) -> bool:
        folded = " ".join(map(_fold_name, texts))
        return all(word in folded for word in words)

    return matches if words else None
