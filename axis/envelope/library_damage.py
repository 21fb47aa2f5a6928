"""Find the attachments that the Government's EdXML102 library destroys or cannot read."""

from __future__ import annotations

import io
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from functools import partial
from typing import IO, Final

from axis.envelope.elements import EDXML_PREFIX
from axis.envelope.errors import EnvelopeError
from axis.envelope.file_formats import ZIP_SIGNATURE
from axis.envelope.package import ParsedPackage
from axis.envelope.reader import iter_inline_contents
from axis.envelope.unzip import BoundedZipArchive, ZipLimits, is_taken_for_wrapper

_WRAPPER_LIMITS: Final = ZipLimits(entries=8)


def find_damaged_attachments(package: ParsedPackage) -> dict[str, str]:
    """Return the names of the inline attachments that do not survive the library, by ContentId."""
    attachments, damaged = package.envelope.attachments, {}
    if not attachments:
        return {}
    names = {entry.content_id: entry.attachment_name for entry in package.envelope.manifest}
    elements = package.tree.iterfind(f"{EDXML_PREFIX}AttachmentEncoded/{EDXML_PREFIX}Attachment")
    contents = iter_inline_contents(attachments, package.tree, package.skeleton)
    for each, element, (_, decode) in zip(attachments, elements, contents, strict=True):
        # The library ignores the manifest, trims nothing and tells empty from absent elements.
        name, content_type, content = (
            element.findtext(EDXML_PREFIX + field)
            for field in ("AttachmentName", "ContentType", "ContentTransferEncoded")
        )
        if content is None or is_damaged_by_library(name, content_type, partial(_open, decode)):
            damaged[each.content_id] = each.attachment_name or names.get(each.content_id) or "–"
    return damaged


def is_damaged_by_library(
    name: str | None,
    content_type: str | None,
    open_file: Callable[[], AbstractContextManager[IO[bytes]]],
) -> bool:
    """Return whether the library fails on a file, or replaces it by only a part of it."""
    if name is None or not is_taken_for_wrapper(name, content_type):
        return name is None
    with open_file() as file:
        header = file.read(30)
        first_name = file.read(int.from_bytes(header[26:28], "little"))
        try:  # the library fails on a folder, and on a name that is not UTF-8
            if not header.startswith(ZIP_SIGNATURE) or "/" in first_name.decode():
                return True
            archive = BoundedZipArchive(file, _WRAPPER_LIMITS)
            heads = [archive.read_head(entry, len(ZIP_SIGNATURE)) for entry in archive.entries]
        except (EnvelopeError, UnicodeDecodeError):
            return True
    # The only file of HoSo.ZIP would arrive under the name of the archive.
    return heads != [ZIP_SIGNATURE] if name.strip().lower().endswith(".zip") else len(heads) != 1


def _open(decode: Callable[[], Iterator[bytes]]) -> IO[bytes]:
    return io.BytesIO(b"".join(decode()))
