"""Query the deliveries that a receiving system can see."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from datetime import UTC, datetime
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.values import Delivery, ListedDelivery
from axis.delivery.selection import Selection
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.store.deliveries import OPEN_STATE_VALUES, row_to_delivery
from axis.store.selection import list_delivery_conditions
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.directory import SYSTEM_OFFICE
from axis.store.types import select_type_roles

#: The columns that :func:`row_to_listed_delivery` reads.
MAILBOX_COLUMNS = (
    DELIVERY,
    PACKAGE.c.digest,
    PACKAGE.c.size_bytes,
    PACKAGE.c.kind,
    PACKAGE.c.sender,
    PACKAGE.c.sign,
    PACKAGE.c.subject,
    PACKAGE.c.status_code.label("said_status"),
    PACKAGE.c.document_id,
    PACKAGE.c.earlier_package_id,
    PACKAGE.c.business_type,
    PACKAGE.c.weak,
)

_IS_ASSIGNMENT: Final = (
    SYSTEM_OFFICE.c.office_id == DELIVERY.c.office_id,
    SYSTEM_OFFICE.c.system_id == DELIVERY.c.system_id,
)
_NOW: Final[sa.BindParameter[datetime]] = sa.bindparam(
    "served_at", callable_=lambda: datetime.now(UTC), type_=SYSTEM_OFFICE.c.valid_to.type
)
#: Whether a delivery's system may see it. The scheduler moves a delivery some seconds after the
#: system has ceased to serve the office; until then, it may only finish what it has fetched.
IS_SERVED: Final = sa.or_(
    sa.and_(DELIVERY.c.fetched_at.is_not(None), DELIVERY.c.confirmed_at.is_(None)),
    sa.select(sa.true())
    .where(*_IS_ASSIGNMENT, SYSTEM_OFFICE.c.until_version.is_(None))
    .where(sa.or_(SYSTEM_OFFICE.c.valid_to.is_(None), SYSTEM_OFFICE.c.valid_to > _NOW))
    .limit(sa.literal_column("1"))
    .scalar_subquery()
    .is_not(None),
    ~sa.exists().where(*_IS_ASSIGNMENT),
)


def has_delivery(
    connection: sa.Connection, package_id: UUID, system_id: str, delivery_id: UUID | None
) -> bool:
    """Return whether a system has a certain delivery of a package, or else any."""
    c = DELIVERY.c
    query = sa.select(c.id).where(c.package_id == package_id, c.system_id == system_id).limit(1)
    return connection.scalar(query.where(c.id == delivery_id) if delivery_id else query) is not None


def select_mailbox(
    connection: sa.Connection,
    system_id: str,
    *,
    office_id: str | None = None,
    limit: int | None = 100,
    selection: Selection | None = None,
) -> list[ListedDelivery]:
    """Return a system's pending deliveries, ordered by priority and then by age."""
    query = _build_mailbox_query(system_id, office_id, limit)
    query = query.where(*list_delivery_conditions(selection)) if selection else query
    return [row_to_listed_delivery(row) for row in connection.execute(query)]


def select_mailbox_page(
    connection: sa.Connection,
    system_id: str,
    after: Mapping[PriorityLane, tuple[datetime, UUID]],
    *,
    office_id: str | None = None,
    limit: int = 100,
) -> list[ListedDelivery]:
    """Return the next page of a system's pending deliveries, given a cursor for each lane."""
    waiting: list[ListedDelivery] = []
    for lane in PriorityLane:
        query = _build_mailbox_query(system_id, office_id, limit - len(waiting)).where(
            DELIVERY.c.lane == lane.value
        )
        if lane in after:
            at, delivery_id = after[lane]
            bounds = (
                sa.literal(at, DELIVERY.c.routed_at.type),
                sa.literal(delivery_id, DELIVERY.c.id.type),
            )
            query = query.where(sa.tuple_(DELIVERY.c.routed_at, DELIVERY.c.id) > sa.tuple_(*bounds))
        waiting += [row_to_listed_delivery(row) for row in connection.execute(query)]
        if len(waiting) >= limit:
            break
    return waiting


def select_confirmed_page(
    connection: sa.Connection,
    system_id: str,
    since: datetime,
    after: tuple[datetime, UUID],
    limit: int,
) -> list[ListedDelivery]:
    """Return the deliveries confirmed since a time, after a cursor of ``routed_at`` and id."""
    c = DELIVERY.c
    query = (
        sa.select(*MAILBOX_COLUMNS)
        .join(PACKAGE, PACKAGE.c.id == c.package_id)
        .where(c.system_id == system_id, c.state == DeliveryState.CONFIRMED.value, IS_SERVED)
        .where(c.confirmed_at >= since, c.routed_at >= after[0])
        .where(sa.or_(c.routed_at > after[0], c.id > after[1]))
        .order_by(c.routed_at, c.id)
    )
    return [row_to_listed_delivery(row) for row in connection.execute(query.limit(limit))]


def _build_mailbox_query(
    system_id: str, office_id: str | None, limit: int | None
) -> sa.Select[Any]:
    query = (
        sa.select(*MAILBOX_COLUMNS)
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(DELIVERY.c.system_id == system_id)
        .where(DELIVERY.c.state.in_(OPEN_STATE_VALUES), IS_SERVED)
        .order_by(DELIVERY.c.lane, DELIVERY.c.routed_at, DELIVERY.c.id)  # "express" < "normal"
        .limit(limit)
    )
    return query if office_id is None else query.where(DELIVERY.c.office_id == office_id)


def row_to_listed_delivery(row: sa.Row[Any]) -> ListedDelivery:
    """Convert a mailbox query row to a :class:`ListedDelivery`."""
    return ListedDelivery(
        delivery=row_to_delivery(row),
        digest=row.digest,
        size_bytes=row.size_bytes,
        kind=row.kind,
        sender=row.sender,
        sign=row.sign,
        subject=row.subject,
        status_code=row.said_status,
        document_id=row.document_id,
        earlier_package_id=row.earlier_package_id,
        business_type=row.business_type,
        weak=row.weak,
    )


_SELECT_UNSERVED: Final = sa.select(DELIVERY.c.id).where(
    DELIVERY.c.id.in_(sa.bindparam("ids", expanding=True)), ~IS_SERVED
)


def filter_unserved_deliveries(
    connection: sa.Connection, ids: Collection[UUID], *, now: datetime | None = None
) -> set[UUID]:
    """Return those of the deliveries whose system no longer serves the office."""
    values = {"ids": list(ids), "served_at": now or datetime.now(UTC)}
    return set(connection.scalars(_SELECT_UNSERVED, values)) if ids else set()


def list_system_deliveries(
    connection: sa.Connection, system_id: str, *, since: datetime | None, until: datetime | None
) -> list[sa.Row[Any]]:
    """Return the document deliveries routed to a system during a period, oldest first."""
    query = (
        sa.select(
            DELIVERY.c.id,
            PACKAGE.c.digest,
            PACKAGE.c.document_id,
            PACKAGE.c.sign,
            DELIVERY.c.address,
            DELIVERY.c.state,
        )
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(
            DELIVERY.c.system_id == system_id,
            PACKAGE.c.kind.in_(select_type_roles(connection).letters),
        )
        .order_by(DELIVERY.c.routed_at, DELIVERY.c.id)
    )
    if since is not None:
        query = query.where(DELIVERY.c.routed_at >= since)
    if until is not None:
        query = query.where(DELIVERY.c.routed_at < until)
    return list(connection.execute(query))


def find_confirmed_copies(connection: sa.Connection, deliveries: Collection[Delivery]) -> set[UUID]:
    """Return the IDs of the deliveries whose package the receiving system already has.

    This is the case if the system has confirmed the same package for another office.
    """
    packages = {delivery.package_id for delivery in deliveries}
    if not packages:
        return set()
    c = DELIVERY.c
    systems = {delivery.system_id for delivery in deliveries}
    query = sa.select(c.id, c.package_id, c.system_id).where(c.system_id.in_(systems))
    rows = connection.execute(
        query.where(c.package_id.in_(packages), c.state == DeliveryState.CONFIRMED.value)
    )
    kept = [tuple(row) for row in rows]
    return {
        delivery.id
        for delivery in deliveries
        for key, package_id, system_id in kept
        if (package_id, system_id) == (delivery.package_id, delivery.system_id)
        and key != delivery.id
    }
