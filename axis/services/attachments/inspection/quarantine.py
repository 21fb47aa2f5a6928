"""Quarantine the deliveries of packages with harmful attachments, and block files by digest."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Final
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.events import PackageBlock, process_event
from axis.delivery.model.change_set import DeliveryChanges
from axis.delivery.model.values import Delivery, Package
from axis.delivery.transport.quarantine import can_quarantine, quarantine_delivery
from axis.directory.values import ReceiveMethod
from axis.errors import AxisError, Refusal
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import load_documents, save_event
from axis.store import attachments
from axis.store.deliveries import list_package_deliveries, lock_deliveries
from axis.store.delivery_changes import save_changes
from axis.store.directory import find_office_names
from axis.store.engine import open_read_connection, transaction
from axis.store.notifications import select_systems_by_method
from axis.store.packages import find_packages
from axis.store.peers import filter_forwarded_deliveries

#: A relay may still be recording packages that it screened before a file was blocked.
RELAY_DELAY: Final = timedelta(minutes=10)


@dataclass(frozen=True, slots=True, kw_only=True)
class FileRecipient:
    """An office that was sent a given file, with the package and delivery concerned."""

    package: Package
    delivery: Delivery
    office_name: str | None
    is_at_peer: bool = False  #: the file has left for another axis, which must block it as well

    @property
    def is_received(self) -> bool:
        """Whether the office's own system is known to have fetched the file."""
        at = self.delivery.confirmed_at if self.is_at_peer else self.delivery.fetched_at
        return at is not None


def quarantine_deliveries(
    connection: sa.Connection,
    delivery_ids: Collection[UUID],
    sealer: EntrySealer,
    *,
    now: datetime,
    who: str | None = None,
    why: str | None = None,
) -> set[UUID]:
    """Suspend the deliveries whose packages are quarantined and return their ids.

    This is for new documents that are saved in bulk; the planner screens all other deliveries.
    """
    affected = attachments.filter_quarantined(connection, delivery_ids) if delivery_ids else []
    changes = DeliveryChanges()
    for delivery in filter(can_quarantine, lock_deliveries(connection, affected).values()):
        changes.record(delivery, quarantine_delivery(delivery, sealer, now, who, why))
    save_changes(connection, changes)
    return set(changes.updated)


def list_file_recipients(engine: sa.Engine, sha256: bytes, *, now: datetime) -> list[FileRecipient]:
    """Return all deliveries that contain a file, as an attachment or inside a ZIP file.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with open_read_connection(engine) as connection:
        ids = attachments.find_packages_with_file(connection, sha256) | set(
            attachments.find_legacy_packages_with_file(connection, sha256)
        )
        packages = find_packages(connection, ids)
        deliveries = list_package_deliveries(connection, ids)
        names = find_office_names(connection, {delivery.address for delivery in deliveries}, at=now)
        peers = select_systems_by_method(connection, ReceiveMethod.PEER)
    return [
        FileRecipient(
            package=packages[delivery.package_id],
            delivery=delivery,
            office_name=names.get(delivery.address),
            is_at_peer=delivery.system_id in peers and delivery.fetched_at is not None,
        )
        for delivery in sorted(deliveries, key=lambda d: packages[d.package_id].decided_at)
    ]


def block_file(
    engine: sa.Engine, sealer: EntrySealer, sha256: bytes, *, who: str, why: str, now: datetime
) -> set[UUID]:
    """Block a file and return the ids of the open deliveries quarantined as a result.

    All future deliveries of the file are quarantined too.

    Raises:
        DatabaseUnavailableError: the database cannot be reached; repeating the call is safe.
    """
    block = attachments.FileBlock(sha256=sha256, at=now, who=who, why=why)
    with transaction(engine) as connection:
        attachments.save_file_block(connection, block)
        stopped = _apply_block(connection, block, sealer, now, again=True)
    # Searching the ledger is slow, so the deliveries that are indexed have been stopped first.
    with open_read_connection(engine) as connection:
        older = attachments.find_legacy_packages_with_file(connection, sha256)
    with transaction(engine) as connection:
        attachments.index_legacy_packages(connection, sha256, older)
        return stopped | _apply_block(connection, block, sealer, now)


def unblock_file(engine: sa.Engine, sha256: bytes) -> None:
    """Unblock a file so that new packages containing it are delivered again.

    Deliveries that are already quarantined must still be released.

    Raises:
        AxisError: ``attachment.not-blocked``: the file is not blocked.
        DatabaseUnavailableError: the database cannot be reached.
    """
    with transaction(engine) as connection:
        if not attachments.delete_file_block(connection, sha256):
            raise AxisError("attachment.not-blocked", sha256=sha256.hex())


def list_blocked_files(engine: sa.Engine) -> Sequence[attachments.FileBlock]:
    """Return the blocked files in the order in which they were blocked.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with open_read_connection(engine) as connection:
        return attachments.list_file_blocks(connection)


def apply_recent_blocks(engine: sa.Engine, sealer: EntrySealer, *, now: datetime) -> None:
    """Quarantine packages that were accepted while one of their files was being blocked.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    with open_read_connection(engine) as connection:
        recent = attachments.list_file_blocks(connection, since=now - RELAY_DELAY)
    for block in recent:
        with transaction(engine) as connection:
            _apply_block(connection, block, sealer, now)


def _apply_block(
    connection: sa.Connection,
    block: attachments.FileBlock,
    sealer: EntrySealer,
    now: datetime,
    *,
    again: bool = False,
) -> set[UUID]:
    packages = attachments.mark_attachments_blocked(connection, block.sha256, again=again)
    documents = load_documents(connection, sealer, packages)
    forwarded = filter_forwarded_deliveries(connection, packages) if packages else set()
    event = PackageBlock(package_ids=packages, who=block.who, why=block.why, forwarded=forwarded)
    stopped = process_event(documents, event, now)
    save_event(connection, documents)
    return stopped


def list_findings(engine: sa.Engine, package_ids: Collection[UUID]) -> list[Refusal]:
    """Return why the attachments of some packages may be harmful."""
    with transaction(engine) as connection:
        found = attachments.select_findings(connection, package_ids)
    return [finding.explain(name) for _, name, finding in found]
