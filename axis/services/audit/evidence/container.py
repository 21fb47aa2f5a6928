"""Read and write ASiC-E containers: ZIP files that begin with an uncompressed ``mimetype``.

Files are streamed in both directions, so their size does not affect the memory in use.
"""

from __future__ import annotations

import hashlib
import zipfile
import zlib
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from datetime import datetime
from typing import IO, Final, cast
from xml.sax.saxutils import quoteattr

from axis.errors import AxisError
from axis.formats.bounded import SMALL_FILE_BYTES

MIMETYPE: Final = "application/vnd.etsi.asic-e+zip"
MIMETYPE_PATH: Final = "mimetype"
SIGNATURES_PATH: Final = "META-INF/signatures0.xml"
MANIFEST_PATH: Final = "META-INF/manifest.xml"
PAGE_PATH: Final = "index.html"
ATTACHMENT_INDEX_PATH: Final = "attachments/index.json"

#: Limits for reading. A circular to every commune has about 20,000 files for each status reported.
MAX_FILES: Final = 200_000
MAX_BYTES: Final = 8 << 30

#: Larger files are stored as they are. Compressing them takes long and saves only a quarter.
_MAX_COMPRESSED_BYTES: Final = 32 * 1024 * 1024
#: Smaller files are stored too. They are mostly hashes, and a circular has tens of thousands.
_MIN_COMPRESSED_BYTES: Final = 4096
#: A larger page is mostly Base64 of compressed files, in which a search for repetitions finds none.
_MAX_TEXT_PAGE_BYTES: Final = 2 * 1024 * 1024
_UTF8_NAME_FLAG: Final = 1 << 11
_ODF_NAMESPACE: Final = "urn:oasis:names:tc:opendocument:xmlns:manifest:1.0"
_DAMAGED_REASON: Final = "the file is not a ZIP archive, or is damaged or incomplete"
_TOO_LARGE_REASON: Final = "the uncompressed content is too large"
_OFFICE: Final = "application/vnd.openxmlformats-officedocument"
#: The formats that keep their extension as attachments, because a browser does not run them.
DOCUMENT_MEDIA_TYPES: Final = {
    "pdf": "application/pdf",
    "doc": "application/msword",
    "xls": "application/vnd.ms-excel",
    "ppt": "application/vnd.ms-powerpoint",
    "docx": f"{_OFFICE}.wordprocessingml.document",
    "xlsx": f"{_OFFICE}.spreadsheetml.sheet",
    "pptx": f"{_OFFICE}.presentationml.presentation",
    "odt": "application/vnd.oasis.opendocument.text",
    "ods": "application/vnd.oasis.opendocument.spreadsheet",
    "odp": "application/vnd.oasis.opendocument.presentation",
    "rtf": "application/rtf",
    "txt": "text/plain",
    "csv": "text/csv",
    "json": "application/json",
    **{name: f"image/{name}" for name in ("png", "jpeg", "gif", "bmp", "tiff", "webp")},
    "jpg": "image/jpeg",
    "tif": "image/tiff",
    "dwg": "image/vnd.dwg",
    "mp3": "audio/mpeg",
    "mp4": "video/mp4",
    "zip": "application/zip",
    "rar": "application/vnd.rar",
    "7z": "application/x-7z-compressed",
    "bin": "application/octet-stream",
}
_MEDIA_TYPES: Final = {
    **DOCUMENT_MEDIA_TYPES,
    "edxml": "application/xml",
    "xml": "application/xml",
    "html": "text/html",
    "pem": "application/x-pem-file",
    "crl": "application/pkix-crl",
    "cer": "application/pkix-cert",
    "ors": "application/ocsp-response",
    "tsr": "application/timestamp-reply",
}


def get_media_type(name: str) -> str:
    """Return the media type for a file name, based on its extension."""
    return _MEDIA_TYPES.get(name.rsplit(".", 1)[-1].lower(), "text/plain")


def get_package_path(package_id: object) -> str:
    """Return the path of a package in the container."""
    return f"packages/{package_id}.edxml"


def get_wrapper_path(sha256: str) -> str:
    """Return the path of a separately uploaded attachment that is kept as it was sent."""
    return f"attachments/{sha256}.bin"


class ContainerWriter:
    """A writer that adds files to a new container and keeps their digests."""

    def __init__(self, archive: zipfile.ZipFile, at: datetime) -> None:
        """Start the container in an empty archive. ``at`` is the time of all its files."""
        self._archive = archive
        self._time = at.timetuple()[:6]
        self.digests: dict[str, bytes] = {}  #: the SHA-256 of each file, in the order of writing
        self.add(MIMETYPE_PATH, MIMETYPE.encode())

    def add(self, name: str, content: bytes) -> None:
        """Add a file from memory."""
        archive, info, data = self._archive, self._describe(name, len(content)), content
        if info.compress_type == zipfile.ZIP_DEFLATED:
            is_base64 = name == PAGE_PATH and len(content) > _MAX_TEXT_PAGE_BYTES
            strategy = zlib.Z_HUFFMAN_ONLY if is_base64 else zlib.Z_DEFAULT_STRATEGY
            compressor = zlib.compressobj(wbits=-zlib.MAX_WBITS, strategy=strategy)
            data = compressor.compress(content) + compressor.flush()
        # zipfile would write each header twice, and flush and seek three times for each file.
        info.CRC, info.compress_size = zlib.crc32(content), len(data)
        info.header_offset = archive.start_dir
        archive.start_dir += cast("IO[bytes]", archive.fp).write(info.FileHeader() + data)
        archive.filelist.append(info)
        self.digests[name] = hashlib.sha256(content).digest()

    def add_stream(self, name: str, chunks: Iterable[bytes], size_bytes: int) -> None:
        """Add a file of the given size in chunks."""
        if size_bytes < _MIN_COMPRESSED_BYTES:
            self.add(name, b"".join(chunks))
            return
        digest = hashlib.sha256()
        with self._archive.open(self._describe(name, size_bytes), "w") as file:
            for chunk in chunks:
                digest.update(chunk)
                file.write(chunk)
        self.digests[name] = digest.digest()

    def _describe(self, name: str, size_bytes: int) -> zipfile.ZipInfo:
        info = zipfile.ZipInfo(name, self._time)
        is_stored = not _MIN_COMPRESSED_BYTES <= size_bytes <= _MAX_COMPRESSED_BYTES
        info.compress_type = zipfile.ZIP_STORED if is_stored else zipfile.ZIP_DEFLATED
        info.file_size = size_bytes
        if not name.isascii():  # zipfile would otherwise use code page 437 where it can
            info.flag_bits = _UTF8_NAME_FLAG
        info.external_attr = 0o644 << 16
        return info


@contextmanager
def create_container(output: IO[bytes], at: datetime) -> Iterator[ContainerWriter]:
    """Yield a writer for a new container in a seekable file."""
    with zipfile.ZipFile(output, "w") as archive:
        yield ContainerWriter(archive, at)


class ContainerReader:
    """A container whose structure has been checked, with the digests of its files."""

    def __init__(self, archive: zipfile.ZipFile) -> None:
        """Check the archive and hash each of its files."""
        _check_structure(archive.infolist())
        self._archive = archive
        if self.read(MIMETYPE_PATH) != MIMETYPE.encode():
            raise AxisError(
                "evidence.container-malformed",
                reason=f"the mimetype file does not contain {MIMETYPE}",
            )
        self.digests = {name: self._hash(name) for name in archive.namelist()}

    def read(self, name: str, limit: int = SMALL_FILE_BYTES) -> bytes:
        """Return the content of a file.

        Raises:
            AxisError: ``evidence.container-malformed``: it is missing or exceeds ``limit`` bytes.
        """
        try:
            info = self._archive.getinfo(name)
        except KeyError as error:
            raise AxisError("evidence.container-malformed", reason=f"{name} is missing") from error
        if info.file_size > limit:
            raise AxisError("evidence.container-malformed", reason=_TOO_LARGE_REASON)
        with _translate_zip_errors(), self._archive.open(info) as file:
            return file.read(info.file_size)

    def stream(self, name: str) -> Iterator[bytes]:
        """Yield the content of one of the files in ``digests``."""
        with _translate_zip_errors(), self._archive.open(name) as file:
            while chunk := file.read(256 * 1024):
                yield chunk

    def get_size(self, name: str) -> int:
        """Return the size in bytes of one of the files in ``digests``."""
        return self._archive.getinfo(name).file_size

    def _hash(self, name: str) -> bytes:
        digest = hashlib.sha256()
        for chunk in self.stream(name):
            digest.update(chunk)
        return digest.digest()


@contextmanager
def open_container(source: IO[bytes]) -> Iterator[ContainerReader]:
    """Yield a reader for the container in a seekable file.

    Raises:
        AxisError: ``evidence.container-malformed``: it is not such a container, or exceeds a limit.
    """
    with _translate_zip_errors():
        archive = zipfile.ZipFile(source)
    with archive:
        yield ContainerReader(archive)


def list_sealed_files(names: Iterable[str]) -> list[str]:
    """Return the files that the seal must cover, which are all except the container's own."""
    return [name for name in names if name not in (MIMETYPE_PATH, MANIFEST_PATH, SIGNATURES_PATH)]


def build_manifest(names: Iterable[str]) -> bytes:
    """Build the OpenDocument manifest that an ASiC container with XAdES requires."""
    lines = [
        '<?xml version="1.0" encoding="UTF-8"?>',
        f'<manifest:manifest xmlns:manifest="{_ODF_NAMESPACE}" manifest:version="1.2">',
        f'<manifest:file-entry manifest:full-path="/" manifest:media-type="{MIMETYPE}"/>',
    ]
    lines += [
        f"<manifest:file-entry manifest:full-path={quoteattr(name)}"
        f' manifest:media-type="{get_media_type(name)}"/>'
        for name in names
    ]
    return "\n".join([*lines, "</manifest:manifest>", ""]).encode()


def _check_structure(infos: list[zipfile.ZipInfo]) -> None:
    names = [info.filename for info in infos]
    if not infos or names[0] != MIMETYPE_PATH or infos[0].compress_type or infos[0].extra:
        raise AxisError(
            "evidence.container-malformed",
            reason="mimetype must be the first file in the archive and must be uncompressed",
        )
    if len(set(names)) != len(names) or len(names) > MAX_FILES:
        raise AxisError(
            "evidence.container-malformed",
            reason="the archive contains duplicate file names or too many files",
        )
    if sum(info.file_size for info in infos) > MAX_BYTES:
        raise AxisError("evidence.container-malformed", reason=_TOO_LARGE_REASON)
    if any(name.startswith("/") or ".." in name.split("/") for name in names):
        raise AxisError(
            "evidence.container-malformed", reason="a file path points outside the archive"
        )
    # zipfile does not limit the output of one decompression step for other methods.
    if any(info.compress_type not in (zipfile.ZIP_STORED, zipfile.ZIP_DEFLATED) for info in infos):
        raise AxisError("evidence.container-malformed", reason=_DAMAGED_REASON)


@contextmanager
def _translate_zip_errors() -> Iterator[None]:
    try:
        yield
    except (zipfile.BadZipFile, zlib.error, RuntimeError, EOFError, ValueError, OSError) as error:
        raise AxisError("evidence.container-malformed", reason=_DAMAGED_REASON) from error
