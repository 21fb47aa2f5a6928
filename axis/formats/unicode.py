"""Normalise Unicode text without the quadratic cost of a long run of combining marks."""

import re
import unicodedata
from itertools import groupby
from typing import Final, Literal

#: No character below U+0300 is a mark.
_LONG_RUN: Final = re.compile("[^\0-\u02ff]{32,}")


def normalize_unicode(form: Literal["NFC", "NFD", "NFKC"], text: str) -> str:
    """Return the same as :func:`unicodedata.normalize`, which is slow only on unsorted marks."""

    def sort_marks(run: re.Match[str]) -> str:
        decomposition: Literal["NFD", "NFKD"] = "NFKD" if form == "NFKC" else "NFD"
        chars = "".join(unicodedata.normalize(decomposition, char) for char in run[0])
        groups = groupby(chars, key=lambda char: unicodedata.combining(char) > 0)
        return "".join("".join(sorted(group, key=unicodedata.combining)) for _, group in groups)

    return unicodedata.normalize(form, text if len(text) < 256 else _LONG_RUN.sub(sort_marks, text))
