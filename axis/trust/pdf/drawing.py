"""Read the content streams of PDF pages, and compare the drawings that they describe."""

from __future__ import annotations

import io
import re
from collections.abc import Callable, Iterator
from itertools import chain, zip_longest
from typing import Final

from pyhanko.pdf_utils import generic

_TOKEN: Final = re.compile(
    rb"%[^\r\n]*|\((?:\\.|[^\\()])*+\)|<[0-9A-Fa-f\s]*+>|/?[^\s\0/%()<>\[\]]++|[^\s\0]", re.DOTALL
)
_NUMBER: Final = re.compile(rb"[+-]?(?:\d+(?:\.\d*)?|\.\d+)")
_OPERATOR: Final = re.compile(rb"[A-Za-z'\"][A-Za-z01*]{0,2}")
#: Operators without any effect on the page, with which programs wrap the existing content.
_WRAPPERS: Final = frozenset({b"BMC", b"BDC", b"EMC", b"MP", b"DP", b"BT", b"ET"})
_TEXT_OPERATORS: Final = frozenset({b"Tj", b"TJ", b"'", b'"'})
_PAINTING_OPERATORS: Final = _TEXT_OPERATORS | set(b"S s f F f* B B* b b* sh Do BI ID EI".split())
#: Operators that change the look of later drawing, with the operands that a page starts with.
_INITIAL_STATE: Final = {
    b"cm": b"1 0 0 1 0 0",
    **dict.fromkeys((b"g", b"G"), b"0"),
    **dict.fromkeys((b"rg", b"RG"), b"0 0 0"),
    **dict.fromkeys((b"k", b"K"), b"0 0 0 1"),
}

#: A function that reads a drawing from its start, so that none is held in memory.
_Drawing = Callable[[], Iterator[list[bytes]]]


def iter_drawing(
    content: bytes, is_blank: Callable[[bytes], bool] = lambda _: False
) -> Iterator[list[bytes]]:
    """Yield the operations that draw something or prepare for it, each with its operator last."""
    operands: list[bytes] = []
    prepared: list[list[bytes]] = []
    saved: list[tuple[int, int, bool]] = []  #: for each q: things drawn, prepared, text hidden
    drawn, is_text_hidden = 0, False
    for match in _TOKEN.finditer(content):
        if (token := match[0]).startswith(b"%"):
            continue
        operands.append(token)
        if not _OPERATOR.fullmatch(token):
            continue
        if token == b"q":
            saved.append((drawn, len(prepared), is_text_hidden))
        elif token == b"Q" and saved:
            drawn_before, length, is_text_hidden = saved.pop()
            del prepared[length if drawn == drawn_before else 0 :]
        elif token == b"Do" and is_blank(operands[0]):
            pass
        elif token in _PAINTING_OPERATORS and not (is_text_hidden and token in _TEXT_OPERATORS):
            yield from (*prepared, operands)
            drawn, prepared = drawn + 1, []
        elif token not in _WRAPPERS:
            prepared.append(operands[-2:] if token == b"Tf" else operands)  # fonts can be renamed
            is_text_hidden = operands[0] == b"3" if token == b"Tr" else is_text_hidden
        operands = []


def is_other_drawing(old: _Drawing, new: _Drawing) -> bool:
    """Return whether two contents certainly differ. Other operators can give the same picture."""
    if all(a and b and (len(a), a[-1]) == (len(b), b[-1]) for a, b in zip_longest(old(), new())):
        pairs = zip(chain.from_iterable(old()), chain.from_iterable(new()), strict=True)
        return not all(_is_same_token(*pair) for pair in pairs)
    marks = zip_longest(_iter_marks(old()), _iter_marks(new()))
    return not all(_is_same_token(*pair) for pair in marks)


def _iter_marks(operations: Iterator[list[bytes]]) -> Iterator[bytes]:
    """Yield a drawing's characters, shapes, colours and transformations, without its layout."""
    for *operands, operator in operations:
        if operator in _TEXT_OPERATORS:
            strings = (_decode_string(each)[1:] for each in operands if each[:1] in b"(<")
            yield from (b"#%02x" % code for code in chain.from_iterable(strings))
        elif operator in _PAINTING_OPERATORS:
            yield operator
        elif not all(map(_is_same_token, operands, _INITIAL_STATE.get(operator, b"").split())):
            yield from operands


def _is_same_token(old: bytes | None, new: bytes | None) -> bool:
    if not (old and new) or old == new:
        return old == new
    if _NUMBER.fullmatch(old) and _NUMBER.fullmatch(new):
        return abs(float(old) - float(new)) <= 0.0051
    return _decode_string(old) == _decode_string(new)


def _decode_string(token: bytes) -> bytes:
    """Return a token, with a string in the same form however it was written."""
    if len(token) == 1 or not token.startswith((b"(", b"<")):
        return token
    read = (
        generic.read_string_from_stream
        if token[:1] == b"("
        else generic.read_hex_string_from_stream
    )
    return b"(" + bytes(read(io.BytesIO(token)).original_bytes)
