"""Print how an imported table was parsed, and each problem with its location and fix."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from axis.commands.support.output import say, show_line, show_object, show_refusal, show_table
from axis.commands.support.session import Session
from axis.errors import Lang, Refusal

if TYPE_CHECKING:
    from axis.formats.reading import Table

#: Maximum number of warnings of one kind that are shown in full.
_SHOWN: Final = 5
#: Number of sample lines that show how a table was parsed.
_EXAMPLES: Final = 5


@contextmanager
def showing_problems(session: Session, *, as_json: bool) -> Iterator[None]:
    """Print all problems if the enclosed block rejects an import or a directory change.

    Each problem has a line and a column. The output is JSON Lines on stdout, or text on stderr.
    """
    from axis.formats.problems import TableRefusedError

    try:
        yield
    except TableRefusedError as error:
        lang: Lang = "vi" if session.lang == "vi" else "en"
        if as_json:
            for problem in error.problems:
                show_object(_object_of(problem, lang))
        else:
            _show_problems(error.problems, lang)
        raise


def show_remarks(remarks: Sequence[Refusal], lang: str) -> None:
    """Print warnings about converted or skipped values, up to a limit for each kind.

    The remaining warnings of each kind are only counted.
    """
    shown: Counter[str] = Counter()
    for remark in remarks:
        shown[remark.code] += 1
        if shown[remark.code] <= _SHOWN:
            show_refusal(remark, lang)
    for code, count in shown.items():
        if count > _SHOWN:
            say("{code}: {count} more", code=code, count=count - _SHOWN)


def describe_table(table: Table) -> dict[str, Any]:
    """Return the encoding, columns and line count of a parsed table, for JSON output."""
    return {"encoding": table.encoding, "columns": dict(table.columns), "lines": len(table.lines)}


def show_table_read(table: Table) -> None:
    """Print the detected encoding and the first lines of a parsed table."""
    say("read as {encoding}; this is how the first lines were understood:", encoding=table.encoding)
    names = [name for name in table.columns if any(line.cells[name] for line in table.lines)]
    rows = [[line.cells[name] for name in names] for line in islice(table.lines, _EXAMPLES)]
    show_table(names, rows)


def _object_of(problem: Refusal, lang: Lang) -> dict[str, object]:
    place = problem.place
    return {
        "file": problem.facts.get("file"),
        "line": place.line if place else None,
        "column": place.column if place else None,
        "code": problem.code,
        "text": problem.text(lang),
        "hint": problem.hint(lang),
    }


def _show_problems(problems: Sequence[Refusal], lang: Lang) -> None:
    for problem, next_problem in zip(problems, [*problems[1:], None], strict=True):
        file, place = problem.facts.get("file"), problem.place
        where = f"{file}:" if file else ""
        if place and place.line:  # other problems concern the whole file, or no file
            where += f"{place.line}:{place.column or '–'}:"
        show_line(f"{where} {problem.code}: {problem.text(lang)}".lstrip(), err=True)
        if next_problem is None or next_problem.hint(lang) != problem.hint(lang):
            show_line(f"  → {problem.hint(lang)}", err=True)
