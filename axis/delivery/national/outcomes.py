"""Give each delivery over a VXP link the one outcome that is known about it.

The outcome is the delivery's cause, so every reader names it alike. A package that the national
axis has refused is parked. It stays parked while the link tries again, so that retries add nothing
to the ledger.
"""

from __future__ import annotations

from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace
from datetime import datetime
from typing import Final

from axis.delivery.errors import DeliveryEndedError, TransitionRefusedError
from axis.delivery.forwarding import apply_peer_event
from axis.delivery.model.document import is_update
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import REGISTERED_STATUSES
from axis.delivery.model.values import Delivery
from axis.delivery.national.doubts import DELIVERY_DOUBTS
from axis.delivery.transport.causes import (
    FAILED_LINK_CAUSES,
    UNREACHED_LINK_CAUSES,
    UNWANTED_COPY_CAUSE,
    LinkCause,
)
from axis.delivery.transport.states import (
    OPEN_STATES,
    DeliveryEvent,
    DeliveryState,
    build_transition_error,
)
from axis.ledger.entry import LedgerEntry
from axis.ledger.events import LedgerEvent

_STOPPED_STATES: Final = frozenset(
    {DeliveryState.RECALLED, DeliveryState.UNDELIVERABLE, DeliveryState.EXPIRED}
)
_UNSENT_CAUSES: Final = UNREACHED_LINK_CAUSES | {LinkCause.SENDING, LinkCause.UNKNOWN}


def mark_waiting_deliveries(documents: DocumentSet, links: Collection[str]) -> None:
    """Name the outcome of the deliveries that an event has routed to one of the links."""
    for delivery in map(documents.get_delivery, documents.changes.list_opened()):
        if delivery.system_id in links and delivery.state is DeliveryState.ROUTED:
            waiting = replace(delivery, held_reason=LinkCause.WAITING.value)
            documents.changes.update(waiting)


def begin_upload(
    documents: DocumentSet, delivery: Delivery, now: datetime, *, is_uncertain: bool
) -> Delivery:
    """Record that the link uploads a package. From now on, a recall cannot stop it here.

    ``is_uncertain`` says that the last attempt got no answer.

    Raises:
        DeliveryEndedError, TransitionRefusedError: the delivery no longer waits for the link.
    """
    if is_uncertain and delivery.fetched_at is not None and _is_pending(delivery):
        return record_lost_answer(documents, delivery, now)
    if _is_refused(delivery):
        return _update(documents, replace(delivery, fetched_at=delivery.fetched_at or now))
    if delivery.state not in OPEN_STATES:
        raise build_transition_error(delivery.state, DeliveryEvent.FETCH)
    if delivery.held_reason == LinkCause.UNKNOWN:
        return delivery
    return _set_cause(documents, _fetch(documents, delivery, now), LinkCause.SENDING)


def record_handover(documents: DocumentSet, delivery: Delivery, now: datetime) -> Delivery:
    """Record that the national axis has accepted a package, and return the delivery."""
    if not _is_pending(delivery):
        return delivery
    return _set_cause(documents, _resume(documents, delivery, now), LinkCause.HANDED_OVER)


def record_lost_answer(
    documents: DocumentSet, delivery: Delivery, now: datetime, why: str | None = None
) -> Delivery:
    """Record that an upload got no usable answer, so that the national axis may have a copy."""
    if not _is_pending(delivery) or delivery.held_reason == LinkCause.UNKNOWN:
        return delivery
    delivery = _resume(documents, delivery, now)
    delivery = record_link_note(documents, delivery, LinkCause.UNKNOWN.value, now, why)
    return _set_cause(documents, delivery, LinkCause.UNKNOWN)


def record_failed_upload(
    documents: DocumentSet,
    delivery: Delivery,
    now: datetime,
    *,
    refusal: str | None,
    is_absent: bool,
) -> None:
    """Record an upload that has certainly left no copy, and that the link will repeat.

    ``refusal`` is None if the national axis was not reached. ``is_absent`` says that no earlier
    upload can have left a copy either.
    """
    if not _is_pending(delivery) or delivery.held_reason == LinkCause.UNKNOWN:
        return
    if not _is_refused(delivery):
        if refusal is None:
            _set_cause(documents, delivery, LinkCause.WAITING)
            return
        cause = LinkCause.REFUSED.value
        delivery = apply_peer_event(
            documents, delivery, DeliveryEvent.PARK, now, reason=cause, why=refusal
        )
    if is_absent:
        _update(documents, replace(delivery, fetched_at=None))


def record_link_failure(
    documents: DocumentSet, delivery: Delivery, cause: LinkCause, now: datetime, why: str | None
) -> None:
    """End a delivery that the link has given up, or that the national axis reports as failed."""
    if _is_pending(delivery):
        is_unknown = delivery.held_reason == LinkCause.UNKNOWN
        delivery = _resume(documents, delivery, now)
        event = DeliveryEvent.REFUSE
        if is_unknown:  # an earlier upload may have reached the office
            event, cause = DeliveryEvent.EXPIRE, LinkCause.UNCONFIRMED
        apply_peer_event(documents, delivery, event, now, reason=cause.value, why=why or None)


def record_reception(
    documents: DocumentSet, delivery: Delivery, cause: LinkCause, now: datetime
) -> None:
    """Confirm a delivery because of a report, also if it has failed or expired before."""
    digest, event = documents.packages[delivery.package_id].digest, DeliveryEvent.CONFIRM
    with suppress(DeliveryEndedError, TransitionRefusedError):  # it was never uploaded
        apply_peer_event(documents, delivery, event, now, body=digest, reason=cause.value)


def confirm_by_status(documents: DocumentSet, delivery: Delivery, now: datetime) -> None:
    """Confirm a delivery over the link, about which its recipient has sent a status.

    A status may be about an earlier version, so it proves nothing for one that was not handed over.
    """
    package = documents.packages[delivery.package_id]
    owner = documents.get_owner(package.id)
    is_later = is_update(package) or (owner is not None and owner.package_ids[0] != package.id)
    if is_later and (delivery.fetched_at is None or delivery.held_reason in _UNSENT_CAUSES):
        return
    if not documents.may_have_only_update(delivery):
        if delivery.status_code in REGISTERED_STATUSES:  # a lesser one may be about the recall
            delivery = record_unwanted_copy(documents, delivery, now)
        record_reception(documents, delivery, LinkCause.REPORTED_BY_RECIPIENT, now)


def record_unwanted_copy(documents: DocumentSet, delivery: Delivery, now: datetime) -> Delivery:
    """Open a delivery that was stopped here, if its office has got the upload for the others.

    The recall that stopped it needs an answer after all. Return the delivery.
    """
    if delivery.state not in _STOPPED_STATES or delivery.fetched_at is not None:
        return delivery
    digest, reason = documents.packages[delivery.package_id].digest, LinkCause.HANDED_OVER.value
    opened = replace(delivery, state=DeliveryState.ROUTED, ended_at=None)
    return apply_peer_event(documents, opened, DeliveryEvent.FETCH, now, body=digest, reason=reason)


def apply_link_report(
    documents: DocumentSet,
    delivery: Delivery,
    cause: LinkCause | None,
    now: datetime,
    why: str | None = None,
) -> None:
    """Apply what the sent list says about a delivery, if anything. A status outweighs a failure."""
    is_listed = cause in {LinkCause.HANDED_OVER, LinkCause.FAILURE_REPORTED}
    if cause is LinkCause.REPORTED:
        record_reception(documents, delivery, cause, now)
    elif delivery.status_code and (is_listed or not documents.may_have_only_update(delivery)):
        record_reception(documents, delivery, LinkCause.REPORTED_BY_RECIPIENT, now)
    elif cause is not None and cause in FAILED_LINK_CAUSES:
        if cause is LinkCause.FAILURE_REPORTED and is_only_reported(delivery):
            delivery = replace(delivery, state=DeliveryState.FETCHED, confirmed_at=None)
        record_link_failure(documents, delivery, cause, now, why)


def note_late_cancellation(documents: DocumentSet, before: Delivery, now: datetime) -> None:
    """Record that the national axis may still deliver what an operator has just stopped here."""
    after = documents.get_delivery(before.id)
    is_sent = before.held_reason in {LinkCause.SENDING, LinkCause.UNKNOWN, LinkCause.HANDED_OVER}
    if is_sent and after.state not in OPEN_STATES:
        record_link_note(documents, after, UNWANTED_COPY_CAUSE, now)


def is_only_reported(delivery: Delivery) -> bool:
    """Return whether a receipt rests on the national axis's report alone, which may change."""
    return delivery.held_reason == LinkCause.REPORTED and delivery.status_code is None


def record_link_note(
    documents: DocumentSet, delivery: Delivery, reason: str, now: datetime, why: str | None = None
) -> Delivery:
    """Record in the ledger an uncertainty that does not change the state of a delivery."""
    entry = documents.sealer.seal(
        LedgerEntry(
            event=LedgerEvent.RELAY_FAILURE,
            at=max(now, delivery.fetched_at or now),
            package_id=delivery.package_id,
            delivery_id=delivery.id,
            occurrence=str(delivery.last_entry),
            prev=delivery.last_entry,
            reason=reason,
            recipient=delivery.address,
            system=delivery.system_id,
            why=why,
        )
    )
    doubt = reason if reason in DELIVERY_DOUBTS else delivery.doubt
    noted = replace(delivery, last_entry=entry.entry_id, doubt=doubt)
    documents.changes.update(noted, entry)
    return noted


def _is_refused(delivery: Delivery) -> bool:
    return delivery.state is DeliveryState.PARKED and delivery.held_reason == LinkCause.REFUSED


def _is_pending(delivery: Delivery) -> bool:
    return delivery.state in OPEN_STATES or _is_refused(delivery)


def _resume(documents: DocumentSet, delivery: Delivery, now: datetime) -> Delivery:
    """Bring a delivery into the fetched state, from which all later outcomes follow."""
    if _is_refused(delivery):
        delivery = apply_peer_event(documents, delivery, DeliveryEvent.RELEASE, now)
    return _fetch(documents, delivery, now)


def _fetch(documents: DocumentSet, delivery: Delivery, now: datetime) -> Delivery:
    digest, reason = documents.packages[delivery.package_id].digest, LinkCause.SENDING.value
    return apply_peer_event(
        documents, delivery, DeliveryEvent.FETCH, now, body=digest, reason=reason
    )


def _set_cause(documents: DocumentSet, delivery: Delivery, cause: LinkCause) -> Delivery:
    return _update(documents, replace(delivery, held_reason=cause.value))


def _update(documents: DocumentSet, delivery: Delivery) -> Delivery:
    documents.changes.update(delivery)
    return delivery
