"""List the changes in the directory between two points in time."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from datetime import datetime

from axis.directory.records import Record, code_at, name_at, office_at, standing_at
from axis.directory.snapshot import Directory
from axis.directory.values import Office, State, micros

_WORKS = (State.ACTIVE, State.SUSPENDED)


@dataclass(frozen=True, slots=True, kw_only=True)
class Difference:
    """One changed property of an office, with the old and the new value."""

    office_id: str
    what: str  #: founded, closed, name, code, parent, level or state
    code: str
    before: str | None
    after: str | None


def differences(directory: Directory, old: datetime, new: datetime) -> Iterator[Difference]:
    """Yield the changes to offices between two points in time, in directory order."""
    t, u = micros(old), micros(new)
    for record in directory.records():
        if _touched(record, min(t, u), max(t, u)):
            yield from _changes_of(directory, record, t, u)


def successors_of(directory: Directory, record: Record, at: datetime) -> dict[str, list[str]]:
    """Return an office's final active successors, each with the chain that leads to it."""
    t = micros(at)
    chains: dict[str, list[str]] = {}
    queue: list[tuple[Record, list[str]]] = [(record, [])]
    seen = {record.office_id}
    while queue:
        current, chain = queue.pop(0)
        status = standing_at(current, t)
        if chain and status is not None and status.state in _WORKS:
            chains[current.office_id] = chain
            continue
        for fact in current.successions:
            successor = directory.record(fact.successor_id or "")
            if successor is None or fact.effective > t or successor.office_id in seen:
                continue
            seen.add(successor.office_id)
            queue.append((successor, [*chain, code_at(successor, t)]))
    return chains


def _touched(record: Record, t: int, u: int) -> bool:
    return any(
        t < fact.start <= u or t < fact.end <= u
        for facts in (record.standings, record.names, record.codes, record.parents)
        for fact in facts
    )


def _changes_of(directory: Directory, record: Record, t: int, u: int) -> Iterator[Difference]:
    old, new = _view(record, t), _view(record, u)
    code = code_at(record, u)
    if old is None or new is None:
        if new is not None:
            yield _difference(record, "founded", code, None, new.name)
        elif old is not None:
            yield _difference(
                record, "closed", old.code, old.name, _successor_codes(directory, record, u)
            )
        return
    if old.name != new.name:
        yield _difference(record, "name", code, old.name, new.name)
    if old.level != new.level:
        yield _difference(record, "level", code, old.level, new.level)
    if old.state != new.state:
        yield _difference(record, "state", code, old.state, new.state)
    if old.parent_id != new.parent_id:
        before, after = (
            _code(directory, old.parent_id, t),
            _code(directory, new.parent_id, u),
        )
        yield _difference(record, "parent", code, before, after)
    before_codes = {f.code for f in record.codes if f.start <= t < f.end}
    after_codes = {f.code for f in record.codes if f.start <= u < f.end}
    if before_codes != after_codes:
        removed = " ".join(sorted(before_codes - after_codes))
        added = " ".join(sorted(after_codes - before_codes))
        yield _difference(record, "code", code, removed or None, added or None)


def _view(record: Record, t: int) -> Office | None:
    status = standing_at(record, t)
    is_operating = status is not None and status.state in _WORKS
    return office_at(record, t) if is_operating else None


def _successor_codes(directory: Directory, record: Record, u: int) -> str | None:
    successor_ids = [
        f.successor_id for f in record.successions if f.effective <= u and f.successor_id
    ]
    return (
        " ".join(
            filter(None, (_code(directory, successor_id, u) for successor_id in successor_ids))
        )
        or None
    )


def _code(directory: Directory, office_id: str | None, t: int) -> str | None:
    record = directory.record(office_id) if office_id else None
    return (code_at(record, t) or name_at(record, t)) if record else None


def _difference(
    record: Record, what: str, code: str, before: str | None, after: str | None
) -> Difference:
    return Difference(office_id=record.office_id, what=what, code=code, before=before, after=after)
