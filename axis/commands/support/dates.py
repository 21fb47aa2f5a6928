"""Parse the dates, times and periods in command-line options."""

from __future__ import annotations

from collections.abc import Callable
from datetime import UTC, datetime, time, timedelta
from functools import partial
from typing import Any, Final, TypeVar

import click

from axis import VIETNAM_TIMEZONE
from axis.commands.support.language import translate
from axis.commands.support.renamed_options import RenamedOption

_F = TypeVar("_F", bound=Callable[..., Any])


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
        if isinstance(value, datetime):
            return value
        now = datetime.combine(datetime.now(VIETNAM_TIMEZONE), time(), VIETNAM_TIMEZONE)
        start, end = (at.astimezone(VIETNAM_TIMEZONE) for at in parse_span_option(value, now))
        if start == end and start.time() != time():
            self.fail(format_invalid_date_error(value), param, ctx)
        is_end = param is not None and "--until" in param.opts
        day = max(start, end - timedelta(days=1)) if is_end else start
        return datetime.combine(day, time())


DATE_PARAM_TYPE: Final = DateParamType(["%Y-%m-%d"])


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
    until = add("--until", formerly=["--to"], help="End of the period. A day or month is included.")
    since = add(
        "--from",
        "since",
        formerly=["--since"],
        help="Start of the period, such as 15/12/2026, '2026-12-15 09:30', 08:00, today, "
        "yesterday, 'this week', 2h, 7d, 2026-12 or 2026-Q4. Times are those of Vietnam.",
    )
    return since(until(function))


def format_invalid_date_error(text: object) -> str:
    """Return the error message for an invalid date."""
    message = translate("'{text}' is not a valid date; use the format 2026-11-01 or 01/11/2026")
    return message.format(text=text)
