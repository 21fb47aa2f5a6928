"""Reopen ended deliveries and repeat recalls when an accepted package is sent again.

The same bytes from one system are the same package, so an eOffice can safely repeat a request whose
response was lost. If it resends the package after a delivery expired or was refused, recalled,
returned or given up, that delivery is reopened so that the office receives the document. A resent
recall then recalls the document again.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.admission.admit import Route
from axis.delivery.states import OVER, Event, State
from axis.delivery.status_rules import STOPS, Outcome
from axis.delivery.transitions import Moved, in_turn, move
from axis.delivery.values import Delivery
from axis.ledger.entry import SealedEntry, Sealer
from axis.services.packages.change_requests import (
    ChangeResult,
    further_delivery,
    request_change,
    route_to_holder,
)
from axis.services.packages.validation import ValidatedPackage
from axis.store.deliveries import add_deliveries, deliveries_of, lock_deliveries, save_deliveries
from axis.store.ledger import append
from axis.store.outcomes import begin_anew, ended_without, returned_at
from axis.store.requests import hand_on_requests, renew_requests, requests_among
from axis.store.retention import bodies_came_again

#: Maximum tolerated difference between the clocks of two machines.
SKEW: Final = timedelta(minutes=1)

#: Hold reason of a reopened delivery whose address is not in the package. The scheduler routes it.
SENT_AGAIN: Final = "sent-again"


def send_again(
    connection: sa.Connection,
    resent: Mapping[UUID, ValidatedPackage],
    sealer: Sealer,
    *,
    now: datetime,
) -> list[UUID]:
    """Reopen deliveries that ended before their package was sent again.

    Args:
        connection: the transaction of the batch.
        resent: accepted packages that were sent again, by id; a new verdict on them is ignored.
        sealer: for the ledger entries.
        now: the time of the batch.

    Returns:
        the ids of the reopened deliveries.
    """
    if not resent:
        return []
    opened: list[Delivery] = []
    entries: list[SealedEntry] = []
    ended = ended_without(connection, resent)
    returned = returned_at(connection, ended) if ended else {}
    for delivery, at in in_turn(ended, now):
        package = resent[delivery.package_id]
        if package.notice.received_at <= _ended_at(delivery, returned):
            continue  # not a new submission, but an earlier retry or a notice left by a crash
        steps = _open(delivery, _route(package, delivery.address), sealer, at)
        entries += [step.entry for step in steps if step.entry is not None]
        opened.append(steps[-1].delivery)
    if opened:
        append(connection, entries)
        save_deliveries(connection, opened)
        begin_anew(connection, [delivery.id for delivery in opened])
        bodies_came_again(connection, {delivery.package_id for delivery in opened})
    return [delivery.id for delivery in opened]


def _ended_at(delivery: Delivery, returned: Mapping[UUID, datetime]) -> datetime:
    """Return the time after which a resent package counts as a new submission."""
    at = returned.get(delivery.id)
    if at is not None and delivery.state not in OVER - {State.RECALLED}:
        return at
    ended = (delivery.ended_at or delivery.confirmed_at or delivery.routed_at) - SKEW
    return max(ended, at or ended)


def recall_again(
    connection: sa.Connection,
    resent: Mapping[UUID, ValidatedPackage],
    sealer: Sealer,
    *,
    now: datetime,
) -> list[UUID]:
    """Reapply resent recalls to the documents that were resent before them.

    Returns:
        the ids of the deliveries that carry the repeated requests to the offices.
    """
    requests = {
        (request.package_id, request.delivery_id): request
        for request in requests_among(connection, resent.keys())
        if request.package_id in resent and request.kind in STOPS
    }
    targets = lock_deliveries(connection, {delivery_id for _, delivery_id in requests})
    results: dict[UUID, ChangeResult] = {}
    for (package_id, delivery_id), request in requests.items():
        target = results[delivery_id].delivery if delivery_id in results else targets[delivery_id]
        document = resent.get(target.package_id)
        if target.state is State.RECALLED or target.routed_at <= request.asked_at:
            continue  # the document was not resent after the request
        if document and document.notice.received_at > resent[package_id].notice.received_at:
            continue
        results[delivery_id] = request_change(
            target,
            kind=request.kind,
            by_package=package_id,
            sealer=sealer,
            now=now,
            office_id=request.office_id,
        )
    if not results:
        return []
    renew_requests(connection, [change.request for change in results.values()])
    save_deliveries(connection, [change.delivery for change in results.values()])
    append(connection, [change.entry for change in results.values()])
    pending = [change for change in results.values() if change.request.outcome is Outcome.PENDING]
    return _deliver_requests(connection, pending, sealer, now=now)


def _deliver_requests(
    connection: sa.Connection, pending: Sequence[ChangeResult], sealer: Sealer, *, now: datetime
) -> list[UUID]:
    """Deliver change packages to the offices that must answer; return the delivery ids.

    An office that has confirmed the change package receives it again. An office whose delivery of
    the document was stopped the first time may never have been sent the change package.
    """
    siblings: dict[UUID, list[Delivery]] = defaultdict(list)
    for delivery in deliveries_of(connection, {change.request.package_id for change in pending}):
        siblings[delivery.package_id].append(delivery)
    reopened: dict[UUID, Moved] = {}
    added: list[tuple[Delivery, SealedEntry]] = []
    for change in pending:
        request, known = change.request, siblings[change.request.package_id]
        own = [d for d in known if d.office_id == request.office_id] or [
            d for d in known if d.address == change.delivery.address
        ]
        if not own:
            position, route = max(d.position for d in known) + 1, route_to_holder(change.delivery)
            added.append(further_delivery(known[0], route, position, sealer, now=now))
            own = [added[-1][0]]
            known += own
        for delivery in own:
            if delivery.state is State.CONFIRMED:
                reopened[delivery.id] = move(delivery, Event.SEND_AGAIN, sealer=sealer, now=now)
        if own[0].office_id != request.office_id:  # the office was merged or divided since
            hand_on_requests(
                connection, [(request.package_id, request.office_id, own[0].office_id)]
            )
    entries = [*(step.entry for step in reopened.values()), *(entry for _, entry in added)]
    append(connection, [entry for entry in entries if entry is not None])
    save_deliveries(connection, [step.delivery for step in reopened.values()])
    begin_anew(connection, list(reopened))
    add_deliveries(connection, [delivery for delivery, _ in added])
    bodies_came_again(connection, siblings.keys())
    return [*reopened, *(delivery.id for delivery, _ in added)]


def _open(delivery: Delivery, route: Route | None, sealer: Sealer, now: datetime) -> list[Moved]:
    """Return the transitions that reopen a delivery; it is held if there is no route for it."""
    if route is not None and route.system_id is not None:
        rerouted = replace(delivery, office_id=route.office_id, system_id=route.system_id)
        system, served = route.system_id, route.served
        transition = move(rerouted, Event.SEND_AGAIN, sealer=sealer, now=now, system=system, served=served)
        return [transition]
    transition = move(delivery, Event.SEND_AGAIN, sealer=sealer, now=now)
    reason = route.held_reason if route is not None else SENT_AGAIN
    waiting = replace(transition.delivery, system_id=None)
    return [transition, move(waiting, Event.HOLD, sealer=sealer, now=now, reason=reason)]


def _route(validated: ValidatedPackage, address: str) -> Route | None:
    routes = validated.admission.routes if validated.admission is not None else ()
    return next((route for route in routes if route.address == address), None)
