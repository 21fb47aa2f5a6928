"""Find the documents and deliveries that a status or a change refers to."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import date, datetime
from typing import NamedTuple

from axis.delivery.model.document import (
    Document,
    is_change,
    is_recall,
    is_update,
    parse_issue_date,
)
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import ChangeOutcome
from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.states import DeliveryState
from axis.envelope.values import ResponseFor
from axis.errors import AxisError

#: Addresses as a package writes them, each with the offices that it stands for.
AddressedOffices = Mapping[str, Collection[str]]


class DocumentReference(NamedTuple):
    """A name of a document: a DocumentId, the id of a package or delivery, or a number."""

    name: str
    issued_on: date | None = None  #: set only for a number, because numbers start again each year


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentMatch:
    """A document that a reference fits."""

    document: Document
    named: Sequence[Package]  #: its packages that have the name
    #: all its packages; if the reference names an update, that update and the later changes
    packages: Sequence[Package]
    is_whole: bool  #: whether the reference means the document and not just an update
    deliveries: Sequence[Delivery] = ()  #: those that a rule has selected


def to_reference(response: ResponseFor) -> DocumentReference:
    """Return the reference in a ResponseFor element, preferring its DocumentId."""
    if response.document_id:
        return DocumentReference(response.document_id)
    return to_number_reference(response)


def to_number_reference(response: ResponseFor) -> DocumentReference:
    """Return the number and date of issue in a ResponseFor element."""
    stated = response.promulgation_date.date if response.promulgation_date else None
    return DocumentReference(response.code or "", parse_issue_date(response.document_id) or stated)


def find_documents(
    documents: DocumentSet,
    reference: DocumentReference,
    *,
    senders: Collection[str] | None = None,
    before: datetime | None = None,
) -> list[DocumentMatch]:
    """Return the documents that a reference fits, oldest first.

    Stubs are returned only if the axis has carried no such document.

    Args:
        documents: loaded for this reference.
        reference: the reference.
        senders: if given, only documents of these offices count.
        before: if given, packages that arrived later do not count.
    """
    named_ids = documents.references.get(reference.name, ())
    owners = (documents.get_owner(key) for key in named_ids)
    carried = {owner.id: owner for owner in owners if owner is not None and not owner.is_stub}
    stubs = {
        document.id: document
        for document in documents.documents.values()
        if document.is_stub
        and (document.name == reference.name or set(document.package_ids) & set(named_ids))
    }
    for candidates in (carried, stubs):
        matches = [
            match
            for document in candidates.values()
            if senders is None or document.sender_office in senders
            if (match := _match_document(documents, document, reference.name, before))
        ]
        if matches := _filter_by_issue_date(matches, reference.issued_on):
            return matches
    return []


def _match_document(
    documents: DocumentSet, document: Document, name: str, before: datetime | None
) -> DocumentMatch | None:
    packages = [
        package
        for package in documents.list_packages(document)
        if before is None or package.received_at <= before
    ]
    named = [package for package in packages if package.id in documents.references.get(name, ())]
    is_named = document.name == name and (document.is_stub or bool(packages))
    is_whole = is_named or not all(map(is_update, named))
    if not (named or is_whole):
        return None
    scope = packages if is_whole else list(filter(is_change, packages[packages.index(named[0]) :]))
    return DocumentMatch(document=document, named=named, packages=scope, is_whole=is_whole)


def _filter_by_issue_date(matches: list[DocumentMatch], day: date | None) -> list[DocumentMatch]:
    """Keep the documents of the stated day, or else those of the same year."""
    if day is None:
        return matches
    dated = [(match, match.document.issued_on if match.is_whole else None) for match in matches]
    dated = [(match, on or _get_named_date(match)) for match, on in dated]
    return [match for match, on in dated if on == day] or [
        match for match, on in dated if on is None or on.year == day.year
    ]


def _get_named_date(match: DocumentMatch) -> date | None:
    return match.named[0].issued_on if match.named else None


def list_changeable_deliveries(documents: DocumentSet, match: DocumentMatch) -> list[Delivery]:
    """Return the deliveries that a change can apply to. A recall cannot be changed."""
    return documents.list_deliveries(p for p in match.packages if not is_recall(p))


def select_deliveries(
    documents: DocumentSet, deliveries: Iterable[Delivery], addressed: AddressedOffices
) -> list[Delivery]:
    """Return the deliveries that some addresses stand for, and those that have replaced them.

    An address stands for itself, for the offices that it leads to, and for the offices that were
    members of the group when the document was sent.
    """
    offices = {office for served in addressed.values() for office in served}
    candidates = list(deliveries)
    chosen = {
        delivery.id
        for delivery in candidates
        if delivery.address in addressed
        or delivery.office_id in offices
        or documents.get_address(delivery).group in addressed
    }
    chosen |= {d.carried_by for d in candidates if d.id in chosen and d.carried_by} - {
        d.id for d in candidates if d.state is not DeliveryState.REDIRECTED
    }
    for delivery in candidates:  # a substitute comes after the delivery that it replaces
        if delivery.redirect_of in chosen:
            chosen.add(delivery.id)
    # Later packages may have addressed an office that is a recipient only as a substitute.
    firsts = {delivery.address: delivery for delivery in reversed(candidates)}
    substitutes = {code for code, first in firsts.items() if first.redirect_of in chosen}
    return [d for d in candidates if d.id in chosen or d.address in substitutes]


def select_recipients(
    documents: DocumentSet, matches: Iterable[DocumentMatch], addressed: AddressedOffices | None
) -> list[DocumentMatch]:
    """Return the documents that were sent to the given addresses, with those deliveries."""
    selected = []
    for match in matches:
        deliveries = list_changeable_deliveries(documents, match)
        if addressed is not None:  # earlier packages show where an address was redirected to
            scope = {delivery.id for delivery in deliveries}
            earlier = documents.list_packages(match.document) if not match.is_whole else ()
            known = documents.list_deliveries(earlier) or deliveries
            deliveries = [
                d for d in select_deliveries(documents, known, addressed) if d.id in scope
            ]
        if deliveries:
            selected.append(replace(match, deliveries=deliveries))
    return selected


def prefer_outstanding(
    documents: DocumentSet, matches: Sequence[DocumentMatch]
) -> Sequence[DocumentMatch]:
    """Keep the documents that a selected office has or will get, and that are not being recalled.

    If there is none, the latest document is kept.
    """

    def is_outstanding(delivery: Delivery) -> bool:
        return documents.may_reach_office(delivery) and not any(
            request.outcome in {ChangeOutcome.PENDING, ChangeOutcome.AGREED}
            for request in documents.list_withdrawals(documents.get_carrier(delivery))
        )

    outstanding = [match for match in matches if any(map(is_outstanding, match.deliveries))]
    return outstanding or matches[-1:]


def narrow_matches(
    matches: Sequence[DocumentMatch], *, signs: Collection[str | None], subject: str | None = None
) -> Sequence[DocumentMatch]:
    """Narrow several documents by number, then by subject. A test that fits none is skipped."""
    tests: tuple[Callable[[Package], bool], ...] = (
        lambda package: package.sign in signs,
        lambda package: package.subject == subject,
    )
    for fits in tests:
        matches = [m for m in matches if any(map(fits, m.named[:1]))] or matches
    return matches


def build_ambiguity_error(code: str, name: str, matches: Sequence[DocumentMatch]) -> AxisError:
    """Return the error for a reference that fits several documents, which lists their ids."""
    ids = (match.packages[0].id if match.packages else match.document.id for match in matches)
    return AxisError(
        code, document_id=name, count=len(matches), candidates=", ".join(map(str, ids))
    )
