"""Split the lists of names that people type, paste or save in a file."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from typing import Final

#: A whole number with its notation, or an id. A date is neither.
_WHOLE_NAME: Final = re.compile(
    r"(?!\d\d?/\d\d?/\d+$)[^\s/]{0,99}\d[^\s/]{0,99}/\S+|[0-9a-fA-F-]{24,64}"
)
_CODE: Final = re.compile(r"[\w.-]{0,64}\d[\w.-]{0,64}")
_SEPARATOR: Final = re.compile(r"[;|\t\r\n]")
#: What editors, spreadsheets and sentences put around a name.
_SURROUNDINGS: Final = " \t\r\n\u00a0\u200b\ufeff,;|.\"'“”‘’•-"
_FILLERS: Final = frozenset({"", "&", "and", "va", "và", "so", "số", "số:"})


def split_names(texts: Iterable[str], *, is_gradual: bool = False) -> list[str]:
    """Return the names in some texts. A space separates only codes and document numbers.

    With ``is_gradual``, a text keeps its commas if it has other separators, because a name can have
    a comma.
    """
    names, pieces = list[str](), list[str]()
    for text in texts:
        parts = _SEPARATOR.split(text)
        pieces += parts if is_gradual and parts[1:] else ",".join(parts).split(",")
    for piece in pieces:
        words = _list_words(piece)
        is_list = all(_CODE.fullmatch(word) or _WHOLE_NAME.fullmatch(word) for word in words)
        names += words if is_list else [piece.strip(_SURROUNDINGS)]
    return list(dict.fromkeys(names))


def split_document_names(
    texts: Sequence[str], is_file: Callable[[str], bool] = lambda _: False
) -> list[str]:
    """Return several names if the texts consist of whole numbers and files, and else one text."""
    names = []
    for text in texts:
        for word in [text.strip()] if is_file(text.strip()) else _list_words(text):
            parts = split_names([word])
            # A DocumentId has commas too, but it does not begin with a number.
            names += parts if all(map(_WHOLE_NAME.fullmatch, parts)) else [word]
    if names and all(_WHOLE_NAME.fullmatch(name) or is_file(name) for name in names):
        return list(dict.fromkeys(names))
    return [" ".join(texts).strip()]


def _list_words(text: str) -> list[str]:
    words = (word.strip(_SURROUNDINGS) for word in text.split())
    return [word for word in words if word.lower() not in _FILLERS]
