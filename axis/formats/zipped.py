"""Extract the single file from a ZIP archive, as sent by mail and chat programs."""

from __future__ import annotations

import io
import zipfile
import zlib
from pathlib import PurePosixPath
from typing import Final

from axis.errors import AxisError

#: The maximum size of the extracted file.
MAX_EXTRACTED_BYTES: Final = 64 * 1024 * 1024
#: Members that identify workbooks and documents, which are ZIP files themselves.
_DOCUMENT_MEMBERS: Final = frozenset({"[Content_Types].xml", "mimetype", "content.xml"})
_MAX_LISTED_NAMES: Final = 5


def extract_single_file(data: bytes) -> bytes:
    """Return the only file in a ZIP archive, or the data unchanged if it is not an archive.

    Raises:
        AxisError: ``table.packed``: the archive contains several files or requires a password.
        AxisError: ``table.too-large``: the extracted file exceeds the limit.
    """
    if not data.startswith(b"PK\x03\x04"):
        return data
    try:
        with zipfile.ZipFile(io.BytesIO(data)) as archive:
            members = [part for part in archive.infolist() if not part.is_dir()]
            if not _DOCUMENT_MEMBERS.isdisjoint(part.filename for part in members):
                return data
            files = [part for part in members if not _is_system_file(part.filename)]
            if len(files) != 1 or files[0].flag_bits & 1:
                names = [PurePosixPath(part.filename).name for part in files]
                more = ", …" if len(names) > _MAX_LISTED_NAMES else ""
                raise AxisError(
                    "table.packed", names=", ".join(names[:_MAX_LISTED_NAMES]) + more or "–"
                )
            with archive.open(files[0]) as file:
                content = file.read(MAX_EXTRACTED_BYTES + 1)
    except (zipfile.BadZipFile, zlib.error, EOFError, NotImplementedError) as error:
        raise AxisError("table.other-file", kind="ZIP") from error
    if len(content) > MAX_EXTRACTED_BYTES:
        raise AxisError("table.too-large", limit=f"{MAX_EXTRACTED_BYTES >> 20} MB")
    return content


def _is_system_file(name: str) -> bool:
    """Return whether a file in an archive is an automatically created metadata or lock file."""
    path = PurePosixPath(name)
    return path.parts[0] == "__MACOSX" or path.name.startswith((".", "~$")) or path.suffix == ".db"
