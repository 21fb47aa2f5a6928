"""Find the offices and systems that a person means by a code or by words of a name."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from difflib import get_close_matches
from typing import Final

from axis.directory.codes import list_code_spellings
from axis.directory.search import OfficeNameIndex
from axis.directory.snapshot import Directory
from axis.directory.values import Office
from axis.formats.spelling import clean_up_text, fold_diacritics, is_same_name

MAX_SUGGESTIONS: Final = 5
#: Fewer letters begin too many names to be meant as one.
_MIN_NAME_LENGTH: Final = 3
#: Letters that are typed for the digits that they resemble.
_DIGIT_LOOKALIKES: Final = str.maketrans("OIL,", "011.")


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeSet:
    """Some offices, with what identifies the packages that name them by one of their codes."""

    ids: frozenset[str]
    codes: frozenset[str] = frozenset()  #: present and former, in upper case and in every form
    successor_ids: frozenset[str] = frozenset()  #: they receive what is sent to these codes
    typed_codes: frozenset[str] = frozenset()  #: those of ``codes`` that a person has entered

    def has_code(self, code: str | None) -> bool:
        """Return whether a code, as a package has written it, is that of one of the offices."""
        return (code or "").strip().upper() in self.codes

    def includes(self, office_id: str | None, code: str | None) -> bool:
        """Return whether a sender or recipient, with the code that named it, is one of them."""
        is_by_code = office_id is None or office_id in self.successor_ids
        return office_id in self.ids or (is_by_code and self.has_code(code))


def build_office_set(directory: Directory, office_ids: Collection[str]) -> OfficeSet:
    """Return offices with their codes and successors."""
    records = filter(None, map(directory.get_record, office_ids))
    codes = {fact.code.upper() for record in records for fact in record.codes}

    def list_successors(office_id: str) -> Iterable[str]:
        record = directory.get_record(office_id)
        return filter(None, (fact.successor_id for fact in record.successions)) if record else ()

    return OfficeSet(
        ids=frozenset(office_ids),
        codes=frozenset().union(*map(list_code_spellings, codes)),
        successor_ids=_collect(office_ids, list_successors).difference(office_ids),
    )


def expand_with_subordinates(directory: Directory, office_ids: Collection[str]) -> tuple[str, ...]:
    """Return the given office ids plus those of all current and former subordinates."""
    return tuple(sorted(_collect(office_ids, directory.iter_all_children)))


def _collect(ids: Iterable[str], list_next: Callable[[str], Iterable[str]]) -> frozenset[str]:
    found, new = set[str](), set(ids)
    while new:
        found |= new
        new = {other for key in new for other in list_next(key)} - found
    return frozenset(found)


def match_office_names(
    names: OfficeNameIndex, text: str, at: datetime, *, within: frozenset[str] | None = None
) -> list[Office]:
    """Return the offices whose present or former names have some words.

    If the words are the whole name of an office, the longer names that contain them do not count.
    """
    typed, folded = clean_up_text(text), fold_diacritics(text)
    if len(folded) < _MIN_NAME_LENGTH:
        return []
    offices = names.search(text, at, limit=2**62, closed=True, within=within)
    same = [office for office in offices if fold_diacritics(office.name) == folded]
    return [office for office in same if is_same_name(office.name, typed)] or same or offices


def suggest_offices(
    directory: Directory,
    names: OfficeNameIndex,
    text: str,
    at: datetime,
    *,
    within: frozenset[str] | None = None,
) -> list[Office]:
    """Return the offices whose codes or names resemble a text that names none."""
    words, code = text.split()[:12], text.strip().upper()[:64]
    if len(words) == 1 and any(map(str.isdigit, code)):
        code = code[0] + code[1:].translate(_DIGIT_LOOKALIKES)
        holders = {
            fact.code.upper(): record.office_id
            for record in directory.iter_records()
            if within is None or record.office_id in within
            for fact in record.codes
            if code[:3] in fact.code.upper()
        }
        near = get_close_matches(code, holders, MAX_SUGGESTIONS, cutoff=0.8)
        ids = dict.fromkeys(holders[key] for key in ([code] if code in near else near))
        return list(filter(None, (directory.get_office(key, at) for key in ids)))
    # A mistyped word is left out, or only its first letter is kept.
    for kept in (len(text), 2, 1, 0):
        found = {
            office.office_id: office
            for index, word in enumerate(words)
            for office in names.search(
                " ".join([*words[:index], word[:kept], *words[index + 1 :]]), at, within=within
            )
        }
        if found:
            return list(found.values())[:MAX_SUGGESTIONS]
    return []


def match_names(names: Mapping[str, str], text: str) -> list[str]:
    """Return the key that a text is in any case, or else the keys whose names have its words."""
    plain, folded = text.strip(), fold_diacritics(text)
    keys = [plain] if plain in names else [k for k in names if k.lower() == plain.lower()]
    if keys or not folded:
        return keys
    found = {
        key: words
        for key, name in names.items()
        if set(folded.split()) <= set((words := fold_diacritics(name)).split())
    }
    return [key for key, words in found.items() if words == folded] or list(found)


def suggest_keys(keys: Collection[str], text: str) -> list[str]:
    """Return the keys that contain a text or resemble it."""
    plain = text.strip().lower()[:100]
    found = [key for key in keys if plain and plain in key.lower()]
    near = get_close_matches(plain, keys, MAX_SUGGESTIONS)
    return list(dict.fromkeys([*near, *found]))[:MAX_SUGGESTIONS]
