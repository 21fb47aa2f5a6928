"""Screen attachments for executable content, also inside ZIP files, at a bounded cost."""

from __future__ import annotations

import hashlib
import io
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from typing import IO, Final

from axis.envelope.errors import EnvelopeError
from axis.envelope.executables import FILE_HEAD_BYTES, describe_executable, find_extension
from axis.envelope.findings import AttachmentFinding, FindingCode, ScreenedAttachment
from axis.envelope.package import ParsedPackage
from axis.envelope.reader import iter_inline_contents
from axis.envelope.unzip import BoundedZipArchive, ZipEntry, ZipLimits
from axis.envelope.values import Attachment

#: Limits for all archives inside one package, or for one detached attachment.
MAX_ENTRIES: Final = 5000
MAX_UNPACKED_BYTES: Final = 64 * 1024 * 1024
MAX_DEPTH: Final = 4
#: An archive that unpacks to more than ``MAX_UNPACKED_BYTES`` may not exceed this ratio.
MAX_RATIO: Final = 100

_ZIP_SIGNATURE: Final = b"PK\x03\x04"
_OTHER_ARCHIVE_SIGNATURES: Final = (
    *(b"Rar!\x1a\x07", b"7z\xbc\xaf\x27\x1c", b"MSCF\x00\x00"),
    *(b"\x1f\x8b\x08", b"\xfd7zXZ\x00"),
)
#: Entries that identify Office and OpenDocument files, whose entries are not separate files.
_DOCUMENT_ENTRIES: Final = frozenset({"[Content_Types].xml", "mimetype"})
_MIN_TABLE_ENTRY_BYTES: Final = 46
_MAX_NAME_LENGTH: Final = 200


def screen_package(package: ParsedPackage) -> tuple[ScreenedAttachment, ...]:
    """Check each inline attachment of a package for executable content.

    The results are in the same order as the attachments.
    """
    envelope = package.envelope
    if not envelope.attachments:
        return ()
    names = {reference.content_id: reference.attachment_name for reference in envelope.manifest}
    screener = AttachmentScreener()
    contents = iter_inline_contents(envelope.attachments, package.tree, package.skeleton)
    return tuple(
        screener.screen(attachment, names.get(attachment.content_id), head, _create_opener(decode))
        for attachment, (head, decode) in zip(envelope.attachments, contents, strict=True)
    )


def is_pdf(name: str | None, head: bytes) -> bool:
    """Return whether a file has PDF content or a ``.pdf`` extension."""
    return b"%PDF-" in head or find_extension(name or "") == "pdf"


class AttachmentScreener:
    """A scanner that detects executable content in attachments.

    All archives that it opens count towards the same limits.
    """

    def __init__(self) -> None:
        self._entries_left = MAX_ENTRIES
        self._bytes_left = MAX_UNPACKED_BYTES

    def screen(
        self,
        attachment: Attachment,
        listed_name: str | None,
        head: bytes,
        open_file: Callable[[], AbstractContextManager[IO[bytes]]],
    ) -> ScreenedAttachment:
        """Screen one attachment for executable content and return the result.

        Args:
            attachment: its id, digest, size and own name.
            listed_name: its name in the manifest; receivers may use either name.
            head: its first ``FILE_HEAD_BYTES`` bytes.
            open_file: opens the whole content; it is called only for archives.
        """
        name = listed_name or attachment.attachment_name
        finding = _screen_file(name, head)
        if finding is None and attachment.attachment_name != name:
            finding = _screen_file(attachment.attachment_name, b"")
        members: list[bytes] = []
        pdf = is_pdf(name, head)
        if _is_zip(name, head):
            with open_file() as file:
                inside, pdf = self._screen_archive(file, members, depth=1)
            finding = finding or inside
        return ScreenedAttachment(
            content_id=attachment.content_id,
            name=name,
            sha256=attachment.sha256,
            size_bytes=attachment.size_bytes,
            is_pdf=pdf,
            finding=finding,
            members=tuple(dict.fromkeys(members)),
        )

    def _screen_archive(
        self, file: IO[bytes], members: list[bytes], *, depth: int
    ) -> tuple[AttachmentFinding | None, bool]:
        """Check the files in an archive for executable content.

        Return the most serious finding, and whether the archive wraps a single PDF file.
        """
        findings: list[AttachmentFinding] = []
        wraps_pdf = False
        try:
            archive = self._open_archive(file, depth)
            is_document = any(entry.written_name in _DOCUMENT_ENTRIES for entry in archive.entries)
            for entry in archive.entries:
                name, head = entry.written_name, archive.read_head(entry, FILE_HEAD_BYTES)
                found = _screen_file(name, head)
                if _is_zip(name, head):
                    content = b"".join(self._unpack(archive, entry))
                    members.append(hashlib.sha256(content).digest())
                    inside, _ = self._screen_archive(io.BytesIO(content), members, depth=depth + 1)
                    found = found or inside
                elif not is_document and entry.unpacked_bytes <= self._bytes_left:
                    members.append(_hash_chunks(self._unpack(archive, entry)))
                if found is not None:
                    detail = ": ".join(filter(None, (name[-_MAX_NAME_LENGTH:], found.detail)))
                    findings.append(AttachmentFinding(found.code, detail))
                wraps_pdf = len(archive.entries) == 1 and is_pdf(name, head)
        except EnvelopeError as error:
            findings.append(
                AttachmentFinding(FindingCode.ARCHIVE_UNREADABLE, _describe_zip_error(error))
            )
        order = list(FindingCode)
        return min(findings, key=lambda found: order.index(found.code), default=None), wraps_pdf

    def _open_archive(self, file: IO[bytes], depth: int) -> BoundedZipArchive:
        size = file.seek(0, io.SEEK_END)
        limits = ZipLimits(entries=self._entries_left, ratio=MAX_UNPACKED_BYTES, depth=MAX_DEPTH)
        try:
            archive = BoundedZipArchive(file, limits, depth=depth)
        except EnvelopeError:
            # Reading a table of contents takes time even if the archive is refused afterwards.
            self._entries_left -= min(self._entries_left, size // _MIN_TABLE_ENTRY_BYTES)
            raise
        self._entries_left -= len(archive.entries)
        unpacked = sum(entry.unpacked_bytes for entry in archive.entries)
        if unpacked > (limit := max(MAX_UNPACKED_BYTES, MAX_RATIO * size)):
            raise EnvelopeError(
                "attachment.zip-refused", rule="zip: ratio", expected=f"≤ {limit}", got=unpacked
            )
        return archive

    def _unpack(self, archive: BoundedZipArchive, entry: ZipEntry) -> Iterator[bytes]:
        if entry.unpacked_bytes > self._bytes_left:
            raise EnvelopeError(
                "attachment.zip-refused",
                rule="zip: total_bytes",
                expected=f"≤ {self._bytes_left}",
                got=entry.unpacked_bytes,
            )
        self._bytes_left -= entry.unpacked_bytes
        return archive.unpack(entry)


def _screen_file(name: str | None, head: bytes) -> AttachmentFinding | None:
    if (kind := describe_executable(name, head)) is not None:
        return AttachmentFinding(FindingCode.EXECUTABLE, kind)
    if head.startswith(_OTHER_ARCHIVE_SIGNATURES):
        return AttachmentFinding(FindingCode.ARCHIVE_UNSUPPORTED)
    return None


def _is_zip(name: str | None, head: bytes) -> bool:
    """Return whether archive tools would open a file as a ZIP archive.

    Such tools skip any bytes before the start of the archive.
    """
    if head.startswith(_ZIP_SIGNATURE):
        return True
    return (
        bool(head)
        and find_extension(name or "") == "zip"
        and not head.startswith(_OTHER_ARCHIVE_SIGNATURES)
    )


def _describe_zip_error(error: EnvelopeError) -> str:
    rule = str(error.facts.get("rule")).removeprefix("zip: ")
    return {
        "encryption": "password-protected",
        "method": "unsupported compression",
        "depth": f"more than {MAX_DEPTH} nested archives",
        "entries": f"more than {MAX_ENTRIES} entries",
        "ratio": "too large when unpacked",
        "total_bytes": "too large when unpacked",
    }.get(rule, "damaged")


def _hash_chunks(pieces: Iterator[bytes]) -> bytes:
    hasher = hashlib.sha256()
    for piece in pieces:
        hasher.update(piece)
    return hasher.digest()


def _create_opener(decode: Callable[[], Iterator[bytes]]) -> Callable[[], IO[bytes]]:
    return lambda: io.BytesIO(b"".join(decode()))
