"""Compute a state transition of a delivery and the ledger entry that records it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Any, Final

from axis.delivery.model.status_rules import REFUSED_STATUS
from axis.delivery.model.values import Delivery
from axis.delivery.transport.causes import LINK_CAUSES, QUARANTINED_CAUSE
from axis.delivery.transport.states import (
    ENDED_STATES,
    OPEN_STATES,
    DeliveryEvent,
    DeliveryState,
    build_transition_error,
    get_next_state,
)
from axis.ledger.entry import EntrySealer, LedgerEntry, SealedLedgerEntry
from axis.ledger.events import LedgerEvent

#: Ledger event of each transition. OFFER has none: it only notifies a system of a delivery.
LEDGER_EVENTS: Final[Mapping[DeliveryEvent, LedgerEvent]] = {
    DeliveryEvent.RELEASE: LedgerEvent.CONSIGNMENT_RELEASED,
    DeliveryEvent.FETCH: LedgerEvent.CONTENT_FETCH,
    DeliveryEvent.CONFIRM: LedgerEvent.CONTENT_HANDOVER,
    DeliveryEvent.REFUSE: LedgerEvent.CONTENT_HANDOVER_FAILURE,
    DeliveryEvent.EXPIRE: LedgerEvent.CONTENT_CONSIGNMENT_FAILURE,
    DeliveryEvent.RECALL: LedgerEvent.CONSIGNMENT_RECALLED,
    DeliveryEvent.REDIRECT: LedgerEvent.CONSIGNMENT_REDIRECTED,
    DeliveryEvent.PARK: LedgerEvent.CONSIGNMENT_PARKED,
    DeliveryEvent.GIVE_UP: LedgerEvent.CONTENT_CONSIGNMENT_FAILURE,
    DeliveryEvent.HOLD: LedgerEvent.CONSIGNMENT_HELD,
    DeliveryEvent.SEND_AGAIN: LedgerEvent.CONTENT_CONSIGNMENT,
}


#: States in which a delivery is opened again only after its office or system returned the document.
_RETURNED_STATES: Final = frozenset(
    {DeliveryState.REFUSED, DeliveryState.FETCHED, DeliveryState.CONFIRMED}
)

#: Time added between deliveries or packages that are recorded together.
TIMESTAMP_STEP: Final = timedelta(microseconds=1)
#: Further downloads are not counted, so that a system in a loop causes no writes.
MAX_DOWNLOADS: Final = 10


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryTransition:
    """The result of a state transition: the updated delivery and its ledger entry."""

    event: DeliveryEvent
    delivery: Delivery
    entry: SealedLedgerEntry | None  #: None for an offer or a repeated transition


def assign_ordered_times(
    deliveries: Iterable[Delivery], now: datetime, *, first: int = 0
) -> list[tuple[Delivery, datetime]]:
    """Assign increasing timestamps to deliveries, starting with the oldest delivery.

    Mailboxes sort by time, and receivers must get a document before its update. ``first`` is the
    number of deliveries that were already given a timestamp based on ``now``.
    """
    oldest = sorted(deliveries, key=lambda delivery: (delivery.routed_at, delivery.id))
    return [
        (delivery, now + TIMESTAMP_STEP * index) for index, delivery in enumerate(oldest, first)
    ]


def apply_event(
    delivery: Delivery,
    event: DeliveryEvent,
    *,
    sealer: EntrySealer,
    now: datetime,
    reason: str | None = None,
    body: bytes | None = None,
    system: str | None = None,
    served: str | None = None,
    who: str | None = None,
    why: str | None = None,
) -> DeliveryTransition:
    """Apply an event to a delivery, and return the updated delivery and its ledger entry.

    Args:
        delivery: its current state, locked by the caller.
        event: the event to apply.
        sealer: seals the ledger entry.
        now: the time of the step; if the clock was set back, that of the previous step is used.
        reason: code of the cause (:data:`axis.delivery.transport.causes.DELIVERY_CAUSES`).
        body: SHA-256 of the bytes, if they were handed over.
        system: the system that acted.
        served: the code of the office that receives it instead of the addressed one.
        who: the user who requested the transition, if any.
        why: that user's reason.

    Raises:
        DeliveryEndedError, TransitionRefusedError: the state does not allow this, or a system
            confirms a delivery that it never fetched.
    """
    new_state = get_next_state(delivery.state, event)
    if event is DeliveryEvent.CONFIRM and delivery.fetched_at is None:
        raise build_transition_error(delivery.state, event)
    # If the clock was set back, the step still does not come before the previous one.
    now = max(now, delivery.fetched_at or delivery.routed_at)
    enters_quarantine = reason == QUARANTINED_CAUSE and delivery.held_reason != QUARANTINED_CAUSE
    if _needs_no_entry(delivery, event, new_state) and not enters_quarantine:
        return DeliveryTransition(
            event=event, delivery=replace(delivery, state=new_state), entry=None
        )
    entry = sealer.seal(
        LedgerEntry(
            event=LEDGER_EVENTS[event],
            at=now,
            package_id=delivery.package_id,
            delivery_id=delivery.id,
            occurrence=str(delivery.last_entry),  # the same event may happen again later
            prev=delivery.last_entry,
            reason=reason,
            body_sha256=body,
            recipient=delivery.address,
            served=served,
            system=system,
            who=who,
            why=why,
        )
    )
    has_cause = reason in LINK_CAUSES or new_state not in {*OPEN_STATES, DeliveryState.CONFIRMED}
    changes: dict[str, Any] = {
        "state": new_state,
        "held_reason": reason if has_cause else None,
        "last_entry": entry.entry_id,
        "carried_by": None,
    }
    if event is DeliveryEvent.RELEASE:
        changes |= {"tries": 0, "offered_at": None}
        if delivery.state in {DeliveryState.HELD, DeliveryState.PARKED}:
            changes["routed_at"] = now  # restart sorting, deadlines and time to live
    elif event is DeliveryEvent.FETCH:
        # A fetch proves that the system knows of the delivery, even if no notice was recorded. From
        # now on, the system is notified again until it confirms.
        changes |= {"fetched_at": now, "offered_at": delivery.offered_at or now}
    elif event is DeliveryEvent.CONFIRM:
        changes |= {"confirmed_at": now, "ended_at": None}
    elif event is DeliveryEvent.SEND_AGAIN:
        changes |= {"routed_at": now, "tries": 0, "status_code": None}
        changes |= dict.fromkeys(("offered_at", "confirmed_at", "ended_at"))
        if delivery.state in _RETURNED_STATES or delivery.status_code == REFUSED_STATUS:
            changes["fetched_at"] = None  # the office has it only after its system fetches it again
    if new_state in ENDED_STATES:
        changes["ended_at"] = now
    updated = replace(delivery, **changes)
    return DeliveryTransition(event=event, delivery=updated, entry=entry)


def count_download(transition: DeliveryTransition) -> DeliveryTransition:
    """Add to a fetch that the system has downloaded the whole package, unless it has confirmed."""
    delivery = transition.delivery
    if delivery.state is not DeliveryState.FETCHED or delivery.downloads >= MAX_DOWNLOADS:
        return transition
    return replace(transition, delivery=replace(delivery, downloads=delivery.downloads + 1))


def _needs_no_entry(delivery: Delivery, event: DeliveryEvent, new_state: DeliveryState) -> bool:
    if event is DeliveryEvent.FETCH:
        is_fetched = delivery.fetched_at is not None and delivery.fetched_at >= delivery.routed_at
        return is_fetched or delivery.state is DeliveryState.CONFIRMED
    if event is DeliveryEvent.RELEASE:
        return delivery.state is DeliveryState.FETCHED
    if event is DeliveryEvent.SEND_AGAIN:
        return False
    return event is DeliveryEvent.OFFER or new_state is delivery.state
