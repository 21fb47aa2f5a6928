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

from axis.directory.change import Change
from axis.directory.records import FIELD_OF, Fact, Record, Recorded
from axis.directory.snapshot import Directory
from axis.directory.values import (
    ALWAYS,
    FOREVER,
    ActingFact,
    GroupFact,
    MemberFact,
    OfficeFact,
    ParentFact,
    StandingFact,
    SystemFact,
    moment,
)
from axis.errors import AxisError
from axis.store.bulk import insert_rows
from axis.store.directory import GROUP_TABLES, TABLES, changes_between, load_directory, rows_of
from axis.store.engine import transaction
from axis.store.tables.base import Instant
from axis.store.tables.directory import DIRECTORY_CHANGE, DIRECTORY_SOURCE, DIRECTORY_VERSION

#: The number of facts inserted per batch.
_LOT: Final = 5_000

_MANY: Final = 1_000  #: a table is analysed after more new facts than this

_ALL: Final = {**TABLES, **GROUP_TABLES}


class Planned(Protocol):
    """A planned change to the directory, with a summary."""

    @property
    def change(self) -> Change:
        """The directory facts to add and retire."""

    def summary(self) -> Mapping[str, Any]:
        """Return the summary that is stored with the change and shown in the history."""


P = TypeVar("P", bound=Planned)

#: Called with the number of recorded facts and their total.
Progress = Callable[[int, int], None]


def lock_directory(connection: sa.Connection) -> int:
    """Lock the directory for changes until the transaction ends; return its version.

    A plan made on the snapshot of this version stays valid until then.
    """
    version = connection.scalar(sa.select(DIRECTORY_VERSION.c.version).with_for_update())
    if version is None:
        connection.execute(sa.insert(DIRECTORY_VERSION).values(singleton=1, version=0))
    return version or 0


def unwatched(_done: int, _total: int) -> None:
    """Ignore progress reports; this is the default progress callback."""


def record_change(
    connection: sa.Connection,
    change: Change,
    *,
    kind: str,
    by: str,
    at: datetime,
    legal_basis: str = "",
    facts: Mapping[str, Any] | None = None,
    progress: Progress = unwatched,
) -> int:
    """Record a directory change and return the new version.

    The caller must hold :func:`lock_directory`. ``progress`` is called with the number of recorded
    facts and their total.

    Raises:
        LookupError: a fact to retire is not valid; the plan was made on another version.
    """
    version = lock_directory(connection) + 1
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
    for fact_type, retired in _by_type(change.retired).items():
        _retire(connection, fact_type, retired, version)
    added = _by_type(change.added)
    done = 0
    # offices first, because other facts refer to them
    for fact_type, (table, names) in _ALL.items():
        new = added.get(fact_type, [])
        for start in range(0, len(new), _LOT):
            batch = new[start : start + _LOT]
            insert_rows(connection, table, [_row(table, names, fact, version) for fact in batch])
            done += len(batch)
            progress(done, len(change.added))
        if len(new) > _MANY and connection.dialect.name == "postgresql":
            # A snapshot is read in batches; with old statistics, each batch would sort the table.
            connection.execute(sa.text(f"analyze {table.name}"))
    return version


def change_directory(
    engine: sa.Engine,
    plan: Callable[[Directory], P],
    *,
    kind: str,
    by: str,
    at: datetime,
    legal_basis: str = "",
    dry_run: bool = False,
    progress: Progress = unwatched,
) -> tuple[P, int]:
    """Plan a change on the current directory and record it, in one transaction.

    Return the result of ``plan`` and the new version. The version stays the same if there is
    nothing to change, or with ``dry_run``.

    Raises:
        DirectoryRefusedError: from ``plan``; nothing was changed.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        version = lock_directory(connection)
        planned = plan(load_directory(connection, version=version))
        if planned.change and not dry_run:
            version = record_change(
                connection,
                planned.change,
                kind=kind,
                by=by,
                at=at,
                legal_basis=legal_basis,
                facts=planned.summary(),
                progress=progress,
            )
        return planned, version


def _by_type(facts: Iterable[Recorded]) -> dict[type[Any], list[Recorded]]:
    groups: dict[type[Any], list[Recorded]] = defaultdict(list)
    for fact in facts:
        groups[type(fact)].append(fact)
    return groups


def _row(table: sa.Table, names: Sequence[str], fact: Recorded, version: int) -> dict[str, Any]:
    row: dict[str, Any] = {}
    for name, value in zip(names, structs.astuple(fact), strict=True):
        row[name] = moment(value) if isinstance(table.c[name].type, Instant) else value
    row["since_version"] = version
    return row


def _retire(
    connection: sa.Connection, kind: type[Any], facts: Sequence[Recorded], version: int
) -> None:
    table, names = _ALL[kind]
    for fact in facts:
        where: list[sa.ColumnElement[bool]] = [table.c.until_version.is_(None)]
        for name, value in zip(names, structs.astuple(fact), strict=True):
            if value is None or value in (ALWAYS, FOREVER):
                where.append(table.c[name].is_(None))
            elif isinstance(table.c[name].type, Instant):
                where.append(table.c[name] == moment(value))
            else:
                where.append(table.c[name] == value)
        result = connection.execute(sa.update(table).where(*where).values(until_version=version))
        if result.rowcount != 1:
            raise LookupError(f"{result.rowcount} rows say {fact!r}")


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordedChange:
    """The author, time and legal basis of a directory change."""

    version: int
    kind: str
    recorded_at: datetime
    recorded_by: str
    legal_basis: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Believed:
    """A directory fact with the change that recorded it and any change that corrected it."""

    fact: Fact
    told: RecordedChange
    corrected: RecordedChange | None


def history_of(connection: sa.Connection, office_id: str) -> list[Believed]:
    """Return all facts about an office, including corrected facts, in recording order.

    The result includes facts of other offices that name this office as their successor.
    """
    found: list[tuple[Fact, int, int | None]] = []
    for kind, (table, _) in TABLES.items():
        if "office_id" not in table.c:
            continue
        # Two conditions, so that each uses its partial index: valid facts, and corrected ones.
        own = sa.or_(
            sa.and_(table.c.office_id == office_id, table.c.until_version.is_(None)),
            sa.and_(table.c.office_id == office_id, table.c.until_version.is_not(None)),
        )
        if "successor_id" in table.c:
            own = sa.or_(own, table.c.successor_id == office_id)
        versions = connection.execute(
            sa.select(table.c.since_version, table.c.until_version)
            .where(own)
            .order_by(table.c.get("id", table.c.since_version))
        ).all()
        facts = rows_of(connection, kind, own)
        found += [(fact, row[0], row[1]) for fact, row in zip(facts, versions, strict=True)]
    needed = {v for _, since, until in found for v in (since, until) if v is not None}
    changes = {change.version: change for change in _changes(connection, needed)}
    found.sort(key=lambda item: item[1])
    return [
        Believed(
            fact=fact, told=changes[since], corrected=changes[until] if until is not None else None
        )
        for fact, since, until in found
    ]


def revoke_change(engine: sa.Engine, version: int, *, by: str, at: datetime, basis: str) -> int:
    """Revert a directory change by recording its inverse, and return the new version.

    Raises:
        AxisError: ``directory.change-unknown``: there is no such change.
        AxisError: ``directory.built-upon``: a later change depends on it.
    """
    with transaction(engine) as connection:
        current = lock_directory(connection)
        if not 0 < version <= current:
            raise AxisError("directory.change-unknown", version=version)
        original = changes_between(connection, version - 1, version, groups=True)
        directory = load_directory(connection, version=current)
        change = Change(added=original.retired, retired=original.added)
        _refuse_built_upon(directory, change, version)
        # Also delete the lines of an imported file, so that it can be imported again.
        connection.execute(
            sa.delete(DIRECTORY_SOURCE).where(DIRECTORY_SOURCE.c.since_version == version)
        )
        try:
            return record_change(
                connection,
                change,
                kind="revoke",
                by=by,
                at=at,
                legal_basis=basis,
                facts={"revokes": version},
            )
        except LookupError as error:  # a system that was changed again
            raise AxisError("directory.built-upon", office="–", version=version) from error


def _refuse_built_upon(directory: Directory, change: Change, version: int) -> None:
    for fact in change.retired:
        if isinstance(fact, (SystemFact, GroupFact, MemberFact)):
            continue
        record = directory.record(fact.office_id)
        if record is None or (not isinstance(fact, OfficeFact) and not _believes(record, fact)):
            raise AxisError("directory.built-upon", office=fact.office_id, version=version)
    draft = directory.draft()
    draft.apply(Change(retired=tuple(f for f in change.retired if not isinstance(f, OfficeFact))))
    for fact in change.retired:
        if isinstance(fact, OfficeFact):
            record = draft.record(fact.office_id)
            named = any(True for _ in draft.predecessors(fact.office_id)) or any(
                True for _ in draft.every_child(fact.office_id)
            )
            if record is not None and (named or record != Record(record.office_id, record.kind)):
                raise AxisError("directory.built-upon", office=fact.office_id, version=version)
    for added in change.added:
        if isinstance(added, (StandingFact, ParentFact, ActingFact)):
            record = draft.record(added.office_id)
            for other in _alike(record, added) if record else ():
                if other.start < added.end and added.start < other.end:
                    raise AxisError("directory.built-upon", office=added.office_id, version=version)


def _believes(record: Record, fact: Fact) -> bool:
    return fact in _alike(record, fact)


def _alike(record: Record, fact: Fact) -> tuple[Any, ...]:
    facts: tuple[Any, ...] = getattr(record, FIELD_OF[type(fact)])
    return facts


def _changes(connection: sa.Connection, versions: set[int]) -> list[RecordedChange]:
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
