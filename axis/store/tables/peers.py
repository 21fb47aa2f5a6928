"""Tables for peer axes and the packages forwarded to them."""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.tables.base import METADATA, DigestType, JsonType, UtcTimestamp, add_index

#: One row for each peer axis; the directory has a system with the same ID for it.
PEER = sa.Table(
    "peer",
    METADATA,
    sa.Column("system_id", sa.String(64), primary_key=True),
    sa.Column("url", sa.Text, nullable=False),
    sa.Column("token_file", sa.Text, nullable=False),  # path of our token for that axis
    sa.Column("ca_file", sa.Text),  # path of the CA certificate for its TLS certificate
    sa.Column("added_at", UtcTimestamp, nullable=False),
    sa.Column("answered_at", UtcTimestamp),  # when the peer last responded
    sa.Column("failed_at", UtcTimestamp),  # the first failure since then
    sa.Column("failure", sa.Text),
    sa.Column("vxp_system_id", sa.Text),  # our ID there; null unless the link speaks VXP
    sa.Column("office_list", JsonType),  # the result of the last synchronisation
)

#: One row for each delivery that another axis has accepted.
PEER_RELAY = sa.Table(
    "peer_relay",
    METADATA,
    sa.Column("delivery_id", sa.Uuid, sa.ForeignKey("delivery.id"), primary_key=True),
    sa.Column("system_id", sa.String(64), nullable=False),
    sa.Column("package_id", sa.Uuid, nullable=False),  # the package ID at the peer
    sa.Column("entry", sa.String(255), nullable=False),  # the peer's log origin and entry ID
    sa.Column("accepted_at", UtcTimestamp, nullable=False),
    sa.Column("asked_at", UtcTimestamp, nullable=False),  # when its status was last polled
    sa.Column("ask_at", UtcTimestamp),  # the next poll; null: the delivery has ended at the peer
)
add_index(PEER_RELAY, "ix_peer_relay_ask_at", "system_id", "ask_at", where="ask_at is not null")

#: One row for each package that another axis did not accept when it was last sent there.
PEER_REFUSAL = sa.Table(
    "peer_refusal",
    METADATA,
    sa.Column("package_id", sa.Uuid, sa.ForeignKey("package.id"), primary_key=True),
    sa.Column("system_id", sa.String(64), primary_key=True),
    sa.Column("code", sa.String(64), nullable=False),
    sa.Column("title", sa.Text, nullable=False),
    sa.Column("hint", sa.Text, nullable=False),  # the next step, as the other axis wrote it
    sa.Column("tries", sa.Integer, nullable=False),
    sa.Column("refused_at", UtcTimestamp, nullable=False),
    sa.Column("again_at", UtcTimestamp, nullable=False),  # when it is sent again
    sa.Column("absent", sa.Boolean, nullable=False),  # the peer is known not to have the package
)

#: One row for each package that a VXP link has tried to send.
PEER_SEND = sa.Table(
    "peer_send",
    METADATA,
    sa.Column("package_id", sa.Uuid, sa.ForeignKey("package.id"), primary_key=True),
    sa.Column("system_id", sa.String(64), primary_key=True),
    sa.Column("digest", DigestType, nullable=False),
    sa.Column("doc_id", sa.String(128)),
    sa.Column("started_at", UtcTimestamp, nullable=False),
    sa.Column("is_uncertain", sa.Boolean, nullable=False),
    sa.Column("duplicates", sa.Integer, nullable=False),
    sa.Column("meaning", DigestType),  # null in the rows of release 1.0.0
    sa.Column("is_refused", sa.Boolean, nullable=False, server_default=sa.false()),
    sa.Column("is_checked", sa.Boolean, nullable=False, server_default=sa.true()),
    sa.Index("ix_peer_send_doc_id", "doc_id"),
    sa.Index("ix_peer_send_digest", "digest"),
    sa.Index("ix_peer_send_meaning", "meaning"),
    sa.Index("ix_peer_send_started_at", "system_id", "started_at"),
)
add_index(PEER_SEND, "ix_peer_send_duplicates", "system_id", "started_at", where="duplicates > 0")
add_index(PEER_SEND, "ix_peer_send_unchecked", "system_id", where="not is_checked")

#: One row for each package that a VXP link has been offered, and that has not reached its offices.
PEER_HELD_ITEM = sa.Table(
    "peer_held_item",
    METADATA,
    sa.Column("system_id", sa.String(64), primary_key=True),
    sa.Column("doc_id", sa.String(128), primary_key=True),
    sa.Column("sender", sa.Text, nullable=False),
    sa.Column("recipients", sa.Text, nullable=False),
    sa.Column("refusal", JsonType, nullable=False),
    sa.Column("tries", sa.Integer, nullable=False),
    sa.Column("since", UtcTimestamp, nullable=False),
    sa.Column("again_at", UtcTimestamp, nullable=False),
    sa.Column("digest", DigestType),  # of its bytes in the body store; null if it has none yet
    sa.Column("package_id", sa.Uuid),
    sa.Column("state", sa.String(16), nullable=False, server_default="held"),
    sa.Column("header", JsonType),  # its number, subject and urgency; null if they were not read
)

#: One row for each id that a VXP link has downloaded and submitted.
PEER_RECEIVED_ITEM = sa.Table(
    "peer_received_item",
    METADATA,
    sa.Column("system_id", sa.String(64), primary_key=True),
    sa.Column("doc_id", sa.String(128), primary_key=True),
    sa.Column("sender", sa.Text, nullable=False),
    sa.Column("recipients", JsonType, nullable=False),
    sa.Column("created_at", UtcTimestamp),
    sa.Column("meaning", DigestType, nullable=False),
    sa.Column("digest", DigestType, nullable=False),
    sa.Column("package_id", sa.Uuid, nullable=False),
    sa.Column("seen_at", UtcTimestamp, nullable=False),
    sa.Column("is_new_copy", sa.Boolean, nullable=False),
    sa.Column("submitted_at", UtcTimestamp, nullable=False),
    sa.Column("decided_at", UtcTimestamp),
    sa.Column("refusal", JsonType),
    sa.Column("is_settled", sa.Boolean, nullable=False),
    sa.Column("reported_at", UtcTimestamp),
    sa.Column("is_watched", sa.Boolean, nullable=False),
    sa.Column("copies", JsonType),  # the state of each office; null in the rows of release 1.1.0
    sa.Index("ix_peer_received_doc_id", "doc_id"),
    sa.Index("ix_peer_received_meaning", "meaning"),
    sa.Index("ix_peer_received_package", "package_id"),
)
add_index(PEER_RECEIVED_ITEM, "ix_peer_received_watched", "system_id", where="is_watched")

#: One row for each code that the office list of a VXP link has had.
PEER_LISTED_CODE = sa.Table(
    "peer_listed_code",
    METADATA,
    sa.Column("system_id", sa.String(64), primary_key=True),
    sa.Column("code", sa.String(64), primary_key=True),
    sa.Column("has_left", sa.Boolean, nullable=False),  # the latest list lacks it
)
add_index(PEER_LISTED_CODE, "ix_peer_listed_code_left", "system_id", where="has_left")
