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

from axis.delivery.ids import delivery_id_of
from axis.delivery.quarantine import QUARANTINED, selects_quarantine
from axis.delivery.routing import route_now
from axis.delivery.states import OVER, Event, State, refusal_of
from axis.delivery.transitions import in_turn, move
from axis.delivery.values import Delivery
from axis.directory.snapshot import Directory
from axis.errors import AxisError, Refusal
from axis.ledger.entry import Entry, SealedEntry, Sealer
from axis.ledger.events import Event as Evidence
from axis.services.attachments.inspection.quarantine import quarantine_deliveries
from axis.store.deliveries import add_deliveries, deliveries_of, lock_deliveries, save_deliveries
from axis.store.delivery_search import record_act
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.ledger import append
from axis.store.outcomes import begin_anew
from axis.store.packages import document_types
from axis.store.requests import hand_on_requests

#: States of a delivery in which an operator can still send the document to its office.
_MISSED: Final = OVER - {State.RECALLED}

#: The number of deliveries that one transaction changes.
CHUNK: Final = 200


class Act(StrEnum):
    """An action that an operator can apply to deliveries."""

    RETRY = "retry"  #: notify the system again
    RELEASE = "release"  #: resume a held or parked delivery
    PARK = "park"  #: set it aside
    REDIRECT = "redirect"  #: deliver it to another office
    GIVE_UP = "give-up"  #: end it, with a ledger entry for the sender


@dataclass(frozen=True, slots=True, kw_only=True)
class Order:
    """An operator's request to apply an action to deliveries, with the reason."""

    act: Act
    who: str
    why: str
    to: str | None = None  #: for REDIRECT: the code of the other office


@dataclass(slots=True)
class Done:
    """The deliveries that an operator action changed, left unchanged or could not change."""

    moved: list[UUID] = field(default_factory=list)
    unchanged: list[UUID] = field(default_factory=list)  #: already in the requested state
    refused: list[tuple[UUID, Refusal]] = field(default_factory=list)


@dataclass(frozen=True, slots=True, kw_only=True)
class _Step:
    delivery: Delivery
    entries: tuple[SealedEntry, ...]
    added: Delivery | None = None
    #: the ended delivery that a redirect back to its office reopens
    reopened: Delivery | None = None


def perform(
    engine: sa.Engine,
    sealer: Sealer,
    order: Order,
    ids: Sequence[UUID],
    *,
    chosen: dict[str, Any],
    act_id: UUID,
    now: datetime,
) -> Done:
    """Apply an operator action to deliveries and return the result.

    Deliveries that do not allow the action are reported and left unchanged. ``chosen`` is the
    filter or the ids that selected the deliveries, and is recorded with the action.

    Raises:
        DatabaseUnavailableError: finished batches are kept; repeat the action for the rest.
    """
    result = Done()
    with transaction(engine) as connection:
        directory = load_directory(connection)
        record_act(
            connection,
            act_id=act_id,
            at=now,
            act=order.act.value,
            who=order.who,
            why=order.why,
            chosen=chosen | ({"to": order.to} if order.to else {}),
            deliveries=len(ids),
        )
    for start in range(0, len(ids), CHUNK):
        with transaction(engine) as connection:
            locked = lock_deliveries(connection, ids[start : start + CHUNK])
            steps: list[_Step] = []
            for delivery, at in in_turn(locked.values(), now, first=start):
                try:
                    _check_quarantine(delivery, order, chosen)
                    step = _step(connection, delivery, order, directory, sealer, at, steps)
                except AxisError as error:
                    result.refused.append((delivery.id, error.refusal))
                    continue
                steps.append(step)
                (result.moved if step.entries else result.unchanged).append(delivery.id)
            reopened = [step.reopened for step in steps if step.reopened is not None]
            save_deliveries(connection, [*(step.delivery for step in steps), *reopened])
            add_deliveries(connection, [step.added for step in steps if step.added is not None])
            append(connection, [entry for step in steps for entry in step.entries])
            hand_on_requests(connection, _moved_offices(locked, steps))
            begin_anew(connection, [delivery.id for delivery in reopened])
            redirected = [step.added or step.reopened for step in steps]
            quarantine_deliveries(connection, [d.id for d in redirected if d], sealer, now=now)
            if order.act in {Act.RELEASE, Act.RETRY}:
                begin_anew(connection, [step.delivery.id for step in steps if step.entries])
    return result


def _check_quarantine(delivery: Delivery, request: Order, chosen: Mapping[str, Any]) -> None:
    """Raise an error if an action would end a quarantine without an explicit release."""
    is_deliberate = request.act is Act.RELEASE and selects_quarantine(chosen)
    resumes = request.act in {Act.RELEASE, Act.RETRY}
    if delivery.held_reason == QUARANTINED and resumes and not is_deliberate:
        raise AxisError("dispatch.quarantined", address=delivery.address)


def _moved_offices(
    before: Mapping[UUID, Delivery], steps: Sequence[_Step]
) -> list[tuple[UUID, str, str]]:
    """Return the package, old office and new office of each reassigned delivery."""
    targets = [(step.delivery.id, step.added or step.reopened or step.delivery) for step in steps]
    return [
        (current.package_id, before[key].office_id, current.office_id)
        for key, current in targets
        if current.office_id != before[key].office_id
    ]


def _step(
    connection: sa.Connection,
    delivery: Delivery,
    request: Order,
    directory: Directory,
    sealer: Sealer,
    now: datetime,
    earlier: Sequence[_Step],
) -> _Step:
    if request.act is Act.REDIRECT:
        siblings = _siblings(connection, delivery.package_id, earlier)
        return _redirect(connection, delivery, request, directory, sealer, now, siblings)
    event, reason = {
        Act.RETRY: (Event.RELEASE, None),
        Act.RELEASE: (Event.RELEASE, None),
        Act.PARK: (Event.PARK, "by-operator"),
        Act.GIVE_UP: (Event.GIVE_UP, "given-up"),
    }[request.act]
    served = None
    if event is Event.PARK and delivery.state is State.HELD:
        raise refusal_of(delivery.state, event)  # only a quarantine parks a held delivery
    if event is Event.RELEASE and delivery.state in {State.HELD, State.PARKED}:
        kind = document_types(connection, [delivery.package_id]).get(delivery.package_id)
        route = route_now(delivery, directory, now, document_type=kind)
        if route.held_reason is not None and delivery.held_reason == QUARANTINED:
            return _release_and_hold(delivery, route.held_reason, request, sealer, now)
        if route.held_reason is not None:
            raise AxisError("dispatch.no-way", address=delivery.address)
        delivery, served = route.delivery, route.served
    transition = move(
        delivery,
        event,
        sealer=sealer,
        now=now,
        reason=reason,
        system=delivery.system_id if event is Event.RELEASE else None,
        served=served,
        who=request.who,
        why=request.why,
    )
    return _Step(delivery=transition.delivery, entries=(transition.entry,) if transition.entry else ())


def _release_and_hold(
    delivery: Delivery, reason: str, request: Order, sealer: Sealer, now: datetime
) -> _Step:
    """End the quarantine of a delivery that no system can receive yet."""
    unassigned = replace(delivery, system_id=None)
    released = move(unassigned, Event.RELEASE, sealer=sealer, now=now, who=request.who, why=request.why)
    held = move(released.delivery, Event.HOLD, sealer=sealer, now=now, reason=reason)
    entries = tuple(step.entry for step in (released, held) if step.entry is not None)
    return _Step(delivery=held.delivery, entries=entries)


def _siblings(
    connection: sa.Connection, package_id: UUID, earlier: Sequence[_Step]
) -> list[Delivery]:
    """Return all deliveries of a package, including this transaction's unsaved changes."""
    found = {delivery.id: delivery for delivery in deliveries_of(connection, [package_id])}
    for step in earlier:
        for delivery in (step.delivery, step.added, step.reopened):
            if delivery is not None and delivery.package_id == package_id:
                found[delivery.id] = delivery
    return list(found.values())


def _redirect(
    connection: sa.Connection,
    delivery: Delivery,
    request: Order,
    directory: Directory,
    sealer: Sealer,
    now: datetime,
    siblings: Sequence[Delivery],
) -> _Step:
    address = request.to or ""
    existing = next((sibling for sibling in siblings if sibling.address == address), None)
    replacement = existing or replace(
        delivery,
        id=delivery_id_of(delivery.package_id, address),
        position=max(sibling.position for sibling in siblings) + 1,
        address=address,
        redirect_of=delivery.id,
        state=State.ROUTED,
        held_reason=None,
        routed_at=now,
        offered_at=None,
        fetched_at=None,
        status_code=None,
        tries=0,
    )
    kind = document_types(connection, [delivery.package_id]).get(delivery.package_id)
    route = route_now(replacement, directory, now, document_type=kind)
    if route.held_reason is not None:
        raise AxisError("dispatch.no-way", address=address)
    routed = route.delivery
    others = [sibling for sibling in siblings if sibling.id != delivery.id]
    if existing == delivery or any(
        routed.office_id == sibling.office_id or sibling == existing
        for sibling in others
        if sibling.state not in _MISSED
    ):
        raise AxisError("dispatch.already-addressed", address=address)
    # Another axis routes by the signed addresses. What it holds, its own operator can redirect.
    can_route_to_peer = existing is not None or delivery.system_id in {None, routed.system_id}
    if directory.is_peer(routed.system_id) and not can_route_to_peer:
        raise AxisError("dispatch.other-axis", address=address, system_id=routed.system_id or "")
    transition = move(
        delivery,
        Event.REDIRECT,
        sealer=sealer,
        now=now,
        reason="redirected",
        served=address,
        who=request.who,
        why=request.why,
    )
    assert transition.entry is not None  # noqa: S101  nothing is redirected twice
    if existing is not None:
        resent = move(
            routed,
            Event.SEND_AGAIN,
            sealer=sealer,
            now=now,
            system=routed.system_id,
            served=route.served,
        )
        assert resent.entry is not None  # noqa: S101  it had ended
        entries = (transition.entry, resent.entry)
        return _Step(delivery=transition.delivery, entries=entries, reopened=resent.delivery)
    entry = sealer.seal(
        Entry(
            event=Evidence.CONTENT_CONSIGNMENT,
            at=now,
            package_id=delivery.package_id,
            delivery_id=routed.id,
            prev=transition.entry.entry_id,
            recipient=address,
            served=route.served,
            system=routed.system_id,
        )
    )
    return _Step(
        delivery=transition.delivery,
        entries=(transition.entry, entry),
        added=replace(routed, last_entry=entry.entry_id),
    )
