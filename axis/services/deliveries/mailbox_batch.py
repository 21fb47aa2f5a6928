"""Lists, fetches, confirms and refuses deliveries of many systems in one transaction.

Each request gets its own result; this is for APIs that serve many callers. To fetch, an API first
calls :func:`find_bodies`, then checks the bytes against their digest, then takes the step: so the
ledger never says that bytes were handed out which could not be read.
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
    """A request of a system for the bytes of a delivery."""

    delivery_id: UUID
    system_id: str


class ListRequest(NamedTuple):
    """A request for the waiting deliveries of a system."""

    system_id: str
    limit: int


@dataclass(frozen=True, slots=True, kw_only=True)
class StepRequest:
    """A request of a system to fetch, confirm or refuse a delivery."""

    delivery_id: UUID
    system_id: str
    step: Step
    why: str | None = None  #: of a refusal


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
    """Return for each request the deliveries that wait for the system: express first, then oldest.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    most = max(request.limit for request in requests)
    names = sorted({request.system_id for request in requests})
    with reading(engine) as connection:
        found = mailboxes(connection, names, limit=most)
    return [found[request.system_id][: request.limit] for request in requests]


def newest_waiting(engine: sa.Engine, system_ids: Collection[str]) -> Mapping[str, object]:
    """Return for each system a value that changes when a new delivery waits for it.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with reading(engine) as connection:
        return newest_open(connection, system_ids)


def take_steps(
    engine: sa.Engine, sealer: Sealer, requests: Sequence[StepRequest], *, now: datetime
) -> list[Delivery | AxisError]:
    """Take the steps, each with its ledger entry; return each updated delivery, or an error.

    Errors returned: DeliveryUnknownError, DeliveryOverError, TransitionRefusedError
    and errors for a refused copy and a removed body.

    Raises:
        DatabaseUnavailableError: whether anything was done is unknown; repeating is idempotent.
    """
    answers: list[Delivery | AxisError] = []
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
                moved = _move(request, current.get(request.delivery_id), kept, sealer, now)
            except AxisError as error:
                answers.append(error)
                continue
            delivery = moved.delivery
            current[delivery.id] = replace(current[delivery.id], delivery=delivery)
            if moved.entry is not None:
                entries.append(moved.entry)
            answers.append(delivery)
        append(connection, entries)
        changed = [
            found.delivery
            for key, found in current.items()
            if found.delivery != stored[key].delivery
        ]
        save_deliveries(connection, changed)
    for delivery in changed:
        _measure(delivery, now)
    return answers


def _move(
    request: StepRequest,
    found: DeliveryWithBody | None,
    kept: Collection[UUID],
    sealer: Sealer,
    now: datetime,
) -> Moved:
    """Take one step; ``kept``: refused deliveries whose package the system keeps for others."""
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


#: State after a step → name of the step in metrics.
_STEPS: Final = {State.FETCHED: "fetch", State.CONFIRMED: "confirm", State.REFUSED: "refuse"}


def _measure(delivery: Delivery, now: datetime) -> None:
    """Count a step that was recorded, and how long the delivery took."""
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
