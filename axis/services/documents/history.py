"""Load the complete history of a document from the database."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from functools import partial
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.document_state import DocumentState, RecipientState, derive_related_states
from axis.delivery.model.document import Document
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import ANSWER_STATUSES, ChangeRequestRecord
from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.causes import LinkCause
from axis.delivery.transport.states import DeliveryState
from axis.delivery.visibility import DocumentScope, drop_confidential
from axis.directory.codes import list_code_spellings
from axis.envelope.types.registry import TypeRegistry
from axis.errors import AxisError
from axis.formats.spelling import list_number_spellings
from axis.ledger.entry import StoredLedgerEntry, parse_leaf
from axis.ledger.events import LedgerEvent
from axis.ledger.opening import verify_entry_opening
from axis.services.documents.reading import (
    MAX_HISTORY_PACKAGES,
    build_ambiguity_error,
    find_packages_by_id_or_name,
    list_distinct_documents,
    load_related_documents,
    select_named_papers,
)
from axis.services.documents.samples import RecipientSampler, add_counts
from axis.store.attachments import select_attachment_reports
from axis.store.deliveries import list_package_deliveries
from axis.store.detached_attachments import PackageAttachmentRecord, select_detached_attachments
from axis.store.directory import find_office_codes, find_office_names
from axis.store.engine import transaction
from axis.store.ledger import list_package_entries
from axis.store.ledger_pages import list_entries_about
from axis.store.messages import (
    MessageRecord,
    find_cases_by_key,
    find_messages,
    list_case_packages,
    list_package_cases,
)
from axis.store.packages import (
    find_answered_documents,
    find_packages,
    list_package_statuses,
)
from axis.store.recipient_samples import is_about_circular
from axis.store.types import load_type_registry
from axis.trust.attachments import AttachmentReport

#: Default maximum number of statuses in a history; the latest are left out first.
MAX_DOCUMENT_PACKAGES: Final = 200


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
    #: the documents that these packages are part of, starting with the one that was asked for
    documents: tuple[Document, ...] = ()
    requests: tuple[ChangeRequestRecord, ...] = ()  #: about these deliveries
    contents: Mapping[UUID, str] = field(default_factory=dict)  #: see ``DocumentSet.contents``
    office_codes: Mapping[str, Sequence[str]] = field(default_factory=dict)  #: by office id
    refused_at: Mapping[UUID, datetime] = field(default_factory=dict)  #: the last 02, by delivery
    #: if only a sample of the recipients is loaded, the number of offices that each stands for
    counts: Mapping[str, int] = field(default_factory=dict)

    def get_count(self, delivery: Delivery) -> int:
        """Return the number of deliveries that a delivery of a document stands for."""
        return self.counts.get(delivery.office_id, 1)

    def derive_states(self) -> list[DocumentState]:
        """Return the state of each document, as far as this history shows it."""
        documents = DocumentSet()
        documents.is_partial = True
        documents.packages |= {package.id: package for package in self.packages}
        documents.contents |= self.contents
        documents.refused_at |= self.refused_at
        documents.load_deliveries(self.deliveries)
        documents.load_requests(r for r in self.requests if documents.find_delivery(r.delivery_id))
        visible = [
            replace(
                document,
                package_ids=[key for key in document.package_ids if key in documents.packages],
                change_ids=[key for key in document.change_ids if key in documents.packages],
            )
            for document in self.documents
        ]
        for document in visible:
            documents.load_document(document)
        return [
            add_counts(
                replace(state, recipients=tuple(map(self._add_successor, state.recipients))),
                self.counts,
            )
            for state in derive_related_states(documents, visible)
        ]

    def _add_successor(self, recipient: RecipientState) -> RecipientState:
        codes = self.office_codes.get(recipient.delivery.office_id)
        # Readers name a recipient by its first address, even if another is the successor's own.
        if not codes or list_code_spellings(recipient.addresses[0]).intersection(codes):
            return recipient
        return replace(recipient, successor=codes[-1])


def load_document_history(
    engine: sa.Engine,
    name: str,
    *,
    party: str | None = None,
    stories: bool = False,
    per_document: int = MAX_DOCUMENT_PACKAGES,
    named: Sequence[Package] = (),
    sampler: RecipientSampler | None = None,
) -> DocumentHistory:
    """Look up a document's history by package id, DocumentId or document number.

    With ``party``, a number refers first to a document that this office sent or received. With
    ``stories``, all messages of the same case (a dossier, reporting period or task) are included,
    and can be found by the case key. That option is for operators only, because it also shows
    documents of other offices. ``named`` has the packages with the name, if they are known.
    With ``sampler``, a circular has only some of its recipients, with their events and statuses.

    Raises:
        AxisError: ``document.unknown``: no document has this name.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        named = named or find_packages_by_id_or_name(connection, name.strip(), party)
        named = named or find_packages_by_id_or_name(connection, name.strip())
        named = _add_case_packages(connection, name.strip(), named, stories=stories)
        if not named:
            raise AxisError("document.unknown", name=name)
        load = partial(load_related_documents, connection, named, with_cases=stories)
        counts, offices = dict[str, int](), None
        if sampler and is_about_circular(connection, named[0].about_package_id or named[0].id):
            counts = sampler.sample_offices(connection, load(offices=frozenset()).packages)
            offices = frozenset(counts)
        documents = load(offices=offices)
        packages = _list_packages(connection, documents, named, per_document)
        ids = [package.id for package in packages]
        delivered = documents.list_deliveries(p for p in packages if p.status_code is None)
        cases = list_package_cases(connection, ids)
        kinds = {package.kind for package in packages if package.kind}
        kinds |= {kind for package_cases in cases.values() for kind, _ in package_cases}
        # A sender's status 13 goes to all recipients, and is loaded with its requests.
        statuses = [p for p in packages if p.status_code]
        taken_back = documents.list_deliveries(p for p in statuses if counts)
        others = {p.id for p in statuses} - {delivery.package_id for delivery in taken_back}
        deliveries = (*delivered, *taken_back, *list_package_deliveries(connection, others))
        subjects = [*((key, None) for key in ids), *((d.package_id, d.id) for d in deliveries)]
        return DocumentHistory(
            packages=tuple(packages),
            deliveries=deliveries,
            counts=counts,
            entries=tuple(
                list_package_entries(connection, ids)
                if offices is None
                else list_entries_about(connection, subjects)
            ),
            parts=select_detached_attachments(connection, ids),
            attachments=select_attachment_reports(connection, ids),
            messages=find_messages(connection, ids),
            stories=cases,
            answers=find_answered_documents(connection, ids),
            types=load_type_registry(connection, only=kinds),
            documents=_sort_documents(documents, named[0]),
            requests=tuple(documents.iter_requests()),
            contents=documents.contents,
            refused_at=documents.refused_at,
            office_codes=find_office_codes(connection, {d.office_id for d in delivered}),
        )


def _list_packages(
    connection: sa.Connection, documents: DocumentSet, named: Iterable[Package], limit: int
) -> list[Package]:
    """Return the packages of a history, oldest first, with as many statuses as ``limit`` allows."""
    packages = {
        key: package
        for key, package in documents.packages.items()
        if package.status_code not in ANSWER_STATUSES or package.about_package_id is None
    }
    about = None
    if documents.is_partial:  # a sample
        about = [delivery.id for delivery in documents.list_deliveries(packages.values())]
    statuses = list_package_statuses(
        connection, list(packages), limit=max(0, limit - len(packages)), delivery_ids=about
    )
    packages |= {package.id: package for package in (*statuses, *named)}
    return sorted(packages.values(), key=lambda p: (p.decided_at, p.received_at, str(p.id)))


def _sort_documents(documents: DocumentSet, named: Package) -> tuple[Document, ...]:
    main = documents.get_owner(named.about_package_id or named.id)
    return tuple(
        sorted(
            (document for document in documents.documents.values() if document.package_ids),
            key=lambda d: (d is not main, documents.packages[d.package_ids[0]].decided_at),
        )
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
        per_document: the number of packages beyond which further statuses are omitted.

    Raises:
        AxisError: ``document.unknown``: no document has this name.
        AxisError: ``document.ambiguous``: several documents have this name.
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
        entries=tuple(drop_confidential(entries)),
    )


def find_failure_reasons(engine: sa.Engine, deliveries: Sequence[Delivery]) -> dict[UUID, str]:
    """Return the reasons given by systems or operators for refusing or ending deliveries.

    The ledger is read only if one of the deliveries has ended in such a way, or was refused by the
    national axis.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    events = {
        each.id: _FAILURE_EVENTS[each.state] for each in deliveries if each.state in _FAILURE_EVENTS
    }
    refused = (each.id for each in deliveries if each.held_reason == LinkCause.REFUSED)
    events |= dict.fromkeys(refused, LedgerEvent.CONSIGNMENT_PARKED)
    if not events:
        return {}
    with transaction(engine) as connection:
        failed = [(each.package_id, each.id) for each in deliveries if each.id in events]
        entries = list_entries_about(connection, failed)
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
        requests=tuple(request for request in history.requests if request.delivery_id in seen),
        entries=tuple(scope.filter_entries(history.entries, history.packages, deliveries)),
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


def find_candidate_documents(
    engine: sa.Engine, name: str, *, party: str | None = None, stories: bool = False
) -> list[Package]:
    """Return the first package of each accepted document that has a name.

    Documents that replace or change one another count as one. The result is empty for a package id,
    and for the DocumentId of a single document. See :func:`load_unambiguous_history` for ``party``
    and :func:`load_document_history` for ``stories``.
    """
    with transaction(engine) as connection:
        named = find_packages_by_id_or_name(connection, name.strip(), party)
        if party is not None and not named:
            named = find_packages_by_id_or_name(connection, name.strip())
        found = list_distinct_documents(connection, named, with_cases=stories)
    return found if len(found) != 1 or found[0].sign in list_number_spellings(name) else []


def list_history_packages(connection: sa.Connection, name: str) -> list[Package]:
    """Return the packages that relate to a document or to its business cases, without statuses.

    These are the packages that :func:`load_document_history` shows for the name. The list is empty
    if the name is unknown.
    """
    named = find_packages_by_id_or_name(connection, name.strip())
    named = _add_case_packages(connection, name.strip(), named, stories=True)
    if not named:
        return []
    packages = load_related_documents(connection, named, with_cases=True).packages.values()
    return [package for package in packages if package.about_package_id is None]


def _add_case_packages(
    connection: sa.Connection, key: str, named: Sequence[Package], *, stories: bool
) -> list[Package]:
    """Return the packages that a name stands for, and those of the cases with that key."""
    papers = list(named) if len(named) == 1 else select_named_papers(connection, named)
    cases = find_cases_by_key(connection, key) if stories else ()
    ids = set(list_case_packages(connection, cases, limit=MAX_HISTORY_PACKAGES)) if cases else set()
    others = find_packages(connection, ids - {package.id for package in papers}) if ids else {}
    return papers + sorted(others.values(), key=lambda package: package.decided_at)
