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

from axis import VIETNAM_TIMEZONE
from axis.ledger.canonical import encode_canonical
from axis.ledger.entry import EntrySealer, LedgerEntry, parse_leaf
from axis.ledger.events import LedgerEvent
from axis.settings import RetentionSettings
from axis.store.access_log import (
    AccessLogEntry,
    count_access_log_entries,
    delete_access_log_entries,
    find_oldest_access_time,
    iter_listed_documents,
    list_access_log_for_digest,
)
from axis.store.engine import transaction
from axis.store.ledger import append_ledger_entries, list_package_entries

#: Used in place of a package id in the ledger entries about the access log.
ACCESS_LOG_ID: Final = uuid5(NAMESPACE_URL, "urn:axis:readings")
#: How long after midnight an access of the previous day may still be recorded.
DAY_CLOSE_DELAY: Final = timedelta(hours=1)


def record_daily_digests(
    engine: sa.Engine, sealer: EntrySealer, *, now: datetime, until: datetime | None = None
) -> int:
    """Record a hash of each completed day's access log in the ledger.

    Return the number of days that were recorded. Days that end after ``until`` stay open.

    Raises:
        DatabaseUnavailableError: the next call records the remaining days.
    """
    today = ((until or now) - DAY_CLOSE_DELAY).astimezone(VIETNAM_TIMEZONE).date()
    with transaction(engine) as connection:
        first = find_oldest_access_time(connection)
        closed, _ = _load_daily_digests(connection)
    if closed:
        day = max(closed) + timedelta(days=1)
    elif first:
        day = first.astimezone(VIETNAM_TIMEZONE).date()
    else:
        return 0
    missing = [day + timedelta(days=more) for more in range((today - day).days)]
    for day in missing:
        with transaction(engine) as connection:
            facts = _compute_daily_facts(connection, day)
            _append_ledger_entry(connection, sealer, LedgerEvent.READINGS_RECORDED, facts, now)
    return len(missing)


def find_tampered_days(engine: sa.Engine) -> Iterator[date]:
    """Yield each day whose access log does not match the hash recorded in the ledger.

    Purged days can no longer be compared, and the most recent days have no ledger entry yet.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        closed, kept_from = _load_daily_digests(connection)
        first = find_oldest_access_time(connection)
    if not closed:
        return
    days = {*closed, *([first.astimezone(VIETNAM_TIMEZONE).date()] if first else [])}
    day = max(min(days), kept_from)
    while day <= max(closed):
        with transaction(engine) as connection:
            # A scheduler of version 1.2.0 records no digest of the lists.
            sealed, facts = closed.get(day, {"count": 0}), _compute_daily_facts(connection, day)
            if not sealed.items() <= facts.items():
                yield day
        day += timedelta(days=1)


def count_expired_accesses(engine: sa.Engine, settings: RetentionSettings, *, now: datetime) -> int:
    """Return the number of access log entries that are past their retention period."""
    before = _get_first_retained_day(settings, now)
    if before is None:
        return 0
    with transaction(engine) as connection:
        return count_access_log_entries(connection, before=_get_start_of_day(before))


def purge_access_log(
    engine: sa.Engine, sealer: EntrySealer, settings: RetentionSettings, *, now: datetime
) -> int:
    """Delete expired access log entries and return how many were deleted.

    The purge is recorded in the ledger.

    Raises:
        DatabaseUnavailableError: nothing was removed.
    """
    before = _get_first_retained_day(settings, now)
    if before is None:
        return 0
    record_daily_digests(
        engine, sealer, now=now
    )  # an entry is deleted only after the ledger covers it
    with transaction(engine) as connection:
        removed = delete_access_log_entries(connection, before=_get_start_of_day(before))
        if removed:
            facts: dict[str, str | int] = {"before": before.isoformat(), "count": removed}
            _append_ledger_entry(connection, sealer, LedgerEvent.READINGS_PURGE, facts, now)
    return removed


def _get_first_retained_day(settings: RetentionSettings, now: datetime) -> date | None:
    days = settings.readings_days
    return now.astimezone(VIETNAM_TIMEZONE).date() - timedelta(days=max(days, 2)) if days else None


def _load_daily_digests(connection: sa.Connection) -> tuple[dict[date, Mapping[str, object]], date]:
    """Return the daily access log counts and hashes, and the first unpurged day.

    The values are read from the ledger.
    """
    closed: dict[date, Mapping[str, object]] = {}
    kept_from = date.min
    for entry in list_package_entries(connection, [ACCESS_LOG_ID]):
        leaf = parse_leaf(entry.leaf)
        facts = leaf.facts if isinstance(leaf.facts, dict) else {}
        if leaf.event == LedgerEvent.READINGS_RECORDED:
            day = date.fromisoformat(str(facts["day"]))
            closed[day] = facts
        elif leaf.event == LedgerEvent.READINGS_PURGE:
            kept_from = max(kept_from, date.fromisoformat(str(facts["before"])))
    return closed, kept_from


def _compute_daily_facts(connection: sa.Connection, day: date) -> dict[str, str | int]:
    """Return the facts of a day's ledger entry. Audit files omit the documents of lists."""
    period = _get_start_of_day(day), _get_start_of_day(day + timedelta(days=1))
    records = list(list_access_log_for_digest(connection, *period))
    facts: dict[str, str | int] = {"day": day.isoformat(), "count": len(records)}
    facts["sha256"], hasher = _hash_entries(records), hashlib.sha256()
    for line in iter_listed_documents(connection, *period):
        hasher.update(f"{line}\n".encode())
        facts["lists_sha256"] = hasher.hexdigest()
    return facts


def _hash_entries(records: Iterable[AccessLogEntry]) -> str:
    """Return the SHA-256 hash of access log entries encoded as canonical JSON lines.

    The entries must be ordered by time and id.
    """
    hasher = hashlib.sha256()
    for record in records:
        hasher.update(encode_canonical(list_access_fields(record)) + b"\n")
    return hasher.hexdigest()


def list_access_fields(record: AccessLogEntry) -> list[str]:
    """Return the fields of an access log entry as its daily digest covers them."""
    return [
        str(record.id),
        record.at.isoformat(timespec="microseconds"),
        record.who,
        record.action,
        str(record.package_id or ""),
        record.criteria,
        record.words,
        record.why or "",
    ]


def _append_ledger_entry(
    connection: sa.Connection,
    sealer: EntrySealer,
    event: LedgerEvent,
    facts: Mapping[str, str | int],
    now: datetime,
) -> None:
    occurrence = str(facts.get("day") or facts["before"])
    entry = LedgerEntry(
        event=event, at=now, package_id=ACCESS_LOG_ID, occurrence=occurrence, facts=facts
    )
    append_ledger_entries(connection, [sealer.seal(entry)])


def _get_start_of_day(day: date) -> datetime:
    return datetime.combine(day, time.min, VIETNAM_TIMEZONE).astimezone(UTC)
