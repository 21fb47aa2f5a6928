"""Print how an imported table was parsed, and each problem with its location and fix."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from axis.commands.support.output import (
    print_json_object,
    print_line,
    print_message,
    print_refusal,
    print_table,
)
from axis.commands.support.session import CommandSession
from axis.errors import Lang, Refusal

if TYPE_CHECKING:
    from axis.formats.reading import ParsedTable

#: Maximum number of warnings of one kind that are shown in full.
_MAX_WARNINGS_PER_CODE: Final = 5
#: Number of sample lines that show how a table was parsed.
_PREVIEW_LINES: Final = 5


@contextmanager
def report_import_problems(session: CommandSession, *, as_json: bool) -> Iterator[None]:
    """Print the problems if an import or directory change fails in the ``with`` block.

    Each problem has a line and a column. The output is JSON Lines on stdout, or text on stderr.
    """
    from axis.formats.problems import TableRefusedError

    try:
        yield
    except TableRefusedError as error:
        lang = session.lang
        if as_json:
            for problem in error.problems:
                print_json_object(_serialize_problem(problem, lang))
        else:
            _print_problems(error.problems, lang)
        raise


def print_import_warnings(remarks: Sequence[Refusal], lang: Lang) -> None:
    """Print warnings about values that were converted or skipped during an import.

    The number of warnings of each kind is limited. The remaining warnings are only counted.
    """
    shown: Counter[str] = Counter()
    for remark in remarks:
        shown[remark.code] += 1
        if shown[remark.code] <= _MAX_WARNINGS_PER_CODE:
            print_refusal(remark, lang)
    for code, count in shown.items():
        if count > _MAX_WARNINGS_PER_CODE:
            print_message("{code}: {count} more", code=code, count=count - _MAX_WARNINGS_PER_CODE)


def describe_table(table: ParsedTable) -> dict[str, Any]:
    """Return the encoding, columns and line count of a parsed table, for JSON output."""
    return {"encoding": table.encoding, "columns": dict(table.columns), "lines": len(table.lines)}


def print_table_preview(table: ParsedTable) -> None:
    """Print the detected encoding and the first lines of a parsed table."""
    print_message(
        "the file was read as {encoding}; its first lines were parsed as follows:",
        encoding=table.encoding,
    )
    names = [name for name in table.columns if any(line.cells[name] for line in table.lines)]
    rows = [[line.cells[name] for name in names] for line in islice(table.lines, _PREVIEW_LINES)]
    print_table(names, rows)


def _serialize_problem(problem: Refusal, lang: Lang) -> dict[str, object]:
    place = problem.place
    return {
        "file": problem.facts.get("file"),
        "line": place.line if place else None,
        "column": place.column if place else None,
        "code": problem.code,
        "text": problem.text(lang),
        "hint": problem.hint(lang),
    }


def _print_problems(problems: Sequence[Refusal], lang: Lang) -> None:
    for problem, next_problem in zip(problems, [*problems[1:], None], strict=True):
        file, place = problem.facts.get("file"), problem.place
        where = f"{file}:" if file else ""
        if place and place.line:  # other problems concern the whole file, or no file
            where += f"{place.line}:{place.column or '–'}:"
        print_line(f"{where} {problem.code}: {problem.text(lang)}".lstrip(), err=True)
        if next_problem is None or next_problem.hint(lang) != problem.hint(lang):
            print_line(f"  → {problem.hint(lang)}", err=True)
