"""Define the events that change documents, and the one function that applies them.

:func:`process_events` does no I/O. A service loads the documents before it, and saves
``documents.changes`` afterwards.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any, Generic, Protocol, TypeVar
from uuid import UUID

from msgspec import structs

from axis.delivery.admission.admit import AdmissionResult
from axis.delivery.admission.types import require_status_used
from axis.delivery.matching.change_targets import find_change_targets
from axis.delivery.matching.statuses import apply_status, find_status_documents, match_status
from axis.delivery.model.document import Document
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import REFUSED_STATUS
from axis.delivery.model.submission import PackageSubmission
from axis.delivery.model.values import Delivery, Package
from axis.delivery.national.moves import note_repaired_copies
from axis.delivery.national.outcomes import note_late_cancellation
from axis.delivery.planning.change_checks import check_change, follow_document
from axis.delivery.planning.changes import build_change_statement, record_change
from axis.delivery.planning.delays import adopt_take_backs, note_late_package
from axis.delivery.planning.earlier_recipients import add_reporting_recipient
from axis.delivery.planning.originals import record_original
from axis.delivery.planning.planner import convert_documents, plan_deliveries
from axis.delivery.planning.recording import adopt_early_changes, prepare_document, record_statement
from axis.delivery.planning.resubmission import Resubmission, record_resubmissions
from axis.delivery.transport.causes import EARLIER_VERSION_CAUSE, QUARANTINED_CAUSE, QUEUE_CAUSES
from axis.delivery.transport.operator_actions import (
    ActionContext,
    ActionRequest,
    ActionResult,
    apply_action,
    redirect_chain,
)
from axis.delivery.transport.quarantine import can_quarantine, quarantine_delivery
from axis.delivery.transport.rerouting import (
    MISDELIVERED_REASON,
    end_overdue_delivery,
    is_misdelivered,
    is_still_carried,
    plan_rerouting,
)
from axis.delivery.transport.routing import RoutingFacts, route_delivery, to_delivery_route
from axis.delivery.transport.states import OPEN_STATES, DeliveryEvent, DeliveryState, OperatorAction
from axis.delivery.transport.transitions import TIMESTAMP_STEP, apply_event, assign_ordered_times
from axis.delivery.versions import index_version_chains
from axis.directory.snapshot import Directory
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.values import DocumentEnvelope, DocumentId, StatusEnvelope
from axis.errors import AxisError
from axis.ledger.entry import SealedLedgerEntry

_T = TypeVar("_T")
_T_co = TypeVar("_T_co", covariant=True)


class DocumentEvent(Protocol[_T_co]):
    """Something that a sender, an office, an operator or the scheduler does to documents."""

    def apply(self, documents: DocumentSet, now: datetime) -> _T_co:
        """Record the event's own facts. If it raises an error, it has changed nothing."""


def process_events(
    documents: DocumentSet, events: Iterable[DocumentEvent[_T]], now: datetime
) -> list[_T | AxisError]:
    """Apply events in order, plan their consequences, and return the result or error of each.

    Mailboxes sort by time, so each event takes place one ``TIMESTAMP_STEP`` after the previous one.
    """
    results: list[_T | AxisError] = []
    at = documents.began = now
    convert_documents(documents, now)
    for index, event in enumerate(events):
        at = now + TIMESTAMP_STEP * index
        try:
            results.append(event.apply(documents, at))
        except AxisError as error:
            results.append(error)
    at = max(
        [at, *(documents.get_delivery(key).routed_at for key in documents.changes.list_opened())]
    )
    plan_deliveries(documents, at)
    return results


def process_event(documents: DocumentSet, event: DocumentEvent[_T], now: datetime) -> _T:
    """Process a single event, and return its result or raise its error."""
    (result,) = process_events(documents, [event], now)
    if isinstance(result, AxisError):
        raise result
    return result


# --- senders and offices ---


class AcceptedRecords(Protocol):
    """The rows of a newly accepted package."""

    @property
    def package(self) -> Package:
        """The package."""

    @property
    def deliveries(self) -> Sequence[Delivery]:
        """Its deliveries."""

    @property
    def entries(self) -> Sequence[SealedLedgerEntry]:
        """Its ledger entries. For a status, the last one is about the delivery that it names."""

    @property
    def document(self) -> Document | None:
        """The document that it would start; None for a status."""


_R = TypeVar("_R", bound=AcceptedRecords)


@dataclass(frozen=True, slots=True)
class PackageArrival(Generic[_R]):
    """A package that has passed validation: an original, a change or a status.

    The result is its records, and for a status the ledger entries that must be stored with them.
    """

    submission: PackageSubmission
    #: builds the records from the final admission, the delivery that a status names, and the time
    record: Callable[[AdmissionResult, Delivery | None, datetime], _R]
    types: TypeRegistry | None = None

    def apply(self, documents: DocumentSet, now: datetime) -> tuple[_R, list[SealedLedgerEntry]]:
        """Accept the package, or raise the reason for its refusal."""
        submission, admission = self.submission, self.submission.admission
        envelope = admission.envelope
        if isinstance(envelope, StatusEnvelope):
            # The next status links to these entries, so they are stored in order with the packages.
            return self._apply_status(documents, envelope, now), documents.changes.take_entries()
        targets = None
        if isinstance(envelope, DocumentEnvelope) and envelope.is_change:
            targets = find_change_targets(documents, submission, envelope)
            check_change(documents, submission, targets)
            admission = follow_document(documents, admission, targets.known, now)
        records = self.record(admission, None, now)
        package, document = records.package, records.document
        assert document is not None  # noqa: S101  only a status has none
        if targets is None:
            record_original(documents, document, package, records.deliveries, submission, now)
        else:
            documents.accept_package(package, records.deliveries, admission)
            record_change(documents, submission, targets, document, now)
        adopt_early_changes(documents, now)
        if admission.is_national:
            adopt_take_backs(documents, now)
            plan_deliveries(documents, now)
            note_late_package(documents, package, now)
        elif documents.lost_period:  # not every system can mark its repairs
            plan_deliveries(documents, now)
            note_repaired_copies(documents, package, now)
        return records, []

    def _apply_status(self, documents: DocumentSet, status: StatusEnvelope, now: datetime) -> _R:
        submission = self.submission
        if self.types is not None:
            for found in find_status_documents(documents, status)[:1]:
                for package in found.packages[:1]:
                    require_status_used(self.types, package.kind or "", status.status_code.value)
        match = match_status(documents, submission, status)
        if match is None:
            records = self.record(submission.admission, None, now)
            if not submission.admission.from_peer:
                add_reporting_recipient(documents, status, records.package, now)
            return records
        admission = submission.admission
        if match.recalled:
            admission = follow_document(documents, admission, [match.recalled], now)
        if status.response_for.document_id != match.document_id:
            # With the sender's own DocumentId, a search finds both the document and the status.
            named = structs.replace(status.response_for, document_id=DocumentId(match.document_id))
            admission = replace(admission, envelope=structs.replace(status, response_for=named))
        records = self.record(admission, match.delivery, now)
        package = records.package
        if match.recalled:
            document = match.recalled.document
            prepare_document(documents, document)
            documents.accept_package(package, records.deliveries, admission)
            statement = build_change_statement(documents, submission, package, match.recalled, now)
            record_statement(documents, document, statement)
        else:
            documents.load_package(package)
        entry_id = records.entries[-1].entry_id
        apply_status(documents, match, submission, package, entry_id=entry_id, now=now)
        if match.recalled or documents.answers or package.status_code == REFUSED_STATUS:
            plan_deliveries(documents, now)  # the next status may depend on the result
        return records


@dataclass(frozen=True, slots=True)
class PackageResubmissions:
    """Further submissions of accepted packages. The result is those that are refused."""

    resubmissions: Sequence[Resubmission]

    def apply(self, documents: DocumentSet, now: datetime) -> list[Resubmission]:
        """Deliver the packages to the offices that lack them."""
        return record_resubmissions(documents, self.resubmissions, now)


@dataclass(frozen=True, slots=True)
class MailboxStep:
    """A system fetches, confirms or refuses a delivery. This needs no other part of a document."""

    delivery_id: UUID
    step: DeliveryEvent
    digest: bytes | None = None
    reason: str | None = None
    why: str | None = None

    def apply(self, documents: DocumentSet, now: datetime) -> Delivery:
        """Return the delivery after the step."""
        delivery = documents.get_delivery(self.delivery_id)
        transition = apply_event(
            delivery,
            self.step,
            sealer=documents.sealer,
            now=now,
            body=self.digest,
            system=delivery.system_id,
            reason=self.reason,
            why=self.why,
        )
        return documents.changes.record(delivery, transition)


# --- operators ---


@dataclass(frozen=True, slots=True, kw_only=True)
class OperatorIntervention:
    """An operator's action on some deliveries."""

    request: ActionRequest
    delivery_ids: Sequence[UUID]
    chosen: Mapping[str, Any]  #: the filter that selected them
    directory: Directory
    facts: Mapping[UUID, RoutingFacts]  #: by package
    #: the packages that this operator may not release from quarantine
    restricted: Collection[UUID] = ()

    def apply(self, documents: DocumentSet, now: datetime) -> ActionResult:
        """Apply the action to each delivery that allows it, and report the others."""
        request, changes, result = self.request, documents.changes, ActionResult()
        deliveries = list(filter(None, map(documents.find_delivery, self.delivery_ids)))
        chains = index_version_chains(documents, deliveries)
        is_release = request.act in {OperatorAction.RELEASE, OperatorAction.RETRY}
        documents.screened.update(self.delivery_ids)
        for stored, at in assign_ordered_times(deliveries, now):
            delivery, entries = changes.get_current(stored), len(changes.entries)
            context = ActionContext(
                request=request,
                directory=self.directory,
                sealer=documents.sealer,
                now=at,
                facts=self.facts[delivery.package_id],
            )
            chain, cause = chains.get(delivery.id), delivery.held_reason if is_release else None
            try:
                request.require_office(delivery.office_id)
                if cause == QUARANTINED_CAUSE and delivery.package_id in self.restricted:
                    raise AxisError("dispatch.national-release", address=delivery.address)
                if cause == EARLIER_VERSION_CAUSE and chain and chain.must_wait(delivery):
                    raise AxisError("dispatch.earlier-version", address=delivery.address)
                if request.act is not OperatorAction.REDIRECT:
                    apply_action(changes, delivery, context, self.chosen)
                elif delivery.state is stored.state:  # else it went with another package
                    redirect_chain(documents, delivery, chain, context)
            except AxisError as error:
                result.refused.append((delivery.id, error.refusal))
                continue
            note_late_cancellation(documents, delivery, at)
            is_changed = len(changes.entries) > entries or delivery.state is not stored.state
            (result.moved if is_changed else result.unchanged).append(delivery.id)
        return result


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageBlock:
    """An operator blocks a file in some packages. The result is the quarantined deliveries."""

    package_ids: Collection[UUID]
    who: str
    why: str
    forwarded: Collection[UUID] = ()  #: deliveries that a peer has accepted, and only it can stop

    def apply(self, documents: DocumentSet, now: datetime) -> set[UUID]:
        """Quarantine the unfinished deliveries of the packages."""
        documents.quarantined.update(self.package_ids)
        deliveries = documents.list_deliveries(documents.packages[key] for key in self.package_ids)
        stopped = [d for d in deliveries if can_quarantine(d) and d.id not in self.forwarded]
        for delivery in stopped:
            transition = quarantine_delivery(delivery, documents.sealer, now, self.who, self.why)
            documents.changes.record(delivery, transition)
        return {delivery.id for delivery in stopped}


# --- the scheduler ---


@dataclass(frozen=True, slots=True)
class RouteCheck:
    """The scheduler lets an unfinished or carried delivery follow the directory."""

    delivery_id: UUID
    directory: Directory
    facts: RoutingFacts

    def apply(self, documents: DocumentSet, now: datetime) -> bool:
        """Return whether the ledger records a change of an unfinished delivery."""
        delivery, directory = documents.get_delivery(self.delivery_id), self.directory
        if delivery.carried_by is not None:
            if not is_still_carried(delivery, directory, now, self.facts):
                route = route_delivery(delivery, directory, now, self.facts)
                documents.restarts[delivery.id] = to_delivery_route(route), None
                documents.is_after_revocation = True
            return False
        transitions = plan_rerouting(delivery, directory, documents.sealer, now, self.facts)
        documents.changes.record(delivery, *transitions)
        documents.screened.add(delivery.id)
        return any(transition.entry for transition in transitions)


@dataclass(frozen=True, slots=True)
class MisdeliveryCheck:
    """The scheduler examines a delivery after a directory change was revoked."""

    delivery_id: UUID
    directory: Directory
    facts: RoutingFacts

    def apply(self, documents: DocumentSet, now: datetime) -> None:
        """Deliver the package again if the wrong office or system has fetched or failed it."""
        delivery, directory = documents.get_delivery(self.delivery_id), self.directory
        if is_misdelivered(delivery, directory, now, self.facts):
            route = route_delivery(delivery, directory, now, self.facts)
            documents.restarts[delivery.id] = to_delivery_route(route), MISDELIVERED_REASON
        documents.reviewed.add(delivery.id)
        documents.is_after_revocation = True


@dataclass(frozen=True, slots=True)
class QueueChange:
    """A system's queue keeps rejecting the notices of some deliveries, or accepts them again."""

    delivery_ids: Sequence[UUID]
    is_working: bool

    def apply(self, documents: DocumentSet, now: datetime) -> None:
        """Release the deliveries that are parked because of the queue, or park the open ones."""
        event = DeliveryEvent.RELEASE if self.is_working else DeliveryEvent.PARK
        reason = None if self.is_working else QUEUE_CAUSES[0]
        deliveries = filter(None, map(documents.find_delivery, self.delivery_ids))
        for delivery, at in assign_ordered_times(deliveries, now):
            is_parked = (
                delivery.state is DeliveryState.PARKED and delivery.held_reason in QUEUE_CAUSES
            )
            if is_parked if self.is_working else delivery.state in OPEN_STATES:
                step = apply_event(delivery, event, sealer=documents.sealer, now=at, reason=reason)
                documents.changes.record(delivery, step)
                documents.screened.add(delivery.id)


@dataclass(frozen=True, slots=True)
class DeliveryExpiry:
    """The lifetime of some unfinished deliveries ends. This needs no other part of a document."""

    delivery_ids: Sequence[UUID]

    def apply(self, documents: DocumentSet, now: datetime) -> None:
        """End the deliveries."""
        for delivery in map(documents.get_delivery, self.delivery_ids):
            transition = end_overdue_delivery(delivery, documents.sealer, now)
            documents.changes.record(delivery, transition)
