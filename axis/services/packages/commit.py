"""Record the verdicts, deliveries and ledger entries of a batch in one transaction.

Documents are written first, in bulk. Recalls, updates and replacements follow one by one, and
statuses come last. A change therefore finds a document that arrived just before it in the same
batch.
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

from axis.broker.notices import DeliveryNotice, VerdictResult
from axis.delivery.admission.admit import EDXML_TYPES
from axis.delivery.changes import list_referenced_documents
from axis.delivery.states import OPEN_STATES
from axis.delivery.transitions import TIMESTAMP_STEP
from axis.delivery.values import Delivery
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.values import DocumentEnvelope
from axis.errors import AxisError
from axis.ledger.entry import EntrySealer
from axis.services.attachments.inspection.quarantine import quarantine_deliveries
from axis.services.packages.changes import apply_early_recalls, build_change_records
from axis.services.packages.records import build_accepted_records, build_refused_records
from axis.services.packages.resubmission import reapply_resent_recalls, reopen_resent_deliveries
from axis.services.packages.revision_order import check_revision_order
from axis.services.packages.statuses import build_status_batch
from axis.services.packages.validation import ValidatedPackage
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
) -> RecordedBatch:
    """Record a batch of validated packages in one transaction.

    An accepted package stays accepted, whatever the new verdict is.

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

    Raises:
        DatabaseUnavailableError: whether the commit took effect is unknown; repeat the call.
    """
    for attempt in range(MAX_COMMIT_ATTEMPTS):
        try:
            with transaction(engine) as connection:
                now = clock()
                return _commit_once(
                    connection, batch, redelivered, sealer=sealer, types=types, now=now
                )
        except IntegrityError:
            # Another relay recorded the same package at the same moment.
            if attempt == MAX_COMMIT_ATTEMPTS - 1:
                raise
    raise AssertionError("not reached")


@dataclass(slots=True)
class _BatchProgress:
    """The packages and deliveries that a batch transaction has recorded so far."""

    judged_again: Collection[UUID] = ()  #: packages that were refused before and sent again
    saved: dict[UUID, VerdictResult] = field(default_factory=dict)
    deliveries: list[Delivery] = field(default_factory=list)
    stopped: set[UUID] = field(default_factory=set)  #: recalled or quarantined by this batch
    reopened: list[UUID] = field(default_factory=list)  #: deliveries of earlier packages
    suspect: list[UUID] = field(default_factory=list)  #: new deliveries with harmful attachments

    def save(self, connection: sa.Connection, batch: Sequence[PackageRecords]) -> None:
        save_package_batch(connection, batch, judged_again=self.judged_again)
        self.saved |= {
            records.package.id: (records.package, records.deliveries) for records in batch
        }
        self.deliveries += [delivery for records in batch for delivery in records.deliveries]
        for records in batch:
            if any(attachment.quarantined for attachment in records.attachments):
                self.suspect += [delivery.id for delivery in records.deliveries]
            else:
                _raise_executable_alarms(connection, records)

    def get_results(self) -> dict[UUID, VerdictResult]:
        """Return the verdicts that can be sent to senders without another database query."""
        changed = {
            delivery.package_id for delivery in self.deliveries if delivery.id in self.stopped
        }
        return {
            package_id: result
            for package_id, result in self.saved.items()
            if len(result[1]) <= MAX_CACHED_DELIVERIES and package_id not in changed
        }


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
    documents = _get_document_keys(validated.values())
    if changed := _get_changed_document_ids(validated.values()):
        lock_document_ids(connection, changed | {name for name, _ in documents})
    old, earlier = find_verdicts_and_predecessors(connection, validated, documents)
    revalidated = _lock_resent_refusals(connection, validated, old)
    fresh = {key: package for key, package in validated.items() if key not in old} | revalidated
    ordered = check_revision_order(connection, list(fresh.values()), types)
    validated |= ordered.batch
    new = [validated[key] for key in validated if key in fresh]
    progress = _BatchProgress(judged_again=revalidated.keys())

    # 1. Documents and refusals, in bulk. Mailboxes sort by time, so each package gets a distinct
    #    timestamp. An update thus never precedes its document, and statuses keep their order.
    documents_and_refusals = [
        package for package in new if not (_is_change(package) or _is_status(package))
    ]
    plain = [
        _build_plain_records(
            package,
            sealer,
            now + TIMESTAMP_STEP * (index + len(new) * ordered.count_earlier_revisions(package)),
        )
        for index, package in enumerate(documents_and_refusals)
    ]
    plain = _link_earlier_packages(earlier, plain)
    progress.save(connection, plain)
    progress.stopped |= apply_early_recalls(connection, plain, sealer, now=now)

    # 2. Document changes, one by one. Each sees the effects of the previous change and of the
    #    documents that were resent before it.
    document_types = (types or EDXML_TYPES).roles.papers
    changes = list(filter(_is_change, new))
    accepted = {key for key, verdict in old.items() if verdict.accepted}
    resent = {
        key: validated[key]
        for key in accepted
        if validated[key].notice.received_at != old[key].received_at
    }
    at = now + TIMESTAMP_STEP * len(plain)
    if changes:
        first = min(package.notice.received_at for package in changes)
        before = {key: p for key, p in resent.items() if p.notice.received_at < first}
        progress.reopened += reopen_resent_deliveries(connection, before, sealer, now=at)
        at += TIMESTAMP_STEP * len(progress.reopened)
    for package in changes:
        change = build_change_records(connection, package, sealer, papers=document_types, now=at)
        progress.save(connection, [change.records])
        change.apply(connection)
        progress.stopped |= {delivery.id for delivery in change.changes.stopped}
        progress.reopened += change.changes.added
        at += TIMESTAMP_STEP

    # 3. Statuses, in bulk again.
    reports = list(filter(_is_status, new))
    statuses = build_status_batch(connection, reports, sealer, types=types, now=at)
    progress.save(connection, statuses.records)
    statuses.apply(connection)
    progress.stopped |= statuses.stopped

    # 4. Alarms for the operator, in the same transaction as the verdict.
    _raise_alarms(connection, new, now=now)

    # 5. An accepted package that is resent goes to the receivers that do not have it. A resent
    #    recall applies to the documents that were resent before it.
    if resent:
        at += TIMESTAMP_STEP * len(reports)
        progress.reopened += reopen_resent_deliveries(connection, resent, sealer, now=at)
        progress.reopened += reapply_resent_recalls(connection, resent, sealer, now=at)

    # 6. Deliveries with harmful attachments are parked before any receiver can see them.
    if candidates := [*progress.suspect, *progress.reopened]:
        progress.stopped |= quarantine_deliveries(connection, candidates, sealer, now=now)

    # 7. Redelivered packages: a crash may have come after the commit and before the queues were
    #    notified, so they are notified again.
    interrupted = [package_id for package_id in redelivered if package_id in accepted]
    return RecordedBatch(
        verdicts={key: verdict.accepted for key, verdict in old.items()}
        | {key: package.accepted for key, (package, _) in progress.saved.items()},
        results=progress.get_results(),
        deliveries=[
            (notification.delivery.system_id, build_delivery_notice(notification))
            for notification in [
                *(
                    _build_pending_notification(delivery, validated[delivery.package_id])
                    for delivery in progress.deliveries
                    if delivery.state in OPEN_STATES and delivery.id not in progress.stopped
                ),
                *(
                    list_pending_notifications(connection, packages=interrupted)
                    if interrupted
                    else ()
                ),
                *(
                    list_pending_notifications(connection, deliveries=progress.reopened)
                    if progress.reopened
                    else ()
                ),
            ]
            if notification.delivery.system_id is not None
        ],
    )


def _raise_alarms(
    connection: sa.Connection, batch: Sequence[ValidatedPackage], *, now: datetime
) -> None:
    for package in batch:
        if package.refusal is None or package.refusal.code not in ALARM_REFUSAL_CODES:
            continue
        subject = str(package.notice.package_id)
        save_alarm(connection, package.refusal, subject, at=now)
        log.critical(
            "alarm",
            extra={
                "code": package.refusal.code,
                "subject": subject,
                "system": package.notice.system_id,
            },
        )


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
    documents: Mapping[tuple[str, str], UUID], records: Sequence[PackageRecords]
) -> list[PackageRecords]:
    """Link each new document to the sender's previous package with the same DocumentId."""
    earlier = dict(documents)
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
    return build_accepted_records(
        validated, validated.admission, sealer, about=None, follows=None, now=now
    )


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
