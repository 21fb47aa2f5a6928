"""Tables of the ledger: inbox, log, checkpoints, cosignatures and timestamps.

All except the inbox are insert-only: triggers refuse any change of a row. A superuser can drop a
trigger, so this only prevents mistakes; changes by a superuser are detected by the signed tree.
Every column of ``ledger_entry`` can be derived again from the entry's bytes and the tree.
"""

from __future__ import annotations

from typing import Final

import sqlalchemy as sa

from axis.store.tables.base import METADATA, DigestType, SerialType, UtcTimestamp

#: Entries appended by workers; the notary moves them to ``ledger_entry`` in ``position`` order.
LEDGER_INBOX = sa.Table(
    "ledger_inbox",
    METADATA,
    sa.Column("position", SerialType, primary_key=True),
    sa.Column("entry_id", sa.Uuid, nullable=False, unique=True),
    sa.Column("package_id", sa.Uuid, nullable=False),
    sa.Column("delivery_id", sa.Uuid),
    sa.Column("leaf", sa.LargeBinary, nullable=False),  # RFC 8785 bytes: the entry itself
    sa.Column("leaf_hash", DigestType, nullable=False),
    sa.Column("salt", DigestType, nullable=False),
    sa.Column("opening", sa.LargeBinary, nullable=False),  # values behind the commitments
    sa.Index("ix_ledger_inbox_delivery", "package_id", "delivery_id"),
)

#: The log. Only ``leaf`` is in the tree; the other columns serve to find and open it.
LEDGER_ENTRY = sa.Table(
    "ledger_entry",
    METADATA,
    sa.Column("log", sa.SmallInteger, primary_key=True, autoincrement=False),  # year
    sa.Column("leaf_index", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("entry_id", sa.Uuid, nullable=False, unique=True),
    sa.Column("package_id", sa.Uuid, nullable=False),
    sa.Column("delivery_id", sa.Uuid),
    sa.Column("leaf", sa.LargeBinary, nullable=False),
    sa.Column("leaf_hash", DigestType, nullable=False),
    sa.Column("salt", DigestType, nullable=False),
    sa.Column("opening", sa.LargeBinary, nullable=False),
    sa.Index("ix_ledger_entry_delivery", "package_id", "delivery_id"),
)

#: The range of the entries' times in each complete span of a log, so that a period is found
#: without reading the log. Entries are not appended in the order of their times.
LEDGER_SPAN = sa.Table(
    "ledger_span",
    METADATA,
    sa.Column("log", sa.SmallInteger, primary_key=True, autoincrement=False),
    sa.Column("start", sa.BigInteger, primary_key=True, autoincrement=False),  # the first index
    sa.Column("earliest", sa.String(24), nullable=False),  # as written in the entry
    sa.Column("latest", sa.String(24), nullable=False),
)

#: The size of each log; the next entry gets this index.
LEDGER_HEAD = sa.Table(
    "ledger_head",
    METADATA,
    sa.Column("log", sa.SmallInteger, primary_key=True, autoincrement=False),
    sa.Column("size", sa.BigInteger, nullable=False),
)

#: One row for the active notary. A takeover increments ``epoch``, which fences off the previous
#: notary.
LEDGER_NOTARY = sa.Table(
    "ledger_notary",
    METADATA,
    sa.Column("id", sa.SmallInteger, primary_key=True, autoincrement=False),
    sa.Column("epoch", sa.BigInteger, nullable=False),
    sa.Column("holder", sa.String(255), nullable=False),
    sa.Column("taken_at", UtcTimestamp, nullable=False),
    sa.CheckConstraint("id = 1", name="one"),
)

#: Every checkpoint that was ever signed; it is stored before it is published.
LEDGER_CHECKPOINT = sa.Table(
    "ledger_checkpoint",
    METADATA,
    sa.Column("log", sa.SmallInteger, primary_key=True, autoincrement=False),
    sa.Column("size", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("root", DigestType, nullable=False),
    sa.Column("note", sa.Text, nullable=False),  # C2SP signed note, with the log's signature
    sa.Column("signed_at", UtcTimestamp, nullable=False),
)

#: Signatures of witnesses for checkpoints, which confirm that the log only grew.
LEDGER_COSIGNATURE = sa.Table(
    "ledger_cosignature",
    METADATA,
    sa.Column("log", sa.SmallInteger, primary_key=True, autoincrement=False),
    sa.Column("size", sa.BigInteger, primary_key=True, autoincrement=False),
    sa.Column("witness", sa.String(255), primary_key=True),
    sa.Column("line", sa.Text, nullable=False),  # signature line of a signed note
    sa.Column("cosigned_at", UtcTimestamp, nullable=False),
)

#: Responses of time-stamping authorities for checkpoints, and failed requests.
LEDGER_TIMESTAMP = sa.Table(
    "ledger_timestamp",
    METADATA,
    sa.Column("number", SerialType, primary_key=True),
    sa.Column("log", sa.SmallInteger, nullable=False),
    sa.Column("size", sa.BigInteger, nullable=False),
    sa.Column("asked_at", UtcTimestamp, nullable=False),
    sa.Column("token", sa.LargeBinary),  # RFC 3161 TimeStampResp, DER; null where none was given
    sa.Column("failure", sa.Text),
    sa.Index("ix_ledger_timestamp_log", "log", "size"),
)

#: The public keys that have signed the ledger, in order.
LEDGER_KEY = sa.Table(
    "ledger_key",
    METADATA,
    sa.Column("number", sa.Integer, primary_key=True, autoincrement=False),
    sa.Column("public", DigestType, nullable=False),
    sa.Column("since", UtcTimestamp, nullable=False),
    sa.Column("handover", sa.Text),  # null for the first key
    sa.Column("overlap_until", UtcTimestamp),
    sa.Column("signatures", sa.Text, nullable=False),  # JSON
)

#: Each version of the evidence record of a closed log.
LEDGER_RECORD = sa.Table(
    "ledger_record",
    METADATA,
    sa.Column("log", sa.SmallInteger, primary_key=True, autoincrement=False),
    sa.Column("renewed_at", UtcTimestamp, primary_key=True),
    sa.Column("content", sa.LargeBinary, nullable=False),  # RFC 4998, DER
    sa.Column("expires_at", UtcTimestamp, nullable=False),
    sa.Column("has_crls", sa.Boolean, nullable=False),
)

_REFUSE_CHANGE_FUNCTION_SQL: Final = """
create or replace function ledger_refuse_change() returns trigger language plpgsql as
$$ begin
  raise exception '% only grows: % refused', tg_table_name, lower(tg_op)
    using errcode = 'insufficient_privilege';
end $$
"""


#: Lets read-only users add one kind of entry to the inbox: the record of an export.
_RECORD_EXPORT_FUNCTION_SQL: Final = """
create or replace function ledger_record_export(
  entry uuid, package uuid, said bytea, said_hash bytea, its_salt bytea, its_opening bytea
) returns void language plpgsql security definer set search_path from current as
$$ begin
  if convert_from(said, 'UTF8')::json ->> 'event' is distinct from 'urn:axis:event:LedgerExport'
     or sha256('\\x00'::bytea || said) <> said_hash
  then
    raise exception 'no record of an export' using errcode = 'insufficient_privilege';
  end if;
  insert into ledger_inbox (entry_id, package_id, leaf, leaf_hash, salt, opening)
    values (entry, package, said, said_hash, its_salt, its_opening)
    on conflict do nothing;
end $$
"""
EXPORT_FUNCTION_STATEMENTS: Final = (
    _RECORD_EXPORT_FUNCTION_SQL,
    "revoke execute on function ledger_record_export from public",
)


def build_postgresql_triggers(table: str) -> tuple[str, ...]:
    """Return the statements that make a table insert-only on PostgreSQL."""
    return (
        _REFUSE_CHANGE_FUNCTION_SQL,
        f"""create trigger {table}_only_grows
            before update or delete or truncate on {table}
            for each statement execute function ledger_refuse_change()""",
    )


def build_sqlite_triggers(table: str, keys: tuple[str, ...]) -> tuple[str, ...]:
    """Return the statements that make a table insert-only on SQLite.

    ``INSERT OR REPLACE`` deletes rows without firing a delete trigger, hence the third trigger.
    Each of ``keys`` is a condition under which a new row would replace an old one.
    """
    refuse = f"begin select raise(abort, '{table} only grows'); end"
    replaces = " or ".join(keys)
    return (
        f"create trigger {table}_no_update before update on {table} {refuse}",
        f"create trigger {table}_no_delete before delete on {table} {refuse}",
        f"""create trigger {table}_no_replace before insert on {table}
            when exists (select 1 from {table} where {replaces}) {refuse}""",  # noqa: S608
    )


ENTRY_KEYS: Final = ("log = new.log and leaf_index = new.leaf_index", "entry_id = new.entry_id")
CHECKPOINT_KEYS: Final = ("log = new.log and size = new.size",)


def _execute_after_create(table: sa.Table, statement: str, dialect: str) -> None:
    ddl = sa.DDL(statement.replace("%", "%%"))  # type: ignore[no-untyped-call]
    sa.event.listen(table, "after_create", ddl.execute_if(dialect=dialect))


COSIGNATURE_KEYS: Final = ("log = new.log and size = new.size and witness = new.witness",)
TIMESTAMP_KEYS: Final = ("number = new.number",)

#: Insert-only tables, each with the conditions under which a new row would replace an old one.
INSERT_ONLY_TABLES: Final = (
    (LEDGER_ENTRY, ENTRY_KEYS),
    (LEDGER_CHECKPOINT, CHECKPOINT_KEYS),
    (LEDGER_COSIGNATURE, COSIGNATURE_KEYS),
    (LEDGER_TIMESTAMP, TIMESTAMP_KEYS),
    (LEDGER_KEY, TIMESTAMP_KEYS),
    (LEDGER_RECORD, ("log = new.log and renewed_at = new.renewed_at",)),
)

for _statement in EXPORT_FUNCTION_STATEMENTS:
    _execute_after_create(LEDGER_INBOX, _statement, "postgresql")
for _table, _keys in INSERT_ONLY_TABLES:
    for _statement in build_postgresql_triggers(_table.name):
        _execute_after_create(_table, _statement, "postgresql")
    for _statement in build_sqlite_triggers(_table.name, _keys):
        _execute_after_create(_table, _statement, "sqlite")
