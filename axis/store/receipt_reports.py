"""Count incoming documents by the day of arrival and the time of the recipient's first status."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import date, datetime, timedelta
from typing import Any, Final, NamedTuple

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.delivery.model.status_rules import list_receiver_statuses
from axis.delivery.transport.states import DeliveryState
from axis.envelope.values import BusinessType
from axis.store.bulk import is_postgresql
from axis.store.reports import build_arrival_filter, build_routed_filter, build_seconds_between
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.documents import DOCUMENT_LINK

_DAY: Final = timedelta(days=1)
_HALF_DAY: Final = timedelta(hours=12)
#: Recalls and updates are answered with status 15 or 16 instead.
_REPORTED_TYPES: Final = (BusinessType.NEW.value, BusinessType.REPLACE.value)
#: A delivery in one of these states has not given the document to its office.
_EXEMPT_STATES: Final = (DeliveryState.RECALLED, DeliveryState.REDIRECTED, DeliveryState.REFUSED)


class ReceiptReportCount(NamedTuple):
    """The number of an office's documents that arrived and were reported at similar times."""

    office_id: str
    arrived_on: date
    reported_by: datetime | None  #: the first noon or midnight after the first status, if any
    documents: int


def count_receipt_reports(
    connection: sa.Connection, *, begin: datetime, end: datetime, as_of: datetime
) -> Iterator[ReceiptReportCount]:
    """Count the documents that reached the offices' mailboxes in a period.

    Copies of a document count once for each office.

    Args:
        connection: the transaction.
        begin: start of the period, which must be a midnight in Vietnam.
        end: end of the period, excluded.
        as_of: ignore everything after this time.
    """
    c, link, statuses = DELIVERY.c, DOCUMENT_LINK.c, _select_first_statuses(begin, as_of)
    is_exempt = sa.and_(c.state.in_([state.value for state in _EXEMPT_STATES]), c.ended_at <= as_of)
    former = statuses.alias("former")  # a redirection by a peer keeps the earlier statuses
    is_kept = sa.and_(former.c.about_delivery_id == c.redirect_of, c.status_code.is_not(None))
    arrived = sa.func.min(c.routed_at)
    reported = sa.func.min(sa.func.coalesce(former.c.at, statuses.c.at))
    documents = (
        sa.select(
            c.office_id,
            _count_intervals(connection, arrived, begin, _DAY).label("day"),
            _count_intervals(connection, reported, begin, _HALF_DAY).label("half_day"),
        )
        .join(PACKAGE, PACKAGE.c.id == c.package_id)
        .outerjoin(DOCUMENT_LINK, sa.and_(link.package_id == c.package_id, link.is_part))
        .outerjoin(statuses, statuses.c.about_delivery_id == c.id)
        .outerjoin(former, is_kept)
        .where(build_routed_filter(connection, begin, end, as_of))
        .where(PACKAGE.c.business_type.in_(_REPORTED_TYPES), build_arrival_filter())
        .where(sa.not_(sa.func.coalesce(is_exempt, sa.false())))
        .group_by(sa.func.coalesce(link.document_id, c.package_id), c.office_id)
        .subquery()
    )
    keys = documents.c.office_id, documents.c.day, documents.c.half_day
    query = sa.select(*keys, sa.func.count()).group_by(*keys)
    first = begin.astimezone(VIETNAM_TIMEZONE).date()
    for office_id, day, half_day, count in connection.execute(query):
        reported_by = None if half_day is None else begin + (half_day + 1) * _HALF_DAY
        yield ReceiptReportCount(office_id, first + day * _DAY, reported_by, count)


def _select_first_statuses(begin: datetime, as_of: datetime) -> sa.CTE:
    c = PACKAGE.c
    return (
        sa.select(c.about_delivery_id, sa.func.min(c.received_at).label("at"))
        .where(c.decided_at >= begin, c.decided_at <= as_of, c.accepted)
        .where(c.status_code.in_(list(list_receiver_statuses())))
        .group_by(c.about_delivery_id)
        .cte("first_status")
    )


def _count_intervals(
    connection: sa.Connection, at: sa.ColumnElement[Any], begin: datetime, length: timedelta
) -> sa.ColumnElement[int]:
    """Build an SQL expression for the number of whole intervals between ``begin`` and a time."""
    intervals = build_seconds_between(connection, at, begin) / length.total_seconds()
    # A cast rounds on PostgreSQL and truncates on SQLite.
    return sa.cast(sa.func.floor(intervals) if is_postgresql(connection) else intervals, sa.Integer)
