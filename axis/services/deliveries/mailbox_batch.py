"""List, fetch, confirm and refuse the deliveries of many systems in one transaction.

Each request gets its own result, which suits APIs that serve many callers. To fetch, an API calls
:func:`find_bodies`, checks the bytes against their digest, and only then applies the step. The
ledger therefore never records a fetch of bytes that could not be read.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.errors import DeliveryUnknownError
from axis.delivery.states import Event as Step
from axis.delivery.states import State, advance
from axis.delivery.transitions import Moved, move
from axis.delivery.values import Delivery, DeliveryWithBody, ListedDelivery
from axis.errors import AxisError
from axis.ledger.entry import SealedEntry, Sealer
from axis.metrics import count, observe
from axis.store.deliveries import deliveries_with_bodies, lock_with_bodies, save_deliveries
from axis.store.engine import reading, transaction
from axis.store.ledger import append
from axis.store.notifications import mailboxes, newest_open
from axis.store.outcomes import kept_for_others
from axis.tracing import is_tracing, span


@dataclass(frozen=True, slots=True, kw_only=True)
class BodyRequest:
    """A system's request for the body of a delivery."""

    delivery_id: UUID
    system_id: str


class ListRequest(NamedTuple):
    """A request to list the pending deliveries of a system."""

    system_id: str
    limit: int


@dataclass(frozen=True, slots=True, kw_only=True)
class StepRequest:
    """A system's request to fetch, confirm or refuse a delivery."""

    delivery_id: UUID
    system_id: str
    step: Step
    why: str | None = None  #: the reason for a refusal


def find_bodies(
    engine: sa.Engine, requests: Sequence[BodyRequest]
) -> list[DeliveryWithBody | AxisError]:
    """Return for each request the delivery with the digest of its body, or an error.

    Errors returned: DeliveryUnknownError, DeliveryOverError, TransitionRefusedError
    and an error for a removed body.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with reading(engine) as connection:
        deliveries = deliveries_with_bodies(
            connection, {request.delivery_id for request in requests}
        )
    return [_find_body(deliveries, request) for request in requests]


def list_waiting(engine: sa.Engine, requests: Sequence[ListRequest]) -> list[list[ListedDelivery]]:
    """Return the pending deliveries for each request, express first, then oldest first.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    max_limit = max(request.limit for request in requests)
    names = sorted({request.system_id for request in requests})
    with reading(engine) as connection:
        found = mailboxes(connection, names, limit=max_limit)
    return [found[request.system_id][: request.limit] for request in requests]


def newest_waiting(engine: sa.Engine, system_ids: Collection[str]) -> Mapping[str, object]:
    """Return for each system a marker that changes when a new delivery arrives.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with reading(engine) as connection:
        return newest_open(connection, system_ids)


def take_steps(
    engine: sa.Engine, sealer: Sealer, requests: Sequence[StepRequest], *, now: datetime
) -> list[Delivery | AxisError]:
    """Apply fetch, confirm and refuse requests, and return a delivery or error for each.

    Each step is recorded in the ledger. The returned errors are DeliveryUnknownError,
    DeliveryOverError, TransitionRefusedError, and errors for a refused copy and a removed body.

    Raises:
        DatabaseUnavailableError: the outcome is unknown; repeating the call is safe.
    """
    results: list[Delivery | AxisError] = []
    entries: list[SealedEntry] = []
    with transaction(engine) as connection:
        stored = lock_with_bodies(connection, {request.delivery_id for request in requests})
        refused = [
            stored[request.delivery_id].delivery
            for request in requests
            if request.step is Step.REFUSE and request.delivery_id in stored
        ]
        kept = kept_for_others(connection, refused)
        current = dict(stored)  # two requests of a batch may be for the same delivery
        for request in requests:
            try:
                transition = _move(request, current.get(request.delivery_id), kept, sealer, now)
            except AxisError as error:
                results.append(error)
                continue
            delivery = transition.delivery
            current[delivery.id] = replace(current[delivery.id], delivery=delivery)
            if transition.entry is not None:
                entries.append(transition.entry)
            results.append(delivery)
        append(connection, entries)
        changed = [
            found.delivery
            for key, found in current.items()
            if found.delivery != stored[key].delivery
        ]
        save_deliveries(connection, changed)
    for delivery in changed:
        _measure(delivery, now)
    return results


def _move(
    request: StepRequest,
    found: DeliveryWithBody | None,
    kept: Collection[UUID],
    sealer: Sealer,
    now: datetime,
) -> Moved:
    """Compute the transition for one fetch, confirm or refuse request.

    ``kept`` contains the refused deliveries whose package the system keeps for other offices.
    """
    if found is None or found.delivery.system_id != request.system_id:
        raise _unknown(request)
    delivery, is_refusal = found.delivery, request.step is Step.REFUSE
    if request.step is Step.FETCH and found.purged:
        raise AxisError("delivery.purged", delivery_id=str(delivery.id))
    if is_refusal and delivery.id in kept:
        raise AxisError("delivery.copy", system_id=request.system_id, address=delivery.address)
    return move(
        delivery,
        request.step,
        sealer=sealer,
        now=now,
        body=None if is_refusal else found.digest,
        system=delivery.system_id,
        reason="refused-by-system" if is_refusal else None,
        why=request.why,
    )


#: The metric label of each step, by the state after that step.
_STEPS: Final = {State.FETCHED: "fetch", State.CONFIRMED: "confirm", State.REFUSED: "refuse"}


def _measure(delivery: Delivery, now: datetime) -> None:
    """Update the metrics for a recorded step and for the duration of the delivery."""
    step = _STEPS.get(delivery.state)
    if step is not None:
        count("axis_steps", step=step)
        if is_tracing():
            _trace(delivery, step, now)
    if delivery.state is State.CONFIRMED:
        observe(
            "axis_delivery_seconds",
            (now - delivery.routed_at).total_seconds(),
            lane=delivery.lane.value,
        )


def _trace(delivery: Delivery, step: str, now: datetime) -> None:
    began = delivery.routed_at
    if step == "confirm" and delivery.fetched_at is not None:
        began = delivery.fetched_at
    span(
        f"until {step}",
        delivery.package_id,
        began=began,
        ended=now,
        delivery=str(delivery.id),
        system=delivery.system_id,
        address=delivery.address,
    )


def _find_body(
    deliveries: Mapping[UUID, DeliveryWithBody], request: BodyRequest
) -> DeliveryWithBody | AxisError:
    found = deliveries.get(request.delivery_id)
    if found is None or found.delivery.system_id != request.system_id:
        return _unknown(request)
    try:
        advance(found.delivery.state, Step.FETCH)
    except AxisError as error:
        return error
    if found.purged:
        return AxisError("delivery.purged", delivery_id=str(request.delivery_id))
    return found


def _unknown(request: BodyRequest | StepRequest) -> DeliveryUnknownError:
    return DeliveryUnknownError(delivery_id=str(request.delivery_id), system_id=request.system_id)
