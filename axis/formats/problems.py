"""Represent table rows and collect validation errors with their positions."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from itertools import takewhile
from typing import Final, Self, TypeVar

from axis.errors import AxisError, ErrorLocation, Refusal

T = TypeVar("T")
MAX_ERRORS: Final = 1000


@dataclass(frozen=True, slots=True, kw_only=True)
class TableLine:
    """A table row with its normalised cells, keyed by column name."""

    number: int  #: the line number in the file or row number in the sheet, starting at 1
    cells: dict[str, str]
    positions: Mapping[str, int]
    sheet: str = ""  #: set only if several sheets are read

    @property
    def where(self) -> str:
        """The row number for messages, prefixed with the sheet name if there is one."""
        return f"{self.sheet}:{self.number}" if self.sheet else str(self.number)

    def place(self, column: str) -> ErrorLocation:
        """Return the line and column number of a cell, counting from 1."""
        return ErrorLocation(line=self.number, column=self.positions.get(column))


class TableErrorCollector:
    """A collector of the validation errors found in a table file."""

    def __init__(self) -> None:
        self._errors: list[Refusal] = []

    def add(self, error: AxisError) -> None:
        """Record a validation error, unless the limit has been reached."""
        if len(self._errors) <= MAX_ERRORS:
            is_last = len(self._errors) == MAX_ERRORS
            error = AxisError("table.many-errors", limit=MAX_ERRORS) if is_last else error
            self._errors.append(error.refusal)

    def until_full(self, rows: Iterable[T]) -> Iterator[T]:
        """Yield the rows of a file until the maximum number of errors is reached."""
        return takewhile(lambda _: len(self._errors) <= MAX_ERRORS, rows)

    def add_cell_error(
        self, line: TableLine, column: str, problem: str, /, **facts: str | int
    ) -> None:
        """Record a validation error for one cell."""
        if line.sheet:
            facts["file"] = line.sheet
        self.add(AxisError(problem, place=line.place(column), column=column, **facts))

    def extend(self, others: TableErrorCollector) -> None:
        """Add the errors that another collector has found in the same file."""
        self._errors += others._errors

    def add_from_file(self, others: TableErrorCollector, *, file: str) -> None:
        """Add the errors found in another file, labelling each with that file's name."""
        for problem in others.sorted():
            self._errors.append(replace(problem, facts={**problem.facts, "file": file}))

    def sorted(self) -> tuple[Refusal, ...]:
        """Return the errors ordered by file, line and column."""
        return tuple(sorted(self._errors, key=_get_location_sort_key))

    def __len__(self) -> int:
        return len(self._errors)


class TableRefusedError(AxisError):
    """Raised when a table file is rejected because of validation errors.

    No changes have been made. ``problems`` lists the errors.
    """

    code = "table.refused"

    problems: tuple[Refusal, ...] = ()

    @classmethod
    def from_problems(cls, problems: tuple[Refusal, ...], *, source: str) -> Self:
        """Create the error from the problems found in a table."""
        error = cls(count=len(problems), source=source)
        error.problems = problems
        return error


def _get_location_sort_key(refusal: Refusal) -> tuple[str, int, int]:
    place = refusal.place or ErrorLocation()
    return str(refusal.facts.get("file", "")), place.line or 0, place.column or 0
