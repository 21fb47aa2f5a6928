"""Decide which deliveries start again when a sender submits an accepted package again.

The same bytes from one system are the same package, so a system can safely repeat a request whose
response was lost. A later submission reaches the offices that lack the package and that the sender
still wants.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

from axis.delivery.admission.admit import DeliveryRoute
from axis.delivery.states import ENDED_STATES, DeliveryEvent, DeliveryState
from axis.delivery.status_rules import (
    REFUSED_STATUS,
    STOPPING_CHANGE_KINDS,
    ChangeKind,
    ChangeOutcome,
    ChangeRequestRecord,
)
from axis.delivery.transitions import DeliveryTransition, apply_event
from axis.delivery.values import Delivery
from axis.ledger.entry import EntrySealer

#: Maximum tolerated difference between the clocks of two machines.
MAX_CLOCK_SKEW: Final = timedelta(minutes=1)

#: Hold reason of a reopened delivery whose address is not in the package. The scheduler routes it.
SENT_AGAIN_REASON: Final = "sent-again"

_FAILED_STATES: Final = ENDED_STATES - {DeliveryState.REDIRECTED}
_SETTLED_OUTCOMES: Final = {ChangeOutcome.STOPPED, ChangeOutcome.AGREED, ChangeOutcome.MOOT}


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryHistory:
    """A delivery with the requests and statuses that concern it."""

    delivery: Delivery
    requests: Sequence[ChangeRequestRecord]
    received_at: Mapping[UUID, datetime]  #: of the packages that made or answered the requests
    refused_at: datetime | None  #: when the axis last received a status 02 for the delivery
    updates: Collection[UUID] = ()  #: the updates of the document that were sent to the same office

    @property
    def is_wanted(self) -> bool:
        """Whether the office is still a recipient: it was never removed, or was added again."""
        removals = [request for request in self.requests if request.kind is ChangeKind.REMOVAL]
        if not removals:
            return True
        removed_at = max(request.asked_at for request in removals)
        others = set(self.updates) - {request.package_id for request in removals}
        return any(self.received_at[update] > removed_at for update in others)

    @property
    def is_missing(self) -> bool:
        """Whether the delivery has failed, or its office has returned the document."""
        delivery = self.delivery
        if delivery.state not in {DeliveryState.FETCHED, DeliveryState.CONFIRMED}:
            return delivery.state in _FAILED_STATES
        return delivery.status_code == REFUSED_STATUS or any(
            request.kind in STOPPING_CHANGE_KINDS
            and request.outcome is ChangeOutcome.AGREED
            and request.answered_at is not None
            and request.answered_at >= delivery.routed_at
            for request in self.requests
        )

    def is_reopened_by(self, submitted_at: datetime) -> bool:
        """Return whether a submission at the given time reopens the delivery.

        A submission from before the failure is a retry, or a message that a crash left behind.
        """
        return self.is_missing and self.is_wanted and submitted_at > self._get_failure_time()

    def _get_failure_time(self) -> datetime:
        delivery = self.delivery
        times = [
            self.received_at[request.answer_package_id or request.package_id]
            for request in self.requests
            if request.kind in STOPPING_CHANGE_KINDS and request.outcome in _SETTLED_OUTCOMES
        ]
        if self.refused_at is not None:
            times.append(self.refused_at)
        if not times or delivery.state in ENDED_STATES - {DeliveryState.RECALLED}:
            ended_at = delivery.ended_at or delivery.confirmed_at or delivery.routed_at
            times.append(ended_at - MAX_CLOCK_SKEW)
        return max(times)


def reopen_delivery(
    delivery: Delivery, route: DeliveryRoute | None, sealer: EntrySealer, now: datetime
) -> list[DeliveryTransition]:
    """Return the state transitions that reopen a delivery.

    A delivery that has no route is put on hold.
    """
    if route is not None and route.system_id is not None:
        rerouted = replace(delivery, office_id=route.office_id, system_id=route.system_id)
        system, served = route.system_id, route.served
        transition = apply_event(
            rerouted, DeliveryEvent.SEND_AGAIN, sealer=sealer, now=now, system=system, served=served
        )
        return [transition]
    transition = apply_event(delivery, DeliveryEvent.SEND_AGAIN, sealer=sealer, now=now)
    reason = route.held_reason if route is not None else SENT_AGAIN_REASON
    waiting = replace(transition.delivery, system_id=None)
    return [
        transition,
        apply_event(waiting, DeliveryEvent.HOLD, sealer=sealer, now=now, reason=reason),
    ]


def list_new_routes(
    routes: Sequence[DeliveryRoute], deliveries: Sequence[Delivery]
) -> list[DeliveryRoute]:
    """Return the routes of a resubmitted package to offices that had no delivery of it."""
    addresses = {delivery.address for delivery in deliveries}
    offices = {delivery.office_id for delivery in deliveries}
    return [
        route
        for route in routes
        if route.address not in addresses and route.office_id not in offices
    ]
