"""Read snapshots of the office directory, and the changes between its versions.

Every process reads half a million rows when it starts. To make this fast, the database returns
times as whole microseconds, and rows are turned into facts directly.
"""

from __future__ import annotations

import gc
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import datetime
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Final
from weakref import WeakKeyDictionary

import msgspec
import sqlalchemy as sa

from axis.directory.change import DirectoryChange, DirectoryFacts
from axis.directory.codes import list_code_corrections
from axis.directory.records import StoredFact
from axis.directory.snapshot import Directory
from axis.directory.values import (
    MAX_TIMESTAMP,
    MIN_TIMESTAMP,
    ActingFact,
    CodeFact,
    ContactFact,
    GroupFact,
    MemberFact,
    NameFact,
    OfficeFact,
    ParentFact,
    RuleFact,
    StandingFact,
    SuccessionFact,
    SystemFact,
)
from axis.store.tables.base import UtcTimestamp
from axis.store.tables.delivery import DELIVERY
from axis.store.tables.directory import (
    DIRECTORY_CHANGE,
    DIRECTORY_VERSION,
    OFFICE,
    OFFICE_CODE,
    OFFICE_CONTACT,
    OFFICE_GROUP,
    OFFICE_GROUP_MEMBER,
    OFFICE_NAME,
    OFFICE_PARENT,
    OFFICE_STANDING,
    SPLIT_RULE,
    SUCCESSION,
    SYSTEM,
    SYSTEM_OFFICE,
)
from axis.store.tables.trust import CERTIFICATE, CERTIFICATE_BINDING
from axis.store.visibility import build_membership_filter

if TYPE_CHECKING:
    from axis.directory.dry_run import OfficeCertificateRef, UndeliveredDocument

#: Type of fact → its table, and the columns in the order of the fact's fields.
FACT_TABLES: Final[dict[type[Any], tuple[sa.Table, tuple[str, ...]]]] = {
    OfficeFact: (OFFICE, ("office_id", "kind")),
    StandingFact: (
        OFFICE_STANDING,
        ("office_id", "level", "state", "valid_from", "valid_to"),
    ),
    NameFact: (OFFICE_NAME, ("office_id", "name", "variant", "valid_from", "valid_to")),
    CodeFact: (OFFICE_CODE, ("office_id", "code", "scheme", "valid_from", "valid_to")),
    ParentFact: (OFFICE_PARENT, ("office_id", "parent_id", "valid_from", "valid_to")),
    ContactFact: (
        OFFICE_CONTACT,
        ("office_id", "email", "phone", "address", "valid_from", "valid_to"),
    ),
    SystemFact: (SYSTEM, ("system_id", "name", "receives_by", "state", "connected")),
    ActingFact: (SYSTEM_OFFICE, ("office_id", "system_id", "valid_from", "valid_to")),
    SuccessionFact: (
        SUCCESSION,
        ("office_id", "succession_id", "kind", "successor_id", "effective_at", "legal_basis"),
    ),
    RuleFact: (
        SPLIT_RULE,
        ("office_id", "kind", "matches", "successor_id", "valid_from", "valid_to"),
    ),
}

#: The same for groups, which are versioned with the directory but not part of the snapshot.
GROUP_TABLES: Final[dict[type[Any], tuple[sa.Table, tuple[str, ...]]]] = {
    GroupFact: (OFFICE_GROUP, ("group_id", "name", "rule", "valid_from", "valid_to")),
    MemberFact: (
        OFFICE_GROUP_MEMBER,
        ("office_id", "group_id", "included", "valid_from", "valid_to"),
    ),
}

_ALL_FACT_TABLES: Final = FACT_TABLES | GROUP_TABLES

_SNAPSHOTS: Final[WeakKeyDictionary[sa.Engine, tuple[Directory, object]]] = WeakKeyDictionary()

_ROW_BATCH_SIZE: Final = 10_000  #: rows read per batch; more would only cost memory

#: Columns whose values are rarely shared, so that looking for duplicates would not pay.
_UNINTERNED_COLUMNS: Final = frozenset({"address", "code", "email", "name", "phone"})


class _ValueInterner:
    """A cache that interns repeated column values while the directory is loaded.

    An unknown validity bound becomes ALWAYS or FOREVER.
    """

    def __init__(self) -> None:
        self._texts: dict[Any, Any] = {}
        self._starts: dict[Any, Any] = {None: MIN_TIMESTAMP}
        self._ends: dict[Any, Any] = {None: MAX_TIMESTAMP}

    def get_cache(self, name: str) -> dict[Any, Any]:
        """Return the mapping that interns the values of a column."""
        if name in ("valid_from", "effective_at"):
            return self._starts
        return self._ends if name == "valid_to" else self._texts

    def list_timestamps(self) -> Iterator[object]:
        """Yield all timestamps that have been interned so far."""
        yield from self._starts.values()
        yield from self._ends.values()


def select_directory_version(connection: sa.Connection) -> int:
    """Return the directory version, which is incremented on every change.

    An empty directory has version 0.
    """
    return connection.scalar(sa.select(DIRECTORY_VERSION.c.version)) or 0


def load_directory(connection: sa.Connection, *, version: int | None = None) -> Directory:
    """Return the directory as it is now, or as it was at an earlier version.

    Rows are selected by version, so a change that commits meanwhile is not partly visible.
    """
    if version is None:
        version = select_directory_version(connection)
    shared = _ValueInterner()
    select_current = partial(
        _select_versioned_facts, connection, choice="believed", shared=shared, new=version
    )
    with _disable_garbage_collection():
        return Directory.build(version, _collect_facts(select_current, shared.list_timestamps()))


def load_directory_part(
    connection: sa.Connection,
    office_ids: Collection[str],
    *,
    codes: Collection[str] = (),
    is_brief: bool = False,
) -> Directory:
    """Return a directory of all systems, some offices, and the offices that have had some codes.

    It also has their predecessors, parents and successors. This is much faster than loading the
    whole country. With ``is_brief``, it has no systems and no routing rules.
    """

    def select_ids(wanted: Any, known: Any, values: Collection[str]) -> sa.Select[Any]:
        is_current = known.table.c.until_version.is_(None)
        return sa.select(wanted).where(is_current, build_membership_filter(known, values))

    ids, onward = set(office_ids), SUCCESSION.c
    if codes:
        codes = {form for code in codes for form in (code, *list_code_corrections(code))}
        ids.update(
            connection.scalars(select_ids(OFFICE_CODE.c.office_id, OFFICE_CODE.c.code, codes))
        )
        ids.update(connection.scalars(select_ids(onward.office_id, onward.successor_id, ids)))
    new = set(ids)
    while new:
        above = select_ids(OFFICE_PARENT.c.parent_id, OFFICE_PARENT.c.office_id, new)
        related = sa.union(above, select_ids(onward.successor_id, onward.office_id, new))
        new = set(filter(None, connection.scalars(related))) - ids
        ids |= new

    def select(kind: type[Any]) -> Iterator[Any]:
        if is_brief and kind in (SystemFact, ActingFact, RuleFact):
            return iter(())
        c = FACT_TABLES[kind][0].c
        is_chosen = sa.true() if kind is SystemFact else build_membership_filter(c.office_id, ids)
        return select_facts(connection, kind, c.until_version.is_(None) & is_chosen)

    return Directory.build(0, _collect_facts(select))


def _collect_facts(
    select: Callable[[type[Any]], Iterator[Any]], instants: Iterable[Any] | None = None
) -> DirectoryFacts:
    return DirectoryFacts(
        offices=select(OfficeFact),
        standings=select(StandingFact),
        names=select(NameFact),
        codes=select(CodeFact),
        parents=select(ParentFact),
        contacts=select(ContactFact),
        systems=select(SystemFact),
        actings=select(ActingFact),
        successions=select(SuccessionFact),
        rules=select(RuleFact),
        instants=instants,
    )


def load_latest_directory(connection: sa.Connection) -> Directory:
    """Return the current directory. After the first call, a process reads only what has changed."""
    known, recorded = _SNAPSHOTS.get(connection.engine, (None, None))
    # A version number is used again after a rollback or a restore, but not by the same change.
    if known is None or _select_change_row(connection, known.version) != recorded:
        directory = load_directory(connection)
    else:
        directory = refresh_directory(connection, known)
    if directory is not known:
        remember_directory(connection, directory)
    return directory


def remember_directory(connection: sa.Connection, directory: Directory) -> None:
    """Keep a snapshot for :func:`load_latest_directory`, even if it is not committed yet."""
    _SNAPSHOTS[connection.engine] = directory, _select_change_row(connection, directory.version)


def _select_change_row(connection: sa.Connection, version: int) -> object:
    query = sa.select(DIRECTORY_CHANGE).where(DIRECTORY_CHANGE.c.version == version)
    return [tuple(row) for row in connection.execute(query)]


@contextmanager
def _disable_garbage_collection() -> Iterator[None]:
    """Disable the garbage collector while many long-lived objects are created."""
    was_on = gc.isenabled()
    gc.disable()
    try:
        yield
    finally:
        if was_on:
            gc.enable()


def refresh_directory(connection: sa.Connection, directory: Directory) -> Directory:
    """Bring a directory snapshot up to date.

    Return the same object if nothing has changed, and an updated copy otherwise.
    """
    version = select_directory_version(connection)
    if version == directory.version:
        return directory
    return directory.advance(
        select_directory_changes(connection, directory.version, version), version
    )


def select_directory_changes(
    connection: sa.Connection, old: int, new: int, *, groups: bool = False
) -> DirectoryChange:
    """Return the directory entries that were added or retired between two versions.

    Facts about groups are included only with ``groups``, because a snapshot does not need them.
    """
    added: list[StoredFact] = []
    retired: list[StoredFact] = []
    for kind in FACT_TABLES | GROUP_TABLES if groups else FACT_TABLES:
        added += _select_versioned_facts(
            connection, kind, "came", _ValueInterner(), old=old, new=new
        )
        retired += _select_versioned_facts(
            connection, kind, "went", _ValueInterner(), old=old, new=new
        )
    return DirectoryChange(added=tuple(added), retired=tuple(retired))


def select_facts(
    connection: sa.Connection, kind: type[Any], where: sa.ColumnElement[bool]
) -> Iterator[Any]:
    """Yield the directory entries of one type that match an SQL condition."""
    statement = _build_fact_query(kind, connection.dialect.name, where)
    return _read_facts(connection, kind, statement, _ValueInterner(), {})


def _select_versioned_facts(
    connection: sa.Connection, kind: type[Any], choice: str, shared: _ValueInterner, **versions: int
) -> Iterator[Any]:
    statement = _build_version_query(kind, connection.dialect.name, choice)  # type: ignore[arg-type]
    return _read_facts(connection, kind, statement, shared, versions)


def _read_facts(
    connection: sa.Connection,
    kind: type[Any],
    statement: sa.Select[Any],
    shared: _ValueInterner,
    values_of: Mapping[str, int],
) -> Iterator[Any]:
    """Run a query and yield its rows as directory entries, interning repeated values.

    Interning halves the memory use. Fetching half a million rows one by one would take most of the
    time, so the database returns each column of many rows as one JSON array.
    """
    table, names = _ALL_FACT_TABLES[kind]
    for columns in _read_column_batches(connection, statement, values_of, numbered="id" in table.c):
        values: list[Iterable[Any]] = []
        for name, column in zip(names, columns, strict=True):
            if isinstance(table.c[name].type, sa.Boolean):
                values.append(map(bool, column))  # SQLite stores booleans as numbers
            elif name in _UNINTERNED_COLUMNS:
                values.append(column)
            else:
                values.append(map(shared.get_cache(name).setdefault, column, column))
        yield from map(kind, *values)


def _read_column_batches(
    connection: sa.Connection,
    statement: sa.Select[*tuple[Any, ...]],
    values_of: Mapping[str, int],
    *,
    numbered: bool,
) -> Iterator[list[list[Any]]]:
    """Run a query in batches and yield each batch as a list of columns."""
    after = {"after": 0} if numbered else {}
    while True:
        *texts, end = connection.execute(statement, {**values_of, **after}).one()
        if end is None:
            return
        found = [msgspec.json.decode(text) for text in texts]
        yield found
        if not numbered or len(found[0]) < _ROW_BATCH_SIZE:
            return
        after["after"] = end


@cache
def _build_version_query(kind: type[Any], dialect: str, choice: str) -> sa.Select[Any]:
    """Build a query for the directory entries in one version or changed between two versions.

    It is cached: for a small directory, compiling the statements takes longer than running them.
    """
    old, new = sa.bindparam("old", type_=sa.Integer), sa.bindparam("new", type_=sa.Integer)
    since, until = (
        _ALL_FACT_TABLES[kind][0].c.since_version,
        _ALL_FACT_TABLES[kind][0].c.until_version,
    )
    stays = sa.or_(until.is_(None), until > new)
    match choice:
        case "believed":
            where = sa.and_(since <= new, stays)
        case "came":
            where = sa.and_(since > old, since <= new, stays)
        case _:
            where = sa.and_(since <= old, until > old, until <= new)
    return _build_fact_query(kind, dialect, where)


def _build_fact_query(
    kind: type[Any], dialect: str, where: sa.ColumnElement[bool]
) -> sa.Select[Any]:
    table, names = _ALL_FACT_TABLES[kind]
    gather = sa.func.json_group_array if dialect == "sqlite" else sa.func.json_agg
    numbered = "id" in table.c  # offices have no id; they fit into one batch
    order = table.c.id if numbered else table.c.since_version
    columns = [_build_column_expression(table.c[name], dialect).label(name) for name in names]
    rows = sa.select(*columns, order.label("place")).where(where).order_by(order)
    if numbered:
        rows = rows.where(order > sa.bindparam("after", type_=sa.BigInteger)).limit(_ROW_BATCH_SIZE)
    batch = rows.subquery()
    arrays: list[sa.ColumnElement[Any]] = [
        sa.cast(gather(batch.c[name]), sa.Text) for name in names
    ]
    return sa.select(*arrays, sa.func.max(batch.c.place))


def _build_column_expression(column: sa.Column[Any], dialect: str) -> sa.ColumnElement[Any]:
    """Return the SQL expression that selects a column.

    Timestamps are converted to whole microseconds since 1970.
    """
    if not isinstance(column.type, UtcTimestamp):
        return column
    if dialect == "sqlite":
        return sa.type_coerce(column, sa.BigInteger)
    return sa.cast(sa.extract("epoch", column) * 1_000_000, sa.BigInteger)


#: The maximum number of codes in one query; SQLite limits the number of parameters.
_CODE_BATCH_SIZE = 500


def find_office_names(
    connection: sa.Connection, codes: Collection[str], *, at: datetime
) -> Mapping[str, str]:
    """Map each known office code to the office's name at a given time.

    A closed office has its last name.
    """
    found: dict[str, str] = {}
    wanted = sorted(set(codes))
    for start in range(0, len(wanted), _CODE_BATCH_SIZE):
        query = (
            sa.select(OFFICE_CODE.c.code, OFFICE_NAME.c.name)
            .join(OFFICE_NAME, OFFICE_NAME.c.office_id == OFFICE_CODE.c.office_id)
            .where(OFFICE_CODE.c.code.in_(wanted[start : start + _CODE_BATCH_SIZE]))
            .where(OFFICE_NAME.c.variant.is_(False))
            .where(*(build_started_by_filter(table, at) for table in (OFFICE_CODE, OFFICE_NAME)))
            .order_by(
                *(
                    order
                    for end in (OFFICE_CODE.c.valid_to, OFFICE_NAME.c.valid_to)
                    for order in (end.is_(None), end)
                )
            )
        )
        found.update({row.code: row.name for row in connection.execute(query)})  # the last one wins
    return found


def select_system_names(connection: sa.Connection) -> dict[str, str]:
    """Return the names of all systems by id."""
    query = sa.select(SYSTEM.c.system_id, SYSTEM.c.name).where(SYSTEM.c.until_version.is_(None))
    return {row.system_id: row.name for row in connection.execute(query.order_by("system_id"))}


def select_office_codes(connection: sa.Connection) -> set[str]:
    """Return the past and present codes of all offices."""
    c = OFFICE_CODE.c
    return set(connection.scalars(sa.select(c.code).where(c.until_version.is_(None))))


def find_office_codes(
    connection: sa.Connection, office_ids: Collection[str]
) -> Mapping[str, Sequence[str]]:
    """Return the past and present codes of offices, each list with the latest code last."""
    c, found, wanted = OFFICE_CODE.c, dict[str, list[str]](), sorted(office_ids)
    for start in range(0, len(wanted), _CODE_BATCH_SIZE):
        query = sa.select(c.office_id, c.code).where(
            c.office_id.in_(wanted[start : start + _CODE_BATCH_SIZE]), c.until_version.is_(None)
        )
        for office_id, code in connection.execute(query.order_by(c.valid_to.is_(None), c.valid_to)):
            found.setdefault(office_id, []).append(code)
    return found


def find_successors(
    connection: sa.Connection, office_ids: Collection[str], *, at: datetime | None
) -> dict[str, str]:
    """Map each office that has exactly one successor to its latest successor at a given time."""
    c = SUCCESSION.c
    into: dict[str, set[str]] = {}
    pending = set(office_ids)
    while pending:
        batch = sorted(pending)[:_CODE_BATCH_SIZE]
        pending -= set(batch)
        query = sa.select(c.office_id, c.successor_id).where(
            c.office_id.in_(batch), c.until_version.is_(None), c.successor_id != c.office_id
        )
        if at is not None:
            query = query.where(c.effective_at <= at)
        for row in connection.execute(query):
            if row.successor_id not in into:
                pending.add(row.successor_id)
            into.setdefault(row.office_id, set()).add(row.successor_id)
    found = {}
    for office_id in office_ids:
        last, seen = office_id, {office_id}
        while len(into.get(last, ())) == 1 and not into[last] <= seen:
            (last,) = into[last]
            seen.add(last)
        if last != office_id:
            found[office_id] = last
    return found


def list_retired_assignments(connection: sa.Connection) -> dict[str, set[str]]:
    """Map office ids to the systems of their assignments that were changed or reverted."""
    c = SYSTEM_OFFICE.c
    query = sa.select(c.office_id, c.system_id).where(c.until_version.is_not(None))
    systems: dict[str, set[str]] = {}
    for office_id, system_id in connection.execute(query):
        systems.setdefault(office_id, set()).add(system_id)
    return systems


def build_valid_at_filter(table: sa.Table, at: datetime) -> sa.ColumnElement[bool]:
    """Build an SQL condition for directory entries that are valid at a given time.

    Entries that were superseded by a correction do not match.
    """
    return sa.and_(
        build_started_by_filter(table, at),
        sa.or_(table.c.valid_to.is_(None), table.c.valid_to > at),
    )


def build_started_by_filter(table: sa.Table, at: datetime) -> sa.ColumnElement[bool]:
    """Build an SQL condition for directory entries that had taken effect by a given time.

    Entries that were superseded by a correction do not match.
    """
    return sa.and_(
        table.c.until_version.is_(None),
        sa.or_(table.c.valid_from.is_(None), table.c.valid_from <= at),
    )


def find_changed_offices(connection: sa.Connection, *, since: int, until: int) -> dict[str, int]:
    """Map each office that changed between two directory versions to its latest version.

    ``since`` is exclusive and ``until`` is inclusive. Only changes to an office's own entries
    count, so renaming a parent does not affect its children. With ``since=0``, all offices are
    returned.
    """
    touched: dict[str, int] = {}
    for table, _ in FACT_TABLES.values():
        if "office_id" not in table.c:
            continue
        for column in (table.c.since_version, table.c.until_version):
            rows = connection.execute(
                sa.select(table.c.office_id, sa.func.max(column))
                .where(column > since, column <= until)
                .group_by(table.c.office_id)
            )
            for office_id, version in rows:
                touched[office_id] = max(version, touched.get(office_id, 0))
    if since == 0:  # leave out offices that were recorded by mistake and reverted
        current = set(
            connection.scalars(
                sa.select(OFFICE.c.office_id).where(OFFICE.c.until_version.is_(None))
            )
        )
        return {office_id: v for office_id, v in touched.items() if office_id in current}
    return touched


_UNFINISHED_STATES = ("held", "routed", "fetched", "parked")
_MAX_IDS_PER_QUERY: Final = 10_000


def list_unfinished_deliveries(connection: sa.Connection) -> list[UndeliveredDocument]:
    """Return the unfinished deliveries in the order in which they were routed."""
    from axis.directory.dry_run import UndeliveredDocument

    c = DELIVERY.c
    rows = connection.execute(
        sa.select(c.id, c.address, c.office_id)
        .where(c.state.in_(_UNFINISHED_STATES))
        .order_by(c.routed_at, c.id)
    )
    return [
        UndeliveredDocument(delivery_id=str(row.id), address=row.address, office_id=row.office_id)
        for row in rows
    ]


def count_unfinished_deliveries(
    connection: sa.Connection, office_ids: Collection[str]
) -> dict[tuple[str, str], int]:
    """Count the unfinished deliveries to some offices, by office id and written address."""
    c, wanted = DELIVERY.c, set(office_ids)
    rows = connection.execute(
        sa.select(c.office_id, c.address, sa.func.count())
        .where(c.state.in_(_UNFINISHED_STATES), _narrow_to_offices(c.office_id, wanted))
        .group_by(c.office_id, c.address)
    )
    return {(key, address): count for key, address, count in rows if key in wanted}


def _narrow_to_offices(
    column: sa.ColumnElement[str], office_ids: Collection[str] | None
) -> sa.ColumnElement[bool]:
    """Select the given offices, or all offices if there are too many ids for one statement."""
    if office_ids is None or len(office_ids) > _MAX_IDS_PER_QUERY:
        return sa.true()
    return column.in_(office_ids)


def list_bound_certificates(
    connection: sa.Connection, office_ids: Collection[str] | None = None
) -> list[OfficeCertificateRef]:
    """Return the certificates that are not revoked, of the given offices or of all offices."""
    from axis.directory.dry_run import OfficeCertificateRef

    c, wanted = CERTIFICATE_BINDING.c, None if office_ids is None else set(office_ids)
    rows = connection.execute(
        sa.select(c.certificate_sha256, c.office_id)
        .where(_narrow_to_offices(c.office_id, wanted))
        .join(CERTIFICATE, CERTIFICATE.c.sha256 == c.certificate_sha256)
        .where(CERTIFICATE.c.revoked_at.is_(None), c.valid_to.is_(None))
        .order_by(c.id)
    )
    return [
        OfficeCertificateRef(certificate=row.certificate_sha256.hex(), office_id=row.office_id)
        for row in rows
        if wanted is None or row.office_id in wanted
    ]
