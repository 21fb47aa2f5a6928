"""Find the documents that have a due date, and load their statuses and replies."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection
from dataclasses import dataclass
from datetime import date, datetime
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.document import parse_issue_date
from axis.delivery.model.status_rules import list_receiver_statuses
from axis.delivery.tasks.citations import build_number_name
from axis.delivery.tasks.derivation import COMPLETED_STATUS, OfficeTask
from axis.delivery.tasks.replies import Namesake
from axis.delivery.tasks.rewinding import ReportedStatus
from axis.envelope.values import BusinessType
from axis.store.bulk import is_postgresql, prefer_indexes
from axis.store.reports import build_arrival_filter
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.documents import DOCUMENT_LINK
from axis.store.tables.reports import DOCUMENT_ANSWER
from axis.store.types import select_type_roles
from axis.store.visibility import build_membership_filter

_DOCUMENT_TYPES: Final = (BusinessType.NEW.value, BusinessType.REPLACE.value)


@dataclass(frozen=True, slots=True, kw_only=True)
class TaskFilter:
    """The conditions that select tasks. A task must meet all that are set."""

    due_from: date = date.min
    due_until: date = date.max  #: included
    #: the start and the exclusive end of the period in which the tasks were assigned
    assigned: tuple[datetime, datetime] | None = None
    office_ids: Collection[str] | None = None
    #: Documents that every office has reported as completed may be omitted. This saves time, and is
    #: only valid for the current state.
    skips_completed: bool = False

    def includes(self, task: OfficeTask) -> bool:
        """Return whether a task meets the conditions."""
        return (
            self.due_from <= task.due_on <= self.due_until
            and (self.assigned is None or self.assigned[0] <= task.assigned_at < self.assigned[1])
            and (self.office_ids is None or task.office_id in self.office_ids)
        )


def find_task_documents(
    connection: sa.Connection, wanted: TaskFilter, as_of: datetime
) -> list[UUID]:
    """Return the id of one package of each document that may have selected tasks.

    On PostgreSQL, the rest of the transaction avoids sequential scans.
    """
    prefer_indexes(connection)
    c, link, delivery = PACKAGE.c, DOCUMENT_LINK.c, DELIVERY.c
    query = (
        sa.select(sa.func.coalesce(link.document_id, c.id), c.id)
        .select_from(PACKAGE)
        .outerjoin(DOCUMENT_LINK, sa.and_(link.package_id == c.id, link.is_part))
        .where(c.due_on >= wanted.due_from, c.due_on <= wanted.due_until, c.accepted)
        .where(c.kind.in_(select_type_roles(connection).letters))
    )
    selects = [query]
    if conditions := _build_delivery_conditions(wanted):
        # A later package can set the due date of an office that got only another part.
        updates = query.where(link.document_id.is_not(None))
        part, delivered = DOCUMENT_LINK.alias("part").c, sa.exists().where(*conditions)
        is_later_part = (
            part.document_id == link.document_id,
            delivery.package_id == part.package_id,
        )
        selects = [
            query.where(delivered.where(delivery.package_id == c.id)),
            updates.where(delivered.where(delivery.package_id == link.document_id)),
            updates.where(delivered.where(*is_later_part)),
        ]
    found = (connection.execute(select.add_columns(c.decided_at)).all() for select in selects)
    rows = sorted((at, key, part) for result in found for key, part, at in result if at <= as_of)
    return list(
        {key: part for _, key, part in rows}.values()
    )  # rows of the same age share disk pages


def _build_delivery_conditions(wanted: TaskFilter) -> list[sa.ColumnElement[bool]]:
    """Build the conditions that at least one delivery of a selected document meets."""
    c, conditions = DELIVERY.c, list[sa.ColumnElement[bool]]()
    if wanted.assigned is not None:
        conditions += [c.routed_at >= wanted.assigned[0], c.routed_at < wanted.assigned[1]]
    if wanted.office_ids is not None:
        conditions.append(build_membership_filter(c.office_id, wanted.office_ids))
    if wanted.skips_completed:
        conditions.append(c.status_code.is_distinct_from(COMPLETED_STATUS))
    return conditions


def select_reported_statuses(
    connection: sa.Connection, package_ids: Collection[UUID]
) -> list[ReportedStatus]:
    """Return the accepted statuses from 01 to 06 that are about packages."""
    c = PACKAGE.c
    query = sa.select(
        c.status_code, c.received_at, c.about_package_id, c.about_delivery_id, c.sender_office
    ).where(
        _is_any(connection, c.about_package_id, package_ids),
        sa.case((c.accepted, c.status_code)).in_(list(list_receiver_statuses())),
    )
    return [ReportedStatus(*row) for row in connection.execute(query).all() if row[3]]


def select_citing_packages(
    connection: sa.Connection,
    names: Collection[str],
    *,
    authors: Collection[str] | None,
    as_of: datetime,
) -> dict[UUID, set[str]]:
    """Return the packages that cite one of the names, each with all the names that it cites."""
    c, answer, other = PACKAGE.c, DOCUMENT_ANSWER.c, DOCUMENT_ANSWER.alias("other")
    query = (
        sa.select(c.id, other.c.document_id, c.sender_office)
        .select_from(DOCUMENT_ANSWER)
        .join(PACKAGE, c.id == answer.package_id)
        .join(other, other.c.package_id == c.id)
        .where(_is_any(connection, answer.document_id, names), _is_decided(as_of))
    )
    citing = defaultdict(set)
    for package_id, name, author in connection.execute(query).all():
        if authors is None or author in authors:
            citing[package_id].add(name)
    return citing


def select_namesakes(connection: sa.Connection, names: Collection[str]) -> list[Namesake]:
    """Return the deliveries of different documents that have one of the DocumentIds in common."""
    c, link = PACKAGE.c, DOCUMENT_LINK.c
    query = (
        sa.select(c.id, sa.func.coalesce(link.document_id, c.id).label("document"), c.document_id)
        .add_columns(c.sender_office, c.sign, c.issued_on, c.received_at)
        .outerjoin(DOCUMENT_LINK, sa.and_(link.package_id == c.id, link.is_part))
        .where(_is_any(connection, c.document_id, names))
        .where(sa.case((c.accepted, c.business_type)).in_(_DOCUMENT_TYPES))
    )
    rows, owners = connection.execute(query).all(), defaultdict(set)
    for row in rows:
        owners[row.document_id, row.sender_office].add(row.document)
    shared = {row.id: row for row in rows if len(owners[row.document_id, row.sender_office]) > 1}
    sent = sa.select(DELIVERY.c.package_id, DELIVERY.c.office_id).where(
        _is_any(connection, DELIVERY.c.package_id, shared), build_arrival_filter()
    )
    return [
        Namesake(
            document=row.document,
            name=row.document_id,
            number=build_number_name(row.sign, row.issued_on or parse_issue_date(row.document_id)),
            sender_office=row.sender_office,
            office_id=office_id,
            received_at=row.received_at,
        )
        for package_id, office_id in (connection.execute(sent).all() if shared else ())
        for row in [shared[package_id]]
    ]


def _is_any(
    connection: sa.Connection, column: sa.ColumnElement[Any], values: Collection[object]
) -> sa.ColumnElement[bool]:
    """Build an IN condition. On PostgreSQL, one array is much faster than many parameters."""
    if is_postgresql(connection):
        return column == sa.any_(sa.literal(list(values), sa.ARRAY(column.type)))
    return column.in_(list(values))


def _is_decided(as_of: datetime) -> sa.ColumnElement[Any]:
    """Build the condition that a package was accepted by a given time.

    The CASE keeps the planner from choosing the indexes on these columns, which select everything.
    """
    return sa.case((PACKAGE.c.accepted, PACKAGE.c.decided_at)) <= sa.literal(
        as_of, PACKAGE.c.decided_at.type
    )
