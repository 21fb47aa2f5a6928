"""Correct the text in the values of a parsed form, and list the corrections."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any, Final, NamedTuple

from axis.formats.old_fonts import (
    convert_text,
    find_conversion,
    find_likely_font,
    has_unicode_letters,
)
from axis.formats.unicode import normalize_unicode

#: Invisible spaces and marks that come with text copied from a web page or a chat.
INVISIBLE_CHARS: Final = str.maketrans(
    {"\u00a0": " ", "\u202f": " "} | dict.fromkeys("\u00ad\u200b\u2060\ufeff")
)
#: Control characters that no document may contain. Word processors use them as line breaks.
CONTROL_CHARS: Final = re.compile("[\0-\x08\x0b\x0c\x0e-\x1f\x7f\u2028\u2029]")


class Repair(NamedTuple):
    """A value or a line of a form that was not taken as it was written."""

    key: str
    written: str
    repaired: str


def remove_invisible_chars(text: str) -> str:
    """Remove invisible characters and normalise spaces and Unicode composition."""
    return normalize_unicode("NFC", CONTROL_CHARS.sub(" ", text.translate(INVISIBLE_CHARS)))


def convert_legacy_text(values: Any, refuse: Callable[..., Exception] | None = None) -> Any:
    """Convert legacy Vietnamese encodings and wrongly decoded UTF-8 to proper Unicode.

    With ``refuse``, text is refused if it probably has a legacy font but cannot be converted.
    """
    texts = "\n".join(text for _, text in iter_texts(values))
    try:
        name = find_conversion(texts)
    except ValueError:  # text in another language
        name = None
    if name is None:
        if refuse and (font := find_likely_font(texts)):
            raise refuse("form.legacy-font", encoding=font)
        return values
    return _map_strings(
        values, partial(convert_text, conversion=name, is_mixed=has_unicode_letters(texts))
    )


def normalize_texts(values: Any, *, is_typed: bool) -> Any:
    """Compose the letters of all strings, and replace Word's line and page breaks with spaces.

    Text that was typed into a file also loses its invisible characters.
    """
    table = {0x0B: " ", 0x0C: " ", **(INVISIBLE_CHARS if is_typed else {})}
    return _map_strings(values, lambda text: normalize_unicode("NFC", text.translate(table)))


def list_repairs(written: Any, repaired: Any) -> list[Repair]:
    """Return the strings that differ between two versions of a form, apart from normalisation."""
    pairs = zip(iter_texts(written), iter_texts(repaired), strict=True)
    return [
        Repair(key, a, b) for (key, a), (_, b) in pairs if b not in (a, normalize_unicode("NFC", a))
    ]


def iter_texts(value: Any, key: str = "") -> Iterator[tuple[str, str]]:
    """Yield the nested strings of a value with their keys, such as ``staff.email``."""
    if isinstance(value, str):
        yield key, value
    elif isinstance(value, dict):
        for name, item in value.items():
            yield from iter_texts(item, f"{key}.{name[:80]}".lstrip("."))
    elif isinstance(value, list):
        for item in value:
            yield from iter_texts(item, key)


def _map_strings(value: Any, convert: Callable[[str], str]) -> Any:
    match value:
        case dict():
            return {key: _map_strings(item, convert) for key, item in value.items()}
        case list():
            return [_map_strings(item, convert) for item in value]
        case str():
            return convert(value)
        case _:
            return value
