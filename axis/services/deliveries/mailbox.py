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
from axis.delivery.events import MailboxStep, process_event
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.values import Delivery, DeliveryWithBody, ListedDelivery
from axis.delivery.selection import Selection
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryEvent
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.deliveries.mailbox_batch import (
    DeliveryBodyRequest,
    DeliveryStepRequest,
    apply_step_requests,
    find_delivery_bodies,
)
from axis.store import notifications
from axis.store.bodies import BodyStore
from axis.store.deliveries import find_deliveries_with_bodies, lock_delivery_with_digest
from axis.store.delivery_changes import save_changes
from axis.store.engine import open_read_connection, transaction
from axis.store.mailbox import select_confirmed_page, select_mailbox, select_mailbox_page


def list_pending_deliveries(
    engine: sa.Engine,
    system_id: str,
    *,
    limit: int | None = 100,
    selection: Selection | None = None,
) -> list[ListedDelivery]:
    """Return a system's pending deliveries, ordered by priority and then oldest first."""
    with transaction(engine) as connection:
        return select_mailbox(connection, system_id, limit=limit, selection=selection)


def list_pending_page(
    engine: sa.Engine,
    system_id: str,
    after: Mapping[PriorityLane, tuple[datetime, UUID]],
    *,
    office_id: str | None = None,
    limit: int,
) -> list[ListedDelivery]:
    """Return the next page of pending deliveries for a system or one of its offices.

    ``after`` has ``routed_at`` and id of the last delivery of each lane on the earlier pages.
    """
    with open_read_connection(engine) as connection:
        return select_mailbox_page(connection, system_id, after, office_id=office_id, limit=limit)


def list_confirmed_page(
    engine: sa.Engine, system_id: str, since: datetime, after: tuple[datetime, UUID], limit: int
) -> list[ListedDelivery]:
    """Return the next page of the deliveries that a system has confirmed since a time."""
    with open_read_connection(engine) as connection:
        return select_confirmed_page(connection, system_id, since, after, limit)


def count_pending_deliveries(engine: sa.Engine, system_id: str) -> Mapping[str, int]:
    """Count a system's pending deliveries by message type."""
    with open_read_connection(engine) as connection:
        return notifications.count_open_by_type(connection, system_id)


def find_delivery_ids_in_range(
    engine: sa.Engine, system_id: str, first: UUID, last: UUID
) -> list[UUID]:
    """Return at most two of a system's delivery ids that lie within a range.

    Two results mean that an abbreviated id is ambiguous.
    """
    with open_read_connection(engine) as connection:
        return notifications.select_delivery_ids_in_range(connection, system_id, first, last)


def get_delivery(engine: sa.Engine, *, delivery_id: UUID, system_id: str) -> DeliveryWithBody:
    """Return a system's delivery and its package digest, whatever the delivery's state.

    Raises:
        DeliveryUnknownError: this system has no such delivery.
    """
    with open_read_connection(engine) as connection:
        return read_delivery(connection, delivery_id, system_id)


def fetch_delivery(
    engine: sa.Engine,
    bodies: BodyStore,
    sealer: EntrySealer,
    *,
    delivery_id: UUID,
    system_id: str,
    now: datetime,
) -> tuple[Delivery, bytes]:
    """Mark a delivery as fetched and return it with the original signed package.

    Raises:
        DeliveryUnknownError: this system has no such delivery.
        DeliveryEndedError: it was recalled, refused or redirected, or has ended in another way.
        TransitionRefusedError: it is held or parked.
        AxisError: ``delivery.purged``: it was confirmed long ago, and its bytes were removed.
        BodyMissingError, BodyCorruptError: the store is damaged; nothing is returned.
    """
    # 1. Read the bytes and check their digest, before the ledger records the fetch.
    [found] = find_delivery_bodies(
        engine, [DeliveryBodyRequest(delivery_id=delivery_id, system_id=system_id)], now=now
    )
    if isinstance(found, AxisError):
        raise found
    body = bodies.read(found.digest)
    # 2. Record the fetch. If the response is lost after this, the system fetches again.
    request = DeliveryStepRequest(
        delivery_id=delivery_id, system_id=system_id, step=DeliveryEvent.FETCH, is_download=True
    )
    return _apply_step_request(engine, sealer, request, now), body


def confirm_delivery(
    engine: sa.Engine, sealer: EntrySealer, *, delivery_id: UUID, system_id: str, now: datetime
) -> Delivery:
    """Complete a delivery by recording that the receiving system has stored the package.

    Raises:
        DeliveryUnknownError: this system has no such delivery.
        DeliveryEndedError: it has ended otherwise.
        TransitionRefusedError: it was not fetched.
    """
    request = DeliveryStepRequest(
        delivery_id=delivery_id, system_id=system_id, step=DeliveryEvent.CONFIRM
    )
    return _apply_step_request(engine, sealer, request, now)


def refuse_delivery(
    engine: sa.Engine,
    sealer: EntrySealer,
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
        DeliveryEndedError: it has ended otherwise.
        TransitionRefusedError: it was confirmed.
        AxisError: ``delivery.copy``: the system has confirmed the same package for another office.
    """
    request = DeliveryStepRequest(
        delivery_id=delivery_id, system_id=system_id, step=DeliveryEvent.REFUSE, why=why
    )
    return _apply_step_request(engine, sealer, request, now)


def _apply_step_request(
    engine: sa.Engine, sealer: EntrySealer, request: DeliveryStepRequest, now: datetime
) -> Delivery:
    [result] = apply_step_requests(engine, sealer, [request], now=now)
    if isinstance(result, AxisError):
        raise result
    return result


def apply_delivery_step(
    connection: sa.Connection,
    delivery: Delivery,
    step: DeliveryEvent,
    sealer: EntrySealer,
    *,
    now: datetime,
    digest: bytes | None = None,
    reason: str | None = None,
    why: str | None = None,
) -> Delivery:
    """Apply a state transition to a delivery and record it in the ledger.

    The operation is idempotent.
    """
    documents = DocumentSet(sealer)
    documents.load_deliveries([delivery])
    done = process_event(documents, MailboxStep(delivery.id, step, digest, reason, why), now)
    save_changes(connection, documents.changes)
    return done


def read_delivery(connection: sa.Connection, delivery_id: UUID, system_id: str) -> DeliveryWithBody:
    """Return a system's delivery without locking it.

    Raises:
        DeliveryUnknownError: this system has no such delivery.
    """
    found = find_deliveries_with_bodies(connection, [delivery_id]).get(delivery_id)
    if found is None or found.delivery.system_id != system_id:
        raise DeliveryUnknownError(delivery_id=str(delivery_id), system_id=system_id)
    return found


def lock_system_delivery(
    connection: sa.Connection, delivery_id: UUID, system_id: str
) -> tuple[Delivery, bytes]:
    """Lock a system's delivery and return it with its package digest.

    Raises:
        DeliveryUnknownError: this system has no such delivery.
    """
    found = lock_delivery_with_digest(connection, delivery_id, system_id)
    if found is None:
        raise DeliveryUnknownError(delivery_id=str(delivery_id), system_id=system_id)
    return found
