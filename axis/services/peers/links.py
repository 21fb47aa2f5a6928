"""Add and list peer axis installations, and record the health of the links to them.

All functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Sequence
from datetime import datetime

import sqlalchemy as sa

from axis.directory.systems import plan_add
from axis.directory.values import ReceivesBy
from axis.errors import AxisError
from axis.store.directory_changes import change_directory
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.notifications import way_of_system
from axis.store.peers import Backlog, Peer, backlog, note_answer, note_failure, peers, put_peer

__all__ = [
    "DatabaseUnavailableError",
    "Peer",
    "add_peer",
    "list_links",
    "list_peers",
    "record_contact",
]


def add_peer(engine: sa.Engine, peer: Peer, *, name: str, by: str) -> None:
    """Add a peer axis, or change its address, as of ``peer.added_at``.

    A system with the same id and the given name is added to the directory unless it exists.

    Raises:
        AxisError: ``peer.other-system``: the id belongs to a system that is not another axis.
        AxisError: ``system.bad-id``: the id cannot be part of a queue's name.
    """
    with transaction(engine) as connection:
        receives_by = way_of_system(connection, peer.system_id)
    if receives_by is None:
        change_directory(
            engine,
            lambda directory: plan_add(
                directory, peer.system_id, name=name, receives_by=ReceivesBy.PEER, connected=True
            ),
            kind="system-add",
            by=by,
            at=peer.added_at,
        )
    elif receives_by is not ReceivesBy.PEER:
        raise AxisError("peer.other-system", system_id=peer.system_id, receives_by=receives_by)
    with transaction(engine) as connection:
        put_peer(connection, peer)


def list_peers(engine: sa.Engine) -> Sequence[Peer]:
    """Return the peer axis installations, sorted by id."""
    with transaction(engine) as connection:
        return peers(connection)


def list_links(engine: sa.Engine) -> Sequence[tuple[Peer, Backlog]]:
    """Return each peer axis with its backlog of unfinished deliveries, sorted by id."""
    with transaction(engine) as connection:
        return [(peer, backlog(connection, peer.system_id)) for peer in peers(connection)]


def record_contact(engine: sa.Engine, system_id: str, failure: str | None, at: datetime) -> None:
    """Record that the link to a peer axis works, or the reason why it failed."""
    with transaction(engine) as connection:
        if failure is None:
            note_answer(connection, system_id, at=at)
        else:
            note_failure(connection, system_id, reason=failure[:500], at=at)
