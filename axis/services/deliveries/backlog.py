"""Find the recipients with the most pending deliveries at this moment."""

from __future__ import annotations

import sqlalchemy as sa

from axis.store.backlog import select_largest_backlogs
from axis.store.engine import transaction


def list_largest_backlogs(
    engine: sa.Engine, *, within: frozenset[str] | None, limit: int | None
) -> list[tuple[str, int]]:
    """Return the id and backlog of the offices with the most pending deliveries, largest first.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        return select_largest_backlogs(connection, within, limit=limit)
