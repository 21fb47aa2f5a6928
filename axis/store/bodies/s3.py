"""Store bodies in S3-compatible object storage, for installations on several machines.

The key of an object is the SHA-256 of its bytes. An acknowledged put is durable: the service must
guarantee that. It also compares each request with the SHA-256 in its signature, so it stores what
was sent; every reader checks the digest again.

While a body is received, its digest is not known yet, so it is written to a temporary file on this
machine. A crash leaves at most that file, which nothing refers to.
"""

from __future__ import annotations

import hashlib
import tempfile
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from typing import IO, TYPE_CHECKING, Final, TypeVar, cast
from uuid import UUID

import obstore
from obstore.exceptions import AlreadyExistsError, BaseError, PreconditionError

from axis.errors import AxisError
from axis.store.bodies.disk_space import DiskSpaceGuard
from axis.store.bodies.errors import (
    BodyCorruptError,
    BodyMissingError,
    BodyStoreFullError,
    UploadGoneError,
)
from axis.store.bodies.store import READ_CHUNK_BYTES, StoredBody, verify_chunks
from axis.store.bodies.temporary_file import TemporaryFileWriter, translate_disk_errors

if TYPE_CHECKING:
    from obstore import ObjectMeta
    from obstore.store import S3Store

INCOMING_FOLDER: Final = "incoming"
#: Larger bodies are uploaded in parts of this size.
MULTIPART_CHUNK_BYTES: Final = 8 * 1024 * 1024
_MAX_UPLOAD_CONCURRENCY: Final = 4
#: The number of bodies that are read in parallel, because the service has a high latency.
_READER_THREADS: Final = 8
#: An object older than this is rewritten when the same bytes arrive again, so that its new
#: modification time protects it from a running purge.
_REWRITE_AFTER_S: Final = 3600.0
_T = TypeVar("_T")


class S3BodyWriter(TemporaryFileWriter):
    """A writer that stores a body in a local temporary file and uploads it on commit."""

    def __init__(self, store: S3BodyStore, file: IO[bytes]) -> None:
        super().__init__(file, store.room)
        self._store = store

    def commit(self) -> StoredBody:
        """Store the body durably under its digest.

        Identical content is stored only once.

        Raises:
            BodyStoreFullError: the store is unavailable; the body is not durable.
        """
        with translate_disk_errors():
            self._file.flush()
        self._store.put_file(Path(self._file.name), self.digest, self.size_bytes)
        return StoredBody(digest=self.digest, size_bytes=self.size_bytes)


class S3BodyStore:
    """A content-addressed body store in an S3 bucket.

    Args:
        store: the bucket, with the prefix of all keys.
        root: a folder on this machine for temporary files.
        least_free: the minimum free space on the local disk for writing.
        wall: clock in POSIX seconds, replaced in tests.
    """

    def __init__(
        self,
        store: S3Store,
        root: Path,
        *,
        least_free: int = 0,
        wall: Callable[[], float] = time.time,
    ) -> None:
        self.store = store
        self.root = root
        self.room = DiskSpaceGuard(root, least_free)
        self._wall = wall
        self._transfers = ThreadPoolExecutor(_READER_THREADS, thread_name_prefix="bodies")
        with translate_disk_errors():
            (root / INCOMING_FOLDER).mkdir(parents=True, exist_ok=True)

    @property
    def uploads(self) -> S3UploadStore:
        """The store for unfinished uploads, in the same bucket."""
        return S3UploadStore(self)

    def check_available(self) -> None:
        """Check that the S3 service responds and that temporary files can be written.

        Raises:
            BodyStoreFullError: either check fails.
        """
        with self.create_writer() as writer:
            writer.write(b"ready?")
        with translate_s3_errors():
            # Listing one object detects a missing bucket and wrong credentials.
            next(iter(obstore.list(self.store, prefix="ready", chunk_size=1)), None)

    def create_writer(self) -> S3BodyWriter:
        """Return a writer for a new body.

        Raises:
            BodyStoreFullError: the disk of this machine is full, read-only or failing.
        """
        with translate_disk_errors():
            return S3BodyWriter(self, self._create_temporary_file())

    def put(self, body: bytes, *, digest: bytes | None = None) -> StoredBody:
        """Store an in-memory body durably.

        Raises:
            BodyStoreFullError: the store is unavailable.
        """
        digest = digest or hashlib.sha256(body).digest()
        if not self.create(build_object_key(digest), body):
            self._renew_object(digest, body, len(body))
        return StoredBody(digest=digest, size_bytes=len(body))

    def put_all(self, bodies: Mapping[bytes, bytes]) -> None:
        """Store several bodies in parallel under the given digests.

        Raises:
            BodyStoreFullError: the store is unavailable.
        """
        list(self._transfers.map(lambda digest: self.put(bodies[digest], digest=digest), bodies))

    def get_local_path(self, digest: bytes) -> None:
        """Return None, because the bodies are not on a local disk."""

    def read(self, digest: bytes) -> bytes:
        """Read a body and verify it against its digest.

        Raises:
            BodyMissingError: the body is not in the store.
            BodyCorruptError: the bytes do not match the digest.
            BodyStoreFullError: the store is unavailable.
        """
        body = self._call_with_key(digest, lambda key: bytes(obstore.get(self.store, key).bytes()))
        got = hashlib.sha256(body).digest()
        if got != digest:
            raise BodyCorruptError(digest=digest.hex(), got=got.hex())
        return body

    def read_each(self, digests: Sequence[bytes]) -> list[bytes | AxisError]:
        """Read several bodies in parallel, returning either the content or the error for each."""
        if len(digests) < 2:
            return [self._read_or_error(digest) for digest in digests]
        return list(self._transfers.map(self._read_or_error, digests))

    def _read_or_error(self, digest: bytes) -> bytes | AxisError:
        try:
            return self.read(digest)
        except AxisError as error:
            return error

    def stream(self, digest: bytes, *, start: int = 0, verify: bool = True) -> Iterator[bytes]:
        """Yield a body in chunks of at most 256 KiB, starting at byte ``start``.

        Raises:
            BodyMissingError: the body is not in the store.
            BodyCorruptError: the bytes do not match the digest.
            BodyStoreFullError: the store is unavailable.
        """
        if start and start >= self.get_size(digest):
            return
        chunks = self.stream_object(build_object_key(digest), start=start, missing=digest)
        yield from verify_chunks(chunks, digest) if verify and start == 0 else chunks

    def check(self, digest: bytes) -> int:
        """Verify a body's digest without loading it into memory, and return its size in bytes.

        Raises:
            BodyMissingError: the body is not in the store.
            BodyCorruptError: the bytes do not match the digest.
            BodyStoreFullError: the store is unavailable.
        """
        return sum(len(chunk) for chunk in self.stream(digest))

    def has(self, digest: bytes) -> bool:
        """Return whether a body is in the store, without verifying its content.

        Raises:
            BodyStoreFullError: the store is unavailable.
        """
        return self.head(build_object_key(digest)) is not None

    def get_size(self, digest: bytes) -> int:
        """Return the size of a stored body in bytes.

        Raises:
            BodyMissingError: the body is not in the store.
            BodyStoreFullError: the store is unavailable.
        """
        return self._require_metadata(digest)["size"]

    def get_write_time(self, digest: bytes) -> float:
        """Return the POSIX time at which a body was last stored, according to the S3 service.

        Raises:
            BodyMissingError: the body is not in the store.
            BodyStoreFullError: the store is unavailable.
        """
        return self._require_metadata(digest)["last_modified"].timestamp()

    def remove(self, digest: bytes) -> None:
        """Delete a body if it exists.

        Raises:
            BodyStoreFullError: the store is unavailable.
        """
        self.delete(build_object_key(digest))

    @contextmanager
    def as_file(self, digest: bytes) -> Iterator[Path]:
        """Download a body to a temporary file, yield its path, and delete it afterwards.

        Raises:
            BodyMissingError: the body is not in the store.
            BodyStoreFullError: the store is unavailable, or the local disk is full.
        """
        with translate_disk_errors():
            file = self._create_temporary_file()
        try:
            for chunk in self.stream(digest):
                with translate_disk_errors():
                    file.write(chunk)
            with translate_disk_errors():
                file.close()
            yield Path(file.name)
        finally:
            file.close()
            Path(file.name).unlink(missing_ok=True)

    def put_file(self, file: Path, digest: bytes, size_bytes: int) -> None:
        """Upload a local file and store it durably under its digest."""
        if size_bytes <= MULTIPART_CHUNK_BYTES:
            body = file.read_bytes()
            if not self.create(build_object_key(digest), body):
                self._renew_object(digest, body, size_bytes)
        elif not self._is_fresh(digest, size_bytes):
            with translate_s3_errors():  # the object appears only when all parts are uploaded
                obstore.put(
                    self.store,
                    build_object_key(digest),
                    file,
                    use_multipart=True,
                    chunk_size=MULTIPART_CHUNK_BYTES,
                    max_concurrency=_MAX_UPLOAD_CONCURRENCY,
                )

    # --- Access by key instead of digest; uploads also use these methods ---

    def create(self, key: str, body: bytes) -> bool:
        """Write an object unless its key exists, and return whether it was written."""
        with translate_s3_errors():
            try:
                obstore.put(self.store, key, body, mode="create")
            except (AlreadyExistsError, PreconditionError):
                return False
            return True

    def head(self, key: str) -> ObjectMeta | None:
        """Return an object's metadata, or None if the object does not exist."""
        with translate_s3_errors():
            try:
                return obstore.head(self.store, key)
            except FileNotFoundError:
                return None

    def delete(self, key: str) -> None:
        """Delete an object from the bucket if it exists."""
        with translate_s3_errors():
            try:
                obstore.delete(self.store, key)
            except FileNotFoundError:
                return

    def stream_object(self, key: str, *, start: int = 0, missing: bytes) -> Iterator[bytes]:
        """Yield the bytes of an object in chunks, starting at byte ``start``.

        Raises:
            BodyMissingError: the object does not exist; ``missing`` is the digest for the message.
            BodyStoreFullError: the store is unavailable.
        """
        with translate_s3_errors():
            try:
                found = obstore.get(
                    self.store, key, options={"range": {"offset": start}} if start else None
                )
                for given in found.stream(READ_CHUNK_BYTES):
                    view = memoryview(given)
                    for first in range(0, len(view), READ_CHUNK_BYTES):
                        yield bytes(view[first : first + READ_CHUNK_BYTES])
            except FileNotFoundError as error:
                raise _build_missing_error(missing, error) from error

    def _renew_object(self, digest: bytes, body: bytes, size_bytes: int) -> None:
        """Rewrite an object to refresh its modification time, unless it was written recently."""
        if not self._is_fresh(digest, size_bytes):
            with translate_s3_errors():
                obstore.put(
                    self.store,
                    build_object_key(digest),
                    body,
                    mode="overwrite",
                    use_multipart=False,
                )

    def _is_fresh(self, digest: bytes, size_bytes: int) -> bool:
        found = self.head(build_object_key(digest))
        return (
            found is not None
            and found["size"] == size_bytes
            and self._wall() - found["last_modified"].timestamp() < _REWRITE_AFTER_S
        )

    def _require_metadata(self, digest: bytes) -> ObjectMeta:
        found = self.head(build_object_key(digest))
        if found is None:
            raise BodyMissingError(digest=digest.hex())
        return found

    def _call_with_key(self, digest: bytes, operation: Callable[[str], _T]) -> _T:
        with translate_s3_errors():
            try:
                return operation(build_object_key(digest))
            except FileNotFoundError as error:
                raise _build_missing_error(digest, error) from error

    def _create_temporary_file(self) -> IO[bytes]:
        return cast(
            "IO[bytes]", tempfile.NamedTemporaryFile(dir=self.root / INCOMING_FOLDER, delete=False)
        )


def _build_missing_error(digest: bytes, error: FileNotFoundError) -> AxisError:
    """Return the error for a missing object, which is either a lost body or a missing bucket."""
    if "NoSuchBucket" in str(error):
        return BodyStoreFullError(reason="the bucket does not exist")
    return BodyMissingError(digest=digest.hex())


def build_object_key(digest: bytes) -> str:
    """Return the S3 object key of a body, without the store's prefix."""
    name = digest.hex()
    return f"{name[:2]}/{name[2:4]}/{name}"


@contextmanager
def translate_s3_errors() -> Iterator[None]:
    """Translate S3 library exceptions into :class:`BodyStoreFullError`."""
    try:
        yield
    except (BaseError, FileNotFoundError, OSError, ValueError) as error:
        raise BodyStoreFullError(reason=_summarize_error(error)) from error


def _summarize_error(error: Exception) -> str:
    """Return the first line of an S3 error message, without internal details."""
    text = str(error).partition("\n")[0].partition(": <?xml")[0]
    return text[:300]


UPLOADS_PREFIX: Final = "uploads"

#: The maximum segment size in bytes. A segment is held in memory until it is written.
MAX_SEGMENT_BYTES: Final = 8 * 1024 * 1024


class S3UploadStore:
    """A store for resumable uploads that keeps each upload as a series of S3 objects.

    Each segment starts where the previous one ends, so the size of an upload is found without
    listing the bucket, which some services update late. A segment is written only if its key does
    not exist. If two callers write at the same offset, one is rejected, and any machine can
    continue an upload that another machine started.
    """

    def __init__(self, bodies: S3BodyStore) -> None:
        self._bodies = bodies

    def create(self, upload_id: UUID) -> None:
        """Durably create an empty upload.

        Raises:
            BodyStoreFullError: the store is unavailable.
        """
        self._bodies.create(_build_marker_key(upload_id), b"")

    def size(self, upload_id: UUID) -> int:
        """Return how many bytes of an upload have been stored durably.

        Raises:
            UploadGoneError: there is no such upload.
            BodyStoreFullError: the store is unavailable.
        """
        return sum(self._list_segment_sizes(upload_id))

    @contextmanager
    def open_for_append(self, upload_id: UUID) -> Iterator[_S3UploadAppender]:
        """Open an upload for appending, and make the written bytes durable on exit.

        The bytes written so far are kept even if the block raises an exception.

        Raises:
            AxisError: ``part.upload-busy``: another request has appended to the upload in the
                meantime, or is completing it.
            UploadGoneError: there is no such upload.
            BodyStoreFullError: the store is unavailable.
        """
        tail = _S3UploadAppender(self._bodies, upload_id, self.size(upload_id))
        try:
            yield tail
        finally:
            tail.flush()

    @contextmanager
    def finish_upload(
        self, upload_id: UUID, *, also: Collection[str] = ()
    ) -> Iterator[tuple[StoredBody, Mapping[str, bytes]]]:
        """Yield an upload's size and digests, then move it into the body store on exit.

        If the block raises, the upload stays as it is.

        Raises:
            AxisError: ``part.upload-busy``: another request has appended to the upload in the
                meantime.
            UploadGoneError: there is no such upload.
            BodyStoreFullError: the store is unavailable.
        """
        segments = list(self._list_segment_sizes(upload_id))
        hashers = {name: hashlib.new(name) for name in also}
        with self._bodies.create_writer() as writer:
            for chunk in self._stream_segments(upload_id, segments):
                writer.write(chunk)
                for hasher in hashers.values():
                    hasher.update(chunk)
            digests = {name: hasher.digest() for name, hasher in hashers.items()}
            digests["sha256"] = writer.digest
            yield StoredBody(digest=writer.digest, size_bytes=writer.size_bytes), digests
            # 1. Store the body. After a crash the segments still exist, so completion can be
            #    retried.
            writer.commit()
        if self.size(upload_id) != sum(segments):
            raise AxisError("part.upload-busy", upload_id=str(upload_id))
        # 2. Delete the segments. Any that a crash leaves are removed with the upload's row.
        self.remove(upload_id)

    def remove(self, upload_id: UUID) -> None:
        """Discard an upload if it exists.

        Raises:
            BodyStoreFullError: the store is unavailable.
        """
        try:
            segments = list(self._list_segment_sizes(upload_id))
        except UploadGoneError:
            return
        at = sum(segments)
        # Delete backwards, so that segments left by a crash are still found from the start.
        for size in reversed(segments):
            at -= size
            self._bodies.delete(_build_segment_key(upload_id, at))
        self._bodies.delete(_build_marker_key(upload_id))

    def _list_segment_sizes(self, upload_id: UUID) -> Iterator[int]:
        """Yield the sizes of an upload's segments, in order.

        Raises:
            UploadGoneError: there is no such upload.
        """
        if self._bodies.head(_build_marker_key(upload_id)) is None:
            raise UploadGoneError(upload_id=str(upload_id))
        at = 0
        while (head := self._bodies.head(_build_segment_key(upload_id, at))) is not None:
            at += head["size"]
            yield head["size"]

    def _stream_segments(self, upload_id: UUID, segments: Collection[int]) -> Iterator[bytes]:
        at = 0
        for size in segments:
            try:
                yield from self._bodies.stream_object(
                    _build_segment_key(upload_id, at), missing=b""
                )
            except BodyMissingError as error:  # another request has completed the upload
                raise UploadGoneError(upload_id=str(upload_id)) from error
            at += size


class _S3UploadAppender:
    """A writer that appends to an S3 upload, buffering bytes until they fill a segment."""

    def __init__(self, bodies: S3BodyStore, upload_id: UUID, at: int) -> None:
        self._bodies = bodies
        self._upload_id = upload_id
        self._at = at  #: number of durable bytes
        self._buffer = bytearray()

    def tell(self) -> int:
        """Return the current size of the upload in bytes, including buffered bytes."""
        return self._at + len(self._buffer)

    def write(self, chunk: memoryview, /) -> int:
        """Append bytes to the upload and return the number of bytes accepted.

        Raises:
            AxisError: ``part.upload-busy``: another request has written at the same offset.
            BodyStoreFullError: the store is unavailable.
        """
        taken = min(len(chunk), MAX_SEGMENT_BYTES - len(self._buffer))
        self._buffer += chunk[:taken]
        if len(self._buffer) == MAX_SEGMENT_BYTES:
            self.flush()
        return taken

    def flush(self) -> None:
        """Durably write the buffered bytes as a new segment."""
        if not self._buffer:
            return
        body, self._buffer = bytes(self._buffer), bytearray()
        if not self._bodies.create(_build_segment_key(self._upload_id, self._at), body):
            raise AxisError("part.upload-busy", upload_id=str(self._upload_id))
        self._at += len(body)


def _build_marker_key(upload_id: UUID) -> str:
    return f"{UPLOADS_PREFIX}/{upload_id}/begun"


def _build_segment_key(upload_id: UUID, at: int) -> str:
    return f"{UPLOADS_PREFIX}/{upload_id}/{at:016d}"
