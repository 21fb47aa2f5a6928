"""Compute a state transition of a delivery and the ledger entry that records it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Any, Final

from axis.delivery.quarantine import QUARANTINED
from axis.delivery.states import OPEN, OVER, Event, State, advance, refusal_of
from axis.delivery.status_rules import REFUSED
from axis.delivery.values import Delivery
from axis.ledger.entry import Entry, SealedEntry, Sealer
from axis.ledger.events import Event as Evidence

#: Ledger event of each transition. OFFER has none: it only notifies a system of a delivery.
EVIDENCE: Final[Mapping[Event, Evidence]] = {
    Event.RELEASE: Evidence.CONSIGNMENT_RELEASED,
    Event.FETCH: Evidence.CONTENT_FETCH,
    Event.CONFIRM: Evidence.CONTENT_HANDOVER,
    Event.REFUSE: Evidence.CONTENT_HANDOVER_FAILURE,
    Event.EXPIRE: Evidence.CONTENT_CONSIGNMENT_FAILURE,
    Event.RECALL: Evidence.CONSIGNMENT_RECALLED,
    Event.REDIRECT: Evidence.CONSIGNMENT_REDIRECTED,
    Event.PARK: Evidence.CONSIGNMENT_PARKED,
    Event.GIVE_UP: Evidence.CONTENT_CONSIGNMENT_FAILURE,
    Event.HOLD: Evidence.CONSIGNMENT_HELD,
    Event.SEND_AGAIN: Evidence.CONTENT_CONSIGNMENT,
}


#: States in which a delivery is opened again only after its office or system returned the document.
_RETURNED: Final = frozenset({State.REFUSED, State.FETCHED, State.CONFIRMED})

#: Time added between deliveries or packages that are recorded together.
INSTANT: Final = timedelta(microseconds=1)


@dataclass(frozen=True, slots=True, kw_only=True)
class Moved:
    """The result of a state transition: the updated delivery and its ledger entry."""

    delivery: Delivery
    entry: SealedEntry | None  #: None for an offer or a repeated transition


def in_turn(
    deliveries: Iterable[Delivery], now: datetime, *, first: int = 0
) -> list[tuple[Delivery, datetime]]:
    """Return the deliveries, oldest first, each with a distinct timestamp.

    Mailboxes sort by time, and receivers must get a document before its update. ``first`` is the
    number of deliveries that were already given a timestamp based on ``now``.
    """
    oldest = sorted(deliveries, key=lambda delivery: (delivery.routed_at, delivery.id))
    return [(delivery, now + INSTANT * index) for index, delivery in enumerate(oldest, first)]


def move(
    delivery: Delivery,
    event: Event,
    *,
    sealer: Sealer,
    now: datetime,
    reason: str | None = None,
    body: bytes | None = None,
    system: str | None = None,
    served: str | None = None,
    who: str | None = None,
    why: str | None = None,
) -> Moved:
    """Apply an event to a delivery, and return the updated delivery and its ledger entry.

    Args:
        delivery: its current state, locked by the caller.
        event: the event to apply.
        sealer: seals the ledger entry.
        now: the time of the step; if the clock was set back, that of the previous step is used.
        reason: code of the cause (:data:`axis.delivery.causes.CAUSES`).
        body: SHA-256 of the bytes, if they were handed over.
        system: the system that acted.
        served: the code of the office that receives it instead of the addressed one.
        who: the user who requested the transition, if any.
        why: that user's reason.

    Raises:
        DeliveryOverError, TransitionRefusedError: the state does not allow this, or a system
            confirms a delivery that it never fetched.
    """
    new_state = advance(delivery.state, event)
    if event is Event.CONFIRM and delivery.fetched_at is None:
        raise refusal_of(delivery.state, event)
    # If the clock was set back, the step still does not come before the previous one.
    now = max(now, delivery.fetched_at or delivery.routed_at)
    enters_quarantine = reason == QUARANTINED and delivery.held_reason != QUARANTINED
    if _needs_no_entry(delivery, event, new_state) and not enters_quarantine:
        return Moved(delivery=replace(delivery, state=new_state), entry=None)
    entry = sealer.seal(
        Entry(
            event=EVIDENCE[event],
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
    changes: dict[str, Any] = {
        "state": new_state,
        "held_reason": None if new_state in {*OPEN, State.CONFIRMED} else reason,
        "last_entry": entry.entry_id,
    }
    if event is Event.RELEASE:
        changes |= {"tries": 0, "offered_at": None}
        if delivery.state in {State.HELD, State.PARKED}:
            changes["routed_at"] = now  # restart sorting, deadlines and time to live
    elif event is Event.FETCH:
        # A fetch proves that the system knows of the delivery, even if no notice was recorded. From
        # now on, the system is notified again until it confirms.
        changes |= {"fetched_at": now, "offered_at": delivery.offered_at or now}
    elif event is Event.CONFIRM:
        changes |= {"confirmed_at": now, "ended_at": None}
    elif event is Event.SEND_AGAIN:
        changes |= {"routed_at": now, "tries": 0, "status_code": None}
        changes |= dict.fromkeys(("offered_at", "confirmed_at", "ended_at"))
        if delivery.state in _RETURNED or delivery.status_code == REFUSED:
            changes["fetched_at"] = None  # the office has it only after its system fetches it again
    if new_state in OVER:
        changes["ended_at"] = now
    updated = replace(delivery, **changes)
    return Moved(delivery=updated, entry=entry)


def _needs_no_entry(delivery: Delivery, event: Event, new_state: State) -> bool:
    if event is Event.FETCH:
        is_fetched = delivery.fetched_at is not None and delivery.fetched_at >= delivery.routed_at
        return is_fetched or delivery.state is State.CONFIRMED
    if event is Event.RELEASE:
        return delivery.state is State.FETCHED
    return event is Event.OFFER or new_state is delivery.state
