"""Show text from outside so that it can neither disguise nor forge the text around it."""

from __future__ import annotations

import json
import re
import unicodedata
from typing import Final

#: Control characters, marks of direction and other unseen ones, halves of characters, private use.
_UNSEEN: Final = frozenset({"Cc", "Cf", "Cs", "Co"})


def visible(text: str) -> str:
    """Return text without characters that command a terminal or change the text's direction.

    Line ends and tabs stay.
    """
    if text.isprintable():
        return text
    return "".join(
        char for char in text if char in "\t\n" or unicodedata.category(char) not in _UNSEEN
    )


def one_line(text: str) -> str:
    """Return visible text on one line, so that it cannot pretend to be a line of its own."""
    if text.isprintable():
        return text
    first, *others = text.replace("\t", " ").splitlines() or [""]
    return visible(" ".join([first, *filter(None, map(str.strip, others))]))


def host_of(url: str) -> str:
    """Return a web address without what may be secret: ``https://host/…``."""
    scheme, _, rest = url.partition("://")
    host = re.split(r"[/?#\\]", rest, maxsplit=1)[0].rpartition("@")[2]
    return f"{scheme}://{host}/…" if host else "…"


def escape_unseen(encoded: str) -> str:
    r"""Return JSON with the same value, in which unseen characters are written as ``\uXXXX``."""
    if encoded.isprintable():
        return encoded
    return "".join(char if char.isprintable() else json.dumps(char)[1:-1] for char in encoded)
