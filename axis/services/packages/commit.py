"""Records a batch in one transaction: verdicts, deliveries and ledger entries, all or nothing.

Documents are written first, in bulk; then recalls, updates and replacements, one by one; then
statuses. A change therefore finds a document that arrived just before it in the same batch.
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

#: How often a batch is retried because another relay recorded one of its packages meanwhile.
TRIES = 5

#: A sender is told of so many deliveries in the notice of the verdict; more are read again.
TOLD: Final = 20

#: Refusals that point to a fault of the axis, or to an attack on it, rather than to the package.
ALARMING: Final = frozenset({"signature.verifiers-disagree", "examine.resource-limit"})


@dataclass(frozen=True, slots=True, kw_only=True)
class Committed:
    """What the database holds about a batch after the commit."""

    verdicts: Mapping[UUID, bool]  #: package → accepted, old verdicts included
    deliveries: Sequence[tuple[str, DeliveryNotice]]  #: system id and notice for its queue
    results: Mapping[UUID, Result] = field(default_factory=dict)  #: of packages with few receivers


def commit(
    engine: sa.Engine,
    batch: Sequence[ValidatedPackage],
    *,
    redelivered: Collection[UUID],
    sealer: Sealer,
    clock: Callable[[], datetime],
    types: TypeRegistry | None = None,
) -> Committed:
    """Record a batch. An accepted package stays accepted, whatever the new verdict is.

    A refusal is final until the same bytes are sent again: the cause (directory, certificates,
    trust files, an earlier package) may have been corrected since. If the package passes now, it is
    accepted, and the ledger keeps both verdicts.

    Args:
        engine: the database.
        batch: the judged packages; the same package may occur twice.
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
    """What the transaction has recorded so far."""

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
        """Return what senders may be told without reading it again."""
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
    judged = {package.notice.package_id: package for package in batch}
    documents = _documents(judged.values())
    if changed := _changed(judged.values()):
        lock_for_changes(connection, changed | {name for name, _ in documents})
    old, earlier = verdicts_and_earlier(connection, judged, documents)
    again = _judged_again(connection, judged, old)
    fresh = {key: package for key, package in judged.items() if key not in old} | again
    ordered = hold_to_order(connection, list(fresh.values()), types)
    judged |= ordered.batch
    new = [judged[key] for key in judged if key in fresh]
    done = _Recorded(judged_again=again.keys())

    # 1. Documents and refusals, in bulk. Mailboxes sort by time, so each package of the batch has
    #    its own: nobody finds an update before its document, or a later status before an earlier.
    documents_and_refusals = [
        package for package in new if not (_is_change(package) or _is_status(package))
    ]
    plain = [
        _plain(package, sealer, now + INSTANT * (place + len(new) * ordered.later(package)))
        for place, package in enumerate(documents_and_refusals)
    ]
    plain = _with_earlier(earlier, plain)
    done.save(connection, plain)
    done.stopped |= stop_recalled_before(connection, plain, sealer, now=now)

    # 2. Changes of documents, one by one: each sees the effects of the one before, and of documents
    #    that were sent again before it.
    papers = (types or EDXML_TYPES).roles.papers
    changes = list(filter(_is_change, new))
    accepted = {key for key, verdict in old.items() if verdict.accepted}
    resent = {
        key: judged[key]
        for key in accepted
        if judged[key].notice.received_at != old[key].received_at
    }
    at = now + INSTANT * len(plain)
    if changes:
        first = min(package.notice.received_at for package in changes)
        before = {key: p for key, p in resent.items() if p.notice.received_at < first}
        done.reopened += send_again(connection, before, sealer, now=at)
        at += INSTANT * len(done.reopened)
    for package in changes:
        change = write_change(connection, package, sealer, papers=papers, now=at)
        done.save(connection, [change.records])
        change.apply(connection)
        done.stopped |= change.stopped
        done.reopened += [delivery.id for delivery in change.added]
        at += INSTANT

    # 3. Statuses, in bulk again.
    reports = list(filter(_is_status, new))
    statuses = write_statuses(connection, reports, sealer, types=types, now=at)
    done.save(connection, statuses.records)
    statuses.apply(connection)
    done.stopped |= statuses.stopped

    # 4. Alarms for the operator, in the same transaction as the verdict.
    _raise_alarms(connection, new, now=now)

    # 5. An accepted package that is sent again goes to the receivers that do not have it; a recall
    #    that is sent again recalls what was sent again before it.
    if resent:
        at += INSTANT * len(reports)
        done.reopened += send_again(connection, resent, sealer, now=at)
        done.reopened += recall_again(connection, resent, sealer, now=at)

    # 6. Deliveries with harmful attachments are parked before any receiver can see them.
    if candidates := [*done.suspect, *done.reopened]:
        done.stopped |= quarantine_deliveries(connection, candidates, sealer, now=now)

    # 7. Redelivered packages: a crash may have come after the commit and before the queues were
    #    notified, so they are notified again.
    interrupted = [package_id for package_id in redelivered if package_id in accepted]
    return Committed(
        verdicts={key: verdict.accepted for key, verdict in old.items()}
        | {key: package.accepted for key, (package, _) in done.saved.items()},
        results=done.results(),
        deliveries=[
            (notification.delivery.system_id, notice_of(notification))
            for notification in [
                *(
                    _pending(delivery, judged[delivery.package_id])
                    for delivery in done.deliveries
                    if delivery.state in OPEN and delivery.id not in done.stopped
                ),
                *(pending_notifications(connection, packages=interrupted) if interrupted else ()),
                *(
                    pending_notifications(connection, deliveries=done.reopened)
                    if done.reopened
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
    connection: sa.Connection, judged: Mapping[UUID, ValidatedPackage], old: Mapping[UUID, Verdict]
) -> dict[UUID, ValidatedPackage]:
    """Return the refused packages that were sent again since, locked.

    An intake notice that a crash left in the queue belongs to the submission that was refused, as
    its ``received_at`` shows; it changes nothing.
    """
    resent = [
        key
        for key, verdict in old.items()
        if not verdict.accepted and judged[key].notice.received_at != verdict.received_at
    ]
    refusals = lock_refused(connection, resent) if resent else {}
    return {key: replace(judged[key], refused_before=code) for key, code in refusals.items()}


def _documents(batch: Iterable[ValidatedPackage]) -> set[tuple[str, str]]:
    """Return DocumentId and sending office of each admitted document."""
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


def _plain(judged: ValidatedPackage, sealer: Sealer, now: datetime) -> Records:
    if judged.refusal is not None:
        return write_refused(judged, judged.refusal, sealer, now=now)
    assert judged.admission is not None  # noqa: S101  a package is refused or admitted
    return write_accepted(judged, judged.admission, sealer, about=None, follows=None, now=now)


def _is_change(judged: ValidatedPackage) -> bool:
    return judged.admission is not None and judged.admission.envelope.is_change


def _is_status(judged: ValidatedPackage) -> bool:
    return judged.admission is not None and judged.admission.envelope.is_status


def _pending(delivery: Delivery, judged: ValidatedPackage) -> PendingNotification:
    return PendingNotification(
        delivery=delivery,
        digest=bytes.fromhex(judged.notice.digest),
        size_bytes=judged.notice.size_bytes,
        sender=judged.inspection.envelope.sender.organ_id if judged.inspection else "",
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
