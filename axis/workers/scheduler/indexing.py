"""Update the search index and hourly statistics without delaying the relay."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime

import sqlalchemy as sa

from axis.services.reports.statistics.counting import HourlyAggregator
from axis.services.search.indexing import SearchIndexer
from axis.store.due_work import WorkState, select_ledger_version


@dataclass(slots=True, kw_only=True)
class IndexingJob:
    """A job that adds new packages and deliveries to the search index and hourly statistics."""

    engine: sa.Engine
    clock: Callable[[], datetime]
    _filler: SearchIndexer = field(init=False)
    _counter: HourlyAggregator = field(init=False)
    _version: object = field(init=False, default=None)

    def __post_init__(self) -> None:
        """Create the search indexer and the statistics aggregator.

        Both resume from their position in the database.
        """
        self._filler = SearchIndexer(self.engine)
        self._counter = HourlyAggregator(self.engine)

    def find_work(self, connection: sa.Connection) -> WorkState:
        """Return whether a round is due. New packages change the version."""
        version, now = select_ledger_version(connection), self.clock()
        if version != self._version:
            self._version, self._counter.changed_at = version, now
        return WorkState(self._filler.has_backlog or self._counter.is_due(now), version)

    def run_round(self) -> None:
        """Update the search index and statistics with new packages and deliveries.

        Raises:
            DatabaseUnavailableError: the next round does the rest.
        """
        self._filler.run_round(self.clock())
        self._counter.run_round(self.clock())
