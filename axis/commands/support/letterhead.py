"""The options for the heading and the signature block of a report."""

from __future__ import annotations

import unicodedata
from collections.abc import Callable
from typing import Any, Final, TypeVar

import click

from axis.commands.support.language import translate

MAX_LETTERHEAD_LENGTH: Final = 200
_CommandT = TypeVar("_CommandT", bound=Callable[..., Any])


def _validate_text(_context: click.Context, _option: click.Parameter, text: str) -> str:
    text = " ".join(unicodedata.normalize("NFC", text).split())
    if len(text) > MAX_LETTERHEAD_LENGTH or not text.isprintable():
        message = translate("use at most {limit} characters and no control characters")
        raise click.BadParameter(message.format(limit=MAX_LETTERHEAD_LENGTH))
    return text


def add_letterhead_options(command: _CommandT) -> _CommandT:
    """Add the options ``--issuer``, ``--place``, ``--author`` and ``--signer`` to a command."""
    common: dict[str, Any] = {"metavar": "NAME", "default": "", "callback": _validate_text}
    options = (
        click.option(
            "--issuer", help="Body that issues the report. Default: [console] operator.", **common
        ),
        click.option("--place", help="Place of issue. Default: [reports] place.", **common),
        click.option("--author", help="Name of the person who prepared the report.", **common),
        click.option("--signer", help="Name of the person who signs the report.", **common),
    )
    for option in reversed(options):
        command = option(command)
    return command
