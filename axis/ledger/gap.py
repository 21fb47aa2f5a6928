"""Build and verify the statement of a gap, which is the first entry of a new segment."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime

import msgspec

from axis import VIETNAM_TIMEZONE
from axis.bilingual import BilingualText, localize
from axis.errors import AxisError
from axis.ledger.continuation import seal_first_entry
from axis.ledger.entry import LedgerLeaf, SealedLedgerEntry
from axis.ledger.events import LedgerEvent
from axis.ledger.logs import get_segment, parse_log_number
from axis.ledger.note import VerifierKey
from axis.ledger.receipt import verify_receipt


@dataclass(frozen=True, slots=True, kw_only=True)
class GapStatement:
    """The statement that entries of a period may be missing from the ledger."""

    log: int  #: the first log of the new segment
    common_log: int
    common_size: int  #: this many entries of ``common_log`` are in every known history
    since: datetime
    until: datetime
    #: the newest checkpoints of the database and of the lost histories, as ``LOG SIZE ROOT``
    kept: str = ""
    known: Sequence[str] = ()
    #: nothing is lost, because a copy has signed ``known``; its visitors resubmit the period
    is_dismissal: bool = False

    def covers(self, log: int) -> bool:
        """Return whether this gap explains a disagreement about a log."""
        return self.common_log <= log and get_segment(log) < get_segment(self.log)

    def describe(self) -> BilingualText:
        """Return the sentences with which commands, exports and pages show this gap."""
        since, until = (
            f"{at.astimezone(VIETNAM_TIMEZONE):%d/%m/%Y %H:%M:%S}"
            for at in (self.since, self.until)
        )
        if self.is_dismissal:
            known = ", ".join(self.known)
            return localize(
                "On {until} (Vietnam time), two administrators dismissed a stop. They state that "
                "no entry is lost, and that a copy of the axis signed these checkpoints: {known}. "
                "The ledger continues in log {log}.",
                until=until,
                known=known,
                log=self.log,
            )
        return localize(
            "The axis was restored from a backup. Ledger entries from {since} to {until} (Vietnam "
            "time) may be missing. Log {common_log} is complete up to {common_size} entries, and "
            "the ledger continues in log {log}.",
            since=since,
            until=until,
            common_log=self.common_log,
            common_size=self.common_size,
            log=self.log,
        )


def build_gap_entry(gap: GapStatement, origin: str, *, who: str, why: str) -> SealedLedgerEntry:
    """Build the entry that states a gap."""
    facts: dict[str, str | int] = {
        "common_log": gap.common_log,
        "common_size": gap.common_size,
        "since": gap.since.isoformat(timespec="seconds"),
        "kept": gap.kept,
        "known": ",".join(gap.known),
    }
    if gap.is_dismissal:
        facts["dismissed"] = 1
    return seal_first_entry(origin, LedgerEvent.LEDGER_GAP, gap.until, facts, who=who, why=why)


def read_gap(leaf: LedgerLeaf, log: int) -> GapStatement | None:
    """Return the statement in the first entry of a log, or None if it is another entry."""
    if leaf.event != LedgerEvent.LEDGER_GAP or leaf.facts is msgspec.UNSET:
        return None
    return GapStatement(
        log=log,
        common_log=int(leaf.facts["common_log"]),
        common_size=int(leaf.facts["common_size"]),
        since=datetime.fromisoformat(str(leaf.facts["since"])),
        until=datetime.fromisoformat(leaf.time),
        kept=str(leaf.facts["kept"]),
        known=tuple(filter(None, str(leaf.facts["known"]).split(","))),
        is_dismissal="dismissed" in leaf.facts,
    )


def verify_gap(receipt: bytes, key: VerifierKey) -> GapStatement:
    """Verify the receipt of a gap's statement, and return the statement.

    Raises:
        AxisError: the receipt is invalid, or it is about another entry.
    """
    verified = verify_receipt(receipt, key)
    gap = read_gap(verified.leaf, parse_log_number(verified.signed.checkpoint.origin))
    if gap is None or verified.index:
        raise AxisError("ledger.entry-malformed", reason="the entry does not state a gap")
    return gap
