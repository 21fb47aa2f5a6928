"""Select ledger entries for exports, and record exports even for read-only database users."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.selection import SelectedState, Selection
from axis.ledger.entry import SealedLedgerEntry, StoredLedgerEntry
from axis.ledger.events import LedgerEvent
from axis.store.ledger import append_ledger_entries
from axis.store.selection import build_selected_state_filter
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.ledger import LEDGER_ENTRY
from axis.store.visibility import build_id_filter, build_membership_filter

_E: Final = LEDGER_ENTRY.c


def list_package_indexes(connection: sa.Connection, log: int, ids: Collection[UUID]) -> list[int]:
    """Return the indexes of some packages' entries in a log."""
    query = sa.select(_E.log, _E.leaf_index).where(build_id_filter(_E.package_id, ids))
    return sorted(index for each, index in connection.execute(query) if each == log)


def select_indexes_in_states(
    connection: sa.Connection, log: int, span: range, selection: Selection, others: Collection[str]
) -> set[int]:
    """Return the entries whose delivery has a selected state or one of ``others`` now."""
    shared = build_selected_state_filter(selection)
    conditions = [build_membership_filter(DELIVERY.c.state, others)]
    conditions += [] if shared is None else [shared]
    conditions += [~PACKAGE.c.accepted] if SelectedState.REFUSED in selection.states else []
    query = (
        sa.select(_E.leaf_index)
        .join(PACKAGE, PACKAGE.c.id == _E.package_id)
        .outerjoin(DELIVERY, DELIVERY.c.id == _E.delivery_id)
        .where(_E.log == log, _E.leaf_index.between(span.start, span.stop - 1), sa.or_(*conditions))
    )
    return set(connection.scalars(query))


def list_event_entries(
    connection: sa.Connection, package_ids: Collection[UUID], events: Collection[LedgerEvent]
) -> list[StoredLedgerEntry]:
    """Return the entries in the logs that record one of some events for some packages, in order."""
    find = sa.func.instr if connection.dialect.name == "sqlite" else sa.func.pg_catalog.position
    markers = (sa.literal(f'"event":"{each}"'.encode(), sa.LargeBinary) for each in events)
    query = sa.select(LEDGER_ENTRY).where(
        build_id_filter(_E.package_id, package_ids),
        sa.or_(*(find(_E.leaf, marker) > 0 for marker in markers)),
    )
    found = (StoredLedgerEntry(**row._asdict()) for row in connection.execute(query))
    return sorted(found, key=lambda entry: (entry.log, entry.leaf_index))


def insert_export_entry(connection: sa.Connection, entry: SealedLedgerEntry) -> None:
    """Record an export in the ledger inbox, unless it is already recorded.

    On PostgreSQL this calls a function that runs with its owner's rights and accepts only such
    entries, so that an auditor needs no write access.
    """
    if connection.dialect.name != "postgresql":
        append_ledger_entries(connection, [entry])
        return
    connection.execute(
        sa.select(
            sa.func.ledger_record_export(
                entry.entry_id,
                entry.package_id,
                entry.leaf,
                entry.leaf_hash,
                entry.salt,
                entry.opening,
            )
        )
    )
