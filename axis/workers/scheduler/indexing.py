"""Updates the search index and the hourly counts after the relay, which never waits for them."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime

import sqlalchemy as sa

from axis.services.reports.statistics.counting import Counter
from axis.services.search.indexing import Filler


@dataclass(slots=True, kw_only=True)
class Follower:
    """Indexes and counts packages and deliveries that are new in the database."""

    engine: sa.Engine
    clock: Callable[[], datetime]
    _filler: Filler = field(init=False)
    _counter: Counter = field(init=False)

    def __post_init__(self) -> None:
        """Continue where the index and the counts end."""
        self._filler = Filler(self.engine)
        self._counter = Counter(self.engine)

    def round(self) -> None:
        """Index and count everything since the last round.

        Raises:
            DatabaseUnavailableError: the next round does the rest.
        """
        self._filler.round(self.clock())
        self._counter.round(self.clock())
