"""Send connection checks to the systems that support them, and wait for the responses.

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

#: Maximum number of connection checks per scheduler round, so that responses are spread out.
AT_ONCE: Final = 100
_LOOK_S: Final = 1.0


def send_due_checks(engine: sa.Engine, clock: ClockSettings, *, now: datetime) -> int:
    """Send the connection checks that are due, and return their number.

    At most :data:`AT_ONCE` checks are sent in one call.
    """
    if clock.check_every_s <= 0:
        return 0
    since = now - timedelta(seconds=clock.check_every_s)
    with transaction(engine) as connection:
        return send_checks(connection, quiet_since=since, limit=AT_ONCE, at=now)


def check_all(engine: sa.Engine, *, now: datetime) -> int:
    """Send a connection check to every system that supports it; return the number unanswered.

    A system that has not answered its last check is not sent another.
    """
    with transaction(engine) as connection:
        send_checks(connection, quiet_since=now, limit=None, at=now)
        return len(unanswered_checks(connection))


def waiting_checks(engine: sa.Engine) -> Mapping[str, datetime]:
    """Return the send time of each unanswered connection check, by system id."""
    with reading(engine) as connection:
        return unanswered_checks(connection)


def await_answers(engine: sa.Engine, *, within_s: float) -> Iterator[int]:
    """Yield the number of unanswered connection checks until none remain or time runs out."""
    until = time.monotonic() + within_s
    while (count := len(waiting_checks(engine))) and time.monotonic() < until:
        yield count
        time.sleep(_LOOK_S)
