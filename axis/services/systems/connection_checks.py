"""Send connection checks to the systems that support them, and wait for the responses.

Every function raises ``DatabaseUnavailableError`` if the database cannot be reached.
"""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping
from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.settings import SchedulerSettings
from axis.store.engine import open_read_connection, transaction
from axis.store.systems import (
    list_unanswered_checks,
    mark_checks_missed,
    mark_connection_checks_sent,
)

#: Maximum number of connection checks per scheduler round, so that responses are spread out.
MAX_CHECKS_PER_ROUND: Final = 100
_POLL_INTERVAL_S: Final = 1.0


def send_due_checks(engine: sa.Engine, clock: SchedulerSettings, *, now: datetime) -> int:
    """Send the connection checks that are due, and return how many were sent.

    At most :data:`MAX_CHECKS_PER_ROUND` checks are sent in one call.
    """
    if clock.check_every_s <= 0:
        return 0
    since = now - timedelta(seconds=clock.check_every_s)
    with transaction(engine) as connection:
        return mark_connection_checks_sent(
            connection, quiet_since=since, limit=MAX_CHECKS_PER_ROUND, at=now
        )


def check_all_connections(engine: sa.Engine, *, now: datetime) -> int:
    """Send connection checks to all systems that support them, and count the unanswered checks.

    A system that has not answered its last check is not sent another.
    """
    with transaction(engine) as connection:
        mark_connection_checks_sent(connection, quiet_since=now, limit=None, at=now)
        return len(list_unanswered_checks(connection))


def record_missed_checks(engine: sa.Engine, *, sent_until: datetime, now: datetime) -> None:
    """End an operator's round of checks: systems that have not answered count as disconnected.

    They stay disconnected for every command and page until they respond.
    """
    with transaction(engine) as connection:
        mark_checks_missed(connection, sent_until=sent_until, at=now)


def load_unanswered_checks(engine: sa.Engine) -> Mapping[str, datetime]:
    """Return the send time of each unanswered connection check, by system id."""
    with open_read_connection(engine) as connection:
        return list_unanswered_checks(connection)


def wait_for_check_responses(engine: sa.Engine, *, within_s: float) -> Iterator[int]:
    """Yield the number of unanswered connection checks until none remain or time runs out."""
    until = time.monotonic() + within_s
    while (count := len(load_unanswered_checks(engine))) and time.monotonic() < until:
        yield count
        time.sleep(_POLL_INTERVAL_S)
