"""Compute the effects of an operator's action on a delivery."""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Any, Final
from uuid import UUID

from axis.delivery.model.change_set import DeliveryChanges
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.ids import derive_delivery_id
from axis.delivery.model.values import Delivery
from axis.delivery.transport.causes import QUARANTINED_CAUSE
from axis.delivery.transport.quarantine import is_quarantine_selected
from axis.delivery.transport.rerouting import release_delivery
from axis.delivery.transport.routing import RoutingFacts, RoutingResult, route_delivery
from axis.delivery.transport.states import (
    ENDED_STATES,
    UNDELIVERED_STATES,
    DeliveryEvent,
    DeliveryState,
    OperatorAction,
    build_transition_error,
)
from axis.delivery.transport.transitions import DeliveryTransition, apply_event
from axis.delivery.versions import VersionChain
from axis.directory.scope import ProvinceScope
from axis.directory.snapshot import Directory
from axis.errors import AxisError, Refusal
from axis.ledger.entry import EntrySealer, LedgerEntry
from axis.ledger.events import LedgerEvent

#: States of a delivery in which an operator can still send the document to its office.
_RESENDABLE_STATES: Final = ENDED_STATES - {DeliveryState.RECALLED}


@dataclass(frozen=True, slots=True, kw_only=True)
class ActionRequest:
    """An operator's request to apply an action to deliveries, with the reason."""

    act: OperatorAction
    who: str
    why: str
    to: str | None = None  #: for REDIRECT: the code of the other office
    scope: ProvinceScope | None = None  #: the province to which the operator is limited

    def require_office(self, office_id: str) -> None:
        """Check that the operator may act on deliveries to an office.

        Raises:
            AxisError: ``signin.other-province``: the office is outside the operator's province.
        """
        if self.scope is not None:
            self.scope.require_offices([office_id])


@dataclass(slots=True)
class ActionResult:
    """The outcome of an operator action for each affected delivery."""

    moved: list[UUID] = field(default_factory=list)
    unchanged: list[UUID] = field(default_factory=list)  #: already in the requested state
    refused: list[tuple[UUID, Refusal]] = field(default_factory=list)


@dataclass(frozen=True, slots=True, kw_only=True)
class ActionContext:
    """An operator's request, with the data that is needed to apply it to one delivery."""

    request: ActionRequest
    directory: Directory
    sealer: EntrySealer
    now: datetime
    facts: RoutingFacts

    def find_route(self, delivery: Delivery) -> RoutingResult:
        """Return the current route of a delivery."""
        return route_delivery(delivery, self.directory, self.now, self.facts)

    def apply_event(
        self, delivery: Delivery, event: DeliveryEvent, **details: Any
    ) -> DeliveryTransition:
        """Apply an event in the operator's name."""
        who, why = self.request.who, self.request.why
        return apply_event(
            delivery, event, sealer=self.sealer, now=self.now, who=who, why=why, **details
        )


def apply_action(
    changes: DeliveryChanges, delivery: Delivery, context: ActionContext, chosen: Mapping[str, Any]
) -> None:
    """Apply any action except a redirection. ``chosen`` is the filter that selected the delivery.

    Raises:
        AxisError: the delivery does not allow the action; nothing is changed.
    """
    action = context.request.act
    if action is OperatorAction.GIVE_UP:
        transitions = [context.apply_event(delivery, DeliveryEvent.GIVE_UP, reason="given-up")]
    elif action is OperatorAction.PARK:
        if delivery.state is DeliveryState.HELD:  # only a quarantine parks a held delivery
            raise build_transition_error(delivery.state, DeliveryEvent.PARK)
        transitions = [context.apply_event(delivery, DeliveryEvent.PARK, reason="by-operator")]
    elif delivery.state in {DeliveryState.HELD, DeliveryState.PARKED}:
        route = context.find_route(delivery)
        if delivery.held_reason == QUARANTINED_CAUSE:
            if action is not OperatorAction.RELEASE or not is_quarantine_selected(chosen):
                raise AxisError("dispatch.quarantined", address=delivery.address)
        elif route.held_reason is not None:
            raise AxisError("dispatch.no-way", address=delivery.address)
        who, why = context.request.who, context.request.why
        transitions = release_delivery(route, context.sealer, context.now, who=who, why=why)
    else:
        transitions = [
            context.apply_event(delivery, DeliveryEvent.RELEASE, system=delivery.system_id)
        ]
    changes.record(delivery, *transitions)


def redirect_chain(
    documents: DocumentSet, delivery: Delivery, chain: VersionChain | None, context: ActionContext
) -> None:
    """Redirect a delivery together with the recipient's other packages of the document.

    Raises:
        AxisError: the package cannot be sent to that office; nothing is changed.
    """
    redirect_delivery(documents, delivery, context)
    for other in chain or ():
        # A successor keeps the delivery that is addressed to itself.
        is_shared = other.address != delivery.address and other.office_id != delivery.office_id
        if other.state in UNDELIVERED_STATES and not (is_shared or other.fetched_at):
            with suppress(AxisError):  # the other office has this package already
                redirect_delivery(documents, other, context)


def redirect_delivery(
    documents: DocumentSet, delivery: Delivery, context: ActionContext
) -> Delivery:
    """End a delivery, and return the delivery to the other office that replaces it.

    ``documents`` must contain all deliveries of the same package.

    Raises:
        AxisError: the package cannot be sent to that office; nothing is changed.
    """
    address, now, changes = context.request.to or "", context.now, documents.changes
    route = check_redirection(documents, delivery, context)
    existing = documents.find_delivery_to(delivery.package_id, address)
    ended = context.apply_event(
        delivery, DeliveryEvent.REDIRECT, reason="redirected", served=address
    )
    changes.record(delivery, ended)
    target = route.delivery
    if existing is not None:
        reopened = apply_event(
            target,
            DeliveryEvent.SEND_AGAIN,
            sealer=context.sealer,
            now=now,
            system=target.system_id,
            served=route.served,
        )
        # It now serves the redirected address too, unless that is how the document comes back.
        is_back = existing.id == delivery.redirect_of or existing.state is DeliveryState.REDIRECTED
        source = existing.redirect_of or (None if is_back else delivery.id)
        changes.update(target := replace(changes.record(existing, reopened), redirect_of=source))
        return target
    entry = context.sealer.seal(
        LedgerEntry(
            event=LedgerEvent.CONTENT_CONSIGNMENT,
            at=now,
            package_id=delivery.package_id,
            delivery_id=target.id,
            prev=ended.delivery.last_entry,
            recipient=address,
            served=route.served,
            system=target.system_id,
        )
    )
    target = replace(target, last_entry=entry.entry_id)
    documents.add_delivery(target, entry)
    return target


def check_redirection(
    documents: DocumentSet, delivery: Delivery, context: ActionContext
) -> RoutingResult:
    """Return the route of the delivery that would replace a redirected one.

    Raises:
        AxisError: the package cannot be sent to that office.
    """
    address = context.request.to or ""
    siblings = documents.list_deliveries([documents.packages[delivery.package_id]])
    existing = documents.find_delivery_to(delivery.package_id, address)
    replacement = existing or Delivery(
        id=derive_delivery_id(delivery.package_id, address),
        package_id=delivery.package_id,
        position=documents.get_next_position(delivery.package_id),
        address=address,
        office_id="",
        system_id=delivery.system_id,
        lane=delivery.lane,
        state=DeliveryState.ROUTED,
        held_reason=None,
        routed_at=context.now,
        last_entry=delivery.last_entry,
        redirect_of=delivery.id,
    )
    # The operator means the office that has the code now, whichever office had the delivery.
    route = context.find_route(replace(replacement, office_id=""))
    target = route.delivery
    if route.held_reason is not None:
        raise AxisError("dispatch.no-way", address=target.address)
    context.request.require_office(target.office_id)
    if target.id == delivery.id or any(
        target.office_id == sibling.office_id or sibling == existing
        for sibling in siblings
        if sibling.id != delivery.id and sibling.state not in _RESENDABLE_STATES
    ):
        raise AxisError("dispatch.already-addressed", address=target.address)
    # A peer routes by the signed addresses, so only its own operator can redirect to its offices.
    can_route_to_peer = existing is not None or delivery.system_id in {None, target.system_id}
    if context.directory.is_peer(target.system_id) and not can_route_to_peer:
        raise AxisError(
            "dispatch.other-axis", address=target.address, system_id=target.system_id or ""
        )
    return route
