"""Record directory changes by adding and retiring facts and incrementing the version.

The lock on the version's row serialises changes, so versions have no gaps, and every process that
follows them sees each change once and completely.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any, Final, Protocol, TypeVar

import sqlalchemy as sa
from msgspec import structs

from axis.directory.agent_systems import iter_agent_conflicts
from axis.directory.change import DirectoryChange
from axis.directory.errors import DirectoryRefusedError
from axis.directory.records import RECORD_FIELD_BY_FACT_TYPE, OfficeRecord, SnapshotFact, StoredFact
from axis.directory.snapshot import Directory
from axis.directory.systems import plan_office_assignment, plan_system_registration
from axis.directory.values import (
    MAX_TIMESTAMP,
    MIN_TIMESTAMP,
    ActingFact,
    GroupFact,
    MemberFact,
    OfficeFact,
    ParentFact,
    ReceiveMethod,
    StandingFact,
    SystemFact,
    from_micros,
)
from axis.errors import AxisError
from axis.formats.problems import TableErrorCollector
from axis.store.bulk import insert_rows
from axis.store.directory import (
    FACT_TABLES,
    GROUP_TABLES,
    load_latest_directory,
    refresh_directory,
    remember_directory,
    select_directory_changes,
    select_facts,
)
from axis.store.engine import open_read_connection, transaction
from axis.store.enrollment import select_agent_systems
from axis.store.review import ACTIVE_GUARD, review_change
from axis.store.tables.base import UtcTimestamp
from axis.store.tables.directory import DIRECTORY_CHANGE, DIRECTORY_SOURCE, DIRECTORY_VERSION

#: The number of facts inserted per batch.
_INSERT_BATCH_SIZE: Final = 5_000

_MAX_REMEMBERED_FACTS: Final = 20_000  #: a larger change is rarely followed by another
_ANALYZE_THRESHOLD: Final = 1_000  #: a table is analysed after more new facts than this

_ALL_FACT_TABLES: Final = {**FACT_TABLES, **GROUP_TABLES}


class PlannedChange(Protocol):
    """A planned change to the directory, with a summary."""

    @property
    def change(self) -> DirectoryChange:
        """The directory entries to add and to retire."""

    def summary(self) -> Mapping[str, Any]:
        """Return the summary that is stored with the change and shown in the history."""


P = TypeVar("P", bound=PlannedChange)

#: Called with the number of recorded facts and their total.
ProgressCallback = Callable[[int, int], None]


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeGuard:
    """A caller's snapshot of the directory, and its veto over the planned change.

    A dry run is planned on ``snapshot`` without a lock. Otherwise the snapshot is brought up to
    date under the lock, which is much faster than loading the directory.
    """

    snapshot: Directory
    #: receives the directory and the change that was planned on it, and raises to refuse it
    check: Callable[[Directory, DirectoryChange], None]


def lock_directory(connection: sa.Connection) -> int:
    """Lock the directory until the transaction ends, and return its version.

    A plan made on the snapshot of this version stays valid until then.
    """
    version = connection.scalar(sa.select(DIRECTORY_VERSION.c.version).with_for_update())
    if version is None:
        connection.execute(sa.insert(DIRECTORY_VERSION).values(singleton=1, version=0))
    return version or 0


def ignore_progress(_done: int, _total: int) -> None:
    """Do nothing, as the default progress callback."""


def insert_directory_change(
    connection: sa.Connection,
    change: DirectoryChange,
    *,
    kind: str,
    by: str,
    at: datetime,
    legal_basis: str = "",
    facts: Mapping[str, Any] | None = None,
    progress: ProgressCallback = ignore_progress,
) -> int:
    """Record a directory change and return the new version.

    The caller must hold :func:`lock_directory`. ``progress`` is called with the number of recorded
    facts and their total.

    Raises:
        LookupError: a fact to retire is not valid; the plan was made on another version.
    """
    version = lock_directory(connection) + 1
    review_change(connection, change=change)
    connection.execute(sa.update(DIRECTORY_VERSION).values(version=version))
    connection.execute(
        sa.insert(DIRECTORY_CHANGE).values(
            version=version,
            kind=kind,
            recorded_at=at,
            recorded_by=by,
            legal_basis=legal_basis,
            facts=dict(facts or {}),
        )
    )
    for fact_type, retired in _group_by_type(change.retired).items():
        _retire_facts(connection, fact_type, retired, version)
    added = _group_by_type(change.added)
    done = 0
    # offices first, because other facts refer to them
    for fact_type, (table, names) in _ALL_FACT_TABLES.items():
        new = added.get(fact_type, [])
        for start in range(0, len(new), _INSERT_BATCH_SIZE):
            batch = new[start : start + _INSERT_BATCH_SIZE]
            insert_rows(
                connection, table, [_fact_to_row(table, names, fact, version) for fact in batch]
            )
            done += len(batch)
            progress(done, len(change.added))
        if len(new) > _ANALYZE_THRESHOLD and connection.dialect.name == "postgresql":
            # A snapshot is read in batches; with old statistics, each batch would sort the table.
            connection.execute(sa.text(f"analyze {table.name}"))
    return version


def open_directory_for_change(
    connection: sa.Connection, guard: ChangeGuard | None, *, dry_run: bool
) -> Directory:
    """Return the directory on which to plan a change, locking it as :class:`ChangeGuard` says."""
    if guard is not None and dry_run:
        return guard.snapshot
    lock_directory(connection)
    source = guard or ACTIVE_GUARD.get()
    if source is None or source.snapshot is None:
        return load_latest_directory(connection)
    return refresh_directory(connection, source.snapshot)


def check_agent_systems(
    connection: sa.Connection,
    directory: Directory,
    change: DirectoryChange,
    now: datetime,
    source: str | None = None,
) -> None:
    """Refuse a change that would send an office's documents to the agent of another office.

    Raises:
        AxisError: ``directory.agent-system``, for the first such office.
        DirectoryRefusedError: for all of them, if ``source`` names a plan of reorganisations.
    """
    if not (change and (agents := select_agent_systems(connection, now))):
        return
    problems = TableErrorCollector()
    for error in problems.until_full(iter_agent_conflicts(directory, change, agents, now)):
        if source is None:
            raise error
        problems.add(error)
    if problems and source is not None:
        raise DirectoryRefusedError.from_problems(problems.sorted(), source=source)


def update_directory(
    engine: sa.Engine,
    plan: Callable[[Directory], P],
    *,
    kind: str,
    by: str,
    at: datetime,
    legal_basis: str = "",
    dry_run: bool = False,
    guard: ChangeGuard | None = None,
    progress: ProgressCallback = ignore_progress,
    source: str | None = None,
) -> tuple[P, int]:
    """Plan and record a change to the current directory in one transaction.

    Return the result of ``plan`` and the new version. The version stays the same if there is
    nothing to change, or with ``dry_run``.

    Raises:
        DirectoryRefusedError: from ``plan``; nothing was changed.
        AxisError: from :func:`check_agent_systems`, which also receives ``source``.
        DatabaseUnavailableError: the database cannot be reached.
    """
    planned = plan(guard.snapshot) if guard else None  # a transaction blocks SQLite's other writers
    if guard and planned and dry_run:
        guard.check(guard.snapshot, planned.change)
        with open_read_connection(engine) as connection:
            check_agent_systems(connection, guard.snapshot, planned.change, at, source)
        return planned, guard.snapshot.version
    with transaction(engine) as connection:
        directory = open_directory_for_change(connection, guard, dry_run=dry_run)
        version = directory.version
        if not (guard and planned) or guard.snapshot.version != version:
            planned = plan(directory)
        if guard is not None:
            guard.check(directory, planned.change)
        check_agent_systems(connection, directory, planned.change, at, source)
        if planned.change and not dry_run:
            version = insert_directory_change(
                connection,
                planned.change,
                kind=kind,
                by=by,
                at=at,
                legal_basis=legal_basis,
                facts=planned.summary(),
                progress=progress,
            )
            is_small = len(planned.change.added) <= _MAX_REMEMBERED_FACTS
            if is_small and guard is None and ACTIVE_GUARD.get() is None:
                remember_directory(connection, directory.advance(planned.change, version))
        return planned, version


def _group_by_type(facts: Iterable[StoredFact]) -> dict[type[Any], list[StoredFact]]:
    groups: dict[type[Any], list[StoredFact]] = defaultdict(list)
    for fact in facts:
        groups[type(fact)].append(fact)
    return groups


def _fact_to_row(
    table: sa.Table, names: Sequence[str], fact: StoredFact, version: int
) -> dict[str, Any]:
    row: dict[str, Any] = {}
    for name, value in zip(names, structs.astuple(fact), strict=True):
        row[name] = from_micros(value) if isinstance(table.c[name].type, UtcTimestamp) else value
    row["since_version"] = version
    return row


def _retire_facts(
    connection: sa.Connection, kind: type[Any], facts: Sequence[StoredFact], version: int
) -> None:
    table, names = _ALL_FACT_TABLES[kind]
    for fact in facts:
        where: list[sa.ColumnElement[bool]] = [table.c.until_version.is_(None)]
        for name, value in zip(names, structs.astuple(fact), strict=True):
            if value is None or value in (MIN_TIMESTAMP, MAX_TIMESTAMP):
                where.append(table.c[name].is_(None))
            elif isinstance(table.c[name].type, UtcTimestamp):
                where.append(table.c[name] == from_micros(value))
            else:
                where.append(table.c[name] == value)
        result = connection.execute(sa.update(table).where(*where).values(until_version=version))
        if result.rowcount != 1:
            raise LookupError(f"expected one row for {fact!r}, found {result.rowcount}")


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordedChange:
    """The author, time and legal basis of a directory change."""

    version: int
    kind: str
    recorded_at: datetime
    recorded_by: str
    legal_basis: str


@dataclass(frozen=True, slots=True, kw_only=True)
class FactHistoryEntry:
    """A directory entry with the change that added it and any change that corrected it."""

    fact: SnapshotFact
    told: RecordedChange
    corrected: RecordedChange | None


def list_office_history(connection: sa.Connection, office_id: str) -> list[FactHistoryEntry]:
    """Return all directory entries for an office, including corrected ones, oldest first.

    The result includes facts of other offices that name this office as their successor.
    """
    found: list[tuple[SnapshotFact, int, int | None]] = []
    for kind, (table, _) in FACT_TABLES.items():
        if "office_id" not in table.c:
            continue
        own = _select_history_rows(connection, table, office_id)
        if own is None:
            continue
        versions = connection.execute(
            sa.select(table.c.since_version, table.c.until_version)
            .where(own)
            .order_by(table.c.get("id", table.c.since_version))
        ).all()
        facts = select_facts(connection, kind, own)
        found += [(fact, row[0], row[1]) for fact, row in zip(facts, versions, strict=True)]
    needed = {v for _, since, until in found for v in (since, until) if v is not None}
    changes = {change.version: change for change in _select_changes(connection, needed)}
    found.sort(key=lambda item: item[1])
    return [
        FactHistoryEntry(
            fact=fact, told=changes[since], corrected=changes[until] if until is not None else None
        )
        for fact, since, until in found
    ]


def _select_history_rows(
    connection: sa.Connection, table: sa.Table, office_id: str
) -> sa.ColumnElement[bool] | None:
    """Return the condition for an office's rows in a table, or None if it has none."""
    c = table.c
    if "id" not in c:
        return c.office_id == office_id
    # Each condition has its own partial index. SQLite would scan the table for their disjunction.
    conditions = [
        sa.and_(c.office_id == office_id, c.until_version.is_(None)),
        sa.and_(c.office_id == office_id, c.until_version > 0),
    ]
    if "successor_id" in c:
        conditions.append(c.successor_id == office_id)
    ids = set(connection.scalars(sa.union_all(*(sa.select(c.id).where(w) for w in conditions))))
    return c.id.in_(ids) if ids else None


@dataclass(frozen=True, slots=True, kw_only=True)
class ReversalPlan:
    """The inverse of a recorded directory change."""

    change: DirectoryChange
    original: RecordedChange

    def summary(self) -> Mapping[str, Any]:
        """Return the summary that is stored with the reversal."""
        return {"revokes": self.original.version}


def revert_directory_change(
    engine: sa.Engine, version: int, *, by: str, at: datetime, basis: str
) -> int:
    """Revert a directory change as :func:`record_reversal` does, and return the new version."""
    return record_reversal(engine, version, by=by, at=at, basis=basis)[1]


def record_reversal(
    engine: sa.Engine,
    version: int,
    *,
    by: str,
    at: datetime,
    basis: str,
    dry_run: bool = False,
    guard: ChangeGuard | None = None,
) -> tuple[ReversalPlan, int]:
    """Record the inverse of a directory change, and return it with the new version.

    Raises:
        AxisError: ``directory.change-unknown``: there is no such change.
        AxisError: ``directory.built-upon``: a later change depends on it.
    """
    with transaction(engine) as connection:
        directory = open_directory_for_change(connection, guard, dry_run=dry_run)
        if not 0 < version <= directory.version:
            raise AxisError("directory.change-unknown", version=version)
        original = select_directory_changes(connection, version - 1, version, groups=True)
        change = DirectoryChange(added=original.retired, retired=original.added)
        if guard is not None:
            guard.check(directory, change)
        _require_no_dependent_changes(directory, change, version)
        check_agent_systems(connection, directory, change, at)
        plan = ReversalPlan(change=change, original=_select_changes(connection, {version})[0])
        if dry_run:
            return plan, directory.version
        # Also delete the lines of an imported file, so that it can be imported again.
        connection.execute(
            sa.delete(DIRECTORY_SOURCE).where(DIRECTORY_SOURCE.c.since_version == version)
        )
        try:
            return plan, insert_directory_change(
                connection,
                change,
                kind="revoke",
                by=by,
                at=at,
                legal_basis=basis,
                facts=plan.summary(),
            )
        except LookupError as error:  # a system or group that was changed again
            raise AxisError(
                "directory.built-upon", problem="directory.changed-again", version=version
            ) from error


def _require_no_dependent_changes(
    directory: Directory, change: DirectoryChange, version: int
) -> None:
    for fact in change.retired:
        if isinstance(fact, (SystemFact, GroupFact, MemberFact)):
            continue
        record = directory.get_record(fact.office_id)
        if record is None or (not isinstance(fact, OfficeFact) and not _has_fact(record, fact)):
            raise AxisError("directory.built-upon", office=fact.office_id, version=version)
    draft = directory.create_draft()
    draft.apply(
        DirectoryChange(retired=tuple(f for f in change.retired if not isinstance(f, OfficeFact)))
    )
    for fact in change.retired:
        if isinstance(fact, OfficeFact):
            record = draft.get_record(fact.office_id)
            named = any(True for _ in draft.iter_predecessors(fact.office_id)) or any(
                True for _ in draft.iter_all_children(fact.office_id)
            )
            if record is not None and (
                named or record != OfficeRecord(record.office_id, record.kind)
            ):
                raise AxisError("directory.built-upon", office=fact.office_id, version=version)
    for added in change.added:
        if isinstance(added, (StandingFact, ParentFact, ActingFact)):
            record = draft.get_record(added.office_id)
            for other in _get_facts_of_same_type(record, added) if record else ():
                if other.start < added.end and added.start < other.end:
                    raise AxisError("directory.built-upon", office=added.office_id, version=version)


def _has_fact(record: OfficeRecord, fact: SnapshotFact) -> bool:
    return fact in _get_facts_of_same_type(record, fact)


def _get_facts_of_same_type(record: OfficeRecord, fact: SnapshotFact) -> tuple[Any, ...]:
    facts: tuple[Any, ...] = getattr(record, RECORD_FIELD_BY_FACT_TYPE[type(fact)])
    return facts


def _select_changes(connection: sa.Connection, versions: set[int]) -> list[RecordedChange]:
    c = DIRECTORY_CHANGE.c
    rows = connection.execute(
        sa.select(c.version, c.kind, c.recorded_at, c.recorded_by, c.legal_basis).where(
            c.version.in_(versions)
        )
    )
    return [
        RecordedChange(
            version=row.version,
            kind=row.kind,
            recorded_at=row.recorded_at,
            recorded_by=row.recorded_by,
            legal_basis=row.legal_basis,
        )
        for row in rows
    ]


def insert_connected_system(
    engine: sa.Engine,
    system_id: str,
    codes: Iterable[str],
    *,
    name: str,
    receives_by: ReceiveMethod,
    by: str,
    at: datetime,
) -> None:
    """Add a connected system and assign offices to it.

    For offices that had no system before, the assignment has no start date.

    Raises:
        DirectoryRefusedError, OfficeUnknownError, AxisError: the directory rejects the change.
        DatabaseUnavailableError: the database cannot be reached.
    """
    update_directory(
        engine,
        lambda directory: plan_system_registration(
            directory, system_id, name=name, receives_by=receives_by, connected=True
        ),
        kind="system",
        by=by,
        at=at,
    )
    update_directory(
        engine,
        lambda directory: plan_office_assignment(directory, system_id, codes, start=None, now=at),
        kind="system",
        by=by,
        at=at,
    )
