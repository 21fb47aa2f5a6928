"""Look up the systems that an API must notify, and their pending deliveries.

All functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.values import Delivery, ListedDelivery
from axis.directory.values import ReceivesBy
from axis.errors import AxisError
from axis.store import notifications
from axis.store.detached_attachments import PackagePart, parts_of_packages
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError

__all__ = ["DatabaseUnavailableError", "find_part", "still_waiting", "systems_by", "way_of_system"]


def systems_by(engine: sa.Engine, receives_by: ReceivesBy) -> frozenset[str]:
    """Return the ids of the systems that use a delivery method and are not closed."""
    with transaction(engine) as connection:
        return notifications.systems_receiving_by(connection, receives_by)


def way_of_system(engine: sa.Engine, system_id: str) -> ReceivesBy | None:
    """Return the delivery method of a system, or None if the system does not exist."""
    with transaction(engine) as connection:
        return notifications.way_of_system(connection, system_id)


def still_waiting(
    engine: sa.Engine, system_id: str, delivery_ids: Collection[UUID]
) -> Mapping[UUID, tuple[ListedDelivery, Sequence[PackagePart]]]:
    """Return the given deliveries that are still pending, with detached attachments."""
    with transaction(engine) as connection:
        pending = notifications.still_waiting(connection, system_id, delivery_ids)
        packages = {listed.delivery.package_id for listed in pending.values()}
        attachments = parts_of_packages(connection, packages)
    return {
        delivery_id: (listed, attachments.get(listed.delivery.package_id, ()))
        for delivery_id, listed in pending.items()
    }


def find_part(engine: sa.Engine, delivery: Delivery, content_id: str) -> PackagePart:
    """Return a detached attachment of a delivery by its content id.

    Raises:
        AxisError: ``part.unknown``: the delivery has no such attachment.
    """
    with transaction(engine) as connection:
        attachments = parts_of_packages(connection, [delivery.package_id])
    for attachment in attachments.get(delivery.package_id, ()):
        if attachment.content_id == content_id:
            return attachment
    raise AxisError("part.unknown", delivery_id=str(delivery.id), content_id=content_id[:64])
