"""Recognise PDF files and archives by their first bytes."""

from __future__ import annotations

import re
from typing import Final

from axis.envelope.executables import find_extension

ZIP_SIGNATURE: Final = b"PK\x03\x04"
#: The first volume of an archive that was prepared for splitting starts with one of these.
_ZIP_STARTS: Final = (ZIP_SIGNATURE, b"PK00" + ZIP_SIGNATURE, b"PK\x07\x08" + ZIP_SIGNATURE)
#: RAR, 7z, CAB, gzip, Z, xz, Zstandard, LZ4, lzip, bzip2, WIM, ar, cpio, LHA, ACE, LZMA and tar.
_OTHER_ARCHIVE: Final = re.compile(
    rb"Rar!\x1a\x07|7z\xbc\xaf\x27\x1c|MSCF\0\0|\x1f\x8b\x08|\x1f\x9d|\xfd7zXZ\0|\x28\xb5\x2f\xfd"
    rb"|\x04\x22\x4d\x18|LZIP\x01|BZh[1-9]1AY|MSWIM\0|!<arch>\n|07070[127][0-9A-Fa-f]{20}"
    rb"|..-lh[0-7]-|.{7}\*\*ACE\*\*|\x5d\0\0.\0|.{257}ustar"
    rb"|[^\0].{98}\0(?:[ 0-7]{7}\0){3}[ 0-7]{11}[ \0]",
    re.DOTALL,
)
#: CMS in DER or PEM, OpenPGP, XML, PostScript, web archives and e-mail.
_CONTAINER: Final = re.compile(
    rb"\x30.{1,5}\x06[\x09\x0b]\x2a\x86\x48\x86\xf7\x0d\x01[\x07\x09]"
    rb"|(?:\xef\xbb\xbf)?(?:-----BEGIN |<\?xml|%!PS|WARC/|From "
    rb"|(?:[\w-]+:[^\n]*\n(?:[ \t][^\n]*\n)*+)*?"
    rb"(?i:from:|received:|subject:|mime-version:|content-type: *(?:multipart|message)/))",
    re.DOTALL,
)
_MAC_METADATA: Final = b"\x00\x05\x16\x07"  #: AppleDouble, which has the name of the real file
#: Legacy Microsoft Office, RTF, JPEG, PNG, TIFF and GIF.
_OTHER_FORMATS: Final = (
    *(b"\xd0\xcf\x11\xe0", b"{\\rtf", b"\xff\xd8\xff", b"\x89PNG"),
    *(b"II*\0", b"MM\0*", b"GIF8", _MAC_METADATA),
)
_PDF_HEADER: Final = b"%PDF-"
#: After other bytes, the header must be a line of its own kind, and not a mention in a text.
_LATER_PDF_HEADER: Final = re.compile(rb"%PDF-\d\.\d *[\r\n]")


def is_pdf(name: str | None, head: bytes) -> bool:
    """Return whether a file has PDF content, or is named so and has no other known format."""
    if is_other_archive(head) or head.startswith(_ZIP_STARTS) or _CONTAINER.match(head):
        return False
    extension = find_extension(name or "")
    has_header = _LATER_PDF_HEADER.search(head) is not None
    if head.startswith(_OTHER_FORMATS):
        return has_header and extension == "pdf"
    # In a file that is named as another type, a later header belongs to a file inside it.
    is_first = head.removeprefix(b"\xef\xbb\xbf").lstrip().startswith(_PDF_HEADER)
    return is_first or extension == "pdf" or (has_header and not extension[:1].isalpha())


def is_other_archive(head: bytes) -> bool:
    """Return whether a file is an archive in another format than ZIP."""
    return not head.startswith((_PDF_HEADER, *_ZIP_STARTS)) and bool(_OTHER_ARCHIVE.match(head))


def is_zip(name: str | None, head: bytes) -> bool:
    """Return whether archive tools would try to open a file as a ZIP archive.

    Such tools skip any bytes before the start of the archive.
    """
    is_named = bool(head) and find_extension(name or "") in ("zip", "zipx")
    return head.startswith(_ZIP_STARTS) or (is_named and not is_other_archive(head))


def has_known_format(head: bytes) -> bool:
    """Return whether a file is a PDF file, a common document or image, or a Mac's metadata."""
    return head.startswith((_PDF_HEADER, *_OTHER_FORMATS))
