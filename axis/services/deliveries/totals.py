"""Count stuck deliveries by cause, system, office or province.

Every function raises ``DatabaseUnavailableError`` if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime
from enum import StrEnum
from typing import Final

import sqlalchemy as sa

from axis.delivery.causes import DELIVERY_CAUSES, WAITING_CAUSES, DeliveryCause, ResponsibleParty
from axis.delivery.operator_actions import OperatorAction
from axis.directory.snapshot import Directory
from axis.directory.values import ContactFact
from axis.services.deliveries.contacts import find_office_contact
from axis.services.deliveries.stuck import DeliveryFilter, build_report_filter
from axis.services.reports.locations import get_office_snapshot
from axis.settings import Settings
from axis.store.delivery_search import (
    DeliveryCount,
    count_by_cause,
    count_by_group,
    count_by_office,
    count_by_system,
    count_matching_deliveries,
)
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.pending_packages import PendingPackage, list_pending_packages

__all__ = [
    "SET_ASIDE_KEY",
    "DeliveryCount",
    "DeliveryGrouping",
    "StuckDeliveryGroup",
    "StuckDeliveryTotals",
    "count_stuck_deliveries",
    "expand_with_subordinates",
]


class DeliveryGrouping(StrEnum):
    """The attribute by which stuck deliveries are grouped."""

    CAUSE = "cause"
    SYSTEM = "system"
    OFFICE = "office"
    PROVINCE = "province"


#: The key of packages that were set aside by an internal error, before any delivery.
SET_ASIDE_KEY: Final = "set-aside"
_VALIDATION_FAILED_CAUSE: Final = DeliveryCause(
    owner=ResponsibleParty.OPERATOR,
    en="an internal error prevented the axis from validating the package",
    vi="Trục gặp lỗi khi kiểm tra gói tin",
    next_en="fix the problem reported by `axis doctor`, then run `axis requeue` to validate the "
    "packages again",
    next_vi="khắc phục lỗi do `axis doctor` báo, sau đó chạy `axis requeue` để kiểm tra lại các "
    "gói tin",
)

#: The recommended operator action for each cause that does not resolve itself.
_RECOMMENDED_ACTIONS: Final[Mapping[str, OperatorAction]] = {
    "divided": OperatorAction.REDIRECT,
    "rule": OperatorAction.REDIRECT,
    "no-successor": OperatorAction.REDIRECT,
    "not-taken": OperatorAction.RELEASE,
    "not-confirmed": OperatorAction.RELEASE,
    "by-operator": OperatorAction.RELEASE,
    "waits-routed": OperatorAction.RETRY,
    "waits-fetched": OperatorAction.RETRY,
    "waits-held": OperatorAction.RELEASE,
    "waits-parked": OperatorAction.RELEASE,
}


@dataclass(frozen=True, slots=True, kw_only=True)
class StuckDeliveryGroup:
    """A group of stuck deliveries with the same cause, system, office or province."""

    count: DeliveryCount
    code: str | None  #: of the cause, system, office or province; None if there is none
    name: str | None  #: of the system, office or province
    cause: DeliveryCause | None = None
    act: OperatorAction | None = None  #: the recommended operator action for the whole group
    contact: ContactFact | None = None  #: of the office, or of its nearest parent
    contact_of: str = ""  #: the name of the office that has the contact


@dataclass(frozen=True, slots=True, kw_only=True)
class StuckDeliveryTotals:
    """Groups of stuck deliveries, largest first, with their overall count."""

    groups: Sequence[StuckDeliveryGroup]
    all: DeliveryCount


def count_stuck_deliveries(
    engine: sa.Engine,
    chosen: DeliveryFilter,
    settings: Settings,
    by: DeliveryGrouping,
    *,
    now: datetime,
    directory: Directory | None = None,
    is_brief: bool = False,
) -> StuckDeliveryTotals:
    """Count the stuck deliveries that match a filter, by group.

    These are the deliveries that :func:`axis.services.deliveries.stuck.list_stuck_deliveries` would
    list. Groups are ordered by their number of deliveries, then of urgent deliveries, then by age.
    The directory is loaded if it is needed and the caller passes none. With ``is_brief``, a
    document in several groups counts several times in the total, which saves a query.
    """
    is_default = chosen == DeliveryFilter()
    chosen = build_report_filter(chosen, settings, now)
    with transaction(engine) as connection:
        total = None if is_brief else count_matching_deliveries(connection, chosen)
        if by is DeliveryGrouping.CAUSE:
            groups = [_build_cause_group(count) for count in count_by_cause(connection, chosen)]
            aside = (
                _build_failed_package_group(list_pending_packages(connection))
                if is_default
                else None
            )
            if aside is not None:
                groups.append(aside)
                total = total and _sum_counts([total, aside.count])
        else:
            directory = directory or load_directory(connection)
            groups = _build_directory_groups(connection, chosen, by, directory, now)
    total = total or _sum_counts([group.count for group in groups])
    return StuckDeliveryTotals(groups=sorted(groups, key=_get_group_sort_key), all=total)


def expand_with_subordinates(directory: Directory, office_ids: Collection[str]) -> tuple[str, ...]:
    """Return the given office ids plus those of all current and former subordinates."""
    found, new = set[str](), set(office_ids)
    while new:
        found |= new
        new = {
            child for office_id in new for child in directory.iter_all_children(office_id)
        } - found
    return tuple(sorted(found))


def _get_group_sort_key(group: StuckDeliveryGroup) -> tuple[int, int, float, str]:
    count = group.count
    oldest = count.oldest.timestamp() if count.oldest else 0.0
    return -count.deliveries, -count.urgent, oldest, group.code or ""


def _build_cause_group(count: DeliveryCount) -> StuckDeliveryGroup:
    key = count.key or ""
    return StuckDeliveryGroup(
        count=count,
        code=key,
        name=None,
        cause=DELIVERY_CAUSES.get(key) or WAITING_CAUSES.get(key),
        act=_RECOMMENDED_ACTIONS.get(key),
    )


def _build_failed_package_group(packages: Sequence[PendingPackage]) -> StuckDeliveryGroup | None:
    times = [package.notice.received_at for package in packages if package.cause is not None]
    if not times:
        return None
    count = DeliveryCount(
        key=SET_ASIDE_KEY, deliveries=len(times), documents=len(times), urgent=0, oldest=min(times)
    )
    return StuckDeliveryGroup(
        count=count, code=SET_ASIDE_KEY, name=None, cause=_VALIDATION_FAILED_CAUSE
    )


def _sum_counts(counts: Sequence[DeliveryCount]) -> DeliveryCount:
    return DeliveryCount(
        key=None,
        deliveries=sum(count.deliveries for count in counts),
        documents=sum(count.documents for count in counts),
        urgent=sum(count.urgent for count in counts),
        oldest=min((count.oldest for count in counts if count.oldest is not None), default=None),
    )


def _build_directory_groups(
    connection: sa.Connection,
    chosen: DeliveryFilter,
    by: DeliveryGrouping,
    directory: Directory,
    now: datetime,
) -> list[StuckDeliveryGroup]:
    """Count deliveries by system, office or province, using names from the directory."""
    if by is DeliveryGrouping.SYSTEM:
        return [
            _build_system_group(count, directory) for count in count_by_system(connection, chosen)
        ]
    offices = count_by_office(connection, chosen)
    places = {
        office_id: get_office_snapshot(directory, office_id, at=now)
        for count in offices
        if (office_id := count.key) is not None
    }
    if by is DeliveryGrouping.OFFICE:
        return [
            StuckDeliveryGroup(
                count=count,
                code=place.code or place.office_id,
                name=place.name,
                contact=contact,
                contact_of=get_office_snapshot(directory, contact.office_id, at=now).name
                if contact
                else "",
            )
            for count in offices
            for place in [places[count.key or ""]]
            for contact in [find_office_contact(directory, place, now)]
        ]
    names = {place.province: place.province_name for place in places.values()}
    provinces = {key: place.province for key, place in places.items() if place.province}
    return [
        StuckDeliveryGroup(count=count, code=count.key, name=names.get(count.key or ""))
        for count in count_by_group(connection, chosen, provinces)
    ]


def _build_system_group(count: DeliveryCount, directory: Directory) -> StuckDeliveryGroup:
    if count.cause is not None:
        return replace(_build_cause_group(replace(count, key=count.cause)), count=count, code=None)
    system = directory.get_system(count.key or "")
    return StuckDeliveryGroup(
        count=count,
        code=count.key,
        name=system.name if system else None,
        cause=DELIVERY_CAUSES["no-system"] if system and not system.connected else None,
    )
