"""Tables for packages and their deliveries."""

from __future__ import annotations

from typing import Final

import sqlalchemy as sa

from axis.store.tables.base import METADATA, DigestType, JsonType, UtcTimestamp, add_index

#: The columns by which unfinished deliveries are counted.
COUNTED_COLUMNS: Final = (
    *("office_id", "package_id", "system_id", "lane", "state", "held_reason"),
)

#: One row for each validated package, accepted or refused.
PACKAGE = sa.Table(
    "package",
    METADATA,
    sa.Column("id", sa.Uuid, primary_key=True),
    sa.Column("system_id", sa.String(64), nullable=False),
    sa.Column("digest", DigestType, nullable=False),
    sa.Column("size_bytes", sa.BigInteger, nullable=False),
    sa.Column("door", sa.String(16), nullable=False),
    sa.Column("received_at", UtcTimestamp, nullable=False),
    sa.Column("decided_at", UtcTimestamp, nullable=False),
    sa.Column("accepted", sa.Boolean, nullable=False),
    sa.Column("refusal", JsonType),
    sa.Column("kind", sa.String(16)),  # the message type; null where it could not be read
    sa.Column(
        "document_id", sa.String(255)
    ),  # the QCVN's DocumentId; for a status, that of its document
    sa.Column("sign", sa.String(128)),  # number/notation, such as 7816/VPCP-TTĐT
    sa.Column("subject", sa.Text),
    sa.Column("sender", sa.String(64)),  # OrganId as written
    sa.Column("sender_office", sa.String(64)),
    sa.Column("about_package_id", sa.Uuid),  # for a status, the document package it refers to
    sa.Column("about_delivery_id", sa.Uuid),  # for a status, the delivery it refers to
    sa.Column("business_type", sa.SmallInteger),
    sa.Column("status_code", sa.String(2)),
    sa.Column("priority", sa.SmallInteger),
    sa.Column("due_on", sa.Date),
    sa.Column("certificate", DigestType),  # SHA-256 of the signer's certificate
    sa.Column("weak", sa.String(32)),  # why the signature is weak, if a policy let it pass
    sa.Column("purged", sa.Boolean, nullable=False, server_default=sa.false()),  # see body_purge
    sa.Column("document_type", sa.String(100)),  # TypeName, such as Công văn; used by split rules
    sa.Column("earlier_package_id", sa.Uuid),  # the sender's previous package with this DocumentId
    sa.Column("issued_on", sa.Date),  # PromulgationDate of a document
    sa.Column("signxml", sa.String(16)),  # its outcome; null if refused, or accepted before 1.2.0
    sa.UniqueConstraint("system_id", "digest"),
    sa.Index("ix_package_document", "document_id", "sender_office", "decided_at"),
    sa.Index("ix_package_sign", "sign"),
    sa.Index("ix_package_decided_at", "decided_at"),
    sa.Index("ix_package_sent", "system_id", "decided_at", "id"),
)
# For retention, which reads the oldest packages that are not purged yet.
add_index(
    PACKAGE, "ix_package_unpurged", "accepted", "kind", "decided_at", "id", where="not purged"
)
# For processes of version 1.2.0 that share the database. No later version writes this value.
add_index(PACKAGE, "ix_package_signxml", "decided_at", "id", where="signxml = 'pending'")
add_index(PACKAGE, "ix_package_refused", "decided_at", where="not accepted")
add_index(PACKAGE, "ix_package_sender", "sender_office", "decided_at", where="status_code is null")
add_index(PACKAGE, "ix_package_returned", "about_package_id", where="status_code = '02'")
add_index(PACKAGE, "ix_package_due_on", "due_on", where="due_on is not null")
add_index(PACKAGE, "ix_package_about", "about_package_id", where="about_package_id is not null")

#: The recipients of a refused package and the documents that it changes, as it names them.
REFUSED_CLAIM = sa.Table(
    "refused_claim",
    METADATA,
    sa.Column("package_id", sa.Uuid, primary_key=True),
    sa.Column("kind", sa.String(16), primary_key=True),
    sa.Column("name", sa.String(255), primary_key=True),
    sa.Index("ix_refused_claim_name", "name"),
)

#: One row for each package without a verdict whose sender was asked to wait, or that was set aside
#: because the axis failed to process it; the row is deleted after the verdict.
UNJUDGED_PACKAGE = sa.Table(
    "unjudged_package",
    METADATA,
    sa.Column("package_id", sa.Uuid, primary_key=True),
    sa.Column("system_id", sa.String(64), nullable=False),
    sa.Column("digest", DigestType, nullable=False),
    sa.Column("size_bytes", sa.BigInteger, nullable=False),
    sa.Column("door", sa.String(16), nullable=False),
    sa.Column("received_at", UtcTimestamp, nullable=False),
    sa.Column("relayed", sa.Text),  # ledger entry under which another axis forwarded it
    sa.Column("stored", sa.Boolean, nullable=False),  # false: too large, only the digest is kept
    sa.Column("published_at", UtcTimestamp, nullable=False),  # when its notice was last published
    sa.Column("tries", sa.SmallInteger, nullable=False),  # how often it was published again
    sa.Column("cause", sa.String(64)),  # the cause of the failure; null: in progress
    sa.Column("set_aside_at", UtcTimestamp),
    sa.Column("times_set_aside", sa.SmallInteger, nullable=False),
    sa.Column("answer", sa.Text),  # data that an API needs to send the verdict
    sa.Column("forwarded_to", sa.Text),  # JSON list of the addresses that a peer forwarded it for
)

#: One row for each package and receiving office.
DELIVERY = sa.Table(
    "delivery",
    METADATA,
    sa.Column("id", sa.Uuid, primary_key=True),
    sa.Column("package_id", sa.Uuid, sa.ForeignKey("package.id"), nullable=False),
    sa.Column("position", sa.SmallInteger, nullable=False),  # among the addressees, from 0
    sa.Column("address", sa.String(64), nullable=False),  # OrganId as written
    sa.Column("office_id", sa.String(64), nullable=False),  # the office that receives it
    sa.Column("system_id", sa.String(64)),  # the system of that office; null while held
    sa.Column("lane", sa.String(8), nullable=False),
    sa.Column("state", sa.String(16), nullable=False),
    sa.Column("held_reason", sa.String(64)),  # why it is held, parked or ended
    sa.Column("routed_at", UtcTimestamp, nullable=False),
    sa.Column("offered_at", UtcTimestamp),  # routed and offered share a value of state: HOT updates
    sa.Column("fetched_at", UtcTimestamp),
    sa.Column("confirmed_at", UtcTimestamp),
    sa.Column("ended_at", UtcTimestamp),  # when it ended without being confirmed
    sa.Column("status_code", sa.String(2)),  # the last business status
    sa.Column("tries", sa.SmallInteger, nullable=False, server_default="0"),
    sa.Column("redirect_of", sa.Uuid),  # the delivery that this one replaces
    sa.Column("last_entry", sa.Uuid, nullable=False),  # the ledger entry that the next one follows
    sa.Column("carried_by", sa.Uuid),  # the delivery that takes the same bytes to the same office
    sa.Column("doubt", sa.String(32)),  # what a VXP link could not rule out
    sa.Column("downloads", sa.SmallInteger, nullable=False, server_default="0"),
    sa.UniqueConstraint("package_id", "address"),
    sa.Index("ix_delivery_office", "package_id", "office_id"),
    sa.Index("ix_delivery_recipient", "office_id"),
    sa.Index("ix_delivery_system", "package_id", "system_id"),
)
add_index(DELIVERY, "ix_delivery_carried", "ended_at", where="carried_by is not null")
add_index(DELIVERY, "ix_delivery_failed", "ended_at", where="state in ('refused', 'expired')")
# Rows are stored in the order of arrival, so a small BRIN index is enough to find a period.
add_index(
    DELIVERY,
    "ix_delivery_routed_at",
    "routed_at",
    postgresql_using="brin",
    postgresql_with={"autosummarize": "on"},
)
add_index(
    DELIVERY,
    "ix_delivery_mailbox",
    "system_id",
    "lane",
    "routed_at",
    "id",
    where="state in ('routed', 'fetched')",
)
add_index(DELIVERY, "ix_delivery_set_aside", "office_id", where="state in ('held', 'parked')")
add_index(
    DELIVERY,
    "ix_delivery_unfinished",
    "routed_at",
    where="state in ('held', 'routed', 'fetched', 'parked')",
    postgresql_include=list(COUNTED_COLUMNS),  # lets operators' counts use an index-only scan
)
