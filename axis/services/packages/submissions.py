"""Look up verdicts and receipts for systems that submit packages asynchronously.

These systems submit packages in messages and hold no connection while they wait.

All functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.broker.notices import IntakeNotice
from axis.delivery.model.values import Package
from axis.errors import AxisError
from axis.ledger.entry import parse_leaf
from axis.ledger.events import LedgerEvent
from axis.services.ledger.receipts import ReceiptSource
from axis.store import pending_packages
from axis.store.bodies import BodyStore
from axis.store.detached_attachments import find_uploaded_attachments
from axis.store.engine import open_read_connection, transaction
from axis.store.ledger_pages import list_entries_about
from axis.store.packages import find_package, find_packages


def is_uploaded(
    engine: sa.Engine, bodies: BodyStore, system_id: str, digest: bytes, size: int, *, now: datetime
) -> bool:
    """Return whether a system has already uploaded a package body.

    A body that is found is temporarily protected from clean-up.
    """
    wanted = ("sha256", digest)
    with transaction(engine) as connection:
        found = find_uploaded_attachments(connection, system_id, [wanted], now=now).get(wanted)
    return found is not None and found.size_bytes == size and bodies.has(digest)


def read_verdicts(
    engine: sa.Engine,
    package_ids: Collection[UUID],
    *,
    owed: Collection[tuple[IntakeNotice, str]],
    answered: Collection[UUID],
) -> Mapping[UUID, Package]:
    """Return the verdicts that are ready, and record which senders still await a reply.

    Args:
        engine: the database.
        package_ids: the packages whose senders are waiting.
        owed: long-pending packages, each with the reply data that :func:`list_outstanding_replies`
            returns.
        answered: packages whose senders have received the verdict.
    """
    with transaction(engine) as connection:
        packages = find_packages(connection, package_ids)
        if owed:
            notices, answers = zip(*owed, strict=True)
            pending_packages.insert_pending_packages(connection, notices, answers)
        if answered:
            pending_packages.delete_pending_packages(connection, answered)
    return packages


def list_outstanding_replies(engine: sa.Engine) -> list[str]:
    """Return the stored reply details for senders that are still awaiting a verdict."""
    with transaction(engine) as connection:
        return pending_packages.list_unsent_verdicts(connection)


def read_acceptance_receipts(
    source: ReceiptSource, package_ids: Collection[UUID]
) -> Mapping[UUID, str]:
    """Return the signed acceptance receipts of packages, omitting any not yet signed."""
    with open_read_connection(source.engine) as connection:
        entries = list_entries_about(connection, [(key, None) for key in package_ids])
    accepted = [
        entry
        for entry in entries
        if parse_leaf(entry.leaf).event == LedgerEvent.SUBMISSION_ACCEPTANCE.value
    ]
    return {
        receipt.entry.package_id: str(receipt.proof)
        for receipt in source.iter_receipts(accepted)
        if receipt.proof is not None
    }


def read_acceptance_receipt(source: ReceiptSource, package_id: UUID, system_id: str) -> str | None:
    """Return a package's acceptance receipt, or None if it has not been signed yet.

    Raises:
        AxisError: ``document.unknown``: this system sent no such package.
    """
    with open_read_connection(source.engine) as connection:
        package = find_package(connection, package_id)
    if package is None or package.system_id != system_id:
        raise AxisError("document.unknown", name=str(package_id))
    return read_acceptance_receipts(source, [package_id]).get(package_id)
