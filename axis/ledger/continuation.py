"""Build the first entry of a new year's log, which refers to the end of the previous log."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from datetime import datetime
from uuid import NAMESPACE_URL, uuid5

from axis.ledger.checkpoint import Checkpoint
from axis.ledger.entry import EntrySealer, LedgerEntry, SealedLedgerEntry
from axis.ledger.events import LedgerEvent


def build_continuation_entry(ended: Checkpoint, origin: str, now: datetime) -> SealedLedgerEntry:
    """Build the ledger entry that links a new log to the previous log's last checkpoint."""
    facts: dict[str, str | int] = {
        "origin": ended.origin,
        "root": ended.root.hex(),
        "size": ended.size,
    }
    return seal_first_entry(origin, LedgerEvent.LEDGER_CONTINUATION, now, facts)


def seal_first_entry(
    origin: str,
    event: LedgerEvent,
    at: datetime,
    facts: Mapping[str, str | int],
    *,
    who: str | None = None,
    why: str | None = None,
) -> SealedLedgerEntry:
    """Seal the first entry of a log.

    The entry contains nothing confidential, so its salt is derived from the log's name and anyone
    can open its commitments.
    """
    package_id = uuid5(NAMESPACE_URL, origin)
    entry = LedgerEntry(event=event, at=at, package_id=package_id, facts=facts, who=who, why=why)
    return EntrySealer(hashlib.sha256(origin.encode()).digest()).seal(entry)
