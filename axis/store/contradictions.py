"""Store the evidence that the database does not extend a signed checkpoint."""

from __future__ import annotations

from datetime import datetime
from functools import cache
from typing import Any, NamedTuple

import sqlalchemy as sa

from axis.store.bulk import build_upsert
from axis.store.tables.recovery import LEDGER_CONTRADICTION


class Contradiction(NamedTuple):
    """Evidence that the database lacks signed entries, or cannot be shown to have them all."""

    log: int
    size: int
    source: str
    root: bytes | None
    note: str | None
    found_at: datetime
    common_log: int
    common_size: int


def insert_contradiction(connection: sa.Connection, found: Contradiction) -> None:
    """Store a contradiction, unless it is known."""
    insert = build_upsert(connection, LEDGER_CONTRADICTION).on_conflict_do_nothing()
    connection.execute(insert, found._asdict())


def select_contradictions(connection: sa.Connection, first_log: int = 0) -> list[Contradiction]:
    """Return the contradictions from a log on, the one with the newest checkpoint first."""
    rows = connection.execute(_build_query(), {"first": first_log})
    return [Contradiction(*row) for row in rows]


@cache  # the notary runs it in every round
def _build_query() -> sa.Select[*tuple[Any, ...]]:
    c = LEDGER_CONTRADICTION.c
    query = sa.select(LEDGER_CONTRADICTION).where(c.log >= sa.bindparam("first"))
    return query.order_by(c.log.desc(), c.size.desc(), c.note.is_(None))
