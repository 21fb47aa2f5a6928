"""The webhooks of systems, their pending notifications, and their health."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.values import ListedDelivery
from axis.delivery.transport.backoff import NotificationHealth
from axis.store.bulk import build_upsert
from axis.store.deliveries import OPEN_STATE_VALUES
from axis.store.notifications import filter_open_deliveries
from axis.store.scheduler import build_due_filter, build_elapsed_filter
from axis.store.tables.delivery import DELIVERY
from axis.store.tables.webhooks import WEBHOOK, WEBHOOK_HEALTH, WEBHOOK_PUSH

MIN_RENOTIFY_INTERVAL: Final = timedelta(minutes=5)


@dataclass(frozen=True, slots=True, kw_only=True)
class WebhookRecord:
    """The endpoint at which a system is notified of deliveries."""

    system_id: str
    url: str
    set_at: datetime
    set_by: str


@dataclass(frozen=True, slots=True, kw_only=True)
class WebhookPushSummary:
    """The counts and latest results of a system's webhook notifications."""

    waiting: int
    told: int
    last_told_at: datetime | None
    answer: str | None  #: the last response for a pending notification


def save_webhook(connection: sa.Connection, webhook: WebhookRecord) -> None:
    """Set or replace a system's webhook and reset its health record."""
    connection.execute(sa.delete(WEBHOOK).where(WEBHOOK.c.system_id == webhook.system_id))
    connection.execute(
        sa.insert(WEBHOOK).values(
            system_id=webhook.system_id,
            url=webhook.url,
            set_at=webhook.set_at,
            set_by=webhook.set_by,
        )
    )
    delete_webhook_health(connection, webhook.system_id)


def delete_webhook(connection: sa.Connection, system_id: str) -> bool:
    """Delete a system's webhook and its notifications.

    The result is False if the system has no webhook.
    """
    connection.execute(sa.delete(WEBHOOK_PUSH).where(WEBHOOK_PUSH.c.system_id == system_id))
    delete_webhook_health(connection, system_id)
    query = sa.delete(WEBHOOK).where(WEBHOOK.c.system_id == system_id)
    return bool(connection.execute(query).rowcount)


def list_webhooks(connection: sa.Connection) -> list[WebhookRecord]:
    """Return all webhooks."""
    query = sa.select(WEBHOOK).order_by(WEBHOOK.c.system_id)
    return [
        WebhookRecord(system_id=row.system_id, url=row.url, set_at=row.set_at, set_by=row.set_by)
        for row in connection.execute(query)
    ]


def save_webhook_pushes(
    connection: sa.Connection, system_id: str, delivery_ids: Collection[UUID], *, at: datetime
) -> None:
    """Queue webhook notifications for the given deliveries to a system.

    A notification that was already sent is repeated only if it is older than
    :data:`MIN_RENOTIFY_INTERVAL`.
    """
    if not delivery_ids:
        return
    rows = [_build_push_row(delivery_id, system_id, at) for delivery_id in delivery_ids]
    connection.execute(_build_push_insert(connection, rows))
    connection.execute(
        sa.update(WEBHOOK_PUSH)
        .where(
            WEBHOOK_PUSH.c.delivery_id.in_(delivery_ids),
            WEBHOOK_PUSH.c.system_id == system_id,
            WEBHOOK_PUSH.c.due_at.is_(None),
            # A late queue message must not repeat a notification; the scheduler repeats it later.
            sa.or_(
                WEBHOOK_PUSH.c.told_at.is_(None),  # it was parked before the endpoint was notified
                build_elapsed_filter(WEBHOOK_PUSH.c.told_at, at - MIN_RENOTIFY_INTERVAL, at),
            ),
        )
        .values(due_at=at, asked_at=at)
    )


def insert_missed_pushes(
    connection: sa.Connection, system_id: str, *, at: datetime, limit: int
) -> int:
    """Queue a webhook notification for each open delivery that has none yet.

    The result is the number of notifications queued.
    """
    known = sa.select(WEBHOOK_PUSH.c.delivery_id).where(WEBHOOK_PUSH.c.delivery_id == DELIVERY.c.id)
    query = (
        sa.select(DELIVERY.c.id)
        .where(DELIVERY.c.system_id == system_id, DELIVERY.c.state.in_(OPEN_STATE_VALUES))
        .where(~known.exists())
        .order_by(DELIVERY.c.lane, DELIVERY.c.routed_at)
        .limit(limit)
    )
    missed = list(connection.scalars(query))
    if missed:
        rows = [_build_push_row(delivery_id, system_id, at) for delivery_id in missed]
        connection.execute(_build_push_insert(connection, rows))
    return len(missed)


def delete_webhook_pushes(connection: sa.Connection, delivery_ids: Collection[UUID]) -> None:
    """Delete the webhook notifications for the given deliveries.

    The deliveries are then treated as new.
    """
    connection.execute(sa.delete(WEBHOOK_PUSH).where(WEBHOOK_PUSH.c.delivery_id.in_(delivery_ids)))


def claim_webhook_pushes(
    connection: sa.Connection, system_id: str, *, now: datetime, until: datetime, limit: int
) -> Sequence[ListedDelivery]:
    """Claim the due webhook notifications so that other senders skip them.

    The claim expires at ``until``, so after a crash the notifications become due again at that
    time. Deliveries that have ended in the meantime are omitted.
    """
    # The lock on the webhook serialises the claims of several webhook senders for this system.
    connection.execute(
        sa.select(WEBHOOK.c.system_id).where(WEBHOOK.c.system_id == system_id).with_for_update()
    )
    query = (
        sa.select(WEBHOOK_PUSH.c.delivery_id)
        .where(WEBHOOK_PUSH.c.system_id == system_id, build_due_filter(WEBHOOK_PUSH.c.due_at, now))
        .order_by(WEBHOOK_PUSH.c.due_at, WEBHOOK_PUSH.c.delivery_id)
        .limit(limit)
    )
    ids = list(connection.scalars(query))
    pending = filter_open_deliveries(connection, system_id, ids) if ids else {}
    ended = [delivery_id for delivery_id in ids if delivery_id not in pending]
    if ended:
        matches = WEBHOOK_PUSH.c.delivery_id.in_(ended)
        connection.execute(
            sa.update(WEBHOOK_PUSH).where(matches).values(due_at=None, answer="over")
        )
    if pending:
        matches = WEBHOOK_PUSH.c.delivery_id.in_(pending)
        connection.execute(sa.update(WEBHOOK_PUSH).where(matches).values(due_at=until))
    return [pending[delivery_id] for delivery_id in ids if delivery_id in pending]


def list_systems_with_due_pushes(connection: sa.Connection, *, now: datetime) -> list[str]:
    """Return the systems whose webhook has due notifications."""
    query = (
        sa.select(WEBHOOK_PUSH.c.system_id)
        .distinct()
        .join(WEBHOOK, WEBHOOK.c.system_id == WEBHOOK_PUSH.c.system_id)
        .where(build_due_filter(WEBHOOK_PUSH.c.due_at, now))
        .order_by(WEBHOOK_PUSH.c.system_id)
    )
    return list(connection.scalars(query))


def mark_pushes_delivered(
    connection: sa.Connection,
    delivery_ids: Collection[UUID],
    *,
    until: datetime,
    at: datetime,
    answer: str,
) -> None:
    """Mark the claimed deliveries as pushed to their webhook.

    ``until`` is the end of the claim. Deliveries that were requested or claimed again in the
    meantime stay due.
    """
    connection.execute(
        sa.update(WEBHOOK_PUSH)
        .where(WEBHOOK_PUSH.c.delivery_id.in_(delivery_ids))
        .values(
            due_at=sa.case((WEBHOOK_PUSH.c.due_at == until, None), else_=WEBHOOK_PUSH.c.due_at),
            told_at=at,
            answer=answer,
            tries=WEBHOOK_PUSH.c.tries + 1,
        )
    )


def mark_pushes_failed(
    connection: sa.Connection, delivery_ids: Collection[UUID], *, due: datetime, answer: str
) -> None:
    """Record that a webhook notification failed, and schedule a retry."""
    connection.execute(
        sa.update(WEBHOOK_PUSH)
        .where(WEBHOOK_PUSH.c.delivery_id.in_(delivery_ids))
        .values(due_at=due, answer=answer[:500], tries=WEBHOOK_PUSH.c.tries + 1)
    )


def requeue_webhook_pushes(
    connection: sa.Connection,
    system_id: str,
    *,
    at: datetime,
    since: datetime | None = None,
    delivery_ids: Collection[UUID] = (),
) -> int:
    """Requeue the webhook notifications for a system's unconfirmed deliveries.

    The result is the number of notifications requeued.
    """
    insert_missed_pushes(connection, system_id, at=at, limit=1_000_000)
    open_ = sa.select(DELIVERY.c.id).where(
        DELIVERY.c.system_id == system_id, DELIVERY.c.state.in_(OPEN_STATE_VALUES)
    )
    if since is not None:
        open_ = open_.where(DELIVERY.c.routed_at >= since)
    if delivery_ids:
        open_ = open_.where(DELIVERY.c.id.in_(delivery_ids))
    query = (
        sa.update(WEBHOOK_PUSH)
        .where(WEBHOOK_PUSH.c.system_id == system_id, WEBHOOK_PUSH.c.delivery_id.in_(open_))
        .values(due_at=at, asked_at=at)
    )
    return connection.execute(query).rowcount


def select_push_summary(connection: sa.Connection, system_id: str) -> WebhookPushSummary:
    """Return the counts and latest results of a system's webhook notifications."""
    matches = WEBHOOK_PUSH.c.system_id == system_id
    row = connection.execute(
        sa.select(
            sa.func.count(WEBHOOK_PUSH.c.due_at),
            sa.func.count(WEBHOOK_PUSH.c.told_at),
        ).where(matches)
    ).one()
    last = connection.scalar(
        sa.select(WEBHOOK_PUSH.c.told_at)
        .where(matches, WEBHOOK_PUSH.c.told_at.is_not(None))
        .order_by(WEBHOOK_PUSH.c.told_at.desc())
        .limit(1)
    )
    answer = connection.scalar(
        sa.select(WEBHOOK_PUSH.c.answer)
        .where(matches, WEBHOOK_PUSH.c.due_at.is_not(None), WEBHOOK_PUSH.c.answer.is_not(None))
        .limit(1)
    )
    return WebhookPushSummary(waiting=row[0], told=row[1], last_told_at=last, answer=answer)


def list_webhook_health(connection: sa.Connection) -> Mapping[str, NotificationHealth]:
    """Return the health record of every failing webhook, by system ID."""
    return {
        row.system_id: NotificationHealth(
            failures=row.failures, next_try_at=row.next_try_at, opened_at=row.opened_at
        )
        for row in connection.execute(sa.select(WEBHOOK_HEALTH))
    }


def save_webhook_health(
    connection: sa.Connection, system_id: str, health: NotificationHealth, reason: str
) -> None:
    """Record that a system's webhook endpoint failed."""
    delete_webhook_health(connection, system_id)
    connection.execute(
        sa.insert(WEBHOOK_HEALTH).values(
            system_id=system_id,
            failures=health.failures,
            next_try_at=health.next_try_at,
            opened_at=health.opened_at,
            reason=reason,
        )
    )


def delete_webhook_health(connection: sa.Connection, system_id: str) -> None:
    """Clear the failure record for a system's webhook."""
    query = sa.delete(WEBHOOK_HEALTH).where(WEBHOOK_HEALTH.c.system_id == system_id)
    connection.execute(query)


def _build_push_row(delivery_id: UUID, system_id: str, at: datetime) -> dict[str, Any]:
    return {
        "delivery_id": delivery_id,
        "system_id": system_id,
        "asked_at": at,
        "tries": 0,
        "due_at": at,
    }


def _build_push_insert(connection: sa.Connection, rows: Sequence[Mapping[str, Any]]) -> sa.Insert:
    """Build an INSERT statement for webhook notifications that skips existing rows.

    Another webhook sender may already have added them.
    """
    new: sa.Insert = build_upsert(connection, WEBHOOK_PUSH).values(rows).on_conflict_do_nothing()
    return new
