"""Find late deliveries that need a reminder, and record the reminders sent."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.values import Delivery
from axis.delivery.transport.lanes import PriorityLane
from axis.store.bulk import build_upsert
from axis.store.deliveries import UNFINISHED_STATE_VALUES, build_registered_filter, row_to_delivery
from axis.store.tables.delivery import DELIVERY
from axis.store.tables.delivery_tracking import REMINDER


def lock_deliveries_to_remind(
    connection: sa.Connection, kind: str, lane: PriorityLane, *, before: datetime, limit: int
) -> list[Delivery]:
    """Lock and return the unfinished deliveries that are due for a reminder.

    A delivery is due if it was routed earlier than ``before`` and has no reminder of this kind yet.
    Reminders from before a delivery was resent are ignored. A delivery is skipped if its office has
    reported that it registered the document.
    """
    is_reminded = sa.exists().where(
        REMINDER.c.delivery_id == DELIVERY.c.id,
        REMINDER.c.kind == kind,
        REMINDER.c.at >= DELIVERY.c.routed_at,
    )
    query = (
        sa.select(DELIVERY)
        .where(
            DELIVERY.c.state.in_(UNFINISHED_STATE_VALUES),
            DELIVERY.c.lane == lane.value,
            DELIVERY.c.routed_at < before,
            ~build_registered_filter(),
            ~is_reminded,
        )
        .order_by(DELIVERY.c.routed_at, DELIVERY.c.id)
        .limit(limit)
        .with_for_update(skip_locked=True)
    )
    return [row_to_delivery(row) for row in connection.execute(query)]


def find_reminder_times(
    connection: sa.Connection, deliveries: Collection[UUID]
) -> dict[UUID, dict[str, datetime]]:
    """Return the reminder times for the given deliveries, by reminder kind."""
    found: dict[UUID, dict[str, datetime]] = {}
    query = sa.select(REMINDER).where(REMINDER.c.delivery_id.in_(list(deliveries)))
    for row in connection.execute(query):
        found.setdefault(row.delivery_id, {})[row.kind] = row.at
    return found


def save_reminders(
    connection: sa.Connection,
    reminders: Sequence[tuple[UUID, str]],
    *,
    kind: str,
    at: datetime,
) -> None:
    """Save reminders, replacing earlier reminders of the same kind.

    Each reminder is a (delivery ID, contact) pair.
    """
    if reminders:
        new = build_upsert(connection, REMINDER)
        connection.execute(
            new.on_conflict_do_update(
                index_elements=["delivery_id", "kind"],
                set_={"at": new.excluded.at, "contact": new.excluded.contact},
            ),
            [
                {"delivery_id": delivery_id, "kind": kind, "at": at, "contact": contact}
                for delivery_id, contact in reminders
            ],
        )
