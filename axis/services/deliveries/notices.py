"""Look up the systems that an API must notify, and their pending deliveries.

All functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.values import Delivery, ListedDelivery
from axis.directory.values import ReceiveMethod
from axis.errors import AxisError
from axis.store import notifications
from axis.store.detached_attachments import PackageAttachmentRecord, select_detached_attachments
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError

__all__ = [
    "DatabaseUnavailableError",
    "filter_pending_deliveries",
    "get_delivery_attachment",
    "get_delivery_method",
    "list_systems_by_method",
]


def list_systems_by_method(engine: sa.Engine, receives_by: ReceiveMethod) -> frozenset[str]:
    """Return the ids of the systems that use a delivery method, excluding closed systems."""
    with transaction(engine) as connection:
        return notifications.select_systems_by_method(connection, receives_by)


def get_delivery_method(engine: sa.Engine, system_id: str) -> ReceiveMethod | None:
    """Return the delivery method of a system, or None if the system does not exist."""
    with transaction(engine) as connection:
        return notifications.find_delivery_method(connection, system_id)


def filter_pending_deliveries(
    engine: sa.Engine, system_id: str, delivery_ids: Collection[UUID]
) -> Mapping[UUID, tuple[ListedDelivery, Sequence[PackageAttachmentRecord]]]:
    """Return those of the given deliveries that are still pending.

    Each delivery is returned with its detached attachments.
    """
    with transaction(engine) as connection:
        pending = notifications.filter_open_deliveries(connection, system_id, delivery_ids)
        packages = {listed.delivery.package_id for listed in pending.values()}
        attachments = select_detached_attachments(connection, packages)
    return {
        delivery_id: (listed, attachments.get(listed.delivery.package_id, ()))
        for delivery_id, listed in pending.items()
    }


def get_delivery_attachment(
    engine: sa.Engine, delivery: Delivery, content_id: str
) -> PackageAttachmentRecord:
    """Look up one of a delivery's detached attachments by content id.

    Raises:
        AxisError: ``part.unknown``: the delivery has no such attachment.
    """
    with transaction(engine) as connection:
        attachments = select_detached_attachments(connection, [delivery.package_id])
    for attachment in attachments.get(delivery.package_id, ()):
        if attachment.content_id == content_id:
            return attachment
    raise AxisError("part.unknown", delivery_id=str(delivery.id), content_id=content_id[:64])
