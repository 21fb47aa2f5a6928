"""Store and query validated packages and their verdicts."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from operator import attrgetter
from typing import Any, Final, NamedTuple
from uuid import UUID
from zlib import crc32

import sqlalchemy as sa

from axis.delivery.model.values import Package
from axis.delivery.visibility import DocumentScope
from axis.directory.codes import list_code_spellings
from axis.errors import ErrorLocation, FaultCategory, Refusal
from axis.formats.spelling import list_number_spellings
from axis.store.bulk import (
    InsertBatch,
    build_select_by_ids,
    get_postgres_types,
    insert_into_tables,
    insert_rows,
    is_postgresql,
    run_frequent_statement,
    select_rows_by_ids,
)
from axis.store.deliveries import UNFINISHED_STATE_VALUES
from axis.store.refused_claims import ClaimKind, find_claims
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import BODY_PURGE
from axis.store.tables.reports import DOCUMENT_ANSWER
from axis.store.visibility import build_id_filter, build_visible_package_filter

#: The columns of a new row; the others have their defaults.
_INSERT_COLUMNS: Final = tuple(name for name in Package.__slots__ if name != "refusal")
_INSERT_VALUES_GETTER: Final = attrgetter(*_INSERT_COLUMNS)
_SELECT_VERDICTS_SQL: Final = build_select_by_ids(
    PACKAGE, ("id", "accepted", "received_at"), locked=False
)
_SELECT_SENDERS_SQL: Final = build_select_by_ids(PACKAGE, ("id", "system_id"), locked=False)
# The arrays are in subqueries, which hide their length from the planner. It would otherwise rate a
# short array cheaper than its prepared plan and plan again each time, which costs ten times as much
# as running the query.
_SELECT_EARLIER_SQL: Final = """
select wanted.name, wanted.sender, package.id
from (
  select distinct * from unnest((select $1::text[]), (select $2::text[])) as pair(name, sender)
) wanted
cross join lateral (
  select id from package p
  where p.document_id = wanted.name and p.sender_office = wanted.sender
  and p.accepted and p.business_type = 0
  order by p.decided_at desc limit 1
) package
"""
#: The first number of PostgreSQL's advisory locks for DocumentIds.
_DOCUMENT_LOCK_NAMESPACE: Final = 16
_VERDICTS_AND_EARLIER_SQL: Final = f"""
select id, accepted, received_at, null as name, null as sender
from unnest((select $3::uuid[])) as wanted
cross join lateral (select * from package where id = wanted limit 1) judged
union all select id, null, null, name, sender from ({_SELECT_EARLIER_SQL}) earlier
union all select null, null, null, null, null from unnest((select $4::int[])) as key
  where pg_advisory_xact_lock_shared({_DOCUMENT_LOCK_NAMESPACE}, key)::text <> ''
"""  # noqa: S608  constants only
_EXCLUSIVE_LOCK_SQL: Final = f"""
select count(pg_advisory_xact_lock({_DOCUMENT_LOCK_NAMESPACE}, key)::text)
from unnest(%b::int[]) as key
"""  # noqa: S608


def insert_packages(connection: sa.Connection, packages: Sequence[Package]) -> None:
    """Insert validated packages.

    Raises:
        sqlalchemy.exc.IntegrityError: another process has recorded one of the packages; the
            transaction must be rolled back.
    """
    if is_postgresql(connection):
        insert_into_tables(connection, [build_package_rows(packages)])
    else:
        insert_rows(connection, PACKAGE, [_package_to_row(package) for package in packages])


def build_package_rows(packages: Sequence[Package]) -> InsertBatch:
    """Build the rows for bulk-inserting validated packages into PostgreSQL."""
    types = {**get_postgres_types(PACKAGE, _INSERT_COLUMNS), "refusal": "json"}
    return InsertBatch(PACKAGE.name, types, [_to_insert_values(package) for package in packages])


class StoredVerdict(NamedTuple):
    """The stored verdict on a previously validated package."""

    accepted: bool
    received_at: datetime  #: when the validated submission arrived


def find_verdicts(connection: sa.Connection, ids: Collection[UUID]) -> dict[UUID, StoredVerdict]:
    """Return the stored verdicts of the given packages, omitting pending packages."""
    if is_postgresql(connection):
        rows = select_rows_by_ids(connection, _SELECT_VERDICTS_SQL, ids)
        return {row[0]: StoredVerdict(row[1], row[2].astimezone(UTC)) for row in rows}
    c = PACKAGE.c
    query = sa.select(c.id, c.accepted, c.received_at).where(c.id.in_(ids))
    return {
        row.id: StoredVerdict(row.accepted, row.received_at) for row in connection.execute(query)
    }


def find_sending_systems(connection: sa.Connection, ids: Collection[UUID]) -> dict[UUID, str]:
    """Map the ID of each validated package to the system that sent it."""
    if is_postgresql(connection):
        return {row[0]: row[1] for row in select_rows_by_ids(connection, _SELECT_SENDERS_SQL, ids)}
    query = sa.select(PACKAGE.c.id, PACKAGE.c.system_id).where(PACKAGE.c.id.in_(ids))
    return {row.id: row.system_id for row in connection.execute(query)}


def lock_refused_packages(connection: sa.Connection, ids: Collection[UUID]) -> dict[UUID, str]:
    """Lock the refused packages among the given IDs and return their error codes by ID."""
    query = (
        sa.select(PACKAGE.c.id, PACKAGE.c.refusal)
        .where(PACKAGE.c.id.in_(ids), PACKAGE.c.accepted.is_(False))
        .order_by(PACKAGE.c.id)
        .with_for_update()
    )
    return {row.id: row.refusal["code"] for row in connection.execute(query)}


def find_earlier_packages(
    connection: sa.Connection, named: Collection[tuple[str, str]]
) -> dict[tuple[str, str], UUID]:
    """Find the most recent package that was sent for each of the given documents.

    A document is identified by its (DocumentId, sending office) pair. Only original document
    packages are considered.
    """
    if not named:
        return {}
    if is_postgresql(connection):
        names, senders = zip(*named, strict=True)
        rows = run_frequent_statement(connection, _SELECT_EARLIER_SQL, (list(names), list(senders)))
        return {(row[0], row[1]): row[2] for row in rows}
    c = PACKAGE.c
    found = {}
    for name, sender in named:
        query = sa.select(c.id).where(
            c.document_id == name, c.sender_office == sender, c.accepted, c.business_type == 0
        )
        package_id = connection.scalar(query.order_by(c.decided_at.desc()).limit(1))
        if package_id is not None:
            found[name, sender] = package_id
    return found


def lock_document_ids(connection: sa.Connection, document_ids: Iterable[str]) -> None:
    """Take exclusive locks on the given DocumentIds.

    The lock makes a document and its changes commit in sequence. Without it, a recall and its
    document that two relays record at the same time would not see each other. Documents take shared
    locks, so only changes wait. Call this before locking anything else.
    """
    if is_postgresql(connection):  # SQLite has one writer at a time
        connection.exec_driver_sql(_EXCLUSIVE_LOCK_SQL, (_compute_lock_keys(document_ids),))


def _compute_lock_keys(document_ids: Iterable[str]) -> list[int]:
    """Return the advisory lock keys for the given DocumentIds.

    The keys are sorted so that all transactions take their locks in the same order.
    """
    return sorted({crc32(name.encode()) - (1 << 31) for name in document_ids})


def find_verdicts_and_predecessors(
    connection: sa.Connection, ids: Collection[UUID], named: Collection[tuple[str, str]]
) -> tuple[dict[UUID, StoredVerdict], dict[tuple[str, str], UUID]]:
    """Look up stored verdicts and earlier packages in a single database query.

    This combines :func:`find_verdicts` and :func:`find_earlier_packages`. It also locks the
    DocumentIds; see :func:`lock_document_ids`.
    """
    if not named or not is_postgresql(connection):
        return find_verdicts(connection, ids) if ids else {}, find_earlier_packages(
            connection, named
        )
    names, senders = zip(*named, strict=True)
    stored: dict[UUID, StoredVerdict] = {}
    earlier: dict[tuple[str, str], UUID] = {}
    for package_id, accepted, received_at, name, sender in run_frequent_statement(
        connection,
        _VERDICTS_AND_EARLIER_SQL,
        (list(names), list(senders), list(ids), _compute_lock_keys(names)),
    ):
        if name is None:
            stored[package_id] = StoredVerdict(accepted, received_at.astimezone(UTC))
        else:
            earlier[name, sender] = package_id
    return stored, earlier


def replace_verdicts(connection: sa.Connection, packages: Sequence[Package]) -> None:
    """Replace the verdicts on previously refused packages.

    The ledger keeps both the old and the new verdict.
    """
    for package in packages:
        # The bytes were stored again, even if those of the refused package were purged.
        connection.execute(sa.delete(BODY_PURGE).where(BODY_PURGE.c.package_id == package.id))
        row = _package_to_row(package)
        row["purged"] = False
        connection.execute(sa.update(PACKAGE).where(PACKAGE.c.id == row.pop("id")).values(row))


def find_package(connection: sa.Connection, package_id: UUID) -> Package | None:
    """Return a package, or None if it has not been validated yet."""
    row = connection.execute(sa.select(PACKAGE).where(PACKAGE.c.id == package_id)).first()
    return row_to_package(row) if row else None


def find_packages(connection: sa.Connection, package_ids: Collection[UUID]) -> dict[UUID, Package]:
    """Return the validated packages with the given IDs."""
    rows = connection.execute(sa.select(PACKAGE).where(build_id_filter(PACKAGE.c.id, package_ids)))
    return {row.id: row_to_package(row) for row in rows}


def select_packages_in_range(connection: sa.Connection, first: UUID, last: UUID) -> list[Package]:
    """Return the validated packages of all systems within the range of an abbreviated ID."""
    query = sa.select(PACKAGE).where(PACKAGE.c.id.between(first, last))
    return [row_to_package(row) for row in connection.execute(query)]


def select_sent_packages(
    connection: sa.Connection,
    system_id: str,
    *,
    office_ids: Collection[str] | None = None,
    since: datetime | None = None,
    before: tuple[datetime, UUID] | None = None,
    only_open: bool = False,
    limit: int = 100,
) -> list[Package]:
    """Return the validated packages that a system sent, newest first.

    Args:
        connection: the transaction.
        system_id: the sending system.
        office_ids: only packages that these offices sent.
        since: only packages with this or a later ``decided_at``.
        before: ``decided_at`` and id of the last package on the previous page.
        only_open: only packages with unfinished deliveries.
        limit: the maximum number of packages.
    """
    query = sa.select(PACKAGE).where(PACKAGE.c.system_id == system_id)
    if office_ids is not None:
        query = query.where(PACKAGE.c.sender_office.in_(office_ids))
    if since is not None:
        query = query.where(PACKAGE.c.decided_at >= since)
    if before is not None:
        bounds = (
            sa.literal(before[0], PACKAGE.c.decided_at.type),
            sa.literal(before[1], PACKAGE.c.id.type),
        )
        query = query.where(sa.tuple_(PACKAGE.c.decided_at, PACKAGE.c.id) < sa.tuple_(*bounds))
    if only_open:
        query = query.where(
            sa.exists().where(
                DELIVERY.c.package_id == PACKAGE.c.id, DELIVERY.c.state.in_(UNFINISHED_STATE_VALUES)
            )
        )
    query = query.order_by(PACKAGE.c.decided_at.desc(), PACKAGE.c.id.desc()).limit(limit)
    return [row_to_package(row) for row in connection.execute(query)]


#: Sorts statuses last, so that those of a circular cannot displace another document.
_IS_STATUS: Final = sa.case((PACKAGE.c.status_code.is_not(None), 1), else_=0)


def find_packages_by_reference(
    connection: sa.Connection,
    name: str,
    *,
    party: str | None = None,
    scope: DocumentScope | None = None,
    limit: int = 200,
) -> list[Package]:
    """Return the packages that match a DocumentId or document number, oldest first.

    The name may have any spelling from :func:`list_number_spellings`.
    """
    return select_packages(
        connection, build_reference_filter(name), party=party, scope=scope, limit=limit
    )


def select_packages(
    connection: sa.Connection,
    condition: sa.ColumnElement[bool],
    *,
    party: str | None = None,
    scope: DocumentScope | None = None,
    limit: int | None,
) -> list[Package]:
    """Return the newest packages that meet a condition, oldest first.

    With ``party``, return only packages that this office sent or received under any of its codes.
    With ``scope``, return only packages that are visible in it.
    """
    query = (
        sa.select(PACKAGE)
        .where(condition)
        .where(*([] if scope is None else [build_visible_package_filter(scope)]))
        .where(*([] if party is None else [_build_party_filter(party)]))
        .order_by(_IS_STATUS, PACKAGE.c.decided_at.desc(), PACKAGE.c.id)
        .limit(limit)
    )
    found = map(row_to_package, connection.execute(query))
    return sorted(found, key=lambda package: (package.decided_at, package.received_at, package.id))


def build_reference_filter(name: str) -> sa.ColumnElement[bool]:
    """Build an SQL condition that matches packages by DocumentId or document number."""
    names = list_number_spellings(name)
    return sa.or_(PACKAGE.c.document_id.in_(names), PACKAGE.c.sign.in_(names))


def _build_party_filter(office: str) -> sa.ColumnElement[bool]:
    codes = sorted(list_code_spellings(office))
    received = sa.exists().where(
        DELIVERY.c.package_id == PACKAGE.c.id,
        sa.or_(DELIVERY.c.address.in_(codes), DELIVERY.c.office_id.in_(codes)),
    )
    return sa.or_(PACKAGE.c.sender.in_(codes), received)


def list_document_packages(
    connection: sa.Connection, document_id: str, *, limit: int = 200
) -> list[Package]:
    """Return the packages that have a DocumentId, which may belong to unrelated documents.

    Statuses that were applied to a delivery are left out; see :func:`list_package_statuses`.
    """
    query = (
        sa.select(PACKAGE)
        .where(PACKAGE.c.document_id == document_id, PACKAGE.c.about_package_id.is_(None))
        .order_by(PACKAGE.c.decided_at.desc(), PACKAGE.c.id)
        .limit(limit)
    )
    return [row_to_package(row) for row in connection.execute(query)][::-1]


def list_package_statuses(
    connection: sa.Connection,
    package_ids: Collection[UUID],
    *,
    limit: int,
    delivery_ids: Collection[UUID] | None = None,
) -> list[Package]:
    """Return the first statuses about some packages, and if given, about some deliveries."""
    query = (
        sa.select(PACKAGE)
        .where(PACKAGE.c.about_package_id.in_(package_ids))
        # Sorting by an expression keeps the planner from walking the index on decided_at.
        .order_by(sa.func.coalesce(PACKAGE.c.decided_at, PACKAGE.c.received_at), PACKAGE.c.id)
        .limit(limit)
    )
    if delivery_ids is not None:
        query = query.where(build_id_filter(PACKAGE.c.about_delivery_id, delivery_ids))
    return [row_to_package(row) for row in connection.execute(query)]


def _to_insert_values(package: Package) -> tuple[Any, ...]:
    """Convert a package to a tuple of column values for an INSERT.

    The refusal is the last value.
    """
    refusal = refusal_to_json(package.refusal)
    return *_INSERT_VALUES_GETTER(package), None if refusal is None else json.dumps(refusal)


def _package_to_row(package: Package) -> dict[str, Any]:
    row = {name: getattr(package, name) for name in Package.__slots__}
    row["refusal"] = refusal_to_json(package.refusal)
    return row


def row_to_package(row: sa.Row[Any]) -> Package:
    """Convert a row of the package table to a package."""
    columns = row._mapping  # noqa: SLF001  public in SQLAlchemy
    values = {name: columns[name] for name in Package.__slots__}
    values["refusal"] = refusal_from_json(values["refusal"])
    return Package(**values)


def refusal_to_json(refusal: Refusal | None) -> dict[str, Any] | None:
    """Convert a refusal to JSON for storage in the database."""
    if refusal is None:
        return None
    place = refusal.place
    return {
        "code": refusal.code,
        "fault": refusal.fault.value,
        "facts": dict(refusal.facts),
        "place": {"xpath": place.xpath, "line": place.line, "column": place.column}
        if place
        else None,
    }


def refusal_from_json(value: Mapping[str, Any] | None) -> Refusal | None:
    """Convert stored JSON back to a refusal."""
    if value is None:
        return None
    return Refusal(
        code=value["code"],
        fault=FaultCategory(value["fault"]),
        facts=value["facts"],
        place=ErrorLocation(**value["place"]) if value["place"] else None,
    )


def find_answered_documents(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> dict[UUID, tuple[str, ...]]:
    """Map each package ID to the DocumentIds that the package replies to.

    Packages that are not replies are omitted.
    """
    c = DOCUMENT_ANSWER.c
    query = sa.select(c.package_id, c.document_id).where(c.package_id.in_(package_ids))
    found: dict[UUID, tuple[str, ...]] = {}
    for row in connection.execute(query.order_by(c.package_id, c.document_id)):
        found[row.package_id] = (*found.get(row.package_id, ()), row.document_id)
    return found


def insert_answered_documents(
    connection: sa.Connection, answers: Mapping[UUID, Collection[str]]
) -> None:
    """Record which documents each accepted package replies to.

    Args:
        answers: package → the names of the documents in its ResponseFor.
    """
    insert_rows(
        connection,
        DOCUMENT_ANSWER,
        [
            {"package_id": package_id, "document_id": document_id}
            for package_id, named in answers.items()
            for document_id in sorted(named)
        ],
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class LedgerEntryContext:
    """The package and delivery details that a ledger entry refers to."""

    kind: str | None = None  #: the message type
    document_id: str | None = None
    sign: str | None = None
    sender: str | None = None
    address: str | None = None
    office_id: str | None = None
    state: str | None = None
    subject: str | None = None
    sender_office: str | None = None
    system_id: str | None = None  #: the system that submitted the package
    accepted: bool | None = None  #: None if the entry is not about a package
    decided_at: datetime | None = None
    priority: int | None = None
    is_status: bool = False
    receiving_system: str | None = None
    routed_at: datetime | None = None
    status_code: str | None = None  #: the last status that the recipient has reported
    claimed: Collection[str] = ()  #: the codes that a refused package names as recipients


def find_entry_contexts(
    connection: sa.Connection,
    package_ids: Collection[UUID],
    delivery_ids: Collection[UUID] | None = None,
) -> dict[object, LedgerEntryContext]:
    """Return the details of some packages, and of some or all of their deliveries, by ID."""
    p, d = PACKAGE.c, DELIVERY.c
    names = ["kind", "document_id", "sign", "sender", "subject", "sender_office", "system_id"]
    names += ["accepted", "decided_at", "priority"]
    query = sa.select(p.id, p.status_code, *(p[name] for name in names))
    packages: dict[UUID, dict[str, Any]] = {
        key: dict(zip(names, row, strict=True), is_status=status is not None)
        for key, status, *row in connection.execute(query.where(build_id_filter(p.id, package_ids)))
    }
    refused = [key for key, own in packages.items() if not own["accepted"]]
    for key, claims in find_claims(connection, refused).items():
        packages[key]["claimed"] = [name for kind, name in claims if kind is ClaimKind.RECIPIENT]
    contexts: dict[object, LedgerEntryContext] = {
        key: LedgerEntryContext(**own) for key, own in packages.items()
    }
    columns = (d.id, d.package_id, d.address, d.office_id, d.state, d.system_id, d.routed_at)
    column, ids = (d.package_id, package_ids) if delivery_ids is None else (d.id, delivery_ids)
    query = sa.select(*columns, d.status_code).where(build_id_filter(column, ids))
    for row in connection.execute(query):
        contexts[row.id] = LedgerEntryContext(
            **packages.get(row.package_id, {}),
            address=row.address,
            office_id=row.office_id,
            state=str(row.state),
            receiving_system=row.system_id,
            routed_at=row.routed_at,
            status_code=row.status_code,
        )
    return contexts


def select_package_kinds(connection: sa.Connection) -> set[str]:
    """Return the message types of the stored packages. This reads the whole table."""
    return set(filter(None, connection.scalars(sa.select(PACKAGE.c.kind).distinct())))


def count_signxml_outcomes(connection: sa.Connection, now: datetime) -> dict[str, int]:
    """Count the packages that were accepted in the last 24 hours, by signxml's outcome."""
    outcome = PACKAGE.c.signxml
    query = (
        sa.select(outcome, sa.func.count())
        .where(PACKAGE.c.decided_at > now - timedelta(days=1), outcome.is_not(None))
        .group_by(outcome)
        .order_by(outcome)
    )
    return {row[0]: row[1] for row in connection.execute(query)}
