"""Look up the code, level and province of an office in a reporting period.

For an office that closed within the period, the last known data is used. Each office therefore
belongs to one level and one province, and office counts add up to their totals.
"""

from __future__ import annotations

from collections.abc import Iterable
from datetime import date, datetime
from typing import Final, TypeVar

import msgspec

from axis.delivery.workdays import VIETNAM
from axis.directory.records import Record, code_at, in_force, name_at
from axis.directory.snapshot import Directory
from axis.directory.values import FOREVER, Level, ParentFact, StandingFact, State, micros, moment

#: Maximum number of ancestors. It ends the search if the data unexpectedly contains a cycle.
_HIGHEST: Final = 12

S = TypeVar("S", StandingFact, ParentFact)


class Place(msgspec.Struct, frozen=True, kw_only=True):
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


def place_of(directory: Directory, office_id: str, *, at: datetime) -> Place:
    """Return the details of an office at a given time, or its last known details before then.

    For an unknown office, only the id is set.
    """
    t = micros(at)
    record = directory.record(office_id)
    if record is None:
        return Place(office_id=office_id, code="", name=office_id, level="")
    status = _last(record.standings, t)
    end = status.end if status and status.end <= t else FOREVER
    then = min(t, end - 1)
    above = tuple(_above(directory, record, t))
    line = (
        record,
        *(parent for parent_id in above if (parent := directory.record(parent_id)) is not None),
    )
    # Use the highest ancestor, because a province's departments are on the provincial level too.
    provinces = [ancestor for ancestor in line if _level(ancestor, t) == Level.PROVINCIAL]
    province = provinces[-1] if provinces else None
    successor_ids = {
        fact.successor_id
        for fact in record.successions
        if fact.effective <= t and fact.successor_id not in (None, office_id)
    }
    ended = moment(end)
    return Place(
        office_id=office_id,
        code=code_at(record, then),
        name=name_at(record, then),
        level=_level(record, t),
        province_id=province.office_id if province else "",
        province=code_at(province, _while_it_stood(province, t)) if province else "",
        province_name=name_at(province, _while_it_stood(province, t)) if province else "",
        above=above,
        ended_on=ended.astimezone(VIETNAM).date() if ended is not None else None,
        successors=tuple(
            sorted(
                code_at(successor, t)
                for successor_id in successor_ids
                if (successor := directory.record(successor_id or "")) is not None
            )
        )
        if ended is not None
        else (),
    )


def lineage(directory: Directory, office_id: str) -> set[str]:
    """Return the ids of an office and all its successors, at any time."""
    offices, new = set[str](), {office_id}
    while new:
        offices |= new
        new = {
            fact.successor_id
            for known_id in new
            if (record := directory.record(known_id)) is not None
            for fact in record.successions
            if fact.successor_id is not None
        } - offices
    return offices


def _above(directory: Directory, record: Record, t: int) -> Iterable[str]:
    for _ in range(_HIGHEST):
        parent = _last(record.parents, t)
        parent_record = directory.record(parent.parent_id) if parent else None
        if parent_record is None:
            return
        yield parent_record.office_id
        record = parent_record


def _level(record: Record, t: int) -> str:
    status = _last(record.standings, t)
    return str(status.level) if status else ""


def _while_it_stood(record: Record, t: int) -> int:
    status = _last(record.standings, t)
    return min(t, status.end - 1) if status else t


def _last(facts: Iterable[S], t: int) -> S | None:
    """Return the directory fact in force at a time, or else the last earlier fact.

    Status facts with the state "closed" are ignored.
    """
    live: list[S] = [
        fact
        for fact in facts
        if not (isinstance(fact, StandingFact) and fact.state == State.CLOSED)
    ]
    fact = in_force(live, t)
    if fact is None:
        past = [fact for fact in live if fact.end <= t]
        fact = past[-1] if past else (live[0] if live else None)
    return fact
