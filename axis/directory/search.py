"""Search offices by name, without diacritics, and by any code that was ever valid.

``xa hoa tien`` finds *Xã Hòa Tiến*. Every word must be a prefix of a word of the name, in any
order. Former names count too, so an old name finds the office under its new name.
"""

from __future__ import annotations

import re
from bisect import bisect_left, insort
from collections.abc import Collection, Iterable, Iterator
from copy import copy
from datetime import datetime
from itertools import pairwise
from typing import Final

from axis.directory.loose_names import list_loose_terms, squeeze_name
from axis.directory.snapshot import Directory
from axis.directory.values import Office, OfficeState
from axis.formats.spelling import fold_diacritics

#: With more matches than this, a search reads the offices in name order and stops early.
_MAX_SORTED_MATCHES: Final = 4_000


class OfficeNameIndex:
    """A word index for searching office names in a directory snapshot."""

    __slots__ = ("_by_word", "_directory", "_letters", "_order", "_words")

    def __init__(self, directory: Directory) -> None:
        self._directory = directory
        self._by_word = _index_words(directory, (r.office_id for r in directory.iter_records()))
        self._words = sorted(self._by_word)
        self._order: list[str] | None = None  #: all ids by shortest name, sorted on first use
        self._letters: dict[str, str] | None = None  #: the squeezed names, built on first use

    def advance(self, directory: Directory, changed_ids: Collection[str]) -> OfficeNameIndex:
        """Return the index of a later snapshot that differs only in the given offices."""
        if len(changed_ids) > _MAX_SORTED_MATCHES:
            return OfficeNameIndex(directory)
        index = copy(self)
        index._update(directory, changed_ids)  # noqa: SLF001  a copy of this object
        return index

    def _update(self, directory: Directory, changed_ids: Collection[str]) -> None:
        """Replace the changed parts of the index, which other threads may still be reading."""
        old, new = (_index_words(d, changed_ids) for d in (self._directory, directory))
        self._words = sorted([*self._words, *(new.keys() - self._by_word.keys())])
        self._directory, self._by_word = directory, dict(self._by_word)
        for word in old.keys() | new.keys():
            kept = self._by_word.get(word, set()) - old.get(word, set())
            kept.update(new.get(word, ()))
            self._by_word[word] = kept
        if self._letters is not None:
            self._letters = self._letters | {key: self._squeeze_names(key) for key in changed_ids}
        if self._order is not None:
            self._order = [key for key in self._order if key not in changed_ids]
            for office_id in filter(directory.get_record, changed_ids):
                insort(self._order, office_id, key=self._get_shortest_name)

    def search(
        self,
        text: str,
        at: datetime,
        *,
        limit: int = 20,
        closed: bool = False,
        within: frozenset[str] | None = None,
    ) -> list[Office]:
        """Return the offices that match a search text, optionally among the ids ``within``.

        Exact code matches come first, followed by the offices with the shortest names.
        """
        holders = self._directory.get_code_holders(text.strip())
        coded = dict.fromkeys(
            fact.office_id for fact in holders if within is None or fact.office_id in within
        )
        named = self._match_name(text) if within is None else self._match_name(text) & within
        if terms := list_loose_terms(text, has_matches=bool(named or coded)):
            named |= (
                self._match_loosely(terms)
                if within is None
                else self._match_loosely(terms) & within
            )
        named.difference_update(coded)
        exact = list(self._iter_offices(coded, at, closed=closed))
        if len(named) <= max(limit, _MAX_SORTED_MATCHES):
            rest = sorted(self._iter_offices(named, at, closed=closed), key=_get_result_sort_key)
        else:
            rest = self._list_first_offices(named, at, limit, closed=closed)
        return [*exact, *rest][:limit]

    def _list_first_offices(
        self, office_ids: set[str], at: datetime, limit: int, *, closed: bool
    ) -> list[Office]:
        """Return at least the first ``limit`` of many offices in result order."""
        if self._order is None:
            everyone = (record.office_id for record in self._directory.iter_records())
            self._order = sorted(everyone, key=self._get_shortest_name)
        found: list[Office] = []
        candidates = filter(office_ids.__contains__, self._order)
        for office in self._iter_offices(candidates, at, closed=closed):
            # No later office has a name that sorts before this office's shortest name.
            bound = self._get_shortest_name(office.office_id)
            if len(found) > limit and bound > _get_result_sort_key(found[limit])[:2]:
                break
            insort(found, office, key=_get_result_sort_key)
        return found

    def _get_shortest_name(self, office_id: str) -> tuple[int, str]:
        record = self._directory.get_record(office_id)
        names = record.names if record else ()
        return min([(len(fact.name), fact.name) for fact in names] or [(0, "")])

    def _iter_offices(self, ids: Iterable[str], at: datetime, *, closed: bool) -> Iterator[Office]:
        for office_id in ids:
            office = self._directory.get_office(office_id, at)
            if office is not None and (closed or office.state != OfficeState.CLOSED):
                yield office

    def _match_name(self, text: str) -> set[str]:
        words = set(fold_diacritics(text).split())
        if not words:
            return set()
        return set.intersection(*(set[str]().union(*self._iter_prefix_matches(w)) for w in words))

    def _match_loosely(self, terms: list[str]) -> set[str]:
        if self._letters is None:
            everyone = (record.office_id for record in self._directory.iter_records())
            self._letters = {key: self._squeeze_names(key) for key in everyone}
        found = self._letters
        for previous, term in dict.fromkeys(pairwise(["\0", *terms])):
            # A term begins a word or continues the previous one. "Nghệ" is not in "Long Hẹ".
            first, rest, joined = map(re.escape, (term[0].upper(), term[1:], previous + term))
            fits = re.compile(f"{first}(?i:{rest})|(?i:{joined})").search
            found = {key: letters for key, letters in found.items() if fits(letters)}
        return set(found)

    def _squeeze_names(self, office_id: str) -> str:
        record = self._directory.get_record(office_id)
        names = record.names if record else ()
        return " ".join(squeeze_name(fact.name, marks_words=True) for fact in names)

    def _iter_prefix_matches(self, prefix: str) -> Iterator[set[str]]:
        index = bisect_left(self._words, prefix)
        while index < len(self._words) and self._words[index].startswith(prefix):
            yield self._by_word[self._words[index]]
            index += 1


def _index_words(directory: Directory, office_ids: Iterable[str]) -> dict[str, set[str]]:
    by_word: dict[str, set[str]] = {}
    for record in filter(None, map(directory.get_record, office_ids)):
        for fact in record.names:
            for word in fold_diacritics(fact.name).split():
                by_word.setdefault(word, set()).add(record.office_id)
    return by_word


def _get_result_sort_key(office: Office) -> tuple[int, str, str]:
    return len(office.name), office.name, office.code
