"""Build the SQL conditions of a selection, for packages and for deliveries.

Each part of a selection is a list of alternatives. A search runs one query for each alternative of
its narrowest part, because the planners use no index for subqueries that are joined with OR.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from datetime import datetime
from typing import Any, Final, NamedTuple

import sqlalchemy as sa

from axis.delivery.model.status_rules import REFUSED_STATUS, ChangeKind
from axis.delivery.selection import TRANSPORT_STATES, SelectedState, Selection
from axis.delivery.transport.causes import SUPERSEDED_CAUSE, LinkCause
from axis.delivery.transport.deadlines import LateThresholds
from axis.delivery.transport.lanes import PriorityLane
from axis.delivery.transport.states import DeliveryState
from axis.delivery.visibility import DocumentScope
from axis.directory.selection import OfficeSet
from axis.store.deliveries import OPEN_STATE_VALUES, UNFINISHED_STATE_VALUES
from axis.store.refused_claims import ClaimKind, select_claimants
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import CHANGE_REQUEST
from axis.store.tables.peers import PEER_REFUSAL, PEER_RELAY
from axis.store.visibility import (
    build_id_filter,
    build_membership_filter,
    build_visible_delivery_filter,
)

Condition = sa.ColumnElement[bool]

#: In the same order as in the predicate of ``ix_delivery_failed``, which SQLite compares literally.
FAILED_STATE_VALUES: Final = (DeliveryState.REFUSED.value, DeliveryState.EXPIRED.value)
STUCK_STATE_VALUES: Final = (DeliveryState.HELD.value, DeliveryState.PARKED.value)
_P, _D, _STATUS = PACKAGE.c, DELIVERY.c, PACKAGE.alias("status").c

#: Most packages can have these states, so no index narrows them.
_COMMON_STATES: Final = frozenset({SelectedState.DELIVERED, SelectedState.UNREGISTERED})
_IS_REFUSED: Final = ~_P.accepted
_IS_NOT_STATUS: Final = _P.status_code.is_(None)


class Alternative(NamedTuple):
    """A condition on a package, on one of its deliveries, or on both."""

    package: Condition | None = None
    delivery: Condition | None = None

    def as_join(self) -> Condition:
        """Return a condition on packages from which the planner can start."""
        found = None if self.delivery is None else sa.select(_D.package_id).where(self.delivery)
        return _combine(self.package, None if found is None else _P.id.in_(found.correlate(None)))

    def as_check(self) -> Condition:
        """Return a condition that costs one index lookup for each package."""
        return _combine(self.package, None if self.delivery is None else _has(self.delivery))


def _has(delivery: Condition) -> Condition:
    # The planner would read all matching deliveries for EXISTS, but not for a scalar subquery.
    query = sa.select(sa.true()).where(_D.package_id == _P.id, delivery).correlate(PACKAGE)
    return query.limit(sa.literal_column("1")).scalar_subquery().is_not(None)


def _combine(*conditions: Condition | None) -> Condition:
    given = [each for each in conditions if each is not None]
    return sa.and_(*given) if given else sa.true()


def list_package_criteria(
    selection: Selection, scope: DocumentScope | None
) -> list[list[Alternative]]:
    """Return the alternatives of each part that applies to packages, the narrowest part first."""
    visible = None if scope is None else build_visible_delivery_filter(scope)
    chosen = _combine(visible, _is_for_recipient(selection))
    parts: list[list[Alternative] | None] = []
    if selection.package_ids is not None:
        parts.append([Alternative(build_id_filter(_P.id, selection.package_ids))])
    states = [a for s in sorted(selection.states) for a in _list_for_state(s, selection, chosen)]
    is_common = not _COMMON_STATES.isdisjoint(selection.states)
    parts.append(None if is_common else states)
    parts.append(_list_for_senders(selection.senders) if selection.senders else None)
    if selection.recipients:
        parts.append([Alternative(delivery=chosen), _is_refused_for(selection.recipients)])
    for offices in filter(None, (selection.offices, selection.branch)):
        received = Alternative(delivery=_combine(visible, _receives(offices)))
        parts.append([*_list_for_senders(offices), received, _is_refused_for(offices)])
    if ids := selection.system_ids:
        served = Alternative(delivery=_combine(visible, build_membership_filter(_D.system_id, ids)))
        parts.append([Alternative(build_membership_filter(_P.system_id, ids)), served])
    if scope is not None:
        own = _IS_REFUSED & build_membership_filter(_P.system_id, scope.system_ids)
        sent = _IS_NOT_STATUS & build_membership_filter(_P.sender_office, scope.office_ids)
        received = Alternative(delivery=build_membership_filter(_D.office_id, scope.office_ids))
        parts.append([Alternative(sent), Alternative(own), received])
    parts.append(states if is_common else None)
    if selection.priorities:
        parts.append([Alternative(_has_priority(selection))])
    if selection.since or selection.until:
        period = _is_within(_P.decided_at, selection)
        if {SelectedState.REFUSED, SelectedState.RETURNED} & selection.states:  # even days later
            refusals = _list_refusals(selection)[0 if "refused" in selection.states else -1 :]
            period = sa.or_(period, *(_has(chosen & each) for each in refusals))
        parts.append([Alternative(period)])
    return [part for part in parts if part]


def build_package_filter(selection: Selection, scope: DocumentScope | None) -> Condition:
    """Build a condition that checks a few packages against a selection and a scope."""
    return _combine(*map(check_any, list_package_criteria(selection, scope)))


def check_any(alternatives: Sequence[Alternative]) -> Condition:
    """Build a condition that checks each package against the alternatives of one part."""
    return sa.or_(*(alternative.as_check() for alternative in alternatives))


def build_recipient_filter(selection: Selection, scope: DocumentScope | None) -> Condition:
    """Build the condition for the deliveries because of which a package is selected.

    The query must join deliveries with their packages.
    """
    conditions = [
        None if scope is None else _is_sent_or_received(scope),
        _is_for_recipient(selection),
        build_selected_state_filter(selection),
    ]
    either = filter(None, (selection.offices, selection.branch))
    conditions += [_receives(each) | check_any(_list_for_senders(each)) for each in either]
    if ids := selection.system_ids:
        columns = (_D.system_id, _P.system_id)
        conditions.append(sa.or_(*(build_membership_filter(each, ids) for each in columns)))
    return _combine(*conditions)


def _is_sent_or_received(scope: DocumentScope) -> Condition:
    columns = (_P.sender_office, _D.office_id)
    return sa.or_(*(build_membership_filter(each, scope.office_ids) for each in columns))


def build_address_filter(codes: Collection[str]) -> Condition:
    """Build the condition for the deliveries that have one of some addresses."""
    return build_membership_filter(_D.address, codes)


def list_delivery_conditions(selection: Selection) -> list[Condition]:
    """Build the conditions of a list of deliveries, except for systems, states and causes."""
    sets = (selection.recipients, selection.offices, selection.branch)
    # An address selects its deliveries even if it no longer leads to their office.
    conditions = [
        _receives(each) | sa.func.upper(_D.address).in_(each.typed_codes)
        if each.typed_codes
        else _receives(each)
        for each in sets
        if each
    ]
    if selection.package_ids is not None:
        conditions.append(build_id_filter(_D.package_id, selection.package_ids))
    if selection.since or selection.until:
        conditions.append(_is_within(_D.routed_at, selection))
    senders = _names(_P.sender_office, _P.sender, selection.senders) if selection.senders else None
    if senders is not None or selection.priorities:
        sent = _combine(senders, _has_priority(selection) if selection.priorities else None)
        package = sa.exists().where(_P.id == _D.package_id, sent)
        conditions.append(package.correlate(DELIVERY))
    return conditions


def build_selected_state_filter(selection: Selection) -> Condition | None:
    """Build the condition for deliveries in one of the selected states, if there are any."""
    states = [c for state in sorted(selection.states) for c in _list_states(state, selection)]
    return sa.or_(*states) if states else None


def build_state_filter(states: Collection[str]) -> Condition:
    """Build a state condition with literals, because a partial index cannot match parameters."""
    return _D.state.in_([sa.literal_column(f"'{state}'") for state in states])


def build_transport_filter(states: Collection[DeliveryState]) -> Condition:
    """Build a condition for transport states. ``offered`` is stored as ``routed`` with a time."""
    routed, offered = DeliveryState.ROUTED, DeliveryState.OFFERED
    values = {routed.value if state is offered else state.value for state in states}
    condition = build_state_filter(sorted(values))
    if values.issubset(UNFINISHED_STATE_VALUES):
        condition &= build_state_filter(UNFINISHED_STATE_VALUES)
    if (routed in states) != (offered in states):
        is_wanted = _D.offered_at.is_not(None) if offered in states else _D.offered_at.is_(None)
        condition &= is_wanted | (_D.state != routed.value)
    return condition


def build_overdue_filter(late: LateThresholds) -> Condition:
    """Build an SQL condition for deliveries whose deadline has passed, in any state."""
    is_urgent = _D.lane == PriorityLane.EXPRESS.value
    return sa.or_(
        sa.and_(is_urgent, _D.routed_at <= late.express),
        sa.and_(~is_urgent, _D.routed_at < late.normal),
    )


def find_addressed_offices(connection: sa.Connection, code: str) -> set[str]:
    """Return the offices that have deliveries under an address. This reads the whole table."""
    query = sa.select(_D.office_id).where(_D.address == code).distinct()
    return set(connection.scalars(query))


def has_system_deliveries(
    connection: sa.Connection, system_id: str, office_ids: Collection[str]
) -> bool:
    """Return whether a system has unfinished or failed deliveries to some offices."""
    is_own = build_membership_filter(_D.office_id, office_ids)
    return any(
        connection.scalar(sa.select(sa.exists().where(_D.system_id == system_id, is_own, is_open)))
        for is_open in map(build_state_filter, (UNFINISHED_STATE_VALUES, FAILED_STATE_VALUES))
    )


def _list_for_state(
    state: SelectedState, selection: Selection, chosen: Condition
) -> list[Alternative]:
    others = {
        SelectedState.UNDER_WAY: STUCK_STATE_VALUES,
        SelectedState.DELIVERED: UNFINISHED_STATE_VALUES,
    }.get(state)
    package = None if others is None else ~_has(chosen & build_state_filter(others))
    found = [Alternative(package, chosen & each) for each in _list_states(state, selection)]
    if state in _COMMON_STATES:
        return [Alternative(each.as_check()) for each in found]
    if state is SelectedState.REFUSED:
        found.append(Alternative(_IS_REFUSED))
    return found


def _list_states(state: SelectedState, selection: Selection) -> list[Condition]:
    match state:
        case SelectedState.REFUSED:
            return _list_refusals(Selection())
        case SelectedState.RETURNED:
            return _list_refusals(Selection())[-1:]
        case SelectedState.UNREGISTERED:
            is_unanswered = sa.func.coalesce(_D.status_code, "") < REFUSED_STATUS
            return [(_D.state == DeliveryState.CONFIRMED.value) & is_unanswered]
        case SelectedState.OVERDUE:
            assert selection.late is not None  # noqa: S101  the resolver sets it with the state
            is_pending = build_state_filter(UNFINISHED_STATE_VALUES)
            return [is_pending & build_overdue_filter(selection.late)]
        case SelectedState.FAILED:
            is_cancelled = _D.state == DeliveryState.UNDELIVERABLE.value
            is_needed = _D.held_reason.is_distinct_from(SUPERSEDED_CAUSE)
            return [build_state_filter(FAILED_STATE_VALUES), is_cancelled & is_needed]
        case SelectedState.RECALLED:
            kinds = CHANGE_REQUEST.c.kind.in_((ChangeKind.RECALL.value, ChangeKind.TAKE_BACK.value))
            return [_D.id.in_(sa.select(CHANGE_REQUEST.c.delivery_id).where(kinds))]
        case SelectedState.DELIVERED:
            return [_D.state == DeliveryState.CONFIRMED.value]
        case _:
            return [build_transport_filter(TRANSPORT_STATES[state])]


def _list_refusals(period: Selection) -> list[Condition]:
    """Return a condition for each way in which a delivery can be refused within a period.

    The last is the recipient's status 02.
    """
    by_peer = sa.select(PEER_REFUSAL.c.package_id, PEER_REFUSAL.c.system_id).where(
        _is_within(PEER_REFUSAL.c.refused_at, period)
    )
    is_open = _D.state.in_(OPEN_STATE_VALUES) & ~sa.exists().where(
        PEER_RELAY.c.delivery_id == _D.id
    ).correlate(DELIVERY)
    returned = sa.select(_STATUS.about_package_id).where(
        _STATUS.status_code == sa.literal_column(f"'{REFUSED_STATUS}'"),
        _is_within(_STATUS.decided_at, period),
    )
    return [
        build_state_filter(FAILED_STATE_VALUES)
        & (_D.state == DeliveryState.REFUSED.value)
        & _is_within(_D.ended_at, period),
        sa.tuple_(_D.package_id, _D.system_id).in_(by_peer)
        & sa.case(
            (_D.held_reason.is_(None), is_open), else_=_D.held_reason == LinkCause.REFUSED.value
        ),
        _D.package_id.in_(returned) & (_D.status_code == REFUSED_STATUS),
    ]


def _list_for_senders(offices: OfficeSet) -> list[Alternative]:
    # A refused package has only the code that it claims.
    claimed = build_membership_filter(sa.func.upper(_P.sender), offices.codes)
    return [
        Alternative(_IS_NOT_STATUS & _names(_P.sender_office, _P.sender, offices)),
        Alternative(_IS_REFUSED & claimed),
    ]


def _is_refused_for(offices: OfficeSet) -> Alternative:
    claimants = select_claimants(ClaimKind.RECIPIENT, offices.codes)
    return Alternative(_IS_REFUSED & _P.id.in_(claimants))


def _is_for_recipient(selection: Selection) -> Condition | None:
    return _receives(selection.recipients) if selection.recipients else None


def _receives(offices: OfficeSet) -> Condition:
    return _names(_D.office_id, _D.address, offices)


def _names(
    office_id: sa.ColumnElement[Any], code: sa.ColumnElement[Any], offices: OfficeSet
) -> Condition:
    """Match an office itself, or a successor that stands for one of its codes."""
    is_own = build_membership_filter(office_id, offices.ids)
    if not offices.successor_ids:
        return is_own
    is_related = build_membership_filter(office_id, offices.ids | offices.successor_ids)
    return is_related & (is_own | build_membership_filter(sa.func.upper(code), offices.codes))


def _has_priority(selection: Selection) -> Condition:
    return sa.func.coalesce(_P.priority, 0).in_(sorted(selection.priorities))


def _is_within(column: sa.ColumnElement[datetime], period: Selection) -> Condition:
    return _combine(
        None if period.since is None else column >= period.since,
        None if period.until is None else column < period.until,
    )
