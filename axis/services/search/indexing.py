"""Build the search index in a background job of the scheduler.

A new document can be found by its number immediately, and by its words some seconds later.
"""

from __future__ import annotations

from datetime import datetime, timedelta
from typing import Final

import sqlalchemy as sa

from axis.store.engine import transaction
from axis.store.search import (
    Indexed,
    newest_indexed,
    offices_of,
    packages_not_indexed,
    redirected_packages,
    save_indexed,
    words_of,
)

#: Packages per transaction.
LOT: Final = 1000
#: A relay's transaction may commit packages that are this old.
OVERLAP: Final = timedelta(minutes=10)
#: Maximum offices indexed per document. Beyond this limit, a document is found by its words only.
MOST_OFFICES: Final = 20_000


def has_new_documents(engine: sa.Engine, *, since: datetime) -> bool:
    """Return whether any package validated since a given time is not indexed yet.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return bool(packages_not_indexed(connection, since=since, limit=1))


class Filler:
    """A job that adds new packages to the search index and tracks its progress."""

    def __init__(self, engine: sa.Engine) -> None:
        self._engine = engine
        self._looked: datetime | None = None

    def round(self, now: datetime, *, most: int = 20) -> int:
        """Index up to ``most`` batches of new packages, and return the number of packages.

        Raises:
            DatabaseUnavailableError: the rest is indexed in the next round.
        """
        done = 0
        for _ in range(most):
            written, more = self._index_lot(now)
            done += written
            if not more:
                break
        return done

    def _index_lot(self, now: datetime) -> tuple[int, bool]:
        with transaction(self._engine) as connection:
            newest = newest_indexed(connection)
            known = [timestamp for timestamp in (newest, self._looked) if timestamp is not None]
            since = max(known) - OVERLAP if known else None
            rows = packages_not_indexed(connection, since=since, limit=LOT)
            more = len(rows) == LOT
            if not more:
                rows += redirected_packages(connection, since=now - OVERLAP)
            unique = {row.id: row for row in rows}
            offices = offices_of(connection, list(unique)) if unique else {}
            save_indexed(
                connection,
                [
                    Indexed(
                        package_id=row.id,
                        at=row.decided_at,
                        words=words_of(row.subject, row.sign),
                        offices=_offices(row.sender_office, offices.get(row.id, set())),
                    )
                    for row in unique.values()
                ],
            )
        if not more:
            self._looked = now
        return len(rows), more


def _offices(sender: str | None, recipients: set[str]) -> tuple[str, ...]:
    ordered = sorted(recipients)[:MOST_OFFICES]
    return tuple(dict.fromkeys([*([sender] if sender else []), *ordered]))
