"""Record the verdicts, deliveries and ledger entries of a batch in one transaction.

Documents are written first, in bulk. Recalls, updates and replacements follow one by one, and
statuses come last. A change therefore finds a document that arrived just before it in the same
batch. A document that arrived after a recall of its DocumentId is written after the changes.
"""

from __future__ import annotations

import logging
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Final
from uuid import UUID

import sqlalchemy as sa
from sqlalchemy.exc import IntegrityError

from axis.broker.notices import DeliveryNotice, IntakeNotice, VerdictResult
from axis.delivery.admission.admit import EDXML_TYPES
from axis.delivery.events import PackageResubmissions, process_event
from axis.delivery.matching.change_targets import list_referenced_documents
from axis.delivery.model.document_set import DocumentSet
from axis.delivery.model.values import Delivery
from axis.delivery.planning.resubmission import Resubmission
from axis.delivery.transport.causes import VXP_DOOR, VXP_LINK_DOOR
from axis.delivery.transport.states import OPEN_STATES
from axis.delivery.transport.transitions import TIMESTAMP_STEP
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.values import BusinessType, DocumentEnvelope
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.attachments.inspection.quarantine import quarantine_deliveries
from axis.services.documents.events import load_documents, save_event
from axis.services.packages.changes import prepare_change
from axis.services.packages.delays import find_overtaking_statuses, place_copy
from axis.services.packages.dossier_calls import list_dossier_locks, refuse_conflicting_calls
from axis.services.packages.originals import prepare_originals
from axis.services.packages.peer_headers import parse_download_name
from axis.services.packages.records import build_accepted_records, build_refused_records
from axis.services.packages.revision_order import OrderedBatch, check_revision_order
from axis.services.packages.statuses import prepare_statuses
from axis.services.packages.verdicts import ValidatedPackage
from axis.store.alarms import save_alarm
from axis.store.engine import transaction
from axis.store.notifications import PendingNotification, list_pending_notifications
from axis.store.packages import (
    StoredVerdict,
    find_verdicts_and_predecessors,
    lock_document_ids,
    lock_refused_packages,
)
from axis.store.recording import PackageRecords, save_package_batch
from axis.store.vxp_received import mark_items_decided

log = logging.getLogger(__name__)

#: Maximum attempts to commit a batch while other relays record the same packages concurrently.
MAX_COMMIT_ATTEMPTS = 5

#: Maximum number of deliveries for which a result is kept in memory; larger results are reread.
MAX_CACHED_DELIVERIES: Final = 20

#: Refusals that point to a fault of the axis, or to an attack on it, rather than to the package.
ALARM_REFUSAL_CODES: Final = frozenset({"signature.verifiers-disagree", "examine.resource-limit"})


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordedBatch:
    """The verdicts, delivery notices and results of a committed batch of packages."""

    verdicts: Mapping[UUID, bool]  #: whether each package is accepted, earlier verdicts included
    deliveries: Sequence[tuple[str, DeliveryNotice]]  #: system id and notice for its queue
    #: only for packages with few receivers
    results: Mapping[UUID, VerdictResult] = field(default_factory=dict)


def commit_batch(
    engine: sa.Engine,
    batch: Sequence[ValidatedPackage],
    *,
    redelivered: Collection[UUID],
    sealer: EntrySealer,
    clock: Callable[[], datetime],
    types: TypeRegistry | None = None,
    before_commit: Callable[[], None] | None = None,
) -> RecordedBatch:
    """Record a batch of validated packages in one transaction.

    An accepted package stays accepted. If it is submitted again and is no longer valid, only that
    resubmission is refused.

    A refusal is final until the same bytes are sent again, because the cause (directory,
    certificates, trust files, an earlier package) may have been corrected since. If the package
    passes now, it is accepted, and the ledger keeps both verdicts.

    Args:
        engine: the database.
        batch: the validated packages; the same package may occur twice.
        redelivered: packages whose intake notice RabbitMQ delivered before without getting an
            acknowledgement. A crash may have interrupted their processing, so it is completed.
        sealer: turns ledger entries into their final bytes.
        clock: read once for each attempt.
        types: the rules of the message types, for the order of revisions and for statuses.
        before_commit: called last in the transaction, which is rolled back if it raises an error.

    Raises:
        DatabaseUnavailableError: whether the commit took effect is unknown; repeat the call.
    """
    for attempt in range(MAX_COMMIT_ATTEMPTS):
        try:
            with transaction(engine) as connection:
                now = clock()
                recorded = _commit_once(
                    connection, batch, redelivered, sealer=sealer, types=types, now=now
                )
                if before_commit is not None:
                    before_commit()
                return recorded
        except IntegrityError:
            # Another relay recorded the same package at the same moment.
            if attempt == MAX_COMMIT_ATTEMPTS - 1:
                raise
    raise AssertionError("not reached")


@dataclass(slots=True)
class _BatchProgress:
    """The packages and deliveries that a batch transaction has recorded so far."""

    validated: Mapping[UUID, ValidatedPackage]
    revalidated: Collection[UUID] = ()  #: packages that were refused before and sent again
    saved: dict[UUID, VerdictResult] = field(default_factory=dict)
    deliveries: list[Delivery] = field(default_factory=list)
    changed: set[UUID] = field(default_factory=set)  #: deliveries that differ from their records
    changed_packages: set[UUID] = field(default_factory=set)
    opened: list[UUID] = field(default_factory=list)  #: deliveries added or reopened by the rules
    #: accepted packages that were submitted again and are no longer valid
    refused_again: dict[UUID, VerdictResult] = field(default_factory=dict)

    def save(
        self,
        connection: sa.Connection,
        batch: Sequence[PackageRecords],
        documents: DocumentSet,
        now: datetime,
    ) -> datetime:
        """Save new packages and their effects on documents, and return the last time used."""
        if batch:
            save_package_batch(connection, batch, revalidated=self.revalidated)
        suspect: list[UUID] = []
        for records in batch:
            self.saved[records.package.id] = (records.package, records.deliveries)
            self.deliveries += records.deliveries
            if any(attachment.quarantined for attachment in records.attachments):
                suspect += [delivery.id for delivery in records.deliveries]
                self.changed_packages.add(records.package.id)
            else:
                _raise_executable_alarms(connection, records)
        if documents.packages:
            save_event(connection, documents)
            changed = documents.changes.added | documents.changes.updated
            self.deliveries = [changed.get(delivery.id, delivery) for delivery in self.deliveries]
            now = max([now, *(delivery.routed_at for delivery in changed.values())])
            self.changed_packages |= {delivery.package_id for delivery in changed.values()}
            self.opened += documents.changes.list_opened()
        # Deliveries with harmful attachments are parked before any receiver can see them.
        self.changed |= quarantine_deliveries(connection, suspect, documents.sealer, now=now)
        return now

    def save_originals(
        self,
        connection: sa.Connection,
        new: Sequence[ValidatedPackage],
        sealer: EntrySealer,
        now: datetime,
        *,
        ordered: OrderedBatch,
        earlier: dict[tuple[str, str], UUID],
    ) -> datetime:
        """Save the new documents and refusals in bulk, and return the next free time.

        Mailboxes sort by time, so each package gets a distinct timestamp. An update thus never
        precedes its document, and statuses keep their order.
        """
        chosen = [package for package in new if not (_is_change(package) or _is_status(package))]
        plain = [
            _build_plain_records(
                package,
                sealer,
                now
                + TIMESTAMP_STEP * (index + len(new) * ordered.count_earlier_revisions(package)),
            )
            for index, package in enumerate(chosen)
        ]
        pairs = list(zip(chosen, _link_earlier_packages(earlier, plain), strict=True))
        at = now + TIMESTAMP_STEP * len(plain)
        prepared, documents = prepare_originals(connection, pairs, sealer, now=at)
        at += TIMESTAMP_STEP * len(plain) * bool(documents.arrived)
        return self.save(connection, prepared, documents, at)

    def save_changes(
        self,
        connection: sa.Connection,
        new: Sequence[ValidatedPackage],
        sealer: EntrySealer,
        at: datetime,
        *,
        resent: Sequence[ValidatedPackage],
        types: TypeRegistry | None,
    ) -> datetime:
        """Save the new recalls, updates and replacements one by one, and return the next free time.

        Each sees the effects of the previous one and of the documents that were resent before it.
        """
        changes = list(filter(_is_change, new))
        if not changes:
            return at
        first = min(package.notice.received_at for package in changes)
        before = [package for package in resent if package.notice.received_at < first]
        at = self.save_resubmissions(connection, before, sealer, at)
        at += TIMESTAMP_STEP * len(before)
        papers = (types or EDXML_TYPES).roles.papers
        for package in changes:
            records, affected = prepare_change(connection, package, sealer, types=papers, now=at)
            at = self.save(connection, [records], affected, at) + TIMESTAMP_STEP
        return at

    def save_statuses(
        self,
        connection: sa.Connection,
        new: Sequence[ValidatedPackage],
        sealer: EntrySealer,
        at: datetime,
        *,
        types: TypeRegistry | None,
    ) -> datetime:
        """Save the new statuses in bulk, and return the next free time."""
        if reports := list(filter(_is_status, new)):
            statuses, reported = prepare_statuses(connection, reports, sealer, types=types, now=at)
            at = max(records.package.decided_at for records in statuses) + TIMESTAMP_STEP
            at = self.save(connection, statuses, reported, at)
        return at

    def save_resubmissions(
        self,
        connection: sa.Connection,
        resent: Sequence[ValidatedPackage],
        sealer: EntrySealer,
        now: datetime,
    ) -> datetime:
        """Deliver accepted packages that were submitted again to the offices that lack them."""
        ids = {item.notice.package_id for item in resent}
        ids |= find_overtaking_statuses(connection, resent)
        documents = load_documents(connection, sealer, ids)
        resubmissions = [
            Resubmission(
                package=documents.packages[item.notice.package_id],
                admission=item.admission,
                received_at=item.notice.received_at,
                forwarded_to=item.notice.forwarded_to,
                routed_at=item.notice.routed_at,
                sent_at=place_copy(connection, documents, item),
                is_repair=_is_repair(documents, item.notice),
            )
            for item in resent
        ]
        for refused in process_event(documents, PackageResubmissions(resubmissions), now):
            refusal = self.validated[refused.package.id].refusal
            package = replace(refused.package, accepted=False, refusal=refusal, decided_at=now)
            self.refused_again[package.id] = (package, ())
        return self.save(connection, (), documents, now)

    def list_notices(
        self, connection: sa.Connection, interrupted: Collection[UUID]
    ) -> list[tuple[str, DeliveryNotice]]:
        """Return the notices for the receivers' queues, in the order of their mailboxes."""
        notifications = {
            delivery.id: _build_pending_notification(delivery, self.validated[delivery.package_id])
            for delivery in self.deliveries
            if delivery.state in OPEN_STATES and delivery.id not in self.changed
        }
        if interrupted or self.opened:
            stored = list_pending_notifications(
                connection, packages=interrupted, deliveries=self.opened
            )
            notifications |= {notification.delivery.id: notification for notification in stored}
        return [
            (notification.delivery.system_id, build_delivery_notice(notification))
            for notification in sorted(notifications.values(), key=lambda n: n.delivery.routed_at)
            if notification.delivery.system_id is not None
        ]

    def get_results(self) -> dict[UUID, VerdictResult]:
        """Return the verdicts that can be sent to senders without another database query."""
        return {
            package_id: result
            for package_id, result in self.saved.items()
            if len(result[1]) <= MAX_CACHED_DELIVERIES and package_id not in self.changed_packages
        } | self.refused_again


def _commit_once(
    connection: sa.Connection,
    batch: Sequence[ValidatedPackage],
    redelivered: Collection[UUID],
    *,
    sealer: EntrySealer,
    types: TypeRegistry | None,
    now: datetime,
) -> RecordedBatch:
    validated = {package.notice.package_id: package for package in batch}
    # A repair must not hide a plain submission of the same package.
    validated |= {p.notice.package_id: p for p in batch if not p.notice.is_repair}
    documents = _get_document_keys(validated.values())
    changed = _get_changed_document_ids(validated.values())
    if locks := changed | list_dossier_locks(validated.values()):
        lock_document_ids(connection, locks | {name for name, _ in documents})
    old, earlier = find_verdicts_and_predecessors(connection, validated, documents)
    revalidated = _lock_resent_refusals(connection, validated, old)
    fresh = {key: package for key, package in validated.items() if key not in old} | revalidated
    ordered = check_revision_order(connection, list(fresh.values()), types)
    validated |= ordered.batch
    validated |= refuse_conflicting_calls(
        connection, (validated[k] for k in validated if k in fresh)
    )
    new = [validated[key] for key in validated if key in fresh]
    progress = _BatchProgress(validated, revalidated=revalidated.keys())

    accepted = {key for key, verdict in old.items() if verdict.accepted}
    resent = [
        package
        for key, package in validated.items()
        if key in accepted and package.notice.received_at != old[key].received_at
    ]
    late = _filter_sent_after_recall(new)
    first = [package for package in new if package.notice.package_id not in late]
    at = progress.save_originals(connection, first, sealer, now, ordered=ordered, earlier=earlier)
    at = progress.save_changes(connection, new, sealer, at, resent=resent, types=types)
    if last := list(late.values()):
        at = progress.save_originals(connection, last, sealer, at, ordered=ordered, earlier=earlier)
    at = progress.save_statuses(connection, new, sealer, at, types=types)
    _raise_alarms(connection, new, now=now)
    if resent:  # a resent recall applies to the documents that were resent before it
        progress.save_resubmissions(connection, resent, sealer, at)
    _mark_downloads(connection, validated.values(), progress.refused_again, now)

    # A crash may have come after the commit of a redelivered package and before the queues were
    # notified, so they are notified again.
    interrupted = [package_id for package_id in redelivered if package_id in accepted]
    return RecordedBatch(
        verdicts={key: verdict.accepted for key, verdict in old.items()}
        | {key: package.accepted for key, (package, _) in progress.saved.items()}
        | dict.fromkeys(progress.refused_again, False),
        results=progress.get_results(),
        deliveries=progress.list_notices(connection, interrupted),
    )


def _filter_sent_after_recall(batch: Sequence[ValidatedPackage]) -> dict[UUID, ValidatedPackage]:
    """Return the documents that must follow a recall of their DocumentId in the mailboxes."""
    recalled_at: dict[str, datetime] = {}
    for package in filter(_is_change, batch):
        envelope = package.admission.envelope if package.admission else None
        if (
            isinstance(envelope, DocumentEnvelope)
            and envelope.business.doc_type is BusinessType.RECALL
        ):
            for name in list_referenced_documents(envelope):
                recalled_at.setdefault(name, package.notice.received_at)
    return {
        package.notice.package_id: package
        for package in (batch if recalled_at else ())
        if package.admission is not None and not (_is_change(package) or _is_status(package))
        if (at := recalled_at.get(package.admission.envelope.named))
        and at < package.notice.received_at
    }


def _mark_downloads(
    connection: sa.Connection,
    batch: Iterable[ValidatedPackage],
    refused_again: Mapping[UUID, VerdictResult],
    now: datetime,
) -> None:
    """Tell a VXP link that its submissions have had their effect, so that it may confirm them."""
    submissions = [
        (
            notice.system_id,
            parse_download_name(notice.relayed)[0],
            notice.received_at,
            package.refusal if notice.package_id in refused_again else None,
        )
        for package in batch
        if (notice := package.notice).door == VXP_LINK_DOOR and notice.relayed
    ]
    if submissions:
        mark_items_decided(connection, submissions, now)


def _raise_alarms(
    connection: sa.Connection, batch: Sequence[ValidatedPackage], *, now: datetime
) -> None:
    """Raise an alarm for each verdict that points to a fault of the axis, or to an attack on it."""
    for package in batch:
        subject = str(package.notice.package_id)
        if package.refusal and package.refusal.code in ALARM_REFUSAL_CODES:
            cause = package.refusal
        elif package.admission and (reason := package.admission.disagreement):
            cause = AxisError("signxml.disagreement", package=subject, reason=reason).refusal
        else:
            continue
        save_alarm(connection, cause, subject, at=now)
        facts = {"code": cause.code, "subject": subject, "system": package.notice.system_id}
        log.critical("alarm", extra=facts)


def _raise_executable_alarms(connection: sa.Connection, records: PackageRecords) -> None:
    """Raise an alarm if an executable attachment is delivered because quarantine is disabled."""
    package = records.package
    for attachment in records.attachments:
        if attachment.finding is not None and not attachment.finding.is_indeterminate:
            warning = AxisError(
                "attachment.executable-delivered",
                name=attachment.label,
                document=package.sign or str(package.id),
                sha256=attachment.sha256.hex(),
            )
            save_alarm(connection, warning.refusal, str(package.id), at=package.decided_at)


def _lock_resent_refusals(
    connection: sa.Connection,
    validated: Mapping[UUID, ValidatedPackage],
    old: Mapping[UUID, StoredVerdict],
) -> dict[UUID, ValidatedPackage]:
    """Lock and return the packages that were resent after being refused.

    An intake notice that a crash left in the queue belongs to the refused submission, as its
    ``received_at`` shows. Such a notice changes nothing.
    """
    resent = [
        key
        for key, verdict in old.items()
        if not verdict.accepted and validated[key].notice.received_at != verdict.received_at
    ]
    refusals = lock_refused_packages(connection, resent) if resent else {}
    return {key: replace(validated[key], refused_before=code) for key, code in refusals.items()}


def _get_document_keys(batch: Iterable[ValidatedPackage]) -> set[tuple[str, str]]:
    """Return the DocumentId and sending office of each admitted document."""
    return {
        (package.admission.envelope.named or "", package.admission.sender_office)
        for package in batch
        if package.admission is not None and not (_is_change(package) or _is_status(package))
    }


def _get_changed_document_ids(batch: Iterable[ValidatedPackage]) -> set[str]:
    """Return the DocumentIds that the batch's recalls, updates and replacements may refer to."""
    return {
        name
        for package in batch
        if package.admission is not None
        and isinstance(envelope := package.admission.envelope, DocumentEnvelope)
        and envelope.is_change
        for name in list_referenced_documents(envelope)
    }


def _link_earlier_packages(
    earlier: dict[tuple[str, str], UUID], records: Sequence[PackageRecords]
) -> list[PackageRecords]:
    """Link each new document to the sender's previous package with the same DocumentId.

    ``earlier`` has the latest package of each, and is kept up to date.
    """
    linked = []
    for record in records:
        package_id = earlier.get(record.name) if record.name is not None else None
        if record.name is not None:
            earlier[record.name] = record.package.id
        package = record.package
        if package_id is not None:
            package = replace(package, earlier_package_id=package_id)
        linked.append(record if package is record.package else replace(record, package=package))
    return linked


def _build_plain_records(
    validated: ValidatedPackage, sealer: EntrySealer, now: datetime
) -> PackageRecords:
    if validated.refusal is not None:
        return build_refused_records(validated, validated.refusal, sealer, now=now)
    assert validated.admission is not None  # noqa: S101  a package is refused or admitted
    return build_accepted_records(validated, validated.admission, sealer, now=now)


def _is_repair(documents: DocumentSet, notice: IntakeNotice) -> bool:
    """Return whether a submission is marked as a repair, or may be one that VXP cannot mark."""
    if notice.door == VXP_DOOR and documents.lost_period is not None:
        return documents.lost_period.is_repairing(notice.system_id, notice.received_at)
    return notice.is_repair


def _is_change(validated: ValidatedPackage) -> bool:
    return validated.admission is not None and validated.admission.envelope.is_change


def _is_status(validated: ValidatedPackage) -> bool:
    return validated.admission is not None and validated.admission.envelope.is_status


def _build_pending_notification(
    delivery: Delivery, validated: ValidatedPackage
) -> PendingNotification:
    return PendingNotification(
        delivery=delivery,
        digest=bytes.fromhex(validated.notice.digest),
        size_bytes=validated.notice.size_bytes,
        sender=validated.inspection.envelope.sender.organ_id if validated.inspection else "",
    )


def build_delivery_notice(notification: PendingNotification) -> DeliveryNotice:
    """Build the queue message that notifies a receiver of a delivery."""
    delivery = notification.delivery
    return DeliveryNotice(
        delivery_id=delivery.id,
        package_id=delivery.package_id,
        office_id=delivery.office_id,
        address=delivery.address,
        sender=notification.sender,
        digest=notification.digest.hex(),
        size_bytes=notification.size_bytes,
        lane=delivery.lane.value,
        routed_at=delivery.routed_at,
    )
