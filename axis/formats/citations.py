"""Split the way in which people cite a document into its number, its date and other words."""

from __future__ import annotations

import re
from collections.abc import Iterable
from datetime import date
from typing import Final, NamedTuple

from axis.formats.spelling import clean_up_text, fold_diacritics

_DAY: Final = re.compile(
    r"(?i)(?:\b(?:ng[àa]y|dated) | (?=\d\d?/\d\d?/\d{4}(?:[ ,.]|$)))"
    r"(\d\d?)(?:[/.-]| th[áa]ng )(\d\d?)(?:(?:[/.-]| n[ăa]m )(\d{4}))?\b"
)
#: The names of the kinds of documents, and the words that join the parts of a citation.
_FILLER: Final = re.compile(
    r"\b(?:cong (?:van|dien)|van ban|(?:quyet|nghi|quy) dinh|nghi quyet|thong (?:bao|tu)|ke hoach|"
    r"to trinh|giay moi|chi thi|bao cao|ho so|nhiem vu|ve viec|v v|cv|qd|so|cua|"
    r"hoa toc|(?:thuong )?khan|document|letter|number|no|from|of)\b"
)
_MAX_CHARS: Final = 500


class Citation(NamedTuple):
    """The parts of a text such as "Công văn số 12/BC-UBND ngày 15/12/2026 của Sở Nội vụ"."""

    number: str
    day: tuple[int, ...]  #: the day, the month and perhaps the year; empty if there is no date
    words: frozenset[str]  #: all the rest, without diacritics

    def fits(self, days: Iterable[date | None], texts: Iterable[str | None]) -> bool:
        """Return whether a document's dates and texts account for every part of the citation."""
        own = {word for text in texts for word in _fold(text or "").split()}
        dates = ((day.day, day.month, day.year)[: len(self.day)] for day in days if day)
        return self.words <= own and self.day in dates


def parse_citation(text: str) -> Citation | None:
    """Return the citation of the first number in a text, or None if it has no number."""
    text = clean_up_text(text[:_MAX_CHARS])
    dated = _DAY.search(text)
    parts = _DAY.sub(" ", text, count=1).replace(":", " ").split()
    number = next((part for part in parts if any(map(str.isdecimal, part))), None)
    if number is None:
        return None
    parts.remove(number)
    words = _FILLER.sub(" ", _fold(" ".join(parts))).split()
    day = tuple(int(part) for part in dated.groups() if part) if dated else ()
    return Citation(number.strip(".,;()"), day, frozenset(words))


def _fold(text: str) -> str:
    return fold_diacritics(text).replace("uy ban nhan dan", "ubnd")
