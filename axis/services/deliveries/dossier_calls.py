"""List the Portal calls that wait to be forwarded, and let only one process forward them.

All functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractContextManager
from uuid import UUID

import sqlalchemy as sa

from axis.store.dossiers import WaitingCall, select_waiting_calls
from axis.store.engine import open_read_connection
from axis.store.errors import DatabaseUnavailableError
from axis.store.lock import RoleLock, hold_role_lock
from axis.store.messages import list_package_cases

__all__ = [
    "DatabaseUnavailableError",
    "WaitingCall",
    "hold_forwarder_lock",
    "list_waiting_calls",
    "load_dossier_codes",
]


def list_waiting_calls(engine: sa.Engine, system_id: str, *, limit: int) -> list[WaitingCall]:
    """Return a system's unfinished calls, parked ones included, in the order of acceptance."""
    with open_read_connection(engine) as connection:
        return select_waiting_calls(connection, system_id, limit=limit)


def load_dossier_codes(engine: sa.Engine, calls: Sequence[WaitingCall]) -> dict[UUID, set[str]]:
    """Return the dossier codes of each call, by package id."""
    with open_read_connection(engine) as connection:
        cases = list_package_cases(connection, [call.package_id for call in calls])
    return {package_id: {code for _, code in found} for package_id, found in cases.items()}


def hold_forwarder_lock(engine: sa.Engine) -> AbstractContextManager[RoleLock]:
    """Hold the forwarder's lock for a ``with`` block.

    Raises:
        NotaryBusyError: another process holds it.
    """
    return hold_role_lock(engine, "portal")
