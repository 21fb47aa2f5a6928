"""Find stuck deliveries for operators, and explain why they are not confirmed.

Every function raises ``DatabaseUnavailableError`` if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.values import Package
from axis.delivery.transport.backoff import NotificationHealth
from axis.delivery.transport.causes import FAILURE_CAUSES, DeliveryExplanation
from axis.delivery.transport.deadlines import DeliveryDeadlines, LateThresholds
from axis.delivery.transport.progress import DocumentProgress
from axis.directory.values import QUEUED_RECEIVE_METHODS
from axis.errors import AxisError, Lang
from axis.services.deliveries.unconfirmed import explain_unconfirmed_deliveries
from axis.services.packages.dossier_calls import list_refused_calls
from axis.services.search.unrouted import UnroutedPackage
from axis.settings import Settings
from axis.store.delivery_counts import count_unfinished_deliveries
from axis.store.delivery_filter import DeliveryFilter, FailureScope
from axis.store.delivery_search import (
    DeliveryMatch,
    UnansweredRequest,
    find_unknown_delivery_ids,
    select_deliveries,
    select_unanswered_requests,
)
from axis.store.directory import find_office_names
from axis.store.documents import find_related_ids
from axis.store.engine import transaction
from axis.store.notifications import count_open_deliveries
from axis.store.pending_packages import list_pending_packages
from axis.store.systems import find_systems, list_queue_health, list_queued_systems

__all__ = [
    "DeliveryFilter",
    "DeliveryMatch",
    "StuckDeliveryReport",
    "add_changes",
    "build_report_filter",
    "compute_late_thresholds",
    "count_unconfirmed_messages",
    "filter_polling_systems",
    "find_deliveries",
    "list_stuck_deliveries",
    "require_deliveries",
]

#: How long a failed delivery is reported as stuck after it has ended.
FAILURE_REPORT_PERIOD: Final = timedelta(days=7)


@dataclass(frozen=True, slots=True, kw_only=True)
class StuckDeliveryReport:
    """A report on the deliveries that need an operator's attention.

    If there are none, it gives the number of deliveries in transit.
    """

    deliveries: Sequence[DeliveryMatch]  #: the oldest first
    why: Mapping[UUID, DeliveryExplanation]  #: by delivery
    health: Mapping[str, NotificationHealth]  #: of the systems whose queues reject notices
    names: Mapping[str, str]  #: of the addressed offices, by code
    under_way: int
    oldest: datetime | None  #: when the oldest delivery in transit was routed
    refused_calls: Sequence[Package] = ()  #: Portal calls that were refused after their answer


def list_stuck_deliveries(
    engine: sa.Engine,
    chosen: DeliveryFilter,
    settings: Settings,
    *,
    now: datetime,
    lang: Lang,
    limit: int | None,
) -> StuckDeliveryReport:
    """Return up to ``limit`` unconfirmed deliveries that match a filter.

    See :func:`build_report_filter` for the deliveries that are selected.
    """
    is_default = chosen == DeliveryFilter()
    chosen = build_report_filter(chosen, settings, now)
    with transaction(engine) as connection:
        found = select_deliveries(connection, add_changes(connection, chosen), limit=limit)
        count, oldest = (
            (0, None) if found else count_unfinished_deliveries(connection, chosen.within)
        )
        health = list_queue_health(connection)
        names = find_office_names(connection, {match.delivery.address for match in found}, at=now)
        refused_calls = list_refused_calls(connection, now)[:limit] if is_default else []
    return StuckDeliveryReport(
        refused_calls=refused_calls,
        deliveries=found,
        why=explain_unconfirmed_deliveries(
            engine, [match.delivery for match in found], now=now, lang=lang
        ),
        health=health,
        names=names,
        under_way=count,
        oldest=oldest,
    )


def select_unrouted(
    unrouted: Iterable[UnroutedPackage], chosen: DeliveryFilter
) -> list[UnroutedPackage]:
    """Return the packages without deliveries that a filter would select, oldest first.

    An empty filter selects those that are held or set aside.
    """
    late, is_need = chosen.overdue, chosen.is_default or chosen.in_need
    is_named = chosen.selection.package_ids or chosen.causes
    return [
        narrowed
        for each in sorted(unrouted, key=lambda each: each.since)
        if (each.is_open or is_named) and not (chosen.ids or chosen.states)
        if chosen.package_id in (None, each.package.id)
        if not is_need or each.progress is DocumentProgress.STUCK
        if late is None or each.is_overdue(late)
        if chosen.before is None or each.since < chosen.before
        if (narrowed := each.narrow(chosen.selection, is_by_recipient=True))
    ]


def list_unanswered_requests(
    engine: sa.Engine, chosen: DeliveryFilter, *, now: datetime, limit: int | None
) -> tuple[list[UnansweredRequest], Mapping[str, str]]:
    """Return the oldest unanswered requests, and the names of the addressed offices by code."""
    with transaction(engine) as connection:
        found = select_unanswered_requests(connection, chosen, limit=limit)
        codes = {request.target.delivery.address for request in found}
        return found, find_office_names(connection, codes, at=now)


def build_report_filter(
    chosen: DeliveryFilter, settings: Settings, now: datetime
) -> DeliveryFilter:
    """Complete an operator's filter for listing or counting stuck deliveries.

    An empty filter selects the deliveries that are held, parked or overdue, or whose system's queue
    rejects notices. An overdue delivery is omitted if its office has registered the document.

    Deliveries that were refused or expired within ``FAILURE_REPORT_PERIOD``, or within a selected
    period, are added. Cancelled deliveries are added only for the cause ``given-up``. A failure
    that its national sender has not been told of is always added. A filter for one document
    selects all its failures, regardless of their age. Do not use the result to select deliveries
    for an action.
    """
    if chosen.is_default:
        chosen = replace(chosen, in_need=compute_late_thresholds(settings, now))
    has_states = chosen.states or chosen.selection.states or chosen.overdue
    if chosen.ids or has_states or (chosen.causes and chosen.causes.isdisjoint(FAILURE_CAUSES)):
        return chosen
    if chosen.document or chosen.package_id or chosen.selection.package_ids:
        return replace(chosen, failures=FailureScope(with_cancelled=True))
    since, clock = chosen.selection.since or now - FAILURE_REPORT_PERIOD, settings.clock
    lifetime = timedelta(days=max(clock.expire_express_days, clock.expire_normal_days))
    failures = FailureScope(
        ended_after=since,
        with_cancelled="given-up" in chosen.causes,
        with_unreported=True,
        # Only a delivery that has not expired can be cancelled. The factor allows for downtime.
        routed_after=since - 2 * lifetime,
    )
    return replace(chosen, failures=failures)


def add_changes(connection: sa.Connection, chosen: DeliveryFilter) -> DeliveryFilter:
    """Extend a filter for some documents to all their changes, including statuses 13."""
    if not (ids := chosen.selection.package_ids):
        return chosen
    related = ids | find_related_ids(connection, ids)
    return replace(chosen, selection=replace(chosen.selection, package_ids=related))


def compute_late_thresholds(settings: Settings, now: datetime) -> LateThresholds:
    """Return the cutoff times before which a pending delivery must be routed to be overdue."""
    return DeliveryDeadlines.from_settings(settings).compute_thresholds(now)


def find_deliveries(
    engine: sa.Engine, chosen: DeliveryFilter, *, limit: int | None
) -> list[DeliveryMatch]:
    """Return the deliveries that match a filter, oldest first."""
    with transaction(engine) as connection:
        return select_deliveries(connection, chosen, limit=limit)


def require_deliveries(engine: sa.Engine, ids: Collection[UUID]) -> None:
    """Raise an error unless all the given delivery ids exist.

    Raises:
        AxisError: ``delivery.no-id``: an id does not belong to any delivery.
    """
    with transaction(engine) as connection:
        for absent in find_unknown_delivery_ids(connection, ids):
            raise AxisError("delivery.no-id", given=str(absent))


def filter_polling_systems(engine: sa.Engine, system_ids: Collection[str]) -> list[str]:
    """Return those of the given systems that poll for deliveries.

    These systems receive no notifications.
    """
    with transaction(engine) as connection:
        systems = find_systems(connection, system_ids)
    return sorted(
        key for key, system in systems.items() if system.receives_by not in QUEUED_RECEIVE_METHODS
    )


def count_unconfirmed_messages(
    engine: sa.Engine, system_ids: Collection[str]
) -> tuple[Mapping[str, int], int]:
    """Count the deliveries and packages that a loss of RabbitMQ's data would affect.

    Return the number of unconfirmed deliveries of each system that has queues, and the number of
    pending packages that the systems sent. An empty ``system_ids`` selects all systems.

    Raises:
        AxisError: ``system.unknown``: there is no such system.
    """
    with transaction(engine) as connection:
        known = find_systems(connection, system_ids)
        for system_id in system_ids:
            if system_id not in known:
                raise AxisError("system.unknown", system_id=system_id)
        queued = list_queued_systems(connection)
        queued = queued & set(system_ids) if system_ids else queued
        counts = count_open_deliveries(connection, queued)
        packages = list_pending_packages(connection, systems=system_ids or None)
    return {system_id: counts.get(system_id, 0) for system_id in sorted(queued)}, len(packages)
