"""Write a body to a temporary file while its digest is not known yet."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import TracebackType
from typing import IO, Self

from axis.store.bodies.disk_space import DiskSpaceGuard
from axis.store.bodies.errors import BodyStoreFullError


class TemporaryFileWriter:
    """The base of body writers, which deletes its file on exit unless a commit has renamed it."""

    def __init__(self, file: IO[bytes], room: DiskSpaceGuard) -> None:
        self._room = room
        self._file = file
        self._hash = hashlib.sha256()
        self._is_renamed = False
        self.size_bytes = 0

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        _kind: type[BaseException] | None,
        _error: BaseException | None,
        _trace: TracebackType | None,
    ) -> None:
        self._file.close()
        if not self._is_renamed:
            Path(self._file.name).unlink(missing_ok=True)

    def write(self, chunk: bytes) -> None:
        """Append bytes to the body.

        Raises:
            BodyStoreFullError: the bytes cannot be written to the disk.
        """
        self._room.require_space()
        with translate_disk_errors():
            self._file.write(chunk)
        self._hash.update(chunk)
        self.size_bytes += len(chunk)

    def hash_only(self, chunk: bytes) -> None:
        """Add bytes to the digest and size without storing them; do not commit afterwards."""
        self._hash.update(chunk)
        self.size_bytes += len(chunk)

    @property
    def digest(self) -> bytes:
        """The SHA-256 of all bytes written so far."""
        return self._hash.digest()


@contextmanager
def translate_disk_errors() -> Iterator[None]:
    """Raise ``BodyStoreFullError`` for any error of the local disk."""
    try:
        yield
    except OSError as error:
        raise BodyStoreFullError(reason=error.strerror or str(error)) from error
