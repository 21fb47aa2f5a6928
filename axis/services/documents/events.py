"""Provide the first and last step of every event that concerns documents.

Between :func:`load_documents` and :func:`save_event`, the caller applies a rule of
:mod:`axis.delivery` to the loaded documents.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from datetime import datetime
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.document_set import DocumentSet
from axis.delivery.reconciliation import reconcile
from axis.delivery.states import FINAL_STATES
from axis.delivery.values import Delivery
from axis.ledger.entry import EntrySealer
from axis.services.attachments.inspection.quarantine import quarantine_deliveries
from axis.services.documents.migration import adopt_packages
from axis.store.delivery_changes import save_changes
from axis.store.documents import DocumentScope, LoadDepth, load_document_set

WHOLE_DOCUMENTS: Final = DocumentScope()


def load_documents(
    connection: sa.Connection,
    sealer: EntrySealer,
    ids: Collection[UUID],
    scope: DocumentScope = WHOLE_DOCUMENTS,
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
    return documents


def load_documents_for_offices(
    connection: sa.Connection,
    sealer: EntrySealer,
    deliveries: Iterable[Delivery],
    *,
    depth: LoadDepth = LoadDepth.RECIPIENTS,
) -> DocumentSet:
    """Lock and return the documents of some deliveries, limited to the offices of those."""
    chosen = list(deliveries)
    scope = DocumentScope(depth=depth, offices=frozenset(d.office_id for d in chosen))
    return load_documents(connection, sealer, {d.package_id for d in chosen}, scope)


def save_event(
    connection: sa.Connection,
    documents: DocumentSet,
    now: datetime,
    *,
    indirect: Collection[UUID] = (),
    screened: Collection[UUID] = (),
) -> set[UUID]:
    """Reconcile documents and save their changes. Return the deliveries that were quarantined.

    Args:
        connection: the transaction in which the documents were loaded.
        documents: the documents after the event.
        now: the time of the event.
        indirect: see :func:`reconcile`.
        screened: deliveries that the event has released, and that must not return to quarantine.
    """
    reconcile(documents, now, indirect=indirect)
    save_changes(connection, documents.changes)
    opened = [
        key
        for key in documents.changes.list_opened()
        if key not in screened and documents.get_delivery(key).state not in FINAL_STATES
    ]
    return quarantine_deliveries(connection, opened, documents.sealer, now=now)
