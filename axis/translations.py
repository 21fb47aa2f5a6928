"""Look up the Vietnamese translation of an English text in the gettext catalogue.

Every process that imports a label reads the catalogue. The ``gettext`` module would decode all
entries first, which takes several milliseconds of each command's start.
"""

from __future__ import annotations

from functools import cache
from pathlib import Path
from typing import Final

GETTEXT_DOMAIN: Final = "axis"
LOCALE_FOLDER: Final = Path(__file__).with_name("locale")


def find_translation(text: str, context: str = "") -> str:
    """Return the Vietnamese for a text, or the text itself if it awaits its translation."""
    key = f"{context}\x04{text}" if context else text
    found = _load_translations().get(key.encode()) if text else None
    return found.decode() if found else text


@cache
def _load_translations() -> dict[bytes, bytes]:
    """Read the compiled catalogue, which has no plural forms.

    A header of 28 bytes and an index of 16 bytes for each entry precede all keys and then all
    translations. Each of them ends with a zero byte.
    """
    compiled = (LOCALE_FOLDER / f"vi/LC_MESSAGES/{GETTEXT_DOMAIN}.mo").read_bytes()
    count = int.from_bytes(compiled[8:12], "little")
    strings = compiled[28 + 16 * count : -1].split(b"\0")
    return dict(zip(strings[:count], strings[count:], strict=True))
