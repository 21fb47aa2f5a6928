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
from axis.delivery.link_outcomes import mark_waiting_deliveries
from axis.delivery.quarantine import can_quarantine, quarantine_delivery
from axis.delivery.reconciliation import reconcile
from axis.delivery.states import DeliveryState
from axis.delivery.values import Delivery
from axis.delivery.versions import order_versions
from axis.ledger.entry import EntrySealer
from axis.services.documents.migration import adopt_packages
from axis.store.attachments import filter_quarantined_packages
from axis.store.delivery_changes import save_changes
from axis.store.documents import LoadDepth, LoadScope, load_document_set
from axis.store.peers import select_vxp_link_ids

WHOLE_DOCUMENTS: Final = LoadScope()
_WAITING_STATES: Final = frozenset({DeliveryState.ROUTED, DeliveryState.OFFERED})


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
    offices, addresses = (
        frozenset(d.office_id for d in chosen),
        frozenset(d.address for d in chosen),
    )
    scope = LoadScope(depth=depth, offices=offices, addresses=addresses)
    return load_documents(connection, sealer, {d.package_id for d in chosen}, scope)


def save_event(
    connection: sa.Connection,
    documents: DocumentSet,
    now: datetime,
    *,
    indirect: Collection[UUID] = (),
    screened: Collection[UUID] = (),
    suspect: Collection[UUID] = (),
) -> set[UUID]:
    """Reconcile documents and save their changes. Return the deliveries that were quarantined.

    Args:
        connection: the transaction in which the documents were loaded.
        documents: the documents after the event.
        now: the time of the event.
        indirect: see :func:`reconcile`.
        screened: deliveries that the event has released, and that must not return to quarantine.
        suspect: deliveries of new packages that may have to be quarantined.
    """
    reconcile(documents, now, indirect=indirect)
    quarantined = _quarantine(connection, documents, now, suspect, screened)
    opened = set(documents.changes.list_opened())
    order_versions(documents, now)
    reopened = [d for d in documents.changes.list_opened() if d not in opened]
    if any(documents.get_stored_state(key) not in _WAITING_STATES for key in reopened):
        reconcile(documents, now)  # the office may have the same package under another address
    # A delivery that was only moved within its mailbox has been screened before.
    moved = [key for key in reopened if documents.get_stored_state(key) in _WAITING_STATES]
    quarantined |= _quarantine(connection, documents, now, (), {*opened, *moved})
    if documents.changes.list_opened():
        mark_waiting_deliveries(documents, select_vxp_link_ids(connection))
    save_changes(connection, documents.changes)
    return quarantined


def _quarantine(
    connection: sa.Connection,
    documents: DocumentSet,
    now: datetime,
    suspect: Collection[UUID],
    screened: Collection[UUID],
) -> set[UUID]:
    """Quarantine the new and reopened deliveries of packages with harmful attachments."""
    ids = dict.fromkeys((*suspect, *documents.changes.list_opened()))
    found = (documents.find_delivery(key) for key in ids if key not in screened)
    opened = list(filter(can_quarantine, filter(None, found)))
    harmful = filter_quarantined_packages(connection, {d.package_id for d in opened})
    stopped = [delivery for delivery in opened if delivery.package_id in harmful]
    for delivery in stopped:
        transition = quarantine_delivery(delivery, documents.sealer, now, None, None)
        documents.changes.record(delivery, transition)
    return {delivery.id for delivery in stopped}
