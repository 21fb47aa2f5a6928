"""Store bodies on a local disk, in files named by their SHA-256 (``ab/cd/abcd…``).

A body is durable when :meth:`DiskBodyWriter.commit` has returned: the file and its folder are
synced. A crash before that leaves at most a file in ``incoming/``, which nothing refers to.
"""

from __future__ import annotations

import hashlib
import os
import secrets
import tempfile
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import IO, Final
from uuid import UUID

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
from axis.trust.file_modes import restrict_to_owner

INCOMING_FOLDER: Final = "incoming"
_FOLDER_DIGITS: Final = 2  #: hex digits of the digest in each folder name
_NEW_FILE_FLAGS: Final = os.O_WRONLY | os.O_CREAT | os.O_EXCL  # Python adds O_CLOEXEC


class DiskBodyWriter(TemporaryFileWriter):
    """A writer that stores a body in a temporary file and renames it on commit."""

    def __init__(self, store: DiskBodyStore, file: IO[bytes]) -> None:
        super().__init__(file, store.room)
        self._store = store

    def commit(self) -> StoredBody:
        """Store the body durably under its digest.

        Identical content is stored only once.

        Raises:
            BodyStoreFullError: the bytes cannot be written to the disk; the body is not durable.
        """
        digest = self._hash.digest()
        with translate_disk_errors():
            # 1. Sync the bytes. A crash here leaves a temporary file in incoming/.
            self._file.flush()
            os.fsync(self._file.fileno())
            # 2. Rename. The bytes are on disk already, so the new name never shows half a body.
            self._store.adopt_file(Path(self._file.name), digest)
            self._is_renamed = True
        return StoredBody(digest=digest, size_bytes=self.size_bytes)


class DiskBodyStore:
    """A content-addressed body store in a local folder."""

    def __init__(self, root: Path, *, least_free: int = 0, create: bool = True) -> None:
        """Open the store.

        If ``create`` is false, an empty folder is treated as an unmounted disk.
        """
        self.root = root
        self.room = DiskSpaceGuard(root, least_free)
        self._folders: set[str] = set()  #: folders that are known to be durable
        if create or self._has_bodies():
            with translate_disk_errors():
                (root / INCOMING_FOLDER).mkdir(parents=True, exist_ok=True)
                restrict_to_owner(root)

    @property
    def uploads(self) -> DiskUploadStore:
        """The store for unfinished uploads, on the same disk."""
        return DiskUploadStore(self)

    def check_available(self) -> None:
        """Check that the store is writable by creating and deleting a temporary file.

        Raises:
            BodyStoreFullError: files cannot be created or deleted.
        """
        with self.create_writer() as writer:
            writer.write(b"ready?")  # never committed, so the writer deletes it
        if not self.root.is_dir():
            raise BodyStoreFullError(reason="the storage folder no longer exists")

    def create_writer(self) -> DiskBodyWriter:
        """Return a writer for a new body.

        Raises:
            BodyStoreFullError: the disk is full, read-only or failing.
        """
        with self._translate_write_errors():
            file = tempfile.NamedTemporaryFile(dir=self.root / INCOMING_FOLDER, delete=False)  # noqa: SIM115
        return DiskBodyWriter(self, file)

    def put(self, body: bytes, *, digest: bytes | None = None) -> StoredBody:
        """Store an in-memory body durably. A caller that has just hashed it passes its digest.

        Raises:
            BodyStoreFullError: the disk is full, read-only or failing.
        """
        digest = digest or hashlib.sha256(body).digest()
        self.put_all({digest: body})
        return StoredBody(digest=digest, size_bytes=len(body))

    def put_all(self, bodies: Mapping[bytes, bytes]) -> None:
        """Store several bodies durably under the given digests.

        Each step is done for all bodies before the next. The first sync of a step then commits the
        file system's journal for all of them, and the other syncs find little to do.

        Raises:
            BodyStoreFullError: the disk is full, read-only or failing.
        """
        self.room.require_space()
        files: dict[bytes, str] = {}
        with self._translate_write_errors():
            try:
                # 1. Write and sync. A crash here leaves temporary files in incoming/.
                with ExitStack() as stack:
                    descriptors = []
                    for digest, body in bodies.items():
                        # Paths are strings, because path objects would take a fifth of the time.
                        file = f"{self.root}/{INCOMING_FOLDER}/{secrets.token_hex(16)}"
                        descriptors.append(os.open(file, _NEW_FILE_FLAGS, 0o600))
                        stack.callback(os.close, descriptors[-1])
                        files[digest], rest = file, memoryview(body)
                        while rest:
                            rest = rest[os.write(descriptors[-1], rest) :]
                    for descriptor in descriptors:
                        os.fsync(descriptor)
                # 2. Rename. The bytes are on disk already, so a new name never shows half a body.
                self._adopt_files(files)
            except BaseException:
                for file in files.values():
                    Path(file).unlink(missing_ok=True)
                raise

    def get_local_path(self, digest: bytes) -> Path:
        """Return the file in which a body would be stored."""
        return self.get_path(digest)

    def read(self, digest: bytes) -> bytes:
        """Read a body and verify it against its digest.

        Raises:
            BodyMissingError: the body is not in the store.
            BodyCorruptError: the bytes do not match the digest.
        """
        with self._open_body(digest) as file:
            body = _read_file(file)
        got = hashlib.sha256(body).digest()
        if got != digest:
            raise BodyCorruptError(digest=digest.hex(), got=got.hex())
        return body

    def read_each(self, digests: Sequence[bytes]) -> list[bytes | AxisError]:
        """Read several bodies, returning either the content or the error for each."""
        results: list[bytes | AxisError] = []
        for digest in digests:
            try:
                results.append(self.read(digest))
            except AxisError as error:
                results.append(error)
        return results

    def stream(self, digest: bytes, *, start: int = 0, verify: bool = True) -> Iterator[bytes]:
        """Yield a body in chunks of at most 256 KiB, starting at byte ``start``.

        With ``start=0`` the digest is checked after the last chunk, so callers must discard the
        chunks if the iteration ends with an error. With another start, or without ``verify``,
        nothing is checked, and the receiver must compare the digest of the assembled bytes.

        Raises:
            BodyMissingError: the body is not in the store.
            BodyCorruptError: the bytes do not match the digest.
        """
        with self._open_body(digest) as file:
            file.seek(start)
            chunks = iter(lambda: _read_file(file, READ_CHUNK_BYTES), b"")
            yield from verify_chunks(chunks, digest) if verify and start == 0 else chunks

    def check(self, digest: bytes) -> int:
        """Verify a body's digest without loading it into memory, and return its size in bytes.

        Raises:
            BodyMissingError: the body is not in the store.
            BodyCorruptError: the bytes do not match the digest.
        """
        return sum(len(chunk) for chunk in self.stream(digest))

    def has(self, digest: bytes) -> bool:
        """Return whether a body is in the store, without verifying its content.

        Raises:
            BodyStoreFullError: the folder of the store is missing.
        """
        with translate_disk_errors():
            if self.get_path(digest).exists():
                return True
            self.check_mounted()
            return False

    def get_size(self, digest: bytes) -> int:
        """Return the size of a stored body in bytes.

        Raises:
            BodyMissingError: the body is not in the store.
        """
        return self._stat(digest).st_size

    def get_write_time(self, digest: bytes) -> float:
        """Return when a body was last stored, in POSIX seconds.

        Raises:
            BodyMissingError: the body is not in the store.
        """
        return self._stat(digest).st_mtime

    def remove(self, digest: bytes) -> None:
        """Delete a body if it exists.

        Raises:
            BodyStoreFullError: the disk reports an error.
        """
        with translate_disk_errors():
            self.get_path(digest).unlink(missing_ok=True)

    @contextmanager
    def as_file(self, digest: bytes) -> Iterator[Path]:
        """Yield the path of the file that contains a body.

        Raises:
            BodyMissingError: the body is not in the store.
        """
        path = self.get_path(digest)
        if not path.exists():
            raise self._build_missing_error(digest)
        yield path

    def adopt_file(self, file: str | Path, digest: bytes) -> None:
        """Move a file into the store durably, under its digest.

        The file must already be synced and on the same disk.
        """
        self._adopt_files({digest: file})

    def _adopt_files(self, files: Mapping[bytes, str | Path]) -> None:
        root = str(self.root)
        inner: dict[str, None] = {}
        outer: dict[str, None] = {}  #: parents of folders that may not be durable yet
        with translate_disk_errors():
            try:
                for digest, file in files.items():
                    name = digest.hex()
                    parent = f"{root}/{name[:2]}"
                    folder = f"{parent}/{name[2:4]}"
                    if parent not in self._folders:
                        self.check_mounted()
                        _make_folder(parent)
                        outer[parent] = outer[root] = None
                    if folder not in self._folders:
                        _make_folder(folder)
                        outer[parent] = None
                    os.replace(file, f"{folder}/{name}")  # noqa: PTH105  see put_all()
                    inner[folder] = None
            except FileNotFoundError:
                self._folders.clear()  # the disk may have been replaced, as after a restore
                raise
            # Only after these syncs do the new names survive a crash. The inner folders come first:
            # syncing one also writes its creation, which leaves little for the others. An existing
            # folder's parent is synced once too, because another process may not have done so yet.
            for folder in (*inner, *outer):
                _sync_folder(folder)
            self._folders.update(inner, outer)

    def _stat(self, digest: bytes) -> os.stat_result:
        with translate_disk_errors():
            try:
                return self.get_path(digest).stat()
            except FileNotFoundError as error:
                raise self._build_missing_error(digest) from error

    @contextmanager
    def _open_body(self, digest: bytes) -> Iterator[IO[bytes]]:
        with translate_disk_errors():
            try:
                file = self.get_path(digest).open("rb", buffering=0)
            except FileNotFoundError as error:
                raise self._build_missing_error(digest) from error
        with file:
            yield file

    def _build_missing_error(self, digest: bytes) -> AxisError:
        """Return the error for a missing file, which is either a lost body or an unmounted disk.

        Callers only read bodies that were stored, so an empty store means that its disk is not
        mounted.
        """
        if self._has_bodies():
            return BodyMissingError(digest=digest.hex())
        return BodyStoreFullError(
            reason=f"{self.root} contains no package content; check that its disk is mounted"
        )

    def _has_bodies(self) -> bool:
        with suppress(OSError):
            return any(len(folder.name) == _FOLDER_DIGITS for folder in self.root.iterdir())
        return False

    def check_mounted(self) -> None:
        """Check that the store's folder is not an empty mount point.

        Raises:
            BodyStoreFullError: the store is not there.
        """
        if not (incoming := self.root / INCOMING_FOLDER).is_dir():
            reason = (
                f"{incoming} is missing; mount its disk, or create the folder to start with an "
                "empty store"
            )
            raise BodyStoreFullError(reason=reason)

    @contextmanager
    def _translate_write_errors(self) -> Iterator[None]:
        with translate_disk_errors():
            try:
                yield
            except FileNotFoundError:
                self.check_mounted()
                raise

    def get_path(self, digest: bytes) -> Path:
        """Return a body's file path, whether or not the file exists."""
        name = digest.hex()
        return self.root / f"{name[:2]}/{name[2:4]}/{name}"


def _read_file(file: IO[bytes], size: int = -1) -> bytes:
    with translate_disk_errors():
        return file.read(size)


def _make_folder(folder: str) -> None:
    with suppress(FileExistsError):
        os.mkdir(folder)  # noqa: PTH102  see put_all()


def _sync_folder(folder: str) -> None:
    descriptor = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


UPLOADS_FOLDER: Final = "uploads"


class DiskUploadStore:
    """A store for resumable uploads on a local disk.

    Acknowledged bytes are synced. The size of the file is the offset of the upload; after a crash
    the sender asks for it and continues there.
    """

    def __init__(self, bodies: DiskBodyStore) -> None:
        self._bodies = bodies
        self._folder = bodies.root / UPLOADS_FOLDER

    def create(self, upload_id: UUID) -> None:
        """Durably create an empty upload.

        Raises:
            BodyStoreFullError: the disk cannot be written to.
        """
        with translate_disk_errors():
            self._bodies.check_mounted()
            self._folder.mkdir(exist_ok=True)
            self._path(upload_id).touch(exist_ok=False)
            _sync_folder(str(self._folder))

    def size(self, upload_id: UUID) -> int:
        """Return the number of bytes uploaded so far.

        Raises:
            UploadGoneError: the upload's file does not exist.
        """
        try:
            return self._path(upload_id).stat().st_size
        except FileNotFoundError as error:
            self._bodies.check_mounted()
            raise UploadGoneError(upload_id=str(upload_id)) from error

    @contextmanager
    def open_for_append(self, upload_id: UUID) -> Iterator[IO[bytes]]:
        """Open an upload for appending under an exclusive lock, and sync it on exit.

        The bytes written so far are kept even if the block raises an exception.

        Raises:
            AxisError: ``part.upload-busy``: another request is appending to or completing the
                upload.
            UploadGoneError: the upload's file does not exist.
            BodyStoreFullError: the disk cannot be written to.
        """
        with self._open_locked(upload_id, "r+b") as file:
            file.seek(0, os.SEEK_END)
            try:
                yield file
            finally:
                with translate_disk_errors():
                    file.flush()
                    os.fsync(file.fileno())

    @contextmanager
    def finish_upload(
        self, upload_id: UUID, *, also: Collection[str] = ()
    ) -> Iterator[tuple[StoredBody, Mapping[str, bytes]]]:
        """Yield an upload's size and digests, then move it into the body store on exit.

        If the block raises, the upload stays as it is.

        Args:
            upload_id: the upload.
            also: further digests to compute, by their names in :mod:`hashlib`.

        Raises:
            AxisError: ``part.upload-busy``: another request is appending to or completing the
                upload.
            UploadGoneError: the upload's file does not exist.
            BodyStoreFullError: the disk cannot be written to.
        """
        with self._open_locked(upload_id, "r+b") as file:
            hashers = {name: hashlib.new(name) for name in {"sha256", *also}}
            size = 0
            with translate_disk_errors():
                while chunk := file.read(READ_CHUNK_BYTES):
                    size += len(chunk)
                    for hasher in hashers.values():
                        hasher.update(chunk)
                os.fsync(file.fileno())
            digests = {name: hasher.digest() for name, hasher in hashers.items()}
            yield StoredBody(digest=digests["sha256"], size_bytes=size), digests
            self._bodies.adopt_file(self._path(upload_id), digests["sha256"])

    def remove(self, upload_id: UUID) -> None:
        """Discard an upload if it exists."""
        with translate_disk_errors(), suppress(FileNotFoundError):
            self._path(upload_id).unlink()

    def _path(self, upload_id: UUID) -> Path:
        return self._folder / str(upload_id)

    @contextmanager
    def _open_locked(self, upload_id: UUID, mode: str) -> Iterator[IO[bytes]]:
        import fcntl  # missing on Windows, where the agent imports this module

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
