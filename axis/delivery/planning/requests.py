"""Make the stored change requests of an office equal to those that the rules derive."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace
from datetime import datetime
from typing import TYPE_CHECKING
from uuid import UUID

from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import (
    STOPPING_CHANGE_KINDS,
    UNANSWERED_OUTCOMES,
    ChangeOutcome,
    ChangeRequestRecord,
)
from axis.delivery.rules.mailbox import SOON, Attempt, Fate, Share, find_notice_code
from axis.delivery.rules.outcomes import derive_outcome, find_telling_time
from axis.delivery.rules.wishes import Change
from axis.delivery.transport.causes import UNKNOWN_RECEPTION_CAUSE
from axis.delivery.transport.states import ABANDONED_STATES, DeliveryState
from axis.ledger.entry import LedgerEntry
from axis.ledger.events import LedgerEvent

if TYPE_CHECKING:
    from axis.delivery.planning.office import OfficePlan


def write_answers(documents: DocumentSet) -> None:
    """Write the answers that an event has recorded or found void."""
    while documents.answers:
        documents.put_request(documents.answers.pop())


def write_requests(office: OfficePlan) -> None:
    """Write an office's new and changed requests."""
    for request in list(derive_requests(office)):
        _save(office, request)


def derive_requests(office: OfficePlan) -> Iterator[ChangeRequestRecord]:
    """Yield an office's requests. A stored one that no rule explains any more is closed."""
    documents, derived = office.documents, dict[tuple[UUID, UUID], ChangeRequestRecord]()
    attempts = office.read_attempts()
    for share in office.shares:
        own = [attempt for attempt in attempts if share.code in attempt.codes]
        for change in share.wish.changes:
            for request in _derive_for_change(office, share, change, own, attempts):
                # One package can remove an address, and update another that shares its copy.
                if change.is_withdrawal or _get_key(request) not in derived:
                    derived[_get_key(request)] = request
    for delivery in office.list_deliveries():
        if office.rows.is_paper(delivery.package_id):
            stored = documents.list_requests_about(delivery)
        else:  # the others belong to the plan of that package's own document
            own_request = documents.find_own_withdrawal(delivery)
            stored = [own_request] if own_request and office.rows.papers else []
        for request in stored:
            is_known = office.is_settled(delivery) or request.package_id not in office.statements
            if not (is_known or _get_key(request) in derived):
                is_open = request.outcome in UNANSWERED_OUTCOMES
                derived[_get_key(request)] = (
                    replace(request, outcome=ChangeOutcome.MOOT) if is_open else request
                )
    for request in derived.values():
        target = documents.get_delivery(request.delivery_id)
        is_standing = request.kind in STOPPING_CHANGE_KINDS and not request.cancelled_at
        is_restarted = target.routed_at >= request.asked_at and office.needs_paper(target)
        is_restarted &= target.state is not DeliveryState.RECALLED
        if is_standing and is_restarted and request.package_id != target.package_id:
            yield replace(request, cancelled_at=request.asked_at)  # another address needs the copy
        else:
            yield request


def _derive_for_change(
    office: OfficePlan, share: Share, change: Change, own: list[Attempt], attempts: list[Attempt]
) -> Iterator[ChangeRequestRecord]:
    documents, statement = office.documents, change.statement
    notice = _find_notice(office, change, find_notice_code(change, share.code), attempts)
    is_coming = share.code in statement.unlisted
    is_absent = notice is None or notice.fate is Fate.FAILED
    if is_absent and not is_coming and not office.may_deliver(statement.package_id):
        return  # the office answers the other axis
    told_at = SOON if is_coming else find_telling_time(notice)
    # A held or parked change is routed again when it is released.
    office_id = notice.office_id if notice and notice.fate is not Fate.STALLED else office.office_id
    targets = [
        attempt
        for attempt in own
        if change.concerns(attempt.item) and not attempt.is_former
        if attempt.fate is not Fate.REDIRECTED
    ]
    outcomes = {
        target.delivery_id: derive_outcome(change, target, own, told_at) for target in targets
    }
    if notice and share.code in statement.presumed and change.is_whole and not targets:
        outcomes[notice.delivery_id] = ChangeOutcome.PENDING if told_at else ChangeOutcome.MOOT
    for key, outcome in outcomes.items():
        target = documents.get_delivery(key)
        is_unseen = target.state in ABANDONED_STATES and not documents.has_fetched(target)
        is_doubtful = target.held_reason == UNKNOWN_RECEPTION_CAUSE or (
            is_unseen and outcome is ChangeOutcome.PENDING and not target.status_code
        )
        derived = ChangeRequestRecord(
            package_id=statement.package_id,
            delivery_id=key,
            target_package_id=target.package_id,
            office_id=office_id,
            kind=change.kind,
            outcome=ChangeOutcome.UNKNOWN if is_doubtful and change.is_withdrawal else outcome,
            asked_at=office.now,
            cancelled_at=change.find_cancellation(office.rows.intent.get_item(target.package_id)),
        )
        yield _merge(documents, derived, statement.recorded_at if statement.is_repeated else None)


def _find_notice(
    office: OfficePlan, change: Change, code: str, attempts: list[Attempt]
) -> Attempt | None:
    """Return the attempt that brings a change to an address, wherever it was redirected."""
    notices = [a for a in attempts if a.item == change.item and not a.is_former]
    notices = [a for a in notices if code in a.codes or a.office_id == office.office_id]
    notice = max(notices, key=lambda a: (bool(find_telling_time(a)), code in a.codes), default=None)
    if notice and notice.fate is Fate.REDIRECTED:
        documents, key = office.documents, notice.delivery_id
        for other in documents.list_deliveries([documents.packages[change.statement.package_id]]):
            if other.redirect_of == key:  # a substitute has a later position than its source
                fate = Fate.STOPPED if other.state is DeliveryState.RECALLED else notice.fate
                notice = replace(
                    notice, office_id=other.office_id, entered_at=other.routed_at, fate=fate
                )
                key = other.id
    return notice


def _merge(
    documents: DocumentSet, derived: ChangeRequestRecord, renewed_at: datetime | None
) -> ChangeRequestRecord:
    """Return a derived request with the time and the answer of the stored one, if these count."""
    target = documents.get_delivery(derived.delivery_id)
    stored = documents.find_request(derived.package_id, target.id)
    if stored is None:
        if derived.cancelled_at and derived.outcome is ChangeOutcome.PENDING:
            return replace(derived, outcome=ChangeOutcome.MOOT)  # it has never been asked
        return _inherit_answer(documents, derived)
    is_withdrawn = derived.kind in STOPPING_CHANGE_KINDS and not derived.cancelled_at
    is_renewed = renewed_at is not None and renewed_at > stored.asked_at
    # The national axis may have given the office another copy after its answer.
    has_new_copy = derived.outcome is ChangeOutcome.PENDING and not stored.cancelled_at
    has_new_copy &= stored.outcome is ChangeOutcome.AGREED
    has_new_copy &= target.routed_at > (stored.answered_at or target.routed_at)
    is_back = stored.outcome is ChangeOutcome.AGREED
    is_back &= target.routed_at < stored.asked_at or derived.outcome is not ChangeOutcome.PENDING
    if is_withdrawn and (has_new_copy or (is_renewed and not is_back)):
        return derived
    is_over = derived.cancelled_at and stored.outcome is not ChangeOutcome.PENDING
    if stored.answered_at or is_over:
        return replace(stored, cancelled_at=derived.cancelled_at)
    derived = replace(derived, asked_at=stored.asked_at)
    return _inherit_answer(documents, derived) if stored.outcome is ChangeOutcome.MOOT else derived


def _inherit_answer(documents: DocumentSet, request: ChangeRequestRecord) -> ChangeRequestRecord:
    """Return a new request as answered if its office had the copy when it answered the change."""
    target = documents.get_delivery(request.delivery_id)
    # A peer may report its operator's redirection after the substitute's answer.
    source = target.redirect_of if documents.get_directory().is_peer(target.system_id) else None
    for other in documents.list_answers(request.package_id, request.office_id, source):
        assert other.answered_at is not None  # noqa: S101
        has_copy = other.delivery_id == source or target.routed_at < other.answered_at
        is_open = request.outcome is ChangeOutcome.PENDING and other.kind is request.kind
        if is_open and (has_copy or request.kind not in STOPPING_CHANGE_KINDS):
            return replace(
                request,
                outcome=other.outcome,
                answered_at=other.answered_at,
                answer_package_id=other.answer_package_id,
            )
    return request


def _save(office: OfficePlan, request: ChangeRequestRecord) -> None:
    """Store a request. The ledger records a new one, unless it has just recorded its effect."""
    documents = office.documents
    stored = documents.find_request(*_get_key(request))
    if request == stored:
        return
    documents.put_request(request)
    delivery = documents.get_delivery(request.delivery_id)
    is_stop = delivery.state is DeliveryState.RECALLED and delivery.id in office.stopped
    is_own = request.package_id == request.target_package_id
    if (stored and stored.asked_at == request.asked_at) or is_stop or is_own:
        return
    entry = documents.sealer.seal(
        LedgerEntry(
            event=LedgerEvent.CHANGE_REQUEST,
            at=office.now,
            package_id=delivery.package_id,
            delivery_id=delivery.id,
            occurrence=f"{request.package_id} {delivery.last_entry}",  # the change may be resent
            prev=delivery.last_entry,
            reason=request.outcome.value,
            recipient=delivery.address,
            facts={"kind": request.kind.value},
        )
    )
    documents.changes.update(replace(delivery, last_entry=entry.entry_id), entry)


def _get_key(request: ChangeRequestRecord) -> tuple[UUID, UUID]:
    return request.package_id, request.delivery_id
