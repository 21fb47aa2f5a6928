"""List and stream the detached attachments of a delivery.

Attachments have the names and types that the sender signed. A name is for display and is never used
as a path. The receiver compares the digest with the digest in the signature.

All functions that read the database raise DatabaseUnavailableError if it cannot be reached.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from datetime import datetime
from uuid import UUID

import sqlalchemy as sa

from axis.delivery.transport.states import DeliveryEvent, get_next_state
from axis.envelope.filenames import make_safe_filename
from axis.envelope.unzip import is_attached_unchanged, is_zip_wrapped, name_wrapper
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.deliveries.mailbox import (
    apply_delivery_step,
    lock_system_delivery,
    read_delivery,
)
from axis.store.bodies import BodyStore
from axis.store.detached_attachments import PackageAttachmentRecord, select_detached_attachments
from axis.store.engine import open_read_connection, transaction
from axis.store.retention import is_body_purged


def list_delivery_attachments(
    engine: sa.Engine, *, delivery_id: UUID, system_id: str
) -> list[PackageAttachmentRecord]:
    """Return a delivery's detached attachments in manifest order.

    Raises:
        DeliveryUnknownError: this system has no such delivery.
    """
    with open_read_connection(engine) as connection:
        package_id = read_delivery(connection, delivery_id, system_id).delivery.package_id
        return select_detached_attachments(connection, [package_id]).get(package_id, [])


def list_attachments_by_package(
    engine: sa.Engine, package_ids: Collection[UUID]
) -> Mapping[UUID, Sequence[PackageAttachmentRecord]]:
    """Return the detached attachments of the given packages, keyed by package id.

    Packages without detached attachments are omitted.
    """
    with open_read_connection(engine) as connection:
        return select_detached_attachments(connection, package_ids)


def fetch_delivery_attachment(
    engine: sa.Engine,
    bodies: BodyStore,
    sealer: EntrySealer,
    *,
    delivery_id: UUID,
    system_id: str,
    content_id: str,
    now: datetime,
) -> tuple[PackageAttachmentRecord, Iterator[bytes]]:
    """Return the record and content stream for one of a delivery's detached attachments.

    This counts as fetching the delivery, like :func:`.mailbox.fetch_delivery` of its envelope,
    because the document can no longer be recalled unseen. A system confirms the delivery once it
    has stored the envelope and all attachments. The digest is checked at the end of the iteration.

    Raises:
        DeliveryUnknownError: this system has no such delivery.
        DeliveryEndedError: it was recalled, refused or redirected, or has ended in another way.
        TransitionRefusedError: it is held or parked.
        AxisError: ``part.unknown``: the delivery has no such separately uploaded attachment.
        AxisError: ``delivery.purged``: it was confirmed long ago, and its bytes were removed.
        BodyMissingError, BodyCorruptError: the store is damaged; corruption is detected only at the
        end of the iteration.
    """
    # 1. Check that the attachment exists, before the ledger records the fetch.
    with transaction(engine) as connection:
        delivery, _ = lock_system_delivery(connection, delivery_id, system_id)
        listed = select_detached_attachments(connection, [delivery.package_id])
        purged = is_body_purged(connection, delivery.package_id)
    get_next_state(delivery.state, DeliveryEvent.FETCH)
    attachment = next(
        (
            attachment
            for attachment in listed.get(delivery.package_id, ())
            if attachment.content_id == content_id
        ),
        None,
    )
    if attachment is None:
        raise AxisError("part.unknown", delivery_id=str(delivery_id), content_id=content_id)
    if purged:
        raise AxisError("delivery.purged", delivery_id=str(delivery_id))
    bodies.get_size(attachment.digest)  # raises now if the bytes are missing
    # 2. Record the fetch. If the response is lost after this, the system fetches again.
    with transaction(engine) as connection:
        delivery, digest = lock_system_delivery(connection, delivery_id, system_id)
        apply_delivery_step(
            connection, delivery, DeliveryEvent.FETCH, sealer, now=now, digest=digest
        )
    return attachment, bodies.stream(attachment.digest)


def choose_file_name(bodies: BodyStore, part: PackageAttachmentRecord, number: int) -> str:
    """Return the file name for the exact bytes of a detached attachment, which may be wrapped."""
    head, name = next(bodies.stream(part.digest, verify=False), b""), part.name or "attachment"
    if is_zip_wrapped(head, name) and not is_attached_unchanged(part.content_id, part.digest):
        name = name_wrapper(name)
    return make_safe_filename(name, number)
