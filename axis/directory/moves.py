"""Read from the directory's history when an office has used the national axis directly."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from datetime import datetime, timedelta
from typing import Final

from axis.directory.snapshot import Directory
from axis.directory.values import from_micros, to_micros
from axis.errors import AxisError

#: An office's registration at the national axis may follow its assignment by this long.
REGISTRATION_PERIOD: Final = timedelta(days=30)


def find_last_time_outside(
    directory: Directory, office_ids: Iterable[str], links: Collection[str], now: datetime
) -> datetime | None:
    """Return when one of the offices was last assigned to a link: ``now``, its move, or None."""
    t = to_micros(now)
    ends = [
        min(fact.end, t)
        for record in filter(None, map(directory.get_record, office_ids))
        for fact in record.actings
        if fact.system_id in links and fact.start <= t
    ]
    return from_micros(max(ends)) if ends else None


def is_moving(
    directory: Directory, office_id: str, link_id: str, at: datetime, now: datetime
) -> bool:
    """Return whether an office's registration may have been elsewhere at a time, or since."""
    last = find_last_time_outside(directory, [office_id], [link_id], now)
    return last is not None and at <= last + REGISTRATION_PERIOD


def is_outside_code(directory: Directory, code: str, at: datetime) -> bool:
    """Return whether a code leads to a known office that another axis serves."""
    try:
        office_id = directory.resolve(code, at).office_id
    except AxisError:
        return False
    return is_outside_office(directory, office_id, at)


def is_outside_office(directory: Directory, office_id: str, at: datetime) -> bool:
    """Return whether another axis serves an office."""
    system = directory.get_office_system(office_id, at)
    return system is not None and directory.is_peer(system.system_id)


def has_moved_back(directory: Directory, code: str, now: datetime) -> bool:
    """Return whether a code belongs to an outside office that a local system has served."""
    office = directory.find(code, now)
    record = directory.get_record(office.office_id) if office else None
    actings, t = record.actings if record else (), to_micros(now)
    was_local = any(fact.start <= t and not directory.is_peer(fact.system_id) for fact in actings)
    return was_local and is_outside_code(directory, code, now)


def list_code_keys(directory: Directory, codes: Iterable[str], now: datetime) -> set[str]:
    """Return codes with the ids of their offices. Two codes of one office thus share a key."""
    keys = set(codes)
    return keys | {office.office_id for code in keys if (office := directory.find(code, now))}
