"""Count packages and deliveries for the audit report."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field
from datetime import date, datetime, time

import sqlalchemy as sa

from axis import VIETNAM_TIMEZONE
from axis.delivery.tasks.derivation import OfficeTask, count_document_outcomes
from axis.store.reports import build_incoming_filter
from axis.store.tables.delivery import DELIVERY, PACKAGE


@dataclass(slots=True, kw_only=True)
class OfficeAuditCounts:
    """The packages that one office sent, and the deliveries to that office."""

    accepted: int = 0
    refused: int = 0
    deliveries: Counter[str] = field(default_factory=Counter)  #: of all message types, by state
    incoming: Counter[str] = field(default_factory=Counter)  #: as in the period reports, by state


@dataclass(frozen=True, slots=True, kw_only=True)
class AuditStatistics:
    """Package and delivery statistics for an audit period."""

    days: Mapping[date, tuple[int, int]]  #: accepted and refused packages by local day
    refusals: Mapping[str, int]  #: refused packages by error code
    weak: Mapping[str, int]  #: packages accepted with a weak signature, by reason
    deliveries: Mapping[str, int]  #: by state
    held: Mapping[str, int]  #: held deliveries, by reason
    due_kept: int  #: documents with a due date that all recipients completed on time
    due_missed: int  #: documents with a task that was completed late or is overdue
    #: by office id, which is empty for unidentified senders
    offices: Mapping[str, OfficeAuditCounts] = field(default_factory=dict)


def select_audit_statistics(
    connection: sa.Connection,
    begin: datetime,
    end: datetime,
    now: datetime,
    *,
    includes: Callable[[str], bool] = lambda _office_id: True,
    find_office_id: Callable[[str, datetime], str] = lambda _code, _at: "",
    tasks: Iterable[OfficeTask] = (),
) -> AuditStatistics:
    """Return statistics on the packages validated in a period.

    Args:
        connection: the database.
        begin: the start of the period.
        end: the exclusive end of the period.
        now: the current time.
        includes: selects the offices whose sent packages and incoming deliveries are counted.
        find_office_id: identifies the sender of a refused package by its code.
        tasks: the tasks that were assigned in the period.
    """
    period = sa.and_(PACKAGE.c.decided_at >= begin, PACKAGE.c.decided_at < end)
    days: dict[date, tuple[int, int]] = {}
    refusals: Counter[str] = Counter()
    weak: Counter[str] = Counter()
    offices: defaultdict[str, OfficeAuditCounts] = defaultdict(OfficeAuditCounts)
    columns = (
        PACKAGE.c.decided_at,
        PACKAGE.c.accepted,
        PACKAGE.c.refusal,
        PACKAGE.c.weak,
        PACKAGE.c.sender,
        PACKAGE.c.sender_office,
    )
    rows = connection.execute(sa.select(*columns).where(period).execution_options(yield_per=2_000))
    for row in rows:
        day = row.decided_at.astimezone(VIETNAM_TIMEZONE).date()
        office_id = row.sender_office or find_office_id(row.sender or "", row.decided_at)
        if not includes(office_id):
            continue
        offices[office_id].accepted += row.accepted
        offices[office_id].refused += not row.accepted
        accepted, refused = days.get(day, (0, 0))
        days[day] = (accepted + row.accepted, refused + (not row.accepted))
        if not row.accepted:
            refusals[(row.refusal or {}).get("code", "?")] += 1
        elif row.weak:
            weak[row.weak] += 1
    deliveries: Counter[str] = Counter()
    held: Counter[str] = Counter()
    for office_id, state, reason, count in connection.execute(_build_delivery_query(period)):
        if includes(office_id):
            offices[office_id].deliveries[str(state)] += count
            deliveries[str(state)] += count
            if reason is not None:
                held[reason] += count
    incoming = _build_delivery_query(build_incoming_filter(connection, begin, end, now))
    for office_id, state, _, count in connection.execute(incoming):
        if includes(office_id):
            offices[office_id].incoming[str(state)] += count
    kept, missed = count_document_outcomes(t for t in tasks if includes(t.package.sender_office))
    return AuditStatistics(
        days=dict(sorted(days.items())),
        refusals=dict(refusals.most_common()),
        weak=dict(weak.most_common()),
        deliveries=dict(deliveries.most_common()),
        held=dict(held.most_common()),
        due_kept=kept,
        due_missed=missed,
        offices=dict(offices),
    )


def _build_delivery_query(period: sa.ColumnElement[bool]) -> sa.Executable:
    groups = (DELIVERY.c.office_id, DELIVERY.c.state, DELIVERY.c.held_reason)
    return (
        sa.select(*groups, sa.func.count())
        .join(PACKAGE, PACKAGE.c.id == DELIVERY.c.package_id)
        .where(period)
        .group_by(*groups)
    )


def get_local_midnight(day: date) -> datetime:
    """Return the time at which a local day begins."""
    return datetime.combine(day, time(), VIETNAM_TIMEZONE)
