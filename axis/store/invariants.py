"""Find the rows that violate a database invariant, and the documents that need a check."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from datetime import datetime
from functools import partial
from typing import Any, Final
from uuid import UUID

import msgspec
import sqlalchemy as sa

from axis.store.bulk import build_id_array_filter, prefer_indexes
from axis.store.documents import find_owner_ids
from axis.store.records import select_record, upsert_record
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import CHANGE_REQUEST
from axis.store.tables.directory import DIRECTORY_CHANGE
from axis.store.tables.documents import DOCUMENT_LINK, DOCUMENT_MIGRATION
from axis.store.tables.ledger import LEDGER_ENTRY, LEDGER_HEAD
from axis.structs import prepare_struct_type

_PROGRESS_RECORD: Final = "invariants"

LedgerPosition = tuple[int, int]  #: a log, and the index of an entry in it

#: Name of a violation → the query that returns the IDs of the violating rows.
INVARIANT_QUERIES: Final[Mapping[str, str]] = {
    # I1: every accepted package is delivered somewhere
    "accepted-without-delivery": """
        select p.id from package p where p.accepted
        and not exists (select 1 from delivery d where d.package_id = p.id)""",
    "delivery-without-evidence": """
        select d.id from delivery d where
        not exists (select 1 from ledger_entry e where e.entry_id = d.last_entry)
        and not exists (select 1 from ledger_inbox i where i.entry_id = d.last_entry)""",
    # I2: no effect happens twice
    "entry-twice": """
        select entry_id from ledger_entry group by entry_id having count(*) > 1""",
    # I3: every record has a valid origin
    "delivery-of-a-refused-package": """
        select d.id from delivery d join package p on p.id = d.package_id where not p.accepted""",
    "entry-without-package": """
        select e.entry_id from ledger_entry e where e.delivery_id is not null
        and not exists (select 1 from delivery d where d.id = e.delivery_id)""",
    "request-without-package": """
        select r.delivery_id from change_request r join package p on p.id = r.package_id
        where not p.accepted""",
    # I6: events happen in order
    "state-without-its-instant": """
        select d.id from delivery d where
        (d.state = 'confirmed' and (d.confirmed_at is null or d.fetched_at is null))
        or (d.state = 'fetched' and d.fetched_at is null)
        or (d.state in ('refused', 'expired', 'recalled', 'undeliverable', 'redirected')
            and d.ended_at is null)
        or (d.state in ('held', 'parked') and d.held_reason is null)
        or (d.state in ('routed', 'fetched') and d.system_id is null)""",
    "confirmed-before-fetched": """
        select d.id from delivery d where d.confirmed_at < d.fetched_at""",
    "recalled-and-given-out": """
        select d.id from delivery d where d.state = 'recalled' and d.confirmed_at is not null""",
    "redirected-without-another": """
        select d.id from delivery d where d.state = 'redirected' and d.carried_by is null
        and not exists (select 1 from delivery o where o.package_id = d.package_id
            and (o.redirect_of = d.id or (o.id <> d.id and o.routed_at >= d.ended_at)))""",
    # I7: every refusal has a reason
    "refused-without-reason": """
        select p.id from package p where not p.accepted and p.refusal is null""",
    "accepted-with-reason": """
        select p.id from package p where p.accepted and p.refusal is not null""",
}


def find_invariant_violations(
    connection: sa.Connection, name: str, *, limit: int = 1000
) -> list[UUID]:
    """Return the ids of rows that violate the named invariant.

    ``name`` is a key of :data:`INVARIANT_QUERIES`.
    """
    query = sa.text(f"{INVARIANT_QUERIES[name]} limit {limit:d}")
    return [_to_uuid(value) for value in connection.scalars(query)]


def find_missing_ledger_entries(
    connection: sa.Connection, entry_ids: Mapping[UUID, UUID]
) -> list[UUID]:
    """Return the IDs of objects whose ledger entry is missing.

    ``entry_ids`` maps each object ID to its entry ID. An entry is missing if it is neither in the
    ledger nor in the ledger inbox.
    """
    known: set[UUID] = set()
    for table in ("ledger_inbox", "ledger_entry"):  # in the direction in which entries move
        column = sa.column("entry_id", sa.Uuid)
        query = (
            sa.select(column)
            .select_from(sa.table(table))
            .where(column.in_(list(entry_ids.values())))
        )
        known |= set(connection.scalars(query))
    return [key for key, entry_id in entry_ids.items() if entry_id not in known]


def list_package_summaries(
    connection: sa.Connection, last: UUID | None, *, limit: int
) -> list[sa.Row[Any]]:
    """Return a page of package IDs, digests, sizes and verdicts, sorted by ID."""
    query = sa.select(
        PACKAGE.c.id,
        PACKAGE.c.digest,
        PACKAGE.c.size_bytes,
        PACKAGE.c.accepted,
        sa.exists(sa.text("1 from body_purge b where b.package_id = package.id")).label("purged"),
    )
    if last is not None:
        query = query.where(PACKAGE.c.id > last)
    return list(connection.execute(query.order_by(PACKAGE.c.id).limit(limit)))


class CheckProgress(msgspec.Struct, frozen=True, kw_only=True):
    """How far the scheduler has checked documents against the delivery invariants."""

    position: LedgerPosition = (0, 0)  #: the first entry that it has not read
    due: tuple[UUID, ...] = ()  #: the documents of earlier entries that still need a check
    checked_at: datetime  #: the start of the last batch that succeeded


def find_check_progress(connection: sa.Connection) -> CheckProgress | None:
    """Return the progress of the scheduler's check, or None if it has never started."""
    record = select_record(connection, _PROGRESS_RECORD)
    return msgspec.convert(record, prepare_struct_type(CheckProgress)) if record else None


def save_check_progress(connection: sa.Connection, progress: CheckProgress) -> None:
    """Store the progress of the scheduler's check."""
    upsert_record(connection, _PROGRESS_RECORD, msgspec.to_builtins(progress))


def find_next_position(connection: sa.Connection, at: LedgerPosition) -> LedgerPosition | None:
    """Return the first ledger entry at or after a position, or None if there is none yet."""
    c, (log, index) = LEDGER_HEAD.c, at
    is_ahead = sa.or_((c.log == log) & (c.size > index), (c.log > log) & (c.size > 0))
    found = connection.scalar(sa.select(sa.func.min(c.log)).where(is_ahead))
    return None if found is None else (found, index if found == log else 0)


def list_ledger_packages(
    connection: sa.Connection, at: LedgerPosition, limit: int
) -> tuple[set[UUID], LedgerPosition]:
    """Return the packages that the next ledger entries are about, and the position after them."""
    if (start := find_next_position(connection, at)) is None:
        return set(), at
    c, (log, index) = LEDGER_ENTRY.c, start
    query = sa.select(c.package_id, sa.func.max(c.leaf_index)).group_by(c.package_id)
    query = query.where(c.log == log, c.leaf_index.between(index, index + limit - 1))
    last = {row[0]: row[1] for row in connection.execute(query)}
    return set(last), (log, max(last.values(), default=index) + 1)


def find_changed_documents(connection: sa.Connection, package_ids: Collection[UUID]) -> set[UUID]:
    """Return the documents of some packages that have a change, or two copies for one office."""
    if not package_ids:
        return set()
    link, c, target = DOCUMENT_LINK.c, DELIVERY.c, CHANGE_REQUEST.c.target_package_id
    prefer_indexes(connection)
    is_listed = partial(build_id_array_filter, connection, ids=package_ids)
    queries = (
        sa.select(link.document_id).where(is_listed(link.package_id)),
        sa.select(link.document_id).where(is_listed(link.document_id)),
        sa.select(target).where(is_listed(target)),
        sa.select(c.package_id)
        .where(is_listed(c.package_id), c.fetched_at.is_not(None))
        .group_by(c.package_id, c.office_id)
        .having(sa.func.count() > 1),
    )
    found = {key for query in queries for key in connection.scalars(query.distinct())}
    return set(find_owner_ids(connection, found).values())


def find_directory_change_time(connection: sa.Connection, version: int) -> datetime | None:
    """Return when a version of the directory was recorded."""
    c = DIRECTORY_CHANGE.c
    at: datetime | None = connection.scalar(sa.select(c.recorded_at).where(c.version == version))
    return at


def is_migration_running(connection: sa.Connection) -> bool:
    """Return whether packages of earlier releases still lack their documents."""
    return connection.scalar(sa.select(DOCUMENT_MIGRATION.c.id)) is not None


def _to_uuid(value: object) -> UUID:
    return value if isinstance(value, UUID) else UUID(str(value))
