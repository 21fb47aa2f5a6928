"""Poll for pending connection checks and offer them to the systems that support them."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from axis.errors import AxisError
from axis.services.systems.connection_checks import load_unanswered_checks

if TYPE_CHECKING:
    from sqlalchemy import Engine

log = logging.getLogger(__name__)

#: The interval between two reads.
POLL_INTERVAL_S: Final = 5.0
#: A check is offered again after this time, because its response may have been lost.
_REOFFER_AFTER: Final = timedelta(minutes=1)


class PendingConnectionChecks:
    """A cache of the connection checks that are waiting for a response."""

    def __init__(self, engine: Engine) -> None:
        self._engine = engine
        self._waiting: Mapping[str, datetime] = {}  #: system → when its check was sent
        self._offered: dict[str, tuple[datetime, datetime]] = {}  #: system → check, and when

    def offer(self, system_id: str, now: datetime) -> datetime | None:
        """Mark a system's pending connection check as offered and return when it was sent.

        The result is None if no check is pending or the check was offered recently.
        """
        if not self.is_due(system_id, now):
            return None
        sent_at = self._waiting.get(system_id, now)
        self._offered[system_id] = sent_at, now
        return sent_at

    def is_due(self, system_id: str, now: datetime) -> bool:
        """Return whether a system has a pending check that has not been offered recently."""
        sent_at, before = self._waiting.get(system_id), self._offered.get(system_id)
        is_offered = (
            before is not None and before[0] == sent_at and now - before[1] < _REOFFER_AFTER
        )
        return sent_at is not None and not is_offered

    def reload(self) -> None:
        """Reload the pending connection checks from the database.

        Raises:
            DatabaseUnavailableError: the previously loaded checks remain in use.
        """
        self._waiting = load_unanswered_checks(self._engine)

    async def run(self, in_thread: Callable[[Callable[[], None]], Awaitable[None]]) -> None:
        """Reload the pending connection checks periodically until cancelled.

        ``in_thread`` runs the blocking query.
        """
        while True:
            try:
                await in_thread(self.reload)
            except AxisError as error:
                log.info(
                    "could not load pending connection checks; will retry",
                    extra={"code": error.code},
                )
            await asyncio.sleep(POLL_INTERVAL_S)
