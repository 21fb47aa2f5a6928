"""Search documents by words and offices, newest first, in pages and in bounded time.

If the word statistics predict few matches, the index over words and offices is used. Otherwise the
newest documents are scanned first. If they do not fill a page, there are few matches after all, and
the index is used. A search only by dates and states scans a limited number of documents for each
page, and reports how far back it reached.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from enum import StrEnum
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa
from sqlalchemy.dialects import postgresql

from axis.delivery.states import DeliveryState
from axis.delivery.visibility import DocumentScope
from axis.formats.spelling import (
    MAX_QUERY_WORDS,
    extract_search_words,
    list_spelling_variants,
)
from axis.store.deliveries import UNFINISHED_STATE_VALUES
from axis.store.tables.console import DOCUMENT_SEARCH
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.types import select_type_roles
from axis.store.visibility import (
    build_membership_filter,
    build_refused_filter,
    build_visible_delivery_filter,
    build_visible_package_filter,
)

#: How many of the newest documents are scanned before the index is used.
INITIAL_SCAN_DEPTH: Final = 10_000
#: Limit of a second, deeper scan if the first found only part of a page; beyond it the index is
#: faster.
MAX_SCAN_DEPTH: Final = 120_000
#: If the planner expects at most this many matches, the index is used at once.
MAX_MATCHES_FOR_INDEX: Final = 3000
#: Without words or offices, how many documents are scanned for one page.
UNFILTERED_SCAN_DEPTH: Final = 20_000
#: Time-out of each statement in milliseconds.
STATEMENT_TIMEOUT_MS: Final = 4000

_LAST_UUID: Final = UUID(int=2**128 - 1)
_HELD_OR_PARKED: Final = (DeliveryState.HELD.value, DeliveryState.PARKED.value)
_SEARCH_COLUMNS: Final = DOCUMENT_SEARCH.c
SearchCursor = tuple[datetime, UUID]


@dataclass(frozen=True, slots=True, kw_only=True)
class SearchHits:
    """A page of matching documents, newest first."""

    ids: tuple[UUID, ...]
    after: SearchCursor | None  #: start of the next page; None if this is the last one
    looked_back_to: datetime | None = None  #: set if the scan stopped here with the page not full


def find_matching_documents(
    connection: sa.Connection,
    wanted: SearchQuery,
    *,
    after: SearchCursor | None = None,
    limit: int = 20,
) -> SearchHits:
    """Return a page of matching documents.

    Raises:
        sqlalchemy.exc.OperationalError: the search exceeded its time-out.
    """
    within = _build_time_conditions(wanted, after)
    narrowed = bool(wanted.words or wanted.office_ids or _is_single_office(wanted.only_of))
    depth = INITIAL_SCAN_DEPTH if narrowed else UNFILTERED_SCAN_DEPTH
    if connection.dialect.name == "postgresql":
        connection.execute(sa.text(f"set local statement_timeout = {STATEMENT_TIMEOUT_MS}"))
        connection.execute(sa.text("set local enable_seqscan = off"))
        connection.execute(sa.text("set local jit = off"))
    if wanted.standing is DocumentStatusFilter.STUCK:
        return _search_stuck_documents(connection, wanted, within, limit)
    few = True
    if connection.dialect.name == "postgresql" and narrowed:
        few = _estimate_matches(connection, wanted) <= MAX_MATCHES_FOR_INDEX
        if few:
            return _search_by_index(connection, wanted, within, limit)
    found = _scan_newest(connection, wanted, within, depth=depth, limit=limit)
    if narrowed and 0 < len(found) <= limit:
        # Extrapolate the depth of a full page from the share of matches, and double it for safety.
        deeper = depth * (limit + 1) * 2 // len(found)
        if deeper <= MAX_SCAN_DEPTH:
            depth = deeper
            found = _scan_newest(connection, wanted, within, depth=depth, limit=limit)
    if len(found) > limit:
        return _build_page(found, limit)
    edge = connection.execute(
        sa.select(_SEARCH_COLUMNS.at, _SEARCH_COLUMNS.package_id)
        .where(*within)
        .order_by(_SEARCH_COLUMNS.at.desc(), _SEARCH_COLUMNS.package_id.desc())
        .offset(depth - 1)
        .limit(1)
    ).first()
    if edge is None:  # all documents were scanned
        return SearchHits(ids=tuple(row.package_id for row in found), after=None)
    if not narrowed or (wanted.standing is not None and not few):
        # Very many documents contain these words, and the index does not contain their states.
        # The last scanned document may be outside the scope, so its id must not be the cursor.
        after = (edge.at, edge.package_id if wanted.only_of is None else _LAST_UUID)
        return SearchHits(
            ids=tuple(row.package_id for row in found if (row.at, row.package_id) >= after),
            after=after,
            looked_back_to=edge.at,
        )
    return _search_by_index(connection, wanted, within, limit)


def count_documents_with_words(connection: sa.Connection, words: Sequence[str]) -> int:
    """Return the number of documents whose subject contains all the given words.

    The words must be normalised by :func:`extract_search_words`.
    """
    query = sa.select(sa.func.count()).where(
        _build_words_filter(connection, _SEARCH_COLUMNS.words, words)
    )
    return connection.scalar(query.select_from(DOCUMENT_SEARCH)) or 0


def _scan_newest(
    connection: sa.Connection,
    wanted: SearchQuery,
    within: Sequence[sa.ColumnElement[bool]],
    *,
    depth: int,
    limit: int,
) -> Sequence[Any]:
    """Search the newest documents for matches.

    At most one row more than the page size is returned.
    """
    newest = (
        sa.select(
            _SEARCH_COLUMNS.package_id,
            _SEARCH_COLUMNS.at,
            _SEARCH_COLUMNS.words,
            _SEARCH_COLUMNS.offices,
        )
        .where(*within)
        .order_by(_SEARCH_COLUMNS.at.desc(), _SEARCH_COLUMNS.package_id.desc())
        .limit(depth)
        .subquery("newest")
    )
    query = (
        sa.select(newest.c.package_id, newest.c.at)
        .where(*_build_match_conditions(connection, newest.c, wanted))
        .order_by(newest.c.at.desc(), newest.c.package_id.desc())
        .limit(limit + 1)
    )
    return connection.execute(query).all()


def _search_stuck_documents(
    connection: sa.Connection,
    wanted: SearchQuery,
    within: Sequence[sa.ColumnElement[bool]],
    limit: int,
) -> SearchHits:
    """Search the documents that have a held or parked delivery.

    The query starts from those deliveries, because there are few of them.
    """
    plain = replace(wanted, standing=None)
    stuck = sa.select(DELIVERY.c.package_id).where(DELIVERY.c.state.in_(_HELD_OR_PARKED))
    if wanted.only_of is not None:
        stuck = stuck.where(build_visible_delivery_filter(wanted.only_of))
    query = (
        sa.select(_SEARCH_COLUMNS.package_id, _SEARCH_COLUMNS.at)
        .where(
            _SEARCH_COLUMNS.package_id.in_(stuck),
            *within,
            *_build_match_conditions(connection, _SEARCH_COLUMNS, plain),
        )
        .order_by(_SEARCH_COLUMNS.at.desc(), _SEARCH_COLUMNS.package_id.desc())
        .limit(limit + 1)
    )
    return _build_page(connection.execute(query).all(), limit)


def _estimate_matches(connection: sa.Connection, wanted: SearchQuery) -> int:
    """Return the query planner's estimate of the number of matching documents."""
    scope = wanted.only_of if _is_single_office(wanted.only_of) else None
    plain = replace(wanted, standing=None, only_of=scope)
    query = sa.select(_SEARCH_COLUMNS.package_id).where(
        *_build_match_conditions(connection, _SEARCH_COLUMNS, plain)
    )
    compiled = query.compile(
        dialect=connection.dialect, compile_kwargs={"render_postcompile": True}
    )
    row = connection.exec_driver_sql(f"explain (format json) {compiled}", compiled.params).scalar()
    rows: int = row[0]["Plan"]["Plan Rows"] if row else 0
    return rows


def _search_by_index(
    connection: sa.Connection,
    wanted: SearchQuery,
    within: Sequence[sa.ColumnElement[bool]],
    limit: int,
) -> SearchHits:
    """Search for documents using the word and office index.

    This is fast if few documents match.
    """
    if connection.dialect.name == "postgresql":
        # The planner knows the frequency of each word, but not of combinations; force this index.
        connection.execute(sa.text("set local enable_indexscan = off"))
    matching = (
        sa.select(_SEARCH_COLUMNS.package_id, _SEARCH_COLUMNS.at)
        .where(*within, *_build_match_conditions(connection, _SEARCH_COLUMNS, wanted))
        .cte("fitting")
        .prefix_with("materialized", dialect="postgresql")
    )
    query = (
        sa.select(matching.c.package_id, matching.c.at)
        .order_by(matching.c.at.desc(), matching.c.package_id.desc())
        .limit(limit + 1)
    )
    found = connection.execute(query).all()
    if connection.dialect.name == "postgresql":
        connection.execute(sa.text("set local enable_indexscan = on"))
    return _build_page(found, limit)


def _build_page(rows: Sequence[Any], limit: int) -> SearchHits:
    page = rows[:limit]
    more = len(rows) > limit
    return SearchHits(
        ids=tuple(row.package_id for row in page),
        after=(page[-1].at, page[-1].package_id) if more else None,
    )


def _build_time_conditions(
    wanted: SearchQuery, after: SearchCursor | None
) -> list[sa.ColumnElement[bool]]:
    within: list[sa.ColumnElement[bool]] = []
    if wanted.since is not None:
        within.append(_SEARCH_COLUMNS.at >= wanted.since)
    if wanted.until is not None:
        within.append(_SEARCH_COLUMNS.at < wanted.until)
    if after is not None:
        bounds = (
            sa.literal(after[0], _SEARCH_COLUMNS.at.type),
            sa.literal(after[1], _SEARCH_COLUMNS.package_id.type),
        )
        within.append(
            sa.tuple_(_SEARCH_COLUMNS.at, _SEARCH_COLUMNS.package_id) < sa.tuple_(*bounds)
        )
    return within


def _build_match_conditions(
    connection: sa.Connection,
    columns: sa.ColumnCollection[str, sa.ColumnElement[Any]],
    wanted: SearchQuery,
) -> list[sa.ColumnElement[bool]]:
    """Build the SQL conditions of a search, except for the time range."""
    matching: list[sa.ColumnElement[bool]] = []
    if wanted.words:
        matching.append(_build_words_filter(connection, columns["words"], wanted.words))
    if wanted.office_ids:
        matching.append(_build_offices_filter(connection, columns["offices"], wanted.office_ids))
    if wanted.only_of is not None:
        matching += _build_scope_conditions(connection, columns, wanted.only_of, wanted.office_ids)
    if wanted.standing is not None:
        matching.append(
            _build_status_filter(columns["package_id"], wanted.standing, only_of=wanted.only_of)
        )
    return matching


def _build_words_filter(
    connection: sa.Connection, column: sa.ColumnElement[Any], words: Sequence[str]
) -> sa.ColumnElement[bool]:
    # Rows written by earlier releases contain an eth where folding now produces a d.
    kept = [list_spelling_variants(word, "d\u00f0") for word in words]
    if connection.dialect.name == "postgresql":
        # Folding leaves only letters and digits, so words cannot contain query operators.
        query = " & ".join("(" + " | ".join(f"'{word}'" for word in words) + ")" for words in kept)
        return column.op("@@", is_comparison=True)(sa.cast(query, postgresql.TSQUERY))
    return sa.and_(
        *(
            sa.or_(*(column.contains(f" {word} ", autoescape=True) for word in words))
            for words in kept
        )
    )


def _build_offices_filter(
    connection: sa.Connection, column: sa.ColumnElement[Any], office_ids: Sequence[str]
) -> sa.ColumnElement[bool]:
    if connection.dialect.name == "postgresql":
        wanted = sa.literal(list(office_ids), postgresql.ARRAY(sa.Text))
        return column.op("&&", is_comparison=True)(wanted)
    return sa.or_(*(column.contains(f" {office_id} ", autoescape=True) for office_id in office_ids))


def _build_scope_conditions(
    connection: sa.Connection,
    columns: sa.ColumnCollection[str, sa.ColumnElement[Any]],
    scope: DocumentScope,
    office_ids: Sequence[str],
) -> list[sa.ColumnElement[bool]]:
    """Build the SQL conditions that limit a search, and its office filter, to a scope."""

    def package_is(condition: sa.ColumnElement[bool]) -> sa.ColumnElement[bool]:
        # As a scalar subquery, this stays one index lookup for each candidate.
        query = sa.select(sa.true()).where(PACKAGE.c.id == columns["package_id"], condition)
        return query.correlate_except(PACKAGE).scalar_subquery().is_not(None)

    offices = columns["offices"]
    if _is_single_office(scope):
        conditions = [_build_offices_filter(connection, offices, list(scope.office_ids))]
    elif connection.dialect.name == "postgresql":
        office = sa.func.unnest(offices).column_valued("office")
        is_party = sa.select(office).where(build_membership_filter(office, scope.office_ids))
        is_refused = sa.and_(
            sa.func.cardinality(offices) == 0, package_is(build_refused_filter(scope))
        )
        conditions = [sa.or_(is_party.exists(), is_refused)]
    else:
        conditions = [package_is(build_visible_package_filter(scope))]
    if not scope.office_ids.issuperset(office_ids):
        # Only the sender of a document may see its other recipients.
        senders = scope.office_ids.union(office_ids)
        known = [package_is(build_membership_filter(PACKAGE.c.sender_office, senders))]
        if own := sorted(scope.office_ids.intersection(office_ids)):
            known.append(_build_offices_filter(connection, offices, own))
        conditions.append(sa.or_(*known))
    return conditions


def _is_single_office(scope: DocumentScope | None) -> bool:
    """Return whether a scope is narrow enough to be looked up in the index."""
    return scope is not None and len(scope.office_ids) == 1 and not scope.system_ids


def _build_status_filter(
    package_id: sa.ColumnElement[Any],
    standing: DocumentStatusFilter,
    *,
    only_of: DocumentScope | None,
) -> sa.ColumnElement[bool]:
    """Build an SQL condition that agrees with :func:`axis.delivery.progress.summarize_progress`."""

    def some(states: Collection[str]) -> sa.ColumnElement[bool]:
        visible = [] if only_of is None else [build_visible_delivery_filter(only_of)]
        return sa.exists().where(
            DELIVERY.c.package_id == package_id, DELIVERY.c.state.in_(states), *visible
        )

    unfinished, confirmed = some(UNFINISHED_STATE_VALUES), some([DeliveryState.CONFIRMED.value])
    if standing is DocumentStatusFilter.UNDER_WAY:
        return sa.and_(unfinished, ~some(_HELD_OR_PARKED))
    if standing is DocumentStatusFilter.DELIVERED:
        return sa.and_(confirmed, ~unfinished)
    return sa.exists().where(PACKAGE.c.id == package_id, PACKAGE.c.accepted.is_(False))


def count_delivery_states(
    connection: sa.Connection,
    package_ids: Collection[UUID],
    *,
    only_of: DocumentScope | None = None,
) -> Mapping[UUID, Mapping[DeliveryState, int]]:
    """Count each package's deliveries by state.

    Deliveries in the state ``offered`` are counted as ``routed``. With ``only_of``, only the
    deliveries that are visible in that scope are counted.
    """
    found: dict[UUID, dict[DeliveryState, int]] = {}
    query = (
        sa.select(DELIVERY.c.package_id, DELIVERY.c.state, sa.func.count())
        .where(DELIVERY.c.package_id.in_(package_ids))
        .group_by(DELIVERY.c.package_id, DELIVERY.c.state)
    )
    if only_of is not None:
        query = query.where(build_visible_delivery_filter(only_of))
    for package_id, state, count in connection.execute(query):
        found.setdefault(package_id, {})[DeliveryState(state)] = count
    return found


_INDEX_COLUMNS: Final = DOCUMENT_SEARCH.c


@dataclass(frozen=True, slots=True, kw_only=True)
class SearchIndexEntry:
    """The search index entry of a package."""

    package_id: UUID
    at: datetime
    words: tuple[str, ...]
    offices: tuple[str, ...]


def find_last_indexed_time(connection: sa.Connection) -> datetime | None:
    """Return the validation time of the newest package in the search index."""
    query = sa.select(_INDEX_COLUMNS.at).order_by(_INDEX_COLUMNS.at.desc()).limit(1)
    found: datetime | None = connection.scalar(query)
    return found


def list_unindexed_packages(
    connection: sa.Connection, *, since: datetime | None, limit: int
) -> list[sa.Row[Any]]:
    """Return the validated packages that are missing from the search index.

    Only packages validated since ``since`` are included, oldest first. Each row has ``id``,
    ``decided_at``, ``subject``, ``sign`` and ``sender_office``.
    """
    known = sa.select(_INDEX_COLUMNS.package_id).where(
        _INDEX_COLUMNS.package_id == PACKAGE.c.id, _INDEX_COLUMNS.at == PACKAGE.c.decided_at
    )
    query = (
        sa.select(
            PACKAGE.c.id,
            PACKAGE.c.decided_at,
            PACKAGE.c.subject,
            PACKAGE.c.sign,
            PACKAGE.c.sender_office,
        )
        .where(
            sa.or_(
                PACKAGE.c.kind.is_(None), PACKAGE.c.kind.in_(select_type_roles(connection).papers)
            ),
            ~known.exists(),
        )
        .order_by(PACKAGE.c.decided_at)
        .limit(limit)
    )
    if since is not None:
        query = query.where(PACKAGE.c.decided_at >= since)
    return list(connection.execute(query))


def list_redirected_packages(connection: sa.Connection, *, since: datetime) -> list[sa.Row[Any]]:
    """Return search index rows for the packages redirected since a given time.

    The columns are those of :func:`list_unindexed_packages`.
    """
    redirected = (
        sa.select(DELIVERY.c.package_id)
        .where(DELIVERY.c.state.in_(UNFINISHED_STATE_VALUES), DELIVERY.c.routed_at >= since)
        .where(DELIVERY.c.redirect_of.is_not(None))
    )
    query = sa.select(
        PACKAGE.c.id,
        PACKAGE.c.decided_at,
        PACKAGE.c.subject,
        PACKAGE.c.sign,
        PACKAGE.c.sender_office,
    ).where(PACKAGE.c.id.in_(redirected))
    return list(connection.execute(query))


def find_receiving_offices(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> Mapping[UUID, set[str]]:
    """Return the receiving offices of each of the given packages."""
    found: dict[UUID, set[str]] = {}
    query = sa.select(DELIVERY.c.package_id, DELIVERY.c.office_id).where(
        DELIVERY.c.package_id.in_(package_ids)
    )
    for package_id, office_id in connection.execute(query):
        found.setdefault(package_id, set()).add(office_id)
    return found


def save_search_index_entries(
    connection: sa.Connection, packages: Sequence[SearchIndexEntry]
) -> None:
    """Save the search index entries of packages, replacing existing entries."""
    if not packages:
        return
    connection.execute(
        sa.delete(DOCUMENT_SEARCH).where(
            _INDEX_COLUMNS.package_id.in_([package.package_id for package in packages])
        )
    )
    if connection.dialect.name == "postgresql":
        insert = sa.insert(DOCUMENT_SEARCH).values(
            package_id=sa.bindparam("package_id"),
            at=sa.bindparam("at"),
            words=sa.func.array_to_tsvector(sa.bindparam("said", type_=postgresql.ARRAY(sa.Text))),
            offices=sa.bindparam("offices"),
        )
        rows = [
            {
                "package_id": package.package_id,
                "at": package.at,
                "said": list(package.words),
                "offices": list(package.offices),
            }
            for package in packages
        ]
    else:
        insert = sa.insert(DOCUMENT_SEARCH)
        rows = [
            {
                "package_id": package.package_id,
                "at": package.at,
                "words": f" {' '.join(package.words)} ",
                "offices": f" {' '.join(package.offices)} ",
            }
            for package in packages
        ]
    connection.execute(insert, rows)


class DocumentStatusFilter(StrEnum):
    """A search filter on the delivery status of a document."""

    UNDER_WAY = "under-way"  #: some deliveries are pending, and none is held or parked
    STUCK = "stuck"  #: some deliveries are held or parked
    DELIVERED = "delivered"  #: finished, and at least one receiver has it
    REFUSED = "refused"  #: refused by the axis


@dataclass(frozen=True, slots=True, kw_only=True)
class SearchQuery:
    """The criteria for a document search.

    Fields that are not set match everything.
    """

    text: str = ""  #: the text as typed
    office_ids: tuple[str, ...] = ()  #: sent by, or addressed to, one of these offices
    since: datetime | None = None
    until: datetime | None = None
    standing: DocumentStatusFilter | None = None
    only_of: DocumentScope | None = None  #: limits the results to what an account may see

    @property
    def words(self) -> tuple[str, ...]:
        """The distinct words of the search text, without diacritics."""
        return extract_search_words(self.text)[:MAX_QUERY_WORDS]

    @property
    def name(self) -> str:
        """The search text, normalised for matching a document number or DocumentId."""
        return " ".join(self.text.split())

    @property
    def package_id(self) -> UUID | None:
        """The search text parsed as a package ID, or None."""
        try:
            return UUID(self.text.strip())
        except ValueError:
            return None

    @property
    def is_empty(self) -> bool:
        """Whether the query has no search criteria."""
        return not (self.words or self.office_ids or self.since or self.until or self.standing)
