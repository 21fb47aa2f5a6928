"""List the Portal calls that wait to be forwarded, and let only one process forward them.

All functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractContextManager
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.dossiers import RecordedCall
from axis.store.dossiers import (
    WaitingCall,
    mark_dossiers_arrived,
    select_dossier_histories,
    select_waiting_calls,
)
from axis.store.engine import open_read_connection, transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.lock import RoleLock, hold_role_lock
from axis.store.messages import list_package_cases

__all__ = [
    "DatabaseUnavailableError",
    "WaitingCall",
    "hold_forwarder_lock",
    "list_waiting_calls",
    "load_call_histories",
    "record_partial_arrival",
]


def list_waiting_calls(engine: sa.Engine, system_id: str, *, limit: int) -> list[WaitingCall]:
    """Return a system's oldest unfinished calls from each sender, parked ones included."""
    with open_read_connection(engine) as connection:
        return select_waiting_calls(connection, system_id, limit=limit)


def load_call_histories(
    engine: sa.Engine, calls: Sequence[WaitingCall]
) -> tuple[dict[UUID, set[str]], dict[str, list[RecordedCall]]]:
    """Return the dossier codes of each call by package id, and all calls about each dossier."""
    with open_read_connection(engine) as connection:
        cases = list_package_cases(connection, [call.package_id for call in calls])
        codes = {package_id: {code for _, code in found} for package_id, found in cases.items()}
        return codes, select_dossier_histories(connection, set().union(*codes.values()))


def record_partial_arrival(engine: sa.Engine, package_id: UUID, codes: Sequence[str]) -> None:
    """Record that the Portal has some dossiers of a call, whatever becomes of the others."""
    with transaction(engine) as connection:
        mark_dossiers_arrived(connection, package_id, codes)


def hold_forwarder_lock(engine: sa.Engine) -> AbstractContextManager[RoleLock]:
    """Hold the forwarder's lock for a ``with`` block.

    Raises:
        NotaryBusyError: another process holds it.
    """
    return hold_role_lock(engine, "portal")
