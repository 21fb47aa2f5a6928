"""Translate the command line's English texts with the gettext catalogue.

The English text is the key. Help is looked up by paragraph, so that a line that many commands
share is translated once. Click translates its own messages with the ``gettext`` module, which
reads a whole file at once, so they are also compiled into a small file of their own.
"""

from __future__ import annotations

import gettext
import inspect
import os
import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from copy import copy
from itertools import islice
from typing import Final, Literal, TypeVar

import click

from axis.manual import resolve_manual_references
from axis.plurals import MessageTemplate
from axis.translations import LOCALE_FOLDER, find_translation

CLICK_DOMAIN: Final = "click"

#: The global options of ``axis``. No subcommand has options with these names.
_GLOBAL_OPTIONS: Final = ("--lang", "--config")
_EXAMPLES_HEADING: Final = "Examples:"
_C = TypeVar("_C", bound=click.Command)


def detect_locale_language() -> Literal["vi", "en"]:
    """Detect the user's language from ``AXIS_LANG`` or the locale.

    The result is ``vi`` for Vietnamese and ``en`` otherwise.
    """
    for name in ("AXIS_LANG", "LC_ALL", "LC_MESSAGES", "LANG"):
        if value := os.environ.get(name):
            return "vi" if value.lower().startswith("vi") else "en"
    return "en"


def move_global_options_first(words: Sequence[str]) -> list[str]:
    """Move ``--lang`` and ``--config`` to the front of the command-line arguments.

    Users also write these options after the command.
    """
    first: list[str] = []
    rest: list[str] = []
    remaining = iter(words)
    for argument in remaining:
        if argument == "--":
            rest += [argument, *remaining]
        elif argument in _GLOBAL_OPTIONS:
            first += [argument, *islice(remaining, 1)]
        elif argument.startswith(tuple(f"{option}=" for option in _GLOBAL_OPTIONS)):
            first.append(argument)
        else:
            rest.append(argument)
    return first + rest


def detect_requested_language(words: Sequence[str]) -> Literal["vi", "en"]:
    """Detect the requested language from the unparsed command-line arguments."""
    for at, argument in enumerate(words):
        given = words[at + 1] if argument == "--lang" and at + 1 < len(words) else ""
        given = given or (
            argument.removeprefix("--lang=") if argument.startswith("--lang=") else ""
        )
        if given in ("vi", "en"):
            return "vi" if given == "vi" else "en"
        if not argument.startswith("-") and words[at - 1 : at] != ["--config"]:
            break  # the rest are arguments of a command
    return detect_locale_language()


@contextmanager
def activate_language(lang: str) -> Iterator[None]:
    """Use the given language for all messages inside the ``with`` block.

    This includes click's own messages.

    gettext reads the language from ``LANGUAGE``, as do processes that a command starts.
    """
    before, domain = os.environ.get("LANGUAGE"), gettext.textdomain()
    os.environ["LANGUAGE"] = lang
    gettext.bindtextdomain(CLICK_DOMAIN, LOCALE_FOLDER)
    gettext.textdomain(CLICK_DOMAIN)
    try:
        yield
    finally:
        gettext.textdomain(domain)
        if before is None:
            os.environ.pop("LANGUAGE", None)
        else:
            os.environ["LANGUAGE"] = before


def get_current_language() -> Literal["vi", "en"]:
    """Return the active language for command-line messages."""
    return "vi" if os.environ.get("LANGUAGE") == "vi" else "en"


def translate(text: str) -> str:
    """Translate a message into the active language."""
    translated = find_translation(text) if get_current_language() == "vi" else text
    translated = resolve_manual_references(translated)
    return MessageTemplate(translated) if "{" in translated else translated


def translate_command(command: _C) -> _C:
    """Return a copy of a command with its help translated into the active language."""
    translated = copy(command)
    translated.help = command.help and translate_help(command.help)
    translated.short_help = command.short_help and translate(command.short_help)
    translated.params = [_translate_parameter(parameter) for parameter in command.params]
    if isinstance(translated, click.Group):
        translated.commands = {
            name: translate_command(child) for name, child in translated.commands.items()
        }
    return translated


def translate_help(text: str) -> str:
    """Translate a command's help text paragraph by paragraph.

    In the examples, only the comments are translated.
    """
    return "\n\n".join(_translate_paragraph(paragraph) for paragraph in split_paragraphs(text))


def iter_help_texts(command: click.Command) -> Iterator[str]:
    """Yield the translation keys for all of a command's help texts."""
    for paragraph in split_paragraphs(command.help or ""):
        yield from _iter_message_keys(paragraph)
    for parameter in command.params:
        for text in (getattr(parameter, "help", None), getattr(parameter, "show_default", None)):
            if isinstance(text, str):
                yield _collapse_whitespace(text)


def split_paragraphs(text: str) -> list[str]:
    """Split a help text into paragraphs."""
    return re.split(r"\n{2,}", inspect.cleandoc(text))


def _iter_message_keys(paragraph: str) -> Iterator[str]:
    if not paragraph.startswith("\b\n"):
        yield _collapse_whitespace(paragraph)
    elif not paragraph.startswith(f"\b\n{_EXAMPLES_HEADING}"):
        yield paragraph.removeprefix("\b\n")
    else:
        yield _EXAMPLES_HEADING
        for line in paragraph.splitlines():
            _, found, comment = line.partition("  # ")
            if found:
                yield comment


def _translate_paragraph(paragraph: str) -> str:
    if not paragraph.startswith("\b\n"):
        return translate(_collapse_whitespace(paragraph))
    if not paragraph.startswith(f"\b\n{_EXAMPLES_HEADING}"):
        return "\b\n" + translate(paragraph.removeprefix("\b\n"))
    lines = []
    for line in paragraph.splitlines()[2:]:
        call, found, comment = line.partition("  # ")
        lines.append(call + found + translate(comment))
    return "\n".join(["\b", translate(_EXAMPLES_HEADING), *lines])


def _translate_parameter(parameter: click.Parameter) -> click.Parameter:
    if not isinstance(parameter, click.Option):
        return parameter
    translated = copy(parameter)
    translated.help = parameter.help and translate(_collapse_whitespace(parameter.help))
    if isinstance(parameter.show_default, str):
        translated.show_default = translate(parameter.show_default)
    return translated


def _collapse_whitespace(text: str) -> str:
    return " ".join(text.split())
