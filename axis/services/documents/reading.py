"""Find documents by name, and load them with everything that belongs to them.

A DocumentId is free text that any office can reuse. It only finds candidates; packages belong
together through the document tables.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from functools import partial
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.document_state import DocumentState, derive_document_state
from axis.delivery.model.document import is_real_document_number, is_recall
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.values import Delivery, Package
from axis.delivery.planning.adoption import adopt_in_memory
from axis.delivery.visibility import DocumentScope
from axis.errors import AxisError
from axis.store import documents as store
from axis.store.document_migration import find_related_packages
from axis.store.document_names import add_similar_numbers, find_document_names
from axis.store.messages import list_case_packages, list_package_cases
from axis.store.packages import find_packages, list_document_packages, select_packages
from axis.store.recipient_samples import is_about_circular

#: Maximum number of packages other than statuses in a history; longer chains are truncated.
MAX_HISTORY_PACKAGES: Final = 1000
#: A lookup of one document loads at most this many of the packages that have its name.
MAX_NAMED_PACKAGES: Final = 200
#: Maximum number of documents listed in an error about an ambiguous name.
MAX_LISTED_CANDIDATES: Final = 20


def find_packages_by_id_or_name(
    connection: sa.Connection,
    name: str,
    party: str | None = None,
    *,
    scope: DocumentScope | None = None,
) -> list[Package]:
    """Return the packages that have a name; see :func:`find_document_names`.

    Other spellings of a number count only if no package has the typed one. With ``scope``, only the
    packages that are visible in it are returned.
    """
    names = find_document_names(connection, name, scope)
    select = partial(select_packages, connection, scope=scope, limit=MAX_NAMED_PACKAGES)
    if names.package_ids and (
        found := select(replace(names, spellings=frozenset()).build_filter())
    ):
        return found
    return select(names.build_filter(), party=party) or select(
        add_similar_numbers(connection, names, name).build_filter(), party=party
    )


def select_named_papers(connection: sa.Connection, named: Sequence[Package]) -> list[Package]:
    """Return the packages that a name stands for, given all packages that have the name.

    Statuses and refused packages count only if no accepted document or message has the name.
    """
    papers = [package for package in named if package.accepted and package.status_code is None]
    if papers:
        return papers
    about = {package.about_package_id for package in named if package.about_package_id}
    found = find_packages(connection, about).values() if about else named
    return sorted(found, key=lambda package: package.decided_at)


def list_distinct_documents(
    connection: sa.Connection, named: Sequence[Package], *, with_cases: bool = False
) -> list[Package]:
    """Return the first package of each accepted document among some packages, oldest first.

    Documents that replace or change one another count as one, and so do the revisions of a message.
    """
    papers = [package for package in select_named_papers(connection, named) if package.accepted]
    if len(papers) < 2:
        return papers
    owners = store.find_owner_ids(connection, [package.id for package in papers])
    firsts = list({owners[package.id]: package for package in reversed(papers)}.values())[::-1]
    firsts.sort(key=lambda package: package.decided_at)
    distinct, covered = [], set[UUID]()
    for package in firsts:
        if package.id in covered:
            continue
        distinct.append(package)
        if package is not firsts[-1] and len(distinct) <= MAX_LISTED_CANDIDATES:
            offices = frozenset[str]() if is_about_circular(connection, package.id) else None
            related = load_related_documents(
                connection, [package], with_cases=with_cases, offices=offices
            )
            covered |= related.packages.keys()
    return distinct


def build_ambiguity_error(name: str, matches: Sequence[Package]) -> AxisError:
    """Return the error for a name that fits several documents, which lists the newest ones."""
    ids = "; ".join(list_unique_names(matches)[-MAX_LISTED_CANDIDATES:])
    return AxisError("document.ambiguous", name=name, count=len(matches), candidates=ids)


def list_unique_names(packages: Sequence[Package]) -> list[str]:
    """Return the DocumentIds of packages if these differ, or else the package ids."""
    names = [package.document_id or "" for package in packages]
    is_unique = all(names) and len(set(names)) == len(names)
    return names if is_unique else [str(package.id) for package in packages]


def read_documents(
    connection: sa.Connection, ids: Collection[UUID], *, offices: frozenset[str] | None = None
) -> DocumentSet:
    """Load the documents of packages without locking or changing anything.

    With ``offices``, only the deliveries to these offices are loaded.
    """
    scope = store.LoadScope(depth=store.LoadDepth.RECIPIENTS, offices=offices, is_locked=False)
    documents = DocumentSet()
    store.load_document_set(connection, documents, ids, scope)
    if orphans := documents.list_orphans():
        # The migration has not reached these packages of an earlier release yet.
        related = find_related_packages(connection, [package.id for package in orphans])
        if related - set(ids):
            return read_documents(connection, related.union(ids), offices=offices)
        adopt_in_memory(documents, orphans)
    if len(documents.packages) > len(documents.documents):  # the times only order several versions
        store.load_refusal_times(connection, documents, list(documents.packages))
    return documents


def read_document_states(
    connection: sa.Connection, ids: Collection[UUID], *, offices: frozenset[str] | None = None
) -> dict[UUID, DocumentState]:
    """Return, by package id, the state of the documents that the packages are part of."""
    if not ids:
        return {}
    documents = read_documents(connection, ids, offices=offices)
    owners = {key: owner for key in ids if (owner := documents.get_owner(key))}
    distinct = {owner.id: owner for owner in owners.values()}
    states = {key: derive_document_state(documents, owner) for key, owner in distinct.items()}
    return {key: states[owner.id] for key, owner in owners.items()}


def read_changed_states(
    connection: sa.Connection, ids: Collection[UUID], *, offices: frozenset[str] | None = None
) -> dict[UUID, list[DocumentState]]:
    """Return the states of the documents that packages are part of or change, their own first.

    A package is omitted if it is a whole document that nothing has changed. Its deliveries then
    tell everything, so that readers of many documents rarely have to load any.
    """
    changed = store.filter_changed_packages(connection, ids)
    if not changed:
        return {}
    documents = read_documents(connection, changed, offices=offices)
    related: dict[UUID, list[DocumentState]] = {key: [] for key in changed}
    for document in documents.documents.values():
        if not document.package_ids:
            continue
        state = derive_document_state(documents, document)
        for key in changed.intersection(document.package_ids):
            related[key].insert(0, state)
        for key in changed.intersection(document.change_ids):
            related[key].append(state)
    return {
        key: [state for state in states if not is_recall(state.version)] or states
        for key, states in related.items()
    }


def derive_unchanged_state(package: Package, deliveries: Iterable[Delivery]) -> DocumentState:
    """Return the state of a document that :func:`read_changed_states` omits."""
    documents = DocumentSet()
    documents.load_package(package, deliveries)
    adopt_in_memory(documents, [package])
    return derive_document_state(documents, documents.documents[package.id])


def load_related_documents(
    connection: sa.Connection,
    named: Iterable[Package],
    *,
    with_cases: bool = False,
    offices: frozenset[str] | None = None,
) -> DocumentSet:
    """Load the documents of packages, with their changes and the documents that they change.

    The result also has the packages that :func:`_list_namesakes` accepts, and with ``with_cases``
    all messages of the same business cases. ``offices`` limits the deliveries.
    """
    ids = {package.about_package_id or package.id for package in named}
    names, cases = set[str](), set[tuple[str, str]]()
    while True:
        documents = read_documents(connection, ids, offices=offices)
        papers = [p for p in documents.packages.values() if p.about_package_id is None]
        more = set[UUID]()
        for name in sorted({p.document_id for p in papers if p.document_id} - names):
            names.add(name)
            more.update(_list_namesakes(documents, list_document_packages(connection, name)))
        if with_cases:
            found = list_package_cases(connection, [package.id for package in papers]).values()
            if new := {case for package_cases in found for case in package_cases} - cases:
                cases |= new
                more.update(list_case_packages(connection, new, limit=MAX_HISTORY_PACKAGES))
        more -= documents.packages.keys()
        if not more or len(papers) >= MAX_HISTORY_PACKAGES:
            return documents
        ids |= more


def _list_namesakes(documents: DocumentSet, namesakes: Sequence[Package]) -> list[UUID]:
    """Return those packages with one DocumentId that belong with the loaded ones.

    No table links these packages to a document:

    - a refused attempt to send the same document, by the same office through the same system;
    - another revision of a message, by its sender or by one of its recipients;
    - a recipient's status that was refused or only relayed, if no other document has the name.
    """
    name = namesakes[0].document_id if namesakes else None
    known = [p for p in documents.packages.values() if p.document_id == name and not p.status_code]
    others = [package for package in namesakes if package.id not in documents.packages]
    if not others:
        return []
    deliveries = documents.list_deliveries(known)
    parties = {d.office_id for d in deliveries} | {p.sender_office for p in known if p.accepted}
    receiving_systems = {delivery.system_id for delivery in deliveries}
    kinds = {package.kind for package in known}
    is_shared = any(package.accepted and package.status_code is None for package in others)

    def belongs(package: Package) -> bool:
        is_refused_status = not package.accepted and package.kind not in {None, *kinds}
        if package.status_code or (is_refused_status and package.system_id in receiving_systems):
            return not is_shared and package.system_id in receiving_systems
        if package.accepted and package.business_type is None:
            return package.sender_office in parties and package.kind in kinds
        return any(
            _is_same_attempt(package, other)
            for other in known
            if not (package.accepted and other.accepted)
        )

    return [package.id for package in others if belongs(package)]


def _is_same_attempt(first: Package, second: Package) -> bool:
    """Return whether two packages with one DocumentId, one of them refused, have one origin."""
    if first.system_id != second.system_id:
        return False
    if first.sender is None or second.sender is None:  # only the DocumentId could be read
        return any(char.isdigit() for char in first.document_id or "")
    return (first.sender, first.sign) == (second.sender, second.sign) and (
        is_real_document_number(first.sign) or first.subject == second.subject
    )
