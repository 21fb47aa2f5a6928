"""Search offices by name, without diacritics, and by any code that was ever valid.

``xa hoa tien`` finds *Xã Hòa Tiến*. Every word must be a prefix of a word of the name, in any
order. Former names count too, so an old name finds the office under its new name.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator
from datetime import datetime

from axis.directory.records import get_office_at
from axis.directory.snapshot import Directory
from axis.directory.values import Office, OfficeState, to_micros
from axis.formats.spelling import fold_diacritics


class OfficeNameIndex:
    """A word index for searching office names in a directory snapshot."""

    __slots__ = ("_by_word", "_directory", "_words")

    def __init__(self, directory: Directory) -> None:
        self._directory = directory
        by_word: dict[str, set[str]] = {}
        for record in directory.iter_records():
            for fact in record.names:
                for word in fold_diacritics(fact.name).split():
                    by_word.setdefault(word, set()).add(record.office_id)
        self._by_word = by_word
        self._words = sorted(by_word)

    def search(
        self, text: str, at: datetime, *, limit: int = 20, closed: bool = False
    ) -> list[Office]:
        """Return the offices that match a search text.

        Exact code matches come first, followed by the offices with the shortest names.
        """
        t = to_micros(at)
        coded = dict.fromkeys(
            fact.office_id for fact in self._directory.get_code_holders(text.strip())
        )
        named = self._match_name(text) - set(coded)
        exact = [office for key in coded if (office := self._directory.get_office(key, at))]
        rest = [
            get_office_at(record, t) for key in named if (record := self._directory.get_record(key))
        ]
        rest.sort(key=lambda office: (len(office.name), office.name, office.code))
        offices = [
            office for office in (*exact, *rest) if closed or office.state != OfficeState.CLOSED
        ]
        return offices[:limit]

    def _match_name(self, text: str) -> set[str]:
        words = fold_diacritics(text).split()
        if not words:
            return set()
        return set.intersection(*(set(self._iter_prefix_matches(word)) for word in words))

    def _iter_prefix_matches(self, prefix: str) -> Iterator[str]:
        index = bisect_left(self._words, prefix)
        while index < len(self._words) and self._words[index].startswith(prefix):
            yield from self._by_word[self._words[index]]
            index += 1
