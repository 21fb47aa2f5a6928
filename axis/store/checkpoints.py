"""The signed checkpoints of the ledger, with cosignatures and timestamps."""

from __future__ import annotations

import json
from collections.abc import Mapping
from datetime import datetime
from typing import Any, Final, NamedTuple

import sqlalchemy as sa

from axis.store.bulk import build_upsert
from axis.store.ledger import list_logs
from axis.store.tables.ledger import (
    LEDGER_CHECKPOINT,
    LEDGER_COSIGNATURE,
    LEDGER_KEY,
    LEDGER_RECORD,
    LEDGER_TIMESTAMP,
)

#: These are built once, because a request may be waiting for them.
_INSERT_CHECKPOINT: Final = sa.insert(LEDGER_CHECKPOINT)
_SELECT_KEYS: Final = sa.select(LEDGER_KEY).order_by(LEDGER_KEY.c.number)
_SELECT_LAST: Final = (
    sa.select(LEDGER_CHECKPOINT)
    .where(LEDGER_CHECKPOINT.c.log == sa.bindparam("log"))
    .where(LEDGER_CHECKPOINT.c.size <= sa.bindparam("size"))
    .order_by(LEDGER_CHECKPOINT.c.size.desc())
    .limit(1)
)
_SELECT_COSIGNATURES: Final = (
    sa.select(LEDGER_COSIGNATURE)
    .where(LEDGER_COSIGNATURE.c.log == sa.bindparam("log"))
    .where(LEDGER_COSIGNATURE.c.size == sa.bindparam("size"))
    .order_by(LEDGER_COSIGNATURE.c.witness)
)
_SELECT_COSIGNED_SIZE: Final = (
    sa.select(LEDGER_COSIGNATURE.c.size)
    .where(LEDGER_COSIGNATURE.c.log == sa.bindparam("log"))
    .group_by(LEDGER_COSIGNATURE.c.size)
    .having(sa.func.count() >= sa.bindparam("at_least"))
    .order_by(LEDGER_COSIGNATURE.c.size.desc())
    .limit(1)
)
_MAX_SIZE: Final = 2**63 - 1


class SignedCheckpoint(NamedTuple):
    """A ledger checkpoint with its text in the signed-note format."""

    log: int
    size: int
    root: bytes
    note: str
    signed_at: datetime


def insert_checkpoint(connection: sa.Connection, checkpoint: SignedCheckpoint) -> None:
    """Insert a signed ledger checkpoint.

    The caller must hold the lock on the notary's row (``require_notary_epoch``).
    """
    connection.execute(_INSERT_CHECKPOINT, checkpoint._asdict())


def find_last_checkpoint(
    connection: sa.Connection, log: int, *, below: int | None = None
) -> SignedCheckpoint | None:
    """Return a log's latest checkpoint, or None.

    If ``below`` is given, only checkpoints with at most that many entries are considered.
    """
    size = _MAX_SIZE if below is None else below
    row = connection.execute(_SELECT_LAST, {"log": log, "size": size}).first()
    return _row_to_checkpoint(row) if row else None


def find_first_checkpoint_above(
    connection: sa.Connection, log: int, size: int
) -> SignedCheckpoint | None:
    """Return the first checkpoint with more than ``size`` entries, or None."""
    row = connection.execute(
        sa.select(LEDGER_CHECKPOINT)
        .where(LEDGER_CHECKPOINT.c.log == log, LEDGER_CHECKPOINT.c.size > size)
        .order_by(LEDGER_CHECKPOINT.c.size)
        .limit(1)
    ).first()
    return _row_to_checkpoint(row) if row else None


def list_checkpoints(connection: sa.Connection, log: int) -> list[SignedCheckpoint]:
    """Return all checkpoints of a log, sorted by size."""
    rows = connection.execute(
        sa.select(LEDGER_CHECKPOINT)
        .where(LEDGER_CHECKPOINT.c.log == log)
        .order_by(LEDGER_CHECKPOINT.c.size)
    )
    return [_row_to_checkpoint(row) for row in rows]


class TimestampRecord(NamedTuple):
    """The result of a timestamp request for a checkpoint, either a token or a failure."""

    log: int
    size: int
    asked_at: datetime
    token: bytes | None
    failure: str | None


def insert_timestamp(connection: sa.Connection, timestamp: TimestampRecord) -> None:
    """Record the result of a timestamp request, whether it succeeded or failed."""
    connection.execute(sa.insert(LEDGER_TIMESTAMP).values(**timestamp._asdict()))


def find_last_timestamp(
    connection: sa.Connection, log: int, *, only_tokens: bool = False
) -> TimestampRecord | None:
    """Return the result of the latest timestamp request.

    Failed requests are skipped if ``only_tokens`` is true.
    """
    query = sa.select(LEDGER_TIMESTAMP).where(LEDGER_TIMESTAMP.c.log == log)
    if only_tokens:
        query = query.where(LEDGER_TIMESTAMP.c.token.is_not(None))
    return _row_to_timestamp(
        connection.execute(query.order_by(LEDGER_TIMESTAMP.c.number.desc()).limit(1)).first()
    )


def find_covering_timestamp(
    connection: sa.Connection, log: int, leaf_index: int
) -> TimestampRecord | None:
    """Return the earliest timestamp token that covers a given ledger entry."""
    return _row_to_timestamp(
        connection.execute(
            sa.select(LEDGER_TIMESTAMP)
            .where(
                LEDGER_TIMESTAMP.c.log == log,
                LEDGER_TIMESTAMP.c.size > leaf_index,
                LEDGER_TIMESTAMP.c.token.is_not(None),
            )
            .order_by(LEDGER_TIMESTAMP.c.number)
            .limit(1)
        ).first()
    )


def _row_to_timestamp(row: sa.Row[Any] | None) -> TimestampRecord | None:
    if row is None:
        return None
    token = None if row.token is None else bytes(row.token)
    return TimestampRecord(row.log, row.size, row.asked_at, token, row.failure)


class CosignatureRecord(NamedTuple):
    """A witness's signature on a checkpoint."""

    log: int
    size: int
    witness: str
    line: str
    cosigned_at: datetime


def insert_cosignature(connection: sa.Connection, cosignature: CosignatureRecord) -> None:
    """Insert a witness's cosignature of a checkpoint, unless it is already stored."""
    # On SQLite, the table's trigger would refuse a duplicate before the conflict clause applies.
    stored = list_cosignatures(connection, cosignature.log, cosignature.size)
    if all(each.witness != cosignature.witness for each in stored):
        insert = build_upsert(connection, LEDGER_COSIGNATURE).on_conflict_do_nothing()
        connection.execute(insert.values(**cosignature._asdict()))


def find_cosigned_size(connection: sa.Connection, log: int, witness: str) -> int | None:
    """Return the size of the last checkpoint that a witness cosigned."""
    size: int | None = connection.scalar(
        sa.select(sa.func.max(LEDGER_COSIGNATURE.c.size)).where(
            LEDGER_COSIGNATURE.c.log == log, LEDGER_COSIGNATURE.c.witness == witness
        )
    )
    return size


def list_cosignatures(connection: sa.Connection, log: int, size: int) -> list[CosignatureRecord]:
    """Return the cosignatures of a checkpoint, sorted by witness."""
    rows = connection.execute(_SELECT_COSIGNATURES, {"log": log, "size": size})
    return [CosignatureRecord(*row) for row in rows]


def find_last_cosigned_checkpoint(
    connection: sa.Connection, log: int, *, at_least: int
) -> SignedCheckpoint | None:
    """Return the latest checkpoint that has the required number of cosignatures."""
    size = connection.scalar(_SELECT_COSIGNED_SIZE, {"log": log, "at_least": at_least})
    return None if size is None else find_last_checkpoint(connection, log, below=size)


def select_cosigned_note(connection: sa.Connection, checkpoint: SignedCheckpoint) -> str:
    """Return a checkpoint's signed note with the lines of all later keys and of its witnesses."""
    text, lines = checkpoint.note.partition("\n\n")[0] + "\n", list[str | None]()
    for record in select_key_records(connection):
        lines += [record.signatures.get(text), record.handover]
    lines += [each.line for each in list_cosignatures(connection, checkpoint.log, checkpoint.size)]
    missing = (line for line in lines if line and line not in checkpoint.note)
    return checkpoint.note + "".join(f"{line}\n" for line in missing)


def list_final_checkpoints(connection: sa.Connection) -> list[SignedCheckpoint]:
    """Return the last checkpoint of each log, oldest first."""
    logs = list_logs(connection)
    return [found for log in logs if (found := find_last_checkpoint(connection, log))]


class KeyRecord(NamedTuple):
    """A public key of the ledger, and how it took over."""

    public: bytes
    since: datetime
    handover: str | None = None
    overlap_until: datetime | None = None  #: until then, the key before it signs too
    signatures: Mapping[str, str] = {}  #: its signature lines for earlier checkpoints, by text


def select_key_records(connection: sa.Connection) -> list[KeyRecord]:
    """Return the keys of the ledger, oldest first."""
    return [
        KeyRecord(bytes(r.public), r.since, r.handover, r.overlap_until, json.loads(r.signatures))
        for r in connection.execute(_SELECT_KEYS)
    ]


def select_handover_lines(connection: sa.Connection) -> str:
    """Return all handovers, one on each line."""
    return "".join(f"{r.handover}\n" for r in select_key_records(connection) if r.handover)


def insert_key_record(connection: sa.Connection, record: KeyRecord) -> None:
    """Record the next key. The caller must hold the lock on the notary's row."""
    values = record._asdict() | {"signatures": json.dumps(record.signatures)}
    number = len(select_key_records(connection))
    connection.execute(sa.insert(LEDGER_KEY).values(number=number, **values))


class EvidenceRecord(NamedTuple):
    """An RFC 4998 evidence record over the final checkpoint of a log."""

    log: int
    content: bytes
    renewed_at: datetime
    expires_at: datetime  #: of the certificate behind the newest timestamp
    has_crls: bool  #: the newest timestamp has all its revocation data


def find_evidence_record(connection: sa.Connection, log: int) -> EvidenceRecord | None:
    """Return the newest version of a log's evidence record."""
    c = LEDGER_RECORD.c
    query = sa.select(*(c[name] for name in EvidenceRecord._fields)).where(c.log == log)
    row = connection.execute(query.order_by(c.renewed_at.desc()).limit(1)).first()
    return EvidenceRecord(*row) if row else None


def insert_evidence_record(connection: sa.Connection, record: EvidenceRecord) -> None:
    """Add a version of an evidence record."""
    connection.execute(sa.insert(LEDGER_RECORD).values(**record._asdict()))


def _row_to_checkpoint(row: sa.Row[Any]) -> SignedCheckpoint:
    return SignedCheckpoint(row.log, row.size, bytes(row.root), row.note, row.signed_at)
