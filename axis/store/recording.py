"""Save all database records that result from validating a batch of packages."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from uuid import UUID

import sqlalchemy as sa

from axis._moved import keep_former_names
from axis.delivery.model.document import Document
from axis.delivery.model.values import Delivery, Package
from axis.envelope.findings import ScreenedAttachment
from axis.envelope.values import BusinessType
from axis.ledger.entry import SealedLedgerEntry
from axis.store.attachments import build_attachment_rows, insert_archive_members, insert_attachments
from axis.store.bulk import insert_batches, insert_into_tables, is_postgresql
from axis.store.deliveries import build_delivery_rows, insert_deliveries
from axis.store.detached_attachments import PackageAttachmentRecord, insert_package_attachments
from axis.store.documents import build_document_rows
from axis.store.ledger import append_ledger_entries, build_ledger_rows
from axis.store.messages import MessageRecord, insert_messages, insert_package_cases
from axis.store.packages import (
    build_package_rows,
    insert_answered_documents,
    insert_packages,
    replace_verdicts,
)
from axis.store.refused_claims import Claim, save_claims


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageRecords:
    """All database records of one package."""

    package: Package
    deliveries: tuple[Delivery, ...]
    entries: tuple[SealedLedgerEntry, ...]
    document: Document | None = None  #: the document that the package starts
    parts: tuple[PackageAttachmentRecord, ...] = ()  #: attachments that were uploaded separately
    attachments: tuple[ScreenedAttachment, ...] = ()  #: inline and detached attachments
    answers: frozenset[str] = frozenset()  #: the names of the documents that it replies to
    message: MessageRecord | None = None  #: set for message types other than edXML's own
    stories: frozenset[tuple[str, str]] = frozenset()  #: the message type and key of each case
    claims: frozenset[Claim] = frozenset()  #: set only if it was refused

    @property
    def name(self) -> tuple[str, str] | None:
        """The (DocumentId, sending office) pair that identifies a new document.

        This is None for all other packages.
        """
        package = self.package
        if not package.accepted or package.business_type != BusinessType.NEW.value:
            return None
        return package.document_id or "", package.sender_office or ""


@keep_former_names(judged_again="revalidated")
def save_package_batch(
    connection: sa.Connection, batch: Sequence[PackageRecords], *, revalidated: Collection[UUID]
) -> None:
    """Save the records for a batch of packages in the caller's transaction.

    Args:
        connection: the transaction.
        batch: the records, excluding packages that were accepted before.
        revalidated: packages that were refused before, whose verdict is replaced.

    Raises:
        sqlalchemy.exc.IntegrityError: another process recorded one of the packages meanwhile; the
            transaction must be rolled back.
    """
    first = [records.package for records in batch if records.package.id not in revalidated]
    again = [records.package for records in batch if records.package.id in revalidated]
    deliveries = [delivery for records in batch for delivery in records.deliveries]
    entries = [entry for records in batch for entry in records.entries]
    attachments = build_attachment_rows(
        (records.package.id, records.package.decided_at, records.attachments) for records in batch
    )
    documents = build_document_rows([records.document for records in batch if records.document])
    if is_postgresql(connection):
        # One statement for all tables gains over 10 % for one sender in ``axis bench http``.
        new = [
            build_package_rows(first),
            build_delivery_rows(deliveries),
            build_ledger_rows(entries),
            attachments,
            *documents,
        ]
        insert_into_tables(connection, new)
    else:
        insert_packages(connection, first)
        insert_deliveries(connection, deliveries)
        append_ledger_entries(connection, entries)
        insert_attachments(connection, attachments)
        insert_batches(connection, documents)
    insert_archive_members(connection, (item for records in batch for item in records.attachments))
    replace_verdicts(connection, again)
    claims = {records.package.id: records.claims for records in batch}
    save_claims(connection, claims, [package.id for package in again])
    insert_package_attachments(
        connection, [attachment for records in batch for attachment in records.parts]
    )
    insert_messages(
        connection, [records.message for records in batch if records.message is not None]
    )
    insert_package_cases(connection, {records.package.id: records.stories for records in batch})
    insert_answered_documents(
        connection, {records.package.id: records.answers for records in batch}
    )
