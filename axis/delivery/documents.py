"""Distinguish between different documents that share a DocumentId.

A DocumentId is free text written by an eOffice, not a unique key: some write ``N/A``, some reuse a
number, some create a document again when the response was lost. Packages are the same document if
sender, number, date of issue and subject are equal; without a real number, their attachments must
be equal as well. An update or replacement belongs to the document that it changed.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import date, datetime
from types import MappingProxyType
from typing import Final
from uuid import UUID

from axis.delivery.states import FINAL_STATES, DeliveryState
from axis.delivery.status_rules import may_have_document
from axis.envelope.dates import parse_date
from axis.envelope.values import ResponseFor

BUSINESS_TYPE_RECALL: Final = 1  #: BussinessDocType of a recall
BUSINESS_TYPE_UPDATE: Final = 2  #: BussinessDocType of an update


@dataclass(frozen=True, slots=True, kw_only=True)
class DocumentDelivery:
    """A document delivery that later status reports and change requests can refer to."""

    package_id: UUID
    delivery_id: UUID
    document_id: str
    sender_office: str  #: the office that sent the document
    business_type: int
    office_id: str  #: the office that receives it
    address: str  #: OrganId as the document's sender wrote it
    type: str  #: the message type of its package
    system_id: str | None = None
    state: DeliveryState = DeliveryState.ROUTED
    fetched: bool = False  #: whether its system ever fetched the bytes
    status_code: str | None = None  #: current business status
    redirect_of: UUID | None = None
    received_at: datetime | None = None  #: when the axis received the package
    sign: str | None = None
    subject: str | None = None
    issued_on: date | None = None
    #: digests of the attachments; looked up only if nothing else distinguishes the documents
    contents: str | None = None
    changed: UUID | None = None  #: for an update or replacement, the package that it changed

    @property
    def may_reach_receiver(self) -> bool:
        """Whether the receiver may already have the document, or may still get it."""
        return self.state not in FINAL_STATES or (
            self.state is not DeliveryState.RECALLED
            and may_have_document(self.state, self.status_code, fetched=self.fetched)
        )


def group_by_document(deliveries: Sequence[DocumentDelivery]) -> list[list[DocumentDelivery]]:
    """Group deliveries by the document that they belong to, oldest first."""
    groups: list[list[DocumentDelivery]] = []
    of_package: dict[UUID, list[DocumentDelivery]] = {}
    for delivery in deliveries:
        group = of_package.get(delivery.package_id)
        if group is None:
            group = _find_document_group(delivery, groups, of_package)
            if group is None:
                group = []
                groups.append(group)
            of_package[delivery.package_id] = group
        group.append(delivery)
    return groups


def _find_document_group(
    delivery: DocumentDelivery,
    groups: list[list[DocumentDelivery]],
    of_package: dict[UUID, list[DocumentDelivery]],
) -> list[DocumentDelivery] | None:
    if delivery.business_type:
        if delivery.changed in of_package:
            return of_package[delivery.changed]
        from_sender = [
            group for group in groups if group[0].sender_office == delivery.sender_office
        ]
        return from_sender[-1] if from_sender else None
    for group in groups:
        original = next((sent for sent in group if not sent.business_type), None)
        if is_same_document(original or group[0], delivery) or (
            original is None and _is_update_of(group[0], delivery)
        ):
            return group
    return None


def _is_update_of(update: DocumentDelivery, document: DocumentDelivery) -> bool:
    """Return whether an update with a different DocumentId belongs to the given document.

    This case arises when the update arrived before the document.
    """
    return (
        update.business_type == BUSINESS_TYPE_UPDATE
        and update.sender_office == document.sender_office
        and update.document_id != document.document_id
        and is_real_document_number(document.sign)
    )


def is_same_document(first: DocumentDelivery, second: DocumentDelivery) -> bool:
    """Return whether two packages with the same DocumentId contain the same document."""
    return (
        first.sender_office == second.sender_office
        and first.sign == second.sign
        and first.subject == second.subject
        and (first.issued_on == second.issued_on or None in (first.issued_on, second.issued_on))
        and (is_real_document_number(first.sign) or first.contents == second.contents)
    )


def parse_issue_date(document_id: str | None) -> date | None:
    """Return the date in a DocumentId of the standard form ``OrganId,date,number``, or None."""
    parts = (document_id or "").split(",")
    found = parse_date(parts[1].strip()) if len(parts) > 2 else None
    return found.date if found else None


def get_referenced_date(reference: ResponseFor) -> date | None:
    """Return the date of issue that a reference states."""
    stated = reference.promulgation_date.date if reference.promulgation_date else None
    return parse_issue_date(reference.document_id) or stated


def filter_by_issue_date(
    deliveries: Sequence[DocumentDelivery], issued_on: date | None
) -> list[DocumentDelivery]:
    """Return the deliveries of the documents that a number with this date of issue can mean.

    Numbers start again each year, so a document of another year never matches. Within a year, a
    wrong day is tolerated if no document has the stated one.
    """
    if issued_on is None:
        return list(deliveries)
    dated = [(group, group[0].issued_on) for group in group_by_document(deliveries)]
    groups = [group for group, day in dated if day == issued_on] or [
        group for group, day in dated if day is None or day.year == issued_on.year
    ]
    chosen = {delivery.delivery_id for group in groups for delivery in group}
    return [delivery for delivery in deliveries if delivery.delivery_id in chosen]


def is_real_document_number(sign: str | None) -> bool:
    """Return whether a document number is real rather than a placeholder such as ``N/A``."""
    return any(char.isdigit() for char in (sign or "").partition("/")[0])


def filter_documents(
    groups: list[list[DocumentDelivery]],
    *,
    signs: Collection[str | None],
    subject: str | None = None,
) -> list[list[DocumentDelivery]]:
    """Filter candidate documents by number and then by subject.

    A filter that matches nothing is skipped.
    """
    for fits in (lambda sent: sent.sign in signs, lambda sent: sent.subject == subject):
        if len(groups) > 1:
            groups = [group for group in groups if fits(group[0])] or groups
    return groups


def filter_by_receivers(
    deliveries: Sequence[DocumentDelivery],
    *,
    addresses: Mapping[str, Collection[str]],
    by_group: Mapping[str, Collection[UUID]] = MappingProxyType({}),
) -> list[DocumentDelivery]:
    """Return the deliveries to the given receivers, including redirected deliveries.

    Args:
        deliveries: the deliveries of one or more documents, in the order of their positions.
        addresses: the receivers' codes as written now, with the offices that each code stands for.
        by_group: by group id, the deliveries to members of the group.
    """
    offices = {office for served in addresses.values() for office in served}
    members = {delivery_id for code in addresses for delivery_id in by_group.get(code, ())}
    chosen: list[DocumentDelivery] = []
    ids = set()
    for delivery in deliveries:
        if (
            delivery.address in addresses
            or delivery.office_id in offices
            or delivery.delivery_id in members
            or delivery.redirect_of in ids
        ):
            chosen.append(delivery)
            ids.add(delivery.delivery_id)
    return chosen
