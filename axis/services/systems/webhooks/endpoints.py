"""Set, show and remove the webhooks of systems, and repeat their notifications."""

from __future__ import annotations

from collections.abc import Collection
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.backoff import Health
from axis.directory.values import ReceivesBy
from axis.errors import AxisError
from axis.services.systems.webhooks.transport import demand_url
from axis.store import webhooks
from axis.store.engine import transaction
from axis.store.notifications import way_of_system
from axis.store.webhooks import Pushes, Webhook

__all__ = [
    "Webhook",
    "find_webhook",
    "remove_webhook",
    "repeat_notifications",
    "set_webhook",
    "show_webhook",
]


def set_webhook(engine: sa.Engine, system_id: str, url: str, *, by: str, now: datetime) -> None:
    """Set or replace the endpoint at which a system is notified of deliveries.

    Raises:
        AxisError: ``webhook.url``: the URL is not allowed.
        AxisError: ``system.unknown``: there is no such system.
        AxisError: ``webhook.way``: the system receives deliveries in another way.
        DatabaseUnavailableError: the database cannot be reached.
    """
    webhook = Webhook(system_id=system_id, url=demand_url(url), set_at=now, set_by=by)
    with transaction(engine) as connection:
        way = way_of_system(connection, system_id)
        if way is None:
            raise AxisError("system.unknown", system_id=system_id)
        if way is not ReceivesBy.WEBHOOK:
            raise AxisError("webhook.way", system_id=system_id, got=way.value)
        webhooks.set_webhook(connection, webhook)


def find_webhook(engine: sa.Engine, system_id: str) -> Webhook:
    """Return the webhook of a system.

    Raises:
        AxisError: ``webhook.unknown``: the system has no webhook.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return _find(connection, system_id)


def show_webhook(engine: sa.Engine, system_id: str) -> tuple[Webhook, Pushes, Health | None]:
    """Return the webhook of a system, its notifications, and its health after a failure.

    Raises:
        AxisError: ``webhook.unknown``: the system has no webhook.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return (
            _find(connection, system_id),
            webhooks.pushes_of(connection, system_id),
            webhooks.webhook_healths(connection).get(system_id),
        )


def repeat_notifications(
    engine: sa.Engine,
    system_id: str,
    *,
    since: datetime | None = None,
    delivery_ids: Collection[UUID] = (),
    now: datetime,
) -> int:
    """Notify a system again of the deliveries that it has not confirmed; return how many.

    ``since`` selects the deliveries routed from that time on, and ``delivery_ids`` selects
    individual deliveries.

    Raises:
        AxisError: ``webhook.unknown``: the system has no webhook.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        _find(connection, system_id)
        count = webhooks.replay_pushes(
            connection, system_id, at=now, since=since, delivery_ids=delivery_ids
        )
        # A request to repeat implies that the endpoint works again, so end its back-off.
        webhooks.recover_webhook(connection, system_id)
    return count


def remove_webhook(engine: sa.Engine, system_id: str) -> bool:
    """Remove the webhook of a system, leaving its deliveries pending; return whether it existed.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return webhooks.remove_webhook(connection, system_id)


def _find(connection: sa.Connection, system_id: str) -> Webhook:
    for webhook in webhooks.list_webhooks(connection):
        if webhook.system_id == system_id:
            return webhook
    raise AxisError("webhook.unknown", system_id=system_id)
