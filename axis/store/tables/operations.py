"""Tables for check results and for alerting."""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.tables.base import METADATA, JsonType, UtcTimestamp, add_index

#: One row for each check of ``axis doctor``: its result when the scheduler last ran it.
CHECK_RESULT = sa.Table(
    "check_result",
    METADATA,
    sa.Column("name", sa.String(32), primary_key=True),
    sa.Column("at", UtcTimestamp, nullable=False),
    sa.Column("verdict", sa.String(16), nullable=False),
    sa.Column("facts", JsonType, nullable=False),
    sa.Column("troubles", JsonType, nullable=False),  # codes and subjects that became alarms
)

#: One row for the mail settings from the console, and one for the last check of each link.
INSTALLATION_RECORD = sa.Table(
    "installation_record",
    METADATA,
    sa.Column("name", sa.String(100), primary_key=True),
    sa.Column("value", JsonType, nullable=False),
)

#: One row for each alarm that was notified or acknowledged, for its occurrence since ``first_at``.
ALARM_CARE = sa.Table(
    "alarm_care",
    METADATA,
    sa.Column("code", sa.String(64), primary_key=True),
    sa.Column("subject", sa.String(512), primary_key=True),
    sa.Column("first_at", UtcTimestamp, nullable=False),
    sa.Column("told_at", UtcTimestamp),
    sa.Column("told", sa.SmallInteger, nullable=False),  # the number of alerts sent
    sa.Column("escalated_at", UtcTimestamp),
    sa.Column("acked_at", UtcTimestamp),
    sa.Column("acked_by", sa.String(255)),
    sa.Column("why", sa.Text),
)

#: One row for each silence; it stays when the silence is over.
ALERT_SILENCE = sa.Table(
    "alert_silence",
    METADATA,
    sa.Column("id", sa.Uuid, primary_key=True),
    sa.Column("code", sa.String(64), nullable=False),  # a pattern with *
    sa.Column("subject", sa.String(512), nullable=False),  # a pattern with *
    sa.Column("until", UtcTimestamp, nullable=False),
    sa.Column("made_at", UtcTimestamp, nullable=False),
    sa.Column("made_by", sa.String(255), nullable=False),
    sa.Column("why", sa.Text),
)

#: One row for each alert message to one recipient. Its ID is derived from its content, so it is
#: unique.
ALERT_MESSAGE = sa.Table(
    "alert_message",
    METADATA,
    sa.Column("id", sa.Uuid, primary_key=True),
    sa.Column("channel", sa.String(16), nullable=False),  # mail, webhook
    sa.Column("target", sa.Text, nullable=False),
    sa.Column("kind", sa.String(16), nullable=False),  # raised, again, escalated, over, test
    sa.Column("alarms", JsonType, nullable=False),
    sa.Column("made_at", UtcTimestamp, nullable=False),
    sa.Column("due_at", UtcTimestamp),  # next attempt; null: it was sent
    sa.Column("tries", sa.Integer, nullable=False),
    sa.Column("sent_at", UtcTimestamp),
    sa.Column("answer", sa.Text),  # the last response
)
add_index(ALERT_MESSAGE, "ix_alert_message_due", "due_at", where="due_at is not null")
