"""Parse dates in command-line options, in ISO or day-first format."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Any, Final

import click

from axis.commands.support.language import translate


class DateParamType(click.DateTime):
    """A click parameter type for a date, such as ``2026-11-01`` or ``1/11/2026``."""

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> datetime:
        """Parse a date and return midnight at the start of that day."""
        from axis.formats.days import add_duration_clamped, parse_day

        try:
            day = str(parse_day(value)) if isinstance(value, str) else value
            found: datetime = super().convert(day, param, ctx)
        except (ValueError, click.BadParameter):
            self.fail(format_invalid_date_error(value), param, ctx)
        return add_duration_clamped(found, timedelta(0))


DATE_PARAM_TYPE: Final = DateParamType(["%Y-%m-%d"])


def format_invalid_date_error(text: object) -> str:
    """Return the error message for an invalid date."""
    message = translate("'{text}' is not a valid date; use the format 2026-11-01 or 01/11/2026")
    return message.format(text=text)
