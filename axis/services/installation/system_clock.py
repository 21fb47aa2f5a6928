"""Compare the system clock with the last time that the installation has trusted.

A clock that is ahead looks like downtime, so only an implausibly long downtime needs confirmation.
A step back counts as a correction if it only undoes time that no process has seen passing.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

import msgspec
import sqlalchemy as sa
from msgspec.structs import replace

from axis.errors import AxisError
from axis.store.checks import select_server_time
from axis.store.engine import read_transaction, transaction
from axis.store.records import select_record, upsert_record
from axis.store.scheduler import advance_future_retries
from axis.structs import prepare_struct_type

TOLERANCE: Final = timedelta(seconds=60)
#: Longer than any holiday, and shorter than a mistake in the month.
MAX_DOWNTIME: Final = timedelta(days=21)
#: How long an operator has to correct a clock that may be ahead.
_CORRECTION_TIME: Final = timedelta(days=1)
_RECORD: Final = "system-clock"


class TrustedTime(msgspec.Struct, frozen=True):
    """The last trusted time, and the largest recent period that no process has seen passing."""

    at: datetime
    gap_end: datetime
    gap: timedelta = timedelta()
    jump: timedelta = timedelta()  #: a step forward that a running process saw at ``gap_end``
    was_ahead: bool = False  #: a process has run with a time that was too late to be trusted

    def is_behind(self, now: datetime) -> bool:
        """Return whether ``now`` is too early to be a correction."""
        return now < self.at - self.gap - TOLERANCE

    def find_problem(self, now: datetime) -> AxisError | None:
        """Return the reason to doubt a clock that shows ``now``."""
        if now > self.at + MAX_DOWNTIME:
            return AxisError("clock.ahead", now=now.isoformat(), seen=self.at.isoformat())
        if self.is_behind(now):
            return AxisError("clock.behind", now=now.isoformat(), seen=self.at.isoformat())
        if self.gap_end <= now < self.gap_end + min(self.jump, _CORRECTION_TIME):
            before = (self.gap_end - self.jump).isoformat()
            return AxisError("clock.jumped", now=self.gap_end.isoformat(), seen=before)
        return None

    def accept(self, now: datetime, jump: timedelta = timedelta()) -> TrustedTime:
        """Return the state in which ``now`` is trusted."""
        step = now - self.at
        gap = self.gap if self.at - self.gap_end < MAX_DOWNTIME else timedelta()
        if step < -TOLERANCE:
            return TrustedTime(now, now, max(gap + step, timedelta()))
        if step > TOLERANCE and (jump > TOLERANCE or step > gap):
            return TrustedTime(now, now, max(gap, step), jump if jump > TOLERANCE else timedelta())
        return replace(self, at=now, gap=gap, was_ahead=False)


def load_trusted_time(connection: sa.Connection) -> TrustedTime | None:
    """Return the stored state, or None if no process has run yet."""
    record = select_record(connection, _RECORD)
    return msgspec.convert(record, prepare_struct_type(TrustedTime)) if record else None


def find_wrong_clock(connection: sa.Connection, now: datetime) -> AxisError | None:
    """Return a problem if the caller's clock is implausible, or far from the database's."""
    trusted = load_trusted_time(connection)
    if trusted and (problem := trusted.find_problem(now)) and problem.code != "clock.jumped":
        return problem
    if abs(skew := (select_server_time(connection) or now) - now) > TOLERANCE:
        seconds = f"{skew.total_seconds():+.0f}"
        return AxisError("doctor.clock-differs", other="PostgreSQL", seconds=seconds)
    return None


def record_time(connection: sa.Connection, now: datetime, jump: timedelta = timedelta()) -> None:
    """Trust ``now`` if it is plausible. ``jump`` is its lead over the caller's monotonic timer."""
    stored = load_trusted_time(connection)
    trusted = stored or TrustedTime(now, now)
    problem = trusted.find_problem(now)
    if problem is None or problem.code == "clock.jumped":
        if not stored or trusted.was_ahead or abs(now - trusted.at) > TOLERANCE / 4:
            _save_time(connection, trusted, trusted.accept(now, jump))
    elif problem.code == "clock.ahead" and not trusted.was_ahead:
        _save_time(connection, trusted, replace(trusted, was_ahead=True))


def confirm_time(engine: sa.Engine, now: datetime) -> None:
    """Trust ``now``, however far it is from the last trusted time."""
    with transaction(engine) as connection:
        trusted = load_trusted_time(connection) or TrustedTime(now, now)
        _save_time(connection, trusted, replace(trusted.accept(now), jump=timedelta()))


def _save_time(connection: sa.Connection, old: TrustedTime, new: TrustedTime) -> None:
    upsert_record(connection, _RECORD, msgspec.to_builtins(new))
    if old.was_ahead or new.at < old.at - TOLERANCE:
        advance_future_retries(connection, new.at)


def find_clock_ahead(
    engine: sa.Engine, now: datetime, *, is_running: bool = False
) -> AxisError | None:
    """Return a problem if the clock may be days ahead, so that irreversible work must wait.

    A process that records the time passes ``is_running``, and so waits until it has judged a jump.
    """
    with read_transaction(engine) as connection:
        trusted = load_trusted_time(connection)
    if trusted is None:
        return None
    if now - trusted.at > (_CORRECTION_TIME if is_running else MAX_DOWNTIME):
        return AxisError("clock.ahead", now=now.isoformat(), seen=trusted.at.isoformat())
    return trusted.find_problem(now) if trusted.jump > _CORRECTION_TIME else None


def find_certain_time(engine: sa.Engine, now: datetime) -> datetime:
    """Return a time that has passed even if a recent gap was caused by a wrong clock."""
    with read_transaction(engine) as connection:
        trusted = load_trusted_time(connection) or TrustedTime(now, now)
    is_recent = trusted.at - trusted.gap_end < _CORRECTION_TIME
    return min(now, trusted.at - trusted.gap * is_recent)
