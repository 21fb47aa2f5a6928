"""Build the search index in a background job of the scheduler."""

from __future__ import annotations

from datetime import datetime
from typing import Final

import sqlalchemy as sa

from axis.store.engine import transaction
from axis.store.search_index import (
    INDEX_OVERLAP,
    find_unindexed_time,
    iter_missing_entries,
    save_search_index_entries,
)

#: Packages per transaction.
INDEX_BATCH_SIZE: Final = 1000


class SearchIndexer:
    """A job that adds new packages to the search index and tracks its progress."""

    def __init__(self, engine: sa.Engine) -> None:
        self._engine = engine
        self._last_scan_at: datetime | None = None
        self.has_backlog = False  #: whether the last round has left packages for the next one

    def run_round(self, now: datetime, *, most: int = 20) -> int:
        """Index new packages and return how many were indexed.

        ``most`` is the maximum number of batches.

        Raises:
            DatabaseUnavailableError: the rest is indexed in the next round.
        """
        done = 0
        for _ in range(most):
            written, self.has_backlog = self._index_batch(now)
            done += written
            if not self.has_backlog:
                break
        return done

    def _index_batch(self, now: datetime) -> tuple[int, bool]:
        with transaction(self._engine) as connection:
            scanned = self._last_scan_at and min(self._last_scan_at, now) - INDEX_OVERLAP
            since = max(filter(None, (find_unindexed_time(connection, now), scanned)), default=None)
            entries = list(iter_missing_entries(connection, since=since, limit=INDEX_BATCH_SIZE))
            save_search_index_entries(connection, entries)
        more = len(entries) == INDEX_BATCH_SIZE
        if not more:
            self._last_scan_at = now
        return len(entries), more
