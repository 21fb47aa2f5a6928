"""Select the deliveries and unanswered requests that match an operator's filter."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass, replace
from datetime import datetime
from typing import Any
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.status_rules import (
    UNANSWERED_OUTCOMES,
    ChangeKind,
)
from axis.delivery.model.values import Delivery
from axis.delivery.transport.states import DeliveryState
from axis.store.deliveries import row_to_delivery
from axis.store.delivery_filter import (
    DeliveryFilter,
    build_delivery_conditions,
    build_open_failure_conditions,
    build_shared_conditions,
    build_unreported_filter,
)
from axis.store.packages import build_reference_filter
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import CHANGE_REQUEST
from axis.store.tables.documents import DOCUMENT_LINK
from axis.store.visibility import build_id_filter


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryMatch:
    """A delivery that matches a filter, with the identifiers of its document."""

    delivery: Delivery
    sign: str | None
    sender: str | None
    document_id: str | None
    kind: str | None = None
    status_code: str | None = None  #: the status code, if the package is a status
    subject: str | None = None
    weak: str | None = None  #: the weakness of the package's signature


def select_deliveries(
    connection: sa.Connection, chosen: DeliveryFilter, *, limit: int | None
) -> list[DeliveryMatch]:
    """Return up to ``limit`` deliveries that match a filter, oldest first.

    Without ``ids``, ``states`` and ``failures`` in the filter, only unfinished deliveries match.
    """
    query = (
        sa.select(DELIVERY, PACKAGE.c.sign, PACKAGE.c.sender, PACKAGE.c.document_id)
        .add_columns(PACKAGE.c.kind, PACKAGE.c.status_code.label("says"), PACKAGE.c.subject)
        .add_columns(PACKAGE.c.weak)
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .limit(limit)
    )
    c = DELIVERY.c
    queries = [query.where(*build_delivery_conditions(chosen)).order_by(c.routed_at, c.id)]
    # Sorting by an expression keeps SQLite from walking the index on routed_at to save the sort.
    routed_at = sa.func.coalesce(c.routed_at, c.ended_at)
    queries += [
        query.where(*conditions).order_by(routed_at, c.id)
        for conditions in build_open_failure_conditions(connection, chosen)
    ]
    matches = [
        DeliveryMatch(
            delivery=row_to_delivery(row),
            sign=row.sign,
            sender=row.sender,
            document_id=row.document_id,
            kind=row.kind,
            status_code=row.says,
            subject=row.subject,
            weak=row.weak,
        )
        for part in queries
        for row in connection.execute(part)
    ]
    return sorted(matches, key=lambda match: (match.delivery.routed_at, match.delivery.id))[:limit]


@dataclass(frozen=True, slots=True, kw_only=True)
class UnansweredRequest:
    """A recall, update or replacement that an office has to answer."""

    package_id: UUID  #: the change, or the status 13
    kind: ChangeKind
    asked_at: datetime
    office_id: str  #: the office that must answer
    target: DeliveryMatch  #: its copy of the document
    state: DeliveryState | None = None  #: of the change's own delivery to the office


def select_unanswered_requests(
    connection: sa.Connection, chosen: DeliveryFilter, *, limit: int | None
) -> list[UnansweredRequest]:
    """Return the oldest unanswered requests about the deliveries that match a filter.

    ``before`` refers to the time of the request. An office is listed once for each change.
    """
    request, c = CHANGE_REQUEST.c, DELIVERY.c
    plain = replace(chosen.selection, package_ids=None)
    conditions = build_shared_conditions(
        replace(chosen, before=None, document=None, selection=plain)
    )
    if chosen.before is not None:
        conditions.append(request.asked_at < chosen.before)
    if (ids := chosen.selection.package_ids) is not None:
        conditions.append(_build_request_filter(lambda column: build_id_filter(column, ids)))
    if chosen.document is not None:
        named = (
            sa.select(PACKAGE.c.id).where(build_reference_filter(chosen.document)).correlate(None)
        )
        conditions.append(_build_request_filter(lambda column: column.in_(named)))
    rank = sa.func.row_number().over(
        partition_by=(request.package_id, request.office_id), order_by=(c.routed_at, c.id)
    )
    # A request keeps the id of a redirected delivery, and is then made to the new recipient.
    first, moved, change = (DELIVERY.alias(name).c for name in ("first", "moved", "change"))
    replacement = sa.select(moved.id).where(
        moved.package_id == first.package_id,
        moved.office_id == request.office_id,
        moved.redirect_of.is_not(None),
    )
    is_redirected = first.state == DeliveryState.REDIRECTED.value
    current = sa.case((is_redirected, replacement.limit(1).scalar_subquery()))
    asked = (
        sa.select(request.package_id.label("change_id"), request.office_id.label("asked_id"))
        .add_columns(request.kind.label("asks"), request.asked_at, c.id.label("delivery_id"))
        .add_columns(rank.label("rank"))
        .join_from(CHANGE_REQUEST, first.id.table, first.id == request.delivery_id)
        .join(DELIVERY, c.id == sa.func.coalesce(current, first.id))
        .where(request.outcome.in_(sorted(map(str, UNANSWERED_OUTCOMES))), *conditions)
        .subquery()
    )
    query = (
        sa.select(asked, DELIVERY, PACKAGE.c.sign, PACKAGE.c.sender, PACKAGE.c.document_id)
        .add_columns(
            sa.select(change.state)
            .where(change.package_id == asked.c.change_id, change.office_id == asked.c.asked_id)
            .order_by(change.state == DeliveryState.REDIRECTED.value)
            .limit(1)
            .scalar_subquery()
            .label("change_state")
        )
        .join_from(asked, DELIVERY, c.id == asked.c.delivery_id)
        .join(PACKAGE, PACKAGE.c.id == c.package_id)
        .where(asked.c.rank == 1)
        .order_by(asked.c.asked_at, c.position, c.id)
    )
    return [
        UnansweredRequest(
            package_id=row.change_id,
            kind=ChangeKind(row.asks),
            asked_at=row.asked_at,
            office_id=row.asked_id,
            state=DeliveryState(row.change_state) if row.change_state else None,
            target=DeliveryMatch(
                delivery=row_to_delivery(row),
                sign=row.sign,
                sender=row.sender,
                document_id=row.document_id,
            ),
        )
        for row in connection.execute(query.limit(limit))
    ]


def find_unknown_delivery_ids(connection: sa.Connection, ids: Collection[UUID]) -> list[UUID]:
    """Return the given IDs that match no delivery."""
    found = set(connection.scalars(sa.select(DELIVERY.c.id).where(DELIVERY.c.id.in_(ids))))
    return [key for key in ids if key not in found]


def select_unreported_failures(connection: sa.Connection, ids: Collection[UUID]) -> set[UUID]:
    """Return those failed deliveries that have not been reported to their national senders."""
    query = sa.select(DELIVERY.c.id).where(
        build_id_filter(DELIVERY.c.id, ids), build_unreported_filter()
    )
    return set(connection.scalars(query)) if ids else set()


def _build_request_filter(
    is_chosen: Callable[[Any], sa.ColumnElement[bool]],
) -> sa.ColumnElement[bool]:
    """Build a condition for the requests that some packages make, or that concern them."""
    change, link = CHANGE_REQUEST.c.package_id, DOCUMENT_LINK.c
    # If this axis has not carried an office's copy, only the link leads to the document.
    linked = sa.select(link.package_id).where(is_chosen(link.document_id))
    is_unrecorded = (change == DELIVERY.c.package_id) & change.in_(linked)
    return is_chosen(change) | is_chosen(DELIVERY.c.package_id) | is_unrecorded
