"""Keep the words of each document in an index, and find documents by them.

The scheduler fills the index some seconds after a package is validated, so readers also look at
the packages that it lacks.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.formats.spelling import extract_search_words, list_word_spellings
from axis.store.bulk import build_id_array_filter
from axis.store.tables.base import PostgresType
from axis.store.tables.console import DOCUMENT_SEARCH
from axis.store.tables.delivery import PACKAGE
from axis.store.types import select_type_roles

#: A relay's transaction may commit packages that are this old.
INDEX_OVERLAP: Final = timedelta(minutes=10)
_C: Final = DOCUMENT_SEARCH.c


@dataclass(frozen=True, slots=True, kw_only=True)
class SearchIndexEntry:
    """The search index entry of a package."""

    package_id: UUID
    at: datetime
    words: tuple[str, ...]


def build_listed_filter(connection: sa.Connection) -> sa.ColumnElement[bool]:
    """Build an SQL condition for the packages that searches list: all but accepted statuses."""
    papers = select_type_roles(connection).papers
    return sa.or_(PACKAGE.c.kind.is_(None), PACKAGE.c.kind.in_(papers), ~PACKAGE.c.accepted)


def build_words_filter(connection: sa.Connection, words: Sequence[str]) -> sa.ColumnElement[bool]:
    """Build an SQL condition for the index entries that have all of some normalised words."""
    spellings = list(map(list_word_spellings, words))
    if connection.dialect.name == "postgresql":
        # Folding leaves only letters and digits, so words cannot contain query operators.
        query = " & ".join(f"({' | '.join(map(repr, each))})" for each in spellings)
        return _C.words.op("@@", is_comparison=True)(sa.cast(query, PostgresType("TSQUERY")))
    return sa.and_(
        *(sa.or_(*(_C.words.contains(f" {word} ") for word in each)) for each in spellings)
    )


def count_documents_with_words(connection: sa.Connection, words: Sequence[str]) -> int:
    """Return the number of indexed documents that have all of some normalised words."""
    query = sa.select(sa.func.count()).where(build_words_filter(connection, words))
    return connection.scalar(query.select_from(DOCUMENT_SEARCH)) or 0


def match_unindexed_packages(connection: sa.Connection, words: Sequence[str]) -> set[UUID]:
    """Return the packages that have all of some normalised words, and are not indexed yet."""
    spellings = [set(list_word_spellings(word)) for word in words]
    return {
        entry.package_id
        for entry in iter_missing_entries(connection, since=find_unindexed_time(connection))
        if not any(each.isdisjoint(entry.words) for each in spellings)
    }


def find_unindexed_time(connection: sa.Connection, now: datetime | None = None) -> datetime | None:
    """Return the time before which the index is complete, or None if it is empty."""
    # A wrong clock may have left entries in the future.
    query = sa.select(_C.at).where(_C.at <= (now or datetime.now(UTC))).order_by(_C.at.desc())
    newest: datetime | None = connection.scalar(query.limit(1))
    return newest and newest - INDEX_OVERLAP


def iter_missing_entries(
    connection: sa.Connection, *, since: datetime | None, limit: int | None = None
) -> Iterator[SearchIndexEntry]:
    """Yield the entries that the index lacks for the packages since a time, oldest first."""
    c = PACKAGE.c
    known = sa.exists().where(_C.package_id == c.id, _C.at == c.decided_at)
    query = sa.select(c.id, c.decided_at, c.subject, c.sign).order_by(c.decided_at).limit(limit)
    if since is not None:
        query, known = query.where(c.decided_at >= since), known.where(_C.at >= since)
    for row in connection.execute(query.where(build_listed_filter(connection), ~known)):
        words = extract_search_words(row.subject, row.sign)
        yield SearchIndexEntry(package_id=row.id, at=row.decided_at, words=words)


def save_search_index_entries(
    connection: sa.Connection, packages: Sequence[SearchIndexEntry]
) -> None:
    """Save the search index entries of packages, replacing existing entries."""
    if not packages:
        return
    ids = [package.package_id for package in packages]
    connection.execute(
        sa.delete(DOCUMENT_SEARCH).where(build_id_array_filter(connection, _C.package_id, ids))
    )
    words: sa.ColumnElement[Any] = sa.bindparam("text", type_=sa.Text)
    if connection.dialect.name == "postgresql":
        words = sa.func.array_to_tsvector(sa.func.string_to_array(sa.func.btrim(words), " "))
    rows = [
        {"package_id": each.package_id, "at": each.at, "text": f" {' '.join(each.words)} "}
        for each in packages
    ]
    connection.execute(sa.insert(DOCUMENT_SEARCH).values(words=words), rows)
