"""Record what a VXP link sends, so that a lost response causes no loss and no unrecorded duplicate.

The other axis keeps every copy, and delivers it to all recipients that the package names. All
functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final, NamedTuple
from uuid import UUID, uuid5

import sqlalchemy as sa

from axis.delivery.causes import DUPLICATE_CAUSE, UNWANTED_COPY_CAUSE, LinkCause
from axis.delivery.document import is_update
from axis.delivery.document_set import DocumentSet
from axis.delivery.link_outcomes import (
    record_failed_upload,
    record_handover,
    record_link_failure,
    record_link_note,
    record_lost_answer,
)
from axis.delivery.values import Delivery, Package
from axis.directory.codes import list_code_spellings
from axis.directory.moves import has_moved_back
from axis.envelope.values import STATUS_MESSAGE_TYPE
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import (
    load_documents,
    load_documents_for_offices,
    save_link_event,
)
from axis.services.ledger.gaps import REPAIR_PERIOD, find_end_of_doubt
from axis.services.packages.peer_headers import DOC_ID_PREFIX
from axis.services.peers.forwarding import (
    OutgoingPeerPackage,
    save_peer_acceptance,
)
from axis.services.peers.vxp_moves import (
    check_local_copies,
    has_copy_note,
    list_outside_deliveries,
    list_returned_codes,
    select_listed,
)
from axis.store.deliveries import (
    list_package_deliveries,
    lock_deliveries,
)
from axis.store.delivery_changes import save_changes
from axis.store.detached_attachments import PackageAttachmentRecord, select_detached_attachments
from axis.store.directory import load_latest_directory
from axis.store.engine import transaction
from axis.store.packages import find_packages
from axis.store.peers import (
    ForwardingBundle,
    select_postponed_statuses,
)
from axis.store.vxp_links import (
    SendRecord,
    save_send_record,
    select_known_doc_ids,
    select_send_records,
)
from axis.store.vxp_received import select_watched_copies

#: The tolerated difference between our clock and that of the other axis.
MAX_CLOCK_SKEW: Final = timedelta(minutes=10)


@dataclass(frozen=True, slots=True)
class PackageToSend:
    """A package with its detached attachments, and the link's last attempt to send it."""

    package: Package
    parts: Sequence[PackageAttachmentRecord]
    last: SendRecord | None
    #: the time until which a restore may have erased the record of an upload
    forgotten_until: datetime | None = None

    def may_have_forgotten_copy(self, rows: Sequence[SentRow]) -> bool:
        """Return whether the sent list has such an upload, or cannot rule one out."""
        if (until := self.forgotten_until) is None:
            return False
        earlier = (r for r in rows if not r.sent_at or r.sent_at <= until + MAX_CLOCK_SKEW)
        return not rows or any(row.fits(self.package) for row in earlier)


class SentRow(NamedTuple):
    """A row of the other axis's sent list. Fields that it leaves empty match any package."""

    doc_id: str
    sender: str
    recipient: str
    sign: str
    subject: str
    sent_at: datetime | None

    def fits(self, package: Package) -> bool:
        """Return whether the row may be about a package."""
        subject = " ".join((package.subject or "").split())
        return (
            self.sender in list_code_spellings(package.sender or "")
            and self.sign in {"", package.sign}
            and (
                package.kind == STATUS_MESSAGE_TYPE
                or " ".join(self.subject.split()) in {"", subject}
            )
        )


def skip_overtaking_statuses(
    engine: sa.Engine, system_id: str, bundles: Sequence[ForwardingBundle]
) -> list[ForwardingBundle]:
    """Omit the statuses behind a postponed status from the same office about the same document."""
    due = {bundle.package_id for bundle in bundles}
    with transaction(engine) as connection:
        postponed = select_postponed_statuses(connection, system_id) if due else []
        packages = find_packages(connection, due if postponed else ())
    first = {(p.sender, p.sign): p.decided_at for p in reversed(postponed) if p.id not in due}
    late = {
        p.id
        for p in packages.values()
        if p.status_code and first.get((p.sender, p.sign), p.decided_at) < p.decided_at
    }
    return [bundle for bundle in bundles if bundle.package_id not in late]


def load_packages_to_send(
    engine: sa.Engine, system_id: str, package_ids: Collection[UUID]
) -> dict[UUID, PackageToSend]:
    """Return what is needed to send the given packages."""
    with transaction(engine) as connection:
        parts = select_detached_attachments(connection, package_ids)
        records = select_send_records(connection, system_id, package_ids=package_ids)
        packages = find_packages(connection, package_ids)
        until = find_end_of_doubt(connection)
    last = {record.package_id: record for record in records}
    return {
        key: PackageToSend(p, parts.get(key, ()), last.get(key), _select_doubt(p, until))
        for key, p in packages.items()
    }


def _select_doubt(package: Package, until: datetime | None) -> datetime | None:
    """Return the end of a gap if the package may have existed by then."""
    if until is None or package.decided_at > until + REPAIR_PERIOD:
        return None
    is_later = package.issued_on is not None and package.issued_on > until.date() + timedelta(1)
    return None if is_later and package.decided_at > until else until


def find_lost_doc_id(
    engine: sa.Engine, package: Package, last: SendRecord, rows: Sequence[SentRow]
) -> str | None:
    """Return the DocId of an attempt that got no answer, if the sent list leaves no doubt.

    A wrong match would lose the package. A row therefore does not count if another package with an
    unknown copy fits it too, or if its time is unknown. Without a number or a subject, it must name
    an outside recipient of the package, because the packages of a check are not recorded.
    """
    since = last.started_at - MAX_CLOCK_SKEW
    until = last.started_at + 3 * MAX_CLOCK_SKEW  # an upload can be slow
    found = [r for r in rows if r.sent_at and since <= r.sent_at <= until and r.fits(package)]
    if not found:
        return None
    with transaction(engine) as connection:
        records = select_send_records(connection, last.system_id, since=since - 2 * MAX_CLOCK_SKEW)
        doubtful = {r.package_id for r in records if r.is_uncertain or r.duplicates}
        rivals = find_packages(connection, doubtful - {package.id}).values()
        deliveries = list_package_deliveries(connection, [package.id])
        known = select_known_doc_ids(connection, last.system_id, [row.doc_id for row in found])
    if last.doc_id and last.duplicates > 1:  # an unknown row may be one of its own earlier copies
        return None
    addresses = (each.address for each in deliveries if each.system_id == last.system_id)
    outside = {code for address in addresses for code in list_code_spellings(address)}
    has_subject = package.kind != STATUS_MESSAGE_TYPE
    return next(
        (
            row.doc_id
            for row in found
            if row.doc_id not in known
            and (row.sign or (has_subject and row.subject.strip()) or row.recipient in outside)
            and not any(other.kind == package.kind and row.fits(other) for other in rivals)
        ),
        None,
    )


def record_unreturned_copies(
    engine: sa.Engine, sealer: EntrySealer, last: SendRecord, now: datetime
) -> None:
    """Record the local offices whose copy of an unanswered upload may be at another system.

    This must precede the next upload, because a copy that comes back later may belong to either.
    """
    with transaction(engine) as connection:
        documents = load_documents(connection, sealer, [last.package_id])
        check_local_copies(connection, documents, last, {}, now, is_final=True)
        save_link_event(connection, documents, now)


def has_waiting_copies(
    engine: sa.Engine,
    last: SendRecord,
    deliveries: Sequence[Delivery],
    waiting: Collection[str] | None,
) -> bool:
    """Return whether an earlier upload still waits for offices that have moved back since.

    ``waiting`` has the codes whose copies no system has confirmed. None stands for all codes.
    """
    with transaction(engine) as connection:
        directory, at = load_latest_directory(connection), last.started_at
        returned = list_returned_codes(connection, last)
    if returned is None or (returned and select_listed(directory, deliveries, returned, at)):
        return False  # the link has confirmed a copy, or is about to
    if waiting is None:
        return True
    return bool(waiting) and select_listed(directory, deliveries, waiting, at) == list(deliveries)


def list_moved_back(
    engine: sa.Engine, deliveries: Sequence[Delivery], now: datetime
) -> list[Delivery]:
    """Return the deliveries to offices that a local system has served."""
    with transaction(engine) as connection:
        directory = load_latest_directory(connection)
    return [delivery for delivery in deliveries if has_moved_back(directory, delivery.address, now)]


def begin_attempt(
    engine: sa.Engine,
    sealer: EntrySealer,
    outgoing: OutgoingPeerPackage,
    last: SendRecord | None,
    digest: bytes,
    *,
    now: datetime,
    meaning: bytes | None = None,
    is_forgotten: bool = False,
) -> tuple[SendRecord, bool]:
    """Record an attempt before its request, with every copy that it may cause besides those wanted.

    Return the record, and whether its outside recipients may differ from those that it names.
    """
    package_id, system_id = outgoing.bundle.package_id, outgoing.system_id
    wanted = {delivery.id for delivery in outgoing.bundle.deliveries}
    is_repeated = is_forgotten or (last is not None and last.may_have_copy)
    # The copies that were recorded for a refused attempt have not been made yet.
    noted_at = last.started_at if last is not None and last.is_refused else None
    record = SendRecord(
        package_id=package_id,
        system_id=system_id,
        digest=digest,
        meaning=meaning,
        doc_id=last.doc_id if last else None,
        started_at=now,
        is_uncertain=True,
        duplicates=(last.duplicates if last else 0) + (is_repeated and noted_at is None),
    )
    with transaction(engine) as connection:
        deliveries = list_package_deliveries(connection, [package_id])
        outside = list_outside_deliveries(connection, deliveries, system_id, now)
        reasons = {
            d.id: DUPLICATE_CAUSE
            if d.fetched_at and (is_repeated or d.system_id != system_id)
            else UNWANTED_COPY_CAUSE
            for d in outside
            if (is_repeated or d.id not in wanted) and not d.carried_by
            if noted_at is None
            or (d.ended_at or d.routed_at) > noted_at
            or (d.system_id != system_id and not has_copy_note(connection, d))  # it has moved back
        }
        documents = DocumentSet(sealer)
        for delivery in lock_deliveries(connection, reasons).values() if reasons else ():
            record_link_note(documents, delivery, reasons[delivery.id], now)
        if reasons:
            save_changes(connection, documents.changes)
        save_send_record(connection, record)
        is_changed = is_update(find_packages(connection, [package_id])[package_id])
    is_redirected = any(delivery.redirect_of for delivery in outside)
    is_partial = any(not d.carried_by and d.id not in wanted for d in outside)
    return record, is_changed or is_redirected or is_partial


def record_failed_attempt(engine: sa.Engine, record: SendRecord) -> None:
    """Record that an attempt has certainly left no copy at the other axis."""
    with transaction(engine) as connection:
        save_send_record(connection, replace(record, is_uncertain=False, is_refused=True))


def record_outcome(
    engine: sa.Engine,
    sealer: EntrySealer,
    system_id: str,
    bundle: ForwardingBundle,
    cause: LinkCause,
    why: str,
    *,
    is_absent: bool,
    now: datetime,
) -> None:
    """Record why a package was not handed over. ``is_absent`` says that no copy can exist."""
    with transaction(engine) as connection:
        documents = load_documents_for_offices(connection, sealer, bundle.deliveries)
        for delivery in filter(None, (documents.find_delivery(d.id) for d in bundle.deliveries)):
            if delivery.system_id != system_id:
                continue
            is_added = cause is LinkCause.RETURNED and documents.is_added_copy(delivery)
            if is_added and not _was_listed(connection, system_id, delivery, now):
                record_link_failure(documents, delivery, LinkCause.MISSED, now, None)
            elif cause is LinkCause.UNKNOWN:
                record_lost_answer(documents, delivery, now, why)
            elif cause in {LinkCause.REFUSED, LinkCause.WAITING}:
                refusal = why if cause is LinkCause.REFUSED else None
                record_failed_upload(documents, delivery, now, refusal=refusal, is_absent=is_absent)
            else:
                record_link_failure(documents, delivery, cause, now, why)
        save_link_event(connection, documents, now)


def _was_listed(connection: sa.Connection, link_id: str, delivery: Delivery, now: datetime) -> bool:
    """Return whether the other axis has had a copy of its package for a delivery's office."""
    copies = select_watched_copies(connection, link_id, delivery.package_id)
    codes = [code for copy in copies for code in copy.recipients]
    return bool(codes and select_listed(load_latest_directory(connection), [delivery], codes, now))


def record_doc_id(
    engine: sa.Engine,
    sealer: EntrySealer,
    outgoing: OutgoingPeerPackage,
    record: SendRecord,
    doc_id: str,
    *,
    now: datetime,
) -> None:
    """Record that the other axis has reported a package as accepted under an id."""
    doc_id, documents = doc_id[:128], DocumentSet(sealer)
    with transaction(engine) as connection:
        documents.load_package(find_packages(connection, [record.package_id])[record.package_id])
        locked = lock_deliveries(connection, [d.id for d in outgoing.bundle.deliveries]).values()
        own = [
            record_handover(documents, d, now) for d in locked if d.system_id == record.system_id
        ]
        for place, delivery in enumerate(own if record.duplicates else ()):
            if delivery.routed_at > record.started_at:  # it has moved back to several uploads
                own[place] = record_link_note(documents, delivery, DUPLICATE_CAUSE, now)
        remote = uuid5(record.package_id, doc_id), DOC_ID_PREFIX + doc_id
        reason = LinkCause.HANDED_OVER.value
        save_peer_acceptance(
            connection, sealer, documents.changes, own, outgoing, remote, now=now, reason=reason
        )
        save_send_record(connection, replace(record, doc_id=doc_id, is_uncertain=False))
