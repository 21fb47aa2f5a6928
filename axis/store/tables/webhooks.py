"""Tables for the webhooks of systems and for enrollments."""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.tables.base import METADATA, DigestType, UtcTimestamp, add_index

#: The webhook of a system; at most one for each.
WEBHOOK = sa.Table(
    "webhook",
    METADATA,
    sa.Column("system_id", sa.String(64), primary_key=True),
    sa.Column("url", sa.Text, nullable=False),
    sa.Column("set_at", UtcTimestamp, nullable=False),
    sa.Column("set_by", sa.String(255), nullable=False),
)

#: One row for each delivery that a webhook is to be notified of; it stays after the notification.
WEBHOOK_PUSH = sa.Table(
    "webhook_push",
    METADATA,
    sa.Column("delivery_id", sa.Uuid, primary_key=True),
    sa.Column("system_id", sa.String(64), nullable=False),
    sa.Column("asked_at", UtcTimestamp, nullable=False),  # when notification was last requested
    sa.Column("tries", sa.Integer, nullable=False),
    sa.Column("due_at", UtcTimestamp),  # next attempt; null: it was notified
    sa.Column("told_at", UtcTimestamp),
    sa.Column("answer", sa.Text),  # the last response
)
add_index(WEBHOOK_PUSH, "ix_webhook_push_due", "system_id", "due_at", where="due_at is not null")

#: One row for each failing endpoint; it is deleted when the endpoint works again.
WEBHOOK_HEALTH = sa.Table(
    "webhook_health",
    METADATA,
    sa.Column("system_id", sa.String(64), primary_key=True),
    sa.Column("failures", sa.Integer, nullable=False),
    sa.Column("next_try_at", UtcTimestamp),
    sa.Column("opened_at", UtcTimestamp),
    sa.Column("reason", sa.Text, nullable=False),
)

#: One row for each enrollment; states: offered, requested, approved, rejected, collected.
ENROLLMENT = sa.Table(
    "enrollment",
    METADATA,
    sa.Column("id", sa.String(12), primary_key=True),
    sa.Column("digest", DigestType, nullable=False),  # SHA-256 of the secret part of the code
    sa.Column("office_code", sa.String(64), nullable=False),
    sa.Column("system_id", sa.String(64), nullable=False),
    sa.Column("state", sa.String(16), nullable=False),
    sa.Column("created_at", UtcTimestamp, nullable=False),
    sa.Column("created_by", sa.String(255), nullable=False),
    sa.Column("expires_at", UtcTimestamp, nullable=False),
    sa.Column("spki", sa.LargeBinary),  # public key of the first request with this code
    sa.Column("request_pem", sa.Text),
    sa.Column("certificate_der", sa.LargeBinary),
    sa.Column("requested_at", UtcTimestamp),
    sa.Column("decided_at", UtcTimestamp),
    sa.Column("decided_by", sa.String(255)),
    sa.Column("why", sa.Text),
    sa.Column("token_id", sa.String(16)),
    sa.Column("former_token_id", sa.String(16)),  # the replaced token, valid for one more hour
    sa.Column("office_id", sa.String(64)),  # null: offered by a version that kept only the code
)
