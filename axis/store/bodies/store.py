"""The interface of all body stores.

A body is durable when :meth:`Bodies.put` or :meth:`BodyWriter.commit` has returned. It is stored
under the SHA-256 of its bytes, and reading it raises an error if they have changed.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass
from pathlib import Path
from types import TracebackType
from typing import Final, Protocol, Self
from uuid import UUID

from axis.errors import AxisError
from axis.store.bodies.disk_space import Room
from axis.store.bodies.errors import BodyMissingError

#: Largest piece, in bytes, that a body is read in.
PIECE: Final = 256 * 1024
#: A body younger than this (s) is not removed: the same bytes may have come again just now.
YOUNG_S: Final = 86_400.0


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredBody:
    """Bytes that are durable."""

    digest: bytes  #: SHA-256 of the exact bytes (32 bytes)
    size_bytes: int


class BodyWriter(Protocol):
    """Writes one body in pieces; use it as a context manager and call :meth:`commit` inside."""

    size_bytes: int

    def __enter__(self) -> Self: ...

    def __exit__(
        self,
        _kind: type[BaseException] | None,
        _error: BaseException | None,
        _trace: TracebackType | None,
    ) -> None: ...

    def write(self, piece: bytes) -> None:
        """Add bytes.

        Raises:
            BodyStoreFullError: the store does not take them.
        """

    def hash_only(self, piece: bytes) -> None:
        """Take bytes into the digest and the size without keeping them; never commit after this."""

    @property
    def digest(self) -> bytes:
        """SHA-256 of all bytes so far."""

    def commit(self) -> StoredBody:
        """Make the body durable under its digest; the same bytes again are one body.

        Raises:
            BodyStoreFullError: the store does not take them; nothing was promised.
        """


class Appending(Protocol):
    """An upload that is open for appending."""

    def tell(self) -> int:
        """Return the number of bytes so far."""

    def write(self, piece: memoryview, /) -> int:
        """Add bytes; return how many were taken."""


class Uploads(Protocol):
    """Uploads that grow until they become bodies; the database knows which system owns them."""

    def create(self, upload_id: UUID) -> None:
        """Create an empty upload; durable on return.

        Raises:
            BodyStoreFullError: the store does not take it.
        """

    def size(self, upload_id: UUID) -> int:
        """Return the number of durable bytes.

        Raises:
            UploadGoneError: there is no such upload.
        """

    def opened(self, upload_id: UUID) -> AbstractContextManager[Appending]:
        """Open an upload for appending; written bytes are durable when the block ends.

        That is also true if the block raises: the bytes until then are kept.

        Raises:
            AxisError: ``part.upload-busy``: another call is appending to it or completing it.
            UploadGoneError: there is no such upload.
            BodyStoreFullError: the store does not take it.
        """

    def finished(
        self, upload_id: UUID, *, also: Collection[str] = ()
    ) -> AbstractContextManager[tuple[StoredBody, Mapping[str, bytes]]]:
        """Yield size and digests of the stored bytes; when the block ends, turn them into a body.

        If the block raises, the upload stays as it is.

        Args:
            upload_id: the upload.
            also: further digests to compute, by their names in :mod:`hashlib`.

        Raises:
            AxisError: ``part.upload-busy``: another call is appending to it or completing it.
            UploadGoneError: there is no such upload.
            BodyStoreFullError: the store does not take it.
        """

    def remove(self, upload_id: UUID) -> None:
        """Discard an upload. Idempotent."""


class Bodies(Protocol):
    """A store of bodies by the SHA-256 of their bytes."""

    @property
    def root(self) -> Path:
        """The folder on this machine that needs free space, for bodies or for temporary files."""

    room: Room  #: the free space of that folder's disk

    @property
    def uploads(self) -> Uploads:
        """Unfinished uploads."""

    def look(self) -> None:
        """Check that the store works.

        Raises:
            BodyStoreFullError: it does not.
        """

    def writer(self) -> BodyWriter:
        """Return a writer for a new body.

        Raises:
            BodyStoreFullError: the store is full, read-only or away.
        """

    def put(self, body: bytes) -> StoredBody:
        """Store a body that is in memory already; durable on return.

        Raises:
            BodyStoreFullError: the store is full, read-only or away.
        """

    def read(self, digest: bytes) -> bytes:
        """Return a body, checked against its digest.

        Raises:
            BodyMissingError: it is not in the store.
            BodyCorruptError: the bytes are not those that were stored.
            BodyStoreFullError: cannot tell now.
        """

    def read_each(self, digests: Sequence[bytes]) -> list[bytes | AxisError]:
        """Return each body as :meth:`read` does, or the error that ``read`` would raise."""

    def stream(self, digest: bytes, *, start: int = 0) -> Iterator[bytes]:
        """Yield a body in pieces of at most 256 KiB, from byte ``start`` on.

        With ``start=0`` the digest is checked after the last piece, so callers must discard the
        pieces if the iteration ends with an error. With another start nothing is checked, and the
        receiver must compare the digest of the assembled bytes.

        Raises:
            BodyMissingError: it is not in the store.
            BodyCorruptError: the bytes are not those that were stored.
            BodyStoreFullError: cannot tell now.
        """

    def check(self, digest: bytes) -> int:
        """Verify the digest of a body, in constant memory; return its size in bytes.

        Raises:
            BodyMissingError: it is not in the store.
            BodyCorruptError: the bytes are not those that were stored.
            BodyStoreFullError: cannot tell now.
        """

    def has(self, digest: bytes) -> bool:
        """Tell whether a body is in the store; its bytes are not checked."""

    def size_of(self, digest: bytes) -> int:
        """Return how many bytes of a body are stored.

        Raises:
            BodyMissingError: it is not in the store.
        """

    def written_s(self, digest: bytes) -> float:
        """Return when a body was last stored, in POSIX seconds of the store's clock.

        Storing the same bytes again renews this time, so that a purge does not delete them.

        Raises:
            BodyMissingError: it is not in the store.
        """

    def remove(self, digest: bytes) -> None:
        """Delete a body. Idempotent.

        Raises:
            BodyStoreFullError: the store cannot do it now.
        """

    def as_file(self, digest: bytes) -> AbstractContextManager[Path]:
        """Yield the path of a file with the body, valid within the block; its digest is unchecked.

        Raises:
            BodyMissingError: it is not in the store.
        """


def remove_unneeded(bodies: Bodies, digest: bytes, wall: Callable[[], float]) -> bool:
    """Remove a body that nothing refers to; return False if it is too young and stays for now.

    ``wall`` returns the time in seconds since 1970.
    """
    try:
        if wall() - bodies.written_s(digest) < YOUNG_S:
            return False
    except BodyMissingError:
        return True
    bodies.remove(digest)
    return True
