"""The interface of all body stores.

A body is durable when :meth:`BodyStore.put` or :meth:`BodyWriter.commit` has returned. It is stored
under the SHA-256 of its bytes, and reading it raises an error if they have changed.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from types import TracebackType
from typing import Final, Protocol, Self
from uuid import UUID

from axis.errors import AxisError
from axis.store.bodies.disk_space import DiskSpaceGuard
from axis.store.bodies.errors import BodyCorruptError, BodyMissingError

#: The maximum size, in bytes, of the chunks in which a body is read.
READ_CHUNK_BYTES: Final = 256 * 1024
#: A body younger than this is not removed, because the same bytes may just have arrived again.
MIN_REMOVAL_AGE_S: Final = 86_400.0


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredBody:
    """The digest and size of a durably stored body."""

    digest: bytes  #: SHA-256 of the exact bytes (32 bytes)
    size_bytes: int


class BodyWriter(Protocol):
    """A context manager that writes a body in chunks.

    Call :meth:`commit` before leaving the block to store the body.
    """

    size_bytes: int

    def __enter__(self) -> Self: ...

    def __exit__(
        self,
        _kind: type[BaseException] | None,
        _error: BaseException | None,
        _trace: TracebackType | None,
    ) -> None: ...

    def write(self, chunk: bytes) -> None:
        """Append bytes to the body.

        Raises:
            BodyStoreFullError: the bytes cannot be written.
        """

    def hash_only(self, chunk: bytes) -> None:
        """Add bytes to the digest and size without storing them.

        The body must not be committed afterwards.
        """

    @property
    def digest(self) -> bytes:
        """The SHA-256 of all bytes written so far."""

    def commit(self) -> StoredBody:
        """Store the body durably under its digest.

        Identical content is stored only once.

        Raises:
            BodyStoreFullError: the bytes cannot be written; the body is not durable.
        """


class UploadAppender(Protocol):
    """An upload that is open for appending."""

    def tell(self) -> int:
        """Return the current size of the upload in bytes."""

    def write(self, chunk: memoryview, /) -> int:
        """Append bytes to the upload and return the number of bytes accepted."""


class UploadStore(Protocol):
    """A store that holds resumable uploads until they are complete.

    The database records which system owns each upload.
    """

    def create(self, upload_id: UUID) -> None:
        """Durably create an empty upload.

        Raises:
            BodyStoreFullError: the store is unavailable.
        """

    def size(self, upload_id: UUID) -> int:
        """Return how many bytes of an upload have been stored durably.

        Raises:
            UploadGoneError: there is no such upload.
        """

    def open_for_append(self, upload_id: UUID) -> AbstractContextManager[UploadAppender]:
        """Open an upload for appending, and make the written bytes durable on exit.

        The bytes written so far are kept even if the block raises an exception.

        Raises:
            AxisError: ``part.upload-busy``: another request is appending to or completing the
                upload.
            UploadGoneError: there is no such upload.
            BodyStoreFullError: the store is unavailable.
        """

    def finish_upload(
        self, upload_id: UUID, *, also: Collection[str] = ()
    ) -> AbstractContextManager[tuple[StoredBody, Mapping[str, bytes]]]:
        """Yield an upload's size and digests, then move it into the body store on exit.

        If the block raises, the upload stays as it is.

        Args:
            upload_id: the upload.
            also: further digests to compute, by their names in :mod:`hashlib`.

        Raises:
            AxisError: ``part.upload-busy``: another request is appending to or completing the
                upload.
            UploadGoneError: there is no such upload.
            BodyStoreFullError: the store is unavailable.
        """

    def remove(self, upload_id: UUID) -> None:
        """Discard an upload if it exists."""


class BodyStore(Protocol):
    """A store for package and attachment contents, addressed by SHA-256 digest."""

    @property
    def root(self) -> Path:
        """The local folder in which bodies or temporary files are written."""

    room: DiskSpaceGuard  #: guards the free space of that folder's disk

    @property
    def uploads(self) -> UploadStore:
        """The store for unfinished uploads."""

    def check_available(self) -> None:
        """Check that the body store is available.

        Raises:
            BodyStoreFullError: the store is unavailable.
        """

    def create_writer(self) -> BodyWriter:
        """Return a writer for a new body.

        Raises:
            BodyStoreFullError: the store is full, read-only or unreachable.
        """

    def put(self, body: bytes, *, digest: bytes | None = None) -> StoredBody:
        """Store an in-memory body durably. A caller that has just hashed it passes its digest.

        Raises:
            BodyStoreFullError: the store is full, read-only or unreachable.
        """

    def put_all(self, bodies: Mapping[bytes, bytes]) -> None:
        """Store several bodies durably under the given digests, faster than one by one.

        Raises:
            BodyStoreFullError: the store is full, read-only or unreachable. Some of the bodies may
                have been stored.
        """

    def get_local_path(self, digest: bytes) -> Path | None:
        """Return the file in which a body would be stored, or None if the store is remote."""

    def read(self, digest: bytes) -> bytes:
        """Read a body and verify it against its digest.

        Raises:
            BodyMissingError: the body is not in the store.
            BodyCorruptError: the bytes do not match the digest.
            BodyStoreFullError: the store is unavailable.
        """

    def read_each(self, digests: Sequence[bytes]) -> list[bytes | AxisError]:
        """Read several bodies, returning either the content or the error for each.

        Each body is verified as in :meth:`read`.
        """

    def stream(self, digest: bytes, *, start: int = 0, verify: bool = True) -> Iterator[bytes]:
        """Yield a body in chunks of at most 256 KiB, starting at byte ``start``.

        With ``start=0`` the digest is checked after the last chunk, so callers must discard the
        chunks if the iteration ends with an error. With another start, or without ``verify``,
        nothing is checked, and the receiver must compare the digest of the assembled bytes.

        Raises:
            BodyMissingError: the body is not in the store.
            BodyCorruptError: the bytes do not match the digest.
            BodyStoreFullError: the store is unavailable.
        """

    def check(self, digest: bytes) -> int:
        """Verify a body's digest without loading it into memory, and return its size in bytes.

        Raises:
            BodyMissingError: the body is not in the store.
            BodyCorruptError: the bytes do not match the digest.
            BodyStoreFullError: the store is unavailable.
        """

    def has(self, digest: bytes) -> bool:
        """Return whether a body is in the store, without verifying its content."""

    def get_size(self, digest: bytes) -> int:
        """Return the size of a stored body in bytes.

        Raises:
            BodyMissingError: the body is not in the store.
        """

    def get_write_time(self, digest: bytes) -> float:
        """Return the POSIX time at which a body was last stored, according to the store.

        Storing the same bytes again renews this time, so that a purge does not delete them.

        Raises:
            BodyMissingError: the body is not in the store.
        """

    def remove(self, digest: bytes) -> None:
        """Delete a body if it exists.

        Raises:
            BodyStoreFullError: the store is unavailable.
        """

    def as_file(self, digest: bytes) -> AbstractContextManager[Path]:
        """Yield the path of a file that contains a body, without verifying its digest.

        The path is valid only within the block.

        Raises:
            BodyMissingError: the body is not in the store.
        """


def remove_unreferenced_body(bodies: BodyStore, digest: bytes, wall: Callable[[], float]) -> bool:
    """Delete an unreferenced body unless it was written recently.

    Return False if the body was kept. ``wall`` returns the time in seconds since 1970.
    """
    try:
        if wall() - bodies.get_write_time(digest) < MIN_REMOVAL_AGE_S:
            return False
    except BodyMissingError:
        return True
    bodies.remove(digest)
    return True


def verify_chunks(chunks: Iterable[bytes], digest: bytes) -> Iterator[bytes]:
    """Yield the chunks of a body, and compare their SHA-256 with ``digest`` after the last one.

    Raises:
        BodyCorruptError: the bytes do not match the digest.
    """
    hasher = hashlib.sha256()
    for chunk in chunks:
        hasher.update(chunk)
        yield chunk
    if hasher.digest() != digest:
        raise BodyCorruptError(digest=digest.hex(), got=hasher.hexdigest())
