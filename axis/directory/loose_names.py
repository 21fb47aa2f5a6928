"""Match office names regardless of punctuation, spacing and the usual abbreviations.

``Sở GD&ĐT``, ``snv``, ``Ea Hleo`` and ``Daklak`` find the offices that a clerk means. The searches
of the axis and of the agent use this after their search by words.
"""

from __future__ import annotations

import re
from functools import lru_cache
from typing import Final

from axis.formats.spelling import MAX_QUERY_WORDS, fold_diacritics

ABBREVIATIONS: Final = {
    "bhxh": "bao hiem xa hoi",
    "bql": "ban quan ly",
    "cntt": "cong nghe thong tin",
    "gddt": "giao duc va dao tao",
    "gtvt": "giao thong van tai",
    "hcm": "ho chi minh",
    "hdnd": "hoi dong nhan dan",
    "kbnn": "kho bac nha nuoc",
    "khcn": "khoa hoc va cong nghe",
    "khdt": "ke hoach va dau tu",
    "mttq": "mat tran to quoc",
    "nhnn": "ngan hang nha nuoc",
    "nnmt": "nong nghiep va moi truong",
    "ptnt": "phat trien nong thon",
    "pvhcc": "phuc vu hanh chinh cong",
    "tand": "toa an nhan dan",
    "thcs": "trung hoc co so",
    "thpt": "trung hoc pho thong",
    "tnmt": "tai nguyen va moi truong",
    "tp": "thanh pho",
    "tphcm": "thanh pho ho chi minh",
    "ubnd": "uy ban nhan dan",
    "vhttdl": "van hoa the thao va du lich",
    "vksnd": "vien kiem sat nhan dan",
    "vp": "van phong",
    "vpcp": "van phong chinh phu",
}
_INNER_PUNCTUATION: Final = re.compile(r"[^\W\d][^\w\s]+[^\W\d]")
_SPACED_AMPERSAND: Final = re.compile(r"\b(\w\w)\s*&\s*(\w\w)\b")


def squeeze_name(name: str, *, marks_words: bool = False) -> str:
    """Return a name's letters without any separators, followed by its abbreviations.

    With ``marks_words``, each word and abbreviation begins with a capital.
    """
    written = _list_words(name)
    full = " ".join(ABBREVIATIONS.get(word, word) for word in written)
    short = [short for short, long in ABBREVIATIONS.items() if long in full]
    if full.startswith(("so ", "bo ")):
        short.append("".join(word[0] for word in full.split() if word != "va"))
    if marks_words:
        full, short = full.title(), [each.capitalize() for each in short]
    return " ".join([full.replace(" ", ""), *short])


def list_loose_terms(text: str, *, has_matches: bool) -> list[str]:
    """Return the strings that a squeezed name must contain, or none if a search is needless.

    Args:
        text: the search text.
        has_matches: whether the search by words has found anything.
    """
    terms = _list_words(text)[:MAX_QUERY_WORDS]
    is_needed = not has_matches or "&" in text or _INNER_PUNCTUATION.search(text)
    return terms if is_needed and any(len(term) > 1 for term in terms) else []


def _list_words(text: str) -> list[str]:
    return list(filter(None, map(_squeeze_word, _SPACED_AMPERSAND.sub(r"\1\2", text).split())))


@lru_cache(maxsize=8192)
def _squeeze_word(word: str) -> str:
    return fold_diacritics(word.replace("ʼ", "")).replace(" ", "")
