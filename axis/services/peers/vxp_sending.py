"""Record what a VXP link sends, so that a lost response causes no loss and no unrecorded duplicate.

The other axis keeps every copy, and delivers it to all recipients that the package names. All
functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from uuid import UUID, uuid5

import sqlalchemy as sa

from axis.delivery.model.document import is_recall
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.status_rules import SENDER_STATUSES
from axis.delivery.model.values import Delivery, Package
from axis.delivery.national.ordering import list_preceding_packages
from axis.delivery.national.outcomes import (
    record_handover,
    record_link_note,
)
from axis.delivery.national.records import SendRecord
from axis.delivery.national.uploads import (
    MAX_CLOCK_SKEW,
    SentRow,
    UploadFailure,
    apply_upload_failure,
    can_reuse_upload,
    find_lasting_obstacles,
    identify_upload,
    list_candidate_rows,
    may_list_upload,
    plan_upload,
)
from axis.delivery.transport.causes import DUPLICATE_CAUSE, LinkCause
from axis.ledger.entry import EntrySealer
from axis.services.documents.events import (
    load_documents_for_offices,
    save_link_event,
)
from axis.services.ledger.gaps import REPAIR_PERIOD, find_end_of_doubt
from axis.services.ledger.stops import find_stop
from axis.services.packages.peer_headers import DOC_ID_PREFIX
from axis.services.peers.forwarding import (
    OutgoingPeerPackage,
    load_forwarded_documents,
    save_peer_acceptance,
)
from axis.services.peers.vxp_downloads import load_routes, record_doubts
from axis.services.peers.vxp_moves import check_local_copies, list_returned_copies
from axis.store.deliveries import (
    list_package_deliveries,
    lock_deliveries,
)
from axis.store.detached_attachments import PackageAttachmentRecord, select_detached_attachments
from axis.store.engine import transaction
from axis.store.packages import find_packages
from axis.store.peers import (
    ForwardingBundle,
    select_postponed_statuses,
)
from axis.store.recovery import find_lost_period
from axis.store.vxp_codes import select_delisted_codes
from axis.store.vxp_links import (
    save_send_record,
    select_known_doc_ids,
    select_send_records,
)
from axis.store.vxp_received import select_items_by_package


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
        until = self.forgotten_until
        return until is not None and may_list_upload(self.package, rows, until)


def is_axis_stopped(engine: sa.Engine) -> bool:
    """Return whether a restore has stopped the intake, so that no sender can repeat a recall."""
    with transaction(engine) as connection:
        return find_stop(connection) is not None


def skip_overtaking_statuses(
    engine: sa.Engine, system_id: str, bundles: Sequence[ForwardingBundle]
) -> list[ForwardingBundle]:
    """Omit the statuses behind a postponed status from the same office about the same document.

    Status 13 goes to one of many offices, and has its place in the order of its document instead.
    """
    due = {bundle.package_id for bundle in bundles}
    with transaction(engine) as connection:
        postponed = select_postponed_statuses(connection, system_id) if due else []
        packages = find_packages(connection, due if postponed else ())
    postponed = [p for p in postponed if p.status_code not in SENDER_STATUSES]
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
    """Return the DocId of an attempt that got no answer, if the sent list leaves no doubt."""
    if not (found := list_candidate_rows(package, last, rows)):
        return None
    with transaction(engine) as connection:
        since = last.started_at - 3 * MAX_CLOCK_SKEW
        records = select_send_records(connection, last.system_id, since=since)
        doubtful = {r.package_id for r in records if r.is_uncertain or r.duplicates}
        rivals = find_packages(connection, doubtful - {package.id}).values()
        deliveries = list_package_deliveries(connection, [package.id])
        known = select_known_doc_ids(connection, last.system_id, [row.doc_id for row in found])
    addresses = (each.address for each in deliveries if each.system_id == last.system_id)
    return identify_upload(package, (r for r in found if r.doc_id not in known), addresses, rivals)


def resume_upload(
    engine: sa.Engine,
    sealer: EntrySealer,
    item: PackageToSend,
    wanted: Sequence[Delivery],
    rows: Sequence[SentRow],
    now: datetime,
) -> str | None:
    """Return the DocId of the last upload if it serves some deliveries, or else conclude it."""
    package, last = item.package, item.last
    if last is None or not last.may_have_copy:
        return None
    doc_id = find_lost_doc_id(engine, package, last, rows) if last.is_uncertain else last.doc_id
    with transaction(engine) as connection:
        routes = load_routes(connection, package.id, now)
        # The row of an unanswered attempt may be that of an earlier one.
        returned = list_returned_copies(connection, last, of_all_attempts=last.is_uncertain)
        own = (row for row in rows if row.doc_id == doc_id)
        documents = load_forwarded_documents(connection, sealer, {package.id})
        earlier = list_preceding_packages(documents, package.id)
        preceding = select_send_records(connection, last.system_id, package_ids=earlier)
        if doc_id and can_reuse_upload(last, wanted, routes, returned, own, preceding):
            return doc_id
        # A copy that comes back after the next upload may belong to either.
        if not last.is_checked and (doc_id or may_list_upload(package, rows, now)):
            check_local_copies(connection, sealer, last, {}, now, is_final=True)
    return None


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
    named: Sequence[str] = (),
) -> tuple[SendRecord, bool]:
    """Record an attempt before its request, with every copy that it may cause besides those wanted.

    Return the record, and whether its outside recipients may differ from those that it names.
    """
    package_id, system_id = outgoing.bundle.package_id, outgoing.system_id
    wanted = {delivery.id for delivery in outgoing.bundle.deliveries}
    with transaction(engine) as connection:
        routes = load_routes(connection, package_id, now)
        package = routes.package
        period = find_lost_period(connection, [package]) if package else None
        is_restored = bool(
            package
            and period
            and package.status_code is None
            and not is_recall(package)
            and (package.received_at <= period.until or package.id in period.repairs)
        )
        plan = plan_upload(
            routes,
            wanted,
            system_id,
            last,
            is_forgotten=is_forgotten,
            is_restored=is_restored,
            named=named,
        )
        record = SendRecord(
            package_id=package_id,
            system_id=system_id,
            digest=digest,
            meaning=meaning,
            doc_id=last.doc_id if last else None,
            started_at=now,
            is_uncertain=True,
            duplicates=plan.duplicates,
            is_checked=plan.is_outside_only,
        )
        record_doubts(connection, sealer, plan.doubts, now)
        save_send_record(connection, record)
    return record, plan.is_partial


def record_failed_attempt(engine: sa.Engine, record: SendRecord) -> None:
    """Record that an attempt has certainly left no copy at the other axis."""
    with transaction(engine) as connection:
        save_send_record(
            connection, replace(record, is_uncertain=False, is_refused=True, is_checked=True)
        )


def record_upload_failure(
    engine: sa.Engine,
    sealer: EntrySealer,
    system_id: str,
    bundle: ForwardingBundle,
    failure: UploadFailure,
    named: Sequence[str],
    now: datetime,
) -> bool:
    """Record why a package with some addresses was not handed over, and return whether it ended."""
    with transaction(engine) as connection:
        documents = load_documents_for_offices(connection, sealer, bundle.deliveries)
        found = filter(None, (documents.find_delivery(d.id) for d in bundle.deliveries))
        wanted = [delivery for delivery in found if delivery.system_id == system_id]
        routes, obstacles = load_routes(connection, bundle.package_id, now), {}
        if failure.cause is LinkCause.REFUSED:
            delisted = select_delisted_codes(connection).get(system_id, ())
            others = documents.list_deliveries(documents.packages.values())
            waits = any(delivery.held_reason == LinkCause.WAITING for delivery in others)
            obstacles = find_lasting_obstacles(
                routes, wanted, failure.party, named, delisted, waits
            )
        items = select_items_by_package(connection, system_id, [bundle.package_id])
        listed = {d.id for item in items for d in routes.select(*item.recipients)}
        apply_upload_failure(documents, wanted, failure, now, obstacles=obstacles, listed=listed)
        save_link_event(connection, documents, now)
        return all(documents.get_delivery(delivery.id).ended_at for delivery in wanted)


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
