"""Determine whether a system is reachable, from connection checks and its last requests.

A connection check is a message of the type ``connection-check`` from the axis to a system. The
system confirms it automatically and stores nothing. It is not a package and has no body, sender or
ledger entry, so it does not appear in any list, statistics or deadline of documents.
"""

from __future__ import annotations

import hashlib
from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import StrEnum
from typing import Final
from uuid import UUID

CONNECTION_CHECK: Final = "connection-check"

#: A system that was active within this time counts as reachable.
RECENT_ACTIVITY_WINDOW: Final = timedelta(hours=1)

#: An inactive system counts as disconnected once a delivery has waited this long for it.
FETCH_GRACE_PERIOD: Final = timedelta(minutes=2)

#: The UUID version of connection check ids. Package and delivery ids have version 5.
_CHECK_UUID_VERSION: Final = 8


class SystemReachability(StrEnum):
    """The current reachability of an office's system."""

    SILENT = "silent"  #: its system missed a connection check, or is inactive while deliveries wait
    UNKNOWN = "unknown"  #: its system is inactive, supports no checks and has nothing to fetch
    NO_SYSTEM = "no-system"  #: no connected system acts for it
    REACHED = "reached"
    OUTSIDE = "outside"  #: the national axis serves it, and does not tell whether it is connected


@dataclass(frozen=True, slots=True, kw_only=True)
class LastSystemActivity:
    """A record of when a registered system was last active, and through which API."""

    at: datetime
    door: str
    fetched_at: datetime | None = None  #: when it last fetched a document
    confirmed_at: datetime | None = None  #: when it last confirmed a document
    answers_checks: bool | None = None  #: as declared in its last mailbox request
    checked_at: datetime | None = None  #: when the last connection check was sent
    answered_at: datetime | None = None  #: when it last answered a connection check
    missed_at: datetime | None = None  #: when an operator's check last ended without its answer

    @property
    def received_at(self) -> datetime | None:
        """The last time at which the system showed that it can receive messages.

        Only a fetch, a confirmation or an answer to a connection check proves this.
        """
        proofs = (self.fetched_at, self.confirmed_at, self.answered_at)
        return max((at for at in proofs if at is not None), default=None)

    @property
    def is_unanswered(self) -> bool:
        """Whether the system has not yet answered the last connection check."""
        received_at = self.received_at
        return self.checked_at is not None and (
            received_at is None or received_at < self.checked_at
        )


def compute_reachability(
    call: LastSystemActivity | None,
    *,
    now: datetime,
    patience: timedelta,
    waiting_since: datetime | None = None,
) -> tuple[SystemReachability, datetime | None]:
    """Return whether a connected system is reachable, and when it was last active.

    Args:
        call: the system's latest activity, or None if it never sent a request.
        now: the current time.
        patience: the time in which a connection check must be answered.
        waiting_since: when the oldest delivery that the system has not fetched was routed.
    """
    is_awaited = waiting_since is not None and now - waiting_since >= FETCH_GRACE_PERIOD
    if call is None:
        return (SystemReachability.SILENT if is_awaited else SystemReachability.UNKNOWN), None
    checked_at = call.checked_at if call.answers_checks and call.is_unanswered else None
    if checked_at is not None:
        is_missed = call.missed_at is not None and call.missed_at >= checked_at
        if is_missed or now - checked_at >= patience:
            return SystemReachability.SILENT, call.received_at
    active_at = max(call.at, call.received_at or call.at)
    if now - active_at <= RECENT_ACTIVITY_WINDOW:
        return SystemReachability.REACHED, active_at
    is_silent = call.answers_checks or is_awaited
    return (SystemReachability.SILENT if is_silent else SystemReachability.UNKNOWN), active_at


def derive_connection_check_id(system_id: str, sent_at: datetime) -> UUID:
    """Derive the id that links a connection check to its response."""
    digest = hashlib.sha256(f"{system_id} {sent_at.timestamp()}".encode()).digest()
    number = int.from_bytes(digest[:16], "big")
    number &= ~(0xF << 76 | 0x3 << 62)
    return UUID(int=number | _CHECK_UUID_VERSION << 76 | 0x2 << 62)


def is_connection_check_id(delivery_id: UUID) -> bool:
    """Return whether an id identifies a connection check rather than a delivery."""
    return delivery_id.version == _CHECK_UUID_VERSION
