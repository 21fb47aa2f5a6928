"""Open attached ZIP files within limits, including those that only wrap another file.

The Java SDK in use today wraps attachments in a ZIP file with one entry. The axis relays it
unchanged, and opens it only to inspect it; software for users may unpack it here. The
archive's own metadata is not trusted: limits apply to the sizes, ratio and count that really
result, entries must not share bytes, and nested archives are opened only to a limited depth.
"""

from __future__ import annotations

import re
import struct
import zipfile
import zlib
from collections.abc import Iterator
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from typing import IO, Final, NoReturn

from axis.envelope.errors import EnvelopeError
from axis.envelope.filenames import file_name

_MAGIC: Final = b"PK\x03\x04"
_PIECE: Final = 64 * 1024
_ENCRYPTED: Final = 0x1
_METHODS: Final = frozenset({zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED})
#: Extensions of formats that are ZIP files themselves.
_ARCHIVES: Final = (
    *(".zip", ".jar", ".apk", ".epub", ".asice", ".odt", ".ods", ".odp"),
    *(".docx", ".xlsx", ".pptx", ".docm", ".xlsm", ".pptm", ".kmz"),
)
#: The name of the entry in the SDK's wrapper, without its extension.
_UUID: Final = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
#: Exceptions that the library raises for broken archives.
_BROKEN: Final = (
    *(zipfile.BadZipFile, zlib.error, struct.error, EOFError, OSError),
    *(ValueError, LookupError, OverflowError, RuntimeError),
)
_LOCAL: Final = struct.Struct("<4s5H3L2H")  # size of the header before each entry
_TABLE_BYTES: Final = 1024  #: maximum bytes per entry in the table of contents
#: decompressed bytes that are allowed for any entry, whatever its ratio
_FREE_BYTES: Final = 1024 * 1024


def _limit(number: int, en: str, vi: str) -> int:
    value: int = field(default=number, metadata={"en": en, "vi": vi})
    return value


@dataclass(frozen=True, slots=True, kw_only=True)
class ZipLimits:
    """The inclusive limits on the entries, unpacked size and nesting of a ZIP archive."""

    entries: int = _limit(200, "entries of an archive", "số mục trong tệp nén")
    entry_bytes: int = _limit(
        1024 * 1024 * 1024, "bytes of one entry, unpacked", "số byte của một mục sau khi giải nén"
    )
    total_bytes: int = _limit(
        2 * 1024 * 1024 * 1024,
        "bytes of all entries, unpacked",
        "tổng số byte sau khi giải nén",
    )
    ratio: int = _limit(
        100,
        "unpacked bytes for each packed one, beyond the first MiB of an entry",
        "số byte giải nén trên mỗi byte nén, sau MiB đầu tiên của một mục",
    )
    depth: int = _limit(
        1, "archives within each other that are opened", "số lớp tệp nén lồng nhau được mở"
    )


DEFAULT: Final = ZipLimits()


@dataclass(frozen=True, slots=True, kw_only=True)
class Entry:
    """The metadata of a file in a ZIP archive."""

    name: str  #: safe as a path component, and unique within the archive
    written_name: str  #: the name in the archive, for display only
    packed_bytes: int
    unpacked_bytes: int = 0  #: as declared; unpacking never yields more


class Archive:
    """A ZIP archive that is read within limits on its size and number of entries."""

    def __init__(self, file: IO[bytes], limits: ZipLimits = DEFAULT, *, depth: int = 1) -> None:
        """Open a ZIP archive and check its table of contents against the limits.

        Args:
            file: a readable and seekable file.
            limits: the limits of the archive.
            depth: 1 for an attachment, 2 for an archive found in one, and so on.

        Raises:
            EnvelopeError: ``attachment.zip-refused``: it is not an archive, or exceeds the limits.
        """
        if depth > limits.depth:
            _refuse("depth", f"≤ {limits.depth}", depth)
        self._limits = limits
        self._file = file
        self._left = limits.total_bytes
        try:
            self._refuse_long_table()
            self._archive = zipfile.ZipFile(file)
            infos = [info for info in self._archive.infolist() if not info.filename.endswith("/")]
            self._check(infos)
        except _BROKEN:
            _refuse("form", "ZIP", "a damaged archive")
        self.entries: tuple[Entry, ...] = tuple(
            Entry(
                name=file_name(info.filename.rpartition("/")[2], number),
                written_name=info.filename,
                packed_bytes=info.compress_size,
                unpacked_bytes=info.file_size,
            )
            for number, info in enumerate(infos, 1)
        )
        self._infos = dict(zip(self.entries, infos, strict=True))

    def _refuse_long_table(self) -> None:
        """Refuse a table of contents that would take too much memory, before it is read."""
        record = zipfile._EndRecData(self._file)  # type: ignore[attr-defined]  # noqa: SLF001
        max_bytes = self._limits.entries * _TABLE_BYTES
        if record is not None and record[5] > max_bytes:
            _refuse("entries", f"≤ {max_bytes} B", f"{record[5]} B")

    def _check(self, infos: list[zipfile.ZipInfo]) -> None:
        limits = self._limits
        if len(self._archive.infolist()) > limits.entries:
            _refuse("entries", f"≤ {limits.entries}", len(self._archive.infolist()))
        end = 0
        for info in sorted(infos, key=lambda member: member.header_offset):
            if info.flag_bits & _ENCRYPTED:
                _refuse("encryption", "none", info.filename[:80])
            if info.compress_type not in _METHODS:
                _refuse("method", "stored | deflated", info.compress_type)
            if info.header_offset < end:
                _refuse("overlap", f"≥ {end}", info.header_offset)
            self._file.seek(info.header_offset)
            header = _LOCAL.unpack(self._file.read(_LOCAL.size))
            end = info.header_offset + _LOCAL.size + header[-2] + header[-1] + info.compress_size

    def read_head(self, entry: Entry, size: int) -> bytes:
        """Return the first bytes of an archive entry.

        Raises:
            EnvelopeError: ``attachment.zip-refused``: the entry is damaged.
        """
        try:
            with self._archive.open(self._infos[entry]) as packed:
                return packed.read(size)
        except _BROKEN:
            _refuse("form", "ZIP", "a damaged archive")

    def unpack(self, entry: Entry) -> Iterator[bytes]:
        """Yield the unpacked bytes of an archive entry.

        The caller must discard them if the iteration ends in an error.

        Raises:
            EnvelopeError: ``attachment.zip-refused``: the output exceeds a limit, or does not match
                the checksum.
        """
        info = self._infos[entry]
        limits = self._limits
        max_bytes = min(limits.entry_bytes, max(_FREE_BYTES, limits.ratio * info.compress_size))
        size = 0
        try:
            with self._archive.open(info) as packed:
                while piece := packed.read(_PIECE):
                    size += len(piece)
                    self._left -= len(piece)
                    if size > max_bytes:
                        what = "entry_bytes" if max_bytes == limits.entry_bytes else "ratio"
                        _refuse(what, f"≤ {max_bytes}", f"≥ {size}")
                    if self._left < 0:
                        _refuse("total_bytes", f"≤ {limits.total_bytes}", "more")
                    yield piece
        except _BROKEN:
            _refuse("form", "ZIP", "a damaged archive")


def is_wrapped(head: bytes, name: str | None) -> bool:
    """Return whether an attachment is an ordinary file that was wrapped in a ZIP archive.

    Workbooks and other formats that are ZIP files themselves are distinguished from a wrapper by
    the name of their first entry.

    Args:
        head: the first 1,024 bytes of the attachment, or all of it.
        name: the name that the sender gave it.
    """
    if not head.startswith(_MAGIC):
        return False
    name = (name or "").strip().lower()
    if not name.endswith(_ARCHIVES):
        return True
    if len(head) < _LOCAL.size:
        return False
    length = _LOCAL.unpack_from(head)[-2]
    entry = PurePosixPath(head[_LOCAL.size : _LOCAL.size + length].decode("latin-1").lower())
    has_ending = entry.suffix != "" and name.endswith(entry.suffix)
    is_generated = _UUID.fullmatch(entry.stem) is not None
    # Users put all kinds of files into their own ZIP files, even other ZIP files.
    return has_ending and is_generated if name.endswith(".zip") else has_ending or is_generated


def unwrap(file: IO[bytes], limits: ZipLimits = DEFAULT) -> tuple[Entry, Iterator[bytes]]:
    """Return the single file in a ZIP-wrapped attachment, and its bytes as a stream.

    Raises:
        EnvelopeError: ``attachment.zip-refused``: it is not an archive with exactly one file, or
            exceeds a limit.
    """
    archive = Archive(file, limits)
    if len(archive.entries) != 1:
        _refuse("entries", "1", len(archive.entries))
    return archive.entries[0], archive.unpack(archive.entries[0])


def _refuse(rule: str, expected: str, got: str | int) -> NoReturn:
    raise EnvelopeError("attachment.zip-refused", rule=f"zip: {rule}", expected=expected, got=got)
