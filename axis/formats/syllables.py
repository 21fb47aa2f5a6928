"""Distinguish Vietnamese words from garbled text by their syllable structure."""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final

from axis.formats.unicode import normalize_unicode

#: The tone marks: grave, acute, tilde, hook above, dot below. Other marks change the letter.
TONE_MARKS: Final = frozenset("\u0300\u0301\u0303\u0309\u0323")

#: The rhymes that may follow the initial consonant, without tones.
_RHYMES: Final = """
a ac ach ai am an ang anh ao ap at au ay ăc ăm ăn ăng ăp ăt âc âm ân âng âp ât âu ây
e ec em en eng eo ep et ê êch êm ên êng ênh êp êt êu
i ia ich iêc iêm iên iêng iêp iêt iêu im in inh ip it iu
o oa oac oach oai oam oan oang oanh oao oap oat oay oăc oăm oăn oăng oăt oc oe oen oeo oet oi
om on ong oong op ot ô ôc ôi ôm ôn ông ôp ôt ơ ơi ơm ơn ơp ơt
u ua uâc uân uâng uât uây uc uê uêch uênh uêu ui um un ung uôc uôi uôm uôn uông uôt uơ up ut uy
uya uych uyên uyêt uynh uyt uyu ư ưa ưc ưi ưm ưn ưng ươc ươi ươm ươn ương ươp ươt ươu ưt ưu
y ych yêm yên yêng yêt yêu ynh yt
"""
_VALID_RHYMES: Final = frozenset(_RHYMES.split())
_INITIAL_CONSONANT: Final = re.compile(
    r"ch|kh|nh|ph|qu|th|tr|gi(?=[^\W\d_])|(?:ngh|gh)(?=[eêi])|(?:c|ng|g)(?![eêi])|[bdđhklmnprstvx]"
)
#: A tone mark belongs on the main vowel, never on a glide after it.
_FINAL_GLIDE: Final = re.compile(r"(?:[aăâeêoôơư][iuy]|[aăâeê]o)$")
_FINAL_STOP: Final = re.compile(r"(?:c|ch|p|t)$")
_FINAL_STOP_TONES: Final = frozenset("\u0301\u0323")  #: the tones allowed before a final stop
#: A word ends at a space or punctuation. Non-ASCII symbols may be letters of a legacy font.
_WORD: Final = re.compile(r"[^\s\x21-\x40\x5b-\x60\x7b-\x7e–—“”‘’…]+")
#: The wrong conversion of ``bàn`` is ``bỔn``, which is a syllable apart from this capital.
_INNER_CAPITAL: Final = re.compile("[a-z][ẰẲẴẮẦẨẪẤỀỂỄẾỒỔỖỐ]|.[ẰẲẴẮẦẨẪẤỀỂỄẾỒỔỖỐ][a-z]")


def compute_syllable_ratio(text: str) -> float:
    """Return the fraction of non-ASCII words that are valid Vietnamese syllables.

    Abbreviations such as ``HĐND`` do not count. If there are no such words, the result is 1.
    """
    words = [word for word in find_words(text) if not _is_abbreviation(word)]
    valid = [word for word in words if is_syllable(word) and not _INNER_CAPITAL.search(word)]
    return len(valid) / len(words) if words else 1.0


def find_words(text: str) -> set[str]:
    """Return the non-ASCII words of a text. A symbol that stands alone is not a word."""
    words = set(_WORD.findall(text))
    return {word for word in words if not word.isascii() and (word[1:] or word.isalpha())}


@lru_cache(maxsize=4096)
def is_syllable(word: str) -> bool:
    """Return whether a word is spelled like a Vietnamese syllable."""
    plain, tone, toned = "", "", 0
    for char in normalize_unicode("NFC", word.lower()):
        parts = normalize_unicode("NFD", char)
        plain += normalize_unicode("NFC", "".join(part for part in parts if part not in TONE_MARKS))
        if marks := [part for part in parts if part in TONE_MARKS]:
            tone, toned = tone + marks[0], len(plain)
    if len(tone) > 1 or _FINAL_GLIDE.search(plain[:toned]):
        return False
    if plain.endswith("k"):  # Đắk Lắk, Pék
        plain, tone = f"{plain[:-1]}c", tone or "\u0301"
    initial = _INITIAL_CONSONANT.match(plain)
    rhymes = {plain, plain[initial.end() :] if initial else plain}
    if plain.startswith("gi"):
        rhymes.add(plain[1:])  # gì, giếng
    return bool(rhymes & _VALID_RHYMES) and (
        not _FINAL_STOP.search(plain) or tone in _FINAL_STOP_TONES
    )


def _is_abbreviation(word: str) -> bool:
    return (
        word.isupper()
        and word.isalpha()
        and not set(normalize_unicode("NFD", word)) & set("AEIOUY")
    )
