"""Update the search index and hourly statistics without delaying the relay."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import datetime

import sqlalchemy as sa

from axis.services.reports.statistics.counting import HourlyAggregator
from axis.services.search.indexing import SearchIndexer


@dataclass(slots=True, kw_only=True)
class IndexingJob:
    """A job that adds new packages and deliveries to the search index and hourly statistics."""

    engine: sa.Engine
    clock: Callable[[], datetime]
    _filler: SearchIndexer = field(init=False)
    _counter: HourlyAggregator = field(init=False)

    def __post_init__(self) -> None:
        """Create the search indexer and the statistics aggregator.

        Both resume from their position in the database.
        """
        self._filler = SearchIndexer(self.engine)
        self._counter = HourlyAggregator(self.engine)

    def run_round(self) -> None:
        """Update the search index and statistics with new packages and deliveries.

        Raises:
            DatabaseUnavailableError: the next round does the rest.
        """
        self._filler.run_round(self.clock())
        self._counter.run_round(self.clock())
