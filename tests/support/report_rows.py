"""Documents, deliveries and statuses put into the records without a relay."""

from __future__ import annotations

import hashlib
from datetime import date, datetime
from itertools import count
from uuid import uuid5

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.delivery.model.ids import PACKAGE_ID_NAMESPACE, derive_delivery_id, derive_package_id
from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.store.deliveries import insert_deliveries
from axis.store.engine import transaction
from axis.store.packages import insert_answered_documents, insert_packages
from axis.store.tables.delivery import DELIVERY

NUMBERS = count(1)


def at(text: str) -> datetime:
    """``09 08:00`` of November 2026 in Vietnam."""
    return datetime.fromisoformat(f"2026-11-{text}").replace(tzinfo=VIETNAM_TIMEZONE)


def package(sender: str, when: datetime, **facts: object) -> Package:
    """A document that was accepted."""
    number = next(NUMBERS)
    digest = hashlib.sha256(str(number).encode()).digest()
    signed: date = facts.pop("signed", when.date())  # type: ignore[assignment]
    values: dict[str, object] = {
        "id": derive_package_id("s", digest),
        "system_id": "s",
        "digest": digest,
        "size_bytes": 10,
        "door": "test",
        "received_at": when,
        "decided_at": when,
        "accepted": True,
        "kind": "document",
        "document_id": f"G22,{signed:%Y/%m/%d},{number}/VPCP",
        "sender": "G22",
        "sender_office": sender,
        "business_type": 0,
        "priority": 0,
    }
    return Package(**(values | facts))  # type: ignore[arg-type]


def delivery(of: Package, to: str, position: int = 0, **facts: object) -> Delivery:
    """Its delivery to an office."""
    values: dict[str, object] = {
        "id": derive_delivery_id(of.id, to),
        "package_id": of.id,
        "position": position,
        "address": to,
        "office_id": to,
        "system_id": "t",
        "lane": PriorityLane.NORMAL,
        "state": DeliveryState.ROUTED,
        "held_reason": None,
        "routed_at": of.decided_at,
        "last_entry": uuid5(PACKAGE_ID_NAMESPACE, f"{of.id} {to}"),
    }
    if "confirmed_at" in facts:
        values["state"] = DeliveryState.CONFIRMED
    return Delivery(**(values | facts))  # type: ignore[arg-type]


def status(code: str, about: Delivery, when: datetime) -> Package:
    """What an office says about a delivery."""
    return package(
        about.office_id,
        when,
        kind="status",
        status_code=code,
        business_type=None,
        about_package_id=about.package_id,
        about_delivery_id=about.id,
    )


def keep(
    engine: sa.Engine,
    *rows: Package | Delivery,
    answers: dict[Package, str] | None = None,
) -> None:
    """Put rows into the records."""
    with transaction(engine) as connection:
        insert_packages(connection, [row for row in rows if isinstance(row, Package)])
        deliveries = [row for row in rows if isinstance(row, Delivery)]
        insert_deliveries(connection, deliveries)
        for delivery in deliveries:
            ends = {"confirmed_at": delivery.confirmed_at, "ended_at": delivery.ended_at}
            connection.execute(
                sa.update(DELIVERY).where(DELIVERY.c.id == delivery.id).values(**ends)
            )
        for row in rows:
            if (
                isinstance(row, Package)
                and row.accepted
                and "01" <= (row.status_code or "") <= "06"
            ):
                is_behind = sa.func.coalesce(DELIVERY.c.status_code, "") < row.status_code
                about = sa.update(DELIVERY).where(DELIVERY.c.id == row.about_delivery_id, is_behind)
                connection.execute(about.values(status_code=row.status_code))
        insert_answered_documents(
            connection,
            {package.id: [document_id] for package, document_id in (answers or {}).items()},
        )
