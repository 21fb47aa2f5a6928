"""Tables for certificates, the offices they may sign for, revocation and signature policies."""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.tables.base import METADATA, DigestType, SerialType, UtcTimestamp

#: One row; a change of the registry updates it first, which serialises changes.
TRUST_VERSION = sa.Table(
    "trust_version",
    METADATA,
    sa.Column("id", sa.SmallInteger, primary_key=True, autoincrement=False),
    sa.Column("version", sa.BigInteger, nullable=False),
    sa.CheckConstraint("id = 1", name="one_row"),
)

#: Certificates are never deleted: packages of years ago were signed with them.
CERTIFICATE = sa.Table(
    "certificate",
    METADATA,
    sa.Column("sha256", DigestType, primary_key=True),
    sa.Column("spki_sha256", DigestType, nullable=False, index=True),
    sa.Column("der", sa.LargeBinary, nullable=False),
    sa.Column("subject", sa.Text, nullable=False),
    sa.Column("issuer", sa.Text, nullable=False),
    sa.Column("serial", sa.String(64), nullable=False),
    sa.Column("not_before", UtcTimestamp, nullable=False),
    sa.Column("not_after", UtcTimestamp, nullable=False, index=True),
    sa.Column("registered_at", UtcTimestamp, nullable=False),
    sa.Column("revoked_at", UtcTimestamp),
    sa.Column("revocation_reason", sa.Text),
)

CERTIFICATE_BINDING = sa.Table(
    "certificate_binding",
    METADATA,
    sa.Column("id", SerialType, primary_key=True),
    sa.Column(
        "certificate_sha256", DigestType, sa.ForeignKey("certificate.sha256"), nullable=False
    ),
    sa.Column("office_id", sa.String(64), nullable=False, index=True),
    sa.Column("valid_from", UtcTimestamp, nullable=False),
    sa.Column("valid_to", UtcTimestamp),
    sa.UniqueConstraint("certificate_sha256", "office_id", "valid_from"),
    sa.CheckConstraint("valid_to is null or valid_from < valid_to", name="validity"),
)

#: One row. A writer increments a counter first, which locks the row, so versions commit in order.
REVOCATION_VERSION = sa.Table(
    "revocation_version",
    METADATA,
    sa.Column("id", sa.SmallInteger, primary_key=True, autoincrement=False),
    sa.Column("crls", sa.BigInteger, nullable=False),
    sa.Column("responses", sa.BigInteger, nullable=False),
    sa.CheckConstraint("id = 1", name="one_row"),
)

#: The newest CRL from each configured URL.
REVOCATION_LIST = sa.Table(
    "revocation_list",
    METADATA,
    sa.Column("url", sa.Text, primary_key=True),
    sa.Column("version", sa.BigInteger, nullable=False),
    sa.Column("next_update", UtcTimestamp, nullable=False),
    sa.Column("der", sa.LargeBinary, nullable=False),
)

#: The newest OCSP response about each certificate, whether it is registered or not.
OCSP_RESPONSE = sa.Table(
    "ocsp_response",
    METADATA,
    sa.Column("certificate_sha256", DigestType, primary_key=True),
    sa.Column("serial", sa.Text, nullable=False),  # hexadecimal
    sa.Column("version", sa.BigInteger, nullable=False, index=True),
    sa.Column("this_update", UtcTimestamp, nullable=False),
    sa.Column("next_update", UtcTimestamp, nullable=False),
    sa.Column("refresh_at", UtcTimestamp, nullable=False),
    sa.Column("der", sa.LargeBinary, nullable=False),
)

#: Exceptions for weak signatures, which expire; a system without a row must sign strictly.
SIGNATURE_POLICY = sa.Table(
    "signature_policy",
    METADATA,
    sa.Column("system_id", sa.String(64), primary_key=True),
    sa.Column("policy", sa.String(16), nullable=False),
    sa.Column("until", UtcTimestamp, nullable=False),
    sa.Column("reason", sa.Text, nullable=False),
    sa.Column("set_at", UtcTimestamp, nullable=False),
    sa.CheckConstraint("policy in ('strict', 'legacy-sha1', 'legacy-unsigned')", name="policy"),
)
