"""Load the complete history of a document from the database."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.states import DeliveryState
from axis.delivery.values import Delivery, Package
from axis.delivery.visibility import DocumentScope
from axis.envelope.types.registry import TypeRegistry
from axis.errors import AxisError
from axis.formats.spelling import list_number_spellings
from axis.ledger.entry import StoredLedgerEntry, parse_leaf
from axis.ledger.events import LedgerEvent
from axis.ledger.opening import verify_entry_opening
from axis.store.attachments import select_attachment_reports
from axis.store.deliveries import list_package_deliveries
from axis.store.detached_attachments import PackageAttachmentRecord, select_detached_attachments
from axis.store.directory import find_office_names
from axis.store.engine import transaction
from axis.store.ledger import list_package_entries
from axis.store.messages import (
    MessageRecord,
    find_cases_by_key,
    find_messages,
    list_case_packages,
    list_package_cases,
)
from axis.store.packages import (
    find_answered_documents,
    find_package,
    find_packages,
    find_packages_by_reference,
    list_document_packages,
)
from axis.store.requests import list_change_requests
from axis.store.types import load_type_registry
from axis.store.visibility import filter_office_packages
from axis.trust.attachments import AttachmentReport

#: Maximum number of packages other than statuses in a history; longer chains are truncated.
MAX_HISTORY_PACKAGES: Final = 1000
#: Default maximum number of packages for one DocumentId; the latest statuses are left out first.
MAX_DOCUMENT_PACKAGES: Final = 200
#: Maximum number of documents listed in an error about an ambiguous number.
MAX_LISTED_CANDIDATES: Final = 20


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentHistory:
    """The packages, deliveries and ledger entries that relate to one document.

    The packages are ordered oldest first.
    """

    packages: tuple[Package, ...]
    deliveries: tuple[Delivery, ...]
    entries: tuple[StoredLedgerEntry, ...]
    #: attachments that were uploaded separately
    parts: Mapping[UUID, list[PackageAttachmentRecord]] = field(default_factory=dict)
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


def load_document_history(
    engine: sa.Engine,
    name: str,
    *,
    party: str | None = None,
    stories: bool = False,
    per_document: int = MAX_DOCUMENT_PACKAGES,
) -> DocumentHistory:
    """Look up a document's history by package id, DocumentId or document number.

    With ``party``, a number refers first to a document that this office sent or received. With
    ``stories``, all messages of the same case (a dossier, reporting period or task) are included,
    and can be found by the case key. That option is for operators only, because it also shows
    documents of other offices.

    Raises:
        AxisError: ``document.unknown``: no document has this name.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        named = find_packages_by_id_or_name(
            connection, name.strip(), party
        ) or find_packages_by_id_or_name(connection, name.strip())
        if stories:
            named += _load_case_packages(connection, name.strip(), named)
        if not named:
            raise AxisError("document.unknown", name=name)
        family = _load_related_packages(
            connection, named, stories=stories, per_document=per_document
        )
        packages = sorted(family.values(), key=lambda p: (p.decided_at, p.received_at, str(p.id)))
        ids = [package.id for package in packages]
        cases = list_package_cases(connection, ids)
        kinds = {package.kind for package in packages if package.kind}
        kinds |= {kind for package_cases in cases.values() for kind, _ in package_cases}
        return DocumentHistory(
            packages=tuple(packages),
            deliveries=tuple(list_package_deliveries(connection, ids)),
            entries=tuple(list_package_entries(connection, ids)),
            parts=select_detached_attachments(connection, ids),
            attachments=select_attachment_reports(connection, ids),
            messages=find_messages(connection, ids),
            stories=cases,
            answers=find_answered_documents(connection, ids),
            types=load_type_registry(connection, only=kinds),
        )


def load_unambiguous_history(
    engine: sa.Engine,
    name: str,
    *,
    party: str | None = None,
    per_document: int = MAX_DOCUMENT_PACKAGES,
) -> DocumentHistory:
    """Return a document's history, or raise an error if ``name`` matches several documents.

    Args:
        engine: the database.
        name: package id, DocumentId or number/notation.
        party: the requesting office; only documents that it sent or received are considered.
        per_document: the maximum number of packages for each DocumentId.

    Raises:
        AxisError: ``document.unknown``: no document has this name.
        AxisError: ``document.ambiguous``: several documents have this number.
        DatabaseUnavailableError: the database cannot be reached.
    """
    matches = find_candidate_documents(engine, name, party=party)
    if len(matches) > 1:
        raise build_ambiguity_error(name, matches)
    return load_document_history(engine, name, party=party, per_document=per_document)


def load_package_history(
    engine: sa.Engine, package: Package, deliveries: Sequence[Delivery]
) -> DocumentHistory:
    """Return the sender's view of a single package's history.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        entries = list_package_entries(connection, [package.id])
    return DocumentHistory(
        packages=(package,),
        deliveries=tuple(deliveries),
        entries=tuple(entry for entry in entries if not entry.is_confidential),
    )


def find_failure_reasons(engine: sa.Engine, deliveries: Sequence[Delivery]) -> dict[UUID, str]:
    """Return the reasons given by systems or operators for refusing or ending deliveries.

    The ledger is read only if one of the deliveries has ended in such a way.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    events = {
        each.id: _FAILURE_EVENTS[each.state] for each in deliveries if each.state in _FAILURE_EVENTS
    }
    if not events:
        return {}
    with transaction(engine) as connection:
        entries = list_package_entries(connection, {delivery.package_id for delivery in deliveries})
    reasons = {}
    for entry in entries:  # in order, so the last failure of a delivery counts
        if (
            entry.delivery_id in events
            and parse_leaf(entry.leaf).event == events[entry.delivery_id]
        ):
            reasons[entry.delivery_id] = verify_entry_opening(
                entry.leaf, entry.salt, entry.opening
            ).get("why")
    return {delivery_id: why for delivery_id, why in reasons.items() if why}


#: The ledger event that ends a delivery in a state.
_FAILURE_EVENTS: Final = {
    DeliveryState.REFUSED: LedgerEvent.CONTENT_HANDOVER_FAILURE,
    DeliveryState.UNDELIVERABLE: LedgerEvent.CONTENT_CONSIGNMENT_FAILURE,
}


def filter_history_for_office(
    scope: DocumentScope, history: DocumentHistory, *, name: str
) -> DocumentHistory:
    """Return the part of a document's history that an office or province may see.

    An office sees everything except legal holds for the packages that it sent. For packages that it
    received, it sees only its own deliveries.

    Raises:
        AxisError: ``document.unknown``: the office may see none of the history. The error contains
            only the requested ``name``, as for a document that does not exist.
    """
    sent = {package.id for package in history.packages if scope.has_sent(package)}
    deliveries = tuple(
        delivery
        for delivery in history.deliveries
        if delivery.package_id in sent or delivery.office_id in scope.office_ids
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


def load_office_names(
    engine: sa.Engine, codes: Collection[str], *, at: datetime
) -> Mapping[str, str]:
    """Map each known office code to the office's name at a given time.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return find_office_names(connection, codes, at=at)


def build_ambiguity_error(name: str, matches: Sequence[Package]) -> AxisError:
    """Return the error for an ambiguous document number, listing the newest matches."""
    ids = "; ".join(str(package.document_id) for package in matches[-MAX_LISTED_CANDIDATES:])
    return AxisError("document.ambiguous", name=name, count=len(matches), candidates=ids)


def find_candidate_documents(
    engine: sa.Engine, name: str, *, party: str | None = None, stories: bool = False
) -> list[Package]:
    """Return the accepted documents that match a document number.

    Documents that replace or change one another count as one. A DocumentId or package id is never
    ambiguous, so the result for it is empty. See :func:`load_unambiguous_history` for ``party`` and
    :func:`load_document_history` for ``stories``.
    """
    signs = list_number_spellings(name)
    with transaction(engine) as connection:
        documents: dict[str, Package] = {}
        for package in find_packages_by_id_or_name(connection, name.strip(), party):
            if package.accepted and package.document_id and package.sign in signs:
                documents.setdefault(package.document_id, package)
        if len(documents) > 1:
            first = next(iter(documents.values()))
            family = {
                package.document_id
                for package in _load_related_packages(connection, [first], stories=stories).values()
            }
            if documents.keys() <= family:
                return [first]
        return list(documents.values())


def list_history_packages(connection: sa.Connection, name: str) -> list[Package]:
    """Return all packages that relate to a document or to its business cases.

    These are the packages that :func:`load_document_history` shows for the name. The list is empty
    if the name is unknown.
    """
    named = find_packages_by_id_or_name(connection, name.strip())
    named += _load_case_packages(connection, name.strip(), named)
    return list(_load_related_packages(connection, named, stories=True).values())


def _load_related_packages(
    connection: sa.Connection,
    named: Iterable[Package],
    *,
    stories: bool = False,
    per_document: int = MAX_DOCUMENT_PACKAGES,
) -> dict[UUID, Package]:
    """Return all packages for the given documents and for documents linked by change requests."""
    family: dict[UUID, Package] = {}
    known_documents: set[str] = set()
    known_cases: set[tuple[str, str]] = set()
    fresh = {package.id: package for package in named}
    while fresh and sum(p.status_code is None for p in family.values()) < MAX_HISTORY_PACKAGES:
        family |= fresh
        documents = {package.document_id for package in fresh.values() if package.document_id}
        for document_id in sorted(documents - known_documents):
            for package in list_document_packages(connection, document_id, limit=per_document):
                family[package.id] = package
        known_documents |= documents
        related = {
            package_id
            for request in list_change_requests(connection, list(family))
            for package_id in (request.package_id, request.target_package_id)
        }
        if stories:
            found = {
                case
                for package_cases in list_package_cases(connection, list(family)).values()
                for case in package_cases
            }
            related |= set(
                list_case_packages(connection, found - known_cases, limit=MAX_HISTORY_PACKAGES)
            )
            known_cases |= found
        records = [
            find_package(connection, package_id) for package_id in sorted(related - family.keys())
        ]
        fresh = {package.id: package for package in records if package is not None}
    return family


def _load_case_packages(
    connection: sa.Connection, key: str, named: Iterable[Package]
) -> list[Package]:
    """Return the packages in the business cases with a given key.

    Packages that are already in ``named`` are omitted.
    """
    ids = set(
        list_case_packages(
            connection, find_cases_by_key(connection, key), limit=MAX_HISTORY_PACKAGES
        )
    )
    return list(find_packages(connection, ids - {package.id for package in named}).values())


def find_packages_by_id_or_name(
    connection: sa.Connection,
    name: str,
    party: str | None = None,
    *,
    scope: DocumentScope | None = None,
) -> list[Package]:
    """Return the packages that match a package id, DocumentId or document number.

    With ``scope``, only the packages that are visible in it are returned.
    """
    try:
        package = find_package(connection, UUID(name))
    except ValueError:
        package = None
    if package and (scope is None or filter_office_packages(connection, [package.id], scope)):
        return [package]
    return find_packages_by_reference(connection, name, party=party, scope=scope)
