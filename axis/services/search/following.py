"""Find the documents that have begun to match a search, or have changed, since the last poll."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.status_rules import REFUSED_STATUS
from axis.delivery.selection import SelectedState, Selection
from axis.services.search.queries import (
    DocumentSearch,
    DocumentSearchResult,
    SearchQuery,
    load_search_results,
)
from axis.services.search.unrouted import UnroutedPackage
from axis.store.engine import read_transaction
from axis.store.requests import list_requested_packages
from axis.store.search import DeliveryGroup, group_deliveries
from axis.store.search_index import INDEX_OVERLAP


class SearchFollower:
    """Compares each poll with the previous one. Its memory is bounded by the pending documents."""

    def __init__(self, engine: sa.Engine) -> None:
        self._engine = engine
        self._looked_at: datetime | None = None
        self._pending: set[UUID] = set()
        self._seen: dict[UUID, object] = {}

    def find_changes(
        self, wanted: SearchQuery, unrouted: Sequence[UnroutedPackage], now: datetime
    ) -> list[DocumentSearchResult]:
        """Return the new and changed results, oldest first. The first call returns none.

        Raises:
            DatabaseUnavailableError: the next call also returns the changes that this one missed.
        """
        selection, since = wanted.criteria, (self._looked_at or now) - INDEX_OVERLAP
        with read_transaction(self._engine) as connection:

            def find(narrowed: Selection) -> set[UUID]:
                query = replace(wanted, selection=narrowed)
                return set(DocumentSearch(connection, query, unrouted).iter_ids())

            # An older document changes only while it is pending, or by a refusal or a recall.
            pending = find(replace(selection, states=frozenset({SelectedState.PENDING})))
            watched = self._pending | pending | list_requested_packages(connection, since)
            ids = find(replace(selection, package_ids=frozenset(watched)))
            ids |= find(replace(selection, since=max(since, selection.since or since)))
            groups = group_deliveries(connection, ids)
            waiting = {each.package.id: each for each in unrouted}
            seen: dict[UUID, object] = {
                key: (_summarize(groups.get(key, ())), key in waiting and waiting[key].cause)
                for key in ids
            }
            changed = [key for key in ids if self._looked_at and self._seen.get(key) != seen[key]]
            results = load_search_results(connection, changed, wanted.only_of, waiting)
        self._looked_at, self._pending, self._seen = now, pending, seen
        return sorted(results, key=lambda result: result.package.decided_at)


def _summarize(groups: Iterable[DeliveryGroup]) -> Counter[object]:
    """Count deliveries by state and by whether they are returned, ignoring other statuses."""
    counts = Counter[object]()
    for group in groups:
        counts[group.state, group.status_code == REFUSED_STATUS] += group.size
    return counts
