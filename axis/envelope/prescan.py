"""Enforce the limits of a package before any XML parser runs.

:func:`prescan_package` first computes upper bounds with a few searches that run in C. Only if a
bound exceeds its limit does :mod:`axis.envelope.counting` count exactly with expat, which takes
three times as long. That gains 6 to 12 % in ``axis bench http`` and ``relay``. A package that
passes is well-formed or is refused by :func:`axis.envelope.tree.parse_tree`. Either way, no tree
larger than the limits is ever built.
"""

from __future__ import annotations

import re
from itertools import accumulate
from typing import Final

import msgspec

from axis.envelope import counting, markup
from axis.envelope.counting import ByteRanges
from axis.envelope.errors import EnvelopeError
from axis.envelope.limits import DEFAULT_LIMITS, PackageLimits
from axis.errors import ErrorLocation


class PrescanResult(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The sizes and XML node counts that were measured before parsing a package."""

    size_bytes: int
    envelope_bytes: int  #: bytes without the text of attachments
    elements: int
    depth: int  #: upper bound of the depth
    attributes: int  #: upper bound of the number of attributes
    namespace_declarations: int  #: upper bound of the number of declarations
    id_attributes: int  #: upper bound of attributes with the local name ``id``, in any letter case
    #: byte ranges of the attachments' texts, between the tags
    attachment_texts: tuple[tuple[int, int], ...]


_BOM: Final = b"\xef\xbb\xbf"

_ARCHIVE_SIGNATURES: Final = (
    (b"\x1f\x8b", "gzip"),
    (b"PK\x03\x04", "ZIP"),
    (b"BZh", "bzip2"),
    (b"\xfd7zXZ", "xz"),
    (b"\x28\xb5\x2f\xfd", "zstd"),
    (b"Rar!\x1a\x07", "RAR"),
    (b"7z\xbc\xaf\x27\x1c", "7-Zip"),
)

_OLE_SIGNATURE: Final = r"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1"  # old Office files and Outlook messages

_OUTLOOK_MARKER: Final = re.escape("__substg1.0_".encode("utf-16-le").decode())

#: Member names that identify a ZIP file as an office document.
_OFFICE_ZIP_MEMBERS: Final = r"\[Content_Types\]\.xml|mimetypeapplication/vnd|word/|xl/|ppt/"

#: Files that users mistake for a package: leading bytes, error code, message key and name.
_NON_PACKAGE_FORMATS: Final = tuple(
    (re.compile(rf"(?:\xef\xbb\xbf)?\s*(?:{start})".encode("latin-1")), code, problem, name)
    for start, code, problem, name in (
        (r"%PDF", "envelope.not-xml", "envelope.document", "PDF"),
        (rf"PK\x03\x04(?s:.{{,4096}}?)(?:{_OFFICE_ZIP_MEMBERS})", "envelope.compressed",
         "envelope.document",
         "Word, Excel, PowerPoint"),
        (rf"{_OLE_SIGNATURE}(?s:.*){_OUTLOOK_MARKER}", "envelope.not-xml",
         "envelope.other-file", ".msg"),
        (_OLE_SIGNATURE, "envelope.not-xml", "envelope.document", "Word, Excel, PowerPoint"),
        (r"\{\\rtf", "envelope.not-xml", "envelope.document", "RTF"),
        (r"\xff\xd8\xff|\x89PNG|II\*\0|MM\0\*", "envelope.not-xml", "envelope.document",
         "JPEG, PNG, TIFF"),
        (r"(?i:<!DOCTYPE\s+html)", "envelope.doctype", "envelope.other-file", ".html"),
        (r"L\0\0\0\x01\x14\x02\0", "envelope.not-xml", "envelope.other-file", ".lnk"),
        (r"\[InternetShortcut\]", "envelope.not-xml", "envelope.other-file", ".url"),
        (r"(?ims:(?:[\w-]+: .{,65536}?^)?MIME-Version:)", "envelope.not-xml", "envelope.other-file",
         ".eml, .mhtml"),
    )
)  # fmt: skip

_TAG_START: Final = re.compile(rb"<(.)", re.DOTALL)

_DEPTH_CHANGE: Final = [-1 if byte == ord("/") else 1 for byte in range(256)]


def prescan_package(body: bytes, limits: PackageLimits = DEFAULT_LIMITS) -> PrescanResult:
    """Check a package for exceeded limits and disallowed XML features before parsing it.

    No XML tree is built.

    Raises:
        EnvelopeError: the bytes are refused, with the line if there is one.
    """
    if len(body) > limits.package_bytes:
        raise EnvelopeError(
            "envelope.too-large", expected=f"≤ {limits.package_bytes}", got=len(body)
        )
    _reject_non_xml(body)
    texts = markup.find_attachment_ranges(body, 2 * limits.elements)
    tags = markup.remove_byte_ranges(body, texts) if texts else body
    if len(tags) <= limits.envelope_bytes:
        scan = _estimate_counts(tags, len(body), texts, limits)
        if scan is not None:
            return scan
    # CDATA, forbidden markup, or too large: locate attachments and sections exactly
    texts, hidden = markup.find_markup_sections(body, limits.envelope_bytes)
    envelope_bytes = len(body) - sum(end - start for start, end in texts)
    if envelope_bytes > limits.envelope_bytes:
        raise EnvelopeError(
            "envelope.part-too-large", expected=f"≤ {limits.envelope_bytes}", got=envelope_bytes
        )
    tags = markup.remove_byte_ranges(body, hidden)
    return _estimate_counts(tags, len(body), texts, limits) or _count_exactly(body, texts, limits)


def _reject_non_xml(body: bytes) -> None:
    head = body[:4]
    # only zeros: an incomplete copy
    if not head.strip(b" \t\r\n\0") and not body.strip(b" \t\r\n\0"):
        raise EnvelopeError("envelope.empty", expected="edXML", got=len(body))
    for start, code, problem, name in _NON_PACKAGE_FORMATS:
        if start.match(body):
            raise EnvelopeError(code, problem=problem, expected="edXML", got=name)
    for magic, name in _ARCHIVE_SIGNATURES:
        if body.startswith(magic):
            raise EnvelopeError("envelope.compressed", expected="XML", got=name)
    if head[:2] in {b"\xff\xfe", b"\xfe\xff"} or (b"\0" in head and b"<" in head):
        raise EnvelopeError(
            "envelope.encoding",
            place=ErrorLocation(line=1),
            expected="UTF-8",
            got="UTF-16 / UTF-32",
        )
    if head[:1] != b"<":
        begin = body[:4096].removeprefix(_BOM).lstrip(b" \t\r\n")[:24]
        if not begin.startswith(b"<"):
            got = begin.decode("ascii", "backslashreplace")
            raise EnvelopeError(
                "envelope.not-xml", place=ErrorLocation(line=1), expected="<", got=got
            )


def _estimate_counts(
    tags: bytes, size: int, texts: ByteRanges, limits: PackageLimits
) -> PrescanResult | None:
    """Count a package's XML elements, and estimate upper bounds for its other counts.

    Returns None if a bound exceeds a limit.

    Without CDATA, comments and processing instructions, each ``<`` in well-formed XML opens a tag,
    and the next byte distinguishes start tags from end tags.
    """
    declaration = markup.STANDARD_XML_DECLARATION.match(tags)
    kinds = b"".join(_TAG_START.findall(tags, declaration.end() if declaration else 0))
    if b"!" in kinds or b"?" in kinds:
        return None
    ends = kinds.count(b"/")
    elements = len(kinds) - ends
    depth = _compute_max_depth(
        kinds
    )  # too high by the number of empty elements, which have no end tag
    if depth > limits.depth and elements > ends:
        # ``/>`` may also occur in text: all of them end an element only if the numbers match
        closed = b"".join(_TAG_START.findall(tags.replace(b"/>", b"</>")))
        if closed.count(b"/") == elements:
            depth = _compute_max_depth(closed.removeprefix(b"?"))
    names = tags.split(b"=")  # each attribute has one, but text may contain them too
    scan = PrescanResult(
        size_bytes=size,
        envelope_bytes=size - sum(end - start for start, end in texts),
        elements=elements,
        depth=depth,
        attributes=len(names) - 1,
        namespace_declarations=tags.count(b"xmlns"),
        id_attributes=sum(name.rstrip()[-2:].lower() == b"id" for name in names[:-1]),
        attachment_texts=texts,
    )
    within = (
        elements <= min(limits.elements, limits.children)
        and depth <= limits.depth
        and scan.attributes <= limits.attributes
        and scan.namespace_declarations <= limits.namespace_declarations
    )
    return scan if within else None


def _compute_max_depth(kinds: bytes) -> int:
    return max(accumulate(map(_DEPTH_CHANGE.__getitem__, kinds)), default=0)


def _count_exactly(body: bytes, texts: ByteRanges, limits: PackageLimits) -> PrescanResult:
    counts = counting.count_xml_nodes(body, texts, limits)
    return PrescanResult(
        size_bytes=len(body),
        envelope_bytes=len(body) - sum(end - start for start, end in texts),
        elements=counts.elements,
        depth=counts.depth,
        attributes=counts.attributes,
        namespace_declarations=counts.namespace_declarations,
        id_attributes=counts.id_attributes,
        attachment_texts=texts,
    )
