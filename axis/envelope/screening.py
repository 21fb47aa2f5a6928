"""Screen attachments for executable content, also inside ZIP files, at a bounded cost."""

from __future__ import annotations

import hashlib
import io
import re
import struct
from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager
from functools import partial
from tempfile import SpooledTemporaryFile
from typing import IO, Final

from axis.envelope.errors import EnvelopeError
from axis.envelope.executables import FILE_HEAD_BYTES, describe_executable
from axis.envelope.file_formats import has_known_format, is_other_archive, is_pdf, is_zip
from axis.envelope.findings import AttachmentFinding, FindingCode, ScreenedAttachment
from axis.envelope.package import ParsedPackage
from axis.envelope.reader import iter_inline_contents
from axis.envelope.unzip import (
    CORRUPT_DATA,
    BoundedZipArchive,
    ZipEntry,
    ZipLimits,
    is_volume,
    read_table_size,
)
from axis.envelope.values import Attachment

#: Limits for all archives inside one package, or for one detached attachment.
MAX_ENTRIES: Final = 30_000
MAX_DEPTH: Final = 4
#: An archive that unpacks to more than ``MAX_UNPACKED_BYTES`` may not exceed ``MAX_RATIO``.
MAX_UNPACKED_BYTES: Final = 256 * 1024 * 1024
MAX_RATIO: Final = 100
#: Nested archives may unpack to this size plus a multiple of the attachments' size. The other files
#: are hashed up to the same amount, the smallest first.
MAX_NESTED_BYTES: Final = 64 * 1024 * 1024
_BYTES_PER_ATTACHED_BYTE: Final = 8

_MAX_BYTES_IN_MEMORY: Final = 16 * 1024 * 1024
_CHUNK_BYTES: Final = 1024 * 1024
#: The headers of an entry before its data and in the table, each up to the length of its name.
_HEADER: Final = re.compile(rb"PK\x03\x04.{22}(..)..|PK\x01\x02.{24}(..).{16}", re.DOTALL)
_END_OF_TABLE: Final = b"PK\x05\x06"
_END_RECORD_BYTES: Final = 22
#: Archive tools look for the table of contents near the end of a file, whatever it starts with.
TAIL_BYTES: Final = 256 * 1024
_LEGACY_OFFICE: Final = b"\xd0\xcf\x11\xe0"
_MAX_HEADER_BYTES: Final = 4096
#: Entries that identify Office and OpenDocument files, whose entries are not separate files.
_DOCUMENT_ENTRIES: Final = frozenset({"[Content_Types].xml", "mimetype"})
_DOCUMENT_PART: Final = re.compile(r"\.(?:xml|rels|rdf|bin)$|^mimetype$|/media/|^Pictures/|^Thumbn")
_MIN_TABLE_ENTRY_BYTES: Final = 46
_MAX_NAME_LENGTH: Final = 200
_UNSUPPORTED: Final = AttachmentFinding(FindingCode.ARCHIVE_UNSUPPORTED)
_TOO_LARGE: Final = "too large when unpacked"


def screen_package(package: ParsedPackage) -> tuple[ScreenedAttachment, ...]:
    """Check each inline attachment of a package for executable content.

    The results are in the same order as the attachments.
    """
    envelope = package.envelope
    if not envelope.attachments:
        return ()
    names = {reference.content_id: reference.attachment_name for reference in envelope.manifest}
    screener = AttachmentScreener(sum(attachment.size_bytes for attachment in envelope.attachments))
    contents = iter_inline_contents(envelope.attachments, package.tree, package.skeleton)
    return tuple(
        screener.screen(a, names.get(a.content_id), head, _create_opener(decode), decode())
        for a, (head, decode) in zip(envelope.attachments, contents, strict=True)
    )


class AttachmentScreener:
    """A scanner that detects executable content in attachments.

    All archives that it opens count towards the same limits. ``size_bytes`` is the size of all
    attachments that it will screen.
    """

    def __init__(self, size_bytes: int = 0) -> None:
        self._entries_left = MAX_ENTRIES
        allowed = MAX_NESTED_BYTES + _BYTES_PER_ATTACHED_BYTE * size_bytes
        self._nested_bytes_left = self._hashed_bytes_left = allowed

    def screen(
        self,
        attachment: Attachment,
        listed_name: str | None,
        head: bytes,
        open_file: Callable[[], AbstractContextManager[IO[bytes]]],
        chunks: Iterable[bytes] | None = None,
    ) -> ScreenedAttachment:
        """Screen one attachment for executable content and return the result.

        Args:
            attachment: its id, digest, size and own name.
            listed_name: its name in the manifest; receivers may use either name.
            head: its first ``FILE_HEAD_BYTES`` bytes.
            open_file: opens the whole content.
            chunks: at least its last ``TAIL_BYTES``; with them, only archives are opened.
        """
        name = listed_name or attachment.attachment_name
        finding = _screen_file(name, head)
        if finding is None and attachment.attachment_name != name:
            finding = _screen_file(attachment.attachment_name, b"")
        members: list[bytes] = []
        pdf = is_pdf(name, head)
        is_archive = is_zip(name, head) or is_volume(name)
        if is_archive or chunks is None or _find_end_record(_read_tail(chunks)):
            with open_file() as file:
                inside, wraps_pdf = self._screen_content(file, name, head, members, depth=1)
            finding, pdf = _choose_finding([finding, inside]), pdf or wraps_pdf
        return ScreenedAttachment(
            content_id=attachment.content_id,
            name=name,
            sha256=attachment.sha256,
            size_bytes=attachment.size_bytes,
            is_pdf=pdf,
            finding=finding,
            members=tuple(dict.fromkeys(members)),
        )

    def _screen_content(
        self, file: IO[bytes], name: str | None, head: bytes, members: list[bytes], *, depth: int
    ) -> tuple[AttachmentFinding | None, bool]:
        """Screen a ZIP archive, a volume of a split archive, or an archive at the end of a file."""
        file.seek(max(0, file.seek(0, io.SEEK_END) - TAIL_BYTES))
        end = _find_end_record(tail := file.read())
        screen = partial(self._screen_archive, file, name, head, members, depth=depth)
        if is_volume(name) and not has_known_format(head):
            return _choose_finding([screen(is_partial=True)[0], _UNSUPPORTED]), False
        if is_zip(name, head):  # the last volume of "zip -s" differs only by its disk number
            disk = tail.rpartition(_END_OF_TABLE)[2][:2] if _END_OF_TABLE in tail else b""
            return screen(is_partial=bool(disk.strip(b"\0\xff")))
        if not end:
            return None, False
        # A document may store an embedded archive in pieces, as legacy Office files do with themes.
        is_embedded = len(end) != _END_RECORD_BYTES + int.from_bytes(end[20:22], "little")
        finding, _ = screen(is_partial=is_embedded)
        is_usual = is_embedded and head.startswith(_LEGACY_OFFICE) and finding == _UNSUPPORTED
        return None if is_usual else finding, False

    def _screen_archive(
        self,
        file: IO[bytes],
        own_name: str | None,
        head: bytes,
        members: list[bytes],
        *,
        depth: int,
        is_partial: bool,
    ) -> tuple[AttachmentFinding | None, bool]:
        """Check the files in an archive for executable content.

        Return the most serious finding, and whether the archive wraps a single PDF file. If the
        archive ``is_partial``, missing data is no sign of damage.
        """
        findings: list[AttachmentFinding | None] = []
        try:
            archive = self._open_archive(file, depth)
        except EnvelopeError as error:
            causes = {_describe_zip_error(error)}
            return _choose_finding(_explain_errors(causes, file, head, is_partial)), False
        causes, wraps_pdf = {""} if archive.has_hidden_content() else set(), False
        is_document = any(entry.written_name in _DOCUMENT_ENTRIES for entry in archive.entries)
        # With this order, the result does not depend on that of the entries.
        for entry in sorted(archive.entries, key=lambda e: (e.unpacked_bytes, e.written_name)):
            name, start = entry.written_name, b""
            found = [None if entry.is_supported else _UNSUPPORTED]
            found.append(_screen_file(entry.unicode_name, b"") if entry.unicode_name else None)
            is_part = is_document and _DOCUMENT_PART.search(name) is not None
            try:
                if entry.is_supported:
                    start = archive.read_head(entry, FILE_HEAD_BYTES)
                    # A wrapper has the name of its file.
                    known = own_name if len(archive.entries) == 1 and is_volume(own_name) else name
                    is_nested = is_zip(name, start) or is_volume(known)
                    fits = not is_part and entry.unpacked_bytes <= self._hashed_bytes_left
                    if fits and not is_nested:
                        self._hashed_bytes_left -= entry.unpacked_bytes
                        tail = _read_tail(_hash_chunks(archive.unpack(entry), members))
                        is_nested = bool(_find_end_record(tail))
                    if is_nested:
                        nested = self._screen_nested(archive, entry, known, start, members, depth)
                        found.append(nested)
            except EnvelopeError as error:
                causes.add(_describe_zip_error(error))
            findings.append(_add_name(_choose_finding([_screen_file(name, start), *found]), name))
            wraps_pdf = len(archive.entries) == 1 and bool(start) and is_pdf(name, start)
        findings += _explain_errors(causes, file, head, is_partial)
        return _choose_finding(findings), wraps_pdf

    def _screen_nested(
        self,
        archive: BoundedZipArchive,
        entry: ZipEntry,
        name: str | None,
        head: bytes,
        members: list[bytes],
        depth: int,
    ) -> AttachmentFinding | None:
        if entry.unpacked_bytes > self._nested_bytes_left:
            return AttachmentFinding(FindingCode.ARCHIVE_UNREADABLE, _TOO_LARGE)
        self._nested_bytes_left -= entry.unpacked_bytes
        try:
            with SpooledTemporaryFile(_MAX_BYTES_IN_MEMORY) as file:
                for piece in _hash_chunks(archive.unpack(entry), members):
                    file.write(piece)
                return self._screen_content(file, name, head, members, depth=depth + 1)[0]
        except OSError:  # there is no room for a temporary file
            return AttachmentFinding(FindingCode.ARCHIVE_UNREADABLE, _TOO_LARGE)

    def _open_archive(self, file: IO[bytes], depth: int) -> BoundedZipArchive:
        size = file.seek(0, io.SEEK_END)
        most = max(MAX_UNPACKED_BYTES, MAX_RATIO * size)
        limits = ZipLimits(
            entries=self._entries_left,
            entry_bytes=most,
            total_bytes=most,
            ratio=most,
            depth=MAX_DEPTH,
        )
        try:
            archive = BoundedZipArchive(file, limits, depth=depth, lists_unsupported=True)
        except EnvelopeError:
            # Reading a table of contents takes time even if the archive is refused afterwards.
            self._entries_left -= min(
                self._entries_left, read_table_size(file) // _MIN_TABLE_ENTRY_BYTES
            )
            raise
        self._entries_left -= len(archive.entries)
        unpacked = sum(entry.unpacked_bytes for entry in archive.entries)
        if unpacked > most:
            raise EnvelopeError(
                "attachment.zip-refused", rule="zip: ratio", expected=f"≤ {most}", got=unpacked
            )
        return archive


def _screen_file(name: str | None, head: bytes) -> AttachmentFinding | None:
    if (kind := describe_executable(name, head)) is not None:
        return AttachmentFinding(FindingCode.EXECUTABLE, kind)
    return _UNSUPPORTED if is_other_archive(head) else None


def _add_name(finding: AttachmentFinding | None, name: str) -> AttachmentFinding | None:
    detail = finding and ": ".join(filter(None, (name[-_MAX_NAME_LENGTH:], finding.detail)))
    return finding and AttachmentFinding(finding.code, detail or "")


def _choose_finding(findings: Iterable[AttachmentFinding | None]) -> AttachmentFinding | None:
    order = list(FindingCode)
    return min(filter(None, findings), key=lambda f: (order.index(f.code), f.detail), default=None)


def _explain_errors(
    causes: set[str], file: IO[bytes], head: bytes, is_partial: bool
) -> Iterator[AttachmentFinding | None]:
    """Yield the findings for the parts of an archive that could not be read.

    Common tools extract many archives that Python refuses. Their names are checked at least.
    """
    causes = {"" if is_partial and cause == "damaged" else cause for cause in causes}
    yield from (AttachmentFinding(FindingCode.ARCHIVE_UNREADABLE, c) for c in causes if c)
    if "" not in causes:
        return
    is_complete, count, rest = False, 0, b""
    file.seek(0)
    while count <= 2 * MAX_ENTRIES and (chunk := file.read(_CHUNK_BYTES)):
        data = rest + chunk
        is_complete, rest = is_complete or _END_OF_TABLE in data, data[-_MAX_HEADER_BYTES:]
        for header in _HEADER.finditer(data):
            (length,), count = struct.unpack("<H", header[1] or header[2]), count + 1
            if len(written := data[header.end() : header.end() + min(length, 1024)]) == length:
                name = written.decode(errors="replace")
                yield _add_name(_screen_file(name, b""), name)
                # Random bytes can look like a header, but hardly like one with a name.
                if header[0][6 if header[1] else 8] & 1 and min(written, default=0) >= 32:
                    yield AttachmentFinding(FindingCode.ARCHIVE_UNREADABLE, "password-protected")
    if (is_partial or (is_complete and count)) and count <= 2 * MAX_ENTRIES:
        yield _UNSUPPORTED
    elif count or not has_known_format(head):  # otherwise only its name is that of an archive
        yield AttachmentFinding(FindingCode.ARCHIVE_UNREADABLE, "damaged")


def _describe_zip_error(error: EnvelopeError) -> str:
    """Return why an archive cannot be inspected, or "" if only its form is unusual."""
    rule = str(error.facts.get("rule")).removeprefix("zip: ")
    return {
        "form": "damaged" if error.facts.get("got") == CORRUPT_DATA else "",
        "encryption": "password-protected",
        "depth": f"more than {MAX_DEPTH} nested archives",
        "entries": f"more than {MAX_ENTRIES} entries",
        "overlap": "damaged",
    }.get(rule, _TOO_LARGE)


def _hash_chunks(pieces: Iterator[bytes], digests: list[bytes]) -> Iterator[bytes]:
    """Yield the chunks of a file, and then add its digest to a list."""
    hasher = hashlib.sha256()
    for piece in pieces:
        hasher.update(piece)
        yield piece
    digests.append(hasher.digest())


def _read_tail(pieces: Iterable[bytes]) -> bytes:
    tail = b""
    for piece in pieces:
        tail = (tail + piece[-TAIL_BYTES:])[-TAIL_BYTES:]
    return tail


def _find_end_record(tail: bytes) -> bytes:
    """Return the bytes from the end of the last ZIP table of contents onwards, if there is one."""
    before, mark, after = tail.rpartition(_END_OF_TABLE)
    return mark + after if b"PK\x01\x02" in before else b""


def _create_opener(decode: Callable[[], Iterator[bytes]]) -> Callable[[], IO[bytes]]:
    return lambda: io.BytesIO(b"".join(decode()))
