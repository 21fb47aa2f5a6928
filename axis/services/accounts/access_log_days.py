"""Record a daily digest of the access log in the ledger, and purge old entries.

The ledger entry of a day contains the number of its access log entries and their digest. Entries
are purged in whole days, and the ledger records each purge. A missing access log entry is therefore
either explained or detected.
"""

from __future__ import annotations

import hashlib
from collections.abc import Iterable, Iterator, Mapping
from datetime import UTC, date, datetime, time, timedelta
from typing import Final
from uuid import NAMESPACE_URL, uuid5

import sqlalchemy as sa

from axis.delivery.workdays import VIETNAM
from axis.ledger.canonical import encode_canonical
from axis.ledger.entry import Entry, Sealer, parse_leaf
from axis.ledger.events import Event
from axis.settings import RetentionSettings
from axis.store.access_log import (
    Reading,
    count_readings,
    first_reading,
    readings_between,
    remove_readings,
)
from axis.store.engine import transaction
from axis.store.ledger import append, entries_of

#: Used in place of a package id in the ledger entries about the access log.
READINGS_ID: Final = uuid5(NAMESPACE_URL, "urn:axis:readings")
#: How long after midnight an access of the previous day may still be recorded.
SETTLE: Final = timedelta(hours=1)


def close_days(engine: sa.Engine, sealer: Sealer, *, now: datetime) -> int:
    """Record the access log digest of each completed day, and return the number added.

    Raises:
        DatabaseUnavailableError: the next call records the remaining days.
    """
    today = (now - SETTLE).astimezone(VIETNAM).date()
    with transaction(engine) as connection:
        first = first_reading(connection)
        closed, _ = _recorded(connection)
    if closed:
        day = max(closed) + timedelta(days=1)
    elif first:
        day = first.astimezone(VIETNAM).date()
    else:
        return 0
    missing = [day + timedelta(days=more) for more in range((today - day).days)]
    for day in missing:
        with transaction(engine) as connection:
            count, digest = _digest_of(connection, day)
            facts: dict[str, str | int] = {
                "day": day.isoformat(),
                "count": count,
                "sha256": digest,
            }
            _append(connection, sealer, Event.READINGS_RECORDED, facts, now)
    return len(missing)


def changed_days(engine: sa.Engine) -> Iterator[date]:
    """Yield the days whose access log does not match a digest in the ledger.

    Purged days can no longer be compared, and the most recent days have no ledger entry yet.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        closed, kept_from = _recorded(connection)
        first = first_reading(connection)
    if not closed:
        return
    days = {*closed, *([first.astimezone(VIETNAM).date()] if first else [])}
    day = max(min(days), kept_from)
    while day <= max(closed):
        with transaction(engine) as connection:
            if closed.get(day, (0, _digest(()))) != _digest_of(connection, day):
                yield day
        day += timedelta(days=1)


def count_old(engine: sa.Engine, settings: RetentionSettings, *, now: datetime) -> int:
    """Return the number of access log entries that are past their retention period."""
    before = _first_kept(settings, now)
    if before is None:
        return 0
    with transaction(engine) as connection:
        return count_readings(connection, before=_begin(before))


def purge_readings(
    engine: sa.Engine, sealer: Sealer, settings: RetentionSettings, *, now: datetime
) -> int:
    """Delete expired access log entries, record the purge, and return their number.

    Raises:
        DatabaseUnavailableError: nothing was removed.
    """
    before = _first_kept(settings, now)
    if before is None:
        return 0
    close_days(engine, sealer, now=now)  # an entry is deleted only after the ledger covers it
    with transaction(engine) as connection:
        removed = remove_readings(connection, before=_begin(before))
        if removed:
            facts: dict[str, str | int] = {"before": before.isoformat(), "count": removed}
            _append(connection, sealer, Event.READINGS_PURGE, facts, now)
    return removed


def _first_kept(settings: RetentionSettings, now: datetime) -> date | None:
    days = settings.readings_days
    return now.astimezone(VIETNAM).date() - timedelta(days=max(days, 2)) if days else None


def _recorded(connection: sa.Connection) -> tuple[dict[date, tuple[int, str]], date]:
    """Return the ledger's count and digest for each day, and the first day not purged."""
    closed = {}
    kept_from = date.min
    for entry in entries_of(connection, [READINGS_ID]):
        leaf = parse_leaf(entry.leaf)
        facts = leaf.facts if isinstance(leaf.facts, dict) else {}
        if leaf.event == Event.READINGS_RECORDED:
            day = date.fromisoformat(str(facts["day"]))
            closed[day] = (int(facts["count"]), str(facts["sha256"]))
        elif leaf.event == Event.READINGS_PURGE:
            kept_from = max(kept_from, date.fromisoformat(str(facts["before"])))
    return closed, kept_from


def _digest_of(connection: sa.Connection, day: date) -> tuple[int, str]:
    records = list(readings_between(connection, _begin(day), _begin(day + timedelta(days=1))))
    return len(records), _digest(records)


def _digest(records: Iterable[Reading]) -> str:
    """Return the SHA-256 of access log entries, encoded as lines of canonical JSON.

    The entries must be ordered by time and id.
    """
    hasher = hashlib.sha256()
    for record in records:
        fields = [
            str(record.id),
            record.at.isoformat(timespec="microseconds"),
            record.who,
            record.action,
            str(record.package_id or ""),
            record.criteria,
            record.words,
            record.why or "",
        ]
        hasher.update(encode_canonical(fields) + b"\n")
    return hasher.hexdigest()


def _append(
    connection: sa.Connection,
    sealer: Sealer,
    event: Event,
    facts: Mapping[str, str | int],
    now: datetime,
) -> None:
    occurrence = str(facts.get("day") or facts["before"])
    entry = Entry(event=event, at=now, package_id=READINGS_ID, occurrence=occurrence, facts=facts)
    append(connection, [sealer.seal(entry)])


def _begin(day: date) -> datetime:
    return datetime.combine(day, time.min, VIETNAM).astimezone(UTC)
