"""Record sign-ins and changes of credentials in the access log, and summarise floods of failures.

Rows are only ever added, with the current time, so a sealed day never changes. A name is stored
only if a console account has or had it, because users type passwords into that field.
"""

from __future__ import annotations

import logging
import math
import re
import threading
import time
from dataclasses import dataclass, field
from datetime import UTC, datetime
from typing import Final
from uuid import uuid4

import sqlalchemy as sa
from sqlalchemy.exc import DBAPIError

from axis import VIETNAM_TIMEZONE
from axis.errors import AxisError
from axis.store.access_log import AccessLogEntry, SigninEvent, insert_access_log_entries
from axis.store.console import find_account
from axis.store.engine import open_read_connection, transaction

log = logging.getLogger(__name__)
log.setLevel(logging.INFO)  # `[logs] level` must not hide security events

#: In this time, a process writes at most ``MAX_SINGLE_FAILURES`` and ``MAX_SUMMARIES`` rows.
WINDOW_S: Final = 300.0
MAX_SINGLE_FAILURES: Final = 20
MAX_SUMMARIES: Final = 50
#: How soon the first summary of a flood is written.
FIRST_SUMMARY_S: Final = 10.0
_MAX_ADDRESSES: Final = 5
_CRITERIA: Final = re.compile(r"(?:count=(\d+) )?address=(\S*) ?(.*)", re.DOTALL)


def record_signin_event(
    connection: sa.Connection,
    event: SigninEvent,
    who: str,
    address: str,
    details: str = "",
    *,
    now: datetime,
    count: int = 1,
) -> None:
    """Add a row for an event of an account, or for ``count`` failures, and log it.

    Raises:
        AxisError: ``admin.not-recorded``: the database refuses the row.
    """
    criteria = f"count={count} " * (count > 1) + f"address={''.join(address.split())} {details}"
    entry = AccessLogEntry(
        id=uuid4(), at=now, who=who, action=event.value, criteria=criteria.strip()[:500]
    )
    try:
        insert_access_log_entries(connection, [entry])
    except DBAPIError as error:
        if error.connection_invalidated:
            raise  # the transaction reports an outage
        raise AxisError("admin.not-recorded", reason=str(error.orig).strip()) from error
    fields = {"account": who, "address": address, "count": count, "details": details}
    log.info(event.value, extra=fields)


def list_signin_events(*, only_failures: bool) -> list[SigninEvent]:
    """Return the kinds of event, for a query of the access log."""
    return [
        event for event in SigninEvent if not only_failures or event.endswith(("failed", "refused"))
    ]


def parse_signin_entry(entry: AccessLogEntry) -> tuple[int, str, str]:
    """Return the number of events that a row stands for, their addresses, and further details."""
    found = _CRITERIA.fullmatch(entry.criteria)
    return (int(found[1] or 1), found[2], found[3]) if found else (1, "", entry.criteria)


@dataclass(slots=True)
class _FailureSummary:
    """The failures of one account that have not been written yet."""

    first: datetime
    last: datetime
    count: int = 0
    addresses: set[str] = field(default_factory=set)
    reasons: set[str] = field(default_factory=set)


class SigninFailureRecorder:
    """Writes a process's first failures at once, and counts the others for a later summary.

    A process that is killed loses the counts that it has not written.
    """

    def __init__(self, engine: sa.Engine) -> None:
        self._engine = engine
        self._lock = threading.Lock()
        self._flush_lock = threading.Lock()
        self._pending: dict[tuple[SigninEvent, str], _FailureSummary] = {}
        self._window_end = self._next_flush = -math.inf
        self._written = 0
        self._timer: threading.Timer | None = None

    def record(self, name: str, address: str, reason: str, *, is_change: bool = False) -> None:
        """Record a failed sign-in or password change, with the typed name and the error code.

        Raises:
            DatabaseUnavailableError: the name cannot be checked now, and nor can a password.
        """
        with open_read_connection(self._engine) as connection:
            who = name if find_account(connection, name) else ""
        event = SigninEvent.PASSWORD_CHANGE_FAILED if is_change else SigninEvent.SIGN_IN_FAILED
        now = datetime.now(UTC)
        failure = _FailureSummary(now, now, 1, {address[:64]}, {reason})
        with self._lock:
            if time.monotonic() >= self._window_end:
                self._window_end, self._written = time.monotonic() + WINDOW_S, 0
            self._written += 1
            is_single = self._written <= MAX_SINGLE_FAILURES
        if is_single:
            self._write({(event, who): failure})
        else:
            self._defer({(event, who): failure})

    def flush(self, limit: int | None = None) -> None:
        """Write the summaries that have waited longest, or all of them."""
        with self._flush_lock:  # a process that stops waits for its timer's write
            with self._lock:
                if self._timer is not None:
                    self._timer.cancel()
                self._timer, self._next_flush = None, time.monotonic() + WINDOW_S
                due = {key: self._pending.pop(key) for key in list(self._pending)[:limit]}
            if due:
                self._write(due)
            self._defer({})

    def _defer(self, failures: dict[tuple[SigninEvent, str], _FailureSummary]) -> None:
        """Add failures to the pending ones, and schedule the next summaries."""
        with self._lock:
            for key, new in failures.items():
                total = self._pending.setdefault(key, _FailureSummary(new.first, new.last))
                total.first, total.last = min(total.first, new.first), max(total.last, new.last)
                total.count += new.count
                total.reasons |= new.reasons
                if len(total.addresses) <= _MAX_ADDRESSES:
                    total.addresses |= new.addresses
            if self._pending and self._timer is None:
                delay_s = max(FIRST_SUMMARY_S, self._next_flush - time.monotonic())
                self._timer = threading.Timer(delay_s, self.flush, [MAX_SUMMARIES])
                self._timer.daemon = True
                self._timer.start()

    def _write(self, failures: dict[tuple[SigninEvent, str], _FailureSummary]) -> None:
        try:
            with transaction(self._engine) as connection:
                now = datetime.now(UTC)
                for (event, who), each in failures.items():
                    addresses = [*sorted(each.addresses)[:_MAX_ADDRESSES], "…"]
                    details = f"reason={','.join(sorted(each.reasons))}"
                    if each.count > 1 or (now - each.first).total_seconds() >= 1:
                        for name, at in (("first", each.first), ("last", each.last)):
                            local = at.astimezone(VIETNAM_TIMEZONE)
                            details += f" {name}={local.isoformat(timespec='seconds')}"
                    address = ",".join(addresses[: len(each.addresses)])
                    record_signin_event(
                        connection, event, who, address, details, now=now, count=each.count
                    )
        except (AxisError, DBAPIError):
            log.warning("failed sign-ins cannot be recorded now; trying again later", exc_info=True)
            self._defer(failures)
