"""Name the kind of a file that people hand over in the place of another one."""

from __future__ import annotations

import re
from typing import Final

#: How files begin, and what they are.
_KINDS: Final = (
    (b"%PDF", "PDF"),
    (b"{\\rtf", "RTF"),
    (b"\x89PNG", "PNG"),
    (b"\xff\xd8\xff", "JPEG"),
    (b"\x1f\x8b", "GZIP"),
    (b"Rar!", "RAR"),
    (b"7z\xbc\xaf", "7-Zip"),
)
#: Some programs save such text under the name of a workbook.
_MARKUP: Final = re.compile(
    rb"\s*(?:<\?[^>]*>\s*)*<(?:!doctype html|html|head|meta|table|(?:\w+:)?workbook)\b",
    re.IGNORECASE,
)


def kind_of(data: bytes) -> str | None:
    """Return what a file is that is no text of a person; None: this does not tell."""
    for begin, kind in _KINDS:
        if data.startswith(begin):
            return kind
    return "HTML / XML" if _MARKUP.match(data.removeprefix(b"\xef\xbb\xbf")) else None
