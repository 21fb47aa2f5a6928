"""Read and write ASiC-E containers: ZIP files that begin with an uncompressed ``mimetype``."""

from __future__ import annotations

import io
import zipfile
from collections.abc import Mapping
from datetime import datetime
from pathlib import Path
from typing import Final
from xml.sax.saxutils import quoteattr

from axis.errors import AxisError
from axis.formats.bounded import read_file

MIMETYPE: Final = "application/vnd.etsi.asic-e+zip"
SIGNATURES_PATH: Final = "META-INF/signatures0.xml"
MANIFEST_PATH: Final = "META-INF/manifest.xml"

_ODF_NAMESPACE: Final = "urn:oasis:names:tc:opendocument:xmlns:manifest:1.0"
_MAX_FILES: Final = 10_000
_MAX_BYTES: Final = 1 << 30
_DAMAGED_REASON: Final = "the file is not a ZIP archive, or is damaged or incomplete"
_MEDIA_TYPES: Final = {
    "edxml": "application/xml",
    "xml": "application/xml",
    "json": "application/json",
    "txt": "text/plain",
    "pem": "application/x-pem-file",
    "crl": "application/pkix-crl",
    "cer": "application/pkix-cert",
    "ors": "application/ocsp-response",
    "tsr": "application/timestamp-reply",
}


def get_media_type(name: str) -> str:
    """Return the media type for a file name, based on its extension."""
    return _MEDIA_TYPES.get(name.rsplit(".", 1)[-1], "text/plain")


def write_container(files: Mapping[str, bytes], signatures: bytes, at: datetime) -> bytes:
    """Build an ASiC-E container deterministically and return its bytes."""
    written = io.BytesIO()
    with zipfile.ZipFile(written, "w") as archive:
        _add_zip_entry(archive, "mimetype", MIMETYPE.encode(), at, zipfile.ZIP_STORED)
        for name, content in files.items():
            _add_zip_entry(archive, name, content, at, zipfile.ZIP_DEFLATED)
        _add_zip_entry(archive, MANIFEST_PATH, _build_manifest(files), at, zipfile.ZIP_DEFLATED)
        _add_zip_entry(archive, SIGNATURES_PATH, signatures, at, zipfile.ZIP_DEFLATED)
    return written.getvalue()


def load_container(path: Path) -> bytes:
    """Read an ASiC-E container from disk, rejecting files that are not ZIP archives.

    Raises:
        AxisError: it is too large, or not a ZIP file.
        OSError: it cannot be read.
    """
    if path.is_file() and not zipfile.is_zipfile(path):
        raise AxisError("evidence.container-malformed", reason=_DAMAGED_REASON)
    return read_file(path, _MAX_BYTES)


def read_container(content: bytes) -> dict[str, bytes]:
    """Extract all files except ``mimetype`` from an ASiC-E container.

    Raises:
        AxisError: ``evidence.container-malformed``: it is not such a container, or exceeds the size
            limit.
    """
    try:
        with zipfile.ZipFile(io.BytesIO(content)) as archive:
            infos = archive.infolist()
            names = [info.filename for info in infos]
            if not infos or names[0] != "mimetype" or infos[0].compress_type or infos[0].extra:
                raise AxisError(
                    "evidence.container-malformed",
                    reason="mimetype must be the first file in the archive and must be "
                    "uncompressed",
                )
            if len(set(names)) != len(names) or len(names) > _MAX_FILES:
                raise AxisError(
                    "evidence.container-malformed",
                    reason="the archive contains duplicate file names or too many files",
                )
            if sum(info.file_size for info in infos) > _MAX_BYTES:
                raise AxisError(
                    "evidence.container-malformed", reason="the uncompressed content is too large"
                )
            if any(name.startswith("/") or ".." in name.split("/") for name in names):
                raise AxisError(
                    "evidence.container-malformed", reason="a file path points outside the archive"
                )
            files = {name: archive.read(name) for name in names}
    except (zipfile.BadZipFile, NotImplementedError, RuntimeError, EOFError, ValueError) as error:
        raise AxisError("evidence.container-malformed", reason=_DAMAGED_REASON) from error
    if files.pop("mimetype") != MIMETYPE.encode():
        raise AxisError(
            "evidence.container-malformed", reason=f"the mimetype file does not contain {MIMETYPE}"
        )
    return files


def _add_zip_entry(
    archive: zipfile.ZipFile, name: str, content: bytes, at: datetime, method: int
) -> None:
    info = zipfile.ZipInfo(name, at.timetuple()[:6])
    info.compress_type = method
    info.external_attr = 0o644 << 16
    archive.writestr(info, content)


def _build_manifest(files: Mapping[str, bytes]) -> bytes:
    """Build the OpenDocument manifest that an ASiC container with XAdES requires."""
    lines = [
        '<?xml version="1.0" encoding="UTF-8"?>',
        f'<manifest:manifest xmlns:manifest="{_ODF_NAMESPACE}" manifest:version="1.2">',
        f'<manifest:file-entry manifest:full-path="/" manifest:media-type="{MIMETYPE}"/>',
    ]
    lines += [
        f"<manifest:file-entry manifest:full-path={quoteattr(name)}"
        f' manifest:media-type="{get_media_type(name)}"/>'
        for name in files
    ]
    return "\n".join([*lines, "</manifest:manifest>", ""]).encode()
