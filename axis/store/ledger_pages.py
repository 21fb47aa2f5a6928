"""Read a part of a package's ledger entries, at a cost that does not depend on its recipients.

Entries in the log come first, in order, followed by entries that are still in the inbox.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from functools import cache
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.ledger.entry import StoredLedgerEntry
from axis.store.bulk import is_postgresql
from axis.store.tables.ledger import LEDGER_ENTRY, LEDGER_INBOX

_COLUMNS: Final = ("entry_id", "package_id", "delivery_id", "leaf", "leaf_hash", "salt", "opening")
_FIELDS: Final = ("log", "leaf_index", *_COLUMNS)
#: ``offset 0`` keeps each lookup separate, so that it uses both columns of the index. The
#: subqueries hide the arrays' length, so that PostgreSQL does not plan each call again.
_SELECT_PARTS_SQL: Final = """
select e.* from unnest((select %b::uuid[]), (select %b::uuid[])) as wanted(package, delivery),
lateral (
  select log, leaf_index, {columns}, leaf_index as place from ledger_entry where {whole}
  union all select log, leaf_index, {columns}, leaf_index from ledger_entry where {part}
  union all select null, null, {columns}, position from ledger_inbox where {whole}
  union all select null, null, {columns}, position from ledger_inbox where {part}
  offset 0
) e order by e.log nulls last, e.place
""".format(  # noqa: S608  constants only
    columns=", ".join(_COLUMNS),
    whole="wanted.delivery is null and package_id = wanted.package and delivery_id is null",
    part="package_id = wanted.package and delivery_id = wanted.delivery",
)

#: A package, and one of its deliveries or None for the package itself.
EntrySubject = tuple[UUID, UUID | None]


def list_entries_about(
    connection: sa.Connection, subjects: Collection[EntrySubject]
) -> list[StoredLedgerEntry]:
    """Return the entries about the given packages themselves, and about the given deliveries."""
    if is_postgresql(connection) and subjects:
        columns = tuple(map(list, zip(*subjects, strict=True)))
        return _build_entries(connection.exec_driver_sql(_SELECT_PARTS_SQL, columns))
    whole = {package for package, delivery in subjects if delivery is None}
    parts = {delivery: package for package, delivery in subjects if delivery is not None}
    queries = (
        _select_entries(lambda c: c.package_id.in_(whole) & c.delivery_id.is_(None)),
        _select_entries(lambda c: c.package_id.in_({*parts.values()}) & c.delivery_id.in_(parts)),
    )
    rows = [
        row
        for query, keys in zip(queries, (whole, parts), strict=True)
        if keys
        for row in connection.execute(query)
    ]
    return _build_entries(sorted(rows, key=lambda row: (row.log is None, row.log, row.place)))


def select_entry_pages(
    connection: sa.Connection,
    package_ids: Collection[UUID],
    *,
    without: Collection[UUID],
    skip: int,
    limit: int,
) -> tuple[list[StoredLedgerEntry], dict[UUID, int]]:
    """Return the same page of the entries of each package, and the numbers of all their entries."""
    values = {"ids": list(package_ids), "without": list(without), "skip": skip, "end": skip + limit}
    rows = connection.execute(_build_page_query(), values).all()
    counts = {row.package_id: row.total for row in rows}
    return _build_entries(row for row in rows if row.number > skip), counts


@cache  # building it takes longer than running it
def _build_page_query() -> sa.Select[Any]:
    ids, without = (
        sa.bindparam(name, type_=sa.Uuid, expanding=True) for name in ("ids", "without")
    )
    found = _select_entries(lambda c: c.package_id.in_(ids) & c.entry_id.not_in(without)).subquery()
    order = found.c.log.is_(None), found.c.log, found.c.place
    number = sa.func.row_number().over(partition_by=found.c.package_id, order_by=order)
    total = sa.func.count().over(partition_by=found.c.package_id)
    numbered = sa.select(found, number.label("number"), total.label("total")).subquery()
    place = numbered.c.number
    is_on_page = (place > sa.bindparam("skip")) & (place <= sa.bindparam("end"))
    return sa.select(numbered).where((place == 1) | is_on_page).order_by(place)


def _select_entries(where: Callable[[Any], sa.ColumnElement[bool]]) -> sa.CompoundSelect[Any]:
    log, inbox = LEDGER_ENTRY.c, LEDGER_INBOX.c
    return sa.union_all(
        sa.select(*(log[name] for name in _FIELDS), log.leaf_index.label("place")).where(
            where(log)
        ),
        sa.select(sa.null(), sa.null(), *(inbox[name] for name in _COLUMNS), inbox.position)
        .where(where(inbox))
        .where(~sa.exists().where(log.entry_id == inbox.entry_id)),
    )


def _build_entries(rows: Iterable[Any]) -> list[StoredLedgerEntry]:
    """Convert rows. An entry that was appended again is in both tables for a moment."""
    found: dict[UUID, StoredLedgerEntry] = {}
    for row in rows:
        entry = StoredLedgerEntry(**dict(zip(_FIELDS, row, strict=False)))
        found.setdefault(entry.entry_id, entry)
    return list(found.values())
