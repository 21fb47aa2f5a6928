"""Find documents: first by exact id or number, then by words."""

from __future__ import annotations

import sys
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final
from uuid import UUID

import sqlalchemy as sa
from sqlalchemy.exc import DBAPIError

from axis.delivery.document import is_recall, is_update
from axis.delivery.document_state import DocumentOutcome, DocumentState
from axis.delivery.progress import DocumentProgress, summarize_progress
from axis.delivery.states import DeliveryState
from axis.delivery.values import Package
from axis.delivery.visibility import DocumentScope
from axis.directory.search import OfficeNameIndex
from axis.errors import AxisError
from axis.services.documents.reading import (
    find_packages_by_id_or_name,
    list_distinct_documents,
    read_changed_states,
)
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.packages import find_packages, find_packages_by_reference
from axis.store.search import (
    DocumentStatusFilter,
    SearchCursor,
    SearchHits,
    SearchQuery,
    count_delivery_states,
    find_matching_documents,
)
from axis.store.types import select_type_roles
from axis.store.visibility import filter_office_packages

__all__ = [
    "DocumentSearchResult",
    "DocumentStatusFilter",
    "SearchCursor",
    "SearchQuery",
    "SearchResultPage",
    "match_office_ids",
    "search_documents",
    "search_office_ids",
]

#: Maximum number of offices that a search filters by.
MAX_FILTER_OFFICES: Final = 100
_QUERY_CANCELED_SQLSTATE: Final = "57014"  # SQLSTATE query_canceled: the statement timed out


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentSearchResult:
    """A document found by a search, with its delivery counts by state."""

    package: Package
    states: Mapping[DeliveryState, int]
    document: DocumentState | None = None  #: set if the document has further packages or requests

    @property
    def outcome(self) -> DocumentOutcome:
        """What the sender has decided about the document."""
        return self.document.outcome if self.document else DocumentOutcome.IN_FORCE

    @property
    def sum(self) -> DocumentProgress:
        """The overall progress of the document."""
        if self.document is not None and not (is_update(self.package) or is_recall(self.package)):
            return self.document.progress
        return summarize_progress(self.states, accepted=self.package.accepted)


@dataclass(frozen=True, slots=True, kw_only=True)
class SearchResultPage:
    """A page of search results."""

    #: exact matches of the id or number: one document, or several with the same number
    named: tuple[DocumentSearchResult, ...]
    fitting: tuple[DocumentSearchResult, ...]  #: newest first
    after: SearchCursor | None  #: cursor of the next page
    #: if the search stopped early: the date back to which it has searched
    looked_back_to: datetime | None
    is_ambiguous: bool = False  #: whether ``named`` has the packages of several documents

    @property
    def only(self) -> UUID | None:
        """The package id of the exact match, or None unless exactly one document matches."""
        return self.named[-1].package.id if self.named and not self.is_ambiguous else None


def search_documents(
    engine: sa.Engine,
    wanted: SearchQuery,
    *,
    after: SearchCursor | None = None,
    limit: int = 20,
    also_words: bool = False,
) -> SearchResultPage:
    """Search for documents and return one page of results.

    Args:
        engine: the database.
        wanted: the query.
        after: the cursor from the previous page.
        limit: maximum number of results matched by words; exact matches are added to them.
        also_words: search by words too, even if a number matches exactly.

    Raises:
        AxisError: ``search.nothing-wanted``: the query has no condition, and is not restricted to
            a scope.
        AxisError: ``search.too-wide``: the search took too long.
        DatabaseUnavailableError: the database cannot be reached.
    """
    if wanted.is_empty and wanted.only_of is None:
        raise AxisError("search.nothing-wanted")
    try:
        with transaction(engine) as connection:
            named = _find_exact_matches(connection, wanted) if after is None else []
            listed = (
                SearchHits(ids=(), after=None)
                if named and (wanted.package_id is not None or not also_words)
                else find_matching_documents(connection, wanted, after=after, limit=limit)
            )
            seen = {package.id for package in named}
            visible: Collection[UUID] = listed.ids
            if wanted.only_of is not None:  # the index may still name a delivery's former office
                visible = filter_office_packages(connection, listed.ids, wanted.only_of)
            packages = find_packages(connection, visible)
            rest = [packages[key] for key in listed.ids if key in packages and key not in seen]
            ids = [package.id for package in (*named, *rest)]
            states = count_delivery_states(connection, ids, only_of=wanted.only_of)
            documents = _read_visible_states(connection, (*named, *rest), wanted.only_of)
            is_ambiguous = len(list_distinct_documents(connection, named)) > 1 or (
                len({(p.system_id, p.document_id or p.id) for p in named}) > 1
                and not all(package.accepted for package in named)
            )
    except DatabaseUnavailableError as error:
        cause = error.__cause__
        if (
            isinstance(cause, DBAPIError)
            and getattr(cause.orig, "sqlstate", "") == _QUERY_CANCELED_SQLSTATE
        ):
            raise AxisError("search.too-wide") from error
        raise
    return SearchResultPage(
        named=_to_search_results(named, states, documents),
        fitting=_to_search_results(rest, states, documents),
        is_ambiguous=is_ambiguous,
        after=listed.after,
        looked_back_to=listed.looked_back_to,
    )


def match_office_ids(
    names: OfficeNameIndex, text: str, at: datetime, *, within: Collection[str] | None = None
) -> tuple[str, ...]:
    """Return the ids of the offices that match a name or a current or former code.

    Names are compared without diacritics. With ``within``, only those offices are considered.
    """
    offices = names.search(text, at, limit=sys.maxsize, closed=True)
    ids = (office.office_id for office in offices)
    return tuple(key for key in ids if within is None or key in within)[:MAX_FILTER_OFFICES]


def search_office_ids(engine: sa.Engine, text: str, at: datetime) -> tuple[str, ...]:
    """Load the directory and return the ids of the offices that match a name or code.

    Matching works as in :func:`match_office_ids`.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        directory = load_directory(connection)
    return match_office_ids(OfficeNameIndex(directory), text, at)


def _find_exact_matches(connection: sa.Connection, wanted: SearchQuery) -> list[Package]:
    if wanted.package_id is not None:
        return find_packages_by_id_or_name(connection, str(wanted.package_id), scope=wanted.only_of)
    if not wanted.name:
        return []
    known = select_type_roles(connection)
    packages = find_packages_by_reference(connection, wanted.name, scope=wanted.only_of)
    return [package for package in packages if known.is_paper(package.kind)]


def _read_visible_states(
    connection: sa.Connection, packages: Sequence[Package], scope: DocumentScope | None
) -> dict[UUID, list[DocumentState]]:
    """Return the states of changed documents. A scope sees only its part of what others sent."""
    sent = {package.id for package in packages if scope is None or scope.has_sent(package)}
    states = read_changed_states(connection, sent)
    if scope is not None:
        received = {package.id for package in packages} - sent
        states |= read_changed_states(connection, received, offices=scope.office_ids)
    return states


def _to_search_results(
    packages: Iterable[Package],
    states: Mapping[UUID, Mapping[DeliveryState, int]],
    documents: Mapping[UUID, Sequence[DocumentState]],
) -> tuple[DocumentSearchResult, ...]:
    return tuple(
        DocumentSearchResult(
            package=package,
            states=states.get(package.id, {}),
            document=next(iter(documents.get(package.id, ())), None),
        )
        for package in packages
    )
