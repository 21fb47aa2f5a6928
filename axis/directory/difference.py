"""List the changes in the directory between two points in time."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime

from axis.directory.records import (
    OfficeRecord,
    get_code_at,
    get_name_at,
    get_office_at,
    get_status_at,
)
from axis.directory.snapshot import Directory
from axis.directory.values import Office, OfficeState, to_micros

_OPERATING_STATES = (OfficeState.ACTIVE, OfficeState.SUSPENDED)


@dataclass(frozen=True, slots=True, kw_only=True)
class OfficeDifference:
    """One changed property of an office, with the old and the new value."""

    office_id: str
    what: str  #: founded, closed, name, code, parent, level or state
    code: str
    before: str | None
    after: str | None


def iter_differences(
    directory: Directory, old: datetime, new: datetime
) -> Iterator[OfficeDifference]:
    """Yield the changes to offices between two points in time, in directory order."""
    t, u = to_micros(old), to_micros(new)
    for record in directory.iter_records():
        if _has_changes_between(record, min(t, u), max(t, u)):
            yield from _iter_office_differences(directory, record, t, u)


def find_successor_chains(
    directory: Directory, record: OfficeRecord, at: datetime
) -> dict[str, list[str]]:
    """Return the active offices that ultimately succeed an office.

    Each one is returned with the chain of successions that leads to it.
    """
    t = to_micros(at)
    chains: dict[str, list[str]] = {}
    queue: list[tuple[OfficeRecord, list[str]]] = [(record, [])]
    seen = {record.office_id}
    while queue:
        current, chain = queue.pop(0)
        status = get_status_at(current, t)
        if chain and status is not None and status.state in _OPERATING_STATES:
            chains[current.office_id] = chain
            continue
        for fact in current.successions:
            successor = directory.get_record(fact.successor_id or "")
            if successor is None or fact.effective > t or successor.office_id in seen:
                continue
            seen.add(successor.office_id)
            queue.append((successor, [*chain, get_code_at(successor, t)]))
    return chains


def _has_changes_between(record: OfficeRecord, t: int, u: int) -> bool:
    return any(
        t < fact.start <= u or t < fact.end <= u
        for facts in (record.standings, record.names, record.codes, record.parents)
        for fact in facts
    )


def _iter_office_differences(
    directory: Directory, record: OfficeRecord, t: int, u: int
) -> Iterator[OfficeDifference]:
    old, new = _get_operating_office(record, t), _get_operating_office(record, u)
    code = get_code_at(record, u)
    if old is None or new is None:
        if new is not None:
            yield _build_difference(record, "founded", code, None, new.name)
        elif old is not None:
            yield _build_difference(
                record, "closed", old.code, old.name, _format_successor_codes(directory, record, u)
            )
        return
    if old.name != new.name:
        yield _build_difference(record, "name", code, old.name, new.name)
    if old.level != new.level:
        yield _build_difference(record, "level", code, old.level, new.level)
    if old.state != new.state:
        yield _build_difference(record, "state", code, old.state, new.state)
    if old.parent_id != new.parent_id:
        before, after = (
            _get_code_or_name(directory, old.parent_id, t),
            _get_code_or_name(directory, new.parent_id, u),
        )
        yield _build_difference(record, "parent", code, before, after)
    before_codes = {f.code for f in record.codes if f.start <= t < f.end}
    after_codes = {f.code for f in record.codes if f.start <= u < f.end}
    if before_codes != after_codes:
        removed = " ".join(sorted(before_codes - after_codes))
        added = " ".join(sorted(after_codes - before_codes))
        yield _build_difference(record, "code", code, removed or None, added or None)


def _get_operating_office(record: OfficeRecord, t: int) -> Office | None:
    status = get_status_at(record, t)
    is_operating = status is not None and status.state in _OPERATING_STATES
    return get_office_at(record, t) if is_operating else None


def _format_successor_codes(directory: Directory, record: OfficeRecord, u: int) -> str | None:
    successor_ids = [
        f.successor_id for f in record.successions if f.effective <= u and f.successor_id
    ]
    return (
        " ".join(
            filter(
                None,
                (_get_code_or_name(directory, successor_id, u) for successor_id in successor_ids),
            )
        )
        or None
    )


def _get_code_or_name(directory: Directory, office_id: str | None, t: int) -> str | None:
    record = directory.get_record(office_id) if office_id else None
    return (get_code_at(record, t) or get_name_at(record, t)) if record else None


def _build_difference(
    record: OfficeRecord, what: str, code: str, before: str | None, after: str | None
) -> OfficeDifference:
    return OfficeDifference(
        office_id=record.office_id, what=what, code=code, before=before, after=after
    )
