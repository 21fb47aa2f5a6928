"""Read user-supplied files with a size limit."""

from __future__ import annotations

import io
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from axis.errors import AxisError

#: The default limit, which is ample for keys, certificates, receipts and checkpoints.
SMALL_FILE_BYTES: Final = 16 * 1024 * 1024
#: The size limit of a package if the settings of the receiving axis are unknown.
MAX_PACKAGE_FILE_BYTES: Final = 256 * 1024 * 1024
_CHUNK_BYTES: Final = 64 * 1024  # each read allocates this much, even for a tiny file


def read_file(path: Path, limit: int = SMALL_FILE_BYTES, *, code: str = "file.too-large") -> bytes:
    """Read a file or pipe, raising an error if it exceeds ``limit`` bytes.

    A larger file is not read at all. A pipe or device has no size, so it is read until it exceeds
    the limit.

    Raises:
        AxisError: ``code``: the file is too large. The facts are ``file``, ``expected`` and
            ``got``.
        OSError: the file cannot be read.
    """
    check_file_size(path, limit, code=code)
    content = io.BytesIO()
    with path.open("rb") as file:
        while chunk := file.read(min(_CHUNK_BYTES, limit + 1 - content.tell())):
            content.write(chunk)
    if content.tell() > limit:
        raise AxisError(code, file=str(path), expected=f"≤ {limit}", got=f"> {limit}")
    return content.getvalue()


def check_file_size(path: Path, limit: int, *, code: str = "file.too-large") -> None:
    """Check that a file is no larger than ``limit`` bytes, without opening it.

    A pipe always passes.

    Raises:
        AxisError: ``code``: the file is too large.
        OSError: the file does not exist.
    """
    size = path.stat().st_size
    if size > limit:
        raise AxisError(code, file=str(path), expected=f"≤ {limit}", got=size)


def read_package(path: Path, limit: int = MAX_PACKAGE_FILE_BYTES) -> bytes:
    """Return the content of a package file, like :func:`read_file`.

    Raises:
        AxisError: ``envelope.too-large``: the file is too large.
        OSError: the file cannot be read.
    """
    return read_file(path, limit, code="envelope.too-large")


def read_files(paths: Sequence[Path], limit: int) -> list[bytes]:
    """Read a package's files, raising an error if their total size exceeds ``limit``.

    Raises:
        AxisError: ``envelope.too-large``: the total size exceeds the limit.
        OSError: a file cannot be read.
    """
    size = sum(path.stat().st_size for path in paths)
    if size > limit:
        raise AxisError("envelope.too-large", expected=f"≤ {limit}", got=size)
    contents: list[bytes] = []
    for path in paths:
        contents.append(read_package(path, limit - sum(map(len, contents))))
    return contents
