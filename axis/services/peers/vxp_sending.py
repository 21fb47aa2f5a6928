"""Record what a VXP link sends, so that a lost response causes no loss and no unrecorded duplicate.

The other axis keeps every copy, and delivers it to all recipients that the package names. All
functions raise DatabaseUnavailableError if the database cannot be reached.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import Final, NamedTuple
from uuid import UUID, uuid5

import sqlalchemy as sa

from axis.delivery.causes import DUPLICATE_CAUSE, REPORTED_CAUSE, UNWANTED_COPY_CAUSE
from axis.delivery.change_set import DeliveryChanges
from axis.delivery.document import is_update
from axis.delivery.forwarding import PeerDeliveryReport
from axis.delivery.states import ENDED_STATES, DeliveryState
from axis.delivery.values import Package
from axis.directory.codes import list_code_spellings
from axis.envelope.values import STATUS_MESSAGE_TYPE
from axis.ledger.entry import EntrySealer, LedgerEntry
from axis.ledger.events import LedgerEvent
from axis.services.deliveries.mailbox import lock_system_delivery
from axis.services.peers.forwarding import (
    OutgoingPeerPackage,
    record_peer_acceptance,
    record_peer_progress,
)
from axis.store.deliveries import find_deliveries_with_bodies, list_package_deliveries
from axis.store.delivery_changes import save_changes
from axis.store.detached_attachments import PackageAttachmentRecord, select_detached_attachments
from axis.store.directory import load_latest_directory
from axis.store.engine import transaction
from axis.store.packages import find_packages
from axis.store.peers import (
    ForwardedDelivery,
    ForwardingBundle,
    mark_delivery_polled,
    select_postponed_statuses,
)
from axis.store.vxp_links import (
    SendRecord,
    save_send_record,
    select_known_doc_ids,
    select_send_records,
)

#: The tolerated difference between our clock and that of the other axis.
MAX_CLOCK_SKEW: Final = timedelta(minutes=10)
_MAX_POLL_INTERVAL: Final = timedelta(hours=1)
_ENTRY_PREFIX: Final = "vxp "


@dataclass(frozen=True, slots=True)
class PackageToSend:
    """A package with its detached attachments, and the link's last attempt to send it."""

    package: Package
    parts: Sequence[PackageAttachmentRecord]
    last: SendRecord | None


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
    last = {record.package_id: record for record in records}
    return {key: PackageToSend(p, parts.get(key, ()), last.get(key)) for key, p in packages.items()}


def find_lost_doc_id(
    engine: sa.Engine, package: Package, last: SendRecord, rows: Sequence[SentRow]
) -> str | None:
    """Return the DocId of an attempt that got no answer, if the sent list leaves no doubt.

    A wrong match would lose the package. A row therefore does not count if another package with an
    unknown copy fits it too, or if its time is unknown.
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
        known = select_known_doc_ids(connection, last.system_id, [row.doc_id for row in found])
    if last.doc_id and last.duplicates > 1:  # an unknown row may be one of its own earlier copies
        return None
    return next(
        (
            row.doc_id
            for row in found
            if row.doc_id not in known
            and not any(other.kind == package.kind and row.fits(other) for other in rivals)
        ),
        None,
    )


def begin_attempt(
    engine: sa.Engine,
    sealer: EntrySealer,
    outgoing: OutgoingPeerPackage,
    last: SendRecord | None,
    digest: bytes,
    *,
    now: datetime,
) -> tuple[SendRecord, bool]:
    """Record an attempt before its request, with every copy that it may cause besides those wanted.

    Return the record, and whether its outside recipients may differ from those that it names.
    """
    package_id, system_id = outgoing.bundle.package_id, outgoing.system_id
    wanted = {delivery.id for delivery in outgoing.bundle.deliveries}
    is_repeated = last is not None and bool(last.is_uncertain or last.doc_id or last.duplicates)
    record = SendRecord(
        package_id=package_id,
        system_id=system_id,
        digest=digest,
        doc_id=last.doc_id if last else None,
        started_at=now,
        is_uncertain=True,
        duplicates=(last.duplicates if last else 0) + is_repeated,
    )
    with transaction(engine) as connection:
        deliveries = list_package_deliveries(connection, [package_id])
        outside = [delivery for delivery in deliveries if delivery.system_id == system_id]
        changes = DeliveryChanges()
        for found in sorted(outside, key=lambda delivery: delivery.id):
            may_have_it = is_repeated and found.fetched_at is not None
            if not (may_have_it or found.id not in wanted) or found.carried_by:
                continue
            delivery, _ = lock_system_delivery(connection, found.id, system_id)
            entry = LedgerEntry(
                event=LedgerEvent.RELAY_FAILURE,
                at=max(now, delivery.fetched_at or now),
                package_id=package_id,
                delivery_id=delivery.id,
                occurrence=now.isoformat(),
                prev=delivery.last_entry,
                reason=DUPLICATE_CAUSE if may_have_it else UNWANTED_COPY_CAUSE,
                recipient=delivery.address,
                system=system_id,
            )
            sealed = sealer.seal(entry)
            changes.update(replace(delivery, last_entry=sealed.entry_id), sealed)
        if changes.entries:
            save_changes(connection, changes)
        save_send_record(connection, record)
        is_changed = is_update(find_packages(connection, [package_id])[package_id])
    is_redirected = any(delivery.redirect_of for delivery in outside)
    is_partial = any(not d.carried_by and d.id not in wanted for d in outside)
    return record, is_changed or is_redirected or is_partial


def record_failed_attempt(engine: sa.Engine, record: SendRecord) -> None:
    """Record that an attempt has certainly left no copy at the other axis."""
    with transaction(engine) as connection:
        save_send_record(connection, replace(record, is_uncertain=False))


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
    doc_id = doc_id[:128]

    def save_record(connection: sa.Connection) -> None:
        save_send_record(connection, replace(record, doc_id=doc_id, is_uncertain=False))

    remote_id, entry = uuid5(record.package_id, doc_id), _ENTRY_PREFIX + doc_id
    record_peer_acceptance(
        engine,
        sealer,
        outgoing,
        remote_id,
        entry,
        now=now,
        reason="national-axis",
        also=save_record,
    )


def describe_forwarded(engine: sa.Engine, forwarded: ForwardedDelivery) -> tuple[str, str | None]:
    """Return the DocId and the message type of a forwarded delivery's package."""
    with transaction(engine) as connection:
        (found,) = find_deliveries_with_bodies(connection, [forwarded.delivery_id]).values()
        (package,) = find_packages(connection, [found.delivery.package_id]).values()
    return forwarded.entry.removeprefix(_ENTRY_PREFIX), package.kind


def record_reported_states(
    engine: sa.Engine,
    sealer: EntrySealer,
    forwarded: Sequence[ForwardedDelivery],
    states: Mapping[str, tuple[DeliveryState, str]],
    *,
    now: datetime,
) -> int:
    """Apply the final states that the sent list gives by code, and count the deliveries that end.

    The code "" stands for all recipients. A status from a recipient counts as a report of receipt.
    A recipient without a row stays open, because sending again would only duplicate the package.
    """
    reports, ended = {}, []
    with transaction(engine) as connection:
        directory = load_latest_directory(connection)
        by_office = {
            office.office_id: state
            for code, state in states.items()
            if (office := directory.find(code, now))
        }
        found = find_deliveries_with_bodies(connection, [item.delivery_id for item in forwarded])
        for item in forwarded:
            delivery = found[item.delivery_id].delivery
            state = states.get(delivery.address) or by_office.get(delivery.office_id)
            state = (DeliveryState.CONFIRMED, "") if delivery.status_code else state
            if state := state or states.get(""):
                ended.append(item)
                cause = REPORTED_CAUSE if state[0] is DeliveryState.CONFIRMED else state[1]
                report = PeerDeliveryReport(state=state[0], cause=cause, holder=delivery.address)
                reports[delivery.address] = report
            else:
                is_over = delivery.state in ENDED_STATES or delivery.system_id != item.system_id
                again = None if is_over else now + min(now - item.accepted_at, _MAX_POLL_INTERVAL)
                mark_delivery_polled(connection, item.delivery_id, at=now, again=again)
    return record_peer_progress(engine, sealer, ended, reports, now=now) if ended else 0
