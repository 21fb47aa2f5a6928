"""Save the effects of an event on deliveries. Services have no other way to change one."""

from __future__ import annotations

import sqlalchemy as sa

from axis.delivery.change_set import DeliveryChanges
from axis.store.deliveries import insert_deliveries, save_deliveries
from axis.store.ledger import append_ledger_entries
from axis.store.outcomes import reset_notifications
from axis.store.requests import (
    close_obsolete_requests,
    insert_change_requests,
    transfer_change_requests,
    update_change_requests,
)


def save_changes(connection: sa.Connection, changes: DeliveryChanges) -> None:
    """Save deliveries, their ledger entries and their requests in the caller's transaction."""
    if changes.added:
        insert_deliveries(connection, list(changes.added.values()))
    save_deliveries(connection, [changes.updated[key] for key in sorted(changes.updated)])
    if changes.entries:
        append_ledger_entries(connection, changes.entries)
    if changes.restarted:
        reset_notifications(connection, changes.restarted)
    insert_change_requests(connection, changes.new_requests)
    close_obsolete_requests(connection, changes.stopped)
    update_change_requests(connection, changes.updated_requests)
    transfer_change_requests(connection, changes.transfers)
