"""Look up the code, level and province of an office in a reporting period.

For an office that closed within the period, the last known data is used. Each office therefore
belongs to one level and one province, and office counts add up to their totals.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from datetime import date, datetime
from functools import cache, partial
from typing import Final, TypeVar

import msgspec

from axis import VIETNAM_TIMEZONE
from axis.directory.records import OfficeRecord, find_valid_fact, get_code_at, get_name_at
from axis.directory.snapshot import Directory
from axis.directory.values import (
    MAX_TIMESTAMP,
    ContactFact,
    OfficeLevel,
    OfficeState,
    ParentFact,
    StandingFact,
    from_micros,
    to_micros,
)

#: Maximum number of ancestors. It ends the search if the data unexpectedly contains a cycle.
_MAX_ANCESTORS: Final = 12

FactT = TypeVar("FactT", StandingFact, ParentFact)


class OfficeSnapshot(msgspec.Struct, frozen=True, kw_only=True):
    """The code, name, level and province that an office had in a reporting period."""

    office_id: str
    code: str
    name: str
    level: str
    province_id: str = ""  #: id of the office's province; empty if central or unknown
    province: str = ""  #: code of the province
    province_name: str = ""
    above: tuple[str, ...] = ()  #: ids of its parents, the nearest first
    ended_on: date | None = None  #: closing date, if it closed by the end of the period
    successors: tuple[str, ...] = msgspec.field(default=(), name="heirs")  #: office codes


def get_office_snapshot(directory: Directory, office_id: str, *, at: datetime) -> OfficeSnapshot:
    """Return an office's most recent details as of a given time.

    For an unknown office, only the id is set.
    """
    t = to_micros(at)
    record = directory.get_record(office_id)
    if record is None:
        return OfficeSnapshot(office_id=office_id, code="", name=office_id, level="")
    status = _find_latest_fact(record.standings, t)
    end = status.end if status and status.end <= t else MAX_TIMESTAMP
    then = min(t, end - 1)
    above = tuple(_iter_ancestor_ids(directory, record, t))
    line = (
        record,
        *(parent for parent_id in above if (parent := directory.get_record(parent_id)) is not None),
    )
    # Use the highest ancestor, because a province's departments are on the provincial level too.
    provinces = [ancestor for ancestor in line if _get_level(ancestor, t) == OfficeLevel.PROVINCIAL]
    province = provinces[-1] if provinces else None
    successor_ids = {
        fact.successor_id
        for fact in record.successions
        if fact.effective <= t and fact.successor_id not in (None, office_id)
    }
    ended = from_micros(end)
    return OfficeSnapshot(
        office_id=office_id,
        code=get_code_at(record, then),
        name=get_name_at(record, then),
        level=_get_level(record, t),
        province_id=province.office_id if province else "",
        province=get_code_at(province, _clamp_to_lifetime(province, t)) if province else "",
        province_name=get_name_at(province, _clamp_to_lifetime(province, t)) if province else "",
        above=above,
        ended_on=ended.astimezone(VIETNAM_TIMEZONE).date() if ended is not None else None,
        successors=tuple(
            sorted(
                get_code_at(successor, t)
                for successor_id in successor_ids
                if (successor := directory.get_record(successor_id or "")) is not None
            )
        )
        if ended is not None
        else (),
    )


def find_lineage_ids(directory: Directory, office_id: str) -> set[str]:
    """Return the ids of an office and all its direct and indirect successors."""
    offices, new = set[str](), {office_id}
    while new:
        offices |= new
        new = {
            fact.successor_id
            for known_id in new
            if (record := directory.get_record(known_id)) is not None
            for fact in record.successions
            if fact.successor_id is not None
        } - offices
    return offices


def make_lineage_lookup(directory: Directory) -> Callable[[str], set[str]]:
    """Return :func:`find_lineage_ids` for one directory, with a cache."""
    return cache(partial(find_lineage_ids, directory))


def _iter_ancestor_ids(directory: Directory, record: OfficeRecord, t: int) -> Iterable[str]:
    for _ in range(_MAX_ANCESTORS):
        parent = _find_latest_fact(record.parents, t)
        parent_record = directory.get_record(parent.parent_id) if parent else None
        if parent_record is None:
            return
        yield parent_record.office_id
        record = parent_record


def _get_level(record: OfficeRecord, t: int) -> str:
    status = _find_latest_fact(record.standings, t)
    return str(status.level) if status else ""


def _clamp_to_lifetime(record: OfficeRecord, t: int) -> int:
    status = _find_latest_fact(record.standings, t)
    return min(t, status.end - 1) if status else t


def _find_latest_fact(facts: Iterable[FactT], t: int) -> FactT | None:
    """Return the directory entry that is valid at a given time, or else the latest earlier one.

    Status facts with the state "closed" are ignored.
    """
    live: list[FactT] = [
        fact
        for fact in facts
        if not (isinstance(fact, StandingFact) and fact.state == OfficeState.CLOSED)
    ]
    fact = find_valid_fact(live, t)
    if fact is None:
        past = [fact for fact in live if fact.end <= t]
        fact = past[-1] if past else (live[0] if live else None)
    return fact


def find_office_contact(
    directory: Directory, place: OfficeSnapshot, at: datetime
) -> ContactFact | None:
    """Return an office's contact details, falling back to its nearest parent office."""
    for office_id in (place.office_id, *place.above):
        record = directory.get_record(office_id)
        contact = find_valid_fact(record.contacts, to_micros(at)) if record else None
        if contact is not None and (contact.phone or contact.email):
            return contact
    return None
