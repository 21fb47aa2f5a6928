"""Options that have a new name and are still accepted under the names of earlier releases."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

import click

#: What is ``--why`` now; a call of an earlier release may have both, with different texts.
reason_option = click.option("--reason", hidden=True, help="Former name of --why.")


class Renamed(click.Option):
    """An option with former names: they work as before, and help and messages show the new one."""

    def __init__(self, *rest: Any, formerly: Sequence[str], **named: Any) -> None:
        super().__init__(*rest, **named)
        self.formerly = formerly

    def add_to_parser(self, parser: Any, ctx: click.Context) -> None:
        """Let the parser accept every name."""
        shown = self.opts
        self.opts = [*shown, *self.formerly]
        try:
            super().add_to_parser(parser, ctx)
        finally:
            self.opts = shown
