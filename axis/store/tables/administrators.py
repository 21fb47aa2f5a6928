"""Tables for administrators, console accounts, admin actions, approvals and the access log."""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.tables.base import METADATA, DigestType, JsonType, UtcTimestamp, add_index

#: One row for each role of an account; it stays when the role is removed.
ADMINISTRATOR = sa.Table(
    "administrator",
    METADATA,
    sa.Column("account", sa.String(255), primary_key=True),  # of the system, or console:NAME
    sa.Column("role", sa.String(16), primary_key=True),
    sa.Column("given_at", UtcTimestamp, primary_key=True),
    sa.Column("given_by", sa.String(255), nullable=False),
    sa.Column("taken_at", UtcTimestamp),
    sa.Column("taken_by", sa.String(255)),
)

#: One row for each command of an administrator; the ledger has an entry with the row's digest.
ADMIN_ACT = sa.Table(
    "admin_act",
    METADATA,
    sa.Column("id", sa.Uuid, primary_key=True),
    sa.Column("at", UtcTimestamp, nullable=False),
    sa.Column("who", sa.String(255), nullable=False),
    sa.Column("role", sa.String(16), nullable=False),
    sa.Column("command", sa.String(64), nullable=False),
    sa.Column("arguments", JsonType, nullable=False),
    sa.Column("why", sa.Text),
    sa.Column("approved_by", sa.String(255)),
    sa.Column("is_console", sa.Boolean),  # null if an earlier release has recorded it
    sa.Column("failure", sa.String(64)),  # the error that ended it; the ledger's digest lacks it
    sa.Column("is_logged", sa.Boolean),  # null until the scheduler has written it to its log
    sa.Index("ix_admin_act_at", "at"),
)
add_index(ADMIN_ACT, "ix_admin_act_unlogged", "at", where="is_logged is null")

#: One row for each command that needs approval by a second person.
ADMIN_REQUEST = sa.Table(
    "admin_request",
    METADATA,
    sa.Column("id", sa.Uuid, primary_key=True),
    sa.Column("at", UtcTimestamp, nullable=False),
    sa.Column("who", sa.String(255), nullable=False),
    sa.Column("role", sa.String(16), nullable=False),
    sa.Column("command", sa.String(64), nullable=False),
    sa.Column("arguments", JsonType, nullable=False),
    sa.Column("digest", DigestType, nullable=False),  # of command, arguments and requester
    sa.Column("why", sa.Text),
    sa.Column("answered_at", UtcTimestamp),
    sa.Column("answered_by", sa.String(255)),
    sa.Column("approved", sa.Boolean),
    sa.Column("used_at", UtcTimestamp),  # an approval can be used once
    sa.Column("preview", JsonType),  # what the approver is shown, by language
    sa.Column("form", JsonType),  # the console form that the approval carries out
    sa.Column("carried_out_at", UtcTimestamp),
    sa.Index("ix_admin_request_digest", "digest"),
)

#: The access log, with one row for each document view, search or sign-in event. The ledger has an
#: entry for each day, with the digest of its rows. No row holds a subject, body or searched word.
READING = sa.Table(
    "reading",
    METADATA,
    sa.Column("id", sa.Uuid, primary_key=True),
    sa.Column("at", UtcTimestamp, nullable=False),
    sa.Column("who", sa.String(255), nullable=False),
    sa.Column("action", sa.String(64), nullable=False),  # a command, or a page such as /search
    sa.Column("package_id", sa.Uuid),  # null: a search or a list
    sa.Column("criteria", sa.Text, nullable=False),  # the number of rows, and the selection
    sa.Column("words", sa.Text, nullable=False),  # a keyed digest of each searched word
    sa.Column("why", sa.Text),
    sa.Column("documents", sa.Text),  # of a list or a file: a short key of each of its documents
    sa.Index("ix_reading_at", "at"),
)
add_index(READING, "ix_reading_package_id", "package_id", where="package_id is not null")

#: One row for each account; a removed account stays, without its secrets.
CONSOLE_ACCOUNT = sa.Table(
    "console_account",
    METADATA,
    sa.Column("name", sa.String(64), primary_key=True),
    sa.Column("kind", sa.String(16), nullable=False),  # operator, registrar, auditor, viewer
    sa.Column("office_id", sa.String(64)),  # a viewer's office, or another account's province
    sa.Column("password", sa.Text),  # Argon2id; null: external sign-in only, or removed
    sa.Column("totp", sa.LargeBinary),  # encrypted with the key in ``[access] key``
    sa.Column("totp_step", sa.BigInteger),  # of the last used code, to prevent replay
    sa.Column("must_change", sa.Boolean, nullable=False),  # the password was set by somebody else
    sa.Column("created_at", UtcTimestamp, nullable=False),
    sa.Column("created_by", sa.String(255), nullable=False),
    sa.Column("removed_at", UtcTimestamp),
    sa.Column("removed_by", sa.String(255)),
    sa.Column("openid_issuer", sa.Text),  # with the subject, the identity of the first sign-in
    sa.Column("openid_subject", sa.Text),
    sa.Column("issuers", JsonType),  # everyone who may know its credentials; null: ``created_by``
    sa.Column("password_set_at", UtcTimestamp),  # null: ``created_at``
    sa.Column("failed_at", UtcTimestamp),
    sa.Column("locked_until", UtcTimestamp),
    sa.Column("failures", sa.Integer, nullable=False, server_default="0"),  # towards a lockout
)

#: One row for each browser that is signed in; only a digest of the secret is stored.
CONSOLE_SESSION = sa.Table(
    "console_session",
    METADATA,
    sa.Column("digest", DigestType, primary_key=True),
    sa.Column("account", sa.String(64), nullable=False, index=True),
    sa.Column("created_at", UtcTimestamp, nullable=False),
    sa.Column("seen_at", UtcTimestamp, nullable=False),
)
