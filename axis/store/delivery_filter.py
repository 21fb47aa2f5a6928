"""Define an operator's filter for deliveries, and translate it into SQL conditions."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import asdict, dataclass, field, replace
from datetime import UTC, datetime
from typing import Any
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import (
    STOPPING_CHANGE_KINDS,
)
from axis.delivery.national.records import CLOSED_HELD_STATES, HeldState
from axis.delivery.selection import Selection
from axis.delivery.transport.causes import QUEUE_REJECTS_CAUSE, UNREPORTED_FAILURE_CAUSE, LinkCause
from axis.delivery.transport.deadlines import LateThresholds
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.delivery.versions import index_version_chains
from axis.store.bulk import is_postgresql
from axis.store.deliveries import UNFINISHED_STATE_VALUES, build_registered_filter, row_to_delivery
from axis.store.directory import build_valid_at_filter
from axis.store.documents import LoadScope, load_document_set
from axis.store.packages import build_reference_filter
from axis.store.selection import (
    FAILED_STATE_VALUES,
    STUCK_STATE_VALUES,
    build_overdue_filter,
    build_selected_state_filter,
    build_state_filter,
    build_transport_filter,
    list_delivery_conditions,
)
from axis.store.systems import build_unconnected_filter
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import CHANGE_REQUEST, SYSTEM_HEALTH
from axis.store.tables.directory import OFFICE_CODE, SYSTEM_OFFICE
from axis.store.tables.documents import DOCUMENT_LINK
from axis.store.tables.peers import PEER, PEER_HELD_ITEM, PEER_REFUSAL
from axis.store.visibility import build_membership_filter

_CARRIED = PACKAGE.alias("carried")


@dataclass(frozen=True, slots=True, kw_only=True)
class FailureScope:
    """The failed deliveries that a filter selects in addition to unfinished ones.

    A delivery that the sender has withdrawn is never selected.
    """

    ended_after: datetime | None = None  #: None selects failures of any age
    with_cancelled: bool = False  #: whether deliveries cancelled by an operator are included
    #: bounds the search for cancelled deliveries, which have no index of their own
    routed_after: datetime | None = None
    #: whether to add, at any age, the failures that their national senders have not been told of
    with_unreported: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryFilter:
    """Criteria for selecting deliveries.

    A field that is not set matches everything.
    """

    selection: Selection = field(default_factory=Selection)  #: what a person has selected
    ids: tuple[UUID, ...] = ()
    system_id: str | None = None  #: includes deliveries held until this system is connected
    address: str | None = None  #: OrganId as written, or another code of the receiving office
    states: tuple[DeliveryState, ...] = ()
    office_ids: tuple[str, ...] = ()  #: the receiving offices
    cause: str | None = None  #: a key of CAUSES or WAITING in axis.delivery.transport.causes
    package_id: UUID | None = None
    document: str | None = None  #: DocumentId or number/notation
    before: datetime | None = None  #: routed before this time
    #: held, parked, for a failing queue or link, or overdue and not registered
    in_need: LateThresholds | None = None
    overdue: LateThresholds | None = None
    is_urgent: bool = False  #: only urgent documents
    failures: FailureScope | None = None  #: for reports only; actions never set it
    #: the receiving offices to which the account is limited; this is not a user's criterion
    within: frozenset[str] | None = None

    @property
    def is_default(self) -> bool:
        """Whether the filter has no criteria."""
        return replace(self, within=None) == DeliveryFilter()

    @property
    def causes(self) -> frozenset[str]:
        """The selected causes."""
        return frozenset({self.cause}) if self.cause else self.selection.causes

    def to_facts(self) -> dict[str, Any]:
        """Return the non-empty criteria as JSON values for the operator action log."""
        own = asdict(replace(self, within=None, selection=Selection())) | {"selection": None}
        return self.selection.to_facts() | {
            name: [str(item) for item in value] if isinstance(value, tuple) else str(value)
            for name, value in own.items()
            if value
        }


def build_delivery_conditions(chosen: DeliveryFilter) -> list[sa.ColumnElement[bool]]:
    """Build the SQL conditions for a filter, apart from the failures that it adds."""
    conditions = build_shared_conditions(chosen)
    if chosen.ids:
        conditions.append(DELIVERY.c.id.in_(chosen.ids))
    elif not (chosen.states or chosen.selection.states):
        conditions.append(build_state_filter(UNFINISHED_STATE_VALUES))
    if chosen.states:
        conditions.append(build_transport_filter(chosen.states))
    if (states := build_selected_state_filter(chosen.selection)) is not None:
        conditions.append(states)
    if chosen.in_need is not None:
        conditions.append(
            sa.or_(
                DELIVERY.c.state.in_(STUCK_STATE_VALUES),
                DELIVERY.c.system_id.in_(sa.select(SYSTEM_HEALTH.c.system_id)),
                _build_link_failure_filter(),
                sa.and_(~build_registered_filter(), build_overdue_filter(chosen.in_need)),
            )
        )
    if chosen.overdue is not None:
        conditions.append(build_overdue_filter(chosen.overdue))
    return conditions


def _build_link_failure_filter() -> sa.ColumnElement[bool]:
    """Build an SQL condition for open deliveries that a VXP link has failed to hand over."""
    c = DELIVERY.c
    is_down = c.system_id.in_(sa.select(PEER.c.system_id).where(PEER.c.failed_at.is_not(None)))
    has_failed = sa.exists().where(
        PEER_REFUSAL.c.package_id == c.package_id, PEER_REFUSAL.c.system_id == c.system_id
    )
    is_waiting = c.held_reason.in_((LinkCause.WAITING.value, LinkCause.SENDING.value))
    return (c.held_reason == LinkCause.UNKNOWN.value) | (is_waiting & (is_down | has_failed))


def build_unreported_filter() -> sa.ColumnElement[bool]:
    """Build an SQL condition for failures that were not reported to their national senders."""
    held, c = PEER_HELD_ITEM.c, DELIVERY.c
    is_open = held.state.not_in(CLOSED_HELD_STATES)
    is_named = sa.exists().where(
        is_open,
        held.package_id == c.package_id,
        (", " + held.recipients + ",").contains(", " + c.address + ","),
        # A held copy that was handed back only waits for its office's registration.
        (held.state == HeldState.UNDELIVERED.value) | (c.held_reason != LinkCause.RETURNED.value),
    )
    packages = sa.select(held.package_id).where(is_open, held.package_id.is_not(None))
    failed = (*FAILED_STATE_VALUES, DeliveryState.UNDELIVERABLE.value)
    return c.state.in_(failed) & c.package_id.in_(packages) & is_named


def build_urgent_filter(columns: Any = DELIVERY.c) -> sa.ColumnElement[bool]:
    """Build an SQL condition for urgent documents, without the statuses that share their lane."""
    # As a scalar subquery, this stays one index lookup for each express delivery.
    status = sa.select(_CARRIED.c.status_code).where(_CARRIED.c.id == columns.package_id)
    return sa.and_(columns.lane == PriorityLane.EXPRESS.value, status.scalar_subquery().is_(None))


def build_open_failure_conditions(
    connection: sa.Connection, chosen: DeliveryFilter
) -> list[list[sa.ColumnElement[bool]]]:
    """Build the conditions of :func:`build_failure_conditions` for failures that still matter.

    A failure no longer matters if another file brings the document to the office.
    """
    kinds, c, link = build_failure_conditions(chosen), DELIVERY.c, DOCUMENT_LINK.c
    is_linked = sa.exists().where(link.document_id == c.package_id) | sa.exists().where(
        link.package_id == c.package_id
    )
    query = sa.select(DELIVERY).join(PACKAGE, PACKAGE.c.id == c.package_id).where(is_linked)
    failed = [
        row_to_delivery(row) for kind in kinds for row in connection.execute(query.where(*kind))
    ]
    if not failed:
        return kinds
    documents = DocumentSet()
    offices, addresses = (
        frozenset(d.office_id for d in failed),
        frozenset(d.address for d in failed),
    )
    scope = LoadScope(offices=offices, addresses=addresses, is_locked=False)
    load_document_set(connection, documents, {delivery.package_id for delivery in failed}, scope)
    chains = index_version_chains(documents, failed)
    covered = [
        d.id for d in failed if d.id in chains and chains[d.id].is_covered(d, or_will_be=True)
    ]
    if is_postgresql(connection):
        is_open = c.id != sa.all_(sa.literal(covered, sa.ARRAY(c.id.type)))
    else:
        is_open = c.id.not_in(covered)
    return [[*kind, is_open] for kind in kinds]


def build_failure_conditions(chosen: DeliveryFilter) -> list[list[sa.ColumnElement[bool]]]:
    """Build one list of SQL conditions for each kind of failure that a filter selects.

    Each list needs its own SELECT. Joined with OR, they would cause a scan of the whole table.
    """
    scope, c, request = chosen.failures, DELIVERY.c, CHANGE_REQUEST.c
    if scope is None:
        return []
    is_withdrawn = sa.exists().where(
        request.target_package_id == c.package_id,
        request.delivery_id == c.id,
        request.package_id != c.package_id,
        request.kind.in_(sorted(kind.value for kind in STOPPING_CHANGE_KINDS)),
        request.cancelled_at.is_(None),
    )
    # An office's answer to a repeated withdrawal also settles the one that has failed.
    is_answered = sa.exists().where(
        request.package_id == c.package_id,
        request.office_id == c.office_id,
        request.answered_at > c.ended_at,
    )
    shared = [*build_shared_conditions(chosen), ~is_withdrawn, ~is_answered]
    unreported = [[build_unreported_filter(), *shared]] if scope.with_unreported else []
    if unreported:
        shared.append(~build_unreported_filter())
    if scope.ended_after is not None:
        shared.append(c.ended_at > scope.ended_after)
    failed = [build_state_filter(FAILED_STATE_VALUES), *shared]
    if not scope.with_cancelled:
        return [failed, *unreported]
    cancelled = [c.state == DeliveryState.UNDELIVERABLE.value, *shared]
    if scope.routed_after is not None:
        cancelled.append(c.routed_at > scope.routed_after)
    return [failed, cancelled, *unreported]


def build_shared_conditions(chosen: DeliveryFilter) -> list[sa.ColumnElement[bool]]:
    """Build the SQL conditions that apply to both unfinished and failed deliveries."""
    conditions = list_delivery_conditions(chosen.selection)
    if system_ids := chosen.selection.system_ids | {chosen.system_id or ""} - {""}:
        conditions.append(_build_system_filter(system_ids))
    if chosen.address is not None:
        conditions.append(_build_address_filter(chosen.address))
    if chosen.office_ids:
        conditions.append(build_membership_filter(DELIVERY.c.office_id, chosen.office_ids))
    if chosen.within is not None:
        conditions.append(build_membership_filter(DELIVERY.c.office_id, chosen.within))
    if chosen.causes:
        conditions.append(build_cause_expression().in_(sorted(chosen.causes)))
    if chosen.is_urgent:
        conditions.append(build_urgent_filter())
    if chosen.before is not None:
        conditions.append(DELIVERY.c.routed_at < chosen.before)
    if chosen.package_id is not None:
        conditions.append(DELIVERY.c.package_id == chosen.package_id)
    if chosen.document is not None:
        conditions.append(build_reference_filter(chosen.document))
    return conditions


def build_cause_expression() -> sa.ColumnElement[str]:
    """Build an SQL expression for the reason why a delivery is unfinished or has failed.

    Its value is a key of ``DELIVERY_CAUSES`` or ``WAITING_CAUSES``.
    """
    return sa.case(
        (build_unreported_filter(), UNREPORTED_FAILURE_CAUSE),
        (DELIVERY.c.held_reason.is_not(None), DELIVERY.c.held_reason),
        (DELIVERY.c.system_id.in_(sa.select(SYSTEM_HEALTH.c.system_id)), QUEUE_REJECTS_CAUSE),
        else_=sa.literal("waits-") + DELIVERY.c.state,
    )


def _build_system_filter(system_ids: Collection[str]) -> sa.ColumnElement[bool]:
    """Build an SQL condition that matches the deliveries of systems, even unconnected ones."""
    offices = sa.select(SYSTEM_OFFICE.c.office_id).where(
        build_membership_filter(SYSTEM_OFFICE.c.system_id, system_ids),
        build_valid_at_filter(SYSTEM_OFFICE, datetime.now(UTC)),
    )
    return sa.or_(
        build_membership_filter(DELIVERY.c.system_id, system_ids),
        sa.and_(build_unconnected_filter(), DELIVERY.c.office_id.in_(offices)),
    )


def _build_address_filter(code: str) -> sa.ColumnElement[bool]:
    """Build an SQL condition that matches deliveries to an office under any of its codes.

    An office has several codes, such as ``H56`` and ``000.00.00.H56``.
    """
    offices = sa.select(OFFICE_CODE.c.office_id).where(
        OFFICE_CODE.c.code == code, build_valid_at_filter(OFFICE_CODE, datetime.now(UTC))
    )
    return sa.or_(DELIVERY.c.address == code, DELIVERY.c.office_id.in_(offices))
