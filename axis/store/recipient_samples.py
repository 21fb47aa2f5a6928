"""Choose a few recipients of a circular that stand for all others, so that a page loads only them.

Recipients are alike if their deliveries and requests agree in all that readers derive from them.
The database forms and counts these groups. The last sampled member of a group stands for the rest.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.status_rules import REFUSED_STATUS
from axis.delivery.model.values import Delivery
from axis.delivery.transport.deadlines import LateThresholds
from axis.delivery.transport.states import DeliveryState
from axis.directory.values import QUEUED_RECEIVE_METHODS
from axis.store.deliveries import row_to_delivery
from axis.store.search import DeliveryGroup
from axis.store.selection import Condition, build_overdue_filter
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import CHANGE_REQUEST, SYSTEM_HEALTH
from axis.store.tables.directory import SYSTEM
from axis.store.tables.documents import DOCUMENT_LINK
from axis.store.tables.peers import PEER
from axis.store.visibility import build_id_filter

#: A package with at most this many deliveries is loaded whole.
MAX_WHOLE_DELIVERIES: Final = 50
_D, _R, _LINK = DELIVERY.c, CHANGE_REQUEST.c, DOCUMENT_LINK.c


def is_about_circular(connection: sa.Connection, package_id: UUID) -> bool:
    """Return whether a package, or one of a document that it changes, has many deliveries."""
    values = {"id": package_id, "skipped": MAX_WHOLE_DELIVERIES}
    return connection.scalar(_SELECT_CIRCULAR, values) is not None


def _select_circular() -> sa.Select[Any]:
    own = sa.select(sa.bindparam("id", type_=sa.Uuid))
    documents = sa.select(_LINK.document_id).where(_LINK.package_id == sa.bindparam("id"))
    linked = sa.select(_LINK.package_id).where(_LINK.document_id.in_(sa.union(own, documents)))
    related = sa.union(own, documents, linked).subquery().c[0]
    last = sa.select(_D.package_id).where(_D.package_id == related).offset(sa.bindparam("skipped"))
    return sa.select(related).where(last.limit(1).scalar_subquery().is_not(None)).limit(1)


_SELECT_CIRCULAR: Final = _select_circular()


def sample_offices(
    connection: sa.Connection,
    package_ids: Collection[UUID],
    *,
    each: int,
    late: LateThresholds,
    visible: Condition,
    marked: Condition,
) -> dict[str, int]:
    """Return the first offices of each group, with the number of offices that each stands for.

    Args:
        connection: the transaction.
        package_ids: all packages of the documents.
        each: the maximum number of offices from one group.
        late: when deliveries are overdue.
        visible: the deliveries that count.
        marked: the deliveries whose offices form groups of their own.
    """
    is_own = build_id_filter(_D.package_id, package_ids)
    is_asked = build_id_filter(_R.target_package_id, package_ids) & (_R.delivery_id == _D.id)
    facts = [
        *_iter_delivery_facts(late),
        sa.case((marked, 1)),
        sa.case((_is_unique(is_own, is_asked, has_changes=len(package_ids) > 1), _D.office_id)),
        *(_R.package_id, _R.kind, _R.outcome, _R.answered_at.is_(None), _R.cancelled_at.is_(None)),
    ]
    text: sa.ColumnElement[str] = sa.literal("")
    for fact in facts:
        text += sa.func.coalesce(sa.cast(fact, sa.Text), "") + "/"
    # Unless the rows are sorted, each order of the same facts forms a group of its own.
    deliveries = (
        sa.select(_D.office_id, _D.position, text.label("facts"))
        .select_from(DELIVERY.join(PACKAGE).outerjoin(CHANGE_REQUEST, is_asked))
        .where(is_own, visible)
        .order_by(_D.office_id, _D.package_id, _R.package_id)
        .subquery()
        .c
    )
    offices = (
        sa.select(deliveries.office_id, sa.func.min(deliveries.position).label("position"))
        .add_columns(sa.func.aggregate_strings(deliveries.facts, " ").label("facts"))
        .group_by(deliveries.office_id)
        .subquery()
        .c
    )
    order = sa.func.row_number().over(partition_by=offices.facts, order_by=offices.position)
    size = sa.func.count().over(partition_by=offices.facts).label("size")
    ranked = sa.select(offices.office_id, order.label("rank"), size).subquery()
    rows = connection.execute(sa.select(ranked).where(ranked.c.rank <= each))
    return {row.office_id: row.size - each + 1 if row.rank == each else 1 for row in rows}


def _iter_delivery_facts(late: LateThresholds) -> Iterator[sa.ColumnElement[Any]]:
    yield from (_D.package_id, _D.state, _D.held_reason, _D.status_code, _D.doubt, _D.downloads)
    yield from (_D.offered_at.is_(None), _D.fetched_at.is_(None), build_overdue_filter(late))
    # The cause of a delay depends on the system only in these ways.
    troubled = sa.union(sa.select(SYSTEM_HEALTH.c.system_id), sa.select(PEER.c.system_id))
    yield sa.case((_D.system_id.in_(troubled), _D.system_id))
    is_queued = SYSTEM.c.receives_by.in_(QUEUED_RECEIVE_METHODS) & SYSTEM.c.until_version.is_(None)
    yield _D.system_id.in_(sa.select(SYSTEM.c.system_id).where(is_queued))


def _is_unique(is_own: Condition, is_asked: Condition, *, has_changes: bool) -> Condition:
    """Build the condition for offices whose state depends on another office, or on exact times."""
    is_moved = _D.redirect_of.is_not(None) | _D.carried_by.is_not(None)
    is_moved |= _D.state == DeliveryState.REDIRECTED.value
    if not has_changes:
        return is_moved
    has_several = sa.func.min(_D.office_id) != sa.func.max(_D.office_id)
    shared = sa.select(_D.address).where(is_own).group_by(_D.address).having(has_several)
    is_elsewhere = _R.office_id != _D.office_id
    successors = sa.select(_R.office_id).where(is_own, is_asked, is_elsewhere)
    return sa.or_(
        *(is_moved, is_elsewhere, _D.status_code == REFUSED_STATUS),
        _D.address.in_(shared.correlate(None)),
        _D.office_id.in_(successors.correlate(None)),
    )


def sample_deliveries(
    connection: sa.Connection, groups: Sequence[DeliveryGroup], *, each: int, chosen: Condition
) -> Iterator[tuple[Delivery, int]]:
    """Yield some of the oldest deliveries of each group, with the number that each stands for.

    This is much faster than :func:`sample_offices`, but fits only a package on its own. ``chosen``
    is the condition with which the groups were counted.
    """
    names, optional = ("package_id", "state", "routed_at"), ("status_code", "held_reason")
    query = (
        sa.select(DELIVERY)
        .select_from(DELIVERY if chosen is sa.true() else DELIVERY.join(PACKAGE))
        .where(chosen, *(_D[name] == sa.bindparam(name) for name in names))
        .where(*(_D[name].is_not_distinct_from(sa.bindparam(name)) for name in optional))
        .limit(each)  # without an order, so that the database stops at the first rows
    )
    for group in groups:
        rows = sorted(connection.execute(query, group._asdict()), key=lambda row: row.position)
        for row in rows:
            yield row_to_delivery(row), group.size - len(rows) + 1 if row is rows[-1] else 1


def list_addresses(connection: sa.Connection, package_ids: Collection[UUID]) -> list[str]:
    """Return the addresses to which some packages are delivered."""
    query = sa.select(_D.address).where(build_id_filter(_D.package_id, package_ids))
    return list(connection.scalars(query.distinct()))
