"""List, fetch, confirm and refuse the deliveries of many systems in one transaction.

Each request gets its own result, which suits APIs that serve many callers. To fetch, an API calls
:func:`find_delivery_bodies`, checks the bytes against their digest, and only then applies the step.
The ledger therefore never records a fetch of bytes that could not be read.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime, timedelta
from typing import Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.errors import DeliveryUnknownError
from axis.delivery.model.change_set import DeliveryChanges
from axis.delivery.model.values import Delivery, DeliveryWithBody, ListedDelivery
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryEvent, DeliveryState, get_next_state
from axis.delivery.transport.transitions import DeliveryTransition, apply_event, count_download
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.metrics import increment_counter, observe_histogram
from axis.store.deliveries import find_deliveries_with_bodies, lock_deliveries_with_bodies
from axis.store.delivery_changes import save_changes
from axis.store.engine import open_read_connection, transaction
from axis.store.mailbox import filter_unserved_deliveries, find_confirmed_copies
from axis.store.notifications import (
    find_newest_open_times,
    find_recent_open_times,
    select_mailboxes,
)
from axis.tracing import is_tracing, record_span

#: Longer than the transaction that adds the deliveries of a circular.
_RECENT: Final = timedelta(seconds=5)


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryBodyRequest:
    """A system's request to download a delivered package."""

    delivery_id: UUID
    system_id: str


class MailboxListRequest(NamedTuple):
    """A request to list a system's pending deliveries."""

    system_id: str
    limit: int


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryStepRequest:
    """A system's request to fetch, confirm or refuse a delivery."""

    delivery_id: UUID
    system_id: str
    step: DeliveryEvent
    why: str | None = None  #: the reason for a refusal
    is_download: bool = False  #: it fetches the whole package, and not a part of it


def find_delivery_bodies(
    engine: sa.Engine, requests: Sequence[DeliveryBodyRequest], *, now: datetime | None = None
) -> list[DeliveryWithBody | AxisError]:
    """Look up the delivery and package digest for each request, or return its error.

    Errors returned: DeliveryUnknownError, DeliveryEndedError, TransitionRefusedError
    and an error for a removed body.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with open_read_connection(engine) as connection:
        deliveries = find_deliveries_with_bodies(
            connection, {request.delivery_id for request in requests}
        )
        for key in filter_unserved_deliveries(connection, deliveries, now=now):
            del deliveries[key]
    return [_find_body(deliveries, request) for request in requests]


def list_pending_in_batch(
    engine: sa.Engine, requests: Sequence[MailboxListRequest]
) -> list[list[ListedDelivery]]:
    """Return each request's pending deliveries, ordered by priority and then oldest first.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    max_limit = max(request.limit for request in requests)
    names = sorted({request.system_id for request in requests})
    with open_read_connection(engine) as connection:
        found = select_mailboxes(connection, names, limit=max_limit)
    return [found[request.system_id][: request.limit] for request in requests]


def get_mailbox_markers(
    engine: sa.Engine, system_ids: Collection[str] | None
) -> Mapping[str, Mapping[PriorityLane, object]]:
    """Return a marker for each lane with open deliveries, which changes when another one arrives.

    Without ``system_ids``, the result has the deliveries of all systems from the last seconds.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with open_read_connection(engine) as connection:
        if system_ids is None:
            return find_recent_open_times(connection, datetime.now(UTC) - _RECENT)
        return {
            system_id: {lane: at for lane, at in zip(PriorityLane, times, strict=True) if at}
            for system_id, times in find_newest_open_times(connection, system_ids).items()
            if any(times)
        }


def find_own_deliveries(
    engine: sa.Engine, requests: Sequence[DeliveryBodyRequest]
) -> list[DeliveryWithBody | AxisError]:
    """Return each request's delivery in any state, or an error if its system has no such delivery.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with open_read_connection(engine) as connection:
        found = find_deliveries_with_bodies(connection, {each.delivery_id for each in requests})
    return [
        found[each.delivery_id]
        if each.delivery_id in found
        and found[each.delivery_id].delivery.system_id == each.system_id
        else _build_unknown_error(each)
        for each in requests
    ]


def apply_step_requests(
    engine: sa.Engine,
    sealer: EntrySealer,
    requests: Sequence[DeliveryStepRequest],
    *,
    now: datetime,
) -> list[Delivery | AxisError]:
    """Apply fetch, confirm and refuse requests, and return a delivery or error for each.

    Each step is recorded in the ledger. The returned errors are DeliveryUnknownError,
    DeliveryEndedError, TransitionRefusedError, and errors for a refused copy and a removed body.

    Raises:
        DatabaseUnavailableError: the outcome is unknown; repeating the call is safe.
    """
    results: list[Delivery | AxisError] = []
    changes = DeliveryChanges()
    with transaction(engine) as connection:
        stored = lock_deliveries_with_bodies(
            connection, {request.delivery_id for request in requests}
        )
        refused = [
            stored[request.delivery_id].delivery
            for request in requests
            if request.step is DeliveryEvent.REFUSE and request.delivery_id in stored
        ]
        kept = find_confirmed_copies(connection, refused)
        current = dict(stored)  # two requests of a batch may be for the same delivery
        for request in requests:
            try:
                transition = _compute_transition(
                    request, current.get(request.delivery_id), kept, sealer, now
                )
            except AxisError as error:
                results.append(error)
                continue
            before = current[request.delivery_id]
            delivery = changes.record(before.delivery, transition)
            current[delivery.id] = replace(before, delivery=delivery)
            results.append(delivery)
        save_changes(connection, changes)
    for delivery in changes.updated.values():
        if delivery.last_entry != stored[delivery.id].delivery.last_entry:
            _record_step_metrics(delivery, now)
    return results


def _compute_transition(
    request: DeliveryStepRequest,
    found: DeliveryWithBody | None,
    kept: Collection[UUID],
    sealer: EntrySealer,
    now: datetime,
) -> DeliveryTransition:
    """Compute the transition for one fetch, confirm or refuse request.

    ``kept`` contains the refused deliveries whose package the system keeps for other offices.
    """
    if found is None or found.delivery.system_id != request.system_id:
        raise _build_unknown_error(request)
    delivery, is_refusal = found.delivery, request.step is DeliveryEvent.REFUSE
    if request.step is DeliveryEvent.FETCH and found.purged:
        raise AxisError("delivery.purged", delivery_id=str(delivery.id))
    if is_refusal and delivery.id in kept:
        raise AxisError("delivery.copy", system_id=request.system_id, address=delivery.address)
    transition = apply_event(
        delivery,
        request.step,
        sealer=sealer,
        now=now,
        body=None if is_refusal else found.digest,
        system=delivery.system_id,
        reason="refused-by-system" if is_refusal else None,
        why=request.why,
    )
    return count_download(transition) if request.is_download else transition


#: The metric label of each step, by the state after that step.
_STEP_LABELS: Final = {
    DeliveryState.FETCHED: "fetch",
    DeliveryState.CONFIRMED: "confirm",
    DeliveryState.REFUSED: "refuse",
}


def _record_step_metrics(delivery: Delivery, now: datetime) -> None:
    """Update the state transition and duration metrics for a delivery."""
    step = _STEP_LABELS.get(delivery.state)
    if step is not None:
        increment_counter("axis_steps", step=step)
        if is_tracing():
            _record_trace_span(delivery, step, now)
    if delivery.state is DeliveryState.CONFIRMED:
        observe_histogram(
            "axis_delivery_seconds",
            (now - delivery.routed_at).total_seconds(),
            lane=delivery.lane.value,
        )


def _record_trace_span(delivery: Delivery, step: str, now: datetime) -> None:
    began = delivery.routed_at
    if step == "confirm" and delivery.fetched_at is not None:
        began = delivery.fetched_at
    record_span(
        f"until {step}",
        delivery.package_id,
        began=began,
        ended=now,
        delivery=str(delivery.id),
        system=delivery.system_id,
        address=delivery.address,
    )


def _find_body(
    deliveries: Mapping[UUID, DeliveryWithBody], request: DeliveryBodyRequest
) -> DeliveryWithBody | AxisError:
    found = deliveries.get(request.delivery_id)
    if found is None or found.delivery.system_id != request.system_id:
        return _build_unknown_error(request)
    try:
        get_next_state(found.delivery.state, DeliveryEvent.FETCH)
    except AxisError as error:
        return error
    if found.purged:
        return AxisError("delivery.purged", delivery_id=str(request.delivery_id))
    return found


def _build_unknown_error(
    request: DeliveryBodyRequest | DeliveryStepRequest,
) -> DeliveryUnknownError:
    return DeliveryUnknownError(delivery_id=str(request.delivery_id), system_id=request.system_id)
