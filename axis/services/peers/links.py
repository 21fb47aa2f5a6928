"""Add and list peer axis installations, and record the health of the links to them.

All functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractContextManager
from datetime import datetime, timedelta

import sqlalchemy as sa

from axis.delivery.admission.admit import VXP_LINK_DOOR
from axis.delivery.reach import LastSystemActivity
from axis.directory.systems import plan_system_registration
from axis.directory.values import ReceiveMethod
from axis.errors import AxisError
from axis.store.directory_changes import update_directory
from axis.store.engine import transaction
from axis.store.errors import DatabaseUnavailableError
from axis.store.lock import RoleLock, hold_role_lock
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
from axis.store.systems import save_last_requests
from axis.store.vxp_links import (
    CLOSED_HELD_STATES,
    HeldState,
    count_possible_duplicates,
    select_held_items,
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
        known = [other for other in select_peers(connection) if other.system_id == peer.system_id]
    if any(other.protocol != peer.protocol for other in known):
        raise AxisError("peer.options", protocol=known[0].protocol)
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


def require_vxp_link(engine: sa.Engine, system_id: str) -> PeerRecord:
    """Return a VXP link.

    Raises:
        AxisError: ``peer.not-vxp``: there is none with this id.
    """
    for peer in list_peers(engine):
        if peer.system_id == system_id and peer.vxp_system_id:
            return peer
    raise AxisError("peer.not-vxp", system_id=system_id)


def count_link_troubles(engine: sa.Engine, system_id: str, now: datetime) -> dict[str, int]:
    """Count a link's held and given-up incoming packages, and its recent possible duplicates."""
    with transaction(engine) as connection:
        items = select_held_items(connection, system_id, with_refused=True)
        given_up = sum(item.state is HeldState.REFUSED for item in items)
        return {
            "held": sum(item.state not in CLOSED_HELD_STATES for item in items),
            "given_up": given_up,
            "duplicates": count_possible_duplicates(connection, system_id, now - timedelta(30)),
        }


def hold_link_lock(engine: sa.Engine) -> AbstractContextManager[RoleLock]:
    """Return the lock that lets only one process run the links.

    Raises:
        NotaryBusyError: another process holds it.
    """
    return hold_role_lock(engine, "peers")


def list_peer_links(engine: sa.Engine) -> Sequence[tuple[PeerRecord, PeerBacklog]]:
    """Return each peer with its delivery backlog, sorted by peer id."""
    with transaction(engine) as connection:
        return [
            (peer, count_peer_backlog(connection, peer.system_id))
            for peer in select_peers(connection)
        ]


def record_link_status(
    engine: sa.Engine, system_id: str, failure: str | None, at: datetime, *, is_vxp: bool = False
) -> None:
    """Record the success or failure of the latest attempt to contact a peer."""
    with transaction(engine) as connection:
        if failure is None:
            save_peer_response(connection, system_id, at=at)
            if is_vxp:  # that axis never calls, so its answers show that it is connected
                activity = LastSystemActivity(at=at, door=VXP_LINK_DOOR)
                save_last_requests(connection, {system_id: activity})
        else:
            save_peer_failure(connection, system_id, reason=failure[:500], at=at)
