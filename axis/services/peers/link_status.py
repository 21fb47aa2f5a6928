"""Summarise the state of each VXP link, quickly enough for every page view."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import StrEnum
from typing import Final

import sqlalchemy as sa

from axis.delivery.values import Package
from axis.services.peers.links import DUPLICATE_PERIOD, list_vxp_links
from axis.services.peers.office_list import OfficeListState, get_office_list_state
from axis.store.engine import transaction
from axis.store.lock import is_role_lock_held
from axis.store.peers import PeerBacklog, PeerRecord, count_peer_backlog
from axis.store.trust import select_signature_policies
from axis.store.vxp_links import HeldItem, select_held_items
from axis.store.vxp_summary import (
    count_unconfirmed_incoming,
    has_exchanged_documents,
    select_possible_duplicates,
)
from axis.trust.registry import SignaturePolicy

#: A problem is reported only after this time, because a shorter one may be transient.
LINK_PATIENCE: Final = timedelta(minutes=5)
#: The end of a link's permission for unsigned packages is announced this early.
POLICY_NOTICE: Final = timedelta(days=30)


class LinkState(StrEnum):
    """Whether a link works."""

    UP = "up"
    NOT_TRIED = "not-tried"
    DOWN = "down"  #: its last request failed, or it has had no response for a long time
    STOPPED = "stopped"  #: no process runs the links


@dataclass(frozen=True, slots=True, kw_only=True)
class LinkStatus:
    """The state and the backlog of a VXP link."""

    peer: PeerRecord
    state: LinkState
    outgoing: PeerBacklog
    incoming: int  #: deliveries from the link that local systems have not confirmed
    held: Sequence[HeldItem]
    offices: OfficeListState
    unsigned_until: datetime | None  #: the end of its permission for unsigned packages
    is_delayed: bool  #: an outgoing package has waited for a long time

    @property
    def last_unsigned_day(self) -> datetime | None:
        """A time on the last day of the permission for unsigned packages."""
        return self.unsigned_until and self.unsigned_until - timedelta(seconds=1)


def list_link_statuses(engine: sa.Engine, now: datetime) -> list[LinkStatus]:
    """Return the status of each VXP link."""
    peers = list_vxp_links(engine)
    if not peers:
        return []
    is_running = is_role_lock_held(engine, "peers")
    with transaction(engine) as connection:
        ends = {
            each.system_id: each.until
            for each in select_signature_policies(connection)
            if each.policy is SignaturePolicy.LEGACY_UNSIGNED and each.until > now
        }
        return [
            LinkStatus(
                peer=peer,
                state=_derive_state(peer, now, is_running=is_running),
                outgoing=(outgoing := count_peer_backlog(connection, peer.system_id)),
                incoming=count_unconfirmed_incoming(connection, peer.system_id),
                held=select_held_items(connection, peer.system_id),
                offices=get_office_list_state(peer),
                unsigned_until=ends.get(peer.system_id),
                is_delayed=now - (outgoing.oldest_unrefused or now) > LINK_PATIENCE,
            )
            for peer in peers
        ]


def _derive_state(peer: PeerRecord, now: datetime, *, is_running: bool) -> LinkState:
    # The process is started only after the first link has been added.
    is_new = not (peer.answered_at or peer.failed_at) and now - peer.added_at < LINK_PATIENCE
    if not (is_running or is_new):
        return LinkState.STOPPED
    if peer.failed_at or now - (peer.answered_at or peer.added_at) > LINK_PATIENCE:
        return LinkState.DOWN
    return LinkState.UP if peer.answered_at else LinkState.NOT_TRIED


def list_possible_duplicates(
    engine: sa.Engine, system_id: str, now: datetime, *, limit: int
) -> list[Package]:
    """Return the latest packages that the other axis may have twice."""
    with transaction(engine) as connection:
        return select_possible_duplicates(connection, system_id, now - DUPLICATE_PERIOD, limit)


def find_used_directions(engine: sa.Engine) -> tuple[bool, bool]:
    """Return whether a link has ever handed over a document, and whether one has brought any."""
    with transaction(engine) as connection:
        return has_exchanged_documents(connection)
