"""Find the accepted packages that signxml has not checked yet, and record its results."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from datetime import datetime
from typing import Final, NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.store.bulk import build_id_array_filter
from axis.store.records import select_record, upsert_record
from axis.store.tables.delivery import PACKAGE, SIGNXML_PENDING

_C: Final = PACKAGE.c
#: A literal, because a parameter would keep the database from using the partial index.
_IS_PENDING: Final = _C.signxml == sa.literal_column(f"'{SIGNXML_PENDING}'")
_TOTALS_RECORD: Final = "signxml"


class PendingCheck(NamedTuple):
    """An accepted package that waits for signxml."""

    decided_at: datetime
    id: UUID
    digest: bytes
    size_bytes: int
    weak: str | None
    purged: bool


def list_pending_checks(
    connection: sa.Connection, *, after: PendingCheck | None = None, limit: int
) -> list[PendingCheck]:
    """Return a page of the waiting packages, oldest first."""
    query = sa.select(*(_C[name] for name in PendingCheck._fields)).where(_IS_PENDING)
    if after is not None:
        bounds = sa.literal(after.decided_at, _C.decided_at.type), sa.literal(after.id, _C.id.type)
        query = query.where(sa.tuple_(_C.decided_at, _C.id) > sa.tuple_(*bounds))
    rows = connection.execute(query.order_by(_C.decided_at, _C.id).limit(limit))
    return [PendingCheck(*row) for row in rows]


def select_backlog_seconds(connection: sa.Connection, now: datetime) -> float:
    """Return how long the oldest package has waited, or 0 if none waits."""
    oldest = list_pending_checks(connection, limit=1)
    return max(0.0, (now - oldest[0].decided_at).total_seconds()) if oldest else 0.0


def has_verdicts(connection: sa.Connection, count: int, since: datetime, until: datetime) -> bool:
    """Return whether the relays have validated at least ``count`` packages in a period."""
    query = sa.select(_C.decided_at).where(_C.decided_at.between(since, until))
    return connection.scalar(query.order_by(_C.decided_at).offset(count - 1).limit(1)) is not None


def save_check_outcomes(connection: sa.Connection, outcomes: Mapping[UUID, str]) -> None:
    """Record outcomes and add them to the totals. A locked package stays pending."""
    totals = Counter(select_outcome_totals(connection))
    for outcome in set(outcomes.values()):
        ids = [key for key, value in outcomes.items() if value == outcome]
        free = sa.select(_C.id).where(build_id_array_filter(connection, _C.id, ids), _IS_PENDING)
        free = free.with_for_update(skip_locked=True, key_share=True)
        update = sa.update(PACKAGE).where(_C.id.in_(free)).values(signxml=outcome)
        totals[outcome] += connection.execute(update).rowcount
    upsert_record(connection, _TOTALS_RECORD, dict(totals))


def select_outcome_totals(connection: sa.Connection) -> dict[str, int]:
    """Return the number of packages with each outcome."""
    return dict(sorted(select_record(connection, _TOTALS_RECORD).items()))
