"""Record exports in the ledger, even for read-only database users."""

from __future__ import annotations

import sqlalchemy as sa

from axis.ledger.entry import SealedLedgerEntry
from axis.store.ledger import append_ledger_entries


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
