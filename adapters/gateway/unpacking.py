"""Unpack a stored package once for all of its readers, into a temporary file without a name."""

from __future__ import annotations

import asyncio
import hashlib
import math
import threading
import weakref
from collections import OrderedDict
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Iterator, Sequence
from contextlib import nullcontext
from dataclasses import dataclass, replace
from tempfile import SpooledTemporaryFile
from typing import TYPE_CHECKING, Any, Final, Protocol, TypeVar
from uuid import UUID

from starlette.types import Scope

from adapters.gateway.admission import get_ticket
from adapters.gateway.content import MAX_BUFFERED_BYTES
from axis.envelope.errors import EnvelopeError
from axis.envelope.executables import FILE_HEAD_BYTES
from axis.envelope.filenames import make_safe_filenames
from axis.envelope.limits import DEFAULT_LIMITS
from axis.envelope.package import parse_package
from axis.envelope.reader import iter_inline_contents
from axis.envelope.unzip import (
    AttachmentUnwrapper,
    is_attached_unchanged,
    is_zip_wrapped,
    name_wrapper,
)
from axis.errors import AxisError
from axis.services.deliveries.detached_attachments import list_attachments_by_package

if TYPE_CHECKING:
    from datetime import datetime

    from sqlalchemy import Engine

    from adapters.gateway.offices import GatewayDirectoryCache
    from axis.envelope.types.registry import TypeRegistry
    from axis.envelope.values import Attachment, Envelope, ManifestReference
    from axis.services.installation.cache import CachedValue
    from axis.store.bodies.store import BodyStore
    from axis.store.detached_attachments import PackageAttachmentRecord

MAX_CACHED_PACKAGES: Final = 64
MAX_CACHED_BYTES: Final = 256 * 1024 * 1024
#: An unpacked package is discarded after this time (s), so that no copy outlives a purge for long.
CACHED_FOR_S: Final = 300.0
#: For a header, files are kept only up to this multiple of the package's size.
_MAX_KEPT_RATIO: Final = 2
_PIECE_BYTES: Final = 64 * 1024

T = TypeVar("T")


class TemporaryContent:
    """Bytes that are written once and then streamed by any number of requests.

    Bytes beyond ``limit`` are counted and hashed, but not kept.
    """

    def __init__(self, limit: float = math.inf) -> None:
        self._file = SpooledTemporaryFile(MAX_BUFFERED_BYTES)  # noqa: SIM115  closed with its last user
        self._lock = threading.Lock()
        self.size, self.limit = 0, limit
        weakref.finalize(self, self._file.close)

    def append(self, pieces: Iterable[bytes]) -> bytes:
        """Add bytes at the end and return their SHA-256 digest."""
        hasher = hashlib.sha256()
        for piece in pieces:
            hasher.update(piece)
            self.size += len(piece)
            if self.size <= self.limit:
                self._file.write(piece)
        return hasher.digest()

    def append_unwrapped(self, unwrapper: AttachmentUnwrapper, pieces: Iterable[bytes]) -> bytes:
        """Add the file in a ZIP wrapper, or add nothing and raise its ``EnvelopeError``."""
        size, position = self.size, self._file.tell()
        with SpooledTemporaryFile(MAX_BUFFERED_BYTES) as wrapper:
            for piece in pieces:
                wrapper.write(piece)
            try:
                return self.append(unwrapper.unwrap(wrapper))
            except EnvelopeError:
                self.size = size
                self._file.truncate(self._file.seek(position))
                raise

    def read(self, first: int, end: int) -> bytes:
        """Return a range of the bytes."""
        with self._lock:
            self._file.seek(first)
            return self._file.read(end - first)

    async def stream(
        self, in_thread: Callable[..., Awaitable[Any]], first: int, end: int
    ) -> AsyncIterator[bytes]:
        """Yield a range of the bytes with constant memory."""
        for at in range(first, end, _PIECE_BYTES):
            yield await in_thread(self.read, at, min(at + _PIECE_BYTES, end))


@dataclass(frozen=True, slots=True, kw_only=True)
class UnpackedFile:
    """An attachment as a plain file."""

    content_id: str
    name: str | None  #: as the sender wrote it
    content_type: str | None
    description: str | None
    file_name: str  #: safe, and unique within the package
    digest: bytes
    size_bytes: int
    offset: int | None  #: in the package's temporary content; None: it is in the body store


@dataclass(frozen=True, slots=True, kw_only=True)
class UnpackedPackage:
    """The envelope of a package, the names of its offices, and its attachments."""

    envelope: Envelope
    office_names: dict[str, str]  #: by code, for the codes that the directory knows
    files: Sequence[UnpackedFile]
    content: TemporaryContent


class UnpackingResources(Protocol):
    """The parts of a gateway process that unpacking needs."""

    engine: Engine
    bodies: BodyStore
    offices: GatewayDirectoryCache
    types: CachedValue[TypeRegistry]

    def now(self) -> datetime:
        """Return the current time."""

    async def in_shared_thread(self, function: Callable[..., T], *args: object) -> T:
        """Run a blocking function in a thread that all systems share."""


class PackageUnpacker:
    """The recently read packages of a gateway process. It does not check access rights."""

    def __init__(self, installation: UnpackingResources) -> None:
        self._installation = installation
        #: by the package's id, and by whether its files can be read
        self._cached: OrderedDict[tuple[UUID, bool], UnpackedPackage] = OrderedDict()
        self._loading: dict[tuple[UUID, bool], asyncio.Future[UnpackedPackage]] = {}

    async def run(self, scope: Scope, function: Callable[..., T], *args: object) -> T:
        """Call, in a thread and in the system's turn, a function that holds a whole package.

        Raises:
            AxisError: ``http.no-temporary-space`` or ``http.too-many``.
        """
        async with get_ticket(scope).take_turn():
            return await self._call(function, *args)

    async def unpack(
        self, scope: Scope, package_id: UUID, digest: bytes, *, with_files: bool
    ) -> UnpackedPackage:
        """Return a stored package in its unpacked form. Only ``with_files`` assures their content.

        Raises:
            AxisError: the content is missing or damaged, or it was refused as malformed.
        """
        keys, ticket = ((package_id, True), (package_id, with_files)), get_ticket(scope)
        # Unpacking starts only in a turn, so joining it never means waiting in another's queue.
        is_begun = any(key in self._cached or key in self._loading for key in keys)
        async with nullcontext() if is_begun else ticket.take_turn():
            if key := next(filter(self._cached.__contains__, keys), None):
                self._cached.move_to_end(key)
                return self._cached[key]
            if key := next(filter(self._loading.__contains__, keys), None):
                ticket.leave()
            else:
                key = keys[1]
                self._loading[key] = asyncio.ensure_future(self._load(key, digest))
            return await asyncio.shield(self._loading[key])

    async def _call(self, function: Callable[..., T], *args: object) -> T:
        try:
            return await self._installation.in_shared_thread(function, *args)
        except OSError as error:
            raise AxisError("http.no-temporary-space") from error

    async def _load(self, key: tuple[UUID, bool], digest: bytes) -> UnpackedPackage:
        cached, (package_id, with_files) = self._cached, key
        try:
            package = await self._call(self._unpack, package_id, digest, with_files)
        finally:
            del self._loading[key]
        cached[key := (package_id, package.content.size <= package.content.limit)] = package
        asyncio.get_running_loop().call_later(CACHED_FOR_S, cached.pop, key, None)
        while len(cached) > MAX_CACHED_PACKAGES or (
            len(cached) > 1
            and sum(min(p.content.size, p.content.limit) for p in cached.values())
            > MAX_CACHED_BYTES
        ):
            cached.popitem(last=False)
        return package

    def _unpack(self, package_id: UUID, digest: bytes, with_files: bool) -> UnpackedPackage:
        installation = self._installation
        body = installation.bodies.read(digest)
        parsed = parse_package(
            body,
            replace(DEFAULT_LIMITS, package_bytes=len(body)),  # the limit may have been lowered
            attachments_apart=True,
            lean=True,
            types=installation.types.get_value().including_inactive(),
        )
        envelope, unwrapper = parsed.envelope, AttachmentUnwrapper()
        content = TemporaryContent(math.inf if with_files else _MAX_KEPT_RATIO * len(body))
        contents = iter_inline_contents(envelope.attachments, parsed.tree, parsed.skeleton)
        inline = dict(zip((a.content_id for a in envelope.attachments), contents, strict=True))
        digests = {each.content_id: each.sha256 for each in envelope.attachments}
        stored = list_attachments_by_package(installation.engine, [package_id]).get(package_id, ())
        detached = {part.content_id: part for part in stored}
        named: list[ManifestReference | Attachment] = [*envelope.manifest, *envelope.attachments]
        listed = [e for e in named if e.content_id in inline or e.content_id in detached]
        first = {entry.content_id: entry for entry in reversed(listed)}
        entries = [first[key] for key in dict.fromkeys(entry.content_id for entry in listed)]
        files = []
        for entry in entries:
            name, start, sha256 = entry.attachment_name, content.size, None
            part = None if entry.content_id in inline else detached[entry.content_id]
            head, read = self._open_part(part) if part else inline[entry.content_id]
            written = part.digest if part else digests[entry.content_id]
            if is_zip_wrapped(head, name) and not is_attached_unchanged(entry.content_id, written):
                try:
                    sha256, part = content.append_unwrapped(unwrapper, read()), None
                except EnvelopeError as error:
                    is_zip = entry.content_type == "application/zip"
                    name = name_wrapper(name or "attachment", error, is_zip=is_zip)
            sha256 = sha256 or (part.digest if part else content.append(read()))
            files.append(
                UnpackedFile(
                    content_id=entry.content_id,
                    name=entry.attachment_name,
                    content_type=entry.content_type,
                    description=entry.description,
                    file_name=name or "",
                    digest=sha256,
                    size_bytes=part.size_bytes if part else content.size - start,
                    offset=None if part else start,
                )
            )
        names = make_safe_filenames([file.file_name for file in files])
        files = [replace(file, file_name=name) for file, name in zip(files, names, strict=True)]
        directory, now = installation.offices.current().directory, installation.now()
        codes = (envelope.sender.organ_id, *envelope.addresses)
        known = {str(code): found.name for code in codes if (found := directory.find(code, now))}
        return UnpackedPackage(envelope=envelope, office_names=known, files=files, content=content)

    def _open_part(
        self, part: PackageAttachmentRecord
    ) -> tuple[bytes, Callable[[], Iterator[bytes]]]:
        bodies = self._installation.bodies
        head = next(bodies.stream(part.digest, verify=False), b"")[:FILE_HEAD_BYTES]
        return head, lambda: bodies.stream(part.digest)
