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

from axis.broker.notices import DeliveryNotice, Result
from axis.delivery.admission.admit import EDXML_TYPES
from axis.delivery.changes import named_in
from axis.delivery.states import OPEN
from axis.delivery.transitions import INSTANT
from axis.delivery.values import Delivery
from axis.envelope.types.registry import TypeRegistry
from axis.envelope.values import DocumentEnvelope
from axis.errors import AxisError
from axis.ledger.entry import Sealer
from axis.services.attachments.inspection.quarantine import quarantine_deliveries
from axis.services.packages.changes import stop_recalled_before, write_change
from axis.services.packages.records import write_accepted, write_refused
from axis.services.packages.resubmission import recall_again, send_again
from axis.services.packages.revision_order import hold_to_order
from axis.services.packages.statuses import write_statuses
from axis.services.packages.validation import ValidatedPackage
from axis.store.alarms import raise_alarm
from axis.store.engine import transaction
from axis.store.notifications import PendingNotification, pending_notifications
from axis.store.packages import Verdict, lock_for_changes, lock_refused, verdicts_and_earlier
from axis.store.recording import Records, save_batch

log = logging.getLogger(__name__)

#: Maximum attempts to commit a batch while other relays record the same packages concurrently.
TRIES = 5

#: Maximum number of deliveries for which a result is kept in memory; larger results are reread.
TOLD: Final = 20

#: Refusals that point to a fault of the axis, or to an attack on it, rather than to the package.
ALARMING: Final = frozenset({"signature.verifiers-disagree", "examine.resource-limit"})


@dataclass(frozen=True, slots=True, kw_only=True)
class Committed:
    """The verdicts, delivery notices and results of a committed batch of packages."""

    verdicts: Mapping[UUID, bool]  #: whether each package is accepted, earlier verdicts included
    deliveries: Sequence[tuple[str, DeliveryNotice]]  #: system id and notice for its queue
    #: only for packages with few receivers
    results: Mapping[UUID, Result] = field(default_factory=dict)


def commit(
    engine: sa.Engine,
    batch: Sequence[ValidatedPackage],
    *,
    redelivered: Collection[UUID],
    sealer: Sealer,
    clock: Callable[[], datetime],
    types: TypeRegistry | None = None,
) -> Committed:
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
    for attempt in range(TRIES):
        try:
            with transaction(engine) as connection:
                now = clock()
                return _commit_once(
                    connection, batch, redelivered, sealer=sealer, types=types, now=now
                )
        except IntegrityError:
            # Another relay recorded the same package at the same moment.
            if attempt == TRIES - 1:
                raise
    raise AssertionError("not reached")


@dataclass(slots=True)
class _Recorded:
    """The packages and deliveries that a batch transaction has recorded so far."""

    judged_again: Collection[UUID] = ()  #: packages that were refused before and sent again
    saved: dict[UUID, Result] = field(default_factory=dict)
    deliveries: list[Delivery] = field(default_factory=list)
    stopped: set[UUID] = field(default_factory=set)  #: recalled or quarantined by this batch
    reopened: list[UUID] = field(default_factory=list)  #: deliveries of earlier packages
    suspect: list[UUID] = field(default_factory=list)  #: new deliveries with harmful attachments

    def save(self, connection: sa.Connection, batch: Sequence[Records]) -> None:
        save_batch(connection, batch, judged_again=self.judged_again)
        self.saved |= {
            records.package.id: (records.package, records.deliveries) for records in batch
        }
        self.deliveries += [delivery for records in batch for delivery in records.deliveries]
        for records in batch:
            if any(attachment.quarantined for attachment in records.attachments):
                self.suspect += [delivery.id for delivery in records.deliveries]
            else:
                _warn_of_attachments(connection, records)

    def results(self) -> dict[UUID, Result]:
        """Return the results that can be sent to senders without rereading the database."""
        changed = {
            delivery.package_id for delivery in self.deliveries if delivery.id in self.stopped
        }
        return {
            package_id: result
            for package_id, result in self.saved.items()
            if len(result[1]) <= TOLD and package_id not in changed
        }


def _commit_once(
    connection: sa.Connection,
    batch: Sequence[ValidatedPackage],
    redelivered: Collection[UUID],
    *,
    sealer: Sealer,
    types: TypeRegistry | None,
    now: datetime,
) -> Committed:
    validated = {package.notice.package_id: package for package in batch}
    documents = _documents(validated.values())
    if changed := _changed(validated.values()):
        lock_for_changes(connection, changed | {name for name, _ in documents})
    old, earlier = verdicts_and_earlier(connection, validated, documents)
    revalidated = _judged_again(connection, validated, old)
    fresh = {key: package for key, package in validated.items() if key not in old} | revalidated
    ordered = hold_to_order(connection, list(fresh.values()), types)
    validated |= ordered.batch
    new = [validated[key] for key in validated if key in fresh]
    progress = _Recorded(judged_again=revalidated.keys())

    # 1. Documents and refusals, in bulk. Mailboxes sort by time, so each package gets a distinct
    #    timestamp. An update thus never precedes its document, and statuses keep their order.
    documents_and_refusals = [
        package for package in new if not (_is_change(package) or _is_status(package))
    ]
    plain = [
        _plain(package, sealer, now + INSTANT * (index + len(new) * ordered.later(package)))
        for index, package in enumerate(documents_and_refusals)
    ]
    plain = _with_earlier(earlier, plain)
    progress.save(connection, plain)
    progress.stopped |= stop_recalled_before(connection, plain, sealer, now=now)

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
    at = now + INSTANT * len(plain)
    if changes:
        first = min(package.notice.received_at for package in changes)
        before = {key: p for key, p in resent.items() if p.notice.received_at < first}
        progress.reopened += send_again(connection, before, sealer, now=at)
        at += INSTANT * len(progress.reopened)
    for package in changes:
        change = write_change(connection, package, sealer, papers=document_types, now=at)
        progress.save(connection, [change.records])
        change.apply(connection)
        progress.stopped |= change.stopped
        progress.reopened += [delivery.id for delivery in change.added]
        at += INSTANT

    # 3. Statuses, in bulk again.
    reports = list(filter(_is_status, new))
    statuses = write_statuses(connection, reports, sealer, types=types, now=at)
    progress.save(connection, statuses.records)
    statuses.apply(connection)
    progress.stopped |= statuses.stopped

    # 4. Alarms for the operator, in the same transaction as the verdict.
    _raise_alarms(connection, new, now=now)

    # 5. An accepted package that is resent goes to the receivers that do not have it. A resent
    #    recall applies to the documents that were resent before it.
    if resent:
        at += INSTANT * len(reports)
        progress.reopened += send_again(connection, resent, sealer, now=at)
        progress.reopened += recall_again(connection, resent, sealer, now=at)

    # 6. Deliveries with harmful attachments are parked before any receiver can see them.
    if candidates := [*progress.suspect, *progress.reopened]:
        progress.stopped |= quarantine_deliveries(connection, candidates, sealer, now=now)

    # 7. Redelivered packages: a crash may have come after the commit and before the queues were
    #    notified, so they are notified again.
    interrupted = [package_id for package_id in redelivered if package_id in accepted]
    return Committed(
        verdicts={key: verdict.accepted for key, verdict in old.items()}
        | {key: package.accepted for key, (package, _) in progress.saved.items()},
        results=progress.results(),
        deliveries=[
            (notification.delivery.system_id, notice_of(notification))
            for notification in [
                *(
                    _pending(delivery, validated[delivery.package_id])
                    for delivery in progress.deliveries
                    if delivery.state in OPEN and delivery.id not in progress.stopped
                ),
                *(pending_notifications(connection, packages=interrupted) if interrupted else ()),
                *(
                    pending_notifications(connection, deliveries=progress.reopened)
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
        if package.refusal is None or package.refusal.code not in ALARMING:
            continue
        subject = str(package.notice.package_id)
        raise_alarm(connection, package.refusal, subject, at=now)
        log.critical(
            "alarm",
            extra={
                "code": package.refusal.code,
                "subject": subject,
                "system": package.notice.system_id,
            },
        )


def _warn_of_attachments(connection: sa.Connection, records: Records) -> None:
    """Raise an alarm if a package with an executable is delivered because quarantine is off."""
    package = records.package
    for attachment in records.attachments:
        if attachment.finding is not None and not attachment.finding.is_indeterminate:
            warning = AxisError(
                "attachment.executable-delivered",
                name=attachment.label,
                document=package.sign or str(package.id),
                sha256=attachment.sha256.hex(),
            )
            raise_alarm(connection, warning.refusal, str(package.id), at=package.decided_at)


def _judged_again(
    connection: sa.Connection, validated: Mapping[UUID, ValidatedPackage], old: Mapping[UUID, Verdict]
) -> dict[UUID, ValidatedPackage]:
    """Lock and return the refused packages that were resent after their refusal.

    An intake notice that a crash left in the queue belongs to the refused submission, as its
    ``received_at`` shows. Such a notice changes nothing.
    """
    resent = [
        key
        for key, verdict in old.items()
        if not verdict.accepted and validated[key].notice.received_at != verdict.received_at
    ]
    refusals = lock_refused(connection, resent) if resent else {}
    return {key: replace(validated[key], refused_before=code) for key, code in refusals.items()}


def _documents(batch: Iterable[ValidatedPackage]) -> set[tuple[str, str]]:
    """Return the DocumentId and sending office of each admitted document."""
    return {
        (package.admission.envelope.named or "", package.admission.sender_office)
        for package in batch
        if package.admission is not None and not (_is_change(package) or _is_status(package))
    }


def _changed(batch: Iterable[ValidatedPackage]) -> set[str]:
    """Return the DocumentIds to which recalls, updates and replacements may refer."""
    return {
        name
        for package in batch
        if package.admission is not None
        and isinstance(envelope := package.admission.envelope, DocumentEnvelope)
        and envelope.is_change
        for name in named_in(envelope)
    }


def _with_earlier(
    documents: Mapping[tuple[str, str], UUID], records: Sequence[Records]
) -> list[Records]:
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


def _plain(validated: ValidatedPackage, sealer: Sealer, now: datetime) -> Records:
    if validated.refusal is not None:
        return write_refused(validated, validated.refusal, sealer, now=now)
    assert validated.admission is not None  # noqa: S101  a package is refused or admitted
    return write_accepted(validated, validated.admission, sealer, about=None, follows=None, now=now)


def _is_change(validated: ValidatedPackage) -> bool:
    return validated.admission is not None and validated.admission.envelope.is_change


def _is_status(validated: ValidatedPackage) -> bool:
    return validated.admission is not None and validated.admission.envelope.is_status


def _pending(delivery: Delivery, validated: ValidatedPackage) -> PendingNotification:
    return PendingNotification(
        delivery=delivery,
        digest=bytes.fromhex(validated.notice.digest),
        size_bytes=validated.notice.size_bytes,
        sender=validated.inspection.envelope.sender.organ_id if validated.inspection else "",
    )


def notice_of(notification: PendingNotification) -> DeliveryNotice:
    """Return the notice that is published to the receiver's queue for a delivery."""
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
