"""Reopen ended deliveries and repeat recalls when an accepted package is sent again."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.admission.admit import DeliveryRoute
from axis.delivery.change_requests import (
    ChangeResult,
    add_delivery,
    build_route_to_holder,
    request_change,
)
from axis.delivery.change_set import DeliveryChanges, RequestTransfer
from axis.delivery.resubmission import list_new_routes, reopen_delivery
from axis.delivery.states import DeliveryEvent, DeliveryState
from axis.delivery.status_rules import STOPPING_CHANGE_KINDS, ChangeOutcome
from axis.delivery.transitions import apply_event, assign_ordered_times
from axis.delivery.values import Delivery
from axis.ledger.entry import EntrySealer
from axis.services.packages.validation import ValidatedPackage
from axis.store.deliveries import (
    list_package_deliveries,
    lock_deliveries,
)
from axis.store.delivery_changes import save_changes
from axis.store.outcomes import lock_missing_deliveries
from axis.store.requests import (
    list_change_requests,
)
from axis.store.retention import undo_body_purge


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
        resent: accepted packages that were sent again, by id.
        sealer: for the ledger entries.
        now: the time of the batch.

    Returns:
        the ids of the reopened and new deliveries.
    """
    if not resent:
        return []
    changes = DeliveryChanges()
    missing = lock_missing_deliveries(connection, resent.keys())
    for delivery, at in assign_ordered_times([item.delivery for item in missing.values()], now):
        package = resent[delivery.package_id]
        is_submitted = _is_submitted_for(package, delivery.address)
        if is_submitted and missing[delivery.id].is_reopened_by(package.notice.received_at):
            route = _find_route(package, delivery.address)
            changes.record(delivery, *reopen_delivery(delivery, route, sealer, at))
    for package in resent.values():
        _add_new_recipients(connection, changes, package, sealer, now=now)
    save_changes(connection, changes)
    opened = changes.updated | changes.added
    if opened:
        undo_body_purge(connection, {delivery.package_id for delivery in opened.values()})
    return list(opened)


def _is_submitted_for(package: ValidatedPackage, address: str) -> bool:
    """Return whether a submission is meant for an address.

    A peer repeats the bytes of a package for some of its recipients, which says nothing about the
    sender's intent for the others.
    """
    return package.notice.forwarded_to is None or address in package.notice.forwarded_to


def _add_new_recipients(
    connection: sa.Connection,
    changes: DeliveryChanges,
    package: ValidatedPackage,
    sealer: EntrySealer,
    *,
    now: datetime,
) -> None:
    """Add deliveries for the addresses of a forwarded package that were unknown the first time."""
    admission = package.admission
    if admission is None or not admission.from_peer or package.notice.forwarded_to is None:
        return
    if admission.envelope.is_change or admission.envelope.is_status:
        return
    siblings = list_package_deliveries(connection, [package.notice.package_id])
    for route in list_new_routes(admission.routes, siblings):
        if _is_submitted_for(package, route.address):
            add_delivery(changes, siblings, route, sealer, now=now, is_addressed=True)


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
    changes = DeliveryChanges()
    for result in results.values():
        changes.update(result.delivery, result.entry)
        changes.updated_requests.append(result.request)
    pending = [
        result for result in results.values() if result.request.outcome is ChangeOutcome.PENDING
    ]
    _deliver_requests(connection, changes, pending, sealer, now=now)
    save_changes(connection, changes)
    undo_body_purge(connection, {result.request.package_id for result in pending})
    return [*changes.restarted, *changes.added]


def _deliver_requests(
    connection: sa.Connection,
    changes: DeliveryChanges,
    pending: Sequence[ChangeResult],
    sealer: EntrySealer,
    *,
    now: datetime,
) -> None:
    """Deliver change requests to the offices that must answer them.

    An office that has confirmed the change package receives it again. An office whose delivery of
    the document was stopped the first time may never have been sent the change package.
    """
    siblings: dict[UUID, list[Delivery]] = defaultdict(list)
    for delivery in list_package_deliveries(
        connection, {change.request.package_id for change in pending}
    ):
        siblings[delivery.package_id].append(delivery)
    for change in pending:
        request, known = change.request, siblings[change.request.package_id]
        own = [d for d in known if d.office_id == request.office_id] or [
            d for d in known if d.address == change.delivery.address
        ]
        if not own:
            own = [
                add_delivery(
                    changes, known, build_route_to_holder(change.delivery), sealer, now=now
                )
            ]
            known += own
        for delivery in map(changes.get_current, own):
            if delivery.state is DeliveryState.CONFIRMED:
                changes.record(
                    delivery,
                    apply_event(delivery, DeliveryEvent.SEND_AGAIN, sealer=sealer, now=now),
                )
        if own[0].office_id != request.office_id:  # the office was merged or divided since
            changes.transfers.append(
                RequestTransfer(request.package_id, request.office_id, own[0].office_id)
            )


def _find_route(validated: ValidatedPackage, address: str) -> DeliveryRoute | None:
    routes = validated.admission.routes if validated.admission is not None else ()
    return next((route for route in routes if route.address == address), None)
