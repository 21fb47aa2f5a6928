"""Parse the dates, times and periods in command-line options."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime, time, timedelta
from functools import partial
from typing import Any, Final, TypeVar

import click

from axis.commands.support.language import translate
from axis.commands.support.renamed_options import RenamedOption
from axis.errors import AxisError

_F = TypeVar("_F", bound=Callable[..., Any])


_TYPED_DAYS_KEY: Final = "axis.days"


class DateParamType(click.DateTime):
    """A click parameter type for a day, such as ``2026-11-01``, ``1/11/2026`` or ``today``.

    A longer period stands for its first day, and in ``--until`` for its last day.
    """

    def get_metavar(self, param: click.Parameter, ctx: click.Context) -> str:
        """Return the placeholder in the help, which names no format because many are accepted."""
        return "DAY"

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> datetime:
        """Parse a date and return midnight at the start of that day."""
        from axis.formats.periods import parse_days

        if isinstance(value, datetime):
            return value
        is_end, texts = param is not None and "--until" in param.opts, ["", ""]
        texts = list(ctx.meta.get(_TYPED_DAYS_KEY, texts)) if ctx else texts
        texts[is_end], is_ahead = value, isinstance(param, DayOption) and param.is_ahead
        try:
            day = parse_days(texts[0], texts[1], datetime.now(UTC), is_ahead=is_ahead)[is_end]
        except AxisError as error:
            if error.code != "selection.time":
                raise
            day, value = None, error.facts["text"]
        if day is None:
            raise click.BadParameter(format_invalid_date_error(value), ctx, param)
        return datetime.combine(day, time())


DATE_PARAM_TYPE: Final = DateParamType(["%Y-%m-%d"])


class DayOption(RenamedOption):
    """``--from`` or ``--until`` of a period of days. Each can take its year from the other."""

    def __init__(
        self, *rest: Any, formerly: Sequence[str] = (), is_ahead: bool = False, **named: Any
    ) -> None:
        super().__init__(*rest, formerly=formerly, type=DATE_PARAM_TYPE, **named)
        self.is_ahead = is_ahead  #: a day without a year may be a coming one

    def handle_parse_result(
        self, ctx: click.Context, opts: Mapping[str, Any], args: list[str]
    ) -> tuple[Any, list[str]]:
        """Note the texts of both options before this one is converted."""
        ends = (each for each in ctx.command.params if isinstance(each, DayOption))
        ctx.meta[_TYPED_DAYS_KEY] = [opts.get(str(each.name)) for each in ends]
        return super().handle_parse_result(ctx, opts, args)


def parse_period_options(
    since: str | None, until: str | None, length: timedelta
) -> tuple[datetime, datetime]:
    """Return a period that ends now and has a length, unless the options say otherwise."""
    from axis.formats.periods import parse_period

    for text in filter(None, (since, until)):
        parse_span_option(text)  # an invalid text is a usage error
    start, end = parse_period(since, until, now := datetime.now(UTC))
    return (start or (end or now) - length).astimezone(UTC), (end or now).astimezone(UTC)


def parse_span_option(text: str, now: datetime | None = None) -> tuple[datetime, datetime]:
    """Return the start and the exclusive end of the period or instant that an option names."""
    from axis.formats.periods import parse_time_span

    try:
        return parse_time_span(text, now or datetime.now(UTC))
    except ValueError as error:
        raise click.BadParameter(format_invalid_date_error(text)) from error


def add_period_options(function: _F) -> _F:
    """Add ``--from`` and ``--until``. The command gets their texts, for the resolver."""

    def validate(context: click.Context, _parameter: click.Parameter, text: str | None) -> str:
        try:
            parse_span_option("now" if text is None else text)
        except click.BadParameter as error:
            if not any("--sender" in parameter.opts for parameter in context.command.params):
                raise
            hint = translate("; to name an office, use --sender or --recipient")
            raise click.BadParameter(error.message + hint) from error
        return text or ""

    add = partial(click.option, cls=RenamedOption, metavar="TIME", callback=validate)
    until = add(
        "--until",
        formerly=["--to"],
        help="End of the period. Its minute, day or month is included.",
    )
    since = add(
        "--from",
        "since",
        formerly=["--since"],
        help="Start of the period, such as 15/12/2026, '2026-12-15 09:30', 08:00, today, "
        "yesterday, 'this week', 2h, 7d, 6mo, 2026-12 or 2026-Q4. Times are those of Vietnam.",
    )
    return since(until(function))


def format_invalid_date_error(text: object) -> str:
    """Return the error message for an invalid date."""
    message = translate("'{text}' is not a valid date; use the format 2026-11-01 or 01/11/2026")
    return message.format(text=text)
