"""Define the transport states of a delivery and the transitions between them.

A delivery is one package for one office. The receiving office's processing of the document
(business statuses 01 … 16) is tracked separately, in :mod:`axis.delivery.model.status_rules`.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import StrEnum
from typing import Final

from axis.delivery.errors import DeliveryEndedError, TransitionRefusedError


class DeliveryState(StrEnum):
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


class DeliveryEvent(StrEnum):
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
#: :func:`axis.delivery.transport.transitions.apply_event` checks. A delivery that ended without
#: handover, or that the office has returned, reopens when the sender sends the package again.
TRANSITIONS: Final[Mapping[DeliveryState, Mapping[DeliveryEvent, DeliveryState]]] = {
    DeliveryState.HELD: {
        DeliveryEvent.RELEASE: DeliveryState.ROUTED,
        DeliveryEvent.CONFIRM: DeliveryState.CONFIRMED,
        DeliveryEvent.HOLD: DeliveryState.HELD,
        DeliveryEvent.PARK: DeliveryState.PARKED,
        DeliveryEvent.EXPIRE: DeliveryState.EXPIRED,
        DeliveryEvent.RECALL: DeliveryState.RECALLED,
        DeliveryEvent.REDIRECT: DeliveryState.REDIRECTED,
        DeliveryEvent.GIVE_UP: DeliveryState.UNDELIVERABLE,
    },
    DeliveryState.ROUTED: {
        DeliveryEvent.RELEASE: DeliveryState.ROUTED,
        DeliveryEvent.CONFIRM: DeliveryState.CONFIRMED,
        DeliveryEvent.OFFER: DeliveryState.OFFERED,
        DeliveryEvent.SEND_AGAIN: DeliveryState.ROUTED,
        DeliveryEvent.FETCH: DeliveryState.FETCHED,
        DeliveryEvent.REFUSE: DeliveryState.REFUSED,
        DeliveryEvent.HOLD: DeliveryState.HELD,
        DeliveryEvent.PARK: DeliveryState.PARKED,
        DeliveryEvent.EXPIRE: DeliveryState.EXPIRED,
        DeliveryEvent.RECALL: DeliveryState.RECALLED,
        DeliveryEvent.REDIRECT: DeliveryState.REDIRECTED,
        DeliveryEvent.GIVE_UP: DeliveryState.UNDELIVERABLE,
    },
    DeliveryState.OFFERED: {
        DeliveryEvent.RELEASE: DeliveryState.ROUTED,
        DeliveryEvent.CONFIRM: DeliveryState.CONFIRMED,
        DeliveryEvent.OFFER: DeliveryState.OFFERED,  # a notification may be published twice
        DeliveryEvent.SEND_AGAIN: DeliveryState.ROUTED,
        DeliveryEvent.FETCH: DeliveryState.FETCHED,
        DeliveryEvent.REFUSE: DeliveryState.REFUSED,
        DeliveryEvent.HOLD: DeliveryState.HELD,
        DeliveryEvent.PARK: DeliveryState.PARKED,
        DeliveryEvent.EXPIRE: DeliveryState.EXPIRED,
        DeliveryEvent.RECALL: DeliveryState.RECALLED,
        DeliveryEvent.REDIRECT: DeliveryState.REDIRECTED,
        DeliveryEvent.GIVE_UP: DeliveryState.UNDELIVERABLE,
    },
    DeliveryState.FETCHED: {
        # notified again, because it was not confirmed
        DeliveryEvent.RELEASE: DeliveryState.FETCHED,
        DeliveryEvent.OFFER: DeliveryState.FETCHED,
        # a system may fetch again until it has confirmed, and after
        DeliveryEvent.FETCH: DeliveryState.FETCHED,
        DeliveryEvent.CONFIRM: DeliveryState.CONFIRMED,
        DeliveryEvent.REFUSE: DeliveryState.REFUSED,
        DeliveryEvent.PARK: DeliveryState.PARKED,
        DeliveryEvent.EXPIRE: DeliveryState.EXPIRED,
        DeliveryEvent.GIVE_UP: DeliveryState.UNDELIVERABLE,
        DeliveryEvent.SEND_AGAIN: DeliveryState.ROUTED,  # after the office returned it, by 02 or 15
    },
    DeliveryState.CONFIRMED: {
        DeliveryEvent.OFFER: DeliveryState.CONFIRMED,  # a notification that was already in transit
        DeliveryEvent.FETCH: DeliveryState.CONFIRMED,
        DeliveryEvent.CONFIRM: DeliveryState.CONFIRMED,
        DeliveryEvent.SEND_AGAIN: DeliveryState.ROUTED,
    },
    DeliveryState.REFUSED: {
        DeliveryEvent.REFUSE: DeliveryState.REFUSED,
        DeliveryEvent.CONFIRM: DeliveryState.CONFIRMED,
        DeliveryEvent.SEND_AGAIN: DeliveryState.ROUTED,
    },
    DeliveryState.EXPIRED: {
        DeliveryEvent.CONFIRM: DeliveryState.CONFIRMED,
        DeliveryEvent.SEND_AGAIN: DeliveryState.ROUTED,
    },
    DeliveryState.RECALLED: {
        DeliveryEvent.RECALL: DeliveryState.RECALLED,
        DeliveryEvent.SEND_AGAIN: DeliveryState.ROUTED,
    },
    DeliveryState.UNDELIVERABLE: {
        DeliveryEvent.GIVE_UP: DeliveryState.UNDELIVERABLE,
        DeliveryEvent.CONFIRM: DeliveryState.CONFIRMED,
        DeliveryEvent.SEND_AGAIN: DeliveryState.ROUTED,
    },
    DeliveryState.REDIRECTED: {
        DeliveryEvent.CONFIRM: DeliveryState.CONFIRMED,
        DeliveryEvent.SEND_AGAIN: DeliveryState.ROUTED,  # an operator redirected it back
        DeliveryEvent.RECALL: DeliveryState.RECALLED,  # only if another delivery carries it
    },
    DeliveryState.PARKED: {
        DeliveryEvent.RELEASE: DeliveryState.ROUTED,
        DeliveryEvent.CONFIRM: DeliveryState.CONFIRMED,
        DeliveryEvent.PARK: DeliveryState.PARKED,
        DeliveryEvent.EXPIRE: DeliveryState.EXPIRED,
        DeliveryEvent.RECALL: DeliveryState.RECALLED,
        DeliveryEvent.REDIRECT: DeliveryState.REDIRECTED,
        DeliveryEvent.GIVE_UP: DeliveryState.UNDELIVERABLE,
    },
}

#: States in which a delivery is available to its system.
OPEN_STATES: Final = frozenset({DeliveryState.ROUTED, DeliveryState.OFFERED, DeliveryState.FETCHED})

#: States in which the bytes have not been handed over yet, but still can be.
UNDELIVERED_STATES: Final = frozenset(
    {DeliveryState.HELD, DeliveryState.ROUTED, DeliveryState.OFFERED, DeliveryState.PARKED}
)

#: Final states, which change only when a user or a system acts.
FINAL_STATES: Final = frozenset(
    {
        DeliveryState.CONFIRMED,
        DeliveryState.REFUSED,
        DeliveryState.EXPIRED,
        DeliveryState.RECALLED,
        DeliveryState.UNDELIVERABLE,
        DeliveryState.REDIRECTED,
    }
)

#: Final states in which the bytes are no longer handed out.
ENDED_STATES: Final = FINAL_STATES - {DeliveryState.CONFIRMED}

#: Final states in which the axis has given up without a word from the recipient's system.
ABANDONED_STATES: Final = frozenset({DeliveryState.EXPIRED, DeliveryState.UNDELIVERABLE})


def get_next_state(state: DeliveryState, event: DeliveryEvent) -> DeliveryState:
    """Return the state that a delivery enters after the given event.

    Raises:
        DeliveryEndedError: the delivery has already ended in another way; nothing changes.
        TransitionRefusedError: the event is not allowed in this state; nothing changes.
    """
    new_state = TRANSITIONS[state].get(event)
    if new_state is None:
        raise build_transition_error(state, event)
    return new_state


def build_transition_error(
    state: DeliveryState, event: DeliveryEvent
) -> DeliveryEndedError | TransitionRefusedError:
    """Return the error for an event that is not allowed in a delivery's state."""
    kind = DeliveryEndedError if state in ENDED_STATES else TransitionRefusedError
    return kind(state=state.value, event=event.value)


class OperatorAction(StrEnum):
    """An action that an operator can apply to deliveries."""

    RETRY = "retry"  #: notify the system again
    RELEASE = "release"  #: resume a held or parked delivery
    PARK = "park"  #: set it aside
    REDIRECT = "redirect"  #: deliver it to another office
    GIVE_UP = "give-up"  #: end it, with a ledger entry for the sender
