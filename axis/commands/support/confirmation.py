"""Ask for confirmation before commands that cannot be undone, unless ``--yes`` is given."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from copy import copy
from functools import wraps
from typing import Any, Final

import click

from axis.commands.support.language import translate
from axis.trust.actions import ACTIONS

#: Maps each irreversible command to a warning, which is a template over its arguments.
CONFIRMATION_WARNINGS: Final[Mapping[str, str]] = {
    command: action.warning for command, action in ACTIONS.items() if action.warning
}


def with_confirmation(command: click.Command, words: str) -> click.Command:
    """Wrap an irreversible command so that it prints a warning and asks for confirmation.

    Other commands are returned unchanged. With ``--yes`` the command does not ask. Without a
    terminal it fails, and nothing is changed.
    """
    warning = CONFIRMATION_WARNINGS.get(words)
    if warning is None:
        return command
    wrapped = copy(command)
    wrapped.params = [
        *command.params,
        click.Option(
            ["--yes"],
            is_flag=True,
            expose_value=False,
            callback=_store_yes_flag,
            help="Do not ask for confirmation.",
        ),
    ]
    original_callback = command.callback
    assert original_callback is not None  # noqa: S101  all of our commands have a callback

    @wraps(original_callback)
    def callback(*arguments: Any, **values: Any) -> Any:
        context = click.get_current_context()
        if not (context.meta.get(_YES_META_KEY) or values.get("dry_run")):
            _prompt_for_confirmation(context, translate(warning).format_map(context.params))
        return original_callback(*arguments, **values)

    wrapped.callback = callback
    return wrapped


_YES_META_KEY: Final = "axis.yes"


def _store_yes_flag(context: click.Context, parameter: click.Parameter, value: bool) -> bool:
    context.meta[_YES_META_KEY] = value
    return value


def _prompt_for_confirmation(context: click.Context, says: str) -> None:
    if not (sys.stdin.isatty() and sys.stderr.isatty()):
        message = translate("{says} Nothing was changed. To confirm, add `--yes` to the command.")
        raise click.UsageError(message.format(says=says), context)
    from axis.commands.support.output import print_line

    print_line(says, err=True)
    click.confirm(translate("Do you want to continue?"), abort=True, err=True)
