"""Select and count deliveries by operator filters, and record operator actions."""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Mapping
from dataclasses import asdict, dataclass, field, replace
from datetime import UTC, datetime, timedelta
from typing import Any
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.causes import QUEUE_REJECTS_CAUSE, UNREPORTED_FAILURE_CAUSE, LinkCause
from axis.delivery.deadlines import LateThresholds
from axis.delivery.document_set import DocumentSet
from axis.delivery.lanes import PriorityLane
from axis.delivery.national.records import CLOSED_HELD_STATES, HeldState
from axis.delivery.selection import Selection
from axis.delivery.states import DeliveryState
from axis.delivery.status_rules import (
    STOPPING_CHANGE_KINDS,
    UNANSWERED_OUTCOMES,
    ChangeKind,
)
from axis.delivery.values import Delivery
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
from axis.store.tables.delivery_tracking import CHANGE_REQUEST, OPERATOR_ACT, SYSTEM_HEALTH
from axis.store.tables.directory import OFFICE_CODE, SYSTEM_OFFICE
from axis.store.tables.documents import DOCUMENT_LINK
from axis.store.tables.peers import PEER, PEER_HELD_ITEM, PEER_REFUSAL
from axis.store.visibility import build_id_filter, build_membership_filter

#: Distinguishes a cause from a system id, which cannot contain a colon.
_CAUSE_KEY_PREFIX = "cause:"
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
    cause: str | None = None  #: a key of CAUSES or WAITING in axis.delivery.causes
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


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryMatch:
    """A delivery that matches a filter, with the identifiers of its document."""

    delivery: Delivery
    sign: str | None
    sender: str | None
    document_id: str | None
    kind: str | None = None
    status_code: str | None = None  #: the status code, if the package is a status
    subject: str | None = None
    weak: str | None = None  #: the weakness of the package's signature


def select_deliveries(
    connection: sa.Connection, chosen: DeliveryFilter, *, limit: int | None
) -> list[DeliveryMatch]:
    """Return up to ``limit`` deliveries that match a filter, oldest first.

    Without ``ids``, ``states`` and ``failures`` in the filter, only unfinished deliveries match.
    """
    query = (
        sa.select(DELIVERY, PACKAGE.c.sign, PACKAGE.c.sender, PACKAGE.c.document_id)
        .add_columns(PACKAGE.c.kind, PACKAGE.c.status_code.label("says"), PACKAGE.c.subject)
        .add_columns(PACKAGE.c.weak)
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .limit(limit)
    )
    c = DELIVERY.c
    queries = [query.where(*build_delivery_conditions(chosen)).order_by(c.routed_at, c.id)]
    # Sorting by an expression keeps SQLite from walking the index on routed_at to save the sort.
    routed_at = sa.func.coalesce(c.routed_at, c.ended_at)
    queries += [
        query.where(*conditions).order_by(routed_at, c.id)
        for conditions in build_open_failure_conditions(connection, chosen)
    ]
    matches = [
        DeliveryMatch(
            delivery=row_to_delivery(row),
            sign=row.sign,
            sender=row.sender,
            document_id=row.document_id,
            kind=row.kind,
            status_code=row.says,
            subject=row.subject,
            weak=row.weak,
        )
        for part in queries
        for row in connection.execute(part)
    ]
    return sorted(matches, key=lambda match: (match.delivery.routed_at, match.delivery.id))[:limit]


@dataclass(frozen=True, slots=True, kw_only=True)
class UnansweredRequest:
    """A recall, update or replacement that an office has to answer."""

    package_id: UUID  #: the change, or the status 13
    kind: ChangeKind
    asked_at: datetime
    office_id: str  #: the office that must answer
    target: DeliveryMatch  #: its copy of the document
    state: DeliveryState | None = None  #: of the change's own delivery to the office


def select_unanswered_requests(
    connection: sa.Connection, chosen: DeliveryFilter, *, limit: int | None
) -> list[UnansweredRequest]:
    """Return the oldest unanswered requests about the deliveries that match a filter.

    ``before`` refers to the time of the request. An office is listed once for each change.
    """
    request, c = CHANGE_REQUEST.c, DELIVERY.c
    plain = replace(chosen.selection, package_ids=None)
    conditions = _build_shared_conditions(
        replace(chosen, before=None, document=None, selection=plain)
    )
    if chosen.before is not None:
        conditions.append(request.asked_at < chosen.before)
    if (ids := chosen.selection.package_ids) is not None:
        conditions.append(_build_request_filter(lambda column: build_id_filter(column, ids)))
    if chosen.document is not None:
        named = (
            sa.select(PACKAGE.c.id).where(build_reference_filter(chosen.document)).correlate(None)
        )
        conditions.append(_build_request_filter(lambda column: column.in_(named)))
    rank = sa.func.row_number().over(
        partition_by=(request.package_id, request.office_id), order_by=(c.routed_at, c.id)
    )
    # A request keeps the id of a redirected delivery, and is then made to the new recipient.
    first, moved, change = (DELIVERY.alias(name).c for name in ("first", "moved", "change"))
    replacement = sa.select(moved.id).where(
        moved.package_id == first.package_id,
        moved.office_id == request.office_id,
        moved.redirect_of.is_not(None),
    )
    is_redirected = first.state == DeliveryState.REDIRECTED.value
    current = sa.case((is_redirected, replacement.limit(1).scalar_subquery()))
    asked = (
        sa.select(request.package_id.label("change_id"), request.office_id.label("asked_id"))
        .add_columns(request.kind.label("asks"), request.asked_at, c.id.label("delivery_id"))
        .add_columns(rank.label("rank"))
        .join_from(CHANGE_REQUEST, first.id.table, first.id == request.delivery_id)
        .join(DELIVERY, c.id == sa.func.coalesce(current, first.id))
        .where(request.outcome.in_(sorted(map(str, UNANSWERED_OUTCOMES))), *conditions)
        .subquery()
    )
    query = (
        sa.select(asked, DELIVERY, PACKAGE.c.sign, PACKAGE.c.sender, PACKAGE.c.document_id)
        .add_columns(
            sa.select(change.state)
            .where(change.package_id == asked.c.change_id, change.office_id == asked.c.asked_id)
            .order_by(change.state == DeliveryState.REDIRECTED.value)
            .limit(1)
            .scalar_subquery()
            .label("change_state")
        )
        .join_from(asked, DELIVERY, c.id == asked.c.delivery_id)
        .join(PACKAGE, PACKAGE.c.id == c.package_id)
        .where(asked.c.rank == 1)
        .order_by(asked.c.asked_at, c.position, c.id)
    )
    return [
        UnansweredRequest(
            package_id=row.change_id,
            kind=ChangeKind(row.asks),
            asked_at=row.asked_at,
            office_id=row.asked_id,
            state=DeliveryState(row.change_state) if row.change_state else None,
            target=DeliveryMatch(
                delivery=row_to_delivery(row),
                sign=row.sign,
                sender=row.sender,
                document_id=row.document_id,
            ),
        )
        for row in connection.execute(query.limit(limit))
    ]


def find_unknown_delivery_ids(connection: sa.Connection, ids: Collection[UUID]) -> list[UUID]:
    """Return the given IDs that match no delivery."""
    found = set(connection.scalars(sa.select(DELIVERY.c.id).where(DELIVERY.c.id.in_(ids))))
    return [key for key in ids if key not in found]


def build_delivery_conditions(chosen: DeliveryFilter) -> list[sa.ColumnElement[bool]]:
    """Build the SQL conditions for a filter, apart from the failures that it adds."""
    conditions = _build_shared_conditions(chosen)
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


def select_unreported_failures(connection: sa.Connection, ids: Collection[UUID]) -> set[UUID]:
    """Return those failed deliveries that have not been reported to their national senders."""
    query = sa.select(DELIVERY.c.id).where(
        build_id_filter(DELIVERY.c.id, ids), _build_unreported_filter()
    )
    return set(connection.scalars(query)) if ids else set()


def _build_request_filter(
    is_chosen: Callable[[Any], sa.ColumnElement[bool]],
) -> sa.ColumnElement[bool]:
    """Build a condition for the requests that some packages make, or that concern them."""
    change, link = CHANGE_REQUEST.c.package_id, DOCUMENT_LINK.c
    # If this axis has not carried an office's copy, only the link leads to the document.
    linked = sa.select(link.package_id).where(is_chosen(link.document_id))
    is_unrecorded = (change == DELIVERY.c.package_id) & change.in_(linked)
    return is_chosen(change) | is_chosen(DELIVERY.c.package_id) | is_unrecorded


def _build_unreported_filter() -> sa.ColumnElement[bool]:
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


def count_unfetched_deliveries(connection: sa.Connection, late: LateThresholds) -> dict[str, int]:
    """Count by system the overdue deliveries that only their receiving system delays."""
    states = DeliveryState.ROUTED, DeliveryState.OFFERED, DeliveryState.FETCHED
    chosen = DeliveryFilter(states=states, overdue=late)
    query = sa.select(DELIVERY.c.system_id, sa.func.count()).group_by(DELIVERY.c.system_id)
    conditions = build_delivery_conditions(chosen)
    conditions += [build_state_filter(UNFINISHED_STATE_VALUES), ~build_registered_filter()]
    return {key: count for key, count in connection.execute(query.where(*conditions)) if key}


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
    shared = [*_build_shared_conditions(chosen), ~is_withdrawn]
    unreported = [[_build_unreported_filter(), *shared]] if scope.with_unreported else []
    if unreported:
        shared.append(~_build_unreported_filter())
    if scope.ended_after is not None:
        shared.append(c.ended_at > scope.ended_after)
    failed = [build_state_filter(FAILED_STATE_VALUES), *shared]
    if not scope.with_cancelled:
        return [failed, *unreported]
    cancelled = [c.state == DeliveryState.UNDELIVERABLE.value, *shared]
    if scope.routed_after is not None:
        cancelled.append(c.routed_at > scope.routed_after)
    return [failed, cancelled, *unreported]


def _build_shared_conditions(chosen: DeliveryFilter) -> list[sa.ColumnElement[bool]]:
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
        conditions.append(_build_cause_expression().in_(sorted(chosen.causes)))
    if chosen.is_urgent:
        conditions.append(build_urgent_filter())
    if chosen.before is not None:
        conditions.append(DELIVERY.c.routed_at < chosen.before)
    if chosen.package_id is not None:
        conditions.append(DELIVERY.c.package_id == chosen.package_id)
    if chosen.document is not None:
        conditions.append(build_reference_filter(chosen.document))
    return conditions


def _build_cause_expression() -> sa.ColumnElement[str]:
    """Build an SQL expression for the reason why a delivery is unfinished or has failed.

    Its value is a key of ``DELIVERY_CAUSES`` or ``WAITING_CAUSES``.
    """
    return sa.case(
        (_build_unreported_filter(), UNREPORTED_FAILURE_CAUSE),
        (DELIVERY.c.held_reason.is_not(None), DELIVERY.c.held_reason),
        (DELIVERY.c.system_id.in_(sa.select(SYSTEM_HEALTH.c.system_id)), QUEUE_REJECTS_CAUSE),
        else_=sa.literal("waits-") + DELIVERY.c.state,
    )


@dataclass(frozen=True, slots=True, kw_only=True)
class DeliveryCount:
    """The totals for one group of deliveries that match a filter."""

    key: str | None  #: the group's value; None for deliveries without a value
    deliveries: int
    documents: int  #: the number of distinct packages
    urgent: int  #: deliveries of urgent documents
    oldest: datetime | None  #: when the oldest was routed
    new: int = 0  #: deliveries that began to match in the last 24 hours
    cause: str | None = None  #: set only for the deliveries without a system, if counted by system


def count_matching_deliveries(connection: sa.Connection, chosen: DeliveryFilter) -> DeliveryCount:
    """Count the deliveries that match a filter."""
    return _count_grouped(connection, chosen, None)[0]


def count_by_cause(connection: sa.Connection, chosen: DeliveryFilter) -> list[DeliveryCount]:
    """Count the deliveries that match a filter, grouped by the reason for their delay."""
    return _count_grouped(connection, chosen, _build_cause_expression())


def count_by_office(connection: sa.Connection, chosen: DeliveryFilter) -> list[DeliveryCount]:
    """Count the deliveries that match a filter, grouped by receiving office."""
    return _count_grouped(connection, chosen, DELIVERY.c.office_id)


def count_by_system(connection: sa.Connection, chosen: DeliveryFilter) -> list[DeliveryCount]:
    """Count the matching deliveries by system, including systems not yet connected.

    Deliveries without a system have no key, and are counted separately for each cause.
    """
    acting = (
        sa.select(sa.func.min(SYSTEM_OFFICE.c.system_id))
        .where(SYSTEM_OFFICE.c.office_id == DELIVERY.c.office_id)
        .where(build_valid_at_filter(SYSTEM_OFFICE, datetime.now(UTC)))
        .scalar_subquery()
    )
    awaited = sa.case((build_unconnected_filter(), acting), else_=None)
    cause = sa.literal(_CAUSE_KEY_PREFIX) + _build_cause_expression()
    key = sa.func.coalesce(DELIVERY.c.system_id, awaited, cause)
    return [
        replace(count, key=None, cause=count.key.removeprefix(_CAUSE_KEY_PREFIX))
        if count.key and count.key.startswith(_CAUSE_KEY_PREFIX)
        else count
        for count in _count_grouped(connection, chosen, key)
    ]


def count_by_group(
    connection: sa.Connection, chosen: DeliveryFilter, groups: Mapping[str, str]
) -> list[DeliveryCount]:
    """Count the deliveries that match a filter, grouped by office group.

    Args:
        connection: the database connection.
        chosen: the filter.
        groups: office id → group, for every office that receives one of the deliveries.
    """
    text = json.dumps(dict(groups))
    if connection.dialect.name == "postgresql":
        from sqlalchemy.dialects import postgresql  # slow to load, and not needed on SQLite

        listed = sa.func.jsonb_each_text(sa.cast(sa.literal(text), postgresql.JSONB))
    else:
        listed = sa.func.json_each(text)
    pair = listed.table_valued(sa.column("key", sa.Text), sa.column("value", sa.Text)).c
    # Materialised, so that SQLite makes an index instead of reading the text for each delivery.
    pairs = sa.select(pair.key, pair.value).cte("pairs").prefix_with("materialized")
    return _count_grouped(connection, chosen, pairs.c.value, pairs)


def _count_grouped(
    connection: sa.Connection,
    chosen: DeliveryFilter,
    key: sa.ColumnElement[Any] | None,
    pairs: sa.CTE | None = None,
) -> list[DeliveryCount]:
    deliveries = sa.select(
        (sa.null() if key is None else key).label("key"),
        DELIVERY.c.package_id,
        DELIVERY.c.lane,
        DELIVERY.c.routed_at,
    ).select_from(DELIVERY)
    if chosen.document is not None:
        deliveries = deliveries.join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
    if pairs is not None:
        deliveries = deliveries.outerjoin(pairs, pairs.c.key == DELIVERY.c.office_id)
    is_new = _build_recent_filter(chosen).label("is_new")
    has_just_failed = (DELIVERY.c.ended_at > datetime.now(UTC) - timedelta(days=1)).label("is_new")
    parts = [deliveries.add_columns(is_new).where(*build_delivery_conditions(chosen))]
    parts += [
        deliveries.add_columns(has_just_failed).where(*conditions)
        for conditions in build_open_failure_conditions(connection, chosen)
    ]
    c = sa.union_all(*parts).subquery("chosen").c
    query = sa.select(
        sa.func.count().label("deliveries"),
        sa.func.count(c.package_id.distinct()).label("documents"),
        sa.func.count(sa.case((build_urgent_filter(c), 1))).label("urgent"),
        sa.func.min(c.routed_at, type_=DELIVERY.c.routed_at.type).label("oldest"),
        sa.func.count(sa.case((c.is_new, 1))).label("new"),
    )
    query = (
        query.add_columns(sa.null().label("key"))
        if key is None
        else query.add_columns(c.key).group_by(c.key)
    )
    if connection.dialect.name == "postgresql":  # distinct documents are sorted in memory
        connection.execute(sa.text("set local work_mem = '32MB'"))
    return [
        DeliveryCount(
            key=row.key,
            deliveries=row.deliveries,
            documents=row.documents,
            urgent=row.urgent,
            oldest=row.oldest,
            new=row.new,
        )
        for row in connection.execute(query)
    ]


def _build_recent_filter(chosen: DeliveryFilter) -> sa.ColumnElement[bool]:
    """Build an SQL condition for deliveries that began to match a filter in the last 24 hours.

    A late delivery matches from the time it became late, and any other delivery from the time it
    was routed.
    """
    day = timedelta(days=1)
    since = sa.literal(datetime.now(UTC) - day, DELIVERY.c.routed_at.type)
    if chosen.in_need is None:
        return DELIVERY.c.routed_at > since
    late = chosen.in_need
    return DELIVERY.c.routed_at > sa.case(
        (DELIVERY.c.state.in_(STUCK_STATE_VALUES), since),
        (
            DELIVERY.c.lane == PriorityLane.EXPRESS.value,
            sa.literal(late.express - day, DELIVERY.c.routed_at.type),
        ),
        else_=sa.literal(late.normal_day_before, DELIVERY.c.routed_at.type),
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


def count_unfinished_deliveries(
    connection: sa.Connection, within: frozenset[str] | None = None
) -> tuple[int, datetime | None]:
    """Return the number of unfinished deliveries, and when the oldest was routed."""
    oldest = sa.func.min(DELIVERY.c.routed_at, type_=DELIVERY.c.routed_at.type)
    conditions = build_delivery_conditions(DeliveryFilter(within=within))
    count, since = connection.execute(sa.select(sa.func.count(), oldest).where(*conditions)).one()
    return int(count), since


def insert_operator_action(
    connection: sa.Connection,
    *,
    act_id: UUID,
    at: datetime,
    act: str,
    who: str,
    why: str,
    chosen: dict[str, Any],
    deliveries: int,
) -> None:
    """Record an operator action."""
    connection.execute(
        sa.insert(OPERATOR_ACT).values(
            id=act_id, at=at, act=act, who=who, why=why, chosen=chosen, deliveries=deliveries
        )
    )
