"""Record the time and API of each system's last request, to detect silent systems.

The APIs buffer a few seconds of requests and record them together, so that a request itself writes
nothing.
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
    """Record the last API request of each system, never replacing a newer record.

    Args:
        engine: the database.
        calls: the last request of each system, by system id.

    Raises:
        DatabaseUnavailableError: the outcome is unknown; the call is safe to repeat.
    """
    with transaction(engine) as connection:
        note_calls(connection, calls)
