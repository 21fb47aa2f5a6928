"""Add and list peer axis installations, and record the health of the links to them.

All functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime

import sqlalchemy as sa

from axis.directory.systems import plan_system_registration
from axis.directory.values import ReceiveMethod
from axis.errors import AxisError
from axis.store.directory_changes import update_directory
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.notifications import find_delivery_method
from axis.store.peers import (
    PeerBacklog,
    PeerRecord,
    count_peer_backlog,
    save_peer,
    save_peer_failure,
    save_peer_response,
    select_peers,
)

__all__ = [
    "DatabaseUnavailableError",
    "PeerRecord",
    "add_peer",
    "list_peer_links",
    "list_peers",
    "record_link_status",
]


def add_peer(engine: sa.Engine, peer: PeerRecord, *, name: str, by: str) -> None:
    """Add a peer, or update the address of an existing one.

    A system with the same id and the given name is added to the directory unless it exists.

    Raises:
        AxisError: ``peer.other-system``: the id belongs to a system that is not another axis.
        AxisError: ``system.bad-id``: the id cannot be part of a queue's name.
    """
    with transaction(engine) as connection:
        receives_by = find_delivery_method(connection, peer.system_id)
    if receives_by is None:
        update_directory(
            engine,
            lambda directory: plan_system_registration(
                directory, peer.system_id, name=name, receives_by=ReceiveMethod.PEER, connected=True
            ),
            kind="system-add",
            by=by,
            at=peer.added_at,
        )
    elif receives_by is not ReceiveMethod.PEER:
        raise AxisError("peer.other-system", system_id=peer.system_id, receives_by=receives_by)
    with transaction(engine) as connection:
        save_peer(connection, peer)


def list_peers(engine: sa.Engine) -> Sequence[PeerRecord]:
    """Return all peers, sorted by id."""
    with transaction(engine) as connection:
        return select_peers(connection)


def list_peer_links(engine: sa.Engine) -> Sequence[tuple[PeerRecord, PeerBacklog]]:
    """Return each peer with its delivery backlog, sorted by peer id."""
    with transaction(engine) as connection:
        return [
            (peer, count_peer_backlog(connection, peer.system_id))
            for peer in select_peers(connection)
        ]


def record_link_status(
    engine: sa.Engine, system_id: str, failure: str | None, at: datetime
) -> None:
    """Record the success or failure of the latest attempt to contact a peer."""
    with transaction(engine) as connection:
        if failure is None:
            save_peer_response(connection, system_id, at=at)
        else:
            save_peer_failure(connection, system_id, reason=failure[:500], at=at)
