"""Find documents: first by exact id or number, then by words."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Final
from uuid import UUID

import sqlalchemy as sa
from sqlalchemy.exc import DBAPIError

from axis.delivery.progress import Sum, sum_up
from axis.delivery.states import State
from axis.delivery.values import Package
from axis.directory.search import NameIndex
from axis.errors import AxisError
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.packages import package_by_id, packages_by_id, packages_named
from axis.store.search import Hits, Place, Standing, Wanted, concerns, hits, states_of
from axis.store.types import roles

__all__ = [
    "Found",
    "Listed",
    "Place",
    "Standing",
    "Wanted",
    "find",
    "offices_like",
    "offices_named",
]

#: Maximum number of offices that a search filters by.
MOST_OFFICES: Final = 100
_CANCELLED: Final = "57014"  # SQLSTATE query_canceled: the statement timed out


@dataclass(frozen=True, slots=True, kw_only=True)
class Listed:
    """A document package with the number of its deliveries in each state."""

    package: Package
    states: Mapping[State, int]

    @property
    def sum(self) -> Sum:
        """The overall progress of the document."""
        return sum_up(state for state, count in self.states.items() for _ in range(min(count, 2)))


@dataclass(frozen=True, slots=True, kw_only=True)
class Found:
    """A page of search results."""

    #: exact matches of the id or number: one document, or several with the same number
    named: tuple[Listed, ...]
    fitting: tuple[Listed, ...]  #: newest first
    after: Place | None  #: cursor of the next page
    #: if the search stopped early: the date back to which it has searched
    looked_back_to: datetime | None

    @property
    def only(self) -> UUID | None:
        """The package id of the exact match, or None unless exactly one document matches."""
        documents = {listed.package.document_id or str(listed.package.id) for listed in self.named}
        return self.named[-1].package.id if len(documents) == 1 else None


def find(
    engine: sa.Engine,
    wanted: Wanted,
    *,
    after: Place | None = None,
    limit: int = 20,
    also_words: bool = False,
) -> Found:
    """Search for documents and return one page of results.

    Args:
        engine: the database.
        wanted: the query.
        after: the cursor from the previous page.
        limit: maximum number of results matched by words; exact matches are added to them.
        also_words: search by words too, even if a number matches exactly.

    Raises:
        AxisError: ``search.nothing-wanted``: the query has no condition, and is not restricted to
            an office.
        AxisError: ``search.too-wide``: the search took too long.
        DatabaseUnavailableError: the database cannot be reached.
    """
    if wanted.says_nothing and wanted.only_of is None:
        raise AxisError("search.nothing-wanted")
    try:
        with transaction(engine) as connection:
            named = _named(connection, wanted) if after is None else []
            listed = (
                Hits(ids=(), after=None)
                if named and (wanted.package_id is not None or not also_words)
                else hits(connection, wanted, after=after, limit=limit)
            )
            seen = {package.id for package in named}
            packages = packages_by_id(connection, listed.ids)
            rest = [packages[key] for key in listed.ids if key in packages and key not in seen]
            ids = [package.id for package in (*named, *rest)]
            states = states_of(connection, ids, only_of=wanted.only_of)
    except DatabaseUnavailableError as error:
        cause = error.__cause__
        if isinstance(cause, DBAPIError) and getattr(cause.orig, "sqlstate", "") == _CANCELLED:
            raise AxisError("search.too-wide") from error
        raise
    return Found(
        named=_listed(named, states),
        fitting=_listed(rest, states),
        after=listed.after,
        looked_back_to=listed.looked_back_to,
    )


def offices_like(names: NameIndex, text: str, at: datetime) -> tuple[str, ...]:
    """Return the ids of the offices that match a name or a current or former code.

    Names are compared without diacritics.
    """
    offices = names.search(text, at, limit=MOST_OFFICES, closed=True)
    return tuple(office.office_id for office in offices)


def offices_named(engine: sa.Engine, text: str, at: datetime) -> tuple[str, ...]:
    """Load the directory and return the ids of the offices that match a name or code.

    Matching works as in :func:`offices_like`.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        directory = load_directory(connection)
    return offices_like(NameIndex(directory), text, at)


def _named(connection: sa.Connection, wanted: Wanted) -> list[Package]:
    if wanted.package_id is not None:
        package = package_by_id(connection, wanted.package_id)
        packages = [package] if package else []
    elif wanted.name:
        known = roles(connection)
        packages = [
            record
            for record in packages_named(connection, wanted.name)
            if known.is_paper(record.kind)
        ]
    else:
        return []
    if wanted.only_of is not None:
        concerned = concerns(connection, [record.id for record in packages], wanted.only_of)
        packages = [record for record in packages if record.id in concerned]
    return packages


def _listed(
    packages: Iterable[Package], states: Mapping[UUID, Mapping[State, int]]
) -> tuple[Listed, ...]:
    return tuple(Listed(package=package, states=states.get(package.id, {})) for package in packages)
