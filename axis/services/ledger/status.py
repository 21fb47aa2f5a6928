"""Report the size of the ledger, and how much of it is signed, cosigned and timestamped."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final, NamedTuple

import sqlalchemy as sa

from axis.addresses import redact_address
from axis.services.ledger.cosigning import parse_witness
from axis.settings import Settings
from axis.store.checkpoints import (
    SignedCheckpoint,
    TimestampRecord,
    find_cosigned_size,
    find_last_checkpoint,
    find_last_cosigned_checkpoint,
    find_last_timestamp,
)
from axis.store.engine import transaction
from axis.store.ledger import count_inbox_entries, find_latest_log, find_log_size

#: Entries that wait longer than this for a signature need an operator.
MAX_SIGNING_DELAY: Final = timedelta(minutes=1)


class WitnessStatus(NamedTuple):
    """The progress of one witness in cosigning a log."""

    name: str
    url: str
    size: int  #: entries of the last checkpoint that it cosigned
    behind: int  #: signed entries that it has not cosigned


@dataclass(frozen=True, slots=True, kw_only=True)
class LedgerStatus:
    """The size and latest checkpoints of one year's ledger log."""

    log: int | None  #: None: there is no log yet
    waiting: int  #: recorded entries that are in no log yet
    size: int = 0  #: entries in the log
    signed: SignedCheckpoint | None = None
    cosigned: SignedCheckpoint | None = None  #: by the quorum, or by one witness if none is set
    stamped: TimestampRecord | None = None
    witnesses: tuple[WitnessStatus, ...] = ()

    def is_late(self, now: datetime) -> bool:
        """Return whether unsigned entries exist and the last checkpoint is overdue."""
        is_behind = bool(self.waiting) or self.size > (self.signed.size if self.signed else 0)
        return is_behind and (
            self.signed is None or now - self.signed.signed_at > MAX_SIGNING_DELAY
        )


def get_ledger_status(
    engine: sa.Engine, settings: Settings, log: int | None = None, *, witnesses: Sequence[str] = ()
) -> LedgerStatus:
    """Return the status of a log (default: the most recent) and its witnesses.

    Raises:
        VerifierKeyError: the key of a witness is invalid.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        year = find_latest_log(connection) if log is None else log
        pending = count_inbox_entries(connection)
        if year is None:
            return LedgerStatus(log=None, waiting=pending)
        # The size is read before the checkpoints, so that entries that are signed meanwhile do not
        # count as late.
        size = find_log_size(connection, year) or 0
        signed = find_last_checkpoint(connection, year)
        quorum = max(settings.notary.witness_quorum, 1)
        witness_statuses = []
        for witness in map(parse_witness, witnesses):
            seen = find_cosigned_size(connection, year, witness.key.name) or 0
            behind = max(0, (signed.size if signed else 0) - seen)
            witness_statuses.append(
                WitnessStatus(witness.key.name, redact_address(witness.url), seen, behind)
            )
        return LedgerStatus(
            log=year,
            waiting=pending,
            size=size,
            signed=signed,
            cosigned=find_last_cosigned_checkpoint(connection, year, at_least=quorum),
            stamped=find_last_timestamp(connection, year, only_tokens=True),
            witnesses=tuple(witness_statuses),
        )
