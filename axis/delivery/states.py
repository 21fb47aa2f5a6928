"""Define the transport states of a delivery and the transitions between them.

A delivery is one package for one office. The receiving office's processing of the document
(business statuses 01 … 16) is tracked separately, in :mod:`axis.delivery.status_rules`.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import Final

from axis.delivery.errors import DeliveryOverError, TransitionRefusedError


class State(StrEnum):
    """The transport state of a delivery."""

    HELD = "held"  #: the office has no system now that could fetch the document
    ROUTED = "routed"  #: in the mailbox of the office's system
    OFFERED = "offered"  #: the system's queue has the notification too
    FETCHED = "fetched"  #: the system has fetched the bytes
    CONFIRMED = "confirmed"  #: the system has confirmed that it stored them
    REFUSED = "refused"  #: the system has refused them
    EXPIRED = "expired"  #: not fetched within its time to live
    RECALLED = "recalled"  #: recalled before it was fetched; never handed out
    UNDELIVERABLE = "undeliverable"  #: cancelled by an operator
    REDIRECTED = "redirected"  #: replaced by a delivery to another office
    PARKED = "parked"  #: parked with a cause and an owner; not handed out until released


class Event(StrEnum):
    """Events that change the state of a delivery."""

    RELEASE = "release"  #: the delivery has a system now, or its system is notified again
    OFFER = "offer"  #: RabbitMQ has the notification in the system's queue
    FETCH = "fetch"
    CONFIRM = "confirm"
    REFUSE = "refuse"
    EXPIRE = "expire"
    RECALL = "recall"
    REDIRECT = "redirect"
    PARK = "park"
    GIVE_UP = "give-up"
    HOLD = "hold"
    SEND_AGAIN = "send-again"  #: the sender has sent the same bytes again


#: A system may confirm a delivery at any time after fetching it, which
#: :func:`axis.delivery.transitions.move` checks. A delivery that ended without handover reopens
#: when the sender sends the package again.
TRANSITIONS: Final[Mapping[State, Mapping[Event, State]]] = {
    State.HELD: {
        Event.RELEASE: State.ROUTED,
        Event.CONFIRM: State.CONFIRMED,
        Event.HOLD: State.HELD,
        Event.PARK: State.PARKED,
        Event.EXPIRE: State.EXPIRED,
        Event.RECALL: State.RECALLED,
        Event.REDIRECT: State.REDIRECTED,
        Event.GIVE_UP: State.UNDELIVERABLE,
    },
    State.ROUTED: {
        Event.RELEASE: State.ROUTED,
        Event.CONFIRM: State.CONFIRMED,
        Event.OFFER: State.OFFERED,
        Event.FETCH: State.FETCHED,
        Event.REFUSE: State.REFUSED,
        Event.HOLD: State.HELD,
        Event.PARK: State.PARKED,
        Event.EXPIRE: State.EXPIRED,
        Event.RECALL: State.RECALLED,
        Event.REDIRECT: State.REDIRECTED,
        Event.GIVE_UP: State.UNDELIVERABLE,
    },
    State.OFFERED: {
        Event.RELEASE: State.ROUTED,
        Event.CONFIRM: State.CONFIRMED,
        Event.OFFER: State.OFFERED,  # a notification may be published twice
        Event.FETCH: State.FETCHED,
        Event.REFUSE: State.REFUSED,
        Event.HOLD: State.HELD,
        Event.PARK: State.PARKED,
        Event.EXPIRE: State.EXPIRED,
        Event.RECALL: State.RECALLED,
        Event.REDIRECT: State.REDIRECTED,
        Event.GIVE_UP: State.UNDELIVERABLE,
    },
    State.FETCHED: {
        Event.RELEASE: State.FETCHED,  # notified again, because it was not confirmed
        Event.OFFER: State.FETCHED,
        Event.FETCH: State.FETCHED,  # a system may fetch again until it has confirmed, and after
        Event.CONFIRM: State.CONFIRMED,
        Event.REFUSE: State.REFUSED,
        Event.PARK: State.PARKED,
        Event.EXPIRE: State.EXPIRED,
        Event.GIVE_UP: State.UNDELIVERABLE,
        Event.SEND_AGAIN: State.ROUTED,  # after the office returned it, by 02 or 15
    },
    State.CONFIRMED: {
        Event.OFFER: State.CONFIRMED,  # a notification that was already in transit
        Event.FETCH: State.CONFIRMED,
        Event.CONFIRM: State.CONFIRMED,
        Event.SEND_AGAIN: State.ROUTED,
    },
    State.REFUSED: {
        Event.REFUSE: State.REFUSED,
        Event.CONFIRM: State.CONFIRMED,
        Event.SEND_AGAIN: State.ROUTED,
    },
    State.EXPIRED: {
        Event.CONFIRM: State.CONFIRMED,
        Event.SEND_AGAIN: State.ROUTED,
    },
    State.RECALLED: {
        Event.RECALL: State.RECALLED,
        Event.SEND_AGAIN: State.ROUTED,
    },
    State.UNDELIVERABLE: {
        Event.GIVE_UP: State.UNDELIVERABLE,
        Event.CONFIRM: State.CONFIRMED,
        Event.SEND_AGAIN: State.ROUTED,
    },
    State.REDIRECTED: {
        Event.CONFIRM: State.CONFIRMED,
        Event.SEND_AGAIN: State.ROUTED,  # an operator redirected it back
    },
    State.PARKED: {
        Event.RELEASE: State.ROUTED,
        Event.CONFIRM: State.CONFIRMED,
        Event.PARK: State.PARKED,
        Event.EXPIRE: State.EXPIRED,
        Event.RECALL: State.RECALLED,
        Event.REDIRECT: State.REDIRECTED,
        Event.GIVE_UP: State.UNDELIVERABLE,
    },
}

#: States in which a delivery is available to its system.
OPEN: Final = frozenset({State.ROUTED, State.OFFERED, State.FETCHED})

#: States in which the bytes have not been handed over yet, but still can be.
UNDELIVERED: Final = frozenset({State.HELD, State.ROUTED, State.OFFERED, State.PARKED})

#: Final states, which change only when a user or a system acts.
FINAL: Final = frozenset(
    {
        State.CONFIRMED,
        State.REFUSED,
        State.EXPIRED,
        State.RECALLED,
        State.UNDELIVERABLE,
        State.REDIRECTED,
    }
)

#: Final states in which the bytes are no longer handed out.
OVER: Final = FINAL - {State.CONFIRMED}


def advance(state: State, event: Event) -> State:
    """Return the state of a delivery after ``event``.

    Raises:
        DeliveryOverError: the delivery has already ended in another way; nothing changes.
        TransitionRefusedError: the event is not allowed in this state; nothing changes.
    """
    new_state = TRANSITIONS[state].get(event)
    if new_state is None:
        raise refusal_of(state, event)
    return new_state


def refusal_of(state: State, event: Event) -> DeliveryOverError | TransitionRefusedError:
    """Return the error for an event that is not allowed in a delivery's state."""
    kind = DeliveryOverError if state in OVER else TransitionRefusedError
    return kind(state=state.value, event=event.value)
