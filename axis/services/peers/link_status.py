"""Judge the health of each link, quickly enough for every page view.

The console, ``axis status`` and ``axis peer status`` show each finding at once. ``axis doctor`` and
the alerts report its ``alerts``, which are empty during its grace period.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from enum import StrEnum
from typing import Final

import sqlalchemy as sa

from axis.delivery.model.values import Package
from axis.delivery.national.records import HeldItem, HeldState
from axis.delivery.transport.causes import FAILED_LINK_CAUSES, LinkCause
from axis.errors import AxisError, Fact
from axis.services.peers.links import (
    DUPLICATE_PERIOD,
    OfficeListState,
    get_office_list_state,
    list_peers,
    list_vxp_links,
)
from axis.store.delivery_counts import DeliveryCount, count_by_cause
from axis.store.delivery_filter import DeliveryFilter, FailureScope
from axis.store.engine import transaction
from axis.store.lock import is_role_lock_held
from axis.store.peers import PeerBacklog, PeerRecord, count_peer_backlog
from axis.store.signature_policies import select_signature_policies
from axis.store.vxp_links import select_held_items
from axis.store.vxp_summary import (
    count_unconfirmed_incoming,
    has_exchanged_documents,
    select_possible_duplicates,
)
from axis.trust.values import SignaturePolicy

#: A problem is reported only after this time, because a shorter one may be transient.
LINK_PATIENCE: Final = timedelta(minutes=5)
#: An outage is reported sooner, so that its alert arrives within five minutes.
_OUTAGE_PATIENCE: Final = timedelta(minutes=1)
#: The end of a link's permission for unsigned packages is announced this early.
POLICY_NOTICE: Final = timedelta(days=30)
#: An ended delivery is reported for this long only, because its sender has been notified.
_FAILURE_NOTICE: Final = timedelta(days=1)
#: The reasons for holding a package that usually pass by themselves.
_PASSING_CODES: Final = frozenset({"peer.no-answer", "peer.not-validated", "peer.awaits-earlier"})
_MINUTE: Final = timedelta(minutes=1)


class LinkState(StrEnum):
    """Whether a link works."""

    UP = "up"
    NOT_TRIED = "not-tried"
    DOWN = "down"  #: its last request failed, or it has had no response for a long time
    STOPPED = "stopped"  #: no process runs the links


@dataclass(frozen=True, slots=True)
class LinkFinding:
    """One problem of a link."""

    name: str
    value: datetime | int | None = None  #: its start or deadline, or how many items it affects
    alerts: Sequence[AxisError] = ()
    deliveries: DeliveryFilter | None = None  #: selects the failed deliveries
    held: Sequence[HeldItem] = ()  #: the held packages that are overdue


@dataclass(frozen=True, slots=True, kw_only=True)
class LinkStatus:
    """The state and the backlog of a link."""

    peer: PeerRecord
    is_running: bool  #: whether a process runs the links
    outgoing: PeerBacklog
    incoming: int  #: deliveries from a VXP link that local systems have not confirmed
    held: Sequence[HeldItem]
    offices: OfficeListState
    unsigned_until: datetime | None  #: the end of its permission for unsigned packages
    causes: Sequence[DeliveryCount]  #: a VXP link's unfinished and recently failed deliveries
    now: datetime

    @property
    def since(self) -> datetime:
        """The start of the link's failure, or else its last sign of life."""
        return self.peer.failed_at or self.peer.answered_at or self.peer.added_at

    @property
    def is_down(self) -> bool:
        """Whether the last request failed or is long ago, whether or not a process runs now."""
        return bool(self.peer.failed_at) or self.now - self.since > LINK_PATIENCE

    @property
    def state(self) -> LinkState:
        """Whether the link works."""
        if not (self.is_down or self.peer.answered_at):
            return LinkState.NOT_TRIED  # the process starts only after the first link is added
        if not self.is_running:
            return LinkState.STOPPED
        return LinkState.DOWN if self.is_down else LinkState.UP

    @property
    def is_delayed(self) -> bool:
        """Whether an outgoing package has waited for a long time."""
        return self.now - (self.outgoing.oldest_unrefused or self.now) > LINK_PATIENCE

    @property
    def last_unsigned_day(self) -> datetime | None:
        """A time on the last day of the permission for unsigned packages."""
        return self.unsigned_until and self.unsigned_until - timedelta(seconds=1)


def list_link_statuses(
    engine: sa.Engine, now: datetime, *, vxp_only: bool = True
) -> list[LinkStatus]:
    """Return the status of each VXP link, or also of the links to other installations."""
    peers = list_vxp_links(engine) if vxp_only else list_peers(engine)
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
                is_running=is_running,
                outgoing=count_peer_backlog(connection, peer.system_id),
                incoming=count_unconfirmed_incoming(connection, peer.system_id) if is_vxp else 0,
                held=select_held_items(connection, peer.system_id),
                offices=get_office_list_state(peer),
                unsigned_until=ends.get(peer.system_id),
                causes=count_by_cause(connection, _build_filter(peer, now)) if is_vxp else (),
                now=now,
            )
            for peer in peers
            for is_vxp in [peer.vxp_system_id is not None]
        ]


def _build_filter(peer: PeerRecord, now: datetime, cause: str | None = None) -> DeliveryFilter:
    failures = FailureScope(ended_after=now - _FAILURE_NOTICE)
    return DeliveryFilter(system_id=peer.system_id, cause=cause, failures=failures)


def iter_link_findings(link: LinkStatus) -> Iterator[LinkFinding]:
    """Yield the problems of a link. Only the connection is judged unless it is a VXP link."""
    if link.state is LinkState.NOT_TRIED:
        yield LinkFinding("link-new")
    elif link.state is not LinkState.UP:
        reason = link.peer.failure or "–"
        if not link.is_running:
            reason = f"its process is not running (last failure: {reason})"
        lasted = link.now - link.since
        alerts = _build_alerts(link, "doctor.peer-down", minutes=lasted // _MINUTE, reason=reason)
        yield LinkFinding(
            f"link-{link.state}", link.since, alerts if lasted > _OUTAGE_PATIENCE else ()
        )
    if link.peer.vxp_system_id is None:
        return
    # An outage has its own alert, so a package does not become overdue during it.
    overdue_before = (link.peer.failed_at or link.now) - LINK_PATIENCE
    yield from _judge_outgoing(link, overdue_before)
    if link.held:
        yield _judge_held_items(link, overdue_before)
    if (link.unsigned_until or link.now) < link.now + POLICY_NOTICE:
        name = "policy-ending" if link.unsigned_until else "policy-missing"
        alerts = _build_alerts(link, "doctor.peer-policy", days=POLICY_NOTICE.days)
        yield LinkFinding(name, link.last_unsigned_day, alerts)
    if failure := link.offices.failure:
        yield LinkFinding("sync", None, _build_alerts(link, "doctor.peer-offices", reason=failure))
    if count := len(link.offices.unknown):
        codes = ", ".join(link.offices.unknown[:5])
        alerts = _build_alerts(link, "doctor.peer-unlisted", count=count, codes=codes)
        yield LinkFinding("unlisted", count, alerts)


def _judge_outgoing(link: LinkStatus, overdue_before: datetime) -> Iterator[LinkFinding]:
    oldest, is_delayed = link.outgoing.oldest_unrefused, link.is_delayed
    for group in link.causes:
        count, cause = group.deliveries, group.key
        if cause == LinkCause.UNKNOWN and (group.oldest or link.now) < overdue_before:
            name, is_delayed = "unknown", is_delayed and group.oldest != oldest
        elif cause in {LinkCause.REFUSED, *FAILED_LINK_CAUSES}:
            name = "refused" if cause == LinkCause.REFUSED else "failed"
        else:
            continue
        alerts = _build_alerts(link, "doctor.peer-refused", count=count, cause=cause)
        yield LinkFinding(name, count, alerts, _build_filter(link.peer, link.now, cause))
    if oldest and is_delayed and link.state is LinkState.UP:
        alerts = _build_alerts(link, "doctor.peer-delayed", minutes=(link.now - oldest) // _MINUTE)
        yield LinkFinding("delayed", oldest, alerts)


def _judge_held_items(link: LinkStatus, overdue_before: datetime) -> LinkFinding:
    alerts = []
    late = [
        item
        for item in link.held
        if item.state is HeldState.HELD
        if item.refusal.code not in _PASSING_CODES or item.since < overdue_before
    ]
    if late:
        ((reason, _),) = Counter(item.refusal.code for item in late).most_common(1)
        alerts += _build_alerts(link, "doctor.peer-held", count=len(late), reason=reason)
    if undelivered := [item for item in link.held if item.state is HeldState.UNDELIVERED]:
        alerts += _build_alerts(link, "doctor.peer-undelivered", count=len(undelivered))
    return LinkFinding("held", len(link.held), alerts, held=late + undelivered)


def _build_alerts(link: LinkStatus, code: str, **facts: Fact) -> list[AxisError]:
    return [AxisError(code, place=None, system=link.peer.system_id, **facts)]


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
