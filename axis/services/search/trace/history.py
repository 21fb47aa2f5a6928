"""Load the complete history of a document from the database."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.states import State
from axis.delivery.values import Delivery, Package
from axis.envelope.types.registry import TypeRegistry
from axis.errors import AxisError
from axis.formats.spelling import number_spellings
from axis.ledger.entry import LoggedEntry, parse_leaf
from axis.ledger.events import Event
from axis.ledger.opening import open_entry
from axis.store.attachments import list_attachments
from axis.store.deliveries import deliveries_of
from axis.store.detached_attachments import PackagePart, parts_of_packages
from axis.store.directory import names_of
from axis.store.engine import transaction
from axis.store.ledger import entries_of
from axis.store.messages import (
    MessageRecord,
    messages_by_id,
    packages_in,
    stories_named,
    stories_of,
)
from axis.store.packages import (
    answers_of,
    package_by_id,
    packages_by_id,
    packages_named,
    packages_of_document,
)
from axis.store.requests import requests_among
from axis.store.types import load_types
from axis.trust.attachments import AttachmentReport

#: Maximum number of packages in a history; longer chains of replacements are truncated.
MOST_PACKAGES: Final = 1000
#: Maximum number of documents listed in an error about an ambiguous number.
MOST_NAMED: Final = 20


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentHistory:
    """Packages about one document, oldest first, with their deliveries and ledger entries."""

    packages: tuple[Package, ...]
    deliveries: tuple[Delivery, ...]
    entries: tuple[LoggedEntry, ...]
    #: attachments that were uploaded separately
    parts: Mapping[UUID, list[PackagePart]] = field(default_factory=dict)
    #: all attachments, with the results of their inspection
    attachments: Mapping[UUID, list[AttachmentReport]] = field(default_factory=dict)
    #: messages of types other than edXML's own
    messages: Mapping[UUID, MessageRecord] = field(default_factory=dict)
    #: business cases that the packages belong to
    stories: Mapping[UUID, list[tuple[str, str]]] = field(default_factory=dict)
    #: ids of the documents that the packages answer
    answers: Mapping[UUID, tuple[str, ...]] = field(default_factory=dict)
    types: TypeRegistry = field(
        default_factory=TypeRegistry
    )  #: message types of these packages and cases


def gather(
    engine: sa.Engine, name: str, *, party: str | None = None, stories: bool = False
) -> DocumentHistory:
    """Return the history of a document by package id, DocumentId or number/notation.

    With ``party``, a number refers first to a document that this office sent or received. With
    ``stories``, all messages of the same case (a dossier, reporting period or task) are included,
    and can be found by the case key. That option is for operators only, because it also shows
    documents of other offices.

    Raises:
        AxisError: ``document.unknown``: no document has this name.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        named = packages_called(connection, name.strip(), party) or packages_called(
            connection, name.strip()
        )
        if stories:
            named += _belonging(connection, name.strip(), named)
        if not named:
            raise AxisError("document.unknown", name=name)
        family = _family(connection, named, stories=stories)
        packages = sorted(family.values(), key=lambda p: (p.decided_at, p.received_at, str(p.id)))
        ids = [package.id for package in packages]
        cases = stories_of(connection, ids)
        kinds = {package.kind for package in packages if package.kind}
        kinds |= {kind for package_cases in cases.values() for kind, _ in package_cases}
        return DocumentHistory(
            packages=tuple(packages),
            deliveries=tuple(deliveries_of(connection, ids)),
            entries=tuple(entries_of(connection, ids)),
            parts=parts_of_packages(connection, ids),
            attachments=list_attachments(connection, ids),
            messages=messages_by_id(connection, ids),
            stories=cases,
            answers=answers_of(connection, ids),
            types=load_types(connection, only=kinds),
        )


def gather_one(engine: sa.Engine, name: str, *, party: str | None = None) -> DocumentHistory:
    """Return the history of the single document that ``name`` identifies, for use as evidence.

    Args:
        engine: the database.
        name: package id, DocumentId or number/notation.
        party: the requesting office; only documents that it sent or received are considered.

    Raises:
        AxisError: ``document.unknown``: no document has this name.
        AxisError: ``document.ambiguous``: several documents have this number.
        DatabaseUnavailableError: the database cannot be reached.
    """
    matches = candidates(engine, name, party=party)
    if len(matches) > 1:
        raise ambiguous(name, matches)
    return gather(engine, name, party=party)


def gather_package(
    engine: sa.Engine, package: Package, deliveries: Sequence[Delivery]
) -> DocumentHistory:
    """Return the history of one package as its sender may see it, without related packages.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        entries = entries_of(connection, [package.id])
    return DocumentHistory(
        packages=(package,),
        deliveries=tuple(deliveries),
        entries=tuple(entry for entry in entries if not entry.is_confidential),
    )


def find_failure_reasons(engine: sa.Engine, deliveries: Sequence[Delivery]) -> dict[UUID, str]:
    """Return the reasons that systems gave for refusing deliveries, and operators for ending them.

    The ledger is read only if one of the deliveries has ended in such a way.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    events = {each.id: _FAILURES[each.state] for each in deliveries if each.state in _FAILURES}
    if not events:
        return {}
    with transaction(engine) as connection:
        entries = entries_of(connection, {delivery.package_id for delivery in deliveries})
    reasons = {}
    for entry in entries:  # in order, so the last failure of a delivery counts
        if (
            entry.delivery_id in events
            and parse_leaf(entry.leaf).event == events[entry.delivery_id]
        ):
            reasons[entry.delivery_id] = open_entry(entry.leaf, entry.salt, entry.opening).get(
                "why"
            )
    return {delivery_id: why for delivery_id, why in reasons.items() if why}


#: The ledger event that ends a delivery in a state.
_FAILURES: Final = {
    State.REFUSED: Event.CONTENT_HANDOVER_FAILURE,
    State.UNDELIVERABLE: Event.CONTENT_CONSIGNMENT_FAILURE,
}


def visible_to(office_id: str | None, history: DocumentHistory, *, name: str) -> DocumentHistory:
    """Return the part of a document's history that an office may see.

    An office sees everything except legal holds for the packages that it sent. For packages that it
    received, it sees only its own deliveries.

    Raises:
        AxisError: ``document.unknown``: the office may see none of the history. The error contains
            only the requested ``name``, as for a document that does not exist.
    """
    sent = {package.id for package in history.packages if package.sender_office == office_id}
    deliveries = tuple(
        delivery
        for delivery in history.deliveries
        if delivery.package_id in sent or delivery.office_id == office_id
    )
    packages = sent | {delivery.package_id for delivery in deliveries}
    if not packages:
        raise AxisError("document.unknown", name=name)
    seen = {delivery.id for delivery in deliveries}
    return replace(
        history,
        packages=tuple(package for package in history.packages if package.id in packages),
        deliveries=deliveries,
        entries=tuple(
            entry
            for entry in history.entries
            if entry.package_id in packages
            and (entry.delivery_id is None or entry.delivery_id in seen)
            and not entry.is_confidential
        ),
    )


def office_names(engine: sa.Engine, codes: Collection[str], *, at: datetime) -> Mapping[str, str]:
    """Return the names of offices at the time ``at``, by code, omitting unknown codes.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return names_of(connection, codes, at=at)


def ambiguous(name: str, matches: Sequence[Package]) -> AxisError:
    """Return the error for an ambiguous document number, listing the newest matches."""
    ids = "; ".join(str(package.document_id) for package in matches[-MOST_NAMED:])
    return AxisError("document.ambiguous", name=name, count=len(matches), candidates=ids)


def candidates(
    engine: sa.Engine, name: str, *, party: str | None = None, stories: bool = False
) -> list[Package]:
    """Return the accepted documents that match a number/notation.

    Documents that replace or change one another count as one. A DocumentId or package id is never
    ambiguous, so the result for it is empty. See :func:`gather_one` for ``party`` and
    :func:`gather` for ``stories``.
    """
    signs = number_spellings(name)
    with transaction(engine) as connection:
        documents: dict[str, Package] = {}
        for package in packages_called(connection, name.strip(), party):
            if package.accepted and package.document_id and package.sign in signs:
                documents.setdefault(package.document_id, package)
        if len(documents) > 1:
            first = next(iter(documents.values()))
            family = {
                package.document_id
                for package in _family(connection, [first], stories=stories).values()
            }
            if documents.keys() <= family:
                return [first]
        return list(documents.values())


def shown_with(connection: sa.Connection, name: str) -> list[Package]:
    """Return all packages in the history of a document, including its business cases.

    These are the packages that :func:`gather` shows for the name. The list is empty if the name is
    unknown.
    """
    named = packages_called(connection, name.strip())
    named += _belonging(connection, name.strip(), named)
    return list(_family(connection, named, stories=True).values())


def _family(
    connection: sa.Connection, named: Iterable[Package], *, stories: bool = False
) -> dict[UUID, Package]:
    """Return all packages of the given documents and of documents linked to them by changes."""
    family: dict[UUID, Package] = {}
    known_documents: set[str] = set()
    known_cases: set[tuple[str, str]] = set()
    fresh = {package.id: package for package in named}
    while fresh and len(family) < MOST_PACKAGES:
        family |= fresh
        documents = {package.document_id for package in fresh.values() if package.document_id}
        for document_id in sorted(documents - known_documents):
            for package in packages_of_document(connection, document_id):
                family[package.id] = package
        known_documents |= documents
        related = {
            package_id
            for request in requests_among(connection, list(family))
            for package_id in (request.package_id, request.target_package_id)
        }
        if stories:
            found = {
                case
                for package_cases in stories_of(connection, list(family)).values()
                for case in package_cases
            }
            related |= set(packages_in(connection, found - known_cases, limit=MOST_PACKAGES))
            known_cases |= found
        records = [
            package_by_id(connection, package_id) for package_id in sorted(related - family.keys())
        ]
        fresh = {package.id: package for package in records if package is not None}
    return family


def _belonging(connection: sa.Connection, key: str, named: Iterable[Package]) -> list[Package]:
    """Return the packages of the cases with a given key, except those already found by name."""
    ids = set(packages_in(connection, stories_named(connection, key), limit=MOST_PACKAGES))
    return list(packages_by_id(connection, ids - {package.id for package in named}).values())


def packages_called(
    connection: sa.Connection, name: str, party: str | None = None
) -> list[Package]:
    """Return the packages that match a package id, DocumentId or number/notation."""
    try:
        package = package_by_id(connection, UUID(name))
    except ValueError:
        package = None
    return [package] if package else packages_named(connection, name, party=party)
