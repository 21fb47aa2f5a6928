"""Define the selection of documents and deliveries that all commands and pages share."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from typing import Final, NamedTuple
from uuid import UUID

from axis.bilingual import localize
from axis.delivery.transport.deadlines import LateThresholds
from axis.delivery.transport.states import DeliveryState
from axis.directory.selection import OfficeSet


class SelectedState(StrEnum):
    """A state to select by. A document has it if one of its selected deliveries has it."""

    PENDING = "pending"  #: neither confirmed nor ended
    UNDER_WAY = "under-way"  #: pending, and no delivery of the document is held or parked
    STUCK = "stuck"  #: held or parked
    OVERDUE = "overdue"
    FAILED = "failed"  #: expired, cancelled, or refused by a system
    REFUSED = "refused"  #: by the axis, another axis, the recipient's system or the recipient
    RETURNED = "returned"  #: by the recipient, with status 02
    UNREGISTERED = "unregistered"  #: confirmed, but no clerk has registered or returned it
    RECALLED = "recalled"  #: the sender has asked for it back
    DELIVERED = "delivered"  #: confirmed, and no delivery of the document is pending
    HELD = "held"
    PARKED = "parked"
    ROUTED = "routed"
    OFFERED = "offered"
    FETCHED = "fetched"


#: The names of the states. The English ones are their values.
STATE_NAMES: Final = {
    SelectedState.PENDING: localize("pending", context="selected state"),
    SelectedState.UNDER_WAY: localize("under-way", context="selected state"),
    SelectedState.OVERDUE: localize("overdue", context="selected state"),
    SelectedState.STUCK: localize("stuck", context="selected state"),
    SelectedState.FAILED: localize("failed", context="selected state"),
    SelectedState.REFUSED: localize("refused", context="selected state"),
    SelectedState.RETURNED: localize("returned", context="selected state"),
    SelectedState.UNREGISTERED: localize("unregistered", context="selected state"),
    SelectedState.RECALLED: localize("recalled", context="selected state"),
    SelectedState.DELIVERED: localize("delivered", context="selected state"),
    SelectedState.HELD: localize("held", context="selected state"),
    SelectedState.PARKED: localize("parked", context="selected state"),
    SelectedState.ROUTED: localize("routed", context="selected state"),
    SelectedState.OFFERED: localize("offered", context="selected state"),
    SelectedState.FETCHED: localize("fetched", context="selected state"),
}
#: Kept for programs written against 1.2.0.
STATE_NAMES_VI: Final = {state: name.vi for state, name in STATE_NAMES.items()}
#: Other words for the states, which output and other commands use.
STATE_ALIASES: Final[Mapping[str, SelectedState]] = {
    "confirmed": SelectedState.DELIVERED,
    "in-transit": SelectedState.UNDER_WAY,
    "rejected": SelectedState.REFUSED,
}
#: The values of edXML's Priority that each word selects. Each level includes the higher ones.
URGENCY_PRIORITIES: Final = {
    "normal": range(1),
    "urgent": range(1, 5),
    "very-urgent": range(2, 5),
    "express": range(3, 5),
}
_MOVING: Final = (DeliveryState.ROUTED, DeliveryState.OFFERED, DeliveryState.FETCHED)
_STOPPED: Final = (DeliveryState.HELD, DeliveryState.PARKED)
#: The selected states that stand for transport states.
TRANSPORT_STATES: Final[Mapping[SelectedState, tuple[DeliveryState, ...]]] = {
    SelectedState.PENDING: (*_STOPPED, *_MOVING),
    SelectedState.UNDER_WAY: _MOVING,
    SelectedState.STUCK: _STOPPED,
    **{SelectedState(state.value): (state,) for state in (*_STOPPED, *_MOVING)},
}
#: The states by which unconfirmed deliveries are listed and changed.
UNCONFIRMED_STATES: Final = (*TRANSPORT_STATES, SelectedState.OVERDUE, SelectedState.FAILED)


class SelectionTerm(NamedTuple):
    """One part of a selection as it was understood."""

    name: str  #: the key under which operator actions record it
    values: tuple[str, ...]  #: codes, ids or words that select the same again
    text: str  #: the part in the user's language
    is_literal: bool = True  #: false if the words of a name were looked up


@dataclass(frozen=True, slots=True, kw_only=True)
class Selection:
    """What a person has selected. All parts apply, and a part that is not set selects everything.

    The values within one part are alternatives.
    """

    package_ids: frozenset[UUID] | None = None
    senders: OfficeSet | None = None
    recipients: OfficeSet | None = None
    #: senders or recipients of documents; in a list of deliveries, recipients only
    offices: OfficeSet | None = None
    branch: OfficeSet | None = None  #: the same, for offices with their subordinates
    system_ids: frozenset[str] = frozenset()  #: the same, for systems
    since: datetime | None = None
    until: datetime | None = None  #: exclusive
    states: frozenset[SelectedState] = frozenset()
    late: LateThresholds | None = None  #: required for the state ``overdue``
    causes: frozenset[str] = frozenset()  #: of deliveries only
    priorities: frozenset[int] = frozenset()
    terms: tuple[SelectionTerm, ...] = ()

    def to_facts(self) -> dict[str, str | list[str]]:
        """Return the parts as JSON values for the record of an operator action."""
        return {
            name: values[0] if len(values) == 1 and name != "states" else list(values)
            for name, values, _, _ in self.terms
        }

    def describe(self) -> str:
        """Return the selection as it was understood."""
        return "; ".join(term.text for term in self.terms)
