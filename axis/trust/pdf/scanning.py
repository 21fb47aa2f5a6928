"""Find signatures in the bytes of a PDF file, without its cross-reference tables and its form."""

from __future__ import annotations

import re
import zlib
from collections.abc import Iterator
from itertools import islice
from typing import Final

from axis.trust.pdf.values import MAX_SIGNATURES


def _escape_name(name: bytes) -> bytes:
    """Return a pattern for a name, in which each letter may be written as a number."""
    return b"/" + b"".join(b"(?:%c|#(?i:%x))" % (letter, letter) for letter in name)


_BYTE_RANGE: Final = re.compile(_escape_name(b"ByteRange") + rb"\s*(?:\[([\d\s]{1,999})\])?")
_CONTENTS: Final = re.compile(rb"/Contents\s*<([0-9A-Fa-f\s]*+)>")
_SUBFILTER: Final = re.compile(rb"/SubFilter\s*(/[\w.]+)")
_STREAM_START: Final = re.compile(rb">>\s*stream(?:\r\n|[\r\n])")
_SIGNATURE_TRACE: Final = re.compile(_escape_name(b"ByteRange") + rb"|/Contents\s*<308[0-3]")
_OBJECT_STREAM: Final = re.compile(_escape_name(b"ObjStm"))
_OBJECT_START: Final = re.compile(rb"\d\s+obj\b")
_ROOT: Final = re.compile(rb"/Root\s+\d+\s+\d+\s*R")
_MAX_OBJECT_STREAM_BYTES: Final = 32 * 1024 * 1024


def scan_signatures(data: bytes) -> Iterator[tuple[tuple[int, ...], str, bytes]]:
    """Yield the byte range, the subfilter and the CMS data of each signature dictionary."""
    first = data.find(b"%PDF-")
    for match in islice(_BYTE_RANGE.finditer(data), 2 * MAX_SIGNATURES):
        at, numbers = match.start(), tuple(map(int, (match[1] or b"").split()))
        # A signed file that is embedded without compression has offsets from its own header.
        header = data.rfind(b"%PDF-", 0, at)
        is_embedded = header > first and data.startswith(b"<", header + sum(numbers[:2]))
        start, end = data.rfind(b"obj", 0, at), data.find(b"endobj", at)
        is_outside = data.endswith(b"end", 0, start) or _STREAM_START.search(data, start, at)
        has_key = any(data.find(key, start, end) >= 0 for key in (b"/Contents", b"/SubFilter"))
        if has_key and set(numbers) != {0} and not is_embedded and not is_outside:
            form, contents = (each.search(data, start, end) for each in (_SUBFILTER, _CONTENTS))
            digits = b"".join(contents[1].split()).decode() if contents else ""
            # Adobe's signature for the features of its reader says nothing about the document.
            subfilter = form[1].decode() if form and data.find(b"/UR3", start, end) < 0 else ""
            yield numbers, subfilter, bytes.fromhex(digits + "0" * (len(digits) % 2))


def is_whole_pdf(data: bytes) -> bool:
    """Return whether a file has the trailer that readers need to repair it, and is not cut off."""
    end = max(map(data.rfind, (b"trailer", b"startxref", b"%%EOF")))
    return end >= 0 and _ROOT.search(data) is not None and not _OBJECT_START.search(data, end)


def may_hold_signature(data: bytes) -> bool:
    """Return whether PDF data has a trace of a signature, or objects that cannot be searched."""
    for match in _OBJECT_STREAM.finditer(data):
        if (start := _STREAM_START.search(data, match.end())) is None:
            return True
        entries = data[max(0, data.rfind(b"obj", 0, match.start())) : start.start()]
        end, inflater = data.find(b"endstream", start.end()), zlib.decompressobj()
        try:
            text = inflater.decompress(data[start.end() : end], _MAX_OBJECT_STREAM_BYTES)
        except zlib.error:
            text = b""
        is_read = (inflater.eof and b"/Predictor" not in entries) or b"/Filter" not in entries
        if not is_read or _SIGNATURE_TRACE.search(text):
            return True
    return _SIGNATURE_TRACE.search(data) is not None
