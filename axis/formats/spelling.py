"""Compare Vietnamese text, ignoring diacritics, invisible characters or tone placement."""

from __future__ import annotations

import re
import unicodedata
from collections.abc import Iterable
from itertools import product
from typing import Final

from axis.formats.syllables import TONE_MARKS
from axis.formats.unicode import normalize_unicode

#: The maximum number of words in a query; further words are ignored.
MAX_QUERY_WORDS: Final = 12
#: The maximum length of an indexed word; longer words are truncated.
MAX_WORD_LENGTH: Final = 40

#: Old fonts and converters write the Icelandic eth for đ; the capitals look the same.
_ETH_TO_D_WITH_STROKE: Final = str.maketrans("\u00d0\u00f0", "\u0110\u0111")
#: Letters that may be written for đ in a document number.
_D_WITH_STROKE: Final = "\u0110\u00d0\u0111\u00f0"
#: Cyrillic and Greek homoglyphs. Text with other letters of these alphabets is left unchanged.
_HOMOGLYPHS: Final = str.maketrans(
    "АВЕКМНОРСТУХІЈЅаеорсухіјѕԛԝΑΒΕΖΗΙΚΜΝΟΡΤΥΧ", "ABEKMHOPCTYXIJSaeopcyxijsqwABEZHIKMNOPTYX"
)
_OTHER_ALPHABET: Final = re.compile("[\u0370-\u052f]")
#: Soft hyphens, zero-width characters, direction marks, and joiners outside emoji sequences.
_INVISIBLE_CHARS: Final = re.compile(
    "[\u00ad\u180e\u200b\u200c\u200e\u200f\u202a-\u202e\u2060-\u2069\ufeff]"
    "|\u200d(?![\u2600-\u27bf\U0001f000-\U0001faff])"
)
_FULLWIDTH_CHARS: Final = re.compile("[\uff01-\uff5e]")
#: Any of the special characters above. Most text has none.
_SPECIAL_CHARS: Final = re.compile(
    "[\u00ad\u0370-\u052f\u180e\u200b-\u200f\u202a-\u202e\u2060-\u2069\ufeff-\uff5e]"
)
#: The separators within a document number, and the label before it.
_NUMBER_SEPARATOR: Final = re.compile(r"\s*([-–/])\s*")
_NUMBER_LABEL: Final = re.compile(r"^(?:số|so|no\.?)\s*:?\s*(?=\d)", re.IGNORECASE)
_LEADING_NUMBER: Final = re.compile(r"0*([0-9]+)")
#: The maximum number of letters varied independently. 4 letters of 4 kinds give 256 spellings.
_MAX_VARIED_LETTERS: Final = 4


def clean_up_text(text: str) -> str:
    """Normalise Unicode composition, whitespace, invisible characters and homoglyphs."""
    if not text.isascii():
        is_odd = _SPECIAL_CHARS.search(text) is not None
        text = normalize_unicode("NFC", _INVISIBLE_CHARS.sub("", text) if is_odd else text)
        if is_odd:
            text = _FULLWIDTH_CHARS.sub(lambda match: chr(ord(match[0]) - 0xFEE0), text)
            latin = text.translate(_HOMOGLYPHS)
            text = text if _OTHER_ALPHABET.search(latin) else latin
    return " ".join(text.split())


def fold_diacritics(text: str) -> str:
    """Convert text to lower case and remove its diacritics.

    For example, ``Xã Hòa Tiến`` becomes ``xa hoa tien``.
    """
    decomposed = normalize_unicode(
        "NFD", text.translate(_ETH_TO_D_WITH_STROKE).casefold().replace("đ", "d")
    )
    bare = "".join(
        char if char.isalnum() else " " for char in decomposed if _is_base_character(char)
    )
    return " ".join(bare.split())


def list_spelling_variants(text: str, letters: str = _D_WITH_STROKE) -> tuple[str, ...]:
    """Return every spelling of a text, treating the given letters as interchangeable.

    The default letters give the possible spellings of a document number: ``TTĐT`` with đ or with
    eth. With more than four such letters, the result is only ``text`` itself and the variants that
    use one letter throughout.
    """
    places = [letters if char in letters else char for char in text]
    if sum(char in letters for char in text) > _MAX_VARIED_LETTERS:
        same = ("".join(letter if char in letters else char for char in text) for letter in letters)
        return tuple(dict.fromkeys([text, *same]))
    return tuple("".join(chars) for chars in product(*places))


def list_number_spellings(text: str) -> tuple[str, ...]:
    """Return the possible spellings of a document number or id entered by a user.

    ``số 12 / qđ–ubnd`` and ``12/QD-UBND`` give, among others, ``12/QĐ-UBND``.
    """
    plain = _NUMBER_LABEL.sub(
        "", _NUMBER_SEPARATOR.sub(lambda sign: sign[1].replace("–", "-"), clean_up_text(text))
    )
    names = dict.fromkeys([text.strip(), plain, plain.upper()])
    found = dict.fromkeys(spelling for name in names for spelling in list_spelling_variants(name))
    if plain.isascii():
        found |= dict.fromkeys(list_spelling_variants(plain.upper(), "D\u0110\u00d0"))
    return tuple(found | dict.fromkeys(name.replace("-", "–") for name in names))


def list_padded_numbers(text: str) -> list[str]:
    """Return a text that starts with a number, with each usual count of leading zeros."""
    found = _LEADING_NUMBER.match(text)
    return [found[1].zfill(n) + text[found.end() :] for n in range(1, 5)] if found else []


def list_word_spellings(word: str) -> tuple[str, ...]:
    """Return the indexed words that a normalised search word matches."""
    if word.isdecimal():
        return tuple(dict.fromkeys([word, *list_padded_numbers(word)]))
    return list_spelling_variants(word, "d\u00f0")  # earlier releases have indexed an eth for a d


def get_number_key(text: str) -> tuple[str, ...]:
    """Return the parts of a document number without case, diacritics, separators and padding."""
    parts = fold_diacritics(_NUMBER_LABEL.sub("", clean_up_text(text))).split()
    return tuple(part.lstrip("0") or "0" if part.isdecimal() else part for part in parts)


def capitalize_first(text: str) -> str:
    """Return a text with a capital first letter, and its other letters unchanged."""
    return text[:1].upper() + text[1:]


def is_same_name(first: str, second: str) -> bool:
    """Return whether two names differ only in case or tone placement, like ``Hoà`` and ``Hòa``."""
    return first == second or to_comparison_key(first) == to_comparison_key(second)


def to_comparison_key(text: str) -> str:
    """Return a comparison key that ignores case, spacing and the placement of tone marks."""
    if text.isascii():
        return " ".join(text.lower().split())
    return " ".join(f"{letters}{tones}" for letters, tones in _split_syllables(clean_up_text(text)))


def _split_syllables(text: str) -> list[tuple[str, str]]:
    """Split text into syllables and return the letters and tone marks of each.

    The result does not depend on which letter carries the tone mark.
    """
    syllables = []
    for word in text.translate(_ETH_TO_D_WITH_STROKE).casefold().split():
        decomposed = normalize_unicode("NFD", word)
        letters = "".join(char for char in decomposed if char not in TONE_MARKS)
        tones = "".join(sorted(char for char in decomposed if char in TONE_MARKS))
        syllables.append((normalize_unicode("NFC", letters), tones))
    return syllables


def _is_base_character(char: str) -> bool:
    return not unicodedata.combining(char)


def contains_all_words(text: str, words: Iterable[str]) -> bool:
    """Return whether a text contains all the given words, which must have no diacritics."""
    return set(words) <= set(fold_diacritics(text).split())


def extract_search_words(*texts: str | None) -> tuple[str, ...]:
    """Split texts into distinct lowercase words without diacritics.

    The words keep the order in which they first appear.
    """
    words = (word for text in texts if text for word in fold_diacritics(text).split())
    return tuple(dict.fromkeys(word[:MAX_WORD_LENGTH] for word in words))
