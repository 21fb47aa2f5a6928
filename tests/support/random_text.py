"""Random Vietnamese text with symbols, and a reader of packages that shares no product code."""

import sys
import unicodedata
from functools import cache
from random import Random
from xml.etree import ElementTree

#: Every letter of these words is also a letter of Latin-1, and so of the legacy fonts.
LATIN_WORDS = "mua bàn cho xã Hòa An và các thôn báo cáo công tác Lê Hà phó khóa V/v 120 60"
OTHER_WORDS = " ghế Nguyễn đường QĐ-UBND kế hoạch năm Đắk Lắk ƯU thực hiện Krông Pắc H'leo"
TRICKY = [
    *("5 µm", "m²", "m³", "25°C", "N·m", "Ø20", "a×b", "«A»", "“B”", "Müller", "C:\\new\\tab"),
    *('A:"x"', "<b>&amp;", "a # b = c", "{x}", "1.000", "a@b.vn, c@d.vn", "👩\u200d🔬", "✔\ufe0f"),
]


@cache
def list_symbols() -> list[str]:
    chars = map(chr, range(0x21, sys.maxunicode))
    return [c for c in chars if unicodedata.category(c)[0] in "SPN" and c != "?"]


def make_text(chance: Random) -> str:
    """Return one line. Half of the lines have no letter that only Unicode Vietnamese has."""
    words = (LATIN_WORDS + chance.choice(["", OTHER_WORDS])).split()
    symbols = chance.choice([list_symbols(), list_symbols()[:70], TRICKY])
    parts = [
        chance.choice(chance.choice([words, words, symbols])) for _ in range(chance.randint(2, 9))
    ]
    text = "".join(part + chance.choice([" ", " ", " ", ""]) for part in parts).strip()
    return unicodedata.normalize(chance.choice(["NFC", "NFC", "NFD"]), f"A {text}")


def compose_letters(text: str) -> str:
    return unicodedata.normalize("NFC", text)


def read_element(package: bytes, name: str) -> str | None:
    """Return the text of the first element with this name."""
    return ElementTree.fromstring(package).findtext(f".//{{*}}{name}")
