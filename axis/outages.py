"""Find the remedy for a failed connection to RabbitMQ or PostgreSQL, and track logged outages."""

from __future__ import annotations

import logging
import re
from typing import Final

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


def find_connection_problem(reason: str, default: str) -> str:
    """Return the code of the catalogue entry that has the remedy for a failed connection."""
    return next((code for text, code in _PROBLEMS.items() if re.search(text, reason)), default)


def end_outage(server: str) -> None:
    """Record a successful connection, so that the next outage is logged again."""
    if LOGGED_OUTAGES.pop(server, None):
        log.warning("the connection is restored", extra={"server": server})
