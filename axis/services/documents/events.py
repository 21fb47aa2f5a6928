"""Provide the first and last step of every event that concerns documents.

Between :func:`load_documents` and :func:`save_event`, the caller applies
:func:`axis.delivery.events.process_events` to the loaded documents.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from datetime import datetime
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.values import Delivery
from axis.delivery.national.outcomes import mark_waiting_deliveries
from axis.delivery.planning.conversion import list_missing_statements
from axis.delivery.planning.planner import (
    is_conversion_needed,
    is_planning_needed,
    plan_deliveries,
)
from axis.delivery.transport.causes import VXP_LINK_DOOR
from axis.ledger.entry import EntrySealer
from axis.services.documents.migration import adopt_packages
from axis.store.delivery_changes import save_changes
from axis.store.directory import load_latest_directory
from axis.store.documents import LoadDepth, LoadScope, load_document_set, load_history
from axis.store.peers import select_vxp_link_ids
from axis.store.recovery import find_lost_period
from axis.store.vxp_received import watch_packages

WHOLE_DOCUMENTS: Final = LoadScope()


def load_documents(
    connection: sa.Connection,
    sealer: EntrySealer,
    ids: Collection[UUID],
    scope: LoadScope = WHOLE_DOCUMENTS,
) -> DocumentSet:
    """Lock and return the documents that have the given ids, or whose packages have them.

    Packages that an earlier release has recorded get their documents first, so that events need
    not wait for the migration.
    """
    documents = DocumentSet(sealer)
    if not ids:
        return documents
    load_document_set(connection, documents, ids, scope)
    if orphans := documents.list_orphans():
        adopt_packages(connection, [package.id for package in orphans])
        documents = DocumentSet(sealer)
        load_document_set(connection, documents, ids, scope)
    is_event = scope.is_locked and scope.depth >= LoadDepth.RECIPIENTS
    if is_event and scope != WHOLE_DOCUMENTS and _has_unconverted(documents):
        return load_documents(connection, sealer, ids)  # the conversion needs all their offices
    if scope.depth >= LoadDepth.HISTORY:
        _load_context(connection, documents)
    return documents


def _has_unconverted(documents: DocumentSet) -> bool:
    return any(
        is_conversion_needed(document, list_missing_statements(documents, document))
        for document in documents.documents.values()
    )


def _load_context(connection: sa.Connection, documents: DocumentSet) -> None:
    documents.lost_period = find_lost_period(connection, documents.packages.values())
    load_directory_for(connection, documents)


def load_directory_for(connection: sa.Connection, documents: DocumentSet) -> None:
    """Give the planner the directory, also for a set that is still empty."""
    if documents.directory is None:
        documents.directory = load_latest_directory(connection)


def load_documents_for_offices(
    connection: sa.Connection,
    sealer: EntrySealer,
    deliveries: Iterable[Delivery],
    *,
    depth: LoadDepth = LoadDepth.RECIPIENTS,
) -> DocumentSet:
    """Lock and return the documents of some deliveries, limited to the offices of those."""
    chosen = list(deliveries)
    offices, addresses = (
        frozenset(d.office_id for d in chosen),
        frozenset(d.address for d in chosen),
    )
    scope = LoadScope(depth=depth, offices=offices, addresses=addresses)
    return load_documents(connection, sealer, {d.package_id for d in chosen}, scope)


def save_event(connection: sa.Connection, documents: DocumentSet) -> None:
    """Save the effects of events, in the transaction in which their documents were loaded."""
    opened = {documents.get_delivery(key).package_id for key in documents.changes.list_opened()}
    if opened:
        mark_waiting_deliveries(documents, select_vxp_link_ids(connection))
    save_changes(connection, documents.changes)
    packages = filter(None, map(documents.packages.get, opened))
    if national := [package.id for package in packages if package.door == VXP_LINK_DOOR]:
        watch_packages(connection, national)  # their senders cannot see a failure


def save_link_event(
    connection: sa.Connection,
    documents: DocumentSet,
    now: datetime,
    *,
    screened: Collection[UUID] = (),
) -> None:
    """Plan and save the consequences of the facts that a link has recorded in some documents.

    ``screened`` are deliveries that the link has released, and that must not return to quarantine.
    """
    if documents.directory is None and is_planning_needed(documents):
        load_history(connection, documents)
        _load_context(connection, documents)
    documents.screened.update(screened)
    plan_deliveries(documents, now)
    save_event(connection, documents)
