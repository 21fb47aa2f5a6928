"""Count stuck deliveries by cause, system, office or province.

Every function raises ``DatabaseUnavailableError`` if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from enum import StrEnum
from typing import Final

import sqlalchemy as sa

from axis.delivery.causes import CAUSES, WAITING, Cause, Owner
from axis.directory.snapshot import Directory
from axis.directory.values import ContactFact
from axis.services.deliveries.actions import Act
from axis.services.deliveries.contacts import contact_for
from axis.services.deliveries.stuck import Filter, in_need
from axis.services.reports.locations import place_of
from axis.settings import ClockSettings
from axis.store.delivery_search import (
    Count,
    count_all,
    count_by_cause,
    count_by_group,
    count_by_office,
    count_by_system,
)
from axis.store.directory import load_directory
from axis.store.engine import transaction
from axis.store.pending_packages import UnjudgedPackage, unjudged

__all__ = ["SET_ASIDE", "By", "Count", "Group", "Totals", "count_stuck", "offices_below"]


class By(StrEnum):
    """The attribute by which stuck deliveries are grouped."""

    CAUSE = "cause"
    SYSTEM = "system"
    OFFICE = "office"
    PROVINCE = "province"


#: The key of packages that were set aside by an internal error, before any delivery.
SET_ASIDE: Final = "set-aside"
_NOT_JUDGED: Final = Cause(
    owner=Owner.OPERATOR,
    en="the axis failed to judge the package",
    vi="trục gặp lỗi khi kiểm tra gói tin",
    next_en="mend the cause that `axis doctor` names, then have them judged again: axis requeue",
    next_vi="khắc phục lỗi mà `axis doctor` nêu, rồi cho kiểm tra lại: axis requeue",
)

#: The recommended operator action for each cause that does not resolve itself.
_ACTS: Final[Mapping[str, Act]] = {
    "divided": Act.REDIRECT,
    "rule": Act.REDIRECT,
    "no-successor": Act.REDIRECT,
    "not-taken": Act.RELEASE,
    "not-confirmed": Act.RELEASE,
    "by-operator": Act.RELEASE,
    "waits-routed": Act.RETRY,
    "waits-fetched": Act.RETRY,
    "waits-held": Act.RELEASE,
    "waits-parked": Act.RELEASE,
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Group:
    """A group of stuck deliveries with the same cause, system, office or province."""

    count: Count
    code: str | None  #: of the cause, system, office or province; None if there is none
    name: str | None  #: of the system, office or province
    cause: Cause | None = None
    act: Act | None = None  #: the recommended operator action for the whole group
    contact: ContactFact | None = None  #: of the office, or of its nearest parent
    contact_of: str = ""  #: the name of the office that has the contact


@dataclass(frozen=True, slots=True, kw_only=True)
class Totals:
    """Groups of stuck deliveries, largest first, with their overall count."""

    groups: Sequence[Group]
    all: Count


def count_stuck(
    engine: sa.Engine,
    chosen: Filter,
    clock: ClockSettings,
    by: By,
    *,
    now: datetime,
    directory: Directory | None = None,
    is_brief: bool = False,
) -> Totals:
    """Count the stuck deliveries that match a filter, by group.

    These are the deliveries that :func:`axis.services.deliveries.stuck.list_stuck` would list.
    Groups are ordered by their number of deliveries, then of urgent deliveries, then by age. The
    directory is loaded if it is needed and the caller passes none. With ``is_brief``, a document in
    several groups counts several times in the total, which saves a query.
    """
    is_default = not chosen.facts()
    if is_default:
        chosen = Filter(in_need=in_need(clock, now))
    with transaction(engine) as connection:
        total = None if is_brief else count_all(connection, chosen)
        if by is By.CAUSE:
            groups = [_of_cause(count) for count in count_by_cause(connection, chosen)]
            aside = _set_aside(unjudged(connection)) if is_default else None
            if aside is not None:
                groups.append(aside)
                total = total and _sum([total, aside.count])
        else:
            directory = directory or load_directory(connection)
            groups = _of_directory(connection, chosen, by, directory, now)
    total = total or _sum([group.count for group in groups])
    return Totals(groups=sorted(groups, key=_rank), all=total)


def offices_below(directory: Directory, office_ids: Collection[str]) -> tuple[str, ...]:
    """Return the ids of the given offices and of all their current or former subordinates."""
    found, new = set[str](), set(office_ids)
    while new:
        found |= new
        new = {child for office_id in new for child in directory.every_child(office_id)} - found
    return tuple(sorted(found))


def _rank(group: Group) -> tuple[int, int, float, str]:
    count = group.count
    oldest = count.oldest.timestamp() if count.oldest else 0.0
    return -count.deliveries, -count.urgent, oldest, group.code or ""


def _of_cause(count: Count) -> Group:
    key = count.key or ""
    return Group(
        count=count,
        code=key,
        name=None,
        cause=CAUSES.get(key) or WAITING.get(key),
        act=_ACTS.get(key),
    )


def _set_aside(packages: Sequence[UnjudgedPackage]) -> Group | None:
    times = [package.notice.received_at for package in packages if package.cause is not None]
    if not times:
        return None
    count = Count(
        key=SET_ASIDE, deliveries=len(times), documents=len(times), urgent=0, oldest=min(times)
    )
    return Group(count=count, code=SET_ASIDE, name=None, cause=_NOT_JUDGED)


def _sum(counts: Sequence[Count]) -> Count:
    return Count(
        key=None,
        deliveries=sum(count.deliveries for count in counts),
        documents=sum(count.documents for count in counts),
        urgent=sum(count.urgent for count in counts),
        oldest=min((count.oldest for count in counts if count.oldest is not None), default=None),
    )


def _of_directory(
    connection: sa.Connection, chosen: Filter, by: By, directory: Directory, now: datetime
) -> list[Group]:
    """Count deliveries by system, office or province, using names from the directory."""
    if by is By.SYSTEM:
        return [_of_system(count, directory) for count in count_by_system(connection, chosen)]
    offices = count_by_office(connection, chosen)
    places = {
        office_id: place_of(directory, office_id, at=now)
        for count in offices
        if (office_id := count.key) is not None
    }
    if by is By.OFFICE:
        return [
            Group(
                count=count,
                code=place.code or place.office_id,
                name=place.name,
                contact=contact,
                contact_of=place_of(directory, contact.office_id, at=now).name if contact else "",
            )
            for count in offices
            for place in [places[count.key or ""]]
            for contact in [contact_for(directory, place, now)]
        ]
    names = {place.province: place.province_name for place in places.values()}
    provinces = {key: place.province for key, place in places.items() if place.province}
    return [
        Group(count=count, code=count.key, name=names.get(count.key or ""))
        for count in count_by_group(connection, chosen, provinces)
    ]


def _of_system(count: Count, directory: Directory) -> Group:
    system = directory.system(count.key) if count.key else None
    is_disconnected = count.key is None or (system is not None and not system.connected)
    return Group(
        count=count,
        code=count.key,
        name=system.name if system else None,
        cause=CAUSES["no-system"] if is_disconnected else None,
    )
