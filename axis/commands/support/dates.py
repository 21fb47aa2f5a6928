"""The days that people give to options, in the forms in which they write them."""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Any, Final

import click

from axis.commands.support.language import translate


class Day(click.DateTime):
    """A day, such as ``2026-11-01`` or ``1/11/2026``."""

    def convert(
        self, value: Any, param: click.Parameter | None, ctx: click.Context | None
    ) -> datetime:
        """Return midnight of the day."""
        from axis.formats.days import add_clamped, read_day

        try:
            day = read_day(value) if isinstance(value, str) else value
            found: datetime = super().convert(day, param, ctx)
        except (ValueError, click.BadParameter):
            self.fail(no_day(value), param, ctx)
        return add_clamped(found, timedelta(0))


DAY: Final = Day(["%Y-%m-%d"])


def no_day(text: object) -> str:
    """Return the message for a text that is no day."""
    told = translate("'{text}' is no day; write it as 2026-11-01 or 01/11/2026")
    return told.format(text=text)
