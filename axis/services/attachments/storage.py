"""Store a detached attachment from a stream without buffering it, and look it up."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import AsyncIterable, Collection, Mapping
from contextlib import suppress
from dataclasses import dataclass
from datetime import datetime
from uuid import uuid4

import sqlalchemy as sa

from axis.errors import AxisError
from axis.services.attachments.errors import AttachmentMismatchError
from axis.services.attachments.reservations import (
    RESERVATION_LEASE,
    UploadReservation,
    begin_upload,
)
from axis.settings import DetachedAttachmentSettings
from axis.store.bodies import BodyStore, StoredBody
from axis.store.detached_attachments import (
    DetachedAttachmentRecord,
    UploadRecord,
    delete_upload_record,
    find_uploaded_attachments,
    save_detached_attachment,
)
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredAttachment:
    """A stored attachment that the uploading system can reference in its packages."""

    digest: bytes  #: SHA-256 of the exact bytes (32 bytes)
    size_bytes: int


async def store_attachment(
    pieces: AsyncIterable[bytes],
    *,
    system_id: str,
    engine: sa.Engine,
    bodies: BodyStore,
    settings: DetachedAttachmentSettings,
    now: datetime,
    size_bytes: int | None = None,
    expected: bytes | None = None,
    also: Collection[str] = (),
) -> StoredAttachment:
    """Store an attachment that a registered system uploads separately from its package.

    The caller must have authenticated the system. The operation is idempotent.

    Args:
        pieces: the decoded bytes of the attachment, in pieces of any size.
        system_id: the system that uploads it.
        engine: the database.
        bodies: the body store.
        settings: the limits for detached attachments.
        now: the current time.
        size_bytes: the size that the sender announced, if any.
        expected: the SHA-256 that the sender announced, if any.
        also: ``sha384`` or ``sha512``, if the envelope refers to the attachment by that digest.

    Raises:
        AxisError: ``part.too-large``: it is over the size limit; the rest of it was not read.
        AttachmentMismatchError: its digest differs from the announced digest; nothing is stored.
        AxisError: ``part.too-many-waiting``: the system has too many bytes of unreferenced
            attachments.
        BodyStoreFullError, DatabaseUnavailableError: it cannot be stored now; upload it again.
    """
    upload = UploadRecord(
        id=uuid4(),
        system_id=system_id,
        size_bytes=size_bytes,
        digest=expected,
        created_at=now,
        touched_at=now,
        expires_at=now + RESERVATION_LEASE,
    )
    # 1. Reserve its bytes. After a crash the reservation expires by itself.
    upload = await asyncio.to_thread(begin_upload, engine, upload, settings, now)
    try:
        # 2. Store the bytes. A crash leaves a file that nothing refers to.
        reservation = UploadReservation(engine, upload, settings, now)
        stored, digests = await _receive_body(pieces, bodies, reservation, settings, expected, also)
        # 3. Record which system uploaded it.
        return await asyncio.to_thread(
            record_stored_attachment, engine, system_id, stored, digests, now
        )
    finally:
        with suppress(DatabaseUnavailableError):
            await asyncio.to_thread(_release_reservation, engine, upload)


async def _receive_body(
    pieces: AsyncIterable[bytes],
    bodies: BodyStore,
    reservation: UploadReservation,
    settings: DetachedAttachmentSettings,
    expected: bytes | None,
    also: Collection[str],
) -> tuple[StoredBody, Mapping[str, bytes]]:
    hashers = {name: hashlib.new(name) for name in also}
    with await asyncio.to_thread(bodies.create_writer) as writer:
        async for piece in pieces:
            size = writer.size_bytes + len(piece)
            if size > settings.part_bytes:
                raise AxisError("part.too-large", limit=settings.part_bytes, got=size)
            await reservation.ensure_capacity(size, most=settings.part_bytes)
            await asyncio.to_thread(writer.write, piece)
            for hasher in hashers.values():
                hasher.update(piece)
        if expected is not None and writer.digest != expected:
            raise AttachmentMismatchError(expected=expected.hex(), got=writer.digest.hex())
        stored = await asyncio.to_thread(writer.commit)
    return stored, {name: hasher.digest() for name, hasher in hashers.items()}


def _release_reservation(engine: sa.Engine, upload: UploadRecord) -> None:
    with transaction(engine) as connection:
        delete_upload_record(connection, upload.id)


def find_attachment(engine: sa.Engine, system_id: str, digest: bytes) -> StoredAttachment | None:
    """Return the attachment with this SHA-256 if the system has uploaded it, or None.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    wanted = ("sha256", digest)
    with transaction(engine) as connection:
        attachment = find_uploaded_attachments(connection, system_id, [wanted]).get(wanted)
    return StoredAttachment(digest=digest, size_bytes=attachment.size_bytes) if attachment else None


def record_stored_attachment(
    engine: sa.Engine,
    system_id: str,
    stored: StoredBody,
    digests: Mapping[str, bytes],
    now: datetime,
) -> StoredAttachment:
    """Create the database record for an uploaded attachment and return the attachment.

    ``digests`` maps algorithms to the additional digests by which an envelope may refer to it.
    """
    attachment = DetachedAttachmentRecord(
        system_id=system_id,
        digest=stored.digest,
        size_bytes=stored.size_bytes,
        received_at=now,
        sha384=digests.get("sha384"),
        sha512=digests.get("sha512"),
    )
    with transaction(engine) as connection:
        save_detached_attachment(connection, attachment)
    return StoredAttachment(digest=stored.digest, size_bytes=stored.size_bytes)
