"""Detect the scheme of an office code, and suggest corrections for mistyped codes."""

from __future__ import annotations

import re
from typing import Final

from axis.directory.values import Level, Scheme

_FORMS: Final = {
    Scheme.QCVN102: re.compile(r"\d{3}\.\d{2}\.\d{2}\.[A-Z]\d{2}", re.ASCII),
    Scheme.QD20: re.compile(r"[A-Z]\d{2}(\.[0-9A-Z]+)*", re.ASCII),
    Scheme.STATISTICS: re.compile(r"\d{2}|\d{3}|\d{5}|\d{2}\.\d{3}(\.\d{5})?", re.ASCII),
}
#: Patterns for the separators between codes, and for a single code.
_BETWEEN: Final = re.compile(r"\s*[,;+&\n]\s*|\s+(?:và|and)\s+")
_WORD: Final = re.compile(r"\S*\d\S*")
#: The prefix that QCVN 102 adds to the QĐ 20 code of a ministry or province.
_TOP: Final = "000.00.00."
#: Digits of a statistics code.
_DIGITS: Final = {Level.PROVINCIAL: 2, Level.DISTRICT: 3, Level.COMMUNE: 5}


def scheme_of(code: str) -> Scheme:
    """Guess the numbering scheme of an office code from its format.

    The result is informational only.
    """
    for scheme, form in _FORMS.items():
        if form.fullmatch(code):
            return scheme
    return Scheme.OTHER


def split_codes(text: str) -> tuple[str, ...]:
    """Split a list such as ``H62.1, H62.2 và H62.3`` into codes, keeping names whole."""
    codes: list[str] = []
    for part in filter(None, _BETWEEN.split(text.strip())):
        words = part.split()
        codes += words if all(map(_WORD.fullmatch, words)) else [part]
    return tuple(codes)


def readings_of(code: str) -> tuple[str, ...]:
    """Return the possible corrections of an unknown office code, most likely first."""
    if code.isdecimal():
        return tuple(code.zfill(digits) for digits in _DIGITS.values() if digits > len(code))
    upper = "".join(code.split()).strip(",;").upper()  # as typed in a list: H62.1, H62.2
    return tuple(candidate for candidate in (upper, other_form(upper)) if candidate not in ("", code))


def other_form(code: str) -> str:
    """Convert between the equivalent office codes ``H41`` and ``000.00.00.H41``.

    Returns an empty string if the code has no equivalent form.
    """
    short = code.removeprefix(_TOP)
    if "." in short or scheme_of(short) != Scheme.QD20:
        return ""
    return short if short != code else f"{_TOP}{code}"


def full_code(code: str, level: Level) -> str:
    """Restore the leading zeros that a spreadsheet removed from a statistics code."""
    return code.zfill(_DIGITS.get(level, 0)) if code.isdecimal() else code
