"""Build the documents and recipients of the packages that earlier releases have recorded."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Sequence
from typing import Final
from uuid import UUID

import sqlalchemy as sa
from sqlalchemy.exc import IntegrityError

from axis.delivery.model.document import (
    Document,
    build_document,
    is_change,
    is_real_document_number,
)
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.values import Delivery, Package
from axis.delivery.planning.adoption import adopt_change
from axis.delivery.planning.placement import place_document
from axis.store import document_migration as store
from axis.store.deliveries import list_package_deliveries
from axis.store.delivery_changes import save_changes
from axis.store.document_references import find_known_documents
from axis.store.documents import LoadDepth, LoadScope, load_document_set
from axis.store.engine import transaction
from axis.store.ledger import find_attachment_digests
from axis.store.packages import find_packages, lock_document_ids

#: The number of packages that one transaction examines.
BATCH_SIZE: Final = 1000

_LOCK_NAME: Final = "document migration"
_SCOPE: Final = LoadScope(depth=LoadDepth.RECIPIENTS)


def migrate_next_batch(engine: sa.Engine) -> int | None:
    """Migrate some packages and return their number, or None if the migration has finished.

    Each batch is one transaction that also records the position, so any process can resume.

    Raises:
        DatabaseUnavailableError: the database cannot be reached.
    """
    try:
        with transaction(engine) as connection:
            position = store.lock_migration_position(connection)
            if position is None:
                return None
            batch = store.list_next_packages(connection, position, limit=BATCH_SIZE)
            adopt_packages(connection, [item.package_id for item in batch if item.package_id])
            store.save_migration_position(connection, batch[-1] if batch else None)
    except IntegrityError:  # a relay has just recorded another package of the same document
        return 0
    return len(batch)


def adopt_packages(connection: sa.Connection, ids: Collection[UUID]) -> None:
    """Build the missing documents of packages, and of the packages that they change or undergo."""
    if not store.filter_packages_without_document(connection, ids):
        return
    lock_document_ids(connection, [_LOCK_NAME])
    orphans = fresh = store.filter_packages_without_document(connection, ids)
    while fresh:
        related = store.find_related_packages(connection, fresh) - orphans
        fresh = store.filter_packages_without_document(connection, related) if related else set()
        orphans = orphans | fresh
    packages = sorted(find_packages(connection, orphans).values(), key=lambda p: p.decided_at)
    new = _build_documents(connection, packages)
    changes = [package for package in packages if is_change(package)]
    change_ids = [change.id for change in changes]
    unknown = store.find_unknown_targets(connection, change_ids) if changes else {}
    fingerprints = [document.fingerprint for document in new.values() if document.fingerprint]
    known = [d.id for d in find_known_documents(connection, fingerprints, set(unknown.values()))]
    # Originals are saved first, so that they are loaded as the targets of the changes.
    documents = _load(connection, known)
    for package in packages:
        if not is_change(package):
            place_document(documents, new[package.id])
    save_changes(connection, documents.changes)
    documents = _load(connection, [*known, *change_ids] if changes else [])
    for change in changes:
        adopt_change(documents, change, new[change.id], unknown)
    save_changes(connection, documents.changes)


def _load(connection: sa.Connection, ids: Collection[UUID]) -> DocumentSet:
    documents = DocumentSet()
    if ids:
        load_document_set(connection, documents, ids, _SCOPE)
    return documents


def _build_documents(
    connection: sa.Connection, packages: Sequence[Package]
) -> dict[UUID, Document]:
    ids = [package.id for package in packages]
    deliveries: dict[UUID, list[Delivery]] = defaultdict(list)
    for delivery in list_package_deliveries(connection, ids):
        deliveries[delivery.package_id].append(delivery)
    groups = store.find_delivery_groups(connection, ids)
    unnumbered = [package.id for package in packages if not is_real_document_number(package.sign)]
    contents = find_attachment_digests(connection, unnumbered) if unnumbered else {}
    return {
        package.id: build_document(
            package,
            deliveries[package.id],
            groups={d.address: groups.get(d.id) for d in deliveries[package.id]},
            contents=contents.get(package.id),
        )
        for package in packages
    }
