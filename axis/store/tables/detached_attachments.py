"""Tables for separately uploaded attachments, their uploads, and the packages that use them."""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.tables.base import METADATA, DigestType, UtcTimestamp

#: One row for each attachment and system that uploaded it; systems have separate rows.
PART = sa.Table(
    "part",
    METADATA,
    sa.Column("system_id", sa.String(64), primary_key=True),
    sa.Column("digest", DigestType, primary_key=True),  # SHA-256 of the exact bytes
    sa.Column("size_bytes", sa.BigInteger, nullable=False),
    sa.Column("received_at", UtcTimestamp, nullable=False),  # the last upload
    sa.Column("used_at", UtcTimestamp, nullable=False),  # the last upload or reference by a package
    sa.Column("sha384", sa.LargeBinary(48)),  # only if the system requested it
    sa.Column("sha512", sa.LargeBinary(64)),
    sa.Column("ended_at", UtcTimestamp),  # when it expired; its file may then be deleted
    sa.Index("ix_part_digest", "digest"),
    sa.Index("ix_part_used_at", "used_at"),
)

#: One row for each recent upload; until it is completed, its bytes are in a separate file.
PART_UPLOAD = sa.Table(
    "part_upload",
    METADATA,
    sa.Column("id", sa.Uuid, primary_key=True),
    sa.Column("system_id", sa.String(64), nullable=False),
    sa.Column("size_bytes", sa.BigInteger),  # if announced
    sa.Column("digest", DigestType),  # if announced
    sa.Column("completed", DigestType),  # SHA-256 of the bytes, once it is completed
    sa.Column("created_at", UtcTimestamp, nullable=False),
    sa.Column("touched_at", UtcTimestamp, nullable=False),
    sa.Column("metadata", sa.Text),  # as the sender wrote it (tus: Upload-Metadata)
    sa.Column("reserved_bytes", sa.BigInteger, nullable=False, server_default="0"),
    sa.Column("expires_at", UtcTimestamp),  # for a single-request upload, whose process may die
    sa.Index("ix_part_upload_system_id", "system_id"),
    sa.Index("ix_part_upload_touched_at", "touched_at"),
)

#: One row for each separately uploaded attachment of an accepted package; it stays after a purge.
PACKAGE_PART = sa.Table(
    "package_part",
    METADATA,
    sa.Column("package_id", sa.Uuid, sa.ForeignKey("package.id"), primary_key=True),
    sa.Column("content_id", sa.String(255), primary_key=True),  # without ``cid:``
    sa.Column("position", sa.SmallInteger, nullable=False),  # in the manifest, from 0
    sa.Column("name", sa.Text),  # as the envelope signs it; never a path
    sa.Column("content_type", sa.Text),
    sa.Column("digest", DigestType, nullable=False, index=True),
    sa.Column("size_bytes", sa.BigInteger, nullable=False),
)
