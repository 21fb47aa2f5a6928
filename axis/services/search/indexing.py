"""Build the search index in a background job of the scheduler.

A new document can be found by its number immediately, and by its words some seconds later.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.formats.spelling import extract_search_words
from axis.store.engine import transaction
from axis.store.search import (
    SearchIndexEntry,
    find_last_indexed_time,
    find_receiving_offices,
    list_redirected_packages,
    list_unindexed_packages,
    save_search_index_entries,
)

#: Packages per transaction.
INDEX_BATCH_SIZE: Final = 1000
#: A relay's transaction may commit packages that are this old.
INDEX_OVERLAP: Final = timedelta(minutes=10)
#: Maximum offices indexed per document. Beyond this limit, a document is found by its words only.
MAX_INDEXED_OFFICES: Final = 20_000


def has_new_documents(engine: sa.Engine, *, since: datetime) -> bool:
    """Return whether any package validated since a given time still needs to be indexed.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return bool(list_unindexed_packages(connection, since=since, limit=1))


class SearchIndexer:
    """A job that adds new packages to the search index and tracks its progress."""

    def __init__(self, engine: sa.Engine) -> None:
        self._engine = engine
        self._last_scan_at: datetime | None = None

    def run_round(self, now: datetime, *, most: int = 20) -> int:
        """Index new packages and return how many were indexed.

        ``most`` is the maximum number of batches.

        Raises:
            DatabaseUnavailableError: the rest is indexed in the next round.
        """
        done = 0
        for _ in range(most):
            written, more = self._index_batch(now)
            done += written
            if not more:
                break
        return done

    def _index_batch(self, now: datetime) -> tuple[int, bool]:
        with transaction(self._engine) as connection:
            newest = find_last_indexed_time(connection)
            known = [
                timestamp for timestamp in (newest, self._last_scan_at) if timestamp is not None
            ]
            since = max(known) - INDEX_OVERLAP if known else None
            rows = list_unindexed_packages(connection, since=since, limit=INDEX_BATCH_SIZE)
            more = len(rows) == INDEX_BATCH_SIZE
            if not more:
                rows += list_redirected_packages(connection, since=now - INDEX_OVERLAP)
            unique = {row.id: row for row in rows}
            offices = find_receiving_offices(connection, list(unique)) if unique else {}
            save_search_index_entries(
                connection,
                [
                    SearchIndexEntry(
                        package_id=row.id,
                        at=row.decided_at,
                        words=extract_search_words(row.subject, row.sign),
                        offices=_list_indexed_offices(
                            row.sender_office, offices.get(row.id, set())
                        ),
                    )
                    for row in unique.values()
                ],
            )
        if not more:
            self._last_scan_at = now
        return len(rows), more


def _list_indexed_offices(sender: str | None, recipients: set[str]) -> tuple[str, ...]:
    ordered = sorted(recipients)[:MAX_INDEXED_OFFICES]
    return tuple(dict.fromkeys([*([sender] if sender else []), *ordered]))
