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

#: In a table, text is readable in the one width, and an id fits into the other.
_TEXT: Final = 16
_ID: Final = 36
#: Keys of click's ``meta``: the output format, and whether a pager may be used.
_FORM: Final = "axis.form"
_PAGER: Final = "axis.pager"

#: Parameters that do not restrict which rows are listed.
_NO_FILTERS: Final = frozenset({"as_json", "yes", "why", "who", "limit", "by", "folder"})


def _chosen(context: click.Context, parameter: click.Parameter, value: bool) -> bool:
    """Store the output format that an option asks for; two different ones are refused."""
    if value:
        form = str(parameter.opts[0]).removeprefix("--")
        before = context.meta.setdefault(_FORM, form)
        if before != form:
            told = translate("--{one} and --{other} exclude each other")
            raise click.UsageError(told.format(one=before, other=form), context)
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
    for name, says in (
        ("--table", "Print a table for people; the default."),
        ("--csv", "Print CSV with a header, all columns, values as in JSON."),
    ):
        function = click.option(
            name, is_flag=True, expose_value=False, callback=_chosen, help=says
        )(function)
    return json_option(pager_option(function))


def show_object(value: Mapping[str, object]) -> None:
    """Print one JSON object on one line; bytes are written in hex."""
    sys.stdout.write(escape_unseen(msgspec.json.encode(_plain(value)).decode()) + "\n")


def show_rows(
    rows: Iterable[Mapping[str, object]],
    *,
    as_json: bool,
    columns: Sequence[str],
    headings: Sequence[str] = (),
    spare: Sequence[str] = (),
) -> None:
    """Print rows in the format that the call asks for; default: a table of the given columns.

    JSON Lines and CSV contain all fields of the rows. ``headings`` are for columns whose names mean
    something else in other tables. A terminal that is too narrow leaves out the columns in
    ``spare``, the first ones first, before it breaks ids that people copy.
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
    """Return whether this call shows a table for people, and not JSON or CSV."""
    context = click.get_current_context(silent=True)
    return context is None or context.meta.get(_FORM, "table") == "table"


def is_table_on_terminal() -> bool:
    """Return whether a person reads the table of this call now, and no file or program."""
    return is_table() and sys.stdout.isatty()


def show_table(
    columns: Sequence[str], rows: Iterable[Sequence[str]], *, spare: Sequence[int] = ()
) -> None:
    """Print a plain table; colour only on a terminal and without ``NO_COLOR``.

    A narrow terminal gets no columns at the places in ``spare``, as in :func:`show_rows`.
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
        kept = _kept(_least_widths(columns, rows, text=_TEXT), spare)
        columns = [columns[place] for place in kept]
        rows = [[row[place] for place in kept] for row in rows]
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
    """Return for each column of a table the width in which no word of it breaks, nor an id.

    Columns of text get at least the width ``text`` if they can use it.
    """
    widths = [0] * len(columns)
    for row in ([translate(name.replace("_", " ")) for name in columns], *rows):
        for place, cell in enumerate(row):
            word = min(max(map(len, cell.split()), default=0), _ID)
            widths[place] = max(widths[place], word, min(len(cell), text))
    return widths


def _room(widths: Sequence[int]) -> int:
    """Return how much wider the terminal is than columns and what stands between them."""
    return shutil.get_terminal_size().columns - sum(widths) - 3 * (len(widths) - 1)


def _kept(widths: Sequence[int], spare: Sequence[int]) -> list[int]:
    """Return the places of the columns that a terminal shows."""
    kept = list(range(len(widths)))
    for place in spare:
        if _room([widths[i] for i in kept]) >= 0:
            break
        kept.remove(place)
    return kept


def _widths(columns: Sequence[str], rows: Sequence[Sequence[str]]) -> Sequence[int | None]:
    """Return widths for the terminal that break no word; None for each if there are none."""
    widths = _least_widths(columns, rows)
    wanted = _least_widths(columns, rows, text=sys.maxsize)
    room = _room(widths)
    if room < 0:
        return [None] * len(widths)
    lack = [full - least for full, least in zip(wanted, widths, strict=True)]
    left = len(widths)
    for place in sorted(range(left), key=lack.__getitem__):  # who lacks little gets it all
        more = min(lack[place], room // left)
        widths[place] += more
        room, left = room - more, left - 1
    return widths


def _say_nothing_fits(context: click.Context | None) -> None:
    """Say that there are no rows, and which options of the call may be the reason."""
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
    """Yield the parameters by which this call restricts its rows."""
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

    Without a terminal, or with ``--no-pager``, it goes to stdout as it comes.
    """
    context = click.get_current_context(silent=True)
    wanted = context is None or context.meta.get(_PAGER, True)
    if not wanted or not sys.stdout.isatty() or not sys.stdin.isatty():
        yield sys.stdout
        return
    held = StringIO()
    yield held
    text = held.getvalue()
    if text.count("\n") < shutil.get_terminal_size().lines:
        click.echo(text, nl=False)
        return
    os.environ.setdefault("LESS", "-R")
    click.echo_via_pager(text, color=True)


def _show_csv(rows: Iterable[Mapping[str, object]], columns: Sequence[str]) -> None:
    ahead = iter(rows)
    first = next(ahead, None)
    names = list(first) if first is not None else list(columns)
    all_rows = chain([first] if first is not None else [], ahead)
    cells = ([_field(row.get(name)) for name in names] for row in all_rows)
    if sys.stdout.isatty():  # programs and files get the exact text
        cells = ([one_line(c) if isinstance(c, str) else c for c in row] for row in cells)
    if _is_new_file(sys.stdout):
        sys.stdout.write(BYTE_ORDER_MARK)  # people open it in Excel; programs read pipes
    write_csv(sys.stdout, chain([names], cells), line_end="\n")


def _is_new_file(out: TextIO) -> bool:
    """Return whether output goes to the beginning of a file, and not to a pipe or terminal."""
    try:
        state = os.fstat(out.fileno())
    except (OSError, ValueError):
        return False
    return stat.S_ISREG(state.st_mode) and state.st_size == 0


def _field(value: object) -> str | float | None:
    """Return a value as in JSON but without a string's quotes; None becomes an empty cell."""
    plain = msgspec.to_builtins(_plain(value))
    if plain is None or (isinstance(plain, str | int | float) and not isinstance(plain, bool)):
        return plain
    return msgspec.json.encode(plain).decode()


def show_refusal(refusal: Refusal, lang: str) -> None:
    """Print a refusal on stderr: code, sentence, place and next step."""
    language: Lang = "vi" if lang == "vi" else "en"
    text = visible(refusal.text(language)).replace("\n", "\n  ")
    click.echo(f"{refusal.code}: {text}", err=True)
    if refusal.place and refusal.place.xpath:
        line = f" ({refusal.place.line})" if refusal.place.line else ""
        show_line(f"  {refusal.place.xpath}{line}", err=True)
    show_line(f"  → {refusal.hint(language)}", err=True)


def show_line(text: str, *, out: TextIO | None = None, err: bool = False) -> None:
    """Print one line for people; text from outside can neither break it nor command a terminal."""
    click.echo(one_line(text), file=out, err=err)


def say(text: str, /, **facts: object) -> None:
    """Print a message for people on stderr, in the language of the call.

    Args:
        text: a key of the catalogue; a template over ``facts`` if there are any.
        facts: values for the template.
    """
    _speak(text, facts, aside=True)


def tell(text: str, /, **facts: object) -> None:
    """Print a line of the answer on stdout; otherwise like :func:`say`."""
    _speak(text, facts, aside=False)


def _speak(text: str, facts: Mapping[str, object], *, aside: bool) -> None:
    spoken = translate(text)
    shown = {
        name: vietnam_time(fact) if isinstance(fact, datetime) else fact
        for name, fact in facts.items()
    }
    show_line(spoken.format(**shown) if facts else spoken, err=aside)


def vietnam_time(at: datetime) -> str:
    """Return a time for people: Vietnam's, whatever the machine's time zone, and named."""
    return f"{at.astimezone(VIETNAM):%Y-%m-%d %H:%M:%S} UTC+7"


def length_of_time(value: timedelta) -> str:
    """Return a length of time for people, to the hour if it is more than a day."""
    minutes, seconds = divmod(int(value.total_seconds()), 60)
    hours, minutes = divmod(minutes, 60)
    days, hours = divmod(hours, 24)
    if days:
        return translate("{days} d {hours} h").format(days=days, hours=hours)
    return f"{hours}:{minutes:02}:{seconds:02}"


def instant(at: datetime) -> str:
    """Return a time as UTC ISO 8601 with ``Z``."""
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


#: Columns whose values are words of the axis itself, such as states.
WORDS: Final = frozenset(
    {
        *("state", "level", "kind", "receives_by", "lane", "event", "outcome", "difference"),
        *("role", "standing"),
    }
)
#: Most letters of a subject in a table, so that one does not hide the other rows.
_SUBJECT_LETTERS: Final = 300
#: Columns with phrases of the axis itself, which may end in a name.
_PHRASES: Final = frozenset({"action", "what", "was", "will", "takers"})
#: An instant as JSON has it.
_INSTANT: Final = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)", re.ASCII)
_HUMP: Final = re.compile(r"(?<=[a-z])(?=[A-Z])")
_URI: Final = re.compile(r"(?:https?|urn):.*[/:]")


def in_words(value: str) -> str:
    """Return a value such as ``ContentHandover``, or a URI that ends so: ``content handover``."""
    value = _URI.sub("", value)
    return _HUMP.sub(" ", value).replace("-", " ").lower()


def _phrase(value: str) -> str:
    """Translate a phrase such as ``permissions of NAME``, with its name or without one."""
    text = value.replace("_", " ") if value.isidentifier() else value
    spoken = translate(text)
    head, _, name = text.rpartition(" ")
    return f"{translate(head)} {name}" if head and spoken == text else spoken


def shown_cell(column: str, value: object) -> str:
    """Return a value as a table shows it in a column of this name."""
    if column in WORDS and isinstance(value, str):
        return translate(in_words(value))
    if column in _PHRASES and isinstance(value, str):
        return _phrase(value)
    if column == "subject" and isinstance(value, str) and len(value) > _SUBJECT_LETTERS:
        return f"{value[:_SUBJECT_LETTERS]}…"
    if column == "reason" and isinstance(value, str):
        return reason_in_words(value, current_language())
    if column == "time" and isinstance(value, str):  # of a ledger entry, as it is signed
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
