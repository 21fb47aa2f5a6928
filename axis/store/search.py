"""Find and count the packages that match a search, newest first.

The matches are first collected in any order, starting from an index. If there are too many to
count, they are common, and a page is usually found among the newest packages.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from enum import StrEnum
from typing import Any, Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.status_rules import REFUSED_STATUS
from axis.delivery.selection import SelectedState, Selection
from axis.delivery.transport.states import DeliveryState
from axis.delivery.visibility import DocumentScope
from axis.directory.selection import OfficeSet
from axis.formats.spelling import MAX_QUERY_WORDS, extract_search_words
from axis.store.document_names import DocumentNames
from axis.store.search_index import (
    build_listed_filter,
    build_words_filter,
    match_unindexed_packages,
)
from axis.store.selection import (
    Alternative,
    Condition,
    build_recipient_filter,
    check_any,
    list_package_criteria,
)
from axis.store.tables.console import DOCUMENT_SEARCH
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.visibility import MAX_LISTED_VALUES, build_id_filter

#: A search counts its matches up to this number.
MAX_COUNTED_MATCHES: Final = 10_000
#: How many of the newest packages are scanned for a page of common matches.
SCAN_DEPTH: Final = 50_000
#: Time-out of each statement of a page view in milliseconds.
STATEMENT_TIMEOUT_MS: Final = 4000

SearchCursor = tuple[datetime, UUID]
_P: Final = PACKAGE.c
#: Compiling a count, or starting workers for it, takes longer than most counts do.
_SIMPLE_PLANS: Final = sa.text(
    "select set_config('jit', 'off', true),"
    " set_config('max_parallel_workers_per_gather', '0', true)"
)


class DocumentStatusFilter(StrEnum):
    """The main states of a document to search by; see :class:`SelectedState` for all."""

    UNDER_WAY = "under-way"
    STUCK = "stuck"
    DELIVERED = "delivered"
    REFUSED = "refused"


@dataclass(frozen=True, slots=True, kw_only=True)
class SearchQuery:
    """A document search. Fields that are not set match everything."""

    text: str = ""  #: a name of a document, or words from its number and subject, as typed
    selection: Selection = field(default_factory=Selection)
    only_of: DocumentScope | None = None  #: limits the results to what an account may see
    # These four are short forms of the selection's parts.
    office_ids: tuple[str, ...] = ()
    since: datetime | None = None
    until: datetime | None = None
    standing: DocumentStatusFilter | None = None

    @property
    def words(self) -> tuple[str, ...]:
        """The distinct words of the search text, without diacritics."""
        return extract_search_words(self.text)[:MAX_QUERY_WORDS]

    @property
    def criteria(self) -> Selection:
        """The selection together with its short forms."""
        short: dict[str, Any] = {
            "offices": self.office_ids and OfficeSet(ids=frozenset(self.office_ids)),
            "since": self.since,
            "until": self.until,
            "states": self.standing and frozenset({SelectedState(self.standing)}),
        }
        return replace(self.selection, **{name: value for name, value in short.items() if value})

    @property
    def is_empty(self) -> bool:
        """Whether the query has no search criteria."""
        return not self.text.strip() and self.criteria == Selection()


@dataclass(frozen=True, slots=True, kw_only=True)
class SearchHits:
    """The first matching packages, newest first."""

    places: tuple[SearchCursor, ...]
    total: int  #: of all pages; if it exceeds ``MAX_COUNTED_MATCHES``, there may be more


class PackageSearch:
    """The queries of one search within one transaction."""

    def __init__(
        self,
        connection: sa.Connection,
        wanted: SearchQuery,
        *,
        names: DocumentNames | None,
        words: Collection[str],
        also: Collection[UUID] = (),
    ) -> None:
        """Select the packages with one of ``names`` or all ``words``, and those in ``also``."""
        self._connection = connection
        if connection.dialect.name == "postgresql":
            connection.execute(_SIMPLE_PLANS)
        parts = list_package_criteria(wanted.criteria, wanted.only_of)
        listed = build_listed_filter(connection)
        self._starts = [build_id_filter(_P.id, also)] if also else []
        self._checks = list(self._starts)
        if names is not None:
            named = names.build_filter() & (listed | build_id_filter(_P.id, names.package_ids))
            self._add([[Alternative(named)], *parts], sa.true(), sa.true())
        if words:
            if connection.dialect.name == "postgresql":
                # The planner would join some thousand matches by reading all packages.
                connection.execute(sa.text("set local enable_seqscan = off"))
            ids = match_unindexed_packages(connection, list(words))
            self._add([[Alternative(build_id_filter(_P.id, ids))], *parts], listed, listed)
            key = DOCUMENT_SEARCH.c.package_id
            indexed = sa.select(key).where(build_words_filter(connection, list(words)))
            has_words = indexed.where(key == _P.id).scalar_subquery().is_not(None)
            # No index finds the documents of thousands of offices, so the words must lead.
            scope, branch = wanted.only_of, wanted.criteria.branch
            offices = scope.office_ids if scope else branch.ids if branch else ()
            if len(offices) > MAX_LISTED_VALUES:
                parts = [[Alternative(check_any(part))] for part in parts]
            self._add(parts, listed & _P.id.in_(indexed), listed & has_words)
        elif not wanted.text.strip():
            self._add(parts, listed, listed)

    def _add(self, parts: list[list[Alternative]], joined: Condition, checked: Condition) -> None:
        first, *rest = parts or [[Alternative()]]
        others = [part[0].as_join() if len(part) == 1 else check_any(part) for part in rest]
        self._starts += [sa.and_(each.as_join(), joined, *others) for each in first]
        self._checks.append(sa.and_(checked, *map(check_any, parts)))

    def find_page(self, after: SearchCursor | None, limit: int) -> SearchHits:
        """Return the total, and up to ``limit`` matches after a cursor."""
        if not self._starts:
            return SearchHits(places=(), total=0)
        some = self._collect(MAX_COUNTED_MATCHES + 1)
        counted = sa.select(some, sa.func.count().over().label("total")).subquery()
        # The total is needed even if no row follows the cursor.
        is_next = sa.case((_follows(counted.c, after), 1), else_=0).label("is_next")
        query = sa.select(counted, is_next).order_by(is_next.desc(), *_newest_first(counted.c))
        rows = self._connection.execute(query.limit(limit)).all()
        total, rows = rows[0].total if rows else 0, [row for row in rows if row.is_next]
        if total > MAX_COUNTED_MATCHES:
            rows = self._scan_newest(after, limit)
            if len(rows) < limit:
                rows = list(self._connection.execute(self._select_all(after).limit(limit)))
        return SearchHits(places=tuple((row.decided_at, row.id) for row in rows), total=total)

    def iter_all(self) -> Iterator[SearchCursor]:
        """Yield all matches of one moment, with bounded memory."""
        if self._starts:
            query = self._select_all(None).execution_options(yield_per=10_000)
            yield from ((row.decided_at, row.id) for row in self._connection.execute(query))

    def list_ids(self, limit: int) -> list[UUID]:
        """Return the ids of some matches, in any order."""
        if not self._starts:
            return []
        return list(self._connection.scalars(sa.select(self._collect(limit).c.id)))

    def _collect(self, limit: int | None) -> sa.Subquery:
        parts = [sa.select(_P.id, _P.decided_at).where(each).limit(limit) for each in self._starts]
        if len(parts) == 1:
            return parts[0].subquery()
        first, others = parts[0].cte(), parts[1:]
        if limit is not None:  # the others need not run if the first part has enough matches
            count = sa.select(sa.func.count()).select_from(first).scalar_subquery()
            others = [part.where(count < limit) for part in others]
        return sa.union(sa.select(first), *(sa.select(p.subquery()) for p in others)).subquery()

    def _select_all(self, after: SearchCursor | None) -> sa.Select[Any]:
        # Materialised, so that the planner does not check every package in the order of time.
        found = sa.select(self._collect(None)).cte().prefix_with("materialized")
        return sa.select(found).where(_follows(found.c, after)).order_by(*_newest_first(found.c))

    def _scan_newest(self, after: SearchCursor | None, limit: int) -> list[sa.Row[Any]]:
        times = sa.select(_P.decided_at).order_by(_P.decided_at.desc())
        times = times.where(_P.decided_at <= after[0]) if after else times
        edge = self._connection.scalar(times.offset(SCAN_DEPTH - 1).limit(1))
        query = sa.select(_P.id, _P.decided_at).where(_follows(_P, after), sa.or_(*self._checks))
        query = query if edge is None else query.where(_P.decided_at >= edge)
        return list(self._connection.execute(query.order_by(*_newest_first(_P)).limit(limit)))


def _newest_first(columns: Any) -> tuple[Any, ...]:
    return columns.decided_at.desc(), columns.id.desc()


def _follows(columns: Any, after: SearchCursor | None) -> Condition:
    if after is None:
        return sa.true()
    is_earlier = sa.or_(columns.decided_at < after[0], columns.id < after[1])
    return sa.and_(columns.decided_at <= after[0], is_earlier)


def limit_statement_time(connection: sa.Connection) -> None:
    """Make PostgreSQL cancel the slow statements of a transaction."""
    if connection.dialect.name == "postgresql":
        connection.execute(sa.text(f"set local statement_timeout = {STATEMENT_TIMEOUT_MS}"))


class DeliveryGroup(NamedTuple):
    """The deliveries of a package that have one state, business status and cause of delay."""

    package_id: UUID
    state: DeliveryState  #: ``offered`` is counted as ``routed``
    status_code: str | None
    held_reason: str | None
    size: int
    routed_at: datetime  #: of the oldest


def group_deliveries(
    connection: sa.Connection, package_ids: Collection[UUID], chosen: Condition | None = None
) -> dict[UUID, list[DeliveryGroup]]:
    """Count each package's deliveries, or those for which a condition holds."""
    keys = (DELIVERY.c.package_id, DELIVERY.c.state, DELIVERY.c.status_code, DELIVERY.c.held_reason)
    query = sa.select(*keys, sa.func.count(), sa.func.min(DELIVERY.c.routed_at)).group_by(*keys)
    query = query.where(build_id_filter(keys[0], package_ids))
    if chosen is not None:
        query = query.join(PACKAGE).where(chosen)
    found: dict[UUID, list[DeliveryGroup]] = {}
    rest: list[Any]
    for key, state, *rest in connection.execute(query) if package_ids else ():
        found.setdefault(key, []).append(DeliveryGroup(key, DeliveryState(state), *rest))
    return found


def count_states(groups: Iterable[DeliveryGroup]) -> Counter[DeliveryState]:
    """Return the number of deliveries in each state."""
    counts = Counter[DeliveryState]()
    for group in groups:
        counts[group.state] += group.size
    return counts


def count_delivery_states(
    connection: sa.Connection,
    package_ids: Collection[UUID],
    *,
    only_of: DocumentScope | None = None,
) -> Mapping[UUID, Mapping[DeliveryState, int]]:
    """Count each package's deliveries by state, or those that are visible in a scope."""
    groups = group_deliveries(connection, package_ids, build_recipient_filter(Selection(), only_of))
    return {key: count_states(own) for key, own in groups.items()}


def find_returns(
    connection: sa.Connection,
    package_ids: Collection[UUID],
    *,
    delivery_ids: Collection[UUID] | None = None,
) -> dict[tuple[UUID, UUID], str]:
    """Return the reasons of the statuses 02 about some packages, by package and delivery."""
    query = sa.select(_P.about_package_id, _P.about_delivery_id, _P.subject).where(
        build_id_filter(_P.about_package_id, package_ids),
        _P.status_code == sa.literal_column(f"'{REFUSED_STATUS}'"),
    )
    if delivery_ids is not None:
        query = query.where(build_id_filter(_P.about_delivery_id, delivery_ids))
    rows = connection.execute(query) if package_ids else ()
    return {(row[0], row[1]): row[2] or "" for row in rows}


def select_chosen_deliveries(
    connection: sa.Connection, package_ids: Collection[UUID], wanted: SearchQuery
) -> set[UUID]:
    """Return the ids of the deliveries because of which a search has found some packages."""
    query = sa.select(DELIVERY.c.id).where(build_id_filter(DELIVERY.c.package_id, package_ids))
    return filter_chosen_deliveries(connection, connection.scalars(query).all(), wanted)


def filter_chosen_deliveries(
    connection: sa.Connection, ids: Collection[UUID], wanted: SearchQuery
) -> set[UUID]:
    """Return the ids of those deliveries in ``ids`` that match a search."""
    chosen = build_recipient_filter(wanted.criteria, wanted.only_of)
    if not ids or chosen is sa.true():
        return set(ids)
    query = sa.select(DELIVERY.c.id).join(PACKAGE)
    return set(connection.scalars(query.where(build_id_filter(DELIVERY.c.id, ids), chosen)))


def count_chosen_deliveries(
    connection: sa.Connection, package_ids: Collection[UUID], wanted: SearchQuery
) -> int:
    """Count the recipients because of which a search has found some packages."""
    query = sa.select(sa.func.count()).select_from(DELIVERY.join(PACKAGE))
    query = query.where(DELIVERY.c.state != DeliveryState.REDIRECTED.value)
    chosen = build_recipient_filter(wanted.criteria, wanted.only_of)
    return connection.scalar(query.where(build_id_filter(_P.id, package_ids), chosen)) or 0
