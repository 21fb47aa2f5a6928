"""Remember whether the agent can reach the axis."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import UTC, datetime

from axis.errors import AxisError


@dataclass(frozen=True, slots=True)
class Outage:
    """The time since which requests to the axis have failed, and the latest error."""

    since: datetime
    error: AxisError


class ConnectionMonitor:
    """The outcome of the latest mailbox poll. One thread writes it, and any thread may read it."""

    outage: Outage | None = None

    @contextmanager
    def watch(self, kind: type[AxisError]) -> Iterator[None]:
        """Record an error of the given kind from the enclosed block as an outage, and raise it."""
        try:
            yield
        except kind as error:
            self.outage = Outage(self.outage.since if self.outage else datetime.now(UTC), error)
            raise

    def record_success(self) -> bool:
        """Record a successful poll, and return whether it ended an outage."""
        had_failed, self.outage = self.outage is not None, None
        return had_failed
