"""Convert legacy Vietnamese font encodings (TCVN3, VNI) and misread UTF-8 to Unicode.

Text for the fonts .VnTime (TCVN3) and VNI-Times consists of Western letters that only the font
displayed as Vietnamese: ``Céng hßa`` and ``Coäng hoøa`` for ``Cộng hòa``. A program that decodes
UTF-8 as Western text writes ``Cá»™ng hÃ²a``.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from itertools import filterfalse, islice
from typing import Final

from axis.formats.syllables import compute_syllable_ratio, find_words
from axis.formats.unicode import normalize_unicode

#: Characters from 0xA1 upwards. The capitals with tones follow TCVN 5712 (VN2).
_TCVN3_TO_UNICODE: Final = dict(
    zip(
        range(0xA1, 0x100),
        "ĂÂÊÔƠƯĐăâêôơưđẰ\u0300\u0309\u0303\u0301\u0323àảãáạẲằẳẵắẴẮẦẨẪẤỀặầẩẫấậèỂẻẽ"
        "éẹềểễếệìỉỄẾỒĩíịòỔỏõóọồổỗốộờởỡớợùỖủũúụừửữứựỳỷỹýỵỐ",
        strict=True,
    )
)

#: VNI writes a diacritic as a separate letter after the vowel.
_VNI_MARKS: Final = {
    "ù": "\u0301",
    "ø": "\u0300",
    "û": "\u0309",
    "õ": "\u0303",
    "ï": "\u0323",
    "â": "\u0302",
    "á": "\u0302\u0301",
    "à": "\u0302\u0300",
    "å": "\u0302\u0309",
    "ã": "\u0302\u0303",
    "ä": "\u0302\u0323",
    "ê": "\u0306",
    "é": "\u0306\u0301",
    "è": "\u0306\u0300",
    "ú": "\u0306\u0309",
    "ü": "\u0306\u0303",
    "ë": "\u0306\u0323",
}
_VNI_LETTERS: Final = dict(zip("íìæóòôöîñ", "íìỉĩịơưỵđ", strict=True))
_VNI_MARKED_VOWEL: Final = re.compile(f"([aeouyôö])([{''.join(_VNI_MARKS)}])", re.IGNORECASE)
_VNI_LETTER: Final = re.compile(f"[{''.join(_VNI_LETTERS)}]", re.IGNORECASE)

#: Characters that are rare in Vietnamese Unicode text but common in the three encodings.
_FOREIGN_CHARS: Final = re.compile(
    "[\u0080-\u009f¡-¯±-¿ÄÅÆÇËÎÏÑÖ×ØÛÜÞßäåæçëîïñö÷øûüþÿŒœŠšŽžŸƒˆ˜™€‚„†‡‰‹›]"
)
#: Vietnamese letters that none of the three encodings produces.
_UNICODE_ONLY_LETTERS: Final = re.compile("[ăđơưĂĐƠƯ\u1ea0-\u1ef9]")
#: VNI diacritics that are also Vietnamese letters, but never follow these vowels.
_VNI_PAIR: Final = re.compile("a[ùõâáàãêéèú]|e[ùõâáàã]|o[ùâêú]|u[ùõ]", re.IGNORECASE)

LEGACY_FONTS: Final = ("TCVN3", "VNI")
#: The minimum fraction of words that a conversion must turn into valid Vietnamese.
_MIN_VALID_RATIO: Final = 0.75
#: Symbols and units that are valid syllables in TCVN3 by chance, such as ``Ø``, ``µm`` and ``N·m``.
_NOTATION: Final = re.compile(r"µ?.|.[×·].")
#: A word without symbols. The soft hyphen is the ``ư`` of TCVN3.
_PLAIN_WORD: Final = re.compile("[A-Z]?[a-z\xadÀ-ÖÙ-öø-ÿ]+|[A-Z\xadÀ-ÖÙ-öø-ÿ]+")
#: A symbol after a letter, in a combination that no language uses.
_GARBLED_SEQUENCE: Final = re.compile("[^\\W\\d_][\u0080-\u009f¡-©«-¯±-¶¸¹»-¿]")


def from_tcvn3(text: str) -> str:
    """Convert text from the TCVN3 encoding (fonts such as .VnTime) to Unicode."""
    return normalize_unicode("NFC", text.translate(_TCVN3_TO_UNICODE))


def from_vni(text: str) -> str:
    """Convert text from the VNI encoding (fonts such as VNI-Times) to Unicode."""
    marked = _VNI_MARKED_VOWEL.sub(_convert_vni_diacritic, text)
    return normalize_unicode("NFC", _VNI_LETTER.sub(_convert_vni_letter, marked))


def from_misread_utf8(text: str) -> str:
    """Repair UTF-8 text that was wrongly decoded with a Windows code page.

    Raises:
        ValueError: characters were lost, or the text was never UTF-8.
    """
    return _encode_windows_1252(text).decode("utf-8")


LEGACY_CONVERSIONS: Final[Mapping[str, Callable[[str], str]]] = {
    "TCVN3": from_tcvn3,
    "VNI": from_vni,
    "UTF-8 read as Windows-1252": from_misread_utf8,
}


def has_foreign_letters(text: str) -> bool:
    """Return whether text appears to use a legacy encoding or to be wrongly decoded UTF-8."""
    if _FOREIGN_CHARS.search(text):
        return True
    return not has_unicode_letters(text) and _VNI_PAIR.search(text) is not None


def has_unicode_letters(text: str) -> bool:
    """Return whether text contains Vietnamese letters that occur only in proper Unicode."""
    return _UNICODE_ONLY_LETTERS.search(text) is not None


def find_conversion(text: str) -> str | None:
    """Return the name of the encoding conversion that a text certainly needs, or None.

    Raises:
        ValueError: the text is garbled, but no conversion produces valid Vietnamese.
    """
    parts = _list_suspect_lines(text)
    if not parts:
        return None
    original_share = compute_syllable_ratio(sample := "\n".join(parts))
    shares = {name: _score_conversion(name, parts) for name in LEGACY_CONVERSIONS}
    best = max(shares, key=lambda name: shares[name])
    is_valid = shares[best] > original_share and shares[best] >= _MIN_VALID_RATIO
    if is_valid and (best not in LEGACY_FONTS or _has_evidence(text, find_words(sample), best)):
        return best
    broken = next((part for part in parts if _GARBLED_SEQUENCE.search(part)), None)
    if broken is None or has_unicode_letters(text):
        return None  # foreign names
    raise ValueError(broken)


def find_likely_font(text: str) -> str | None:
    """Return the legacy font that explains some words of a text, perhaps too few to convert it."""
    words = find_words("\n".join(_list_suspect_lines(text)))
    return next((name for name in LEGACY_FONTS if _has_evidence(text, words, name)), None)


def convert_text(text: str, conversion: str, *, is_mixed: bool) -> str:
    """Apply the conversion of a file to one of its values, unless that value is Unicode already.

    Args:
        text: the value.
        conversion: the result of :func:`find_conversion` for the whole file.
        is_mixed: the file also has Unicode text, so a value that is valid either way is kept.
    """
    if text.isascii() or has_unicode_letters(text):
        return text
    converted = _try_conversion(conversion, text)
    gain = compute_syllable_ratio(converted) - compute_syllable_ratio(text)
    return converted if gain > 0 or (gain == 0 and not is_mixed) else text


def _list_suspect_lines(text: str) -> list[str]:
    lines = filter(has_foreign_letters, re.split(r"[\r\n\t]+", text))
    parts = list(islice(filterfalse(has_unicode_letters, lines), 2000))
    while len(parts) > 1 and sum(map(len, parts)) > 200_000:  # a smaller sample is enough
        del parts[len(parts) // 2 :]
    return parts


def _has_evidence(text: str, words: set[str], font: str) -> bool:
    """Return whether a font turns enough of a text's suspect words into syllables."""
    telling = filterfalse(_NOTATION.fullmatch, words)
    repaired = [word for word in telling if convert_text(word, font, is_mixed=True) != word]
    # A single word can become valid by chance if it is a foreign name or touches a symbol.
    is_plain = any(map(_PLAIN_WORD.fullmatch, repaired)) and not has_unicode_letters(text)
    return is_plain or len(repaired) >= max(2, len(words) / 4)


def _score_conversion(name: str, parts: list[str]) -> float:
    return compute_syllable_ratio("\n".join(_try_conversion(name, part) for part in parts))


def _try_conversion(name: str, text: str) -> str:
    try:
        return LEGACY_CONVERSIONS[name](text)
    except ValueError:
        return text


def _encode_windows_1252(text: str) -> bytes:
    """Encode text as Windows-1252, passing its five undefined bytes through unchanged."""
    return b"".join(
        char.encode("latin-1") if "\x80" <= char <= "\x9f" else char.encode("cp1252")
        for char in text
    )


def _convert_vni_diacritic(match: re.Match[str]) -> str:
    letter, mark = match.groups()
    base = _VNI_LETTERS.get(letter.lower(), letter.lower())
    return (base.upper() if letter.isupper() else base) + _VNI_MARKS[mark.lower()]


def _convert_vni_letter(match: re.Match[str]) -> str:
    letter = _VNI_LETTERS[match[0].lower()]
    return letter.upper() if match[0].isupper() else letter
