"""Records when systems called last, and through which API, so that silent systems are noticed.

APIs collect the calls of some seconds and record them together, so that a request writes nothing.
"""

from __future__ import annotations

from collections.abc import Mapping

import sqlalchemy as sa

from axis.delivery.reach import LastCall
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.systems import note_calls

__all__ = ["DatabaseUnavailableError", "record_calls"]


def record_calls(engine: sa.Engine, calls: Mapping[str, LastCall]) -> None:
    """Record the last calls of systems; an older call never replaces a newer one.

    Args:
        engine: the database.
        calls: the id of each system, with its last call.

    Raises:
        DatabaseUnavailableError: whether they were recorded is unknown; repeating is idempotent.
    """
    with transaction(engine) as connection:
        note_calls(connection, calls)
