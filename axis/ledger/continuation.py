"""Build the first entry of a new year's log, which refers to the end of the previous log."""

from __future__ import annotations

import hashlib
from datetime import datetime
from uuid import NAMESPACE_URL, uuid5

from axis.ledger.checkpoint import Checkpoint
from axis.ledger.entry import EntrySealer, LedgerEntry, SealedLedgerEntry
from axis.ledger.events import LedgerEvent


def build_continuation_entry(ended: Checkpoint, origin: str, now: datetime) -> SealedLedgerEntry:
    """Build the ledger entry that links a new log to the previous log's last checkpoint.

    The entry contains nothing confidential, so its salt is derived from the log's name and anyone
    can open its commitments.
    """
    key = hashlib.sha256(origin.encode()).digest()
    return EntrySealer(key).seal(
        LedgerEntry(
            event=LedgerEvent.LEDGER_CONTINUATION,
            at=now,
            package_id=uuid5(NAMESPACE_URL, origin),
            facts={"origin": ended.origin, "root": ended.root.hex(), "size": ended.size},
        )
    )
