"""Find the newest log, and its newest signed, cosigned and time-stamped checkpoints."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import NamedTuple

import sqlalchemy as sa

from axis.errors import AxisError
from axis.settings import Settings
from axis.store.checkpoints import (
    SignedCheckpoint,
    cosignatures_of,
    last_checkpoint,
    last_cosigned,
    last_timestamp,
    note_of,
)
from axis.store.engine import transaction
from axis.store.ledger import latest_log


class StampedCheckpoint(NamedTuple):
    """A signed ledger checkpoint with its RFC 3161 timestamp."""

    log: int
    size: int  #: entries that the time stamp covers
    note: str  #: the signed checkpoint
    token: bytes  #: the authority's response (RFC 3161)


def newest_log(engine: sa.Engine) -> int:
    """Return the year of the newest log.

    Raises:
        AxisError: ``ledger.no-checkpoint``: there is no log yet.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return choose_log(connection, None)


def choose_log(connection: sa.Connection, log: int | None) -> int:
    """Return the year of the requested log, or of the newest log by default.

    Raises:
        AxisError: ``ledger.no-checkpoint``: no log was requested, and none exists yet.
    """
    year = latest_log(connection) if log is None else log
    if year is None:
        raise AxisError("ledger.no-checkpoint", log=datetime.now(UTC).year)
    return year


def newest_checkpoint(engine: sa.Engine, log: int | None = None) -> SignedCheckpoint:
    """Return the newest checkpoint of a log, by default of the newest log.

    Raises:
        AxisError: ``ledger.no-checkpoint``: the log has no checkpoint yet.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return signed_checkpoint(connection, choose_log(connection, log))


def signed_checkpoint(connection: sa.Connection, log: int) -> SignedCheckpoint:
    """Return the newest checkpoint of a log, within a transaction.

    Raises:
        AxisError: ``ledger.no-checkpoint``: the log has no checkpoint yet.
    """
    checkpoint = last_checkpoint(connection, log)
    if checkpoint is None:
        raise AxisError("ledger.no-checkpoint", log=log)
    return checkpoint


def newest_note(engine: sa.Engine, settings: Settings) -> str:
    """Return the newest checkpoint of the newest log as a note with all its cosignatures.

    If a quorum of witnesses is configured, this is the newest checkpoint that the quorum cosigned;
    while there is none, it is the newest signed one.

    Raises:
        AxisError: ``ledger.no-checkpoint``: nothing is signed yet.
        DatabaseUnavailableError: the database cannot be reached.
    """
    quorum = settings.notary.witness_quorum
    with transaction(engine) as connection:
        log = choose_log(connection, None)
        cosigned = last_cosigned(connection, log, at_least=quorum) if quorum else None
        return note_of(connection, cosigned or signed_checkpoint(connection, log))


def newest_signature(engine: sa.Engine) -> tuple[SignedCheckpoint | None, int]:
    """Return the newest checkpoint of the newest log, and how many witnesses cosigned it.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        log = latest_log(connection)
        signed = last_checkpoint(connection, log) if log is not None else None
        cosigned = cosignatures_of(connection, signed.log, signed.size) if signed else []
    return signed, len(cosigned)


def newest_timestamp(engine: sa.Engine, log: int | None = None) -> StampedCheckpoint:
    """Return the newest timestamped checkpoint of a log, by default of the newest log.

    Raises:
        AxisError: ``ledger.no-checkpoint``: there is no log yet.
        AxisError: ``ledger.no-timestamp``: no checkpoint of the log has a time stamp.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        year = choose_log(connection, log)
        timestamp = last_timestamp(connection, year, only_tokens=True)
        checkpoint = last_checkpoint(connection, year, below=timestamp.size) if timestamp else None
    if timestamp is None or timestamp.token is None or checkpoint is None:
        raise AxisError("ledger.no-timestamp", log=year)
    return StampedCheckpoint(year, timestamp.size, checkpoint.note, timestamp.token)
