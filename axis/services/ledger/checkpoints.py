"""Find the newest log, and its newest signed, cosigned and time-stamped checkpoints."""

from __future__ import annotations

from datetime import UTC, date, datetime
from typing import NamedTuple

import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.logs import get_log_year
from axis.settings import Settings
from axis.store.checkpoints import (
    SignedCheckpoint,
    find_evidence_record,
    find_last_checkpoint,
    find_last_cosigned_checkpoint,
    find_last_timestamp,
    list_cosignatures,
    list_final_checkpoints,
    select_cosigned_note,
)
from axis.store.engine import transaction
from axis.store.ledger import find_latest_log


class TimestampedCheckpoint(NamedTuple):
    """A signed ledger checkpoint with its RFC 3161 timestamp."""

    log: int
    size: int  #: entries that the time stamp covers
    note: str  #: the signed checkpoint
    token: bytes  #: the authority's response (RFC 3161)


def get_latest_log(engine: sa.Engine) -> int:
    """Return the year of the most recent ledger log.

    Raises:
        AxisError: ``ledger.no-checkpoint``: there is no log yet.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return resolve_log_year(connection, None)


def resolve_log_year(connection: sa.Connection, log: int | None) -> int:
    """Return the year of the requested log, or of the newest log by default.

    Raises:
        AxisError: ``ledger.no-checkpoint``: no log was requested, and none exists yet.
    """
    year = find_latest_log(connection) if log is None else log
    if year is None:
        raise AxisError("ledger.no-checkpoint", log=datetime.now(UTC).year)
    return year


def resolve_period_log(connection: sa.Connection, log: int | None, end: date | None) -> int:
    """Like :func:`resolve_log_year`, but prefer the last signed log in the year of ``end``."""
    if log is None and end is not None:
        signed = (final.log for final in list_final_checkpoints(connection))
        log = max((each for each in signed if get_log_year(each) == end.year), default=None)
    return resolve_log_year(connection, log)


def get_latest_checkpoint(engine: sa.Engine, log: int | None = None) -> SignedCheckpoint:
    """Return the latest checkpoint of the given log (default: the most recent log).

    Raises:
        AxisError: ``ledger.no-checkpoint``: the log has no checkpoint yet.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return require_latest_checkpoint(connection, resolve_log_year(connection, log))


def list_latest_checkpoints(engine: sa.Engine) -> list[SignedCheckpoint]:
    """Return the latest checkpoint of each log, newest log first."""
    with transaction(engine) as connection:
        return list_final_checkpoints(connection)[::-1]


def require_latest_checkpoint(connection: sa.Connection, log: int) -> SignedCheckpoint:
    """Return a log's latest checkpoint, raising an error if it has none.

    Raises:
        AxisError: ``ledger.no-checkpoint``: the log has no checkpoint yet.
    """
    checkpoint = find_last_checkpoint(connection, log)
    if checkpoint is None:
        raise AxisError("ledger.no-checkpoint", log=log)
    return checkpoint


def get_latest_checkpoint_note(engine: sa.Engine, settings: Settings) -> str:
    """Return the ledger's latest checkpoint as signed text, including its cosignatures.

    If a quorum of witnesses is configured, this is the newest checkpoint that the quorum cosigned;
    while there is none, it is the newest signed one.

    Raises:
        AxisError: ``ledger.no-checkpoint``: nothing is signed yet.
        DatabaseUnavailableError: the database cannot be reached.
    """
    quorum = settings.notary.witness_quorum
    with transaction(engine) as connection:
        log = resolve_log_year(connection, None)
        cosigned = (
            find_last_cosigned_checkpoint(connection, log, at_least=quorum) if quorum else None
        )
        return select_cosigned_note(
            connection, cosigned or require_latest_checkpoint(connection, log)
        )


def get_latest_signature_status(engine: sa.Engine) -> tuple[SignedCheckpoint | None, int]:
    """Return the ledger's latest checkpoint and the number of witnesses that cosigned it.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        log = find_latest_log(connection)
        signed = find_last_checkpoint(connection, log) if log is not None else None
        cosigned = list_cosignatures(connection, signed.log, signed.size) if signed else []
    return signed, len(cosigned)


def get_latest_timestamp(engine: sa.Engine, log: int | None = None) -> TimestampedCheckpoint:
    """Return a log's latest timestamped checkpoint (default: the most recent log).

    Raises:
        AxisError: ``ledger.no-checkpoint``: there is no log yet.
        AxisError: ``ledger.no-timestamp``: no checkpoint of the log has a time stamp.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        year = resolve_log_year(connection, log)
        timestamp = find_last_timestamp(connection, year, only_tokens=True)
        checkpoint = (
            find_last_checkpoint(connection, year, below=timestamp.size) if timestamp else None
        )
    if timestamp is None or timestamp.token is None or checkpoint is None:
        raise AxisError("ledger.no-timestamp", log=year)
    return TimestampedCheckpoint(year, timestamp.size, checkpoint.note, timestamp.token)


def load_evidence_record(engine: sa.Engine, log: int) -> TimestampedCheckpoint | None:
    """Return a closed log's final checkpoint, with its evidence record as the token."""
    with transaction(engine) as connection:
        record, final = find_evidence_record(connection, log), find_last_checkpoint(connection, log)
    return record and final and TimestampedCheckpoint(log, final.size, final.note, record.content)
