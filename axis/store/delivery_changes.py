"""Save the effects of an event. Services have no other way to change a document or delivery."""

from __future__ import annotations

import sqlalchemy as sa

from axis.delivery.model.change_set import DeliveryChanges
from axis.store.deliveries import insert_deliveries, save_deliveries
from axis.store.documents import save_documents
from axis.store.ledger import append_ledger_entries
from axis.store.peers import delete_forwarded_deliveries
from axis.store.requests import save_change_requests
from axis.store.retention import undo_body_purge
from axis.store.webhooks import delete_webhook_pushes


def save_changes(connection: sa.Connection, changes: DeliveryChanges) -> None:
    """Save documents, deliveries, requests and ledger entries in the caller's transaction."""
    save_documents(connection, changes)
    if changes.added:
        insert_deliveries(connection, list(changes.added.values()))
    save_deliveries(connection, [changes.updated[key] for key in sorted(changes.updated)])
    if changes.entries:
        append_ledger_entries(connection, changes.entries)
    if changes.restarted:  # they are forwarded to a peer or pushed to a webhook again
        delete_forwarded_deliveries(connection, changes.restarted)
        delete_webhook_pushes(connection, changes.restarted)
    save_change_requests(connection, changes.requests.values())
    if changes.restored:
        undo_body_purge(connection, changes.restored)
