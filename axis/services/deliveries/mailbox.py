"""Let a system list, fetch, confirm and refuse its deliveries.

A delivery stays in the mailbox until it is confirmed, because a fetch does not prove that the
system has stored the document. Fetch and confirm are idempotent.

All functions that read the database raise DatabaseUnavailableError if it cannot be reached.
"""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.errors import DeliveryUnknownError
from axis.delivery.lanes import Lane
from axis.delivery.states import Event as Step
from axis.delivery.transitions import move
from axis.delivery.values import Delivery, DeliveryWithBody, ListedDelivery
from axis.errors import AxisError
from axis.ledger.entry import Sealer
from axis.services.deliveries.mailbox_batch import BodyRequest, StepRequest, find_bodies, take_steps
from axis.store import notifications
from axis.store.bodies import Bodies
from axis.store.deliveries import (
    deliveries_with_bodies,
    delivery_for,
    mailbox,
    mailbox_after,
    save_deliveries,
)
from axis.store.directory import load_directory
from axis.store.engine import reading, transaction
from axis.store.ledger import append


def waiting(engine: sa.Engine, system_id: str, *, limit: int = 100) -> list[ListedDelivery]:
    """Return the pending deliveries of a system, express first and then oldest first."""
    with transaction(engine) as connection:
        return mailbox(connection, system_id, limit=limit)


def waiting_for_office(
    engine: sa.Engine, system_id: str, code: str, *, limit: int = 100, now: datetime
) -> list[ListedDelivery]:
    """Return a system's pending deliveries for one office, express deliveries first.

    Raises:
        OfficeUnknownError: no office has this code now.
    """
    with transaction(engine) as connection:
        office = load_directory(connection).office_with(code, now)
        return mailbox(connection, system_id, office_id=office.office_id, limit=limit)


def waiting_after(
    engine: sa.Engine,
    system_id: str,
    after: Mapping[Lane, tuple[datetime, UUID]],
    *,
    office_id: str | None = None,
    limit: int,
) -> list[ListedDelivery]:
    """Return the next page of pending deliveries for a system or one of its offices.

    ``after`` has ``routed_at`` and id of the last delivery of each lane on the earlier pages.
    """
    with reading(engine) as connection:
        return mailbox_after(connection, system_id, after, office_id=office_id, limit=limit)


def count_waiting(engine: sa.Engine, system_id: str) -> Mapping[str, int]:
    """Return the number of pending deliveries of a system, by message type."""
    with reading(engine) as connection:
        return notifications.count_waiting(connection, system_id)


def deliveries_between(engine: sa.Engine, system_id: str, first: UUID, last: UUID) -> list[UUID]:
    """Return up to two of a system's delivery ids in a range, to detect ambiguous ids."""
    with reading(engine) as connection:
        return notifications.deliveries_between(connection, system_id, first, last)


def show_delivery(engine: sa.Engine, *, delivery_id: UUID, system_id: str) -> DeliveryWithBody:
    """Return a delivery of a system in any state, with the digest of its package.

    Raises:
        DeliveryUnknownError: this system has no such delivery.
    """
    with reading(engine) as connection:
        return read_delivery(connection, delivery_id, system_id)


def fetch(
    engine: sa.Engine,
    bodies: Bodies,
    sealer: Sealer,
    *,
    delivery_id: UUID,
    system_id: str,
    now: datetime,
) -> tuple[Delivery, bytes]:
    """Record the fetch of a delivery, and return it with the bytes that its sender signed.

    Raises:
        DeliveryUnknownError: this system has no such delivery.
        DeliveryOverError: it was recalled, refused or redirected, or has ended in another way.
        TransitionRefusedError: it is held or parked.
        AxisError: ``delivery.purged``: it was confirmed long ago, and its bytes were removed.
        BodyMissingError, BodyCorruptError: the store is damaged; nothing is returned.
    """
    # 1. Read the bytes and check their digest, before the ledger records the fetch.
    [found] = find_bodies(engine, [BodyRequest(delivery_id=delivery_id, system_id=system_id)])
    if isinstance(found, AxisError):
        raise found
    body = bodies.read(found.digest)
    # 2. Record the fetch. If the response is lost after this, the system fetches again.
    request = StepRequest(delivery_id=delivery_id, system_id=system_id, step=Step.FETCH)
    return _take_step(engine, sealer, request, now), body


def confirm(
    engine: sa.Engine, sealer: Sealer, *, delivery_id: UUID, system_id: str, now: datetime
) -> Delivery:
    """Record that a system has stored a fetched package, which completes the delivery.

    Raises:
        DeliveryUnknownError: this system has no such delivery.
        DeliveryOverError: it has ended otherwise.
        TransitionRefusedError: it was not fetched.
    """
    request = StepRequest(delivery_id=delivery_id, system_id=system_id, step=Step.CONFIRM)
    return _take_step(engine, sealer, request, now)


def refuse(
    engine: sa.Engine,
    sealer: Sealer,
    *,
    delivery_id: UUID,
    system_id: str,
    why: str,
    now: datetime,
) -> Delivery:
    """Record that a system cannot accept a delivery.

    An office that refuses a document sends status 02 instead.

    Raises:
        DeliveryUnknownError: this system has no such delivery.
        DeliveryOverError: it has ended otherwise.
        TransitionRefusedError: it was confirmed.
        AxisError: ``delivery.copy``: the system has confirmed the same package for another office.
    """
    request = StepRequest(delivery_id=delivery_id, system_id=system_id, step=Step.REFUSE, why=why)
    return _take_step(engine, sealer, request, now)


def _take_step(engine: sa.Engine, sealer: Sealer, request: StepRequest, now: datetime) -> Delivery:
    [result] = take_steps(engine, sealer, [request], now=now)
    if isinstance(result, AxisError):
        raise result
    return result


def take_step(
    connection: sa.Connection,
    delivery: Delivery,
    step: Step,
    sealer: Sealer,
    *,
    now: datetime,
    digest: bytes | None = None,
    reason: str | None = None,
    why: str | None = None,
) -> Delivery:
    """Apply a state transition to a delivery and record it in the ledger, idempotently."""
    transition = move(
        delivery,
        step,
        sealer=sealer,
        now=now,
        body=digest,
        system=delivery.system_id,
        reason=reason,
        why=why,
    )
    if transition.entry is not None:
        append(connection, [transition.entry])
    if transition.delivery != delivery:
        save_deliveries(connection, [transition.delivery])
    return transition.delivery


def read_delivery(connection: sa.Connection, delivery_id: UUID, system_id: str) -> DeliveryWithBody:
    """Return a delivery of a system, without locking it.

    Raises:
        DeliveryUnknownError: this system has no such delivery.
    """
    found = deliveries_with_bodies(connection, [delivery_id]).get(delivery_id)
    if found is None or found.delivery.system_id != system_id:
        raise DeliveryUnknownError(delivery_id=str(delivery_id), system_id=system_id)
    return found


def find_delivery(
    connection: sa.Connection, delivery_id: UUID, system_id: str
) -> tuple[Delivery, bytes]:
    """Lock a system's delivery and return it with the digest of its package.

    Raises:
        DeliveryUnknownError: this system has no such delivery.
    """
    found = delivery_for(connection, delivery_id, system_id)
    if found is None:
        raise DeliveryUnknownError(delivery_id=str(delivery_id), system_id=system_id)
    return found
