"""Print data on stdout as table, JSON Lines or CSV, and everything else on stderr."""

from __future__ import annotations

import os
import re
import shutil
import stat
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from io import StringIO
from itertools import chain
from typing import Any, Final, TextIO, TypeVar
from uuid import UUID

import click
import msgspec
from click.core import ParameterSource

from axis.commands.support.language import current_language, translate
from axis.delivery.causes import reason_in_words
from axis.directory.values import VIETNAM
from axis.errors import Lang, Refusal
from axis.formats.sanitizing import escape_unseen, one_line, visible
from axis.formats.writing import BYTE_ORDER_MARK, write_csv

_F = TypeVar("_F", bound=Callable[..., Any])

#: The minimum readable width of a text column, and the width of an id column.
_TEXT: Final = 16
_ID: Final = 36
#: Keys of click's ``meta``: the output format, and whether a pager may be used.
_FORM: Final = "axis.form"
_PAGER: Final = "axis.pager"

#: Parameters that do not restrict which rows are listed.
_NO_FILTERS: Final = frozenset({"as_json", "yes", "why", "who", "limit", "by", "folder"})


def _chosen(context: click.Context, parameter: click.Parameter, value: bool) -> bool:
    """Store the output format that an option selects, and reject conflicting formats."""
    if value:
        form = str(parameter.opts[0]).removeprefix("--")
        before = context.meta.setdefault(_FORM, form)
        if before != form:
            message = translate("--{one} and --{other} exclude each other")
            raise click.UsageError(message.format(one=before, other=form), context)
    return value


def _without_pager(context: click.Context, parameter: click.Parameter, value: bool) -> bool:
    if value:
        context.meta[_PAGER] = False
    return value


json_option = click.option(
    "--json",
    "as_json",
    is_flag=True,
    callback=_chosen,
    help="Print JSON, a line for each row.",
)

pager_option = click.option(
    "--no-pager",
    is_flag=True,
    expose_value=False,
    callback=_without_pager,
    help="Never show long output through $PAGER.",
)


def rows_option(function: _F) -> _F:
    """Add ``--json``, ``--csv``, ``--table`` and ``--no-pager`` to a command that lists rows.

    The command itself gets only ``as_json``; :func:`show_rows` reads the other options.
    """
    for name, help_text in (
        ("--table", "Print a table for people; the default."),
        ("--csv", "Print CSV with a header, all columns, values as in JSON."),
    ):
        function = click.option(
            name, is_flag=True, expose_value=False, callback=_chosen, help=help_text
        )(function)
    return json_option(pager_option(function))


def show_object(value: Mapping[str, object]) -> None:
    """Print a JSON object on one line, with bytes in hexadecimal."""
    sys.stdout.write(escape_unseen(msgspec.json.encode(_plain(value)).decode()) + "\n")


def show_rows(
    rows: Iterable[Mapping[str, object]],
    *,
    as_json: bool,
    columns: Sequence[str],
    headings: Sequence[str] = (),
    spare: Sequence[str] = (),
) -> None:
    """Print rows as a table (the default), JSON Lines or CSV, as the options request.

    A table has only the given columns, whereas JSON Lines and CSV contain all fields of the rows.
    ``headings`` are for columns whose names mean something else in other tables. On a narrow
    terminal, the columns in ``spare`` are dropped in order, to avoid wrapping ids that users copy.
    """
    context = click.get_current_context(silent=True)
    form = context.meta.get(_FORM) if context else None
    if as_json:
        for row in rows:
            show_object(row)
    elif form == "csv":
        _show_csv(rows, columns)
    elif cells := [[shown_cell(name, row.get(name)) for name in columns] for row in rows]:
        show_table(headings or columns, cells, spare=[columns.index(name) for name in spare])
    else:
        _say_nothing_fits(context)


def is_table() -> bool:
    """Return whether the current command's output format is a table, not JSON or CSV."""
    context = click.get_current_context(silent=True)
    return context is None or context.meta.get(_FORM, "table") == "table"


def is_table_on_terminal() -> bool:
    """Return whether the current command prints a table to a terminal."""
    return is_table() and sys.stdout.isatty()


def show_table(
    columns: Sequence[str], rows: Iterable[Sequence[str]], *, spare: Sequence[int] = ()
) -> None:
    """Print a plain table, using colour only on a terminal and without ``NO_COLOR``.

    On a narrow terminal, the columns at the indexes in ``spare`` are dropped, as in
    :func:`show_rows`.
    """
    from rich import box
    from rich.console import Console
    from rich.table import Table
    from rich.text import Text

    style = box.SIMPLE_HEAD if any(columns) else None
    table = Table(box=style, pad_edge=False, show_edge=False, show_header=any(columns))
    rows = list(rows)
    widths: Sequence[int | None] = [None] * len(columns)
    if sys.stdout.isatty():
        visible_columns = _kept(_least_widths(columns, rows, text=_TEXT), spare)
        columns = [columns[index] for index in visible_columns]
        rows = [[row[index] for index in visible_columns] for row in rows]
        widths = _widths(columns, rows)
    for name, width in zip(columns, widths, strict=True):
        table.add_column(translate(name.replace("_", " ")), overflow="fold", width=width)
    for row in rows:
        table.add_row(*(Text(one_line(cell)) for cell in row))
    console = Console()
    if not console.is_terminal:
        console.width = max(console.width, 200)
        console.print(table)
        return
    with console.capture() as captured:
        console.print(table)
    with paged() as out:
        out.write(captured.get())


def _least_widths(
    columns: Sequence[str], rows: Iterable[Sequence[str]], *, text: int = 0
) -> list[int]:
    """Return the minimum width of each table column that avoids breaking words or ids.

    Columns of text get at least the width ``text`` if they can use it.
    """
    widths = [0] * len(columns)
    for row in ([translate(name.replace("_", " ")) for name in columns], *rows):
        for index, cell in enumerate(row):
            word = min(max(map(len, cell.split()), default=0), _ID)
            widths[index] = max(widths[index], word, min(len(cell), text))
    return widths


def _room(widths: Sequence[int]) -> int:
    """Return the terminal width that remains after the columns and their separators."""
    return shutil.get_terminal_size().columns - sum(widths) - 3 * (len(widths) - 1)


def _kept(widths: Sequence[int], spare: Sequence[int]) -> list[int]:
    """Return the indexes of the columns to show, dropping optional ones until they fit."""
    visible_columns = list(range(len(widths)))
    for index in spare:
        if _room([widths[i] for i in visible_columns]) >= 0:
            break
        visible_columns.remove(index)
    return visible_columns


def _widths(columns: Sequence[str], rows: Sequence[Sequence[str]]) -> Sequence[int | None]:
    """Return column widths that fit the terminal without breaking words.

    Every width is None if that is impossible.
    """
    widths = _least_widths(columns, rows)
    wanted = _least_widths(columns, rows, text=sys.maxsize)
    room = _room(widths)
    if room < 0:
        return [None] * len(widths)
    shortfall = [full - minimum for full, minimum in zip(wanted, widths, strict=True)]
    left = len(widths)
    for index in sorted(range(left), key=shortfall.__getitem__):  # smallest shortfall first
        more = min(shortfall[index], room // left)
        widths[index] += more
        room, left = room - more, left - 1
    return widths


def _say_nothing_fits(context: click.Context | None) -> None:
    """Report that there are no rows, and name the filter options that may be the reason."""
    given = [
        _name(parameter)
        for parameter in (filters(context) if context else ())
        if isinstance(parameter, click.Option) or not parameter.required
    ]
    if given:
        words = ", ".join(given)
        say("nothing fits {words}; leave out or change one of these to see more", words=words)
    else:
        say("there is nothing to list")


def filters(context: click.Context) -> Iterator[click.Parameter]:
    """Yield the command-line parameters that filter the current command's rows."""
    for parameter in context.command.params:
        given = context.get_parameter_source(str(parameter.name)) is ParameterSource.COMMANDLINE
        if given and parameter.expose_value and parameter.name not in _NO_FILTERS:
            yield parameter


def _name(parameter: click.Parameter) -> str:
    return (
        parameter.opts[0] if isinstance(parameter, click.Option) else parameter.human_readable_name
    )


@contextmanager
def paged() -> Iterator[TextIO]:
    """Collect output, and show it through ``$PAGER`` if it is longer than the terminal.

    Without a terminal, or with ``--no-pager``, output is written directly to stdout.
    """
    context = click.get_current_context(silent=True)
    wanted = context is None or context.meta.get(_PAGER, True)
    if not wanted or not sys.stdout.isatty() or not sys.stdin.isatty():
        yield sys.stdout
        return
    buffer = StringIO()
    yield buffer
    text = buffer.getvalue()
    if text.count("\n") < shutil.get_terminal_size().lines:
        click.echo(text, nl=False)
        return
    os.environ.setdefault("LESS", "-R")
    click.echo_via_pager(text, color=True)


def _show_csv(rows: Iterable[Mapping[str, object]], columns: Sequence[str]) -> None:
    remaining = iter(rows)
    first = next(remaining, None)
    names = list(first) if first is not None else list(columns)
    all_rows = chain([first] if first is not None else [], remaining)
    cells = ([_field(row.get(name)) for name in names] for row in all_rows)
    if sys.stdout.isatty():  # programs and files get the exact text
        cells = ([one_line(c) if isinstance(c, str) else c for c in row] for row in cells)
    if _is_new_file(sys.stdout):
        sys.stdout.write(BYTE_ORDER_MARK)  # Excel needs it in files; programs read pipes
    write_csv(sys.stdout, chain([names], cells), line_end="\n")


def _is_new_file(out: TextIO) -> bool:
    """Return whether output goes to an empty regular file, not to a pipe or terminal."""
    try:
        state = os.fstat(out.fileno())
    except (OSError, ValueError):
        return False
    return stat.S_ISREG(state.st_mode) and state.st_size == 0


def _field(value: object) -> str | float | None:
    """Format a value as a CSV cell, like JSON but with unquoted strings and None as empty."""
    plain = msgspec.to_builtins(_plain(value))
    if plain is None or (isinstance(plain, str | int | float) and not isinstance(plain, bool)):
        return plain
    return msgspec.json.encode(plain).decode()


def show_refusal(refusal: Refusal, lang: str) -> None:
    """Print an error on stderr with its code, message, location and next step."""
    language: Lang = "vi" if lang == "vi" else "en"
    text = visible(refusal.text(language)).replace("\n", "\n  ")
    click.echo(f"{refusal.code}: {text}", err=True)
    if refusal.place and refusal.place.xpath:
        line = f" ({refusal.place.line})" if refusal.place.line else ""
        show_line(f"  {refusal.place.xpath}{line}", err=True)
    show_line(f"  → {refusal.hint(language)}", err=True)


def show_line(text: str, *, out: TextIO | None = None, err: bool = False) -> None:
    """Print one line of text, neutralising line breaks and terminal control characters."""
    click.echo(one_line(text), file=out, err=err)


def say(text: str, /, **facts: object) -> None:
    """Print a translated status message on stderr.

    Args:
        text: a key of the translation catalogue. It is a template if ``facts`` are given.
        facts: values for the template.
    """
    _speak(text, facts, aside=True)


def tell(text: str, /, **facts: object) -> None:
    """Print a translated line of a command's result on stdout.

    The arguments are the same as for :func:`say`.
    """
    _speak(text, facts, aside=False)


def _speak(text: str, facts: Mapping[str, object], *, aside: bool) -> None:
    translated = translate(text)
    shown = {
        name: vietnam_time(fact) if isinstance(fact, datetime) else fact
        for name, fact in facts.items()
    }
    show_line(translated.format(**shown) if facts else translated, err=aside)


def vietnam_time(at: datetime) -> str:
    """Format a timestamp in Vietnam's time zone (UTC+7), regardless of the local zone."""
    return f"{at.astimezone(VIETNAM):%Y-%m-%d %H:%M:%S} UTC+7"


def length_of_time(value: timedelta) -> str:
    """Format a duration for display, in days and hours if it is a day or longer."""
    minutes, seconds = divmod(int(value.total_seconds()), 60)
    hours, minutes = divmod(minutes, 60)
    days, hours = divmod(hours, 24)
    if days:
        return translate("{days} d {hours} h").format(days=days, hours=hours)
    return f"{hours}:{minutes:02}:{seconds:02}"


def instant(at: datetime) -> str:
    """Format a timestamp as ISO 8601 in UTC, with the suffix ``Z``."""
    return at.astimezone(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def _plain(value: object) -> object:
    match value:
        case bytes():
            return value.hex()
        case Mapping():
            return {key: _plain(item) for key, item in value.items()}
        case list() | tuple():
            return [_plain(item) for item in value]
        case timedelta():
            return str(value).split(".")[0]
        case _:
            return value


#: Columns whose values are the axis's own terms, such as states, and are translated.
WORDS: Final = frozenset(
    {
        *("state", "level", "kind", "receives_by", "lane", "event", "outcome", "difference"),
        *("role", "standing"),
    }
)
#: Maximum length of a subject in a table, so that a long one does not hide the other rows.
_SUBJECT_LETTERS: Final = 300
#: Columns with the axis's own phrases, which may end in a name and are translated.
_PHRASES: Final = frozenset({"action", "what", "was", "will", "takers"})
#: Matches a timestamp in the format of the JSON output.
_INSTANT: Final = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)", re.ASCII)
_HUMP: Final = re.compile(r"(?<=[a-z])(?=[A-Z])")
_URI: Final = re.compile(r"(?:https?|urn):.*[/:]")


def in_words(value: str) -> str:
    """Convert a CamelCase name, or the last segment of a URI, to lower-case words.

    For example, ``ContentHandover`` becomes ``content handover``.
    """
    value = _URI.sub("", value)
    return _HUMP.sub(" ", value).replace("-", " ").lower()


def _phrase(value: str) -> str:
    """Translate a phrase that may end in a name, such as ``permissions of NAME``."""
    text = value.replace("_", " ") if value.isidentifier() else value
    translated = translate(text)
    head, _, name = text.rpartition(" ")
    return f"{translate(head)} {name}" if head and translated == text else translated


def shown_cell(column: str, value: object) -> str:
    """Format a value for display in the table column with the given name."""
    if column in WORDS and isinstance(value, str):
        return translate(in_words(value))
    if column in _PHRASES and isinstance(value, str):
        return _phrase(value)
    if column == "subject" and isinstance(value, str) and len(value) > _SUBJECT_LETTERS:
        return f"{value[:_SUBJECT_LETTERS]}…"
    if column == "reason" and isinstance(value, str):
        return reason_in_words(value, current_language())
    if column == "time" and isinstance(value, str):  # a ledger entry's signed time
        return vietnam_time(datetime.fromisoformat(value))
    return _cell(value)


def _cell(value: object) -> str:
    match value:
        case None:
            return ""
        case bytes():
            return value.hex()[:12]
        case datetime():
            return vietnam_time(value)
        case timedelta():
            return length_of_time(value)
        case UUID():
            return str(value)
        case bool():
            return translate("yes") if value else translate("no")
        case str() if _INSTANT.fullmatch(value):
            return vietnam_time(datetime.fromisoformat(value))
        case _:
            return str(value)
