"""Save all database records that result from validating a batch of packages."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.values import Delivery, Package
from axis.envelope.screening import ScreenedAttachment
from axis.envelope.values import BusinessType
from axis.ledger.entry import SealedEntry
from axis.store.attachments import add_archive_members, add_attachments, build_attachment_rows
from axis.store.bulk import insert_together, is_postgresql
from axis.store.deliveries import add_deliveries, new_deliveries
from axis.store.detached_attachments import PackagePart, add_package_parts
from axis.store.ledger import append, new_entries
from axis.store.messages import MessageRecord, add_messages, add_stories
from axis.store.packages import add_answers, add_packages, new_packages, replace_verdicts


@dataclass(frozen=True, slots=True, kw_only=True)
class Records:
    """All database records of one package."""

    package: Package
    deliveries: tuple[Delivery, ...]
    entries: tuple[SealedEntry, ...]
    about: tuple[UUID, UUID] | None  #: for a status, its delivery and its new ledger entry
    parts: tuple[PackagePart, ...] = ()  #: attachments that were uploaded separately
    attachments: tuple[ScreenedAttachment, ...] = ()  #: inline and detached attachments
    answers: frozenset[str] = frozenset()  #: the DocumentIds that the document replies to
    message: MessageRecord | None = None  #: set for message types other than edXML's own
    stories: frozenset[tuple[str, str]] = frozenset()  #: the message type and key of each case

    @property
    def name(self) -> tuple[str, str] | None:
        """The DocumentId and sending office of a new document, or None for other packages."""
        package = self.package
        if not package.accepted or package.business_type != BusinessType.NEW.value:
            return None
        return package.document_id or "", package.sender_office or ""


def save_batch(
    connection: sa.Connection, batch: Sequence[Records], *, judged_again: Collection[UUID]
) -> None:
    """Save the records of packages, in the caller's transaction.

    Args:
        connection: the transaction.
        batch: the records, excluding packages that were accepted before.
        judged_again: packages that were refused before, whose verdict is replaced.

    Raises:
        sqlalchemy.exc.IntegrityError: another process recorded one of the packages meanwhile; the
            transaction must be rolled back.
    """
    first = [records.package for records in batch if records.package.id not in judged_again]
    again = [records.package for records in batch if records.package.id in judged_again]
    deliveries = [delivery for records in batch for delivery in records.deliveries]
    entries = [entry for records in batch for entry in records.entries]
    attachments = build_attachment_rows(
        (records.package.id, records.package.decided_at, records.attachments) for records in batch
    )
    if is_postgresql(connection):
        new = [new_packages(first), new_deliveries(deliveries), new_entries(entries), attachments]
        insert_together(connection, new)
    else:
        add_packages(connection, first)
        add_deliveries(connection, deliveries)
        append(connection, entries)
        add_attachments(connection, attachments)
    add_archive_members(connection, (item for records in batch for item in records.attachments))
    replace_verdicts(connection, again)
    add_package_parts(connection, [attachment for records in batch for attachment in records.parts])
    add_messages(connection, [records.message for records in batch if records.message is not None])
    add_stories(connection, {records.package.id: records.stories for records in batch})
    add_answers(connection, {records.package.id: records.answers for records in batch})
