"""Load the documents that have a due date, with their deliveries, statuses, changes and replies."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass
from datetime import date, datetime
from typing import Any, Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.document import parse_issue_date
from axis.delivery.replies import list_citable_names
from axis.delivery.states import DeliveryState
from axis.delivery.status_rules import ChangeRequestRecord, list_receiver_statuses
from axis.delivery.tasks import (
    COMPLETED_STATUS,
    LineageLookup,
    OfficeTask,
    ReportedStatus,
    TaskDelivery,
    TaskPackage,
    TaskRecords,
    TaskReply,
    derive_tasks,
)
from axis.envelope.dates import discard_early_due_date
from axis.envelope.values import BusinessType
from axis.store.bulk import is_postgresql, prefer_indexes
from axis.store.documents import decode_addresses
from axis.store.requests import row_to_request
from axis.store.tables.delivery import DELIVERY, PACKAGE
from axis.store.tables.delivery_tracking import CHANGE_REQUEST
from axis.store.tables.documents import DOCUMENT_LINK, RECIPIENT
from axis.store.tables.reports import DOCUMENT_ANSWER
from axis.store.types import select_type_roles
from axis.store.visibility import build_membership_filter

#: The number of documents whose records are in memory at a time.
_BATCH_DOCUMENTS: Final = 500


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


def iter_tasks(
    connection: sa.Connection,
    wanted: TaskFilter,
    *,
    as_of: datetime,
    lineage_of: LineageLookup,
    now: datetime | None = None,
) -> Iterator[OfficeTask]:
    """Yield the selected tasks in no particular order, in the state that they had at ``as_of``.

    ``now`` decides which tasks are overdue, and defaults to ``as_of``.
    On PostgreSQL, the rest of the transaction avoids sequential scans.
    """
    prefer_indexes(connection)
    documents = _find_documents(connection, wanted, as_of)
    for start in range(0, len(documents), _BATCH_DOCUMENTS):
        batch = documents[start : start + _BATCH_DOCUMENTS]
        records = _load_records(connection, batch, wanted.office_ids, as_of)
        yield from filter(wanted.includes, derive_tasks(records, lineage_of, now or as_of))


def _find_documents(connection: sa.Connection, wanted: TaskFilter, as_of: datetime) -> list[UUID]:
    """Return the ids of the documents that may have selected tasks."""
    c, link, delivery = PACKAGE.c, DOCUMENT_LINK.c, DELIVERY.c
    query = (
        sa.select(sa.func.coalesce(link.document_id, c.id))
        .select_from(PACKAGE)
        .outerjoin(DOCUMENT_LINK, sa.and_(link.package_id == c.id, link.is_part))
        .where(c.due_on >= wanted.due_from, c.due_on <= wanted.due_until, c.accepted)
        .where(c.kind.in_(select_type_roles(connection).letters))
    )
    selects = [query]
    if conditions := _build_delivery_conditions(wanted):
        # An update can set the due date of an office that gets only another part of the document.
        updates = query.where(c.business_type == BusinessType.UPDATE.value)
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
    rows = sorted((at, key) for result in found for key, at in result if at <= as_of)
    return list(dict.fromkeys(key for _, key in rows))  # rows of the same age share disk pages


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


def _load_records(
    connection: sa.Connection,
    documents: Sequence[UUID],
    office_ids: Collection[str] | None,
    as_of: datetime,
) -> TaskRecords:
    link = DOCUMENT_LINK.c
    parts = sa.select(link.package_id, link.document_id).where(
        _is_any(connection, link.document_id, documents)
    )
    later = {row[0]: row[1] for row in connection.execute(parts.where(link.is_part))}
    packages = _select_packages(connection, {key: key for key in documents} | later, as_of)
    changed = set(later.values())
    is_selected = _is_any(connection, DELIVERY.c.package_id, packages)
    if office_ids is not None:
        # A later package of a document may have gone to the successor of one of the offices.
        is_changed = _is_any(connection, DELIVERY.c.package_id, [*changed, *later])
        is_selected &= build_membership_filter(DELIVERY.c.office_id, office_ids) | is_changed
    replies = _select_replies(connection, packages, as_of)
    reply_ids = {reply.package_id for found in replies.values() for reply in found}
    return TaskRecords(
        as_of=as_of,
        packages=packages,
        deliveries=_select_deliveries(connection, is_selected, as_of),
        statuses=_select_statuses(
            connection, packages, None if office_ids is None else is_selected, as_of
        ),
        requests=_select_requests(connection, [*packages, *reply_ids], as_of),
        replies=replies,
        additions=_select_additions(connection, changed) if changed else {},
    )


def _select_packages(
    connection: sa.Connection, owners: Mapping[UUID, UUID], as_of: datetime
) -> dict[UUID, TaskPackage]:
    """Return the packages with the given ids, which ``owners`` maps to their documents."""
    c = PACKAGE.c
    query = sa.select(
        *(c.id, c.sender_office, c.document_id, c.sign, c.subject, c.business_type),
        *(c.received_at, c.decided_at, c.due_on, c.issued_on),
    ).where(_is_any(connection, c.id, owners))
    packages = {}
    for row in connection.execute(query).all():
        key, sender, name, sign, subject, kind, received_at, decided_at, due_on, issued_on = row
        issued_on = issued_on or parse_issue_date(name)
        if decided_at <= as_of:
            packages[key] = TaskPackage(
                id=key,
                document=owners[key],
                sender_office=sender or "",
                document_id=name,
                sign=sign,
                subject=subject,
                business_type=kind,
                received_at=received_at,
                due_on=discard_early_due_date(due_on, issued_on),
                names=list_citable_names(name, sign, issued_on),
            )
    return packages


def _select_deliveries(
    connection: sa.Connection, is_selected: sa.ColumnElement[bool], as_of: datetime
) -> list[TaskDelivery]:
    c = DELIVERY.c
    ended_at = sa.func.coalesce(c.confirmed_at, c.ended_at, type_=c.ended_at.type)
    query = sa.select(
        *(c.id, c.package_id, c.office_id, c.address, c.routed_at),
        sa.case((ended_at <= as_of, c.state)),
    ).where(is_selected)
    return [
        TaskDelivery(key, package_id, office_id, address, at, state and DeliveryState(state))
        for key, package_id, office_id, address, at, state in connection.execute(query).all()
        if at <= as_of
    ]


def _select_statuses(
    connection: sa.Connection,
    package_ids: Collection[UUID],
    deliveries: sa.ColumnElement[bool] | None,
    as_of: datetime,
) -> dict[UUID, list[ReportedStatus]]:
    """Return the statuses about packages, or only about the deliveries that meet a condition."""
    c = PACKAGE.c
    query = sa.select(c.about_delivery_id, c.status_code, c.received_at).where(
        _is_any(connection, c.about_package_id, package_ids),
        c.status_code.in_(list(list_receiver_statuses())),
        _is_decided(as_of),
    )
    if deliveries is not None:
        # IS TRUE makes the planner hash the ids once, instead of joining them.
        is_about = c.about_delivery_id.in_(sa.select(DELIVERY.c.id).where(deliveries))
        query = query.where(is_about.is_(sa.true()))
    statuses = defaultdict(list)
    for delivery_id, code, at in connection.execute(query).all():
        statuses[delivery_id].append(ReportedStatus(code, at))
    return statuses


def _select_requests(
    connection: sa.Connection, package_ids: Sequence[UUID], as_of: datetime
) -> dict[UUID, list[ChangeRequestRecord]]:
    c, requests = CHANGE_REQUEST.c, defaultdict(list)
    step = 2 * _BATCH_DOCUMENTS  # a circular can have thousands of replies
    for start in range(0, len(package_ids), step):
        is_about = _is_any(connection, c.target_package_id, package_ids[start : start + step])
        query = sa.select(CHANGE_REQUEST).where(is_about, c.asked_at <= as_of)
        for row in connection.execute(query).all():
            requests[row.delivery_id].append(row_to_request(row))
    return requests


def _select_replies(
    connection: sa.Connection, packages: Mapping[UUID, TaskPackage], as_of: datetime
) -> dict[tuple[str, str], list[TaskReply]]:
    c, answer, delivery = PACKAGE.c, DOCUMENT_ANSWER.c, DELIVERY.c
    names = {name for package in packages.values() for name in package.names}
    query = (
        sa.select(answer.document_id, c.sender_office, c.id, c.received_at)
        .add_columns(delivery.id, delivery.office_id, delivery.routed_at)
        .join(PACKAGE, c.id == answer.package_id)
        .outerjoin(DELIVERY, delivery.package_id == c.id)
        .where(_is_any(connection, answer.document_id, names), _is_decided(as_of))
    )
    replies = defaultdict(list)
    for name, office_id, *values in connection.execute(query).all():
        replies[name, office_id].append(TaskReply(*values))
    return replies


def _select_additions(
    connection: sa.Connection, documents: Collection[UUID]
) -> dict[tuple[UUID, str], list[UUID]]:
    query = sa.select(RECIPIENT).where(RECIPIENT.c.document_id.in_(documents))
    return {
        (document, office_id): [a.added_by for a in decode_addresses(addresses) if a.added_by]
        for document, office_id, addresses in connection.execute(query).all()
    }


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
