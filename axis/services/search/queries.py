"""Search documents by name, by words and by a selection, in pages or as a stream.

The functions raise ``DatabaseUnavailableError`` if the database cannot be reached.
"""

from __future__ import annotations

import heapq
import struct
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from datetime import datetime
from tempfile import SpooledTemporaryFile
from typing import Final
from uuid import UUID

import sqlalchemy as sa
from sqlalchemy.exc import DBAPIError

from axis.delivery.document_state import DocumentOutcome, DocumentState
from axis.delivery.model.document import is_recall, is_update
from axis.delivery.model.values import Package
from axis.delivery.selection import Selection
from axis.delivery.transport.progress import DocumentProgress, summarize_progress
from axis.delivery.transport.states import DeliveryState
from axis.delivery.visibility import DocumentScope
from axis.directory.selection import OfficeSet
from axis.errors import AxisError
from axis.formats.spelling import extract_search_words, list_word_spellings
from axis.services.documents.reading import (
    MAX_HISTORY_PACKAGES,
    list_distinct_documents,
    read_changed_states,
    read_documents,
)
from axis.services.documents.samples import RecipientSampler, add_counts
from axis.services.search.unrouted import UnroutedPackage
from axis.store.document_names import (
    DocumentNames,
    add_similar_numbers,
    find_document_names,
    get_hex_digits,
)
from axis.store.documents import filter_changed_packages
from axis.store.engine import read_transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.messages import find_cases_by_key, list_case_packages
from axis.store.packages import find_packages, select_packages
from axis.store.recipient_samples import is_about_circular
from axis.store.search import (
    MAX_COUNTED_MATCHES,
    DeliveryGroup,
    DocumentStatusFilter,
    PackageSearch,
    SearchCursor,
    SearchQuery,
    count_chosen_deliveries,
    count_states,
    group_deliveries,
    limit_statement_time,
)
from axis.store.selection import build_recipient_filter

__all__ = ["MAX_COUNTED_MATCHES", "DocumentStatusFilter", "SearchCursor", "SearchQuery"]

#: The number of results that a stream loads together.
BATCH_SIZE: Final = 1000
_QUERY_CANCELED_SQLSTATE: Final = "57014"  # SQLSTATE query_canceled: the statement timed out
_ID_BYTES: Final = 16


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentSearchResult:
    """A document found by a search, with its delivery counts by state."""

    package: Package
    states: Mapping[DeliveryState, int]
    groups: Sequence[DeliveryGroup] = ()
    document: DocumentState | None = None  #: set if the document has further packages or requests
    unrouted: UnroutedPackage | None = None

    @property
    def outcome(self) -> DocumentOutcome:
        """What the sender has decided about the document."""
        return self.document.outcome if self.document else DocumentOutcome.IN_FORCE

    @property
    def sum(self) -> DocumentProgress:
        """The overall progress of the document."""
        unrouted = self.unrouted
        if unrouted and (not unrouted.is_stored or (unrouted.is_open and self.package.accepted)):
            return unrouted.progress
        if self.document is not None and not (is_update(self.package) or is_recall(self.package)):
            return self.document.progress
        return summarize_progress(self.states, accepted=self.package.accepted)


@dataclass(frozen=True, slots=True, kw_only=True)
class SearchResultPage:
    """A page of search results."""

    #: matches of the id or number, oldest first: one document, or several with the same number
    named: tuple[DocumentSearchResult, ...]
    fitting: tuple[DocumentSearchResult, ...]  #: newest first
    after: SearchCursor | None  #: cursor of the next page
    total: int = 0  #: of all pages; if it exceeds ``MAX_COUNTED_MATCHES``, there may be more
    looked_back_to: datetime | None = None  #: always None, because no search stops early
    is_ambiguous: bool = False  #: whether the name fits the packages of several documents

    @property
    def results(self) -> list[DocumentSearchResult]:
        """All results of the page, newest first."""
        return sorted((*self.named, *self.fitting), key=lambda r: _place(r.package), reverse=True)

    @property
    def only(self) -> UUID | None:
        """The package id of the exact match, or None unless exactly one document matches."""
        return self.named[-1].package.id if self.named and not self.is_ambiguous else None


class DocumentSearch:
    """A search within one transaction, over the stored and the unrouted packages."""

    def __init__(
        self,
        connection: sa.Connection,
        wanted: SearchQuery,
        unrouted: Sequence[UnroutedPackage],
        *,
        also_words: bool = False,
    ) -> None:
        """Look the text up as a name, and as words if nothing has it or with ``also_words``."""
        text, scope, selection = wanted.text.strip(), wanted.only_of, wanted.criteria
        self._text, self._names = text, find_names_with_cases(connection, text, scope)
        is_name = any(is_named(each, text, self._names) for each in unrouted) or bool(
            text and select_packages(connection, self._names.build_filter(), scope=scope, limit=1)
        )
        is_name = is_name and bool(self._names.package_ids or "/" in text) and not also_words
        words = () if is_name else wanted.words
        self.unrouted = {each.package.id: each for each in unrouted}
        self._chosen = {
            each.package.id: narrowed
            for each in unrouted
            if not text or is_named(each, text, self._names) or _has_words(each.package, words)
            if (narrowed := each.narrow(selection))
        }
        self.unrouted |= self._chosen
        self._own = [_place(u.package) for u in self._chosen.values() if not u.is_stored]
        self._stored = PackageSearch(
            connection,
            wanted,
            names=self._names if text else None,
            words=words,
            also=[key for key, each in self._chosen.items() if each.is_stored],
        )

    def find_page(self, after: SearchCursor | None, limit: int) -> tuple[list[SearchCursor], int]:
        """Return up to ``limit`` matches after a cursor, and the total."""
        hits = self._stored.find_page(after, limit)
        own = [place for place in self._own if after is None or place < after]
        return sorted((*hits.places, *own), reverse=True)[:limit], hits.total + len(self._own)

    def iter_ids(self) -> Iterator[UUID]:
        """Yield the ids of all matches, newest first."""
        places = heapq.merge(self._stored.iter_all(), sorted(self._own, reverse=True), reverse=True)
        return (key for _, key in places)

    def list_ids(self, limit: int) -> list[UUID]:
        """Return the ids of any stored matches, which is much faster than sorting all."""
        return self._stored.list_ids(limit)

    def has_name(self, result: DocumentSearchResult) -> bool:
        """Return whether a result was found by its name, and not only by words."""
        if result.unrouted and is_named(result.unrouted, self._text, self._names):
            return True
        return self._names.is_exact(result.package) or self._names.is_similar(result.package)


def search_documents(
    engine: sa.Engine,
    wanted: SearchQuery,
    *,
    after: SearchCursor | None = None,
    limit: int = 20,
    also_words: bool = False,
    unrouted: Sequence[UnroutedPackage] = (),
    is_timed: bool = True,
    sampler: RecipientSampler | None = None,
) -> SearchResultPage:
    """Search for documents and return one page of results.

    Args:
        engine: the database.
        wanted: the query.
        after: the cursor from the previous page.
        limit: maximum number of results.
        also_words: search by words too, even if a number matches exactly.
        unrouted: the packages without deliveries that the account may read.
        is_timed: give up after some seconds, as a web page must.
        sampler: load only some recipients of a circular that has changes.

    Raises:
        AxisError: ``search.nothing-wanted``: the query has no condition, and is not restricted to
            a scope.
        AxisError: ``search.too-wide``: the search took too long.
    """
    if wanted.is_empty and wanted.only_of is None:
        raise AxisError("search.nothing-wanted")
    with _translate_timeout(), read_transaction(engine) as connection:
        if is_timed:
            limit_statement_time(connection)
        search = DocumentSearch(connection, wanted, unrouted, also_words=also_words)
        places, total = search.find_page(after, limit + 1)
        ids = [key for _, key in places[:limit]]
        results = load_search_results(connection, ids, wanted.only_of, search.unrouted, sampler)
        named = [result for result in reversed(results) if search.has_name(result)]
        packages = [result.package for result in named]
        is_ambiguous = (
            bool(after or places[limit:])
            or (len(named) > 1 and any(r.unrouted and not r.unrouted.is_stored for r in named))
            or len(list_distinct_documents(connection, packages)) > 1
            or (
                len({(p.system_id, p.document_id or p.id) for p in packages}) > 1
                and not all(package.accepted for package in packages)
            )
        )
    return SearchResultPage(
        named=tuple(named),
        fitting=tuple(result for result in results if not search.has_name(result)),
        after=places[limit - 1] if places[limit:] else None,
        total=total,
        is_ambiguous=is_ambiguous,
    )


def iter_search_results(
    engine: sa.Engine,
    wanted: SearchQuery,
    unrouted: Sequence[UnroutedPackage],
    *,
    also_words: bool = False,
) -> Iterator[list[DocumentSearchResult]]:
    """Yield all results of a search in batches, newest first, with bounded memory.

    The matches are those of one moment. Their ids wait in a temporary file, so that a slow reader
    holds no transaction open.
    """
    with SpooledTemporaryFile(1024 * 1024) as ids:
        with read_transaction(engine) as connection:
            search = DocumentSearch(connection, wanted, unrouted, also_words=also_words)
            for key in search.iter_ids():
                ids.write(key.bytes)
        ids.seek(0)
        while data := ids.read(_ID_BYTES * BATCH_SIZE):
            batch = [UUID(bytes=key) for (key,) in struct.iter_unpack(f"{_ID_BYTES}s", data)]
            with read_transaction(engine) as connection:
                results = load_search_results(connection, batch, wanted.only_of, search.unrouted)
            yield results


def count_result_rows(
    engine: sa.Engine,
    wanted: SearchQuery,
    unrouted: Sequence[UnroutedPackage],
    *,
    also_words: bool,
    by_recipient: bool,
    most: int,
) -> int:
    """Count the documents that a search finds, or their recipients, up to more than ``most``."""
    with read_transaction(engine) as connection:
        ids = DocumentSearch(connection, wanted, unrouted, also_words=also_words).list_ids(most + 1)
        if len(ids) > most or not by_recipient:
            return len(ids)
        return count_chosen_deliveries(connection, ids, wanted)


def load_search_results(
    connection: sa.Connection,
    ids: Sequence[UUID],
    scope: DocumentScope | None,
    unrouted: Mapping[UUID, UnroutedPackage],
    sampler: RecipientSampler | None = None,
) -> list[DocumentSearchResult]:
    """Return the results for some packages. A scope sees only its part of what others sent."""
    packages = find_packages(connection, ids)
    sent = {key for key, package in packages.items() if scope is None or scope.has_sent(package)}
    groups = group_deliveries(connection, sent)
    if scope is not None:
        own = Selection(recipients=OfficeSet(ids=scope.office_ids))
        groups |= group_deliveries(
            connection, packages.keys() - sent, build_recipient_filter(own, None)
        )
    documents: dict[UUID, list[DocumentState]] = {}
    changed = filter_changed_packages(connection, packages)
    for key in sorted(changed, key=lambda each: packages[each].decided_at):
        if sampler and key not in documents and is_about_circular(connection, key):
            related = read_documents(connection, [key], offices=frozenset()).packages
            counts = sampler.sample_offices(connection, related)
            # A replacement is also a document of its own, which may have further packages.
            same = {key} | {
                each
                for each in changed & related.keys()
                if is_update(related[each]) or is_recall(related[each])
            }
            for each, states in read_changed_states(
                connection, same, offices=frozenset(counts)
            ).items():
                documents[each] = [add_counts(state, counts) for state in states[:1]]
    changed -= documents.keys()
    documents |= read_changed_states(connection, changed & sent)
    if scope is not None:
        documents |= read_changed_states(connection, changed - sent, offices=scope.office_ids)
    return [
        DocumentSearchResult(
            package=packages.get(key) or unrouted[key].package,
            states=count_states(groups.get(key, ())),
            groups=groups.get(key, ()),
            document=next(iter(documents.get(key, ())), None),
            unrouted=unrouted.get(key),
        )
        for key in ids
    ]


def find_names_with_cases(
    connection: sa.Connection, text: str, scope: DocumentScope | None
) -> DocumentNames:
    """Return everything that a text may name, including the messages of a case with that key."""
    names = add_similar_numbers(connection, find_document_names(connection, text, scope), text)
    if text.strip() and (cases := find_cases_by_key(connection, text.strip())):
        ids = list_case_packages(connection, cases, limit=MAX_HISTORY_PACKAGES)
        return replace(names, package_ids=names.package_ids.union(ids))
    return names


def is_named(unrouted: UnroutedPackage, text: str, names: DocumentNames) -> bool:
    """Return whether a text is one of the names of an unrouted package."""
    package, digits = unrouted.package, get_hex_digits(text)
    return (
        names.is_exact(package)
        or names.is_similar(package)
        or (unrouted.held is not None and unrouted.held.doc_id.lower() == text.strip().lower())
        or any(digits and key.startswith(digits) for key in (package.id.hex, package.digest.hex()))
    )


def _has_words(package: Package, words: Collection[str]) -> bool:
    own = set(extract_search_words(package.subject, package.sign))
    return bool(words) and not any(own.isdisjoint(list_word_spellings(word)) for word in words)


def _place(package: Package) -> SearchCursor:
    return package.decided_at, package.id


@contextmanager
def _translate_timeout() -> Iterator[None]:
    try:
        yield
    except DatabaseUnavailableError as error:
        cause = error.__cause__
        if (
            isinstance(cause, DBAPIError)
            and getattr(cause.orig, "sqlstate", "") == _QUERY_CANCELED_SQLSTATE
        ):
            raise AxisError("search.too-wide") from error
        raise
