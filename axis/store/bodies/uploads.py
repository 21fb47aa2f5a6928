"""Resumable uploads on a local disk: files that grow until they become bodies.

Acknowledged bytes are synced. The size of the file is the offset of the upload; after a crash the
sender asks for it and continues there.
"""

from __future__ import annotations

import fcntl
import hashlib
import os
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO, TYPE_CHECKING, Final
from uuid import UUID

from axis.errors import AxisError
from axis.store.bodies.errors import BodyStoreFullError, UploadGoneError
from axis.store.bodies.store import PIECE, StoredBody

if TYPE_CHECKING:
    from axis.store.bodies.disk import DiskBodies

UPLOADS: Final = "uploads"


class DiskUploads:
    """Uploads beside the bodies, on the same disk."""

    def __init__(self, bodies: DiskBodies) -> None:
        self._bodies = bodies
        self._folder = bodies.root / UPLOADS

    def create(self, upload_id: UUID) -> None:
        """Create an empty upload; durable on return.

        Raises:
            BodyStoreFullError: the disk does not take it.
        """
        with _disk_errors():
            self._bodies.check_mounted()
            self._folder.mkdir(exist_ok=True)
            self._path(upload_id).touch(exist_ok=False)
            _sync(self._folder)

    def size(self, upload_id: UUID) -> int:
        """Return the number of bytes so far.

        Raises:
            UploadGoneError: its file does not exist.
        """
        try:
            return self._path(upload_id).stat().st_size
        except FileNotFoundError as error:
            self._bodies.check_mounted()
            raise UploadGoneError(upload_id=str(upload_id)) from error

    @contextmanager
    def opened(self, upload_id: UUID) -> Iterator[IO[bytes]]:
        """Open an upload for appending, with an exclusive lock; synced when the block ends.

        That is also true if the block raises: the bytes until then are kept.

        Raises:
            AxisError: ``part.upload-busy``: another call is appending to it or completing it.
            UploadGoneError: its file does not exist.
            BodyStoreFullError: the disk does not take it.
        """
        with self._locked(upload_id, "r+b") as file:
            file.seek(0, os.SEEK_END)
            try:
                yield file
            finally:
                with _disk_errors():
                    file.flush()
                    os.fsync(file.fileno())

    @contextmanager
    def finished(
        self, upload_id: UUID, *, also: Collection[str] = ()
    ) -> Iterator[tuple[StoredBody, Mapping[str, bytes]]]:
        """Yield size and digests of the bytes on disk; when the block ends, turn them into a body.

        If the block raises, the upload stays as it is.

        Args:
            upload_id: the upload.
            also: further digests to compute, by their names in :mod:`hashlib`.

        Raises:
            AxisError: ``part.upload-busy``: another call is appending to it or completing it.
            UploadGoneError: its file does not exist.
            BodyStoreFullError: the disk does not take it.
        """
        with self._locked(upload_id, "r+b") as file:
            hashers = {name: hashlib.new(name) for name in {"sha256", *also}}
            size = 0
            with _disk_errors():
                while piece := file.read(PIECE):
                    size += len(piece)
                    for hasher in hashers.values():
                        hasher.update(piece)
                os.fsync(file.fileno())
            digests = {name: hasher.digest() for name, hasher in hashers.items()}
            yield StoredBody(digest=digests["sha256"], size_bytes=size), digests
            self._bodies.adopt(self._path(upload_id), digests["sha256"])

    def remove(self, upload_id: UUID) -> None:
        """Discard an upload. Idempotent."""
        with _disk_errors(), suppress(FileNotFoundError):
            self._path(upload_id).unlink()

    def _path(self, upload_id: UUID) -> Path:
        return self._folder / str(upload_id)

    @contextmanager
    def _locked(self, upload_id: UUID, mode: str) -> Iterator[IO[bytes]]:
        try:
            file = self._path(upload_id).open(mode, buffering=0)
        except FileNotFoundError as error:
            self._bodies.check_mounted()
            raise UploadGoneError(upload_id=str(upload_id)) from error
        except OSError as error:
            raise BodyStoreFullError(reason=error.strerror or str(error)) from error
        with file:
            try:
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError as error:
                raise AxisError("part.upload-busy", upload_id=str(upload_id)) from error
            yield file


@contextmanager
def _disk_errors() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise BodyStoreFullError(reason=error.strerror or str(error)) from error


def _sync(folder: Path) -> None:
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)
