"""Load the documents that have a due date in batches, and derive their tasks at a given time."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.document_state import DocumentState, derive_document_state, has_arrived
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.tasks.derivation import OfficeTask, derive_tasks
from axis.delivery.tasks.replies import (
    ReplyIndex,
    TaskReply,
    iter_arrived_replies,
    list_package_names,
)
from axis.delivery.tasks.rewinding import LineageLookup, StatusTimes, rewind_documents
from axis.services.documents.reading import read_documents
from axis.store import tasks as store
from axis.store.attachments import filter_quarantined_packages
from axis.store.documents import filter_changed_packages

#: The number of documents whose records are in memory at a time.
_BATCH_DOCUMENTS: Final = 500


def iter_tasks(
    connection: sa.Connection,
    wanted: store.TaskFilter,
    *,
    as_of: datetime,
    lineage_of: LineageLookup,
    now: datetime | None = None,
) -> Iterator[OfficeTask]:
    """Yield the selected tasks in no particular order, in the state that they had at ``as_of``.

    ``now`` decides which tasks are overdue, and defaults to ``as_of``.
    On PostgreSQL, the rest of the transaction avoids sequential scans.
    """
    loader, seen = _TaskLoader(connection, as_of, lineage_of), set[UUID]()
    offices = authors = None
    if wanted.office_ids is not None:
        offices = frozenset(wanted.office_ids)
        authors = offices.union(*map(lineage_of, offices))
    for batch in _split(store.find_task_documents(connection, wanted, as_of)):
        # A later package of a document may have gone to the successor of one of the offices.
        whole = set(batch) if offices is None else filter_changed_packages(connection, batch)
        for ids, part in ((whole, None), (set(batch) - whole, offices)):
            if not ids:
                continue
            documents, times = loader.read(ids, part)
            owners = {o.id: o for key in ids if (o := documents.get_owner(key))}
            states = [derive_document_state(documents, owners[key]) for key in owners.keys() - seen]
            seen.update(owners)
            replies = loader.read_replies(states, authors)
            for state in states:
                tasks = derive_tasks(
                    documents, state, times=times, replies=replies, now=now or as_of
                )
                yield from filter(wanted.includes, tasks)


@dataclass(frozen=True, slots=True)
class _TaskLoader:
    connection: sa.Connection
    as_of: datetime
    lineage_of: LineageLookup

    def read(
        self, ids: Collection[UUID], offices: frozenset[str] | None = None
    ) -> tuple[DocumentSet, StatusTimes]:
        """Return documents as they were at ``as_of``, and the times of their statuses."""
        documents = read_documents(self.connection, ids, offices=offices)
        if withheld := {
            delivery.package_id
            for delivery in documents.list_deliveries(documents.packages.values())
            if delivery.ended_at and delivery.ended_at > self.as_of and not has_arrived(delivery)
        }:
            documents.quarantined |= filter_quarantined_packages(self.connection, withheld)
        statuses = store.select_reported_statuses(self.connection, documents.packages)
        times = StatusTimes(documents, statuses, self.lineage_of)
        return rewind_documents(documents, times, self.as_of), times

    def read_replies(
        self, states: Sequence[DocumentState], authors: Collection[str] | None
    ) -> ReplyIndex:
        names = {name for state in states for p in state.packages for name in list_package_names(p)}
        citing = store.select_citing_packages(
            self.connection, names, authors=authors, as_of=self.as_of
        )
        replies: list[TaskReply] = []
        for batch in _split(list(citing)):  # a circular can have thousands of replies
            documents, _ = self.read(batch)
            for key in batch:
                if owner := documents.get_owner(key):
                    state, package = (
                        derive_document_state(documents, owner),
                        documents.packages[key],
                    )
                    replies += iter_arrived_replies(documents, state, package, citing[key])
        cited = names.intersection(name for reply in replies for name in reply.names)
        namesakes = store.select_namesakes(self.connection, cited) if cited else []
        return ReplyIndex(replies, namesakes, self.lineage_of)


def _split(ids: Sequence[UUID]) -> Iterator[Sequence[UUID]]:
    return (ids[start : start + _BATCH_DOCUMENTS] for start in range(0, len(ids), _BATCH_DOCUMENTS))
