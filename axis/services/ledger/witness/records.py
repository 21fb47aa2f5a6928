"""Store a witness's last checkpoint of each log, and any contradicting checkpoints."""

from __future__ import annotations

from datetime import datetime
from typing import Final, NamedTuple

import sqlalchemy as sa

from axis.ledger.checkpoint import parse_checkpoint
from axis.ledger.note import parse_note
from axis.store.engine import open_engine, transaction
from axis.store.tables.base import UtcTimestamp

_METADATA: Final = sa.MetaData()

_LAST_CHECKPOINT_TABLE = sa.Table(
    "witness_last",
    _METADATA,
    sa.Column("origin", sa.Text, primary_key=True),
    sa.Column("note", sa.Text, nullable=False),
    sa.Column("at", UtcTimestamp, nullable=False),
)

_CONTRADICTION_TABLE = sa.Table(
    "witness_suspect",
    _METADATA,
    sa.Column("id", sa.Integer, primary_key=True),
    sa.Column("origin", sa.Text, nullable=False),
    sa.Column("last", sa.Text, nullable=False),
    sa.Column("note", sa.Text, nullable=False),
    sa.Column("code", sa.Text, nullable=False),
    sa.Column("at", UtcTimestamp, nullable=False),
)


class WitnessedLog(NamedTuple):
    """A log that a witness monitors, with its last cosigned size and time."""

    origin: str
    size: int
    at: datetime


class CheckpointContradiction(NamedTuple):
    """A signed checkpoint that contradicts the last cosigned checkpoint of its log."""

    code: str  #: the error code that was returned to the log
    last: str
    note: str


def open_witness_database(path: str) -> sa.Engine:
    """Open the witness's SQLite file, and create it if necessary."""
    engine = open_engine(f"sqlite:///{path}")
    _METADATA.create_all(engine)
    return engine


def get_last_cosigned_note(connection: sa.Connection, origin: str) -> str | None:
    """Return the signed text of a log's last cosigned checkpoint, or None."""
    note: str | None = connection.scalar(
        sa.select(_LAST_CHECKPOINT_TABLE.c.note).where(_LAST_CHECKPOINT_TABLE.c.origin == origin)
    )
    return note


def select_cosigned_notes(connection: sa.Connection) -> dict[str, str]:
    """Return the last cosigned checkpoint of each log by its origin, oldest log first."""
    query = sa.select(_LAST_CHECKPOINT_TABLE).order_by(_LAST_CHECKPOINT_TABLE.c.origin)
    return {row.origin: row.note for row in connection.execute(query)}


def save_last_checkpoint(connection: sa.Connection, origin: str, note: str, at: datetime) -> None:
    """Store a checkpoint as the last cosigned checkpoint of its log."""
    connection.execute(
        sa.delete(_LAST_CHECKPOINT_TABLE).where(_LAST_CHECKPOINT_TABLE.c.origin == origin)
    )
    connection.execute(sa.insert(_LAST_CHECKPOINT_TABLE).values(origin=origin, note=note, at=at))


def save_contradiction(
    connection: sa.Connection, origin: str, last: str, note: str, code: str, at: datetime
) -> None:
    """Store a signed checkpoint that contradicts the last cosigned checkpoint."""
    connection.execute(
        sa.insert(_CONTRADICTION_TABLE).values(
            origin=origin, last=last, note=note, code=code, at=at
        )
    )


def list_contradictions(records: sa.Engine) -> list[CheckpointContradiction]:
    """Return every recorded contradiction, oldest first.

    Raises:
        DatabaseUnavailableError: the file cannot be read.
    """
    query = sa.select(
        _CONTRADICTION_TABLE.c.code, _CONTRADICTION_TABLE.c.last, _CONTRADICTION_TABLE.c.note
    ).order_by(_CONTRADICTION_TABLE.c.id)
    with transaction(records) as connection:
        return [CheckpointContradiction(*row) for row in connection.execute(query)]


def list_witnessed_logs(records: sa.Engine) -> list[WitnessedLog]:
    """Return the logs that this witness has cosigned, ordered by origin.

    Raises:
        DatabaseUnavailableError: the file cannot be read.
    """
    with transaction(records) as connection:
        rows = connection.execute(
            sa.select(_LAST_CHECKPOINT_TABLE).order_by(_LAST_CHECKPOINT_TABLE.c.origin)
        ).all()
    return [
        WitnessedLog(row.origin, parse_checkpoint(parse_note(row.note).text).size, row.at)
        for row in rows
    ]
