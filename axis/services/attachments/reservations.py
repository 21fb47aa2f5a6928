"""Reserve storage for attachments before writing them, so that no system exceeds its quota.

A system's usage is the size of its unreferenced attachments plus the bytes that its uploads have
reserved. An upload of known size reserves that size at the start. Other uploads reserve more as
they grow.
"""

from __future__ import annotations

import asyncio
import time
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.errors import AxisError
from axis.settings import DetachedAttachmentSettings
from axis.store.detached_attachments import (
    UploadRecord,
    count_reserved_bytes,
    count_unreferenced_bytes,
    count_uploads,
    delete_expired_uploads,
    insert_upload,
    lock_upload_quota,
    update_reserved_bytes,
)
from axis.store.engine import transaction

#: An upload of unknown size reserves this many bytes in advance.
RESERVE_AHEAD_BYTES: Final = 16 * 1024 * 1024
#: The reservation of a single-request upload expires this long after its last renewal.
RESERVATION_LEASE: Final = timedelta(minutes=10)
_RENEW_AFTER_S: Final = RESERVATION_LEASE.total_seconds() / 2


class UploadReservation:
    """A storage reservation for one upload.

    An instance must be used by only one task.
    """

    def __init__(
        self,
        engine: sa.Engine,
        upload: UploadRecord,
        settings: DetachedAttachmentSettings,
        now: datetime,
    ) -> None:
        self._engine = engine
        self._upload = upload
        self._settings = settings
        self._now = now
        self._bytes = upload.reserved_bytes
        self._began = self._renewed = time.monotonic()

    async def ensure_capacity(self, size_bytes: int, *, most: int) -> None:
        """Extend the reservation to at least ``size_bytes``.

        Additional space may be reserved in advance, up to ``most`` bytes in total.

        Raises:
            AxisError: ``part.too-many-waiting``: the system has exceeded its quota.
            DatabaseUnavailableError: the database cannot be reached.
        """
        is_old = time.monotonic() - self._renewed > _RENEW_AFTER_S
        if size_bytes > self._bytes or (is_old and self._upload.expires_at is not None):
            requested_bytes = max(self._bytes, min(size_bytes + RESERVE_AHEAD_BYTES, most))
            self._bytes = await asyncio.to_thread(self._reserve, size_bytes, requested_bytes)
            self._renewed = time.monotonic()

    def _reserve(self, min_bytes: int, requested_bytes: int) -> int:
        now = self._now + timedelta(seconds=time.monotonic() - self._began)
        expires_at = now + RESERVATION_LEASE if self._upload.expires_at is not None else None
        with transaction(self._engine) as connection:
            granted = _compute_granted_bytes(
                connection, self._upload, self._settings, min_bytes, requested_bytes, now
            )
            update_reserved_bytes(connection, self._upload.id, granted, expires_at=expires_at)
        return granted


def begin_upload(
    engine: sa.Engine, upload: UploadRecord, settings: DetachedAttachmentSettings, now: datetime
) -> UploadRecord:
    """Record an upload, reserve its size if known, and return the stored record.

    Raises:
        AxisError: ``part.too-many-waiting``: the system has too many pending bytes or uploads.
        DatabaseUnavailableError: the database cannot be reached.
    """
    size_bytes = upload.size_bytes or 0
    with transaction(engine) as connection:
        granted = _compute_granted_bytes(
            connection, upload, settings, max(1, size_bytes), size_bytes, now
        )
        got = count_uploads(connection, upload.system_id)
        if upload.expires_at is None and got >= settings.uploads:
            raise AxisError(
                "part.too-many-waiting", got=f"{got} uploads", limit=f"{settings.uploads} uploads"
            )
        delete_expired_uploads(connection, upload.system_id, now=now)
        recorded = replace(upload, reserved_bytes=granted)
        insert_upload(connection, recorded)
    return recorded


def _compute_granted_bytes(
    connection: sa.Connection,
    upload: UploadRecord,
    settings: DetachedAttachmentSettings,
    min_bytes: int,
    requested_bytes: int,
    now: datetime,
) -> int:
    """Return how many of the requested bytes fit within the system's upload quota."""
    lock_upload_quota(connection, upload.system_id)
    used_bytes = count_unreferenced_bytes(connection, upload.system_id)
    used_bytes += count_reserved_bytes(connection, upload.system_id, besides=upload.id, now=now)
    if used_bytes + min_bytes > settings.waiting_bytes:
        raise AxisError(
            "part.too-many-waiting", got=f"{used_bytes} B", limit=f"{settings.waiting_bytes} B"
        )
    return min(requested_bytes, settings.waiting_bytes - used_bytes)
