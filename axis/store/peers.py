"""Store peer axes, the packages to forward to them, and the forwarding progress.

A delivery is pending until the peer has accepted it. It is forwarded again if it is released again
here, or if the peer no longer knows it.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import NamedTuple
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.causes import LinkCause
from axis.delivery.transport.states import OPEN_STATES, DeliveryState
from axis.store.deliveries import UNFINISHED_STATE_VALUES, row_to_delivery
from axis.store.packages import row_to_package
from axis.store.scheduler import build_due_filter
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import CHANGE_REQUEST
from axis.store.tables.directory import DIRECTORY_CHANGE, OFFICE, SYSTEM_OFFICE
from axis.store.tables.peers import PEER, PEER_REFUSAL, PEER_RELAY
from axis.store.visibility import build_id_filter


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerRecord:
    """The address and connection state of a peer server.

    Each peer is also listed in the directory as a system with the same ID.
    """

    system_id: str
    url: str
    token_file: str
    ca_file: str | None
    added_at: datetime
    answered_at: datetime | None = None
    failed_at: datetime | None = None  #: the start of the current outage; None if it responds
    failure: str | None = None
    vxp_system_id: str | None = None  #: our ID there, if the link speaks VXP with a secret as token
    office_list: Mapping[str, object] | None = None  #: the result of the last synchronisation

    @property
    def protocol(self) -> str:
        """The protocol that the link speaks."""
        return "vxp" if self.vxp_system_id else "axis"


@dataclass(frozen=True, slots=True, kw_only=True)
class ForwardingBundle:
    """A package and those of its deliveries that must be forwarded to one peer."""

    package_id: UUID
    digest: bytes
    size_bytes: int
    deliveries: tuple[Delivery, ...]
    #: recalled deliveries that the peer is known not to have
    withdrawn: frozenset[UUID] = frozenset()
    #: the sender and the document's number; packages that have the same ones are sent in order
    thread: tuple[str | None, str | None] = (None, None)


class PendingForward(NamedTuple):
    """A delivery that a peer has not accepted yet."""

    delivery: Delivery
    is_due: bool  #: it has not been tried, or its next attempt is due
    is_absent: bool  #: the peer is known not to have the package


@dataclass(frozen=True, slots=True, kw_only=True)
class ForwardedDelivery:
    """A delivery that a peer has accepted."""

    delivery_id: UUID
    system_id: str
    package_id: UUID  #: the package ID at the peer
    entry: str  #: the peer's ledger entry, as log origin, space and entry ID
    accepted_at: datetime
    asked_at: datetime
    ask_at: datetime | None


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerRefusalRecord:
    """A record of why a peer refused a package and when to retry it."""

    package_id: UUID
    system_id: str
    code: str
    title: str
    hint: str  #: the next step, as the other axis wrote it
    tries: int  #: the number of failed attempts
    refused_at: datetime
    again_at: datetime
    absent: bool  #: the peer reported that it lacks the package, which was not resent since


@dataclass(frozen=True, slots=True, kw_only=True)
class PeerBacklog:
    """Statistics on the unfinished deliveries to one peer."""

    waiting: int  #: not yet accepted by the peer
    refused: int  #: the pending deliveries whose last attempt was refused
    oldest: datetime | None  #: when the oldest pending delivery was routed
    under_way: int  #: accepted by the peer, but not yet confirmed or refused by an office
    oldest_unrefused: datetime | None = None  #: as ``oldest``, without the refused deliveries


def save_peer(connection: sa.Connection, peer: PeerRecord) -> None:
    """Insert a peer, or update its address if it already exists.

    The connection state of an existing peer is preserved.
    """
    values = {"url": peer.url, "token_file": peer.token_file, "ca_file": peer.ca_file}
    values["vxp_system_id"] = peer.vxp_system_id
    result = connection.execute(
        sa.update(PEER).where(PEER.c.system_id == peer.system_id).values(values)
    )
    if not result.rowcount:
        row = {"system_id": peer.system_id, "added_at": peer.added_at, **values}
        connection.execute(sa.insert(PEER).values(row))


def select_peers(connection: sa.Connection) -> Sequence[PeerRecord]:
    """Return all peers, sorted by ID."""
    rows = connection.execute(sa.select(PEER).order_by(PEER.c.system_id))
    return [PeerRecord(**row._asdict()) for row in rows]


def select_offices_freed_after(connection: sa.Connection, system_id: str) -> frozenset[str]:
    """Return the ids of the offices that were added, or lost a system, later than a peer."""
    later = (
        sa.select(DIRECTORY_CHANGE.c.version)
        .join(PEER, PEER.c.added_at < DIRECTORY_CHANGE.c.recorded_at)
        .where(PEER.c.system_id == system_id)
    )
    added = sa.select(OFFICE.c.office_id).where(OFFICE.c.since_version.in_(later))
    freed = sa.select(SYSTEM_OFFICE.c.office_id).where(SYSTEM_OFFICE.c.until_version.in_(later))
    return frozenset(connection.scalars(sa.union(added, freed)))


def select_vxp_link_ids(connection: sa.Connection) -> frozenset[str]:
    """Return the system ids of the links that speak VXP."""
    query = sa.select(PEER.c.system_id).where(PEER.c.vxp_system_id.is_not(None))
    return frozenset(connection.scalars(query))


def save_peer_response(connection: sa.Connection, system_id: str, *, at: datetime) -> None:
    """Record that a peer responded."""
    values = {"answered_at": at, "failed_at": None, "failure": None}
    connection.execute(sa.update(PEER).where(PEER.c.system_id == system_id).values(values))


def save_peer_failure(
    connection: sa.Connection, system_id: str, *, reason: str, at: datetime
) -> None:
    """Record that a request to a peer failed."""
    since = sa.func.coalesce(PEER.c.failed_at, sa.literal(at, PEER.c.failed_at.type))
    connection.execute(
        sa.update(PEER).where(PEER.c.system_id == system_id).values(failed_at=since, failure=reason)
    )


def list_pending_forwards(
    connection: sa.Connection, system_id: str, *, now: datetime, skip: int, limit: int
) -> list[PendingForward]:
    """Return a page of the deliveries that wait for a peer, ordered by urgency and then by age.

    A delivery whose retry is not due is included only if the peer lacks its package and a change
    concerns it. The result also has the other deliveries of the page's packages, so that each
    package is sent once.
    """
    refusal, request = PEER_REFUSAL.c, CHANGE_REQUEST.c
    is_due = sa.or_(
        refusal.again_at.is_(None),
        build_due_filter(refusal.again_at, now),
        DELIVERY.c.routed_at > refusal.refused_at,  # it has been released or sent again since
    )
    is_changed = sa.exists().where(
        request.target_package_id == DELIVERY.c.package_id, request.delivery_id == DELIVERY.c.id
    )
    query = (
        sa.select(DELIVERY, is_due.label("is_due"), refusal.absent)
        .select_from(_join_peer_records(system_id, DELIVERY))
        .where(*_build_pending_conditions(system_id), is_due | (refusal.absent & is_changed))
        .order_by(DELIVERY.c.lane, DELIVERY.c.routed_at, DELIVERY.c.id)
    )
    rows = connection.execute(query.offset(skip).limit(limit)).all()
    if len(rows) == limit or (rows and skip):
        packages = {row.package_id for row in rows}
        rows = connection.execute(query.where(DELIVERY.c.package_id.in_(packages))).all()
    return [
        PendingForward(row_to_delivery(row), bool(row.is_due), bool(row.absent)) for row in rows
    ]


def filter_forwarded_deliveries(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> set[UUID]:
    """Return the ids of the packages' deliveries that a peer has accepted."""
    query = sa.select(DELIVERY.c.id).join(PEER_RELAY, PEER_RELAY.c.delivery_id == DELIVERY.c.id)
    return set(connection.scalars(query.where(DELIVERY.c.package_id.in_(package_ids))))


def list_unaccepted_deliveries(
    connection: sa.Connection, system_id: str, package_ids: Collection[UUID]
) -> list[Delivery]:
    """Return the open deliveries of some packages that a peer has not accepted yet."""
    query = (
        sa.select(DELIVERY)
        .select_from(_join_peer_records(system_id, DELIVERY))
        .where(*_build_pending_conditions(system_id), DELIVERY.c.package_id.in_(package_ids))
    )
    return [row_to_delivery(row) for row in connection.execute(query)]


def select_postponed_statuses(connection: sa.Connection, system_id: str) -> list[Package]:
    """Return the statuses that a peer has not accepted in spite of an attempt, oldest first."""
    query = (
        sa.select(PACKAGE)
        .select_from(_join_peer_records(system_id, DELIVERY))
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(*_build_pending_conditions(system_id), PEER_REFUSAL.c.tries > 0)
        .where(PACKAGE.c.status_code.is_not(None))
    )
    return list(map(row_to_package, connection.execute(query.order_by(PACKAGE.c.decided_at))))


def save_forwarded_deliveries(
    connection: sa.Connection, relayed: Sequence[ForwardedDelivery]
) -> None:
    """Record the deliveries that a peer has accepted, replacing earlier records."""
    delete_forwarded_deliveries(connection, [delivery.delivery_id for delivery in relayed])
    rows = [
        {name: getattr(delivery, name) for name in ForwardedDelivery.__slots__}
        for delivery in relayed
    ]
    if rows:
        connection.execute(sa.insert(PEER_RELAY), rows)


def delete_forwarded_deliveries(connection: sa.Connection, delivery_ids: Collection[UUID]) -> None:
    """Delete the forwarding records for the given deliveries.

    Deliveries that are still open will then be forwarded again.
    """
    connection.execute(sa.delete(PEER_RELAY).where(PEER_RELAY.c.delivery_id.in_(delivery_ids)))


def count_peer_refusals(connection: sa.Connection, package_id: UUID, system_id: str) -> int:
    """Return how many times a peer has refused a package."""
    query = sa.select(PEER_REFUSAL.c.tries).where(
        PEER_REFUSAL.c.package_id == package_id, PEER_REFUSAL.c.system_id == system_id
    )
    return connection.scalar(query) or 0


def save_peer_refusal(connection: sa.Connection, refused: PeerRefusalRecord) -> None:
    """Record why a peer refused a package, replacing the previous reason."""
    where = (
        PEER_REFUSAL.c.package_id == refused.package_id,
        PEER_REFUSAL.c.system_id == refused.system_id,
    )
    row = {name: getattr(refused, name) for name in PeerRefusalRecord.__slots__}
    if not connection.execute(sa.update(PEER_REFUSAL).where(*where).values(row)).rowcount:
        connection.execute(sa.insert(PEER_REFUSAL).values(row))


def mark_package_resent(connection: sa.Connection, package_id: UUID, system_id: str) -> None:
    """Record that a package is being resent to a peer.

    From then on, it can no longer be assumed that the peer does not have the package.
    """
    connection.execute(
        sa.update(PEER_REFUSAL)
        .where(PEER_REFUSAL.c.package_id == package_id, PEER_REFUSAL.c.system_id == system_id)
        .values(absent=False)
    )


def find_peer_refusals(
    connection: sa.Connection, deliveries: Collection[Delivery]
) -> Mapping[UUID, PeerRefusalRecord]:
    """Return the peer's refusal, if any, for each of the given pending deliveries."""
    ids = [d.id for d in deliveries if d.state in OPEN_STATES or d.held_reason == LinkCause.REFUSED]
    query = (
        sa.select(DELIVERY.c.id, PEER_REFUSAL)
        .join(
            PEER_REFUSAL,
            sa.and_(
                PEER_REFUSAL.c.package_id == DELIVERY.c.package_id,
                PEER_REFUSAL.c.system_id == DELIVERY.c.system_id,
            ),
        )
        .where(build_id_filter(DELIVERY.c.id, ids))
        .where(~sa.exists().where(PEER_RELAY.c.delivery_id == DELIVERY.c.id))
    )
    names = PeerRefusalRecord.__slots__
    return {
        row.id: PeerRefusalRecord(**{name: getattr(row, name) for name in names})
        for row in connection.execute(query)
    }


def list_deliveries_to_poll(
    connection: sa.Connection, system_id: str, *, now: datetime, limit: int
) -> list[ForwardedDelivery]:
    """Return the forwarded deliveries that are due for a status poll, most overdue first.

    One poll covers a whole package, so ``limit`` does not divide the deliveries of a package.
    """
    c = PEER_RELAY.c
    query = (
        sa.select(PEER_RELAY)
        .where(c.system_id == system_id, build_due_filter(c.ask_at, now))
        .order_by(c.ask_at)
    )
    rows = connection.execute(query.limit(limit)).all()
    if len(rows) == limit:
        rows = connection.execute(query.where(c.package_id.in_({r.package_id for r in rows}))).all()
    return [ForwardedDelivery(**row._asdict()) for row in rows]


def mark_delivery_polled(
    connection: sa.Connection, delivery_id: UUID, *, at: datetime, again: datetime | None
) -> None:
    """Record that a peer was polled for the status of a delivery.

    ``again`` is the time of the next poll, or None if the delivery has ended at the peer.
    """
    mark_deliveries_polled(connection, [delivery_id], at=at, again=again)


def mark_deliveries_polled(
    connection: sa.Connection, delivery_ids: Sequence[UUID], *, at: datetime, again: datetime | None
) -> None:
    """Record one poll of several deliveries, as :func:`mark_delivery_polled` does."""
    if delivery_ids:
        query = sa.update(PEER_RELAY).where(PEER_RELAY.c.delivery_id.in_(delivery_ids))
        connection.execute(query.values(asked_at=at, ask_at=again))


def count_peer_backlog(connection: sa.Connection, system_id: str) -> PeerBacklog:
    """Count the unfinished deliveries to a peer."""
    # Over a VXP link, a failed attempt may also have an unknown outcome, or be under way again.
    cause = sa.func.coalesce(DELIVERY.c.held_reason, "")
    is_refused = (cause == LinkCause.REFUSED.value) | sa.not_(
        sa.exists().where(PEER.c.system_id == system_id, PEER.c.vxp_system_id.is_not(None))
    )
    waiting = (
        sa.select(
            sa.func.count().label("waiting"),
            sa.func.count(PEER_REFUSAL.c.package_id).filter(is_refused).label("refused"),
            sa.func.min(DELIVERY.c.routed_at).label("oldest"),
            sa.func.min(DELIVERY.c.routed_at)
            .filter(DELIVERY.c.state != DeliveryState.PARKED.value)
            .label("oldest_unrefused"),
        )
        .select_from(_join_peer_records(system_id, DELIVERY))
        .where(*_build_pending_conditions(system_id))
    )
    row = connection.execute(waiting).one()
    under_way = connection.scalar(
        sa.select(sa.func.count())
        .join_from(PEER_RELAY, DELIVERY)
        .where(PEER_RELAY.c.system_id == system_id, PEER_RELAY.c.ask_at.is_not(None))
        .where(
            DELIVERY.c.state.not_in([DeliveryState.CONFIRMED.value, DeliveryState.REFUSED.value])
        )
    )
    return PeerBacklog(**row._asdict(), under_way=under_way or 0)


def count_move_traffic(
    connection: sa.Connection, link_id: str, office_ids: Collection[str]
) -> dict[str, int]:
    """Count the unfinished deliveries and requests of some offices, by the effect of a move."""
    d, p, r, count = DELIVERY.c, PACKAGE.c, CHANGE_REQUEST.c, sa.func.count
    is_theirs, is_linked = d.office_id.in_(office_ids), d.system_id == link_id
    uploaded = LinkCause.SENDING.value, LinkCause.UNKNOWN.value, LinkCause.HANDED_OVER.value
    is_uploaded = sa.func.coalesce(d.held_reason, "").in_(uploaded)
    is_unfetched = is_theirs & d.fetched_at.is_(None) & (d.state != DeliveryState.PARKED.value)
    groups = {
        "waiting": is_theirs & (is_linked | d.system_id.is_(None)) & ~is_uploaded,
        "handed_over": is_theirs & is_uploaded,
        "unfetched_local": is_unfetched & (p.system_id != link_id),
        "unfetched_national": is_unfetched & (p.system_id == link_id),
        "parked": is_theirs & d.fetched_at.is_(None) & ~is_unfetched,
        "fetched": is_theirs & d.fetched_at.is_not(None),
        "outgoing": p.sender_office.in_(office_ids) & is_linked & ~is_uploaded & ~is_theirs,
    }
    requests = sa.select(count()).where(r.office_id.in_(office_ids), r.outcome == "pending")
    query = (
        sa.select(*(count().filter(where).label(key) for key, where in groups.items()))
        .add_columns(requests.scalar_subquery().label("requests"))
        .join_from(DELIVERY, PACKAGE)
        .where(d.state.in_(UNFINISHED_STATE_VALUES), is_theirs | is_linked)
    )
    return connection.execute(query).one()._asdict()


def _join_peer_records(system_id: str, deliveries: sa.FromClause) -> sa.FromClause:
    """Join deliveries with a peer's acceptance and refusal records."""
    return deliveries.outerjoin(PEER_RELAY, PEER_RELAY.c.delivery_id == DELIVERY.c.id).outerjoin(
        PEER_REFUSAL,
        sa.and_(
            PEER_REFUSAL.c.package_id == DELIVERY.c.package_id,
            PEER_REFUSAL.c.system_id == system_id,
        ),
    )


def _build_pending_conditions(system_id: str) -> tuple[sa.ColumnElement[bool], ...]:
    """Build SQL conditions that match deliveries waiting to be forwarded to a peer."""
    c = DELIVERY.c
    # The literal conditions are those of two partial indexes.
    is_refused = sa.and_(
        sa.text("delivery.state in ('held', 'parked')"), c.held_reason == LinkCause.REFUSED.value
    )
    return (
        c.system_id == system_id,
        sa.or_(sa.text("delivery.state in ('routed', 'fetched')"), is_refused),
        sa.or_(PEER_RELAY.c.delivery_id.is_(None), c.state != DeliveryState.FETCHED.value),
    )
