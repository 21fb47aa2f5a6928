"""Set, show and remove the webhooks of systems, and repeat their notifications."""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.addresses import has_credentials
from axis.delivery.transport.backoff import NotificationHealth
from axis.directory.values import ReceiveMethod
from axis.errors import AxisError
from axis.services.systems.webhooks.addresses import validate_webhook_url
from axis.store import webhooks
from axis.store.engine import transaction
from axis.store.notifications import find_delivery_method
from axis.store.webhooks import WebhookPushSummary, WebhookRecord

__all__ = [
    "WebhookRecord",
    "find_webhook",
    "get_webhook_status",
    "remove_webhook",
    "repeat_notifications",
    "set_webhook",
]


def set_webhook(engine: sa.Engine, system_id: str, url: str, *, by: str, now: datetime) -> None:
    """Set or replace the endpoint at which a system is notified of deliveries.

    Raises:
        AxisError: ``webhook.url``: the URL is not allowed.
        AxisError: ``system.unknown``: there is no such system.
        AxisError: ``webhook.way``: the system receives deliveries in another way.
        DatabaseUnavailableError: the database cannot be reached.
    """
    webhook = WebhookRecord(
        system_id=system_id, url=validate_webhook_url(url), set_at=now, set_by=by
    )
    if has_credentials(url):  # an address that is already stored may have a password parameter
        raise AxisError("webhook.url", problem="admin.address-password", field="url")
    with transaction(engine) as connection:
        way = find_delivery_method(connection, system_id)
        if way is None:
            raise AxisError("system.unknown", system_id=system_id)
        if way is not ReceiveMethod.WEBHOOK:
            raise AxisError("webhook.way", system_id=system_id, got=way.value)
        webhooks.save_webhook(connection, webhook)


def find_webhook(engine: sa.Engine, system_id: str) -> WebhookRecord:
    """Return a system's webhook.

    Raises:
        AxisError: ``webhook.unknown``: the system has no webhook.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return _require_webhook(connection, system_id)


def get_webhook_status(
    engine: sa.Engine, system_id: str
) -> tuple[WebhookRecord, WebhookPushSummary, NotificationHealth | None]:
    """Return a system's webhook with its notification summary and health record.

    Raises:
        AxisError: ``webhook.unknown``: the system has no webhook.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return (
            _require_webhook(connection, system_id),
            webhooks.select_push_summary(connection, system_id),
            webhooks.list_webhook_health(connection).get(system_id),
        )


def repeat_notifications(
    engine: sa.Engine,
    system_id: str,
    *,
    since: datetime | None = None,
    delivery_ids: Collection[UUID] = (),
    now: datetime,
) -> int:
    """Requeue the notifications for a system's unconfirmed deliveries and return the count.

    ``since`` selects the deliveries routed from that time on, and ``delivery_ids`` selects
    individual deliveries.

    Raises:
        AxisError: ``webhook.unknown``: the system has no webhook.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        _require_webhook(connection, system_id)
        count = webhooks.requeue_webhook_pushes(
            connection, system_id, at=now, since=since, delivery_ids=delivery_ids
        )
        # A request to repeat implies that the endpoint works again, so end its back-off.
        webhooks.delete_webhook_health(connection, system_id)
    return count


def remove_webhook(engine: sa.Engine, system_id: str) -> bool:
    """Remove a system's webhook and return whether it existed.

    The system's deliveries remain pending.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return webhooks.delete_webhook(connection, system_id)


def _require_webhook(connection: sa.Connection, system_id: str) -> WebhookRecord:
    for webhook in webhooks.list_webhooks(connection):
        if webhook.system_id == system_id:
            return webhook
    raise AxisError("webhook.unknown", system_id=system_id)
