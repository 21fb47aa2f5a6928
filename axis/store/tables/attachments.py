"""Tables for the attachments of accepted packages, their signature reports, and blocked files."""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.tables.base import METADATA, DigestType, UtcTimestamp, add_index

#: One row for each inline or detached attachment of an accepted package; it stays after a purge.
PACKAGE_ATTACHMENT = sa.Table(
    "package_attachment",
    METADATA,
    sa.Column("package_id", sa.Uuid, primary_key=True),
    sa.Column("position", sa.SmallInteger, primary_key=True),  # from 0, inline attachments first
    sa.Column("content_id", sa.Text, nullable=False),
    sa.Column("name", sa.Text),
    sa.Column("digest", DigestType, nullable=False, index=True),
    sa.Column("size_bytes", sa.BigInteger),  # null in packages from before this table existed
    sa.Column("finding", sa.String(64)),
    sa.Column("finding_detail", sa.Text),
    sa.Column("quarantined", sa.Boolean, nullable=False),
    sa.Column("check_due_at", UtcTimestamp),  # null: not a PDF file, or its report is final
    sa.Column("report_id", DigestType),
)
add_index(
    PACKAGE_ATTACHMENT,
    "ix_package_attachment_due",
    "check_due_at",
    where="check_due_at is not null",
)

#: One row for each file inside an attached ZIP file.
ARCHIVE_MEMBER = sa.Table(
    "archive_member",
    METADATA,
    sa.Column("digest", DigestType, primary_key=True),
    sa.Column("archive_digest", DigestType, primary_key=True),
)

#: One row for each result of checking a PDF file; the ledger refers to it, so it never changes.
SIGNATURE_REPORT = sa.Table(
    "signature_report",
    METADATA,
    sa.Column("id", DigestType, primary_key=True),  # SHA-256 of ``report``
    sa.Column("digest", DigestType, nullable=False, index=True),  # of the file
    sa.Column("checked_at", UtcTimestamp, nullable=False),
    sa.Column("status", sa.String(16), nullable=False),
    sa.Column("report", sa.LargeBinary, nullable=False),  # JSON
)

#: The certificates, CRLs and OCSP responses that signature reports rely on.
SIGNATURE_EVIDENCE = sa.Table(
    "signature_evidence",
    METADATA,
    sa.Column("digest", DigestType, primary_key=True),
    sa.Column("kind", sa.String(8), nullable=False),  # the file extension: cer, crl or ors
    sa.Column("der", sa.LargeBinary, nullable=False),
)

BLOCKED_FILE = sa.Table(
    "blocked_file",
    METADATA,
    sa.Column("digest", DigestType, primary_key=True),
    sa.Column("at", UtcTimestamp, nullable=False),
    sa.Column("who", sa.String(255), nullable=False),
    sa.Column("why", sa.Text, nullable=False),
)

#: One row if the installation was in use before attachments were inspected; none if it is newer.
ATTACHMENT_UPGRADE = sa.Table(
    "attachment_upgrade",
    METADATA,
    sa.Column("at", UtcTimestamp, primary_key=True),
)
