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

from axis.delivery.admission.admit import DeliveryRoute
from axis.delivery.states import ENDED_STATES, DeliveryEvent, DeliveryState
from axis.delivery.status_rules import STOPPING_CHANGE_KINDS, ChangeOutcome
from axis.delivery.transitions import DeliveryTransition, apply_event, assign_ordered_times
from axis.delivery.values import Delivery
from axis.ledger.entry import EntrySealer, SealedLedgerEntry
from axis.services.packages.change_requests import (
    ChangeResult,
    build_additional_delivery,
    build_route_to_holder,
    request_change,
)
from axis.services.packages.validation import ValidatedPackage
from axis.store.deliveries import (
    insert_deliveries,
    list_package_deliveries,
    lock_deliveries,
    save_deliveries,
)
from axis.store.ledger import append_ledger_entries
from axis.store.outcomes import find_return_times, lock_failed_deliveries, reset_notifications
from axis.store.requests import (
    list_change_requests,
    reset_change_requests,
    transfer_change_requests,
)
from axis.store.retention import undo_body_purge

#: Maximum tolerated difference between the clocks of two machines.
MAX_CLOCK_SKEW: Final = timedelta(minutes=1)

#: Hold reason of a reopened delivery whose address is not in the package. The scheduler routes it.
SENT_AGAIN_REASON: Final = "sent-again"


def reopen_resent_deliveries(
    connection: sa.Connection,
    resent: Mapping[UUID, ValidatedPackage],
    sealer: EntrySealer,
    *,
    now: datetime,
) -> list[UUID]:
    """Reopen the failed deliveries of packages that have been resent.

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
    entries: list[SealedLedgerEntry] = []
    ended = lock_failed_deliveries(connection, resent)
    returned = find_return_times(connection, ended) if ended else {}
    for delivery, at in assign_ordered_times(ended, now):
        package = resent[delivery.package_id]
        if package.notice.received_at <= _get_resend_cutoff(delivery, returned):
            continue  # not a new submission, but an earlier retry or a notice left by a crash
        steps = _reopen_delivery(delivery, _find_route(package, delivery.address), sealer, at)
        entries += [step.entry for step in steps if step.entry is not None]
        opened.append(steps[-1].delivery)
    if opened:
        append_ledger_entries(connection, entries)
        save_deliveries(connection, opened)
        reset_notifications(connection, [delivery.id for delivery in opened])
        undo_body_purge(connection, {delivery.package_id for delivery in opened})
    return [delivery.id for delivery in opened]


def _get_resend_cutoff(delivery: Delivery, returned: Mapping[UUID, datetime]) -> datetime:
    """Return the time after which a resent package counts as a new submission."""
    at = returned.get(delivery.id)
    if at is not None and delivery.state not in ENDED_STATES - {DeliveryState.RECALLED}:
        return at
    ended = (delivery.ended_at or delivery.confirmed_at or delivery.routed_at) - MAX_CLOCK_SKEW
    return max(ended, at or ended)


def reapply_resent_recalls(
    connection: sa.Connection,
    resent: Mapping[UUID, ValidatedPackage],
    sealer: EntrySealer,
    *,
    now: datetime,
) -> list[UUID]:
    """Apply a recall again when both the document and the recall have been resent.

    Returns:
        the ids of the deliveries that carry the repeated requests to the offices.
    """
    requests = {
        (request.package_id, request.delivery_id): request
        for request in list_change_requests(connection, resent.keys())
        if request.package_id in resent and request.kind in STOPPING_CHANGE_KINDS
    }
    targets = lock_deliveries(connection, {delivery_id for _, delivery_id in requests})
    results: dict[UUID, ChangeResult] = {}
    for (package_id, delivery_id), request in requests.items():
        target = results[delivery_id].delivery if delivery_id in results else targets[delivery_id]
        document = resent.get(target.package_id)
        if target.state is DeliveryState.RECALLED or target.routed_at <= request.asked_at:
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
    reset_change_requests(connection, [change.request for change in results.values()])
    save_deliveries(connection, [change.delivery for change in results.values()])
    append_ledger_entries(connection, [change.entry for change in results.values()])
    pending = [
        change for change in results.values() if change.request.outcome is ChangeOutcome.PENDING
    ]
    return _deliver_requests(connection, pending, sealer, now=now)


def _deliver_requests(
    connection: sa.Connection,
    pending: Sequence[ChangeResult],
    sealer: EntrySealer,
    *,
    now: datetime,
) -> list[UUID]:
    """Deliver change requests to the offices that must answer, and return the delivery ids.

    An office that has confirmed the change package receives it again. An office whose delivery of
    the document was stopped the first time may never have been sent the change package.
    """
    siblings: dict[UUID, list[Delivery]] = defaultdict(list)
    for delivery in list_package_deliveries(
        connection, {change.request.package_id for change in pending}
    ):
        siblings[delivery.package_id].append(delivery)
    reopened: dict[UUID, DeliveryTransition] = {}
    added: list[tuple[Delivery, SealedLedgerEntry]] = []
    for change in pending:
        request, known = change.request, siblings[change.request.package_id]
        own = [d for d in known if d.office_id == request.office_id] or [
            d for d in known if d.address == change.delivery.address
        ]
        if not own:
            position, route = (
                max(d.position for d in known) + 1,
                build_route_to_holder(change.delivery),
            )
            added.append(build_additional_delivery(known[0], route, position, sealer, now=now))
            own = [added[-1][0]]
            known += own
        for delivery in own:
            if delivery.state is DeliveryState.CONFIRMED:
                reopened[delivery.id] = apply_event(
                    delivery, DeliveryEvent.SEND_AGAIN, sealer=sealer, now=now
                )
        if own[0].office_id != request.office_id:  # the office was merged or divided since
            transfer_change_requests(
                connection, [(request.package_id, request.office_id, own[0].office_id)]
            )
    entries = [*(step.entry for step in reopened.values()), *(entry for _, entry in added)]
    append_ledger_entries(connection, [entry for entry in entries if entry is not None])
    save_deliveries(connection, [step.delivery for step in reopened.values()])
    reset_notifications(connection, list(reopened))
    insert_deliveries(connection, [delivery for delivery, _ in added])
    undo_body_purge(connection, siblings.keys())
    return [*reopened, *(delivery.id for delivery, _ in added)]


def _reopen_delivery(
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


def _find_route(validated: ValidatedPackage, address: str) -> DeliveryRoute | None:
    routes = validated.admission.routes if validated.admission is not None else ()
    return next((route for route in routes if route.address == address), None)
