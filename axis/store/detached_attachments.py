"""Store detached attachments, their uploads and the packages that refer to them.

A system can refer only to attachments that it uploaded itself, so guessing a digest gives no
access.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.store.bulk import build_upsert, insert_rows
from axis.store.tables.delivery import PACKAGE
from axis.store.tables.delivery_tracking import BODY_PURGE
from axis.store.tables.detached_attachments import PACKAGE_PART, PART, PART_UPLOAD

#: Name of a digest in a signature → its column.
_DIGEST_COLUMNS: Final = {"sha256": PART.c.digest, "sha384": PART.c.sha384, "sha512": PART.c.sha512}


@dataclass(frozen=True, slots=True, kw_only=True)
class DetachedAttachmentRecord:
    """An attachment that a system uploaded separately from its package.

    Its content is in the body store.
    """

    system_id: str
    digest: bytes  #: SHA-256 of the exact bytes (32 bytes)
    size_bytes: int
    received_at: datetime
    sha384: bytes | None = None
    sha512: bytes | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageAttachmentRecord:
    """A separately uploaded attachment that belongs to an accepted package."""

    package_id: UUID
    content_id: str  #: without ``cid:``
    position: int
    name: str | None  #: as signed in the envelope; for display, never used as a path
    content_type: str | None  #: as declared; unreliable
    digest: bytes  #: SHA-256 of the exact bytes (32 bytes)
    size_bytes: int


def save_detached_attachment(connection: sa.Connection, part: DetachedAttachmentRecord) -> None:
    """Record that a system uploaded an attachment.

    Uploading the same attachment again refreshes its timestamps.
    """
    new = build_upsert(connection, PART).values(
        system_id=part.system_id,
        digest=part.digest,
        size_bytes=part.size_bytes,
        received_at=part.received_at,
        used_at=part.received_at,
        sha384=part.sha384,
        sha512=part.sha512,
    )
    connection.execute(
        new.on_conflict_do_update(
            index_elements=["system_id", "digest"],
            set_={
                "received_at": new.excluded.received_at,
                "used_at": new.excluded.used_at,
                "sha384": sa.func.coalesce(new.excluded.sha384, PART.c.sha384),
                "sha512": sa.func.coalesce(new.excluded.sha512, PART.c.sha512),
                "ended_at": None,
            },
        )
    )


def find_uploaded_attachments(
    connection: sa.Connection,
    system_id: str,
    wanted: Collection[tuple[str, bytes]],
    *,
    now: datetime | None = None,
) -> Mapping[tuple[str, bytes], DetachedAttachmentRecord]:
    """Look up a system's uploaded attachments by hash algorithm and digest.

    Args:
        connection: the transaction.
        system_id: the system whose package refers to the attachments.
        wanted: pairs of algorithm (``sha256``, ``sha384``, ``sha512``) and digest.
        now: if given, mark the found attachments as used at this time, which delays their clean-up.
    """
    found: dict[tuple[str, bytes], DetachedAttachmentRecord] = {}
    for name, column in _DIGEST_COLUMNS.items():
        digests = [digest for kind, digest in wanted if kind == name]
        if not digests:
            continue
        query = sa.select(PART).where(
            PART.c.system_id == system_id, column.in_(digests), PART.c.ended_at.is_(None)
        )
        for row in connection.execute(query):
            found[name, getattr(row, column.name)] = _row_to_attachment(row)
    if found and now is not None:
        connection.execute(
            sa.update(PART)
            .where(
                PART.c.system_id == system_id,
                PART.c.digest.in_({attachment.digest for attachment in found.values()}),
                PART.c.ended_at.is_(None),
            )
            .values(used_at=now)
        )
    return found


def count_unreferenced_bytes(connection: sa.Connection, system_id: str) -> int:
    """Return the total size of a system's attachments that no package refers to."""
    query = sa.select(sa.func.coalesce(sa.func.sum(PART.c.size_bytes), 0)).where(
        PART.c.system_id == system_id, PART.c.ended_at.is_(None), ~_build_referenced_filter()
    )
    return int(connection.scalar(query) or 0)


def insert_package_attachments(
    connection: sa.Connection, parts: Sequence[PackageAttachmentRecord]
) -> None:
    """Record the detached attachments that accepted packages refer to."""
    insert_rows(
        connection,
        PACKAGE_PART,
        [
            {name: getattr(attachment, name) for name in PackageAttachmentRecord.__slots__}
            for attachment in parts
        ],
    )


def select_detached_attachments(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> Mapping[UUID, list[PackageAttachmentRecord]]:
    """Return the detached attachments of packages, in manifest order."""
    query = (
        sa.select(PACKAGE_PART)
        .where(PACKAGE_PART.c.package_id.in_(package_ids))
        .order_by(PACKAGE_PART.c.package_id, PACKAGE_PART.c.position)
    )
    found: dict[UUID, list[PackageAttachmentRecord]] = {}
    for row in connection.execute(query):
        attachment = PackageAttachmentRecord(**row._asdict())
        found.setdefault(attachment.package_id, []).append(attachment)
    return found


# --- clean-up --------------------------------------------------------------------------------


def expire_unused_attachments(
    connection: sa.Connection, *, before: datetime, now: datetime, limit: int
) -> int:
    """Expire unreferenced attachments that were last used before a cutoff, and return the count.

    Packages can no longer refer to expired attachments, and their files can be deleted.
    """
    chosen = (
        sa.select(PART.c.system_id, PART.c.digest)
        .where(PART.c.ended_at.is_(None), PART.c.used_at < before, ~_build_referenced_filter())
        .order_by(PART.c.used_at)
        .limit(limit)
    )
    rows = list(connection.execute(chosen))
    for row in rows:
        connection.execute(
            sa.update(PART)
            .where(
                PART.c.system_id == row.system_id,
                PART.c.digest == row.digest,
                PART.c.used_at < before,
            )
            .values(ended_at=now)
        )
    return len(rows)


def list_expired_attachments(
    connection: sa.Connection, *, after: tuple[str, bytes] | None, limit: int
) -> list[tuple[str, bytes, bool]]:
    """Return the expired attachments, each with a flag that says if its content is still in use."""
    other = PART.alias("other")
    query = (
        sa.select(
            PART.c.system_id,
            PART.c.digest,
            sa.or_(
                sa.exists().where(
                    other.c.digest == PART.c.digest,
                    other.c.system_id != PART.c.system_id,
                    other.c.ended_at.is_(None),
                ),
                sa.exists().where(PACKAGE.c.digest == PART.c.digest, ~_build_purged_filter()),
            ).label("needed"),
        )
        .where(PART.c.ended_at.is_not(None))
        .order_by(PART.c.system_id, PART.c.digest)
        .limit(limit)
    )
    if after is not None:
        query = query.where(sa.tuple_(PART.c.system_id, PART.c.digest) > sa.tuple_(*after))
    return [(row.system_id, row.digest, row.needed) for row in connection.execute(query)]


def delete_expired_attachment(connection: sa.Connection, system_id: str, digest: bytes) -> None:
    """Delete the row of an expired attachment, unless it has been uploaded again.

    The caller has already deleted the attachment's file.
    """
    connection.execute(
        sa.delete(PART).where(
            PART.c.system_id == system_id,
            PART.c.digest == digest,
            PART.c.ended_at.is_not(None),
        )
    )


def list_unpurged_attachments(
    connection: sa.Connection, last: tuple[UUID, str] | None, *, limit: int
) -> list[PackageAttachmentRecord]:
    """Return a page of the detached attachments whose packages have not been purged.

    They are sorted by package ID and content ID.
    """
    key = sa.tuple_(PACKAGE_PART.c.package_id, PACKAGE_PART.c.content_id)
    purged = sa.exists().where(BODY_PURGE.c.package_id == PACKAGE_PART.c.package_id)
    query = sa.select(PACKAGE_PART).where(~purged)
    if last is not None:
        bounds = (
            sa.literal(last[0], PACKAGE_PART.c.package_id.type),
            sa.literal(last[1], PACKAGE_PART.c.content_id.type),
        )
        query = query.where(key > sa.tuple_(*bounds))
    query = query.order_by(PACKAGE_PART.c.package_id, PACKAGE_PART.c.content_id).limit(limit)
    return [PackageAttachmentRecord(**row._asdict()) for row in connection.execute(query)]


def _build_referenced_filter() -> sa.ColumnElement[bool]:
    """Build an SQL condition for attachments that a package still refers to.

    Only unpurged packages from the system that uploaded the attachment count.
    """
    return (
        sa.exists()
        .where(PACKAGE_PART.c.digest == PART.c.digest)
        .where(PACKAGE.c.id == PACKAGE_PART.c.package_id, PACKAGE.c.system_id == PART.c.system_id)
        .where(~_build_purged_filter())
    )


def _build_purged_filter() -> sa.ColumnElement[bool]:
    return sa.exists().where(BODY_PURGE.c.package_id == PACKAGE.c.id)


def _row_to_attachment(row: sa.Row[Any]) -> DetachedAttachmentRecord:
    return DetachedAttachmentRecord(
        **{name: getattr(row, name) for name in DetachedAttachmentRecord.__slots__}
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class UploadRecord:
    """A resumable or single-request upload of an attachment."""

    id: UUID
    system_id: str
    size_bytes: int | None  #: final size, if announced
    digest: bytes | None  #: SHA-256, if announced
    completed: bytes | None = None  #: SHA-256 of the bytes, once it is completed
    created_at: datetime
    touched_at: datetime
    metadata: str | None = None  #: as supplied by the sender
    reserved_bytes: int = 0
    expires_at: datetime | None = None  #: for a single-request upload, whose process may die


def lock_upload_quota(connection: sa.Connection, system_id: str) -> None:
    """Lock a system's upload quota until the end of the transaction."""
    if connection.dialect.name == "postgresql":  # SQLite has one writer at a time
        key = sa.func.hashtext(f"waiting bytes of {system_id}")
        connection.execute(sa.select(sa.func.pg_advisory_xact_lock(key)))


def count_reserved_bytes(
    connection: sa.Connection, system_id: str, *, besides: UUID, now: datetime
) -> int:
    """Return the number of bytes reserved by a system's other unfinished uploads."""
    c = PART_UPLOAD.c
    query = sa.select(sa.func.coalesce(sa.func.sum(c.reserved_bytes), 0)).where(
        c.system_id == system_id,
        c.completed.is_(None),
        c.id != besides,
        sa.or_(c.expires_at.is_(None), c.expires_at > now),
    )
    return int(connection.scalar(query) or 0)


def update_reserved_bytes(
    connection: sa.Connection, upload_id: UUID, size_bytes: int, *, expires_at: datetime | None
) -> None:
    """Record how many bytes an upload has reserved."""
    connection.execute(
        sa.update(PART_UPLOAD)
        .where(PART_UPLOAD.c.id == upload_id)
        .values(reserved_bytes=size_bytes, expires_at=expires_at)
    )


def delete_expired_uploads(connection: sa.Connection, system_id: str, *, now: datetime) -> None:
    """Delete a system's expired single-request uploads.

    Such uploads are left behind when the process that handled them dies.
    """
    expired = sa.and_(PART_UPLOAD.c.system_id == system_id, PART_UPLOAD.c.expires_at <= now)
    connection.execute(sa.delete(PART_UPLOAD).where(expired))


def insert_upload(connection: sa.Connection, upload: UploadRecord) -> None:
    """Insert a new upload."""
    values = {name: getattr(upload, name) for name in UploadRecord.__slots__}
    connection.execute(sa.insert(PART_UPLOAD).values(values))


def select_upload(
    connection: sa.Connection, upload_id: UUID, system_id: str
) -> UploadRecord | None:
    """Return one of a system's uploads by ID, or None if there is no such upload."""
    query = sa.select(PART_UPLOAD).where(
        PART_UPLOAD.c.id == upload_id, PART_UPLOAD.c.system_id == system_id
    )
    row = connection.execute(query).first()
    return UploadRecord(**row._asdict()) if row else None


def count_uploads(connection: sa.Connection, system_id: str) -> int:
    """Count a system's unfinished resumable uploads."""
    query = sa.select(sa.func.count()).where(
        PART_UPLOAD.c.system_id == system_id,
        PART_UPLOAD.c.completed.is_(None),
        PART_UPLOAD.c.expires_at.is_(None),
    )
    return int(connection.scalar(query) or 0)


def update_upload_size(connection: sa.Connection, upload_id: UUID, size_bytes: int) -> bool:
    """Record an upload's final size.

    Return False if a different size was already announced.
    """
    announced = PART_UPLOAD.c.size_bytes
    result = connection.execute(
        sa.update(PART_UPLOAD)
        .where(PART_UPLOAD.c.id == upload_id)
        .where(announced.is_(None) | (announced == size_bytes))
        .values(size_bytes=size_bytes)
    )
    return result.rowcount == 1


def touch_upload(connection: sa.Connection, upload_id: UUID, *, at: datetime) -> None:
    """Record the time at which bytes were last added to an upload."""
    connection.execute(
        sa.update(PART_UPLOAD).where(PART_UPLOAD.c.id == upload_id).values(touched_at=at)
    )


def mark_upload_completed(
    connection: sa.Connection, upload_id: UUID, digest: bytes, *, at: datetime
) -> None:
    """Record the digest of a completed upload."""
    connection.execute(
        sa.update(PART_UPLOAD)
        .where(PART_UPLOAD.c.id == upload_id)
        .values(completed=digest, touched_at=at)
    )


def delete_upload_record(connection: sa.Connection, upload_id: UUID) -> None:
    """Delete an upload's database row."""
    connection.execute(sa.delete(PART_UPLOAD).where(PART_UPLOAD.c.id == upload_id))


def list_idle_uploads(connection: sa.Connection, *, before: datetime, limit: int) -> list[UUID]:
    """Return the IDs of the uploads that have been idle since ``before``."""
    query = (
        sa.select(PART_UPLOAD.c.id)
        .where(PART_UPLOAD.c.touched_at < before)
        .order_by(PART_UPLOAD.c.touched_at)
        .limit(limit)
    )
    return list(connection.scalars(query))
