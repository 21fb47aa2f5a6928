"""Look up the Vietnamese translation of an English text in the gettext catalogue.

Every process that imports a label reads the catalogue. The ``gettext`` module would decode all
entries first, which would slow down the start of each command.

The header of the compiled file has the number of entries and the positions of two tables: that of
the sorted keys, and that of their translations. A row has the length and position of a text.
"""

from __future__ import annotations

import struct
from bisect import bisect_left
from functools import cache, lru_cache, partial
from pathlib import Path
from typing import Final

GETTEXT_DOMAIN: Final = "axis"
LOCALE_FOLDER: Final = Path(__file__).with_name("locale")


@lru_cache(maxsize=4096)
def find_translation(text: str, context: str = "") -> str:
    """Return the Vietnamese for a text, or the text itself if it awaits its translation."""
    count, keys, translations = struct.unpack_from("<III", _load_catalogue(), 8)
    key = (f"{context}\x04{text}" if context else text).encode()
    row = bisect_left(range(count), key, key=partial(_read_text, keys))
    # The empty key has the catalogue's properties.
    if not text or row == count or _read_text(keys, row) != key:
        return text
    return _read_text(translations, row).decode()


@cache
def _load_catalogue() -> bytes:
    return (LOCALE_FOLDER / f"vi/LC_MESSAGES/{GETTEXT_DOMAIN}.mo").read_bytes()


def _read_text(table: int, row: int) -> bytes:
    compiled = _load_catalogue()
    length, start = struct.unpack_from("<II", compiled, table + 8 * row)
    return compiled[start : start + length]
