"""Store a witness's last checkpoint of each log, and any contradicting checkpoints."""

from __future__ import annotations

from datetime import datetime
from typing import Final, NamedTuple

import sqlalchemy as sa

from axis.ledger.checkpoint import parse_checkpoint
from axis.ledger.note import parse_note
from axis.store.engine import open_engine, transaction
from axis.store.tables.base import Instant

_METADATA: Final = sa.MetaData()

_LAST = sa.Table(
    "witness_last",
    _METADATA,
    sa.Column("origin", sa.Text, primary_key=True),
    sa.Column("note", sa.Text, nullable=False),
    sa.Column("at", Instant, nullable=False),
)

_SUSPECT = sa.Table(
    "witness_suspect",
    _METADATA,
    sa.Column("id", sa.Integer, primary_key=True),
    sa.Column("origin", sa.Text, nullable=False),
    sa.Column("last", sa.Text, nullable=False),
    sa.Column("note", sa.Text, nullable=False),
    sa.Column("code", sa.Text, nullable=False),
    sa.Column("at", Instant, nullable=False),
)


class FollowedLog(NamedTuple):
    """A log that a witness follows, with the size and time of its last cosignature."""

    origin: str
    size: int
    at: datetime


class Contradiction(NamedTuple):
    """A signed checkpoint that contradicts the last cosigned checkpoint of its log."""

    code: str  #: the error code that was returned to the log
    last: str
    note: str


def open_records(path: str) -> sa.Engine:
    """Open the witness's SQLite file, and create it if necessary."""
    engine = open_engine(f"sqlite:///{path}")
    _METADATA.create_all(engine)
    return engine


def last_note(connection: sa.Connection, origin: str) -> str | None:
    """Return the last checkpoint that was cosigned for a log, as its signed note."""
    note: str | None = connection.scalar(sa.select(_LAST.c.note).where(_LAST.c.origin == origin))
    return note


def keep_last(connection: sa.Connection, origin: str, note: str, at: datetime) -> None:
    """Store a checkpoint as the last cosigned checkpoint of its log."""
    connection.execute(sa.delete(_LAST).where(_LAST.c.origin == origin))
    connection.execute(sa.insert(_LAST).values(origin=origin, note=note, at=at))


def keep_suspect(
    connection: sa.Connection, origin: str, last: str, note: str, code: str, at: datetime
) -> None:
    """Store a signed checkpoint that contradicts the last cosigned checkpoint."""
    connection.execute(
        sa.insert(_SUSPECT).values(origin=origin, last=last, note=note, code=code, at=at)
    )


def list_contradictions(records: sa.Engine) -> list[Contradiction]:
    """Return every recorded contradiction, oldest first.

    Raises:
        DatabaseUnavailableError: the file cannot be read.
    """
    query = sa.select(_SUSPECT.c.code, _SUSPECT.c.last, _SUSPECT.c.note).order_by(_SUSPECT.c.id)
    with transaction(records) as connection:
        return [Contradiction(*row) for row in connection.execute(query)]


def list_followed(records: sa.Engine) -> list[FollowedLog]:
    """Return the logs that this witness has cosigned, ordered by origin.

    Raises:
        DatabaseUnavailableError: the file cannot be read.
    """
    with transaction(records) as connection:
        rows = connection.execute(sa.select(_LAST).order_by(_LAST.c.origin)).all()
    return [
        FollowedLog(row.origin, parse_checkpoint(parse_note(row.note).text).size, row.at)
        for row in rows
    ]
