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
from itertools import chain, islice
from typing import Any, Final, TextIO, TypeVar
from uuid import UUID

import click
from click.core import ParameterSource

from axis import VIETNAM_TIMEZONE
from axis.commands.support.language import get_current_language, translate
from axis.commands.support.tables import get_output_width, lay_out_table, wrap_text
from axis.delivery.transport.causes import describe_reason
from axis.errors import Lang, Refusal
from axis.formats.sanitizing import strip_control_chars, to_single_line
from axis.formats.writing import BYTE_ORDER_MARK, format_csv_cell, format_json_line, write_csv

_T = TypeVar("_T")
_F = TypeVar("_F", bound=Callable[..., Any])

#: Keys of click's ``meta``: the output format, and whether a pager may be used.
_FORMAT_META_KEY: Final = "axis.form"
_PAGER_META_KEY: Final = "axis.pager"
#: The English headings of the columns whose names users would not understand.
_HEADINGS: Final = {"sign": "number"}

#: Parameters that do not restrict which rows are listed.
_NON_FILTER_PARAMETERS: Final = frozenset(
    {"as_json", "yes", "why", "who", "limit", "by", "folder", "output", "form", "follow", "timeout"}
)


def _store_output_format(context: click.Context, parameter: click.Parameter, value: bool) -> bool:
    """Store the output format that an option selects, and reject conflicting formats."""
    if value:
        form = str(parameter.opts[0]).removeprefix("--")
        before = context.meta.setdefault(_FORMAT_META_KEY, form)
        if before != form:
            message = translate("--{one} and --{other} are mutually exclusive")
            raise click.UsageError(message.format(one=before, other=form), context)
    return value


def _disable_pager(context: click.Context, parameter: click.Parameter, value: bool) -> bool:
    if value:
        context.meta[_PAGER_META_KEY] = False
    return value


json_option = click.option(
    "--json",
    "as_json",
    is_flag=True,
    callback=_store_output_format,
    help="Print the output as JSON, one object per line.",
)

pager_option = click.option(
    "--no-pager",
    is_flag=True,
    expose_value=False,
    callback=_disable_pager,
    help="Do not send long output through $PAGER.",
)


def add_output_format_options(function: _F) -> _F:
    """Add ``--json``, ``--csv``, ``--table`` and ``--no-pager`` to a command that lists rows.

    The command itself gets only ``as_json``; :func:`print_rows` reads the other options.
    """
    for name, help_text in (
        ("--table", "Print a human-readable table. This is the default."),
        (
            "--csv",
            (
                "Print all columns as CSV with a header row. Values are formatted as in the JSON "
                "output."
            ),
        ),
    ):
        function = click.option(
            name, is_flag=True, expose_value=False, callback=_store_output_format, help=help_text
        )(function)
    return json_option(pager_option(function))


def add_limit_option(default: int, help_text: str) -> Callable[[_F], _F]:
    """Add ``--limit``. The command gets None for 0, and by default for CSV and for a file."""

    def convert(context: click.Context, _parameter: click.Parameter, value: int) -> int | None:
        # click handles the options that were given before those that were not.
        is_export = context.meta.get(_FORMAT_META_KEY) == "csv" or context.params.get("output")
        is_default = context.get_parameter_source("limit") is ParameterSource.DEFAULT
        return None if is_export and is_default else value or None

    return click.option(
        "--limit",
        type=click.IntRange(0, 10**9),
        metavar="N",
        default=default,
        show_default=True,
        callback=convert,
        help=help_text,
    )


def iter_limited(rows: Iterable[_T], limit: int | None) -> Iterator[_T]:
    """Yield up to ``limit`` rows. If there are more, the command says so when it ends."""
    remaining = iter(rows)
    yield from islice(remaining, limit)
    if list(islice(remaining, 1)):
        message = translate("the list was cut after {limit} rows; use --limit 0 to get all of them")
        print_at_end(message.format(limit=limit))


def print_at_end(text: str) -> None:
    """Print a line on stderr after the command's output, once."""
    context = click.get_current_context(silent=True)
    if context is None:
        print_line(text, err=True)
    elif context.meta.setdefault(f"axis.note {text}", note := object()) is note:
        context.call_on_close(lambda: print_paragraph(text, err=True))


def print_json_object(value: Mapping[str, object]) -> None:
    """Print a JSON object on one line, with bytes in hexadecimal."""
    sys.stdout.write(format_json_line(value))


def print_rows(
    rows: Iterable[Mapping[str, object]],
    *,
    as_json: bool,
    columns: Sequence[str],
    headings: Sequence[str] = (),
    spare: Sequence[str] = (),
) -> None:
    """Print rows in the selected output format (table, JSON Lines or CSV).

    The default is a table. A table has only the given columns, whereas JSON Lines and CSV contain
    all fields of the rows. ``headings`` are for columns whose names mean something else in other
    tables. On a narrow terminal, the columns in ``spare`` are dropped in order before any text is
    wrapped.
    """
    context = click.get_current_context(silent=True)
    form = context.meta.get(_FORMAT_META_KEY) if context else None
    if as_json:
        for row in rows:
            print_json_object(row)
    elif form == "csv":
        _print_csv(rows, columns)
    elif cells := [[format_table_cell(name, row.get(name)) for name in columns] for row in rows]:
        print_table(headings or columns, cells, spare=[columns.index(name) for name in spare])
    else:
        _report_no_rows(context)


def format_sender_cell(
    sender: str | None, weak: str | None, lang: Lang, *, as_json: bool
) -> str | None:
    """Return a sender with the mark of a weak package in a table, and unchanged in JSON and CSV."""
    from axis.trust.weaknesses import mark_sender

    return (
        mark_sender(sender, weak, lang) if sender and is_table_output() and not as_json else sender
    )


def is_table_output() -> bool:
    """Return whether the current command prints a table rather than JSON or CSV."""
    context = click.get_current_context(silent=True)
    return context is None or context.meta.get(_FORMAT_META_KEY, "table") == "table"


def is_table_on_terminal() -> bool:
    """Return whether the current command prints a table to a terminal."""
    return is_table_output() and sys.stdout.isatty()


def print_table(
    columns: Sequence[str], rows: Iterable[Sequence[str]], *, spare: Sequence[int] = ()
) -> None:
    """Print rows as a plain-text table.

    On a narrow terminal, the columns at the indexes in ``spare`` are dropped, as in
    :func:`print_rows`. The headings are bold on a terminal, unless ``NO_COLOR`` is set.
    """
    headings = [translate(name.replace("_", " ")) for name in columns]
    headings = [_HEADINGS.get(heading, heading) for heading in headings]
    cells = [list(map(to_single_line, row)) for row in rows]
    table = lay_out_table(headings, cells, get_output_width(), spare)
    is_bold = sys.stdout.isatty() and not os.environ.get("NO_COLOR")
    head = [click.style(line, bold=True) if is_bold else line for line in table.head]
    with use_pager() as out:
        out.write("".join(f"{line}\n" for line in (*head, *table.body)))
    if names := [headings[i] for i in sorted(table.dropped) if any(row[i] for row in cells)]:
        message = translate("columns left out at this width: {names}")
        print_at_end(message.format(names=", ".join(names)))


def _report_no_rows(context: click.Context | None) -> None:
    """Report that no rows were found, and list the filter options that were given."""
    given = [
        _get_parameter_name(parameter)
        for parameter in (iter_filter_parameters(context) if context else ())
        if isinstance(parameter, click.Option) or not parameter.required
    ]
    if given:
        words = ", ".join(given)
        print_message(
            "no results match the filters ({words}); remove or change a filter to see more",
            words=words,
        )
    else:
        print_message("no results")


def iter_filter_parameters(context: click.Context) -> Iterator[click.Parameter]:
    """Yield the command-line parameters that filter the current command's rows."""
    for parameter in context.command.params:
        given = context.get_parameter_source(str(parameter.name)) is ParameterSource.COMMANDLINE
        if given and parameter.expose_value and parameter.name not in _NON_FILTER_PARAMETERS:
            yield parameter


def _get_parameter_name(parameter: click.Parameter) -> str:
    return (
        parameter.opts[0] if isinstance(parameter, click.Option) else parameter.human_readable_name
    )


@contextmanager
def use_pager() -> Iterator[TextIO]:
    """Buffer output, and show it in ``$PAGER`` if it does not fit on the screen.

    Without a terminal, under ``sudo`` or with ``--no-pager``, output is written directly to stdout.
    """
    context = click.get_current_context(silent=True)
    wanted = context is None or context.meta.get(_PAGER_META_KEY, True)
    # A pager would let the caller read files and start programs as the service account.
    if not wanted or "SUDO_UID" in os.environ or not sys.stdout.isatty() or not sys.stdin.isatty():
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


def _print_csv(rows: Iterable[Mapping[str, object]], columns: Sequence[str]) -> None:
    remaining = iter(rows)
    first = next(remaining, None)
    names = list(first) if first is not None else list(columns)
    all_rows = chain([first] if first is not None else [], remaining)
    cells = ([format_csv_cell(row.get(name)) for name in names] for row in all_rows)
    if sys.stdout.isatty():  # programs and files get the exact text
        cells = ([to_single_line(c) if isinstance(c, str) else c for c in row] for row in cells)
    if _is_new_file(sys.stdout):
        sys.stdout.write(BYTE_ORDER_MARK)  # Excel needs it in files; programs read pipes
    write_csv(sys.stdout, chain([names], cells), line_end="\n")


def _is_new_file(out: TextIO) -> bool:
    """Return whether output is redirected to an empty regular file."""
    try:
        state = os.fstat(out.fileno())
    except (OSError, ValueError):
        return False
    return stat.S_ISREG(state.st_mode) and state.st_size == 0


def print_refusal(refusal: Refusal, lang: Lang) -> None:
    """Print an error on stderr with its code, message, location and next step."""
    first, *rest = f"{refusal.code}: {strip_control_chars(refusal.text(lang))}".split("\n")
    for part in (first, *(f"  {part}" for part in rest)):
        click.echo("\n".join(wrap_text(part, get_output_width(err=True), indent="  ")), err=True)
    if refusal.place and refusal.place.xpath:
        line = f" ({refusal.place.line})" if refusal.place.line else ""
        print_line(f"  {refusal.place.xpath}{line}", err=True)
    print_paragraph(f"  → {refusal.hint(lang)}", err=True)


def print_line(text: str, *, out: TextIO | None = None, err: bool = False) -> None:
    """Print text as a single line, without line breaks or terminal control characters."""
    click.echo(to_single_line(text), file=out, err=err)


def print_paragraph(text: str, *, out: TextIO | None = None, err: bool = False) -> None:
    """Print text like :func:`print_line`, but break it between words on a terminal."""
    text = to_single_line(text)
    margin = text[: len(text) - len(text.lstrip(" →✓✗…!-"))]
    indent = " " * (len(margin) + 2 * margin.isspace())
    for line in wrap_text(text, get_output_width(err=err), indent=indent):
        click.echo(line, file=out, err=err)


def print_message(text: str, /, **facts: object) -> None:
    """Print a translated status message on stderr.

    Args:
        text: a key of the translation catalogue. It is a template if ``facts`` are given.
        facts: values for the template.
    """
    _print_translated(text, facts, aside=True)


def print_result(text: str, /, **facts: object) -> None:
    """Translate a line of command output and print it on stdout.

    The arguments are the same as for :func:`print_message`.
    """
    _print_translated(text, facts, aside=False)


def _print_translated(text: str, facts: Mapping[str, object], *, aside: bool) -> None:
    translated = translate(text)
    shown = {
        name: format_vietnam_time(fact) if isinstance(fact, datetime) else fact
        for name, fact in facts.items()
    }
    line = translated.format(**shown) if facts else translated
    is_prose = aside and "axis " not in line  # a command to copy stays on one line
    (print_paragraph if is_prose else print_line)(line, err=aside)


def format_vietnam_time(at: datetime) -> str:
    """Format a timestamp in Vietnam's time zone (UTC+7), regardless of the local zone."""
    return f"{at.astimezone(VIETNAM_TIMEZONE):%Y-%m-%d %H:%M:%S} UTC+7"


def format_timedelta(value: timedelta) -> str:
    """Format a duration for display.

    A duration of one day or more is shown in days and hours.
    """
    minutes, seconds = divmod(int(value.total_seconds()), 60)
    hours, minutes = divmod(minutes, 60)
    days, hours = divmod(hours, 24)
    if days:
        return translate("{days} d {hours} h").format(days=days, hours=hours)
    return f"{hours}:{minutes:02}:{seconds:02}"


def format_utc_timestamp(at: datetime) -> str:
    """Format a timestamp as ISO 8601 in UTC, with the suffix ``Z``."""
    return at.astimezone(UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


#: Columns whose values are the axis's own terms, such as states, and are translated.
TRANSLATED_COLUMNS: Final = frozenset(
    {
        *("state", "level", "kind", "receives_by", "lane", "event", "outcome", "difference"),
        *("role", "standing"),
    }
)
#: Maximum length of a subject in a table, so that a long one does not hide the other rows.
_MAX_SUBJECT_LENGTH: Final = 300
#: Columns with the axis's own phrases, which may end in a name and are translated.
_PHRASE_COLUMNS: Final = frozenset({"action", "what", "was", "will", "takers"})
#: Matches a timestamp in the format of the JSON output.
_TIMESTAMP_PATTERN: Final = re.compile(
    r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)", re.ASCII
)
_CAMEL_CASE_BOUNDARY: Final = re.compile(r"(?<=[a-z])(?=[A-Z])")
_URI_PREFIX_PATTERN: Final = re.compile(r"(?:https?|urn):.*[/:]")


def humanize_identifier(value: str) -> str:
    """Convert a CamelCase name, or the last segment of a URI, to lower-case words.

    For example, ``ContentHandover`` becomes ``content handover``.
    """
    value = _URI_PREFIX_PATTERN.sub("", value)
    return _CAMEL_CASE_BOUNDARY.sub(" ", value).replace("-", " ").lower()


def _translate_phrase(value: str) -> str:
    """Translate a phrase that may end in a name, such as ``permissions of NAME``."""
    text = value.replace("_", " ") if value.isidentifier() else value
    translated = translate(text)
    head, _, name = text.rpartition(" ")
    return f"{translate(head)} {name}" if head and translated == text else translated


def format_table_cell(column: str, value: object) -> str:
    """Format a value for display in a table, according to its column."""
    if column in TRANSLATED_COLUMNS and isinstance(value, str):
        return translate(humanize_identifier(value))
    if column in _PHRASE_COLUMNS and isinstance(value, str):
        return _translate_phrase(value)
    if column == "subject" and isinstance(value, str) and len(value) > _MAX_SUBJECT_LENGTH:
        return f"{value[:_MAX_SUBJECT_LENGTH]}…"
    if column == "reason" and isinstance(value, str):
        return describe_reason(value, get_current_language())
    if column == "time" and isinstance(value, str):  # a ledger entry's signed time
        return format_vietnam_time(datetime.fromisoformat(value))
    return _format_value(value)


def _format_value(value: object) -> str:
    match value:
        case None:
            return ""
        case bytes():
            return value.hex()[:12]
        case datetime():
            return format_vietnam_time(value)
        case timedelta():
            return format_timedelta(value)
        case UUID():
            return str(value)
        case bool():
            return translate("yes") if value else translate("no")
        case str() if _TIMESTAMP_PATTERN.fullmatch(value):
            return format_vietnam_time(datetime.fromisoformat(value))
        case _:
            return str(value)
