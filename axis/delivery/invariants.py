"""Compare a document's stored rows with the plan, and name the invariant that a difference breaks.

The check finds rows that a fault, a crash or an earlier release has left wrong. It uses the rules,
so it cannot find a fault in the rules themselves. That is the job of the model checker.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

from axis.bilingual import BilingualText, localize
from axis.delivery.invariant_names import DeliveryInvariant
from axis.delivery.model.document import Document
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import STOPPING_CHANGE_KINDS, ChangeOutcome
from axis.delivery.model.values import Delivery
from axis.delivery.planning.conversion import is_recall_document
from axis.delivery.planning.history import DocumentRows
from axis.delivery.planning.office import OfficePlan
from axis.delivery.planning.planner import list_office_plans
from axis.delivery.planning.requests import derive_requests
from axis.delivery.transport.causes import LINK_CAUSES
from axis.delivery.transport.states import DeliveryState
from axis.directory.snapshot import Directory

#: The scheduler has this long to correct a misdelivery, after the fetch or the directory change.
CORRECTION_TIME: Final = timedelta(minutes=5)

_HANDED_OVER_STATES: Final = frozenset({DeliveryState.FETCHED, DeliveryState.CONFIRMED})
_ANSWER_OUTCOMES: Final = {"15": ChangeOutcome.AGREED, "16": ChangeOutcome.REFUSED}


INVARIANT_LABELS: Final[Mapping[DeliveryInvariant, BilingualText]] = {
    DeliveryInvariant.ARRIVAL: localize("arrival"),
    DeliveryInvariant.RIGHT_OFFICE: localize("right office"),
    DeliveryInvariant.ONCE: localize("once"),
    DeliveryInvariant.ORDER: localize("order"),
    DeliveryInvariant.RECALL_STOPS: localize("recall stops"),
    DeliveryInvariant.RECALL_REACHES: localize("recall reaches"),
    DeliveryInvariant.ABLE_TO_ACT: localize("able to act"),
    DeliveryInvariant.TRUE_RECEPTION: localize("true reception"),
    DeliveryInvariant.TRUE_ANSWERS: localize("true answers"),
    DeliveryInvariant.TRUE_INTENT: localize("true intent"),
    DeliveryInvariant.REST: localize("rest"),
}


@dataclass(frozen=True, slots=True, order=True)
class InvariantViolation:
    """An invariant that does not hold for a document at one office."""

    invariant: DeliveryInvariant
    document_id: UUID
    office_id: str
    delivery_id: UUID  #: a delivery that shows the violation


_Findings = Iterator[tuple[DeliveryInvariant, Delivery]]


def find_violations(
    documents: DocumentSet, document: Document, directory: Directory, now: datetime
) -> list[InvariantViolation]:
    """Return at most one violation of each invariant for each office of a fully loaded document.

    Documents from a peer and deliveries to a peer are skipped, because the peer has the other half
    of their facts. After a directory change, the scheduler first needs :data:`CORRECTION_TIME` to
    restore the plan. The directory has no time of change, so the caller must allow for it.
    """
    if not document.package_ids:
        return []  # only recalls have named it, and the document that they meant plans for them
    packages = (documents.packages[key] for key in (*document.package_ids, *document.change_ids))
    if any(directory.is_peer(p.system_id) for p in packages) or is_recall_document(
        documents, document
    ):
        return []
    documents.directory = directory
    found: dict[tuple[DeliveryInvariant, str], InvariantViolation] = {}
    for office in list_office_plans(DocumentRows(documents, document), now):
        deliveries = office.list_deliveries()
        if any(directory.is_peer(d.system_id) or d.held_reason in LINK_CAUSES for d in deliveries):
            continue
        findings = [*_check_rows(office, directory, now)] or [*_compare_with_plan(office)]
        for invariant, delivery in findings:
            violation = InvariantViolation(invariant, document.id, delivery.office_id, delivery.id)
            found.setdefault((invariant, delivery.office_id), violation)
    return sorted(found.values())


def _compare_with_plan(office: OfficePlan) -> _Findings:
    """Find what the planner would start, stop or ask."""
    documents, (missing, surplus) = office.documents, office.compare(with_settled=True)
    for need in missing:
        own = office.list_own(need)
        if need.receipt or office.choose_package(need.item) in documents.purged:
            continue
        if any(delivery.state is DeliveryState.EXPIRED for delivery in own):
            continue  # an expiry makes no plan, and the sender sees the failure
        invariant = DeliveryInvariant.ARRIVAL
        if need.is_notice:
            invariant = DeliveryInvariant.RECALL_REACHES
        elif any(map(_is_handed_over, own)) and not any(map(documents.is_given_back, own)):
            invariant = DeliveryInvariant.ORDER
        elif not own and office.is_asked(office.choose_package(need.item)):
            invariant = DeliveryInvariant.ABLE_TO_ACT
        for delivery in (own or office.list_deliveries())[:1]:
            yield invariant, delivery
    for delivery in surplus:
        is_paper = office.rows.is_paper(delivery.package_id) and not office.is_notice(delivery)
        if is_paper and office.is_withdrawn(delivery):
            yield DeliveryInvariant.RECALL_STOPS, delivery
    for request in derive_requests(office) if not (missing or surplus) else ():
        is_open = request.outcome is ChangeOutcome.PENDING and request.cancelled_at is None
        is_withdrawal = request.kind in STOPPING_CHANGE_KINDS
        if (
            is_open
            and is_withdrawal
            and not documents.find_request(request.package_id, request.delivery_id)
        ):
            yield DeliveryInvariant.RECALL_REACHES, documents.get_delivery(request.delivery_id)


def _check_rows(office: OfficePlan, directory: Directory, now: datetime) -> _Findings:
    """Find rows that contradict each other, so that they are no basis for a plan."""
    documents, rows = office.documents, office.rows
    copies: dict[tuple[UUID, str, datetime], Delivery] = {}
    for delivery in office.list_deliveries():
        requests, is_paper = (
            documents.list_requests_about(delivery),
            rows.is_paper(delivery.package_id),
        )
        outcomes = {r.outcome for r in documents.list_current_withdrawals(delivery)}
        is_wanted = rows.find_wish(delivery.address).is_wanted is not False
        if (
            is_paper
            and rows.document.statements
            and documents.get_address(delivery).is_wanted != is_wanted
        ):
            yield DeliveryInvariant.TRUE_INTENT, delivery
        if delivery.carried_by and documents.get_carrier(delivery).carried_by:
            yield DeliveryInvariant.REST, delivery
        if _is_handed_over(delivery) and ChangeOutcome.STOPPED in outcomes:
            yield DeliveryInvariant.RECALL_STOPS, delivery
        is_returned = any(request.outcome is ChangeOutcome.AGREED for request in requests)
        if delivery.state is DeliveryState.RECALLED and delivery.fetched_at and not is_returned:
            yield DeliveryInvariant.TRUE_RECEPTION, delivery
        for request in requests:
            answer = documents.packages.get(request.answer_package_id or delivery.id)
            if answer and request.outcome is not _ANSWER_OUTCOMES.get(answer.status_code or ""):
                yield DeliveryInvariant.TRUE_ANSWERS, delivery
        if not _is_handed_over(delivery) or delivery.package_id in documents.purged:
            continue
        key = delivery.package_id, delivery.office_id, delivery.routed_at
        if copies.setdefault(key, delivery) is not delivery and _is_first_attempt(
            documents, delivery
        ):
            yield DeliveryInvariant.ONCE, delivery
        # Earlier releases left a withdrawn package where a revoked change had taken it.
        is_due = (
            is_wanted and not outcomes
            if is_paper
            else not any(
                d.office_id == delivery.office_id for d in rows.list_papers(delivery.address)
            )
        )
        if (
            is_due
            and now - (delivery.fetched_at or now) > CORRECTION_TIME
            and _is_misplaced(delivery, directory)
        ):
            yield DeliveryInvariant.RIGHT_OFFICE, delivery


def _is_first_attempt(documents: DocumentSet, delivery: Delivery) -> bool:
    return delivery.routed_at <= documents.packages[delivery.package_id].decided_at


def _is_misplaced(delivery: Delivery, directory: Directory) -> bool:
    """Return whether the address of a delivery has never led to its office."""
    holders = {fact.office_id for fact in directory.get_code_holders(delivery.address)}
    offices, seen = {delivery.office_id}, set[str]()
    while offices and holders.isdisjoint(offices):
        seen |= offices
        earlier = (record for key in offices for record in directory.iter_predecessors(key))
        offices = {record.office_id for record in earlier} - seen
    return bool(holders) and not offices


def _is_handed_over(delivery: Delivery) -> bool:
    return delivery.state in _HANDED_OVER_STATES and delivery.fetched_at is not None
