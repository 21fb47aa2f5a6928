"""Find the remedy for a failed connection to RabbitMQ or PostgreSQL, and track logged outages."""

from __future__ import annotations

import logging
import re
import time
from typing import Final

from axis.errors import AxisError

log = logging.getLogger(__name__)

#: The catalogue entry for each pattern in the reason of a failure. The first match applies.
_PROBLEMS: Final = {
    "password|authentication failed|pg_hba|role .* not exist": "server.login",
    "virtual host": "bus.vhost-missing",
    "database .* not exist": "store.database-missing",
    "could not be resolved": "server.unknown-host",
    "timed out|closed the connection|AMQP|invalid response": "server.no-answer",
}
#: The problem that this process has logged for each server that it has not reached since.
LOGGED_OUTAGES: Final[dict[str, str]] = {}
#: The last failure of this process's main loop, and until when (monotonic) it counts as current.
_LAST_FAILURE: Final[list[tuple[AxisError, float]]] = []
_ATTEMPT_S: Final = 5.0


def find_connection_problem(reason: str, default: str) -> str:
    """Return the code of the catalogue entry that has the remedy for a failed connection."""
    return next((code for text, code in _PROBLEMS.items() if re.search(text, reason)), default)


def end_outage(server: str) -> None:
    """Record a successful connection, so that the next outage is logged again."""
    if LOGGED_OUTAGES.pop(server, None):
        log.warning("the connection is restored", extra={"server": server})


def note_failure(error: AxisError, *, retry_s: float) -> None:
    """Note why this process cannot work until its next attempt. Servers have their own checks."""
    if error.code not in ("bus.unavailable", "store.unavailable"):
        _LAST_FAILURE[:] = [(error, time.monotonic() + 2 * retry_s + _ATTEMPT_S)]


def get_current_failure() -> AxisError | None:
    """Return the noted failure, unless the next attempt seems to have succeeded."""
    return next((error for error, until in _LAST_FAILURE if time.monotonic() < until), None)
