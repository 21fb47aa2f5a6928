"""Apply operator actions, such as release and redirect, to deliveries.

The ledger records the operator and the reason. An action on many deliveries runs in batches, each
in its own transaction. After an interruption the finished batches stay recorded. Repeating the
action completes the rest, because every step is idempotent.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from enum import StrEnum
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.ids import derive_delivery_id
from axis.delivery.quarantine import QUARANTINED_CAUSE, is_quarantine_selected
from axis.delivery.routing import route_delivery
from axis.delivery.states import ENDED_STATES, DeliveryEvent, DeliveryState, build_transition_error
from axis.delivery.transitions import apply_event, assign_ordered_times
from axis.delivery.values import Delivery
from axis.directory.snapshot import Directory
from axis.errors import AxisError, Refusal
from axis.ledger.entry import EntrySealer, LedgerEntry, SealedLedgerEntry
from axis.ledger.events import LedgerEvent
from axis.services.attachments.inspection.quarantine import quarantine_deliveries
from axis.store.deliveries import (
    insert_deliveries,
    list_package_deliveries,
    lock_deliveries,
    save_deliveries,
)
from axis.store.delivery_search import insert_operator_action
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.ledger import append_ledger_entries
from axis.store.outcomes import reset_notifications
from axis.store.packages import find_document_types
from axis.store.requests import transfer_change_requests

#: States of a delivery in which an operator can still send the document to its office.
_RESENDABLE_STATES: Final = ENDED_STATES - {DeliveryState.RECALLED}

#: The number of deliveries that one transaction changes.
BATCH_SIZE: Final = 200


class OperatorAction(StrEnum):
    """An action that an operator can apply to deliveries."""

    RETRY = "retry"  #: notify the system again
    RELEASE = "release"  #: resume a held or parked delivery
    PARK = "park"  #: set it aside
    REDIRECT = "redirect"  #: deliver it to another office
    GIVE_UP = "give-up"  #: end it, with a ledger entry for the sender


@dataclass(frozen=True, slots=True, kw_only=True)
class ActionRequest:
    """An operator's request to apply an action to deliveries, with the reason."""

    act: OperatorAction
    who: str
    why: str
    to: str | None = None  #: for REDIRECT: the code of the other office


@dataclass(slots=True)
class ActionResult:
    """The outcome of an operator action for each affected delivery."""

    moved: list[UUID] = field(default_factory=list)
    unchanged: list[UUID] = field(default_factory=list)  #: already in the requested state
    refused: list[tuple[UUID, Refusal]] = field(default_factory=list)


@dataclass(frozen=True, slots=True, kw_only=True)
class _DeliveryChange:
    delivery: Delivery
    entries: tuple[SealedLedgerEntry, ...]
    added: Delivery | None = None
    #: the ended delivery that a redirect back to its office reopens
    reopened: Delivery | None = None


def apply_operator_action(
    engine: sa.Engine,
    sealer: EntrySealer,
    order: ActionRequest,
    ids: Sequence[UUID],
    *,
    chosen: dict[str, Any],
    act_id: UUID,
    now: datetime,
) -> ActionResult:
    """Apply an operator action to deliveries and return the result.

    Deliveries that do not allow the action are reported and left unchanged. ``chosen`` is the
    filter or the ids that selected the deliveries, and is recorded with the action.

    Raises:
        DatabaseUnavailableError: finished batches are kept; repeat the action for the rest.
    """
    result = ActionResult()
    with transaction(engine) as connection:
        directory = load_directory(connection)
        insert_operator_action(
            connection,
            act_id=act_id,
            at=now,
            act=order.act.value,
            who=order.who,
            why=order.why,
            chosen=chosen | ({"to": order.to} if order.to else {}),
            deliveries=len(ids),
        )
    for start in range(0, len(ids), BATCH_SIZE):
        with transaction(engine) as connection:
            locked = lock_deliveries(connection, ids[start : start + BATCH_SIZE])
            steps: list[_DeliveryChange] = []
            for delivery, at in assign_ordered_times(locked.values(), now, first=start):
                try:
                    _check_quarantine(delivery, order, chosen)
                    step = _plan_delivery_change(
                        connection, delivery, order, directory, sealer, at, steps
                    )
                except AxisError as error:
                    result.refused.append((delivery.id, error.refusal))
                    continue
                steps.append(step)
                (result.moved if step.entries else result.unchanged).append(delivery.id)
            reopened = [step.reopened for step in steps if step.reopened is not None]
            save_deliveries(connection, [*(step.delivery for step in steps), *reopened])
            insert_deliveries(connection, [step.added for step in steps if step.added is not None])
            append_ledger_entries(connection, [entry for step in steps for entry in step.entries])
            transfer_change_requests(connection, _list_office_changes(locked, steps))
            reset_notifications(connection, [delivery.id for delivery in reopened])
            redirected = [step.added or step.reopened for step in steps]
            quarantine_deliveries(connection, [d.id for d in redirected if d], sealer, now=now)
            if order.act in {OperatorAction.RELEASE, OperatorAction.RETRY}:
                reset_notifications(
                    connection, [step.delivery.id for step in steps if step.entries]
                )
    return result


def _check_quarantine(
    delivery: Delivery, request: ActionRequest, chosen: Mapping[str, Any]
) -> None:
    """Raise an error if an action would end a quarantine without an explicit release."""
    is_deliberate = request.act is OperatorAction.RELEASE and is_quarantine_selected(chosen)
    resumes = request.act in {OperatorAction.RELEASE, OperatorAction.RETRY}
    if delivery.held_reason == QUARANTINED_CAUSE and resumes and not is_deliberate:
        raise AxisError("dispatch.quarantined", address=delivery.address)


def _list_office_changes(
    before: Mapping[UUID, Delivery], steps: Sequence[_DeliveryChange]
) -> list[tuple[UUID, str, str]]:
    """Return (package id, old office, new office) for each reassigned delivery."""
    targets = [(step.delivery.id, step.added or step.reopened or step.delivery) for step in steps]
    return [
        (current.package_id, before[key].office_id, current.office_id)
        for key, current in targets
        if current.office_id != before[key].office_id
    ]


def _plan_delivery_change(
    connection: sa.Connection,
    delivery: Delivery,
    request: ActionRequest,
    directory: Directory,
    sealer: EntrySealer,
    now: datetime,
    earlier: Sequence[_DeliveryChange],
) -> _DeliveryChange:
    if request.act is OperatorAction.REDIRECT:
        siblings = _list_sibling_deliveries(connection, delivery.package_id, earlier)
        return _redirect_delivery(connection, delivery, request, directory, sealer, now, siblings)
    event, reason = {
        OperatorAction.RETRY: (DeliveryEvent.RELEASE, None),
        OperatorAction.RELEASE: (DeliveryEvent.RELEASE, None),
        OperatorAction.PARK: (DeliveryEvent.PARK, "by-operator"),
        OperatorAction.GIVE_UP: (DeliveryEvent.GIVE_UP, "given-up"),
    }[request.act]
    served = None
    if event is DeliveryEvent.PARK and delivery.state is DeliveryState.HELD:
        raise build_transition_error(
            delivery.state, event
        )  # only a quarantine parks a held delivery
    if event is DeliveryEvent.RELEASE and delivery.state in {
        DeliveryState.HELD,
        DeliveryState.PARKED,
    }:
        kind = find_document_types(connection, [delivery.package_id]).get(delivery.package_id)
        route = route_delivery(delivery, directory, now, document_type=kind)
        if route.held_reason is not None and delivery.held_reason == QUARANTINED_CAUSE:
            return _release_and_hold(delivery, route.held_reason, request, sealer, now)
        if route.held_reason is not None:
            raise AxisError("dispatch.no-way", address=delivery.address)
        delivery, served = route.delivery, route.served
    transition = apply_event(
        delivery,
        event,
        sealer=sealer,
        now=now,
        reason=reason,
        system=delivery.system_id if event is DeliveryEvent.RELEASE else None,
        served=served,
        who=request.who,
        why=request.why,
    )
    return _DeliveryChange(
        delivery=transition.delivery, entries=(transition.entry,) if transition.entry else ()
    )


def _release_and_hold(
    delivery: Delivery, reason: str, request: ActionRequest, sealer: EntrySealer, now: datetime
) -> _DeliveryChange:
    """Release a delivery from quarantine and hold it until a system can receive it."""
    unassigned = replace(delivery, system_id=None)
    released = apply_event(
        unassigned, DeliveryEvent.RELEASE, sealer=sealer, now=now, who=request.who, why=request.why
    )
    held = apply_event(released.delivery, DeliveryEvent.HOLD, sealer=sealer, now=now, reason=reason)
    entries = tuple(step.entry for step in (released, held) if step.entry is not None)
    return _DeliveryChange(delivery=held.delivery, entries=entries)


def _list_sibling_deliveries(
    connection: sa.Connection, package_id: UUID, earlier: Sequence[_DeliveryChange]
) -> list[Delivery]:
    """Return all deliveries of a package, including this transaction's unsaved changes."""
    found = {
        delivery.id: delivery for delivery in list_package_deliveries(connection, [package_id])
    }
    for step in earlier:
        for delivery in (step.delivery, step.added, step.reopened):
            if delivery is not None and delivery.package_id == package_id:
                found[delivery.id] = delivery
    return list(found.values())


def _redirect_delivery(
    connection: sa.Connection,
    delivery: Delivery,
    request: ActionRequest,
    directory: Directory,
    sealer: EntrySealer,
    now: datetime,
    siblings: Sequence[Delivery],
) -> _DeliveryChange:
    address = request.to or ""
    existing = next((sibling for sibling in siblings if sibling.address == address), None)
    replacement = existing or replace(
        delivery,
        id=derive_delivery_id(delivery.package_id, address),
        position=max(sibling.position for sibling in siblings) + 1,
        address=address,
        redirect_of=delivery.id,
        state=DeliveryState.ROUTED,
        held_reason=None,
        routed_at=now,
        offered_at=None,
        fetched_at=None,
        status_code=None,
        tries=0,
    )
    kind = find_document_types(connection, [delivery.package_id]).get(delivery.package_id)
    route = route_delivery(replacement, directory, now, document_type=kind)
    if route.held_reason is not None:
        raise AxisError("dispatch.no-way", address=address)
    routed = route.delivery
    others = [sibling for sibling in siblings if sibling.id != delivery.id]
    if existing == delivery or any(
        routed.office_id == sibling.office_id or sibling == existing
        for sibling in others
        if sibling.state not in _RESENDABLE_STATES
    ):
        raise AxisError("dispatch.already-addressed", address=address)
    # Another axis routes by the signed addresses. What it holds, its own operator can redirect.
    can_route_to_peer = existing is not None or delivery.system_id in {None, routed.system_id}
    if directory.is_peer(routed.system_id) and not can_route_to_peer:
        raise AxisError("dispatch.other-axis", address=address, system_id=routed.system_id or "")
    transition = apply_event(
        delivery,
        DeliveryEvent.REDIRECT,
        sealer=sealer,
        now=now,
        reason="redirected",
        served=address,
        who=request.who,
        why=request.why,
    )
    assert transition.entry is not None  # noqa: S101  nothing is redirected twice
    if existing is not None:
        resent = apply_event(
            routed,
            DeliveryEvent.SEND_AGAIN,
            sealer=sealer,
            now=now,
            system=routed.system_id,
            served=route.served,
        )
        assert resent.entry is not None  # noqa: S101  it had ended
        entries = (transition.entry, resent.entry)
        return _DeliveryChange(
            delivery=transition.delivery, entries=entries, reopened=resent.delivery
        )
    entry = sealer.seal(
        LedgerEntry(
            event=LedgerEvent.CONTENT_CONSIGNMENT,
            at=now,
            package_id=delivery.package_id,
            delivery_id=routed.id,
            prev=transition.entry.entry_id,
            recipient=address,
            served=route.served,
            system=routed.system_id,
        )
    )
    return _DeliveryChange(
        delivery=transition.delivery,
        entries=(transition.entry, entry),
        added=replace(routed, last_entry=entry.entry_id),
    )
