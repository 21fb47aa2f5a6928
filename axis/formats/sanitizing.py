"""Sanitise untrusted text so that it cannot hide or forge the surrounding output."""

from __future__ import annotations

import json
import re
import unicodedata
from typing import Final

from axis.addresses import get_server_name

#: The Unicode categories of control, format, surrogate and private-use characters.
_INVISIBLE_CATEGORIES: Final = frozenset({"Cc", "Cf", "Cs", "Co"})
_EMOJI_JOINER: Final = re.compile("(?<=[^\0-\u25ff])\u200d[\u2190-\u2bff\U0001f000-\U0001faff]")
_DIRECTION_MARKS: Final = re.compile("[\u061c\u200e\u200f\u202a-\u202e\u2066-\u2069]")


def remove_direction_marks(text: str) -> str:
    """Remove the characters that could reverse the text after them, and keep all others."""
    return _DIRECTION_MARKS.sub("", text)


def strip_control_chars(text: str) -> str:
    """Remove terminal control characters, direction marks and other invisible characters.

    Line breaks and tabs are kept, and so is the joiner within an emoji sequence.
    """
    if text.isprintable():
        return text
    return "".join(
        char
        for at, char in enumerate(text)
        if char in "\t\n"
        or unicodedata.category(char) not in _INVISIBLE_CATEGORIES
        or _EMOJI_JOINER.match(text, at)
    )


def to_single_line(text: str) -> str:
    """Convert text to a single sanitised line to prevent log injection."""
    if text.isprintable():
        return text
    first, *others = text.replace("\t", " ").splitlines() or [""]
    return strip_control_chars(" ".join([first, *filter(None, map(str.strip, others))]))


def redact_url_to_host(url: str) -> str:
    """Reduce a URL to ``https://host/…``, removing the parts that may be secret."""
    scheme, host = re.match(r"[\w+.-]+://", url), get_server_name(url)
    return f"{scheme[0]}{host}/…" if scheme and host else "…"


def escape_nonprintable(encoded: str) -> str:
    r"""Escape the non-printable characters in a JSON text as ``\uXXXX``."""
    if encoded.isprintable():
        return encoded
    return "".join(char if char.isprintable() else json.dumps(char)[1:-1] for char in encoded)
