"""Detect the type of a file that a user supplied by mistake."""

from __future__ import annotations

import re
from typing import Final

#: The magic bytes and the name of each file type.
_MAGIC_BYTES: Final = (
    (b"%PDF", "PDF"),
    (b"{\\rtf", "RTF"),
    (b"\x89PNG", "PNG"),
    (b"\xff\xd8\xff", "JPEG"),
    (b"\x1f\x8b", "GZIP"),
    (b"Rar!", "RAR"),
    (b"7z\xbc\xaf", "7-Zip"),
)
#: Some programs save HTML or XML with the file extension of a workbook.
_MARKUP_START: Final = re.compile(
    rb"\s*(?:<\?[^>]*>\s*)*<(?:!doctype html|html|head|meta|table|(?:\w+:)?workbook)\b",
    re.IGNORECASE,
)
_WEB_ARCHIVE_START: Final = re.compile(rb"\s*(?:[\w-]+:.*\n)*?MIME-Version:", re.IGNORECASE)
_HTML_TAG: Final = re.compile(
    rb"<(?:!doctype\s+html|html|head|body|meta|script|title)\b", re.IGNORECASE
)


def is_web_page(data: bytes) -> bool:
    """Return whether data begins like an HTML page, such as an error page or a sign-in page."""
    start = data[:4096].removeprefix(b"\xef\xbb\xbf").lstrip()
    return start.startswith(b"<") and _HTML_TAG.search(start) is not None


def detect_file_type(data: bytes) -> str | None:
    """Return the name of a file's binary or markup format, or None if it is not recognised."""
    for magic, kind in _MAGIC_BYTES:
        if data.startswith(magic):
            return kind
    if _WEB_ARCHIVE_START.match(data[:1024].removeprefix(b"\xef\xbb\xbf")):
        return "MHTML (web archive)"
    return "HTML / XML" if _MARKUP_START.match(data.removeprefix(b"\xef\xbb\xbf")) else None
