"""Tell whether a stored contradiction has stopped the axis, without loading any key."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import sqlalchemy as sa

from axis.errors import AxisError
from axis.ledger.logs import get_segment, make_log_number
from axis.store.contradictions import Contradiction, select_contradictions
from axis.store.ledger import find_latest_log, find_log_size

#: The source of the contradiction that a restore assumes.
RESTORE_SOURCE: Final = "axis restore"


def find_own_evidence(found: Sequence[Contradiction]) -> Contradiction | None:
    """Return a contradiction whose source is not a system or witness with a checkpoint."""
    outside = {c.source for c in found if c.note and not Path(c.source).is_absolute()}
    return next((c for c in found if c.source not in outside), None)


def find_first_open_log(connection: sa.Connection) -> int:
    """Return the lowest log number of the current segment. Gaps have closed all earlier logs."""
    segment = get_segment(find_latest_log(connection) or 0)
    return make_log_number(2000, segment) if segment else 0


def list_open_contradictions(connection: sa.Connection) -> list[Contradiction]:
    """Return the contradictions that no gap covers yet, the newest checkpoint first."""
    stored = select_contradictions(connection)
    return stored and select_contradictions(connection, find_first_open_log(connection))


def find_stop(connection: sa.Connection) -> AxisError | None:
    """Return the error for a stored contradiction that stops the axis, or None."""
    if not (stored := list_open_contradictions(connection)):
        return None
    own = find_own_evidence(stored)
    if (found := own or stored[0]).source == RESTORE_SOURCE:
        return AxisError("notary.restored", time=found.found_at.isoformat())
    error = build_rollback_error(connection, found.log, found.size, found.source)
    facts: dict[str, Any] = {**error.facts, "where": found.source}
    return error if own else AxisError(error.code, problem="notary.other-history", **facts)


def build_rollback_error(connection: sa.Connection, log: int, size: int, where: str) -> AxisError:
    have = find_log_size(connection, log) or 0
    if size > have:
        where = where if log == find_latest_log(connection) else f"{where}, {log}"
        return AxisError("notary.rolled-back", expected=size, got=have, where=where)
    return AxisError("notary.rewritten", size=size, where=where)
