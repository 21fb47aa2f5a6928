"""Look up the Vietnamese translation of an English text in the gettext catalogue.

Every process that imports a label reads the catalogue. The ``gettext`` module would decode all
entries first, which would slow down the start of each command.

The compiled file has a header, a table of the keys, a table of the translations, the sorted keys
and the translations. A table's row has a length and an offset, and a zero byte ends each text.
"""

from __future__ import annotations

from bisect import bisect_left
from functools import cache
from pathlib import Path
from typing import Final

GETTEXT_DOMAIN: Final = "axis"
LOCALE_FOLDER: Final = Path(__file__).with_name("locale")
#: The positions of the tables' offsets in the header.
_KEY_TABLE, _TRANSLATION_TABLE = 12, 16


def find_translation(text: str, context: str = "") -> str:
    """Return the Vietnamese for a text, or the text itself if it awaits its translation."""
    compiled, keys = _load_catalogue()
    key = (f"{context}\x04{text}" if context else text).encode()
    row = bisect_left(keys, key)
    if not text or keys[row : row + 1] != [key]:  # the empty key has the catalogue's properties
        return text
    start = _read_offset(compiled, _TRANSLATION_TABLE, row)
    return compiled[start : compiled.index(0, start)].decode()


@cache
def _load_catalogue() -> tuple[bytes, list[bytes]]:
    """Return the compiled catalogue, which has no plural forms, and its keys."""
    compiled = (LOCALE_FOLDER / f"vi/LC_MESSAGES/{GETTEXT_DOMAIN}.mo").read_bytes()
    start = _read_offset(compiled, _KEY_TABLE, 0)
    end = _read_offset(compiled, _TRANSLATION_TABLE, 0) - 1
    return compiled, compiled[start:end].split(b"\0")


def _read_offset(compiled: bytes, table: int, row: int) -> int:
    position = int.from_bytes(compiled[table : table + 4], "little") + 8 * row + 4
    return int.from_bytes(compiled[position : position + 4], "little")
