"""Count stuck deliveries by cause, system, office or province.

Every function raises ``DatabaseUnavailableError`` if the database cannot be reached.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from enum import StrEnum
from typing import Final

import sqlalchemy as sa

from axis.delivery.transport.causes import (
    DELIVERY_CAUSES,
    UNROUTED_CAUSES,
    WAITING_CAUSES,
    DeliveryCause,
    UnroutedCause,
)
from axis.delivery.transport.states import OperatorAction
from axis.directory.selection import expand_with_subordinates
from axis.directory.snapshot import Directory
from axis.directory.values import ContactFact
from axis.services.deliveries.stuck import (
    DeliveryFilter,
    add_changes,
    build_report_filter,
    select_unrouted,
)
from axis.services.offices.locations import find_office_contact, get_office_snapshot
from axis.services.search.unrouted import UnroutedPackage
from axis.settings import Settings
from axis.store.delivery_counts import (
    DeliveryCount,
    count_by_cause,
    count_by_group,
    count_by_office,
    count_by_system,
    count_matching_deliveries,
)
from axis.store.directory import load_directory
from axis.store.engine import transaction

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
SET_ASIDE_KEY: Final = UnroutedCause.SET_ASIDE.value

#: The recommended operator action for each cause that does not resolve itself.
_RECOMMENDED_ACTIONS: Final[Mapping[str, OperatorAction]] = {
    "divided": OperatorAction.REDIRECT,
    "rule": OperatorAction.REDIRECT,
    "no-successor": OperatorAction.REDIRECT,
    "not-taken": OperatorAction.RELEASE,
    "not-confirmed": OperatorAction.RELEASE,
    "by-operator": OperatorAction.RELEASE,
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
    unrouted: Sequence[UnroutedPackage] = (),
) -> StuckDeliveryTotals:
    """Count the stuck deliveries that match a filter, by group.

    These are the deliveries that :func:`axis.services.deliveries.stuck.list_stuck_deliveries` would
    list. Groups are ordered by their number of deliveries, then of urgent deliveries, then by age.
    The directory is loaded if it is needed and the caller passes none. With ``is_brief``, a
    document in several groups counts several times in the total, which saves a query.
    Each selected recipient of the ``unrouted`` packages counts as a delivery.
    """
    waiting = select_unrouted(unrouted, chosen)
    chosen = build_report_filter(chosen, settings, now)
    with transaction(engine) as connection:
        chosen = add_changes(connection, chosen)
        total = None if is_brief else count_matching_deliveries(connection, chosen)
        if by is DeliveryGrouping.CAUSE:
            own = _count_unrouted(waiting, now, lambda each, _: each.cause.value)
            groups = list(map(_build_cause_group, (*count_by_cause(connection, chosen), *own)))
        else:
            directory = directory or load_directory(connection)
            groups = _build_directory_groups(connection, chosen, by, directory, waiting, now=now)
    whole = [total, *_count_unrouted(waiting, now, lambda *_: "")] if total else None
    total = _sum_counts(whole or [group.count for group in groups])
    return StuckDeliveryTotals(groups=sorted(groups, key=_get_group_sort_key), all=total)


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
        cause=DELIVERY_CAUSES.get(key) or WAITING_CAUSES.get(key) or UNROUTED_CAUSES.get(key),
        act=_RECOMMENDED_ACTIONS.get(key),
    )


def _count_unrouted(
    unrouted: Sequence[UnroutedPackage],
    now: datetime,
    get_key: Callable[[UnroutedPackage, str], str | None],
) -> list[DeliveryCount]:
    """Count recipients by a key. Those without a key are counted by their cause."""
    return _merge_counts(
        DeliveryCount(
            key=key,
            deliveries=count,
            documents=1,
            urgent=count if each.package.priority else 0,
            oldest=each.since,
            new=count if now - each.since < timedelta(days=1) else 0,
            cause=each.cause.value if key is None else None,
        )
        for each in unrouted
        for key, count in Counter(get_key(each, code) for code in each.recipients or [""]).items()
    )


def _merge_counts(counts: Iterable[DeliveryCount]) -> list[DeliveryCount]:
    groups: dict[tuple[str | None, str | None], list[DeliveryCount]] = {}
    for count in counts:
        groups.setdefault((count.key, count.cause), []).append(count)
    return [replace(_sum_counts(same), key=key, cause=c) for (key, c), same in groups.items()]


def _sum_counts(counts: Sequence[DeliveryCount]) -> DeliveryCount:
    return DeliveryCount(
        key=None,
        deliveries=sum(count.deliveries for count in counts),
        documents=sum(count.documents for count in counts),
        urgent=sum(count.urgent for count in counts),
        new=sum(count.new for count in counts),
        oldest=min((count.oldest for count in counts if count.oldest is not None), default=None),
    )


def _build_directory_groups(
    connection: sa.Connection,
    chosen: DeliveryFilter,
    by: DeliveryGrouping,
    directory: Directory,
    unrouted: Sequence[UnroutedPackage],
    *,
    now: datetime,
) -> list[StuckDeliveryGroup]:
    """Count deliveries by system, office or province, using names from the directory."""
    if by is DeliveryGrouping.SYSTEM:
        counts = count_by_system(connection, chosen)
        counts += _count_unrouted(unrouted, now, lambda *_: None)
        return [_build_system_group(count, directory) for count in counts]

    def find_office(_: UnroutedPackage, code: str) -> str | None:
        holders = directory.get_code_holders(code)
        return holders[-1].office_id if holders else None

    counts = count_by_office(connection, chosen) + _count_unrouted(unrouted, now, find_office)
    places = {c.key: get_office_snapshot(directory, c.key, at=now) for c in counts if c.key}
    others = [_build_system_group(count, directory) for count in counts if count.key is None]
    if by is DeliveryGrouping.OFFICE:
        return others + [
            StuckDeliveryGroup(
                count=count,
                code=place.code or place.office_id,
                name=place.name,
                contact=contact,
                contact_of=get_office_snapshot(directory, contact.office_id, at=now).name
                if contact
                else "",
            )
            for count in _merge_counts(counts)
            if (place := places.get(count.key or ""))
            for contact in [find_office_contact(directory, place, now)]
        ]
    names = {place.province: place.province_name for place in places.values()}
    provinces = {key: place.province for key, place in places.items() if place.province}

    def find_province(each: UnroutedPackage, code: str) -> str | None:
        office_id = find_office(each, code)
        return office_id and provinces.get(office_id, "")

    counts = count_by_group(connection, chosen, provinces)
    own = _count_unrouted(unrouted, now, find_province)
    counts += [replace(count, key=count.key or None) for count in own if count.key is not None]
    return others + [
        StuckDeliveryGroup(count=count, code=count.key, name=names.get(count.key or ""))
        for count in _merge_counts(counts)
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
