"""Recognise and write the separators of Vietnamese numbers."""

from __future__ import annotations

import re
from typing import Final

from axis.errors import Lang

#: ``1.000`` means one thousand in Vietnam, but one in TOML.
DOTTED_THOUSANDS: Final = re.compile(r"\b\d{1,3}\.\d{3}\b(?![.\w])")
_VIETNAMESE_SEPARATORS: Final = str.maketrans(",.", ".,")


def convert_separators(number: str, lang: Lang) -> str:
    """Return a number such as ``1,234.5`` with the separators of a language."""
    return number.translate(_VIETNAMESE_SEPARATORS) if lang == "vi" else number
