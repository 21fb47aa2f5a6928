"""Reopens ended deliveries when an accepted package is sent again, and repeats recalls.

The same bytes from one system are the same package, so an eOffice can safely repeat a call whose
answer was lost. If it sends again after a delivery expired, was refused, recalled, returned or
given up, that delivery is opened again, so that the office receives the document after all. A
recall that is sent again then recalls it once more.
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

#: How much the clocks of two machines may differ.
SKEW: Final = timedelta(minutes=1)

#: Reason of a reopened delivery whose address is not in the package: the scheduler finds its way.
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
            continue  # not a new submission: a call repeated, or a notice left by a crash, before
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
    """Return the time after which a submission is a new one."""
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
    """Repeat recalls that are sent again after their documents were.

    Returns:
        the ids of the deliveries by which offices are asked again.
    """
    requests = {
        (request.package_id, request.delivery_id): request
        for request in requests_among(connection, resent.keys())
        if request.package_id in resent and request.kind in STOPS
    }
    targets = lock_deliveries(connection, {delivery_id for _, delivery_id in requests})
    asked: dict[UUID, ChangeResult] = {}
    for (package_id, delivery_id), request in requests.items():
        target = asked[delivery_id].delivery if delivery_id in asked else targets[delivery_id]
        document = resent.get(target.package_id)
        if target.state is State.RECALLED or target.routed_at <= request.asked_at:
            continue  # it was not sent again since
        if document and document.notice.received_at > resent[package_id].notice.received_at:
            continue
        asked[delivery_id] = request_change(
            target,
            kind=request.kind,
            by_package=package_id,
            sealer=sealer,
            now=now,
            office_id=request.office_id,
        )
    if not asked:
        return []
    renew_requests(connection, [change.request for change in asked.values()])
    save_deliveries(connection, [change.delivery for change in asked.values()])
    append(connection, [change.entry for change in asked.values()])
    pending = [change for change in asked.values() if change.request.outcome is Outcome.PENDING]
    return _deliver_requests(connection, pending, sealer, now=now)


def _deliver_requests(
    connection: sa.Connection, pending: Sequence[ChangeResult], sealer: Sealer, *, now: datetime
) -> list[UUID]:
    """Give each office that must answer the package that asks; return the ids of the deliveries.

    An office that confirmed it gets it again. One that was stopped from getting the document the
    first time may never have been sent the package.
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
        if own[0].office_id != request.office_id:  # it was merged or divided since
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
        way = replace(delivery, office_id=route.office_id, system_id=route.system_id)
        system, served = route.system_id, route.served
        again = move(way, Event.SEND_AGAIN, sealer=sealer, now=now, system=system, served=served)
        return [again]
    again = move(delivery, Event.SEND_AGAIN, sealer=sealer, now=now)
    reason = route.held_reason if route is not None else SENT_AGAIN
    waiting = replace(again.delivery, system_id=None)
    return [again, move(waiting, Event.HOLD, sealer=sealer, now=now, reason=reason)]


def _route(judged: ValidatedPackage, address: str) -> Route | None:
    routes = judged.admission.routes if judged.admission is not None else ()
    return next((route for route in routes if route.address == address), None)
