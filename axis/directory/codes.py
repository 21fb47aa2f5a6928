"""Detect the scheme of an office code, and suggest corrections for mistyped codes."""

from __future__ import annotations

import re
from collections.abc import Iterable
from functools import lru_cache
from typing import Final

from axis.directory.values import CodeFact, CodeScheme, OfficeLevel
from axis.errors import AxisError
from axis.formats.spelling import clean_up_text

_SCHEME_PATTERNS: Final = {
    CodeScheme.QCVN102: re.compile(r"\d{3}\.\d{2}\.\d{2}\.[A-Z]\d{2}", re.ASCII),
    CodeScheme.QD20: re.compile(r"[A-Z]\d{2}(\.[0-9A-Z]+)*", re.ASCII),
    CodeScheme.STATISTICS: re.compile(r"\d{2}|\d{3}|\d{5}|\d{2}\.\d{3}(\.\d{5})?", re.ASCII),
}
#: Patterns for the separators between codes, and for a single code.
_SEPARATOR_PATTERN: Final = re.compile(r"(?:(?<!\s)\s+)?[,;+&\n]\s*|(?<!\s)\s+(?:và|and)\s+")
_CODE_PATTERN: Final = re.compile(r"\S*\d\S*")
_NEW_CODE_PATTERN: Final = re.compile(r"[0-9A-Za-z][0-9A-Za-z._-]{0,63}")
#: The prefix that QCVN 102 adds to the QĐ 20 code of a ministry or province.
TOP_LEVEL_PREFIX: Final = "000.00.00."
#: Digits of a statistics code.
_DIGITS_BY_LEVEL: Final = {
    OfficeLevel.PROVINCIAL: 2,
    OfficeLevel.DISTRICT: 3,
    OfficeLevel.COMMUNE: 5,
}


def guess_code_scheme(code: str) -> CodeScheme:
    """Guess the numbering scheme of an office code from its format.

    The result is informational only.
    """
    for scheme, form in _SCHEME_PATTERNS.items():
        if form.fullmatch(code):
            return scheme
    return CodeScheme.OTHER


def normalize_new_code(text: str, holders: Iterable[CodeFact] = ()) -> str:
    """Return the code for a new office or group, in upper case if it has a standard format.

    A code that one of ``holders`` has is kept, because earlier releases accepted any text.

    Raises:
        AxisError: ``directory.bad-code``: it is too long, or has other characters.
    """
    if any(fact.code == text for fact in holders):
        return text
    if not _NEW_CODE_PATTERN.fullmatch(text):
        raise AxisError("directory.bad-code", got=text[:80])
    return text if guess_code_scheme(text.upper()) == CodeScheme.OTHER else text.upper()


def normalize_new_name(text: str) -> str:
    """Return the name for an office or group, normalised like the names in an imported list.

    Raises:
        AxisError: ``directory.blank-name``: it has no visible character.
    """
    if not (name := clean_up_text(text)):
        raise AxisError("directory.blank-name")
    return name


def split_codes(text: str) -> tuple[str, ...]:
    """Split a list such as ``H62.1, H62.2 và H62.3`` into individual office codes.

    Office names in the list are not split into words.
    """
    codes: list[str] = []
    for part in filter(None, _SEPARATOR_PATTERN.split(text.strip())):
        words = part.split()
        codes += words if all(map(_CODE_PATTERN.fullmatch, words)) else [part]
    return tuple(codes)


def list_code_corrections(code: str) -> tuple[str, ...]:
    """Return the possible corrections of an unknown office code, most likely first."""
    if code.isdecimal():
        return tuple(
            code.zfill(digits) for digits in _DIGITS_BY_LEVEL.values() if digits > len(code)
        )
    upper = "".join(code.split()).strip(",;").upper()  # as typed in a list: H62.1, H62.2
    return tuple(
        candidate
        for candidate in (upper, get_equivalent_code(upper))
        if candidate not in ("", code)
    )


def get_equivalent_code(code: str) -> str:
    """Convert between the equivalent office codes ``H41`` and ``000.00.00.H41``.

    Returns an empty string if the code has no equivalent form.
    """
    short = code.removeprefix(TOP_LEVEL_PREFIX)
    if "." in short or guess_code_scheme(short) != CodeScheme.QD20:
        return ""
    return short if short != code else f"{TOP_LEVEL_PREFIX}{code}"


@lru_cache(maxsize=1024)
def list_code_spellings(code: str) -> frozenset[str]:
    """Return the forms in which a package may write a code, such as ``H41`` for ``h41``."""
    upper = code.strip().upper()
    return frozenset(filter(None, (code, upper, get_equivalent_code(upper))))


def restore_leading_zeros(code: str, level: OfficeLevel) -> str:
    """Restore the leading zeros that a spreadsheet removed from a numeric office code."""
    return code.zfill(_DIGITS_BY_LEVEL.get(level, 0)) if code.isdecimal() else code
