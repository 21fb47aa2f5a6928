"""Support renamed command-line options under their names from earlier releases."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial
from typing import Any

import click

#: The former name of ``--why``. A call written for an earlier release may pass both, with different
#: texts.
legacy_reason_option = click.option("--reason", hidden=True, help="Former name of --why.")


class RenamedOption(click.Option):
    """A click option that still accepts its former names.

    Help and error messages show only the new name.
    """

    def __init__(self, *rest: Any, formerly: Sequence[str], **named: Any) -> None:
        super().__init__(*rest, **named)
        self.formerly = formerly

    def add_to_parser(self, parser: Any, ctx: click.Context) -> None:
        """Register the option's current and former names with the parser."""
        shown = self.opts
        self.opts = [*shown, *self.formerly]
        try:
            super().add_to_parser(parser, ctx)
        finally:
            self.opts = shown


#: Declares ``--output`` for the commands that called it ``--out``.
renamed_output_option = partial(
    click.option, "--output", "-o", "out", cls=RenamedOption, formerly=["--out"]
)
