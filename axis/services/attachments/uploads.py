"""Manage resumable attachment uploads, which survive a restart of the axis.

The database row of an upload is created before its file and outlives it for a while, so anything
left by a crash can be found and removed. Completing an upload is idempotent.
"""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import AsyncIterable, Collection, Mapping
from dataclasses import dataclass, replace
from datetime import datetime
from uuid import UUID, uuid4

import sqlalchemy as sa

from axis.errors import AxisError
from axis.services.attachments.errors import AttachmentMismatchError
from axis.services.attachments.reservations import UploadReservation, begin_upload
from axis.services.attachments.storage import StoredAttachment, record_stored_attachment
from axis.settings import DetachedAttachmentSettings
from axis.store.bodies import BodyStore, StoredBody
from axis.store.bodies.disk_space import DiskSpaceGuard
from axis.store.bodies.errors import UploadGoneError
from axis.store.bodies.store import UploadAppender
from axis.store.bodies.threads import enter_in_thread
from axis.store.detached_attachments import (
    UploadRecord,
    delete_upload_record,
    mark_upload_completed,
    select_upload,
    touch_upload,
    update_upload_size,
)
from axis.store.engine import transaction


@dataclass(frozen=True, slots=True, kw_only=True)
class UploadState:
    """The state of a resumable upload."""

    id: UUID
    offset: int  #: number of durable bytes; the next ones start here
    size_bytes: int | None  #: final size, if announced
    digest: bytes | None  #: SHA-256, if announced
    created_at: datetime
    metadata: str | None = None  #: the sender's text, returned unchanged
    is_complete: bool = False


def create_upload(
    engine: sa.Engine,
    bodies: BodyStore,
    *,
    system_id: str,
    settings: DetachedAttachmentSettings,
    now: datetime,
    size_bytes: int | None = None,
    expected: bytes | None = None,
    metadata: str | None = None,
) -> UploadState:
    """Start a resumable upload for an authenticated system.

    Args:
        engine: the database.
        bodies: the body store.
        system_id: the system that uploads.
        settings: the limits for detached attachments.
        now: the current time.
        size_bytes: the final size, if the sender knows it.
        expected: the SHA-256 of all bytes, if the sender knows it.
        metadata: text of the sender, returned unchanged.

    Raises:
        AxisError: ``part.too-large``: the announced size is over the limit.
        AxisError: ``part.too-many-waiting``: the system has too many unfinished uploads, or too
            many bytes of unreferenced attachments.
        BodyStoreFullError, DatabaseUnavailableError: it cannot be stored now; try again.
    """
    if size_bytes is not None and size_bytes > settings.part_bytes:
        raise AxisError("part.too-large", limit=settings.part_bytes, got=size_bytes)
    upload = UploadRecord(
        id=uuid4(),
        system_id=system_id,
        size_bytes=size_bytes,
        digest=expected,
        created_at=now,
        touched_at=now,
        metadata=metadata,
    )
    bodies.room.require_space()
    upload = begin_upload(engine, upload, settings, now)
    bodies.uploads.create(upload.id)
    return _to_upload_state(upload, 0)


def get_upload_state(
    engine: sa.Engine, bodies: BodyStore, *, system_id: str, upload_id: UUID
) -> UploadState:
    """Return the state of an upload.

    Raises:
        UploadGoneError: this system has no such upload.
        DatabaseUnavailableError: the database cannot be reached.
    """
    upload = _require_upload(engine, system_id, upload_id)
    if upload.completed is not None and bodies.has(upload.completed):
        return _to_upload_state(upload, bodies.get_size(upload.completed))
    return _to_upload_state(upload, bodies.uploads.size(upload_id))


async def append_upload(
    pieces: AsyncIterable[bytes],
    *,
    engine: sa.Engine,
    bodies: BodyStore,
    system_id: str,
    upload_id: UUID,
    offset: int,
    settings: DetachedAttachmentSettings,
    now: datetime,
    size_bytes: int | None = None,
) -> UploadState:
    """Append bytes to an upload, keeping what was received if the stream is interrupted.

    Args:
        pieces: the bytes from ``offset`` on.
        engine: the database.
        bodies: the body store.
        system_id: the system that uploads.
        upload_id: the upload.
        offset: the offset that the sender expects; it must match.
        settings: the limits for detached attachments.
        now: the current time.
        size_bytes: the final size, if the sender announces it only now.

    Raises:
        UploadGoneError: this system has no such upload.
        AxisError: ``part.upload-offset``: the upload has another offset; nothing was added.
        AxisError: ``part.upload-length``: another size was announced before; nothing was added.
        AxisError: ``part.upload-busy``: another call is writing to it.
        AxisError: ``part.too-large``: it would exceed the announced size or the limit.
        AxisError: ``part.too-many-waiting``: the system has exceeded its quota; append later.
        BodyStoreFullError, DatabaseUnavailableError: it cannot be stored now.
    """
    upload = await asyncio.to_thread(_require_upload, engine, system_id, upload_id)
    reservation = UploadReservation(engine, upload, settings, now)
    async with enter_in_thread(bodies.uploads.open_for_append(upload_id)) as file:
        position = file.tell()
        if position != offset:
            raise AxisError("part.upload-offset", expected=position, got=offset)
        if size_bytes is not None:
            if not position <= size_bytes <= settings.part_bytes:
                raise AxisError(
                    "part.too-large",
                    limit=min(size_bytes, settings.part_bytes),
                    got=max(size_bytes, position),
                )
            await reservation.ensure_capacity(size_bytes, most=size_bytes)
            # Store the size first, so that the sender need not repeat it after a disconnect.
            await asyncio.to_thread(_set_announced_size, engine, upload_id, size_bytes)
            upload = replace(upload, size_bytes=size_bytes)
        max_bytes = settings.part_bytes if upload.size_bytes is None else upload.size_bytes
        async for piece in pieces:
            if position + len(piece) > max_bytes:
                raise AxisError("part.too-large", limit=max_bytes, got=position + len(piece))
            await reservation.ensure_capacity(position + len(piece), most=max_bytes)
            await asyncio.to_thread(_write_chunk, file, piece, bodies.room)
            position += len(piece)
    await asyncio.to_thread(_mark_upload_active, engine, upload_id, now)
    return _to_upload_state(upload, position)


def complete_upload(
    engine: sa.Engine,
    bodies: BodyStore,
    *,
    system_id: str,
    upload_id: UUID,
    now: datetime,
    expected: bytes | None = None,
    also: Collection[str] = (),
) -> StoredAttachment:
    """Complete a resumable upload and store the result as an attachment.

    The operation is idempotent. The stored bytes are read once to compute their digest.

    Args:
        engine: the database.
        bodies: the body store.
        system_id: the system that uploads.
        upload_id: the upload.
        now: the current time.
        expected: the SHA-256 of all bytes, if the sender did not announce it at the start.
        also: ``sha384`` or ``sha512``, if the envelope refers to the attachment by that digest.

    Raises:
        UploadGoneError: this system has no such upload.
        AxisError: ``part.upload-offset``: there are fewer bytes than announced; append the rest.
        AxisError: ``part.upload-busy``: another call is writing to it.
        AttachmentMismatchError: the digest is not the announced one; the upload is discarded.
        BodyStoreFullError, DatabaseUnavailableError: it cannot be stored now; complete it again.
    """
    upload = _require_upload(engine, system_id, upload_id)
    wanted = expected if expected is not None else upload.digest
    try:
        with bodies.uploads.finish_upload(upload_id, also=also) as (stored, digests):
            if upload.size_bytes is not None and stored.size_bytes != upload.size_bytes:
                raise AxisError(
                    "part.upload-offset", expected=stored.size_bytes, got=upload.size_bytes
                )
            if wanted is not None and stored.digest != wanted:
                raise AttachmentMismatchError(expected=wanted.hex(), got=stored.digest.hex())
            # 1. Record the digest before the file is renamed to it. After a crash the file has its
            #    old or its new name; completing again finds it under either.
            with transaction(engine) as connection:
                mark_upload_completed(connection, upload_id, stored.digest, at=now)
    except AttachmentMismatchError:
        cancel_upload(engine, bodies, system_id=system_id, upload_id=upload_id)
        raise
    except UploadGoneError:
        if upload.completed is None or not bodies.has(upload.completed):
            raise
        stored, digests = _rehash_completed_upload(bodies, upload.completed, also)
    # 2. The bytes are stored under their digest. Record them as this system's attachment.
    return record_stored_attachment(engine, system_id, stored, digests, now)


def cancel_upload(engine: sa.Engine, bodies: BodyStore, *, system_id: str, upload_id: UUID) -> None:
    """Discard an upload.

    Raises:
        UploadGoneError: this system has no such upload.
        DatabaseUnavailableError: the database cannot be reached.
    """
    _require_upload(engine, system_id, upload_id)
    bodies.uploads.remove(upload_id)
    with transaction(engine) as connection:
        delete_upload_record(connection, upload_id)


def _rehash_completed_upload(
    bodies: BodyStore, digest: bytes, also: Collection[str]
) -> tuple[StoredBody, Mapping[str, bytes]]:
    """Recompute a completed upload's size and digests when the client retries."""
    hashers = {name: hashlib.new(name) for name in also}
    size = 0
    for piece in bodies.stream(digest):
        size += len(piece)
        for hasher in hashers.values():
            hasher.update(piece)
    digests = {name: hasher.digest() for name, hasher in hashers.items()}
    return StoredBody(digest=digest, size_bytes=size), digests


def _write_chunk(file: UploadAppender, piece: bytes, room: DiskSpaceGuard) -> None:
    room.require_space()
    view = memoryview(piece)
    while view:
        view = view[file.write(view) :]


def _require_upload(engine: sa.Engine, system_id: str, upload_id: UUID) -> UploadRecord:
    with transaction(engine) as connection:
        upload = select_upload(connection, upload_id, system_id)
    if upload is None:
        raise UploadGoneError(upload_id=str(upload_id))
    return upload


def _set_announced_size(engine: sa.Engine, upload_id: UUID, size_bytes: int) -> None:
    with transaction(engine) as connection:
        if not update_upload_size(connection, upload_id, size_bytes):
            raise AxisError("part.upload-length", got=size_bytes)


def _mark_upload_active(engine: sa.Engine, upload_id: UUID, now: datetime) -> None:
    with transaction(engine) as connection:
        touch_upload(connection, upload_id, at=now)


def _to_upload_state(upload: UploadRecord, offset: int) -> UploadState:
    return UploadState(
        id=upload.id,
        offset=offset,
        size_bytes=upload.size_bytes,
        digest=upload.digest,
        created_at=upload.created_at,
        metadata=upload.metadata,
        is_complete=upload.completed is not None,
    )
