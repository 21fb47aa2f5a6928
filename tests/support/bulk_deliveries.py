"""Inserts thousands of deliveries directly into the database, without a relay."""

from __future__ import annotations

import hashlib
from datetime import datetime
from uuid import uuid5

from axis.delivery.model.ids import PACKAGE_ID_NAMESPACE, derive_delivery_id, derive_package_id
from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.store.deliveries import insert_deliveries
from axis.store.engine import transaction
from axis.store.packages import insert_packages
from tests.support.documents import G22, H41
from tests.support.installation import Installation


def put(
    axis: Installation,
    count: int,
    *,
    at: datetime,
    system: str | None = "nghean",
    state: DeliveryState = DeliveryState.ROUTED,
    lane: PriorityLane = PriorityLane.NORMAL,
    address: str = H41,
    first: int = 0,
    held_reason: str | None = None,
) -> list[Delivery]:
    """Record packages with one delivery each and return the deliveries."""
    packages, deliveries = [], []
    for number in range(first, first + count):
        digest = hashlib.sha256(f"body {number}".encode()).digest()
        package_id = derive_package_id("vpcp", digest)
        packages.append(
            Package(
                id=package_id,
                system_id="vpcp",
                digest=digest,
                size_bytes=10,
                door="test",
                received_at=at,
                decided_at=at,
                accepted=True,
                kind="document",
                document_id=f"{G22},2015/09/30,{number}/VPCP-TTĐT",
                sign=f"{number}/VPCP-TTĐT",
                sender=G22,
                sender_office="office",
                business_type=0,
                priority=1 if lane is PriorityLane.EXPRESS else 0,
            )
        )
        deliveries.append(
            Delivery(
                id=derive_delivery_id(package_id, address),
                package_id=package_id,
                position=0,
                address=address,
                office_id="office",
                system_id=system,
                lane=lane,
                state=state,
                held_reason=held_reason,
                routed_at=at,
                last_entry=uuid5(PACKAGE_ID_NAMESPACE, str(number)),
            )
        )
    with transaction(axis.engine) as connection:
        insert_packages(connection, packages)
        insert_deliveries(connection, deliveries)
    return deliveries
