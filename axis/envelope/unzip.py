"""Open attached ZIP files within limits, including those that only wrap another file.

The Java SDK in use today wraps attachments in a ZIP file with one entry. The axis relays it
unchanged, and opens it only to inspect it; software for users may unpack it here. The
archive's own metadata is not trusted: limits apply to the sizes, ratio and count that really
result, entries must not share bytes, and nested archives are opened only to a limited depth.
"""

from __future__ import annotations

import hashlib
import re
import shutil
import struct
import zipfile
import zlib
from collections.abc import Iterator
from dataclasses import dataclass, field, replace
from pathlib import PurePosixPath
from typing import IO, Final, NoReturn

from axis.bilingual import BilingualText, localize
from axis.envelope.errors import EnvelopeError
from axis.envelope.file_formats import ZIP_SIGNATURE
from axis.envelope.filenames import make_safe_filename

#: What an error reports if no tool could unpack an entry. Other flaws of form are often harmless.
CORRUPT_DATA: Final = "an archive with damaged data"
_CHUNK_BYTES: Final = 64 * 1024
_INFLATE_BYTES: Final = 4096  #: one step of decompression, which yields at most about 4 MB
_ENCRYPTED_FLAG: Final = 0x1
_LATE_FLAG: Final = 0x8  #: the checksum and the sizes follow the data
_UTF8_FLAG: Final = 0x800
_UNICODE_PATH_FIELD: Final = 0x7075
_ZIP64_FIELD: Final = 0x0001
_SUPPORTED_METHODS: Final = frozenset({zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED})
#: Extensions of formats that are ZIP files themselves.
_ZIP_BASED_EXTENSIONS: Final = (
    *(".zip", ".jar", ".apk", ".epub", ".asice", ".odt", ".ods", ".odp"),
    *(".docx", ".xlsx", ".pptx", ".docm", ".xlsm", ".pptm", ".kmz"),
)
#: The name of the entry in the SDK's wrapper, without its extension.
_UUID: Final = re.compile(r"[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}")
#: The names of volumes from ``zip -s``, WinZip, 7-Zip and ``split``. RAR volumes have a signature.
_VOLUME_NAME: Final = re.compile(r"(?i)\.(?:zx?\d{2,}|0\d\d|(?:zip|7z|rar)\.(?:\d{2,}|a[a-z]))$")
#: Exceptions that the library raises for broken archives.
_ZIP_ERRORS: Final = (
    *(zipfile.BadZipFile, zlib.error, struct.error, EOFError, OSError),
    *(ValueError, LookupError, OverflowError, RuntimeError),
)
_LOCAL_HEADER: Final = struct.Struct("<4s5H3L2H")  # size of the header before each entry
_MAX_TOC_BYTES_PER_ENTRY: Final = 1024  #: maximum bytes per entry in the table of contents
#: decompressed bytes that are allowed for any entry, whatever its ratio
_RATIO_EXEMPT_BYTES: Final = 1024 * 1024


def _define_limit(number: int, text: BilingualText) -> int:
    value: int = field(default=number, metadata={"en": text.en, "vi": text.vi})
    return value


@dataclass(frozen=True, slots=True, kw_only=True)
class ZipLimits:
    """The maximum entry count, unpacked size and nesting depth of a ZIP archive."""

    entries: int = _define_limit(200, localize("number of entries per archive"))
    entry_bytes: int = _define_limit(
        1024 * 1024 * 1024,
        localize("uncompressed size of a single entry, in bytes"),
    )
    total_bytes: int = _define_limit(
        2 * 1024 * 1024 * 1024,
        localize("total uncompressed size of all entries, in bytes"),
    )
    ratio: int = _define_limit(
        100,
        localize("compression ratio of an entry, not counting its first MiB"),
    )
    compressible_bytes: int = _define_limit(
        64 * 1024 * 1024,
        localize(
            "total size of a package's wrapped files that are unwrapped despite their ratio, in "
            "bytes"
        ),
    )
    depth: int = _define_limit(1, localize("nesting depth to which archives are opened"))


DEFAULT_ZIP_LIMITS: Final = ZipLimits()


@dataclass(frozen=True, slots=True, kw_only=True)
class ZipEntry:
    """The metadata of a file in a ZIP archive."""

    name: str  #: safe as a path component, and unique within the archive
    written_name: str  #: the name in the archive, for display only
    packed_bytes: int
    unpacked_bytes: int = 0  #: as declared; unpacking never yields more
    is_supported: bool = True  #: whether its compression method can be unpacked here
    unicode_name: str = ""  #: a second name, which most tools prefer


class BoundedZipArchive:
    """A ZIP archive reader that enforces limits on size and number of entries."""

    def __init__(
        self,
        file: IO[bytes],
        limits: ZipLimits = DEFAULT_ZIP_LIMITS,
        *,
        depth: int = 1,
        lists_unsupported: bool = False,
    ) -> None:
        """Open a ZIP archive and check its table of contents against the limits.

        Args:
            file: a readable and seekable file.
            limits: the limits of the archive.
            depth: 1 for an attachment, 2 for an archive found in one, and so on.
            lists_unsupported: list the entries with other compression methods instead of raising.

        Raises:
            EnvelopeError: ``attachment.zip-refused``: it is not an archive, or exceeds the limits.
        """
        if depth > limits.depth:
            _raise_zip_error("depth", f"≤ {limits.depth}", depth)
        self._limits = limits
        self._file = file
        self._left = limits.total_bytes
        try:
            self._refuse_long_table()
            self._archive = zipfile.ZipFile(file)
            infos = [info for info in self._archive.infolist() if not info.filename.endswith("/")]
            self._check(infos, lists_unsupported)
        except _ZIP_ERRORS as error:
            _raise_form_error(error)
        self.entries: tuple[ZipEntry, ...] = tuple(
            ZipEntry(
                name=make_safe_filename(info.filename.rpartition("/")[2], number),
                written_name=info.filename,
                packed_bytes=info.compress_size,
                unpacked_bytes=info.file_size,
                is_supported=info.compress_type in _SUPPORTED_METHODS,
                unicode_name=next(_iter_unicode_names(info.extra), ""),
            )
            for number, info in enumerate(infos, 1)
        )
        self._infos = dict(zip(self.entries, infos, strict=True))

    def _refuse_long_table(self) -> None:
        """Reject an archive whose table of contents is too large to load into memory.

        The check runs before the table is read.
        """
        max_bytes = self._limits.entries * _MAX_TOC_BYTES_PER_ENTRY
        if (size := read_table_size(self._file)) > max_bytes:
            _raise_zip_error("entries", f"≤ {max_bytes} B", f"{size} B")

    def _check(self, infos: list[zipfile.ZipInfo], lists_unsupported: bool) -> None:
        limits = self._limits
        if len(self._archive.infolist()) > limits.entries:
            _raise_zip_error("entries", f"≤ {limits.entries}", len(self._archive.infolist()))
        end = 0
        for info in sorted(infos, key=lambda member: member.header_offset):
            if info.flag_bits & _ENCRYPTED_FLAG:
                _raise_zip_error("encryption", "none", info.filename[:80])
            if info.compress_type not in _SUPPORTED_METHODS and not lists_unsupported:
                _raise_zip_error("method", "stored | deflated", info.compress_type)
            if info.header_offset < end:
                _raise_zip_error("overlap", f"≥ {end}", info.header_offset)
            self._file.seek(info.header_offset)
            header = _LOCAL_HEADER.unpack(self._file.read(_LOCAL_HEADER.size))
            end = (
                info.header_offset
                + _LOCAL_HEADER.size
                + header[-2]
                + header[-1]
                + info.compress_size
            )

    def has_hidden_content(self) -> bool:
        """Return whether tools that read from the start would find other files or other bytes."""
        return has_hidden_content(self._archive, self._file)

    def read_head(self, entry: ZipEntry, size: int) -> bytes:
        """Return the first bytes of an archive entry.

        Raises:
            EnvelopeError: ``attachment.zip-refused``: the entry is damaged.
        """
        try:
            with self._archive.open(self._infos[entry]) as packed:
                return packed.read(size)
        except _ZIP_ERRORS as error:
            _raise_form_error(error)

    def hash_packed(self, entry: ZipEntry) -> bytes:
        """Return the SHA-256 digest of an entry's method and packed data, without its name."""
        info = self._infos[entry]
        self._file.seek(info.header_offset)
        *_, name, extra = _LOCAL_HEADER.unpack(self._file.read(_LOCAL_HEADER.size))
        self._file.seek(name + extra, 1)
        method = info.compress_type.to_bytes(2)
        return hashlib.sha256(method + self._file.read(info.compress_size)).digest()

    def unpack(self, entry: ZipEntry) -> Iterator[bytes]:
        """Yield the unpacked bytes of an archive entry.

        The caller must discard them if the iteration ends in an error.

        Raises:
            EnvelopeError: ``attachment.zip-refused``: the output exceeds a limit, or does not match
                the checksum.
        """
        info = self._infos[entry]
        limits = self._limits
        max_bytes = min(
            limits.entry_bytes, max(_RATIO_EXEMPT_BYTES, limits.ratio * info.compress_size)
        )
        size = 0
        try:
            with self._archive.open(info) as packed:
                while piece := packed.read(_CHUNK_BYTES):
                    size += len(piece)
                    self._left -= len(piece)
                    if size > max_bytes:
                        what = "entry_bytes" if max_bytes == limits.entry_bytes else "ratio"
                        _raise_zip_error(what, f"≤ {max_bytes}", f"≥ {size}")
                    if self._left < 0:
                        _raise_zip_error("total_bytes", f"≤ {limits.total_bytes}", "more")
                    yield piece
        except _ZIP_ERRORS as error:
            _raise_form_error(error)


def has_hidden_content(archive: zipfile.ZipFile, file: IO[bytes]) -> bool:
    """Return whether tools that read an archive's file from the start would find other content."""
    end = 0
    try:
        for info in sorted(archive.infolist(), key=lambda member: member.header_offset):
            if _contains_header(file, end, info.header_offset):
                return True
            file.seek(info.header_offset)
            _, _, flags, method, *_, crc, _, _, name, extra = _LOCAL_HEADER.unpack(
                file.read(_LOCAL_HEADER.size)
            )
            end = info.header_offset + _LOCAL_HEADER.size + name + extra + info.compress_size
            is_same = method == info.compress_type and (flags & _LATE_FLAG or crc == info.CRC)
            if not is_same or info.compress_size > 2 * info.file_size + 128:
                return True
        return _contains_header(file, end, archive.start_dir)
    except _ZIP_ERRORS:
        return True


def _contains_header(file: IO[bytes], start: int, end: int) -> bool:
    for at in range(start, end - _LOCAL_HEADER.size, _CHUNK_BYTES):
        file.seek(at)
        if ZIP_SIGNATURE in file.read(min(_CHUNK_BYTES + len(ZIP_SIGNATURE), end - at)):
            return True
    return False


def list_entry_names(info: zipfile.ZipInfo, file: IO[bytes]) -> set[str]:
    """Return every name that some tool could give an entry, according to both of its headers."""
    file.seek(info.header_offset)
    *_, name_bytes, extra_bytes = _LOCAL_HEADER.unpack(file.read(_LOCAL_HEADER.size))
    name = file.read(name_bytes).decode("utf-8" if info.flag_bits & _UTF8_FLAG else "cp437")
    local_names = _iter_unicode_names(file.read(extra_bytes))
    names = {info.orig_filename, name, *local_names, *_iter_unicode_names(info.extra)}
    return names | {each.partition("\0")[0] for each in names}  # as C programs read them


def has_stated_size(info: zipfile.ZipInfo, file: IO[bytes]) -> bool:
    """Return whether an entry's local header and its data end where the directory says.

    Otherwise, some tools extract more than ``zipfile`` reads.

    Raises:
        zlib.error: the data is damaged.
    """
    file.seek(info.header_offset)
    _, _, flags, *_, stated, _, name_bytes, extra_bytes = _LOCAL_HEADER.unpack(
        file.read(_LOCAL_HEADER.size)
    )
    extra = file.read(name_bytes + extra_bytes)[name_bytes:]
    for sizes in _iter_extra_fields(extra, _ZIP64_FIELD) if stated == 2**32 - 1 else ():
        stated = int.from_bytes(sizes[8:16], "little")
    if stated != info.compress_size and not flags & _LATE_FLAG:
        return False
    if info.compress_type != zipfile.ZIP_DEFLATED:
        return info.compress_type == zipfile.ZIP_STORED and info.compress_size == info.file_size
    stream, size = zlib.decompressobj(-zlib.MAX_WBITS), 0
    for left in range(info.compress_size, 0, -_INFLATE_BYTES):
        size += len(stream.decompress(file.read(min(left, _INFLATE_BYTES))))
        if stream.unused_data or size > info.file_size:
            return False
    return stream.eof


def _iter_unicode_names(extra: bytes) -> Iterator[str]:
    for content in _iter_extra_fields(extra, _UNICODE_PATH_FIELD):
        yield content[5:].decode(errors="replace")  # after a version and a checksum


def _iter_extra_fields(extra: bytes, wanted: int) -> Iterator[bytes]:
    at = 0
    while at + 4 <= len(extra):
        kind, length = struct.unpack_from("<HH", extra, at)
        if kind == wanted:
            yield extra[at + 4 : at + 4 + length]
        at += 4 + length


def read_table_size(file: IO[bytes]) -> int:
    """Return the declared size of an archive's table of contents, or 0 if it has none."""
    try:
        record = zipfile._EndRecData(file)  # type: ignore[attr-defined]  # noqa: SLF001
    except _ZIP_ERRORS:
        return 0
    return int(record[5]) if record else 0


def is_volume(name: str | None) -> bool:
    """Return whether a file is named like one part of a split archive."""
    return _VOLUME_NAME.search(name or "") is not None


def is_zip_wrapped(head: bytes, name: str | None) -> bool:
    """Return whether an attachment is an ordinary file that was wrapped in a ZIP archive.

    Workbooks and other formats that are ZIP files themselves are distinguished from a wrapper by
    the name of their first entry.

    Args:
        head: the first 1,024 bytes of the attachment, or all of it.
        name: the name that the sender gave it.
    """
    if not head.startswith(ZIP_SIGNATURE):
        return False
    name = (name or "").strip().lower()
    if not (name.endswith(_ZIP_BASED_EXTENSIONS) or is_volume(name)):
        return True
    if len(head) < _LOCAL_HEADER.size:
        return False
    length = _LOCAL_HEADER.unpack_from(head)[-2]
    entry = PurePosixPath(
        head[_LOCAL_HEADER.size : _LOCAL_HEADER.size + length].decode("latin-1").lower()
    )
    has_ending = entry.suffix != "" and name.endswith(entry.suffix)
    is_generated = _UUID.fullmatch(entry.stem) is not None
    # Users put all kinds of files into their own ZIP files, even other ZIP files.
    return has_ending and is_generated if name.endswith(".zip") else has_ending or is_generated


def is_taken_for_wrapper(name: str, content_type: str | None) -> bool:
    """Return whether the Government's Java library replaces a file by its first ZIP entry."""
    return content_type in {None, "application/zip"} and not name.endswith(".zip")


def choose_content_type(name: str, declared: str | None) -> str:
    """Return a type with which the Government's Java library does not unpack the file."""
    if declared is None or is_taken_for_wrapper(name, declared):
        return "application/octet-stream"
    return declared


def is_attached_unchanged(content_id: str, sha256: bytes) -> bool:
    """Return whether the axis's own writer, which never wraps a file, named an attachment."""
    return content_id.endswith(f"-{sha256.hex()[:24]}")


def name_wrapper(name: str, error: EnvelopeError | None = None, *, is_zip: bool = False) -> str:
    """Return the name of an attachment that is handed out in its ZIP wrapper.

    ``error`` says why it could not be unwrapped. An archive of several files keeps its name unless
    the sender declared that it ``is_zip``, because it may be a document in a format based on ZIP.
    """
    is_document = error is not None and error.facts["rule"] == "zip: entries" and not is_zip
    return name if is_document else f"{name.removesuffix('.zip')}.zip"


def unwrap_zip(
    file: IO[bytes], limits: ZipLimits = DEFAULT_ZIP_LIMITS
) -> tuple[ZipEntry, Iterator[bytes]]:
    """Return the only file in a ZIP-wrapped attachment as a ZIP entry and a byte stream.

    Raises:
        EnvelopeError: ``attachment.zip-refused``: it is not an archive with exactly one file, or
            exceeds a limit.
    """
    archive = BoundedZipArchive(file, limits)
    if len(archive.entries) != 1:
        _raise_zip_error("entries", "1", len(archive.entries))
    return archive.entries[0], archive.unpack(archive.entries[0])


class AttachmentUnwrapper:
    """Extracts the attachments of one package that the sender wrapped in individual ZIP files.

    The limits apply to all of them together. An attachment that exceeds them is written unchanged.
    """

    def __init__(self, limits: ZipLimits = DEFAULT_ZIP_LIMITS) -> None:
        self._limits = limits
        self._left, self._compressible_left = limits.total_bytes, limits.compressible_bytes

    def unwrap(self, wrapper: IO[bytes]) -> Iterator[bytes]:
        """Yield the only file of a wrapper in chunks.

        Raises:
            EnvelopeError: see :func:`unwrap_zip`. A limit is reported before anything is unpacked.
        """
        limits = self._limits
        entry, pieces = unwrap_zip(wrapper, replace(limits, ratio=limits.entry_bytes))
        size, most = entry.unpacked_bytes, min(limits.entry_bytes, self._left)
        if size > most:
            _raise_zip_error("total_bytes", f"≤ {most}", size)
        if size > max(_RATIO_EXEMPT_BYTES, limits.ratio * entry.packed_bytes):  # a blank scan
            if size > self._compressible_left:
                _raise_zip_error("compressible_bytes", f"≤ {self._compressible_left}", size)
            self._compressible_left -= size
        self._left -= size
        yield from pieces

    def write(self, wrapper: IO[bytes], file: IO[bytes]) -> None:
        """Unzip one attachment to an empty file in chunks."""
        try:
            for piece in self.unwrap(wrapper):
                file.write(piece)
        except EnvelopeError:
            file.seek(0)
            file.truncate()
            wrapper.seek(0)
            shutil.copyfileobj(wrapper, file)


def _raise_form_error(error: Exception) -> NoReturn:
    is_corrupt = isinstance(error, zlib.error | EOFError) or "CRC" in str(error)
    _raise_zip_error("form", "ZIP", CORRUPT_DATA if is_corrupt else "a damaged archive")


def _raise_zip_error(rule: str, expected: str, got: str | int) -> NoReturn:
    raise EnvelopeError("attachment.zip-refused", rule=f"zip: {rule}", expected=expected, got=got)
