"""Translate the texts of the command line: the code has English, gettext catalogues the rest.

The English text is the key. Help is looked up by paragraph, so that a line that many commands
share is translated once. Click's own messages go through the same catalogue. A text that is missing
in the catalogue is shown in English; a test checks that none is missing.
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
from pathlib import Path
from typing import Final, Literal, TypeVar

import click

DOMAIN: Final = "axis"
LOCALE: Final = Path(__file__).parents[1] / "locale"

#: The options of ``axis`` itself; no command has others of these names.
_COMMON: Final = ("--lang", "--config")
_EXAMPLES: Final = "Examples:"
_C = TypeVar("_C", bound=click.Command)


def language_of_locale() -> Literal["vi", "en"]:
    """Return ``vi`` if ``AXIS_LANG`` or the locale asks for it, else ``en``."""
    for name in ("AXIS_LANG", "LC_ALL", "LC_MESSAGES", "LANG"):
        if value := os.environ.get(name):
            return "vi" if value.lower().startswith("vi") else "en"
    return "en"


def with_common_options_first(words: Sequence[str]) -> list[str]:
    """Move ``--lang`` and ``--config`` to the front: people write them after the command too."""
    first: list[str] = []
    rest: list[str] = []
    ahead = iter(words)
    for word in ahead:
        if word == "--":
            rest += [word, *ahead]
        elif word in _COMMON:
            first += [word, *islice(ahead, 1)]
        elif word.startswith(tuple(f"{option}=" for option in _COMMON)):
            first.append(word)
        else:
            rest.append(word)
    return first + rest


def language_of_call(words: Sequence[str]) -> Literal["vi", "en"]:
    """Return the language that a call asks for; works before click has parsed its arguments."""
    for at, word in enumerate(words):
        given = words[at + 1] if word == "--lang" and at + 1 < len(words) else ""
        given = given or (word.removeprefix("--lang=") if word.startswith("--lang=") else "")
        if given in ("vi", "en"):
            return "vi" if given == "vi" else "en"
        if not word.startswith("-") and words[at - 1 : at] != ["--config"]:
            break  # the rest are arguments of a command
    return language_of_locale()


@contextmanager
def speaking(lang: str) -> Iterator[None]:
    """Translate all texts inside the block to ``lang``, including click's own.

    gettext reads the language from ``LANGUAGE``, as do processes that a command starts.
    """
    before, domain = os.environ.get("LANGUAGE"), gettext.textdomain()
    os.environ["LANGUAGE"] = lang
    gettext.bindtextdomain(DOMAIN, LOCALE)
    gettext.textdomain(DOMAIN)
    try:
        yield
    finally:
        gettext.textdomain(domain)
        if before is None:
            os.environ.pop("LANGUAGE", None)
        else:
            os.environ["LANGUAGE"] = before


def current_language() -> Literal["vi", "en"]:
    """Return the language of :func:`speaking`."""
    return "vi" if os.environ.get("LANGUAGE") == "vi" else "en"


def translate(text: str) -> str:
    """Return a text in the current language."""
    return gettext.gettext(text) if text.strip() else text


def in_language(command: _C) -> _C:
    """Return a copy of a command with its help in the current language."""
    spoken = copy(command)
    spoken.help = command.help and translate_help(command.help)
    spoken.short_help = command.short_help and translate(command.short_help)
    spoken.params = [_parameter(parameter) for parameter in command.params]
    return spoken


def translate_help(text: str) -> str:
    """Translate a command's help by paragraph; in the examples only the comments."""
    return "\n\n".join(_put(part) for part in paragraphs(text))


def texts_of(command: click.Command) -> Iterator[str]:
    """Yield every help text of a command, as a key of the catalogue."""
    for part in paragraphs(command.help or ""):
        yield from _keys(part)
    for parameter in command.params:
        for text in (getattr(parameter, "help", None), getattr(parameter, "show_default", None)):
            if isinstance(text, str):
                yield _joined(text)


def paragraphs(text: str) -> list[str]:
    """Return the paragraphs of a help text."""
    return re.split(r"\n{2,}", inspect.cleandoc(text))


def _keys(part: str) -> Iterator[str]:
    if not part.startswith("\b\n"):
        yield _joined(part)
    elif not part.startswith(f"\b\n{_EXAMPLES}"):
        yield part.removeprefix("\b\n")
    else:
        yield _EXAMPLES
        for line in part.splitlines():
            _, found, comment = line.partition("  # ")
            if found:
                yield comment


def _put(part: str) -> str:
    if not part.startswith("\b\n"):
        return translate(_joined(part))
    if not part.startswith(f"\b\n{_EXAMPLES}"):
        return "\b\n" + translate(part.removeprefix("\b\n"))
    lines = []
    for line in part.splitlines()[2:]:
        call, found, comment = line.partition("  # ")
        lines.append(call + found + translate(comment))
    return "\n".join(["\b", translate(_EXAMPLES), *lines])


def _parameter(parameter: click.Parameter) -> click.Parameter:
    if not isinstance(parameter, click.Option):
        return parameter
    spoken = copy(parameter)
    spoken.help = parameter.help and translate(_joined(parameter.help))
    if isinstance(parameter.show_default, str):
        spoken.show_default = translate(parameter.show_default)
    return spoken


def _joined(text: str) -> str:
    return " ".join(text.split())
