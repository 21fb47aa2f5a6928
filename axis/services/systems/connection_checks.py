"""Sends connection checks to the systems that answer them, and waits for the answers.

Every function raises ``DatabaseUnavailableError`` if the database cannot be reached.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.settings import ClockSettings
from axis.store.engine import reading, transaction
from axis.store.systems import send_checks, unanswered_checks

#: Connection checks that one round of the scheduler sends, so that the answers are spread.
AT_ONCE: Final = 100
_LOOK_S: Final = 1.0


def send_due_checks(engine: sa.Engine, clock: ClockSettings, *, now: datetime) -> int:
    """Send the connection checks that are due, at most :data:`AT_ONCE`; return how many."""
    if clock.check_every_s <= 0:
        return 0
    since = now - timedelta(seconds=clock.check_every_s)
    with transaction(engine) as connection:
        return send_checks(connection, quiet_since=since, limit=AT_ONCE, at=now)


def check_all(engine: sa.Engine, *, now: datetime) -> int:
    """Send a connection check to every system that answers them; return how many wait now.

    A system that has not answered its last check gets no other.
    """
    with transaction(engine) as connection:
        send_checks(connection, quiet_since=now, limit=None, at=now)
        return len(unanswered_checks(connection))


def waiting_checks(engine: sa.Engine) -> Mapping[str, datetime]:
    """Return the systems whose connection check waits for an answer, with the time it was sent."""
    with reading(engine) as connection:
        return unanswered_checks(connection)


def await_answers(engine: sa.Engine, *, within_s: float) -> Iterator[int]:
    """Yield the number of unanswered connection checks until there is none or the time is over."""
    until = time.monotonic() + within_s
    while (count := len(waiting_checks(engine))) and time.monotonic() < until:
        yield count
        time.sleep(_LOOK_S)
