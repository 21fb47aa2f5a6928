"""Tables related to deliveries: change requests, health, actions, reminders, holds and purges."""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.tables.base import METADATA, DigestType, JsonType, UtcTimestamp, add_index

#: Recalls of unknown documents, as earlier releases record them. Only the migration reads this.
EARLY_RECALL = sa.Table(
    "early_recall",
    METADATA,
    sa.Column("package_id", sa.Uuid, sa.ForeignKey("package.id"), primary_key=True),
    sa.Column("document_id", sa.String(255), nullable=False),  # of the document
    sa.Column("sender_office", sa.String(64), nullable=False),
    sa.Column("received_at", UtcTimestamp, nullable=False),
    sa.Index("ix_early_recall_document_id", "document_id"),
)

#: The same for updates from a peer.
UPDATE_WITHOUT_ORIGINAL = sa.Table(
    "update_without_original",
    METADATA,
    sa.Column("package_id", sa.Uuid, sa.ForeignKey("package.id"), primary_key=True),
    sa.Column("document_id", sa.String(255), nullable=False),  # of the original
    sa.Index("ix_update_without_original_document_id", "document_id"),
)

#: One row for each delivery affected by a recall, an update, a replacement or a status 13.
CHANGE_REQUEST = sa.Table(
    "change_request",
    METADATA,
    sa.Column("package_id", sa.Uuid, sa.ForeignKey("package.id"), primary_key=True),  # the request
    sa.Column("delivery_id", sa.Uuid, sa.ForeignKey("delivery.id"), primary_key=True),  # the target
    sa.Column("target_package_id", sa.Uuid, nullable=False),
    sa.Column("office_id", sa.String(64), nullable=False),  # the office that must answer
    sa.Column("kind", sa.String(16), nullable=False),
    sa.Column("outcome", sa.String(16), nullable=False),
    sa.Column("asked_at", UtcTimestamp, nullable=False),
    sa.Column("answered_at", UtcTimestamp),
    sa.Column("answer_package_id", sa.Uuid),  # the status 15 or 16
    sa.Column("cancelled_at", UtcTimestamp),  # when the sender cancelled a recall or removal
    sa.Index("ix_change_request_target", "target_package_id"),
)

#: One row for each system whose queue rejects notices; it is deleted when the queue works again.
SYSTEM_HEALTH = sa.Table(
    "system_health",
    METADATA,
    sa.Column("system_id", sa.String(64), primary_key=True),
    sa.Column("failures", sa.Integer, nullable=False),
    sa.Column("next_try_at", UtcTimestamp),
    sa.Column("opened_at", UtcTimestamp),
    sa.Column("reason", sa.Text, nullable=False),
)

#: One row for each operator action; the ledger has an entry for each delivery it changed.
OPERATOR_ACT = sa.Table(
    "operator_act",
    METADATA,
    sa.Column("id", sa.Uuid, primary_key=True),
    sa.Column("at", UtcTimestamp, nullable=False),
    sa.Column("act", sa.String(16), nullable=False),
    sa.Column("who", sa.String(255), nullable=False),
    sa.Column("why", sa.Text, nullable=False),
    sa.Column("chosen", JsonType, nullable=False),  # the filter or the ids
    sa.Column("deliveries", sa.Integer, nullable=False),
    sa.Index("ix_operator_act_at", "at"),
)

#: One row for each reminder and escalation, so that none is sent twice.
REMINDER = sa.Table(
    "reminder",
    METADATA,
    sa.Column("delivery_id", sa.Uuid, sa.ForeignKey("delivery.id"), primary_key=True),
    sa.Column("kind", sa.String(16), primary_key=True),
    sa.Column("at", UtcTimestamp, nullable=False),
    sa.Column("contact", sa.Text, nullable=False),
)

#: One row for each legal hold; it stays when the hold is lifted.
LEGAL_HOLD = sa.Table(
    "legal_hold",
    METADATA,
    sa.Column("id", sa.Uuid, primary_key=True),
    sa.Column("package_id", sa.Uuid, sa.ForeignKey("package.id"), nullable=False, index=True),
    sa.Column("set_at", UtcTimestamp, nullable=False),
    sa.Column("set_by", sa.String(255), nullable=False),
    sa.Column("why", sa.Text, nullable=False),
    sa.Column("lifted_at", UtcTimestamp),
    sa.Column("lifted_by", sa.String(255)),
)

#: One row for each package whose body is purged; until ``removed_at`` is set, the file may exist.
BODY_PURGE = sa.Table(
    "body_purge",
    METADATA,
    sa.Column("package_id", sa.Uuid, sa.ForeignKey("package.id"), primary_key=True),
    sa.Column("digest", DigestType, nullable=False, index=True),
    sa.Column("retention", sa.String(16), nullable=False),  # the retention class that applied
    sa.Column("recorded_at", UtcTimestamp, nullable=False),
    sa.Column("removed_at", UtcTimestamp),
)
add_index(BODY_PURGE, "ix_body_purge_left", "recorded_at", where="removed_at is null")

#: One row with the scheduler's last run, and the end of any pause in expiry after a time gap.
SCHEDULER_ROUND = sa.Table(
    "scheduler_round",
    METADATA,
    sa.Column("id", sa.SmallInteger, primary_key=True, autoincrement=False),
    sa.Column("at", UtcTimestamp, nullable=False),
    sa.Column("resumes_at", UtcTimestamp),
)
