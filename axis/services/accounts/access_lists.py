"""Record lists and files of documents in the access log, from the rows that they really have.

An entry has the resolved selection, the number of rows, and a short key of each document.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from itertools import islice
from typing import Final, TypeVar
from urllib.parse import quote, unquote
from uuid import UUID

from axis import VIETNAM_TIMEZONE
from axis.delivery.selection import Selection
from axis.delivery.visibility import DocumentAccess

_Row = TypeVar("_Row")

#: A longer list gets an entry for each such part, so that memory stays bounded.
ROWS_PER_ENTRY: Final = 10_000


def format_criteria(parts: Mapping[str, object]) -> list[str]:
    """Return ``name=value`` for each part that is set, and only the name for ``True``."""
    return [
        name if value is True else f"{name}={quote(str(value), safe=',:+/')}"
        for name, value in parts.items()
        if value
    ]


def parse_criteria(criteria: str) -> dict[str, str | bool]:
    """Return the parts of an entry. Releases up to 1.2.0 have stored only their names."""
    pairs = (word.partition("=") for word in criteria.split())
    return {name: unquote(value) or True for name, _, value in pairs}


def list_criteria(selection: Selection | None, *, text: str = "", form: str = "") -> list[str]:
    """Return the criteria of a list. Neither search words nor document numbers are stored."""
    chosen = selection or Selection()
    parts: dict[str, object] = {name: ",".join(values) for name, values, _, _ in chosen.terms}
    for name, at in (("since", chosen.since), ("until", chosen.until)):
        parts[name] = at and at.astimezone(VIETNAM_TIMEZONE).isoformat(timespec="minutes")
    is_named = "document" in parts
    return format_criteria(
        parts | {"document": is_named, "words": bool(text) and not is_named, "file": form}
    )


def describe_list(access: DocumentAccess, ids: Iterable[UUID | None]) -> DocumentAccess:
    """Return the access to a list, whose rows have these package or delivery IDs."""
    rows = list(ids)
    return replace(
        access, listed=set(filter(None, rows)), criteria=[f"rows={len(rows)}", *access.criteria]
    )


@dataclass(slots=True)
class ListRecorder:
    """Writes the entries of one list, however long it is."""

    access: DocumentAccess
    write: Callable[[DocumentAccess], object]
    _pending: list[UUID | None] = field(default_factory=list)
    _recorded: int = 0

    def iter_rows(
        self, rows: Iterable[_Row], get_id: Callable[[_Row], UUID | None]
    ) -> Iterator[_Row]:
        """Yield each row once it is recorded."""
        remaining = iter(rows)
        while True:
            part = list(islice(remaining, ROWS_PER_ENTRY))
            self._pending += map(get_id, part)
            self.flush()
            yield from part
            if len(part) < ROWS_PER_ENTRY:
                return

    def add(self, ids: Iterable[UUID | None]) -> None:
        """Note further rows of a file, for which the caller must finally call :meth:`flush`."""
        self._pending += ids
        if len(self._pending) >= ROWS_PER_ENTRY:
            self.flush()

    def flush(self) -> None:
        """Record the rows that are not recorded yet, or that the list is empty."""
        if self._pending or not self._recorded:
            criteria = [*format_criteria({"after": self._recorded}), *self.access.criteria]
            self.write(describe_list(replace(self.access, criteria=criteria), self._pending))
        self._recorded += len(self._pending)
        self._pending = []


def get_row_id(row: Mapping[str, object]) -> UUID | None:
    """Return the package or the delivery of a row that a command prints."""
    key = row.get("package_id") or row.get("package") or row.get("delivery_id")
    return UUID(str(key)) if key else None
